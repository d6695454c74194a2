import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { wireRange } from '../../model/wire-version.ts'
import { read, root } from './checkout.ts'

const { version } = JSON.parse(read('package.json')) as { version: string }
const headings = [...read('CHANGELOG.md').matchAll(/^## (\S+)/gm)].map(([, name]) => name)
const releases = [...read('docs/deployment.md').matchAll(/^\| (\d+\.\d+\.\d+)[^|]*\| `(\S+)` \| (\d+) to (\d+) \|/gm)].map(
  ([, number, commit = '', least, most]) => ({ number, commit, wire: { least: Number(least), most: Number(most) } })
)

t.test('release: a page or a deployment names the image or the tarball → it has the version of the package', async t => {
  const files = ['deploy', 'docs']
    .flatMap(folder => readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map(name => join(folder, name)))
    .filter(name => /(?:\.md|\.yaml|\.sh|Dockerfile)$/.test(name))
  const named = ['README.md', ...files].flatMap(file =>
    [...read(file).matchAll(/(?:carillon[:-]|This is version )(\d+\.\d+\.\d+)/g)].map(([, number]) => ({ file, number }))
  )
  t.ok(named.length > 10, `${named.length} mentions`)
  t.strictSame(
    named.filter(({ number }) => number !== version),
    []
  )
})

t.test('release: the lockfile, the changelog and the table of releases → begin with the version of the package', async t => {
  t.equal((JSON.parse(read('package-lock.json')) as { version: string }).version, version, 'package-lock.json')
  t.equal(
    headings.find(name => name !== 'Unreleased'),
    version,
    'CHANGELOG.md'
  )
  t.equal(
    releases.findLastIndex(({ number }) => number === version),
    0,
    'docs/deployment.md, and no other row has it'
  )
  t.equal(releases[0]?.commit, `v${version}`)
  if (headings[0] !== 'Unreleased') t.strictSame(releases[0]?.wire, wireRange)
})

t.test('release: an earlier one in the table → this build has its wire version, and a test upgrades from it', async t => {
  const upgrades = ['mixed-versions', 'older-releases'].map(name => read(`test/cluster/${name}.test.ts`)).join('')
  t.ok(releases.length > 5, `${releases.length} releases`)
  for (const { commit, wire } of releases.slice(1)) {
    t.ok(wireRange.least <= wire.most, commit)
    t.match(upgrades, `wire: ${wire.most},`, commit)
  }
})
