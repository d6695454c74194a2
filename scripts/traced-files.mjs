// File tracers, such as the one for the standalone output of Next.js, copy only the files that code names literally. This writes a
// module that names those that a host finds at run time. It is never run.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { threads } from './bundle.mjs'

/** What lmdb loads from the package of a platform. These binaries fit every version of Node. */
const platformFiles = ['', '/node.napi.node', '/node.napi.glibc.node', '/node.napi.musl.node']

const manifestIn = folder => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

/** @param top folder of package.json and of the compiler's output, `build/` */
export function writeTracedFiles(top) {
  const { imports, exports } = manifestIn(top)
  if (imports === undefined) return
  const modules = [
    // A thread's own modules lead to the packages that its bundle loads.
    ...threads.flatMap(name => [`./bundles/${name}.js`, `./${name}.js`]),
    '../storage/table/table-walk.js',
    '../ops/backup/part-check.js',
    '../ops/profile/profile-job.js',
    // Node before 20.19 and 22.12 loads these in place of the entry points that a tracer chooses.
    ...Object.values(exports).flatMap(door => door['node-addons']?.replace('./build', '..') ?? [])
  ]
  const platforms = Object.keys(manifestIn(join(top, 'node_modules', 'lmdb')).optionalDependencies)
  const lines = [
    '// Never run: it names files for file tracers, which copy those that are installed.',
    ...modules.map(path => `import('${path}')`),
    "require('lz4-napi')",
    ...platforms.flatMap(name => platformFiles.map(file => `try { require('${name}${file}') } catch {}`))
  ]
  writeFileSync(join(top, imports['#traced-files'].default), `${lines.join('\n')}\n`)
}
