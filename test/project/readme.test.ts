import t from 'tap'
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { read, root } from './checkout.ts'

const documents = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter(name => name.endsWith('.md'))

const rooms =
  'actors api bench bus chaos cli console deploy docs examples model ops runtime scripts simulation storage test'.split(' ')
const files = [
  ...readdirSync(root),
  ...rooms.flatMap(room => readdirSync(join(root, room), { recursive: true, encoding: 'utf8' }).map(name => join(room, name)))
].filter(name => !name.includes('node_modules'))
const markdown = files.filter(name => name.endsWith('.md'))

interface Link {
  /** The file that has the link. */
  readonly name: string
  readonly target: string
  readonly anchor?: string | undefined
}

interface Package {
  readonly scripts: Readonly<Record<string, string>>
  readonly bin: Readonly<Record<string, string>>
  readonly exports: Readonly<Record<string, { readonly default: string }>>
}
const project = JSON.parse(read('package.json')) as Package

t.test('Markdown: a link → its file and its heading exist', async t => {
  const links = markdown.flatMap(name =>
    [...withoutCode(read(name)).matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].map(([, file = '', anchor]) => ({
      name,
      target: file === '' ? name : join(dirname(name), file),
      anchor
    }))
  )
  t.ok(links.length > 100, `${links.length} links`)
  t.same(deadAmong(links), [])
})

t.test('source: a page of the manual is named → it exists, with the heading', async t => {
  const links = files
    .filter(name => /\.(?:tsx?|[cm]?js|json|yaml|service|timer|sh|go|py)$|Dockerfile$/.test(name) && !name.startsWith('test/'))
    .flatMap(name =>
      [...read(name).matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)].map(([, target = '', anchor]) => ({
        name,
        target,
        anchor
      }))
    )
  t.ok(links.length > 20, `${links.length} mentions`)
  t.same(deadAmong(links), [])
})

t.test('a release links to a heading that has since been renamed → the old anchor still exists', async t => {
  const released = {
    datacenters: ['a-wrong-or-forgotten-dc'],
    'failure-modes': ['times'],
    growing: ['change-the-n-of-a-bucket', 'room-on-the-disks'],
    recovery: ['decide-for-a-restore', 'go-on-after-a-damaged-log'],
    troubleshooting: ['who-reaches-whom'],
    zones: ['a-forgotten-zone', 'give-a-cluster-zones']
  }
  const links = Object.entries(released).flatMap(([page, anchors]) =>
    anchors.map(anchor => ({ name: '0.9.0', target: `docs/${page}.md`, anchor }))
  )
  t.same(deadAmong(links), [])
})

t.test('docs/README.md: links every page of the manual', async t => {
  const index = read('docs/README.md')
  const pages = documents.filter(name => name !== 'README.md' && !isDecision(name))
  t.same(
    pages.filter(name => !index.includes(`](${name})`)),
    []
  )
})

t.test('docs/decisions/README.md: lists every decision once, under its title', async t => {
  const listed = read('docs/decisions/README.md').match(/^- .*/gm) ?? []
  const wanted = documents.filter(isDecision).map(name => `- [${/^# (.*)/.exec(read(`docs/${name}`))?.[1]}](${basename(name)})`)
  t.same(listed.toSorted(), wanted.toSorted())
})

t.test('Markdown: a file or folder of the checkout is named → it exists', async t => {
  // A path has a file's extension or ends with a slash, which leaves out names such as `carillon/runtime`.
  const path = new RegExp(
    `(?<![\\w./-])(?:build/)?(?:${rooms.join('|')})/(?:[\\w.-]+/)*(?:[\\w.-]+\\.[a-z]+)?(?![\\w*<{/-]|\\.\\w)`,
    'g'
  )
  const links = markdown.flatMap(name =>
    [...read(name).matchAll(path)].map(([file]) => ({ name, target: file.startsWith('build/') ? sourceOf(file) : file }))
  )
  t.ok(links.length > 100, `${links.length} paths`)
  // Left out: placeholders such as NAME.ts, and compiled files whose path does not begin at the top.
  t.same(deadAmong(links.filter(({ target }) => !/(?:[A-Z]{4}\.ts|\.js)$/.test(target))), [])
})

t.test('package.json: each command, program and export → its source exists', async t => {
  for (const [name, command] of Object.entries(project.scripts)) {
    for (const [script] of command.matchAll(/scripts\/[a-z-]+\.mjs/g)) t.ok(existsSync(join(root, script)), `${name}: ${script}`)
  }
  for (const built of [...Object.values(project.bin), ...Object.values(project.exports).flatMap(entry => entry.default ?? [])]) {
    t.ok(existsSync(join(root, sourceOf(built))), built)
  }
})

t.test('npm start: runs the program that package.json names as `carillon`', async t => {
  const [, parts = ''] = /join\(root, ((?:'[^']+'(?:, )?)+)\)/.exec(read('scripts/start.mjs')) ?? []
  const started = [...parts.matchAll(/'([^']+)'/g)].map(match => match[1]).join('/')
  t.equal(started, project.bin['carillon'])
})

function isDecision(name: string): boolean {
  return /^decisions\/\d/.test(name)
}

function sourceOf(built: string): string {
  return built.replace(/^(\.\/)?build\//, '').replace(/\.js$/, '.ts')
}

function deadAmong(links: readonly Link[]): string[] {
  return links
    .filter(
      ({ target, anchor }) => !existsSync(join(root, target)) || (anchor !== undefined && !anchorsOf(read(target)).has(anchor))
    )
    .map(({ name, target, anchor }) => `${name}: ${target}${anchor === undefined ? '' : `#${anchor}`}`)
}

function withoutCode(text: string): string {
  return text.replace(/^```[\s\S]*?^```/gm, '')
}

/**
 * Anchors of headings, as Git hosting sites form them: lower case, hyphens for spaces, no punctuation. A renamed heading may also
 * keep its old anchor in an `<a id>` on the line before it.
 */
function anchorsOf(text: string): Set<string> {
  const prose = withoutCode(text)
  const current = [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
  )
  const former = [...prose.matchAll(/^<a id="([\w-]+)"><\/a>\n#+ /gm)].map(([, anchor = '']) => anchor)
  return new Set([...current, ...former])
}
