// Bundles the modules of each host thread, since a host would spend most of its start finding and linking hundreds of files.
// Bundles the console for browsers, and shrinks a build to the package.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliCompressSync } from 'node:zlib'
import { build, transform } from 'esbuild'

const threads = ['host', 'data-thread', 'system-thread', 'api-thread', 'embedded-thread']
/** Loaded by `carillon/testing` on the program's own thread, so its stack traces are left alone. */
const testHost = 'test-host'
const mapComment = /^\/\/# sourceMappingURL=.*$/m

/**
 * Gives each module its own URL, so that it finds the files that it names from a bundle, too.
 * @param keepsMaps false drops the compiler's source maps. Stack traces then name the compiled modules, as they do without bundles
 */
const ownModules = (outdir, keepsMaps) => ({
  name: 'own-modules',
  setup(build) {
    build.onLoad({ filter: /\.js$/, namespace: 'file' }, async ({ path }) => {
      const url = `new URL(${JSON.stringify(relative(outdir, path))}, import.meta.url).href`
      const contents = (await readFile(path, 'utf8')).replaceAll('import.meta.url', url)
      return { contents: keepsMaps ? contents : contents.replace(mapComment, ''), loader: 'js' }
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
const banner = "import{createRequire as requireFrom}from'node:module';const requirePackage=requireFrom(import.meta.url);"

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
  minifyWhitespace: true,
  inject: ['imported-globals'],
  logLevel: 'error'
}

/**
 * @param out folder with the compiler's output; the bundles are written to `deploy/bundles/` in it
 * @param options.mapsToSources true: the source maps lead to the TypeScript files, not to the compiled modules
 */
export async function bundleThreads(out, { mapsToSources = false } = {}) {
  const outdir = join(out, 'deploy', 'bundles')
  rmSync(outdir, { recursive: true, force: true })
  const programs = [...threads, testHost].filter(name => existsSync(join(out, 'deploy', `${name}.js`)))
  if (programs.length === 0) return
  await build({
    ...bundling,
    entryPoints: programs.map(name => join(out, 'deploy', `${name}.js`)),
    outdir,
    entryNames: '[name]-modules',
    splitting: true,
    chunkNames: 'shared-[hash]',
    format: 'esm',
    banner: { js: banner },
    plugins: [ownModules(outdir, mapsToSources), importedGlobals, thirdParty]
  })
  for (const name of programs.filter(name => name !== testHost))
    writeFileSync(join(outdir, `${name}.js`), `import '../named-stacks.js'\nexport * from './${name}-modules.js'\n`)
}

/** A relative path of a module in an import or a URL. Declarations name each other by `.ts`. */
const modulePath = /['"](\.\.?\/[^'"\n]+)\.[jt]s['"]/g
/** Lines stay short, since Node prints the line of an uncaught error. */
const compact = { minify: true, charset: 'utf8', lineLimit: 120 }

/**
 * Minifies a module, but shortens only the names within functions, since stack traces show the others. esbuild has no option for
 * that. It keeps the names that an `eval` could see, and private members if they look like public ones.
 */
async function compacted(source) {
  const letter = '\u01c3'
  const { code } = await transform(`${source.replace(/(?<=[.\s(*!])#(?=\w)/g, letter)}\nfunction keepNames() { eval() }`, compact)
  return code.slice(0, code.search(/function\s+keepNames\s*\(/)).replaceAll(letter, '#')
}

/**
 * Replaces the compiler's output by the files of the package: the threads' bundles, and the modules and declarations that they or the
 * entry points of package.json lead to. Modules are minified.
 * @param top folder of package.json and the sources
 */
export async function shrinkToPackage(top, out) {
  await bundleThreads(out, { mapsToSources: true })
  const files = new Map()
  const bundles = join(out, 'deploy', 'bundles')
  for (const name of readdirSync(bundles)) {
    const path = join(bundles, name)
    const text = readFileSync(path, 'utf8')
    if (name.endsWith('.map')) files.set(`${path}.br`, brotliCompressSync(movedMap(text, bundles, top, out)))
    else files.set(path, text.replace(mapComment, ''))
  }
  const { bin, exports } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'))
  const inOut = path => join(out, relative('build', path))
  const doors = Object.values(exports).filter(door => door.types !== undefined)
  const programs = [...Object.values(bin), ...doors.map(door => door.default)].map(inOut)
  for (const path of reachable([...programs, ...threads.map(name => join(bundles, `${name}.js`))], '.js')) {
    if (files.has(path)) continue
    files.set(path, await compacted(readFileSync(path, 'utf8')))
  }
  const declarations = doors.map(door => inOut(door.types))
  dropUnusedDeclarations(declarations)
  for (const path of reachable(declarations, '.d.ts')) files.set(path, withTabs(readFileSync(path, 'utf8')))
  rmSync(out, { recursive: true })
  for (const [path, content] of files) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content)
  }
}

/** The place between two statements of the compiler's declarations, before the comments of the second. */
const statementStart = /(?<=[;}]\n)(?=(?:\/\*(?:[^*]|\*(?!\/))*\*\/\n)*(?:import|export|declare|interface|type) )/
const declaredName = /^(?:export )?(?:declare )?(?:abstract )?(?:class|const|function|interface|type) (\w+)/
const namedImports = /^(import (?:type )?\{)(.*)(\}.*\n)/gm

/**
 * Rewrites the declarations without those that the entry points do not lead to. It goes by names alone, so it keeps a few too many.
 * @param entries paths of the entry points' declarations
 */
function dropUnusedDeclarations(entries) {
  const used = new Set()
  const files = [...reachable(entries, '.d.ts')].map(path => ({ path, text: readFileSync(path, 'utf8') }))
  const exportedWhole = files.flatMap(({ path, text }) =>
    [...text.matchAll(/^export (?:type )?\*.* '(.+)\.ts'/gm)].map(([, stem]) => join(dirname(path), `${stem}.d.ts`))
  )
  const unused = new Set()
  for (const file of files) {
    const isWhole = [...entries, ...exportedWhole].includes(file.path)
    file.parts = file.text.split(statementStart).map(text => {
      const code = text.replace(/^\s*\/\*[^]*?\*\/\n?/gm, '')
      const words = code.match(code.startsWith('import') ? /\w+(?= as )/g : /\w+/g) ?? []
      return { text, words, name: isWhole ? undefined : declaredName.exec(code)?.[1] }
    })
    for (const part of file.parts) unused.add(part)
  }
  for (let before; before !== unused.size; ) {
    before = unused.size
    for (const part of unused) {
      if (part.name !== undefined && !used.has(part.name)) continue
      unused.delete(part)
      for (const word of part.words) used.add(word)
    }
  }
  for (const { path, parts } of files) {
    const kept = parts.flatMap(part => (unused.has(part) ? [] : part.text)).join('')
    const text = kept.replace(namedImports, (_, start, list, end) => {
      const names = list.split(',').filter(name => used.has(name.trim().split(' ').at(-1)))
      return names.length === 0 ? '' : start + names.join(',') + end
    })
    writeFileSync(path, /^(?:import|export) /m.test(text) ? text : `${text}export {};\n`)
  }
}

function withTabs(text) {
  return text.replace(/^(?: {4})+/gm, spaces => '\t'.repeat(spaces.length / 4))
}

/** Places a map's sources in `out`, where their modules are, so that its paths stay within the package. */
function movedMap(text, folder, top, out) {
  const map = JSON.parse(text)
  const moved = source => relative(folder, join(out, relative(top, resolve(folder, source))))
  const sources = map.sources.map(source => (source.endsWith('.ts') ? moved(source) : source))
  return JSON.stringify({ ...map, sources, names: [], mappings: byLines(map.mappings) })
}

const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'

/** Keeps only the mappings at which another line of the sources begins. Traces then name the right line, and its first column. */
function byLines(mappings) {
  // Each segment holds differences to the one before: column in the bundle, file, line. A line of the bundle resets the column.
  const lines = mappings.split(';').map(line => {
    let skipped = 0
    const kept = (line.match(/[^,]+/g) ?? []).flatMap((segment, index) => {
      const [column, file = 'A', row = 'A'] = segment.match(/[g-z0-9+/]*[A-Za-f]/g)
      skipped += [...column].reduceRight((sum, digit) => sum * 32 + (digits.indexOf(digit) % 32), 0) / 2
      if (index > 0 && file === 'A' && row === 'A') return []
      let [text, rest] = ['', skipped * 2]
      for (; rest >= 32; rest >>= 5) text += digits[32 + (rest % 32)]
      skipped = 0
      return `${text}${digits[rest]}${file}${row}A`
    })
    return kept.join(',')
  })
  return lines.join(';')
}

/** These files, and all files with the given ending that they name, directly or not. */
function reachable(entries, ending) {
  const found = new Set(entries)
  for (const file of found) {
    for (const [, stem] of readFileSync(file, 'utf8').matchAll(modulePath)) {
      const path = join(dirname(file), stem + ending)
      if (existsSync(path)) found.add(path)
    }
  }
  return found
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
