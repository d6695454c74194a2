import t from 'tap'
import { releaseOf, versionWithRange, wireRange, wireRangeOf, wireRefusal, wireSpoken } from '../../model/wire-version.ts'
import fc from '../properties.ts'

const release = fc.stringMatching(/^[0-9]\.[0-9]{1,2}\.[0-9](-rc[0-9])?(\+[a-z]{1,5})?$/)
const range = fc
  .tuple(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 0, max: 20 }))
  .map(([least, more]) => ({ least, most: least + more }))
const withRange = fc.tuple(release, range).map(([one, of]) => versionWithRange(one, of))
const anyVersion = fc.oneof(withRange, release)

t.test("wire versions: any release and range → decoded from the version in a member's row", async () => {
  fc.assert(
    fc.property(release, range, (one, of) => {
      const version = versionWithRange(one, of)
      return releaseOf(version) === one && JSON.stringify(wireRangeOf(version)) === JSON.stringify(of)
    })
  )
})

t.test('wire versions: a row without a valid range → wire version 1', async t => {
  for (const version of [
    '',
    '0.1.0',
    '0.1.0+build',
    '0.1.0+wire.3-2',
    '0.1.0+wire.0-2',
    '0.1.0+wire.1',
    '0.1.0+wire.1-2x',
    '+wire.1-9999999'
  ])
    t.same(wireRangeOf(version), { least: 1, most: 1 }, version)
  t.equal(releaseOf('0.1.0'), '0.1.0')
})

t.test('wire versions: any members → the highest version that all of them support', async () => {
  fc.assert(
    fc.property(fc.array(anyVersion, { minLength: 1, maxLength: 8 }), versions => {
      const knows = (one: number): boolean =>
        versions.every(version => wireRangeOf(version).least <= one && one <= wireRangeOf(version).most)
      const spoken = wireSpoken(versions)
      const known = Array.from({ length: 80 }, (_, one) => one).filter(knows)
      return spoken === known.at(-1)
    })
  )
})

t.test(
  'wire versions: a host joins → admitted if it supports the version in use, otherwise told whether it is too old or too new',
  async t => {
    fc.assert(
      fc.property(anyVersion, fc.array(anyVersion, { minLength: 1, maxLength: 8 }), (version, others) => {
        const spoken = wireSpoken(others)
        const why = wireRefusal(version, others)
        if (spoken === undefined) return why === undefined
        const { least, most } = wireRangeOf(version)
        if (why === undefined) return least <= spoken && spoken <= most
        return why.startsWith(most < spoken ? 'it is too old' : 'it is too new') && (most < spoken || least > spoken)
      })
    )
    t.equal(
      wireRefusal('0.1.0', ['0.2.0+wire.1-2', '0.2.0+wire.1-2']),
      'it is too old: release 0.1.0 supports wire versions 1 to 1, but the cluster uses 2; install a newer release'
    )
    t.equal(
      wireRefusal('0.4.0+wire.3-4', ['0.2.0+wire.1-2', '0.1.0']),
      'it is too new: release 0.4.0 supports wire versions 3 to 4, but the cluster uses 1; first upgrade the other hosts to a release that supports 3'
    )
    t.equal(wireRefusal('0.1.0', []), undefined, 'a host without others may use any version')
  }
)

t.test('wire versions: this build among hosts of the first release → it is let in, and they use version 3', async t => {
  const [first, own] = ['0.1.0+wire.1-3', versionWithRange('0.4.0')]
  t.equal(wireRefusal(own, [first, first]), undefined)
  t.equal(wireRefusal(first, [own, first]), undefined)
  t.equal(wireSpoken([own, first]), 3)
  t.equal(wireSpoken([versionWithRange('0.2.0'), versionWithRange('0.2.1')]), wireRange.most)
})
