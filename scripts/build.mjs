// Compiles the sources into build/. By itself: npm run build
import './node-version.mjs'
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { attempt, describeFailure } from './command.mjs'
import { readIfThere } from './optional-file.mjs'
import { fail, SetUpError } from './set-up-error.mjs'

export const root = dirname(dirname(fileURLToPath(import.meta.url)))

const stampName = '.stamp'
const consoleFolder = 'console'
const sourceName = /(?<!\.d)\.[cm]?tsx?$|\.(?:json|css|html)$/
const outputName = /\.(?:js|d\.ts|js\.map|d\.ts\.map)$/

/** Whether build/ is up to date with the sources. */
export function buildIsCurrent(top = root) {
  return readIfThere(join(top, 'build', stampName)) === fingerprint(top)
}

/**
 * Compiles the sources, and removes the output of deleted ones. Writes the stamp last, so that an interrupted build is repeated.
 * @param options.check false: skip type checks
 * @throws {SetUpError} with the compiler's messages, if there are errors; nothing is emitted then
 */
export async function build(top = root, { check = true } = {}) {
  const before = fingerprint(top)
  const out = join(top, 'build')
  rmSync(join(out, stampName), { force: true })
  if (check) await Promise.all([compile(top, 'tsconfig.json'), checkConsole(top)])
  else await compile(top, 'tsconfig.json', ['--noCheck'])
  mkdirSync(out, { recursive: true })
  for (const folder of sourceFolders(top)) removeStale(join(out, folder), join(top, folder))
  // Imported on demand: this file is loaded before packages are installed.
  const { bundleConsole, bundleThreads } = await import('./bundle.mjs')
  const { writeCommonJs } = await import('./commonjs.mjs')
  const { writeTracedFiles } = await import('./traced-files.mjs')
  await Promise.all([bundleThreads(out), bundleConsole(join(top, consoleFolder), out)])
  await writeCommonJs(top)
  // Its service would keep its memory for as long as this process lives, and `npm start` goes on to run a cluster.
  await (await import('esbuild')).stop()
  writeTracedFiles(top)
  makeExecutable(top)
  writeFileSync(join(out, stampName), before)
}

/** npx does this only when it first links the checkout, so a command that is compiled again would lose the permission. */
function makeExecutable(top) {
  const { bin = {} } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'))
  for (const path of Object.values(bin)) chmodSync(join(top, path), 0o755)
}

async function compile(top, project, options = []) {
  const { status, output } = await attempt(
    process.execPath,
    [compiler(top), '-p', project, '--noEmitOnError', '--pretty', 'false', ...options],
    // The compiler ignores SIGTERM.
    { cwd: top, endSignal: 'SIGKILL' }
  )
  if (status !== 0)
    throw new SetUpError(describeFailure(`tsc -p ${project}`, status, output, 'Fix these errors, then run the command again.'))
}

/** The console has types of its own, those of a browser. Its files are written by `bundleConsole`. */
async function checkConsole(top) {
  const project = join(consoleFolder, 'tsconfig.json')
  if (existsSync(join(top, project))) await compile(top, project)
}

function compiler(top) {
  const folder = join(top, 'node_modules', 'typescript')
  const manifest = readIfThere(join(folder, 'package.json'))
  if (manifest === undefined)
    throw new SetUpError(`The compiler is not installed in ${top}: run "npm ci" there, then run the command again.`)
  return join(folder, JSON.parse(manifest).bin.tsc)
}

/** Hashes name, size and modification time of all files that the compiler reads. This is faster than hashing their contents. */
function fingerprint(top) {
  const hash = createHash('sha256')
  for (const file of ['tsconfig.json', 'package.json', 'package-lock.json']) addFile(hash, top, file)
  for (const entry of readdirSync(top, { withFileTypes: true }))
    if (entry.isFile() && sourceName.test(entry.name)) addFile(hash, top, entry.name)
  for (const folder of sourceFolders(top)) addFolder(hash, top, folder)
  return `${hash.digest('hex')}\n`
}

function addFolder(hash, top, folder) {
  for (const entry of entriesOf(join(top, folder))) {
    const path = `${folder}/${entry.name}`
    if (entry.isDirectory()) addFolder(hash, top, path)
    else if (sourceName.test(entry.name)) addFile(hash, top, path)
  }
}

function addFile(hash, top, path) {
  const stat = statSync(join(top, path), { throwIfNoEntry: false })
  if (stat !== undefined) hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`)
}

function sourceFolders(top) {
  const include = JSON.parse(readFileSync(join(top, 'tsconfig.json'), 'utf8')).include
  return [...include.filter(name => !name.includes('*')), consoleFolder]
}

function removeStale(outFolder, sourceFolder) {
  for (const entry of entriesOf(outFolder)) {
    const path = join(outFolder, entry.name)
    if (entry.isDirectory()) {
      removeStale(path, join(sourceFolder, entry.name))
      if (!existsSync(join(sourceFolder, entry.name)) && readdirSync(path).length === 0) rmSync(path, { recursive: true })
    } else if (outputName.test(entry.name)) {
      const stem = join(sourceFolder, entry.name.replace(outputName, ''))
      if (!['.ts', '.tsx'].some(ending => existsSync(stem + ending))) rmSync(path)
    }
  }
}

function entriesOf(folder) {
  try {
    return readdirSync(folder, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1))
  } catch (error) {
    if (error.code === 'ENOENT') return []
    throw error
  }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  try {
    await build()
  } catch (error) {
    fail(error)
  }
}
