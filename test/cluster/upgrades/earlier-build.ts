import { execFile } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import type * as Library from '../../../index.ts'
import { root } from '../../project/checkout.ts'

/** The release before this build. Clusters, directories and backups of it have to work with this build. */
export const lastRelease = '42eca5dd'

const run = promisify(execFile)
/** Inside the checkout, so that the builds find its packages. */
const builds = join(root, '.setup', 'earlier')

/** For a test's `skip`: the reason if the history lacks the commit, else false. */
export function unlessInHistory(commit: string): Promise<string | false> {
  return run('git', ['-C', root, 'cat-file', '-e', `${commit}^{commit}`]).then(
    () => false,
    () => `the history does not reach back to ${commit}: fetch all of it (git fetch --unshallow)`
  )
}

/** Builds the program as of a commit, unless an earlier test has. @returns the path of its `carillon.js` */
export async function buildOf(commit: string): Promise<string> {
  const program = join(builds, commit, 'build', 'deploy', 'carillon.js')
  if (existsSync(program)) return program
  const lack = await unlessInHistory(commit)
  if (lack !== false) throw new Error(lack)
  mkdirSync(builds, { recursive: true })
  const folder = mkdtempSync(join(builds, 'unfinished-'))
  try {
    const archive = join(folder, 'source.tar')
    await run('git', ['-C', root, 'archive', '--output', archive, commit, '.', ':!test', ':!docs', ':!biome.json', ':!.oxlint*'])
    await run('tar', ['-xf', archive, '-C', folder])
    rmSync(archive)
    await installDropped(folder)
    await compile(folder)
    renameSync(folder, join(builds, commit))
  } catch (error) {
    rmSync(folder, { recursive: true, force: true })
    // Another test file may have built it meanwhile.
    if (!existsSync(program)) throw error
  }
  return program
}

/** What programs imported from `carillon` as of a commit. */
export async function libraryOf(commit: string): Promise<typeof Library> {
  return (await import(new URL('../index.js', pathToFileURL(await buildOf(commit))).href)) as typeof Library
}

/** To show that a release leaves a directory unchanged. */
export function checksumsIn(data: string): string[] {
  const files = readdirSync(data, { recursive: true, encoding: 'utf8' }).filter(file => statSync(join(data, file)).isFile())
  return files.sort().map(file => `${file} ${crc32(readFileSync(join(data, file)))}`)
}

/** Installs only the packages that this checkout no longer has, in the versions of the earlier lockfile. */
async function installDropped(folder: string): Promise<void> {
  const path = join(folder, 'package.json')
  const manifest = JSON.parse(readFileSync(path, 'utf8')) as { dependencies: object }
  const dropped = Object.entries(manifest.dependencies).filter(([name]) => !existsSync(join(root, 'node_modules', name)))
  if (dropped.length === 0) return
  const only = { dependencies: Object.fromEntries(dropped), devDependencies: {}, optionalDependencies: {}, overrides: {} }
  writeFileSync(path, JSON.stringify({ ...manifest, ...only }))
  const cache = join(root, '.setup', 'npm-cache')
  await run('npm', ['ci', '--cache', cache, '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'], { cwd: folder })
}

async function compile(folder: string): Promise<void> {
  const include = ['*.ts', 'model', 'bus', 'storage', 'runtime', 'actors', 'api', 'ops', 'simulation', 'deploy', 'cli']
  // Its types were checked at that commit.
  const compilerOptions = { noCheck: true, noResolve: true, types: [], declaration: false, sourceMap: false }
  const project = join(folder, 'tsconfig.program.json')
  writeFileSync(project, JSON.stringify({ extends: './tsconfig.json', compilerOptions, include }))
  await run(process.execPath, [join(root, 'node_modules', 'typescript', 'bin', 'tsc'), '-p', project])
  if (!existsSync(join(folder, 'scripts', 'bundle.mjs'))) return
  const bundling = `import('./scripts/bundle.mjs').then(({ bundleThreads }) => bundleThreads(path.resolve('build')))`
  await run(process.execPath, ['--eval', bundling], { cwd: folder })
}
