// Converts the entry points and their modules to CommonJS, for loaders that cannot `require` an ES module: Jest's, and Node's
// before 20.19 and 22.12. docs/decisions/0001-compiler-and-tests.md says which loader gets which files.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { build } from 'esbuild'

/** Options for esbuild. Jest has no `import()`. */
export const commonJs = { format: 'cjs', supported: { 'dynamic-import': false } }
/** What CommonJS has in place of `import.meta.url`. */
export const commonJsUrl = "require('node:url').pathToFileURL(__filename)"

const forNode = { platform: 'node', target: 'node20', logLevel: 'error' }
/** Folders of the build to which the types of the entry points never lead. */
const withoutTypes = ['bench', 'chaos', 'cli', 'examples', 'test']

/** Gives each module the URL of its original. Threads and child processes then start from the same files in both formats. */
const originalUrls = (out, outdir) => ({
  name: 'original-urls',
  setup(build) {
    build.onLoad({ filter: /\.js$/ }, ({ path }) => {
      const original = relative(dirname(join(outdir, relative(out, path))), path).replaceAll(sep, '/')
      const url = `new URL('${original}', ${commonJsUrl}).href`
      return { contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', url) }
    })
  }
})

/**
 * Writes `build/commonjs/`.
 * @param top folder of package.json and of the compiler's output, `build/`
 */
export async function writeCommonJs(top) {
  const out = join(top, 'build')
  const outdir = join(out, 'commonjs')
  rmSync(outdir, { recursive: true, force: true })
  const { exports } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'))
  if (exports === undefined) return
  for (const path of readdirSync(out, { recursive: true }))
    if (isShippedDeclaration(path)) cpSync(join(out, path), join(outdir, path))
  await build({
    ...forNode,
    ...commonJs,
    entryPoints: await modulesOf(
      top,
      Object.values(exports).flatMap(door => door.default ?? [])
    ),
    outbase: out,
    outdir,
    plugins: [originalUrls(out, outdir)]
  })
  writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
  await completeAdapters(join(out, 'api', 'adapters'), join(outdir, 'api', 'adapters'))
}

/** @param path relative to the build, whose top may also hold the output of someone's own scripts */
export function isShippedDeclaration(path) {
  if (!path.includes(sep)) return path === 'index.d.ts'
  return path.endsWith('.d.ts') && !withoutTypes.includes(path.split(sep)[0])
}

/** Writes the files that adapters need because `import` and `require` cannot share one. */
async function completeAdapters(originals, converted) {
  // The default import of a CommonJS module would be the whole module.
  for (const name of ['express-session', 'rate-limit']) {
    const text = `export * from './${name}.js'\nexport { CarillonStore as default } from './${name}.js'\n`
    for (const ending of ['mjs', 'd.mts']) writeFileSync(join(converted, `${name}.${ending}`), text)
  }
  // Keyv has one class for `import` and another for `require`. So each set of modules needs the adapter in both formats.
  cpSync(join(converted, 'keyv.js'), join(originals, 'keyv.cjs'))
  cpSync(join(originals, 'keyv.d.ts'), join(converted, 'keyv.d.mts'))
  await build({ ...forNode, entryPoints: [join(originals, 'keyv.js')], outfile: join(converted, 'keyv.mjs') })
}

/** The paths of the entry points, and of all modules that they import. */
async function modulesOf(top, entryPoints) {
  const dryRun = { bundle: true, splitting: true, format: 'esm', outdir: '.', write: false, metafile: true }
  const { metafile } = await build({ ...forNode, ...dryRun, entryPoints, absWorkingDir: top, packages: 'external' })
  return Object.keys(metafile.inputs).map(path => join(top, path))
}
