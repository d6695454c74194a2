import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { wireRange } from '../../model/wire-version.ts'
import { lastRelease } from '../cluster/upgrades/earlier-build.ts'
import { read, root } from './checkout.ts'

const { version } = JSON.parse(read('package.json')) as { version: string }
const headings = [...read('CHANGELOG.md').matchAll(/^## (\S+)/gm)].map(([, name]) => name)
const isReleased = headings[0] !== 'Unreleased'
const releases = [...read('docs/upgrade.md').matchAll(/^\| (\d+\.\d+\.\d+)[^|]*\| `?([^|`]+)`? \| (\d+) to (\d+) \|/gm)].map(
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
    'docs/upgrade.md, and no other row has it'
  )
  t.equal(releases[0]?.commit, isReleased ? 'this one' : lastRelease)
  if (isReleased) t.strictSame(releases[0]?.wire, wireRange)
})

t.test('release: its section of the changelog → has only the usual headings, with lost data first', async t => {
  const usual = ['Lost or wrong data', 'Security', 'Upgrade', 'Added', 'Changed', 'Fixed']
  for (const section of read('CHANGELOG.md').split(/^## /m).slice(1)) {
    const found = [...section.matchAll(/^### (.*)/gm)].map(([, name]) => name)
    const ordered = usual.filter(name => found.includes(name))
    t.strictSame(found, ordered, section.slice(0, section.indexOf('\n')))
  }
})

t.test('release: an earlier one in the table → named by its commit; tests upgrade from it, and open its data', async t => {
  const sourceOf = (name: string): string =>
    read(`test/cluster/upgrades/${name}.test.ts`).replaceAll('lastRelease', `'${lastRelease}'`)
  const upgrades = sourceOf('mixed-versions') + sourceOf('older-releases')
  const earlier = releases.slice(isReleased ? 1 : 0)
  t.ok(earlier.length > 5, `${earlier.length} releases`)
  t.equal(earlier[0]?.commit, lastRelease)
  for (const { commit, wire } of earlier) {
    t.match(commit, /^[0-9a-f]{7,40}$/)
    t.ok(wireRange.least <= wire.most, commit)
    t.match(upgrades, `commit: '${commit}', wire: ${wire.most},`)
    t.match(sourceOf('earlier-data') + sourceOf('older-data'), `commit: '${commit}',`)
  }
})
