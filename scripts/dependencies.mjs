import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { attempt, describeFailure, run } from './command.mjs'
import { readIfThere } from './optional-file.mjs'
import { SetUpError } from './set-up-error.mjs'

const stampName = '.carillon-dependencies'

/** Whether node_modules matches package-lock.json, platform and Node version. */
export function dependenciesAreCurrent(root) {
  return readIfThere(join(root, 'node_modules', stampName)) === stampText(root)
}

/** Installs the packages of package-lock.json. Writes the stamp last, so that an interrupted installation is repeated. */
export async function installDependencies(root) {
  if (!matchesLockfile(root)) {
    console.log('Installing packages (npm ci) …')
    const [program, ...args] = npmCommand()
    await run(
      program,
      [...args, 'ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'],
      'Check the network and the registry (npm config get registry), then run the command again. This step needs only Node and npm.',
      { cwd: root }
    )
  }
  await checkNativeModules(root)
  writeFileSync(join(root, 'node_modules', stampName), stampText(root))
}

/** Includes the platform and the version of Node's binary interface, since native modules depend on both. */
function stampText(root) {
  const lock = createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex')
  return `${lock} ${process.platform}-${process.arch} ${process.versions.modules}\n`
}

/**
 * Whether the installed packages match the lockfile, according to the list that npm writes at the end of an installation. So
 * nothing is installed twice after `npm install`.
 */
function matchesLockfile(root) {
  const installedText = readIfThere(join(root, 'node_modules', '.package-lock.json'))
  if (installedText === undefined) return false
  const wanted = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages
  const installed = JSON.parse(installedText).packages
  for (const [path, entry] of Object.entries(wanted)) {
    if (path === '') continue
    const present = installed[path]
    if (present === undefined) {
      if (entry.optional === true) continue
      return false
    }
    if (present.version !== entry.version || present.integrity !== entry.integrity) return false
    if (!existsSync(join(root, path, 'package.json'))) return false
  }
  return true
}

/** Loads the native module once, in a separate process. So a problem shows up here, not at the first write. */
async function checkNativeModules(root) {
  const script = "import('lmdb').then(lmdb => { if (typeof lmdb.open !== 'function') throw new Error('no open()') })"
  const { status, output } = await attempt(process.execPath, ['-e', script], { cwd: root })
  if (status === 0) return
  const advice =
    `The native module of lmdb does not load on ${process.platform}-${process.arch} with Node ${process.version}. ` +
    'Install a C++ compiler, make and python3 (Debian: apt-get install build-essential python3), run "npm rebuild lmdb", and try again.'
  throw new SetUpError(describeFailure('loading lmdb', status, output, advice))
}

/** The npm that runs this script, or else the one on the PATH. */
export function npmCommand() {
  const own = process.env.npm_execpath
  return own !== undefined && /npm-cli\.[cm]?js$/.test(own) ? [process.execPath, own] : ['npm']
}
