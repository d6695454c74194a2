// Bundles the modules of each host thread, since a host would spend most of its start finding and linking hundreds of files.
// Bundles the console for browsers.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { commonJs, commonJsUrl } from './commonjs.mjs'
import { inFunctionScope } from './function-scope.mjs'

export const threads = ['host', 'data-thread', 'system-thread', 'api-thread', 'embedded-thread']
const mapComment = /^\/\/# sourceMappingURL=.*$/m

/**
 * Gives each module its own URL, so that it finds the files that it names from a bundle, too.
 * Drops the compiler's source maps, so that stack traces name the compiled modules, as they do without bundles.
 */
const ownModules = (outdir, bundleUrl = 'import.meta.url') => ({
  name: 'own-modules',
  setup(build) {
    build.onLoad({ filter: /\.js$/, namespace: 'file' }, async ({ path }) => {
      const url = `new URL(${JSON.stringify(relative(outdir, path))}, ${bundleUrl}).href`
      const contents = (await readFile(path, 'utf8')).replaceAll('import.meta.url', url)
      return { contents: contents.replace(mapComment, ''), loader: 'js' }
    })
  }
})

/**
 * Third-party packages stay separate files, with their licenses. Those in CommonJS are loaded by `require`: if they are imported,
 * Node first searches their source for the names of their exports, which takes as long as loading them.
 */
const thirdParty = {
  name: 'third-party',
  setup(build) {
    build.onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
      if (kind === 'entry-point') return undefined
      // A dynamic import also needs the names of the exports.
      return kind === 'import-statement' && isCommonJs(path) ? { path, namespace: 'commonjs' } : { path, external: true }
    })
    build.onLoad({ filter: /./, namespace: 'commonjs' }, ({ path }) => ({
      contents: `module.exports = requirePackage(${JSON.stringify(path)})`
    }))
  }
}

/** Node's globals `Buffer` and `performance` are getters, which cost a call for each use. Imports cost nothing. */
const importedGlobals = {
  name: 'imported-globals',
  setup(build) {
    build.onResolve({ filter: /^imported-globals$/ }, ({ path }) => ({ path, namespace: path }))
    build.onLoad({ filter: /./, namespace: 'imported-globals' }, () => ({
      contents: "export { Buffer } from 'node:buffer'; export { performance } from 'node:perf_hooks'"
    }))
  }
}

/** Defines `requirePackage` in each bundle. */
const banner = "import { createRequire as requireFrom } from 'node:module';\nconst requirePackage = requireFrom(import.meta.url);"

/** @param name what a module imports: a package or one of its files */
function isCommonJs(name) {
  if (isBuiltin(name)) return false
  const path = fileURLToPath(import.meta.resolve(name))
  if (/\.[cm]js$/.test(path)) return path.endsWith('.cjs')
  let folder = dirname(path)
  while (!existsSync(join(folder, 'package.json'))) folder = dirname(folder)
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).type !== 'module'
}

const bundling = {
  bundle: true,
  platform: 'node',
  target: 'node20',
  // Stack traces and profiles should name the modules, not the bundle.
  sourcemap: 'linked',
  sourcesContent: false,
  inject: ['imported-globals'],
  logLevel: 'error'
}

/**
 * Every thread keeps the source of its bundles, and a single character such as ≤ makes V8 use two bytes for each character of that
 * file. esbuild escapes such characters everywhere except in comments.
 */
function asAscii(source) {
  return source.replaceAll(/[\u0080-\uffff]/g, char => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** @param out folder with the compiler's output; the bundles are written to `deploy/bundles/` in it */
export async function bundleThreads(out) {
  const outdir = join(out, 'deploy', 'bundles')
  rmSync(outdir, { recursive: true, force: true })
  const programs = threads.filter(name => existsSync(join(out, 'deploy', `${name}.js`)))
  if (programs.length === 0) return
  const { outputFiles } = await build({
    ...bundling,
    entryPoints: programs.map(name => join(out, 'deploy', `${name}.js`)),
    outdir,
    entryNames: '[name]-modules',
    splitting: true,
    chunkNames: 'shared-[hash]',
    format: 'esm',
    banner: { js: banner },
    plugins: [ownModules(outdir), importedGlobals, thirdParty],
    write: false
  })
  mkdirSync(outdir)
  for (const { path, text } of outputFiles) writeFileSync(path, path.endsWith('.js') ? asAscii(inFunctionScope(text)) : text)
  for (const name of programs)
    writeFileSync(join(outdir, `${name}.js`), `import '../named-stacks.js'\nexport * from './${name}-modules.js'\n`)
  // `carillon/testing` loads this on the program's own thread, where only `require` works with every loader.
  await build({
    ...bundling,
    ...commonJs,
    entryPoints: [join(out, 'deploy', 'test-host.js')],
    outfile: join(outdir, 'test-host.cjs'),
    packages: 'external',
    plugins: [ownModules(outdir, commonJsUrl), importedGlobals]
  })
}

/**
 * Writes the console to `console/site/` in `out`. The names of all files except the page contain hashes, so browsers may keep them.
 * @param source folder with the console's sources; nothing is written if it does not exist
 */
export async function bundleConsole(source, out) {
  const outdir = join(out, 'console', 'site')
  rmSync(outdir, { recursive: true, force: true })
  if (!existsSync(source)) return
  const entries = ['main.tsx', 'style.css']
  const { metafile } = await build({
    entryPoints: entries.map(name => join(source, name)),
    outdir,
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    format: 'esm',
    platform: 'browser',
    target: 'es2022',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    legalComments: 'none',
    metafile: true,
    logLevel: 'error'
  })
  let page = readFileSync(join(source, 'index.html'), 'utf8')
  for (const [path, { entryPoint }] of Object.entries(metafile.outputs)) {
    const entry = entries.find(name => entryPoint?.endsWith(`/${name}`) === true || entryPoint === name)
    if (entry !== undefined) page = page.replace(`"${entry}"`, `"console/${basename(path)}"`)
  }
  writeFileSync(join(outdir, 'index.html'), page)
  writeFileSync(join(outdir, 'licenses.txt'), licensesOf(Object.keys(metafile.inputs), source))
}

/** The licenses of the packages in a bundle, which have to accompany it. */
function licensesOf(inputs, source) {
  const names = new Set(inputs.flatMap(path => /(?:^|\/)node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []))
  const text = name => readFileSync(join(dirname(source), 'node_modules', name, 'LICENSE'), 'utf8').trim()
  return [...names]
    .sort()
    .map(name => `${name}\n\n${text(name)}\n`)
    .join('\n\n')
}
