/*
 * `npm run frameworks`: installs the package into the small projects of test/frameworks, and runs the `check.mjs` of each.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const root = fileURLToPath(new URL('..', import.meta.url))
const sources = join(root, 'test', 'frameworks')
const projects = readdirSync(sources).filter(name => existsSync(join(sources, name, 'check.mjs')))
const stepMsMax = 600_000
const outputCharactersMax = 20_000
const usage = `Usage: npm run frameworks -- [options] [${projects.join(' | ')}]…
  --node NODE     the path of a node program, or a version to get from npm, such as 24; repeatable. Default: the running one
  --quick         only the projects whose package.json has "quick": true
  --tarball FILE  installs this package, instead of packing the checkout
  --keep          leaves the installed projects on the disk`

/** As in a user's shell: without the variables that npm sets for the scripts of this checkout. */
const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_)|^npm_config_local_prefix$/.test(name))
/** No tool checks for updates, or reports its use or its crashes. */
const environment = {
  ...Object.fromEntries(inherited),
  NEXT_TELEMETRY_DISABLED: '1',
  DO_NOT_TRACK: '1',
  NO_UPDATE_NOTIFIER: '1',
  BUN_ENABLE_CRASH_REPORTING: '0',
  DENO_NO_UPDATE_CHECK: '1'
}
const install = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--no-package-lock']

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        node: { type: 'string', multiple: true, default: [process.execPath] },
        quick: { type: 'boolean' },
        tarball: { type: 'string' },
        keep: { type: 'boolean' }
      }
    })
    const unknown = positionals.find(name => !projects.includes(name))
    if (unknown !== undefined) throw new Error(`There is no project ${unknown}.`)
    const isQuick = name => JSON.parse(readFileSync(join(sources, name, 'package.json'), 'utf8')).quick
    return { ...values, names: (positionals.length > 0 ? positionals : projects).filter(name => !values.quick || isQuick(name)) }
  } catch (error) {
    console.error(`${error.message}\n${usage}`)
    return process.exit(2)
  }
}

/** Runs a command with `node` first on PATH, and then ends all processes that it started. @returns the end of its output */
async function run(node, cwd, command, ...args) {
  const env = { ...environment, PATH: dirname(node) + delimiter + process.env.PATH }
  const child = spawn(command, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', text => (output = (output + text).slice(-outputCharactersMax)))
  const endGroup = () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    } catch {
      // No process is left.
    }
  }
  const timer = setTimeout(endGroup, stepMsMax).unref()
  child.once('exit', endGroup)
  process.prependListener('exit', endGroup)
  const [status, signal] = await once(child, 'close')
  process.off('exit', endGroup)
  clearTimeout(timer)
  if (status !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${signal ?? `status ${status}`}:\n${output}`)
  return output.trim()
}

async function pack() {
  await run(process.execPath, root, 'npm', 'pack', '--pack-destination', top)
  return join(top, readdirSync(top)[0])
}

async function nodeOf(given) {
  if (!/^[\d.]+$/.test(given)) return resolve(given)
  const folder = join(top, `node-${given}`)
  await run(process.execPath, top, 'npm', ...install, '--prefix', folder, `node@${given}`)
  return join(folder, 'node_modules', 'node', 'bin', 'node')
}

/** @returns whether the project passed */
async function check(name, node, version) {
  const folder = join(top, `${name}-${version}`)
  const beganMs = performance.now()
  try {
    cpSync(join(sources, name), folder, { recursive: true })
    await run(node, folder, 'npm', ...install, tarball)
    const output = await run(node, folder, node, 'check.mjs')
    console.log(`ok      ${name} on Node ${version}, ${Math.round((performance.now() - beganMs) / 1_000)} s`)
    if (output !== '') console.log(output.replaceAll(/^/gm, '        '))
    return true
  } catch (error) {
    console.log(`FAILED  ${name} on Node ${version}: ${error.message}`)
    return false
  }
}

const options = readArguments()
/** Outside the checkout, so that Node does not find its packages. */
const top = realpathSync(mkdtempSync(join(tmpdir(), 'carillon-frameworks-')))
if (options.keep) console.log(`The projects are in ${top}`)
else process.on('exit', () => rmSync(top, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

const tarball = options.tarball === undefined ? await pack() : resolve(options.tarball)
cpSync(join(sources, 'programs.mjs'), join(top, 'programs.mjs'))
const counts = { passed: 0, failed: 0 }
for (const given of options.node) {
  const node = await nodeOf(given)
  const version = await run(node, top, node, '--print', 'process.versions.node')
  for (const name of options.names) counts[(await check(name, node, version)) ? 'passed' : 'failed']++
}
console.log(`Frameworks: ${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1
