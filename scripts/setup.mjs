// npm run setup: makes a checkout ready to run. Installs packages, builds, and installs nats-server, but only what is missing.
import './node-version.mjs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, buildIsCurrent, root } from './build.mjs'
import { dependenciesAreCurrent, installDependencies } from './dependencies.mjs'
import { exclusively } from './exclusive.mjs'
import { withProgress } from './progress.mjs'
import { fail, SetUpError } from './set-up-error.mjs'

/**
 * @param replaces when to try to replace an outdated nats-server; see `SetupOptions`. Tests run on the one that is there.
 * @returns the path of the nats-server to use
 * @throws {SetUpError} if a step fails; the message says what to do
 */
export async function setUp(replaces = 'never') {
  if (dependenciesAreCurrent(root) && buildIsCurrent()) {
    const found = await findNatsServerPath()
    if (found !== undefined) return replaces === 'never' ? found : readyNatsServerPath(replaces)
  }
  return withProgress('waiting for the other setup', step =>
    exclusively(join(root, '.setup', 'lock'), async () => {
      const startedMs = Date.now()
      let didWork = false
      if (!dependenciesAreCurrent(root)) {
        step('installing packages')
        await installDependencies(root)
        didWork = true
      }
      if (!buildIsCurrent()) {
        step('building')
        console.log('Building …')
        await build()
        didWork = true
      }
      let natsServer = await findNatsServerPath()
      if (natsServer === undefined || replaces !== 'never') {
        step('installing nats-server')
        natsServer = await readyNatsServerPath(replaces)
        didWork = true
      }
      if (didWork) console.log(`Set up in ${((Date.now() - startedMs) / 1000).toFixed(1)} s.`)
      return natsServer
    })
  )
}

/** Uses the code of the package, so this works only after a build. */
async function findNatsServerPath() {
  const { findNatsServer } = await fromBuild('bus/server/nats-binary.js')
  const { CARILLON_NATS_SERVER: program, PATH: path } = process.env
  return (await findNatsServer(program, path).catch(() => undefined))?.path
}

async function readyNatsServerPath(replaces) {
  const { readyNatsServer } = await fromBuild('deploy/nats/nats-setup.js')
  try {
    return (await readyNatsServer({ say: line => console.log(line), replaces })).path
  } catch (error) {
    throw new SetUpError(error.message)
  }
}

function fromBuild(name) {
  return import(pathToFileURL(join(root, 'build', name)).href)
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  try {
    await setUp('always')
  } catch (error) {
    fail(error)
  }
}
