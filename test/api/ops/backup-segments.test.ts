import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import { decodeManifest, encodeManifest, type Manifest, type PartCut } from '../../../ops/backup/manifest.ts'
import { folded } from '../../../ops/backup/part-folding.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import { PartWriter } from '../../../ops/backup/part-writer.ts'
import { areRootsEqual, RecordTrees } from '../../../ops/backup/record-trees.ts'
import { DamagedSegment, type SegmentEntry, segmentBytesOf } from '../../../ops/backup/segment-format.ts'
import { entriesOf } from '../../../ops/backup/segment-reader.ts'
import { SegmentWriter } from '../../../ops/backup/segment-writer.ts'
import { VerifyRun } from '../../../ops/backup/verify-run.ts'
import { type Key, keyOf, keyOfText } from '../../../model/key.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { nodeAt, treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { recordOf } from '../../actors/records.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'

const place = { partition: 3, partitions: 8 }
const classes = { replicas: 3, others: [['two', 2] as [string, number]] }
const never = new AbortController().signal

async function directoryFor(t: Test): Promise<BackupDirectory> {
  const path = mkdtempSync(join(tmpdir(), 'carillon-segments-'))
  t.teardown(() => rmSync(path, { recursive: true, force: true }))
  const directory = new BackupDirectory(path)
  await directory.prepare()
  return directory
}

function recordAt(counter: number, tombstone = false): Uint8Array {
  return recordOf(7, counter, { value: Buffer.from(tombstone ? '' : `value ${counter}`), tombstone })
}

const anyKey = fc
  .tuple(fc.constantFrom('b', 'two', 'default'), fc.uint8Array({ minLength: 1, maxLength: 40 }))
  .map(([bucket, bytes]) => keyOf(bucket, bytes))
const entries = fc
  .uniqueArray(fc.record({ key: anyKey, record: fc.option(fc.uint8Array({ maxLength: 400 }), { nil: undefined }) }), {
    selector: ({ key }) => key,
    maxLength: 20
  })
  .map(list => list.sort((a, b) => (a.key < b.key ? -1 : 1)))

async function write(directory: BackupDirectory, list: readonly SegmentEntry[]): Promise<string> {
  const writer = new SegmentWriter(directory, { ...place, isDelta: true })
  for (const entry of list) await writer.add(entry)
  const { hash, bytes } = await writer.finish()
  const path = directory.segmentPath(hash)
  const content = readFileSync(path)
  if (content.length !== bytes || createHash('sha256').update(content).digest('hex') !== hash)
    throw new Error('the segment is not named after its content')
  return path
}

async function read(path: string): Promise<SegmentEntry[]> {
  const list: SegmentEntry[] = []
  for await (const entry of entriesOf(path, place)) list.push(entry)
  return list
}

const textOf = (list: readonly SegmentEntry[]) =>
  list.map(({ key, record }) => `${key} ${record === undefined ? 'removed' : Buffer.from(record).toString('hex')}`).join('\n')

t.test('segment: any entries, written and read → unchanged, in a file named after its hash', async t => {
  const directory = await directoryFor(t)
  await fc.assert(
    fc.asyncProperty(entries, async list => textOf(await read(await write(directory, list))) === textOf(list)),
    { numRuns: 25 }
  )
})

t.test('segment: truncated anywhere or with any bit flipped → an error with the reason, never wrong entries', async t => {
  const directory = await directoryFor(t)
  const damaged = join(directory.path, 'damaged')
  const damage = fc.record({ at: fc.nat(), bit: fc.nat(7), isTruncated: fc.boolean() })
  await fc.assert(
    fc.asyncProperty(entries, fc.array(damage, { minLength: 8, maxLength: 8 }), async (list, damages) => {
      const intact = readFileSync(await write(directory, list))
      for (const { at, bit, isTruncated } of damages) {
        const content = Buffer.from(intact)
        const index = at % content.length
        content[index]! ^= isTruncated ? 0 : 1 << bit
        writeFileSync(damaged, isTruncated ? content.subarray(0, index) : content)
        try {
          await read(damaged)
          return false
        } catch (error) {
          if (!(error instanceof DamagedSegment) || error.message.length < 10) return false
        }
      }
      return true
    }),
    { numRuns: 25 }
  )
})

t.test('segment: random bytes → an error, within bounded memory', async t => {
  const directory = await directoryFor(t)
  const path = join(directory.path, 'random')
  const intact = Buffer.from(readFileSync(await write(directory, [{ key: keyOfText('b', 'k'), record: recordAt(1) }])))
  await fc.assert(
    fc.asyncProperty(fc.uint8Array({ maxLength: 200 }), fc.boolean(), async (bytes, hasHeader) => {
      writeFileSync(path, hasHeader ? Buffer.concat([intact.subarray(0, 20), bytes]) : bytes)
      return read(path).then(
        () => false,
        error => error instanceof DamagedSegment
      )
    }),
    { numRuns: 60 }
  )
  const huge = Buffer.from(intact)
  huge.writeUInt32LE(0x7fff_ffff, 20)
  writeFileSync(path, huge)
  await t.rejects(read(path), /entry 1 has a declared length of 2147483647 bytes/)
  const later = Buffer.from(intact)
  later[6] = 2
  writeFileSync(path, later)
  await t.rejects(read(path), /format has version 2, but this command supports 1/)
  writeFileSync(path, Buffer.concat([intact, Buffer.from('x')]))
  await t.rejects(read(path), /data after its trailer/)
  writeFileSync(path, intact)
  await t.rejects(async () => {
    for await (const _ of entriesOf(path, { partition: 4, partitions: 8 })) t.fail('read a segment of another partition')
  }, /belongs to partition 3 of 8, not to 4 of 8/)
})

/** Contents of a partition: the counter of each key. */
type State = ReadonlyMap<number, number>
const keyAt = (index: number): Key => keyOfText(index % 3 === 0 ? 'two' : 'b', `k${index}`)
const state: fc.Arbitrary<State> = fc
  .uniqueArray(fc.tuple(fc.nat(30), fc.integer({ min: 1, max: 4 })), { selector: ([index]) => index, maxLength: 25 })
  .map(pairs => new Map(pairs))

function sorted(contents: State): { key: Key; record: Uint8Array }[] {
  const records = [...contents].map(([index, counter]) => ({ key: keyAt(index), record: recordAt(counter, counter === 4) }))
  return records.sort((a, b) => (a.key < b.key ? -1 : 1))
}

t.test(
  'cuts: each is based on the last, and reads all nodes of the tree or only some → each holds the contents of its time',
  async t => {
    const directory = await directoryFor(t)
    await fc.assert(
      fc.asyncProperty(fc.array(fc.tuple(state, fc.boolean()), { minLength: 1, maxLength: 4 }), async states => {
        let before: PartCut | undefined
        let contents: State = new Map()
        for (const [next, isNarrowed] of states) {
          // If only some nodes are read, the others have not changed.
          const nodes = isNarrowed ? [...Array(16).keys()].filter(child => child % 2 === 0).map(child => child + 1) : undefined
          const wanted = nodes === undefined ? undefined : new NodeSet(nodes)
          const isAsked = (key: Key) => wanted?.has(key) !== false
          contents = new Map([
            ...[...contents].filter(([index]) => !isAsked(keyAt(index))),
            ...[...next].filter(([index]) => isAsked(keyAt(index)))
          ])
          const base =
            before === undefined
              ? undefined
              : { segments: before.segments, records: recordsOfPart(directory, before, 8), isAsked }
          if (before === undefined) contents = next
          const writer = new PartWriter(directory, place, classes, base)
          for (const pair of sorted(contents)) if (before === undefined || isAsked(pair.key)) await writer.add(pair)
          const figures = await writer.finish()
          const part = { partition: 3, ...figures, isProven: false, isUnchanged: false, isPartial: false, unread: [] }
          before = await folded(directory, part, 8, writer.added)
          const found: SegmentEntry[] = []
          for await (const pair of recordsOfPart(directory, before, 8)) found.push(pair)
          if (textOf(found) !== textOf(sorted(contents))) return false
          const trees = new RecordTrees(classes)
          for (const { key, record } of sorted(contents)) trees.add(key, record)
          if (!areRootsEqual(trees.roots, before.trees)) return false
          if (before.records !== contents.size || before.tombstones !== [...contents.values()].filter(each => each === 4).length)
            return false
          const storedBytes = before.segments.reduce((sum, { bytes }) => sum + bytes, 0)
          if (storedBytes >= 2 * segmentBytesOf(before.records, before.bytes)) return false
        }
        return true
      }),
      { numRuns: 30 }
    )
  }
)

t.test('node set: any nodes of a tree → contains a key if it has the key’s node of any level', async () => {
  fc.assert(
    fc.property(fc.nat(1000), fc.array(fc.nat(4368), { maxLength: 30 }), (index, nodes) => {
      const hash = treeHashOf(keyAt(index))
      return new NodeSet(nodes).has(keyAt(index)) === [0, 1, 2, 3].some(level => nodes.includes(nodeAt(level, hash)))
    })
  )
})

async function cutOf(directory: BackupDirectory, contents: State): Promise<Manifest> {
  const parts: PartCut[] = []
  for (let partition = 0; partition < 8; partition++) {
    const writer = new PartWriter(directory, { partition, partitions: 8 }, classes, undefined)
    if (partition === 3) for (const pair of sorted(contents)) await writer.add(pair)
    const about = { isProven: true, isUnchanged: false, isPartial: false, unread: [] }
    parts.push({ partition, ...(await writer.finish()), ...about })
  }
  return {
    version: 1,
    id: '20260102T030405Z-abcd',
    parent: null,
    cluster: 'carillon',
    cluster_id: 'c0ffee',
    partitions: 8,
    replicas: 3,
    hosts: [{ name: 'a', uid: 7 }],
    buckets: { two: { n: 2 } },
    bucket: null,
    began: '2026-01-02T03:04:05.000Z',
    ended: '2026-01-02T03:04:06.000Z',
    isPartial: false,
    parts
  }
}

t.test('manifest: damaged, of another version, or forged → refused with its name and the reason', async t => {
  const directory = await directoryFor(t)
  const cut = await cutOf(directory, new Map([[1, 1]]))
  const text = encodeManifest(cut)
  t.same(decodeManifest(text, 'm'), cut)
  for (let at = 0; at < text.length - 2; at += 7)
    t.throws(() => decodeManifest(text.slice(0, at), 'm'), /m is damaged|not the manifest/)
  fc.assert(
    fc.property(fc.nat(text.length - 3), fc.constantFrom('0', '9', 'z', '"', '{'), (at, character) => {
      if (text[at] === character || /\s/.test(text[at]!)) return true
      try {
        decodeManifest(text.slice(0, at) + character + text.slice(at + 1), 'm')
        return false
      } catch (error) {
        return /^m (is|has)/.test((error as Error).message)
      }
    })
  )
  const forged = (change: object) => encodeManifest({ ...cut, ...change })
  t.throws(() => decodeManifest(forged({ version: 2 }), 'm'), /m has version 2, but this command supports 1/)
  const [part] = cut.parts
  for (const change of [
    { partitions: 9 },
    { partitions: 1e9 },
    { replicas: 1_000 },
    { cluster_id: '../x' },
    { buckets: { '../b': {} } },
    { buckets: { b: { n: 1e9 } } },
    { parts: cut.parts.toReversed() },
    { parts: [{ ...part, segments: [{ hash: '../../../etc/passwd', bytes: 1, entries: 1 }] }, ...cut.parts.slice(1)] }
  ])
    t.throws(() => decodeManifest(forged(change), 'm'), /members are missing or invalid/, JSON.stringify(change).slice(0, 60))
})

t.test('verify: an intact cut → no damage; damaged records, segments or manifests → each is reported', async t => {
  const directory = await directoryFor(t)
  const contents = new Map(Array.from({ length: 30 }, (_, index) => [index, 1]))
  const cut = await cutOf(directory, contents)
  await directory.writeManifest(cut)
  const verified = async () => {
    const run = new VerifyRun(directory, () => {})
    await run.verify(await directory.cuts(), never)
    return run
  }
  // An editor may add a byte-order mark and change line ends.
  const manifest = readFileSync(directory.cutPath(cut.id), 'utf8')
  writeFileSync(directory.cutPath(cut.id), `\ufeff${manifest.replaceAll('\n', '\r\n')}`)
  const intact = await verified()
  t.same(intact.damages, [])
  fits(t, intact.figures, { segments: 1, records: 30 })
  t.equal(await intact.unused(), 0)
  await write(directory, [])
  t.equal(await intact.unused(), 1)

  const path = directory.segmentPath(cut.parts[3]!.segments[0]!.hash)
  const content = readFileSync(path)
  const damaged = Buffer.from(content)
  for (const name of ['k4', 'k20']) {
    const at = damaged.indexOf(`b\0${name}`)
    damaged[at + 12]! ^= 1
  }
  writeFileSync(path, damaged)
  const { damages } = await verified()
  t.equal(damages.length, 2)
  fits(t, damages[0], { partition: 3, file: path, what: /entry \d+ \(bucket "b", key "k20"\)/ })
  fits(t, damages[1], { what: /key "k4"/ })
  writeFileSync(path, content.subarray(0, 100))
  fits(t, (await verified()).damages, [{ what: /it was truncated/ }])
  rmSync(path)
  fits(t, (await verified()).damages, [{ what: 'it is missing' }])

  writeFileSync(path, content)
  const wrongCounts = cut.parts.map(part => (part.partition === 3 ? { ...part, records: 29 } : part))
  await directory.writeManifest({ ...cut, parts: wrongCounts })
  fits(t, (await verified()).damages, [{ what: /it has 30 records, but the manifest says 29/ }])
  const wrongRoots = cut.parts.map(part => ({ ...part, trees: part.trees.map(tree => ({ ...tree, root: '00000000000000ff' })) }))
  await directory.writeManifest({ ...cut, parts: wrongRoots })
  fits(t, (await verified()).damages, [{ what: /the Merkle root of its records differs from the one in the manifest/ }])
})

t.test('verify: two cuts share a damaged file → reported in full once, then by reference', async t => {
  const directory = await directoryFor(t)
  const cut = await cutOf(directory, new Map([[1, 1]]))
  for (const id of ['20260102T030405Z-aaaa', '20260102T030405Z-bbbb']) await directory.writeManifest({ ...cut, id })
  const path = directory.segmentPath(cut.parts[3]!.segments[0]!.hash)
  writeFileSync(path, readFileSync(path).subarray(0, 30))
  const reports: string[] = []
  const run = new VerifyRun(directory, ({ cut: id, what }) => reports.push(`${id.slice(-4)} ${what}`))
  await run.verify(await directory.cuts(), never)
  fits(t, reports, [/^aaaa .*it was truncated/, 'bbbb it is damaged, as reported above'])
  fits(t, run.figures, { partitions: 16, done: 16, segments: 1 })
  rmSync(path)
  mkdirSync(path)
  await t.rejects(
    new VerifyRun(directory, () => {}).verify(await directory.cuts(), never),
    /partition 3 could not be checked: EISDIR/
  )
  const stopped = new VerifyRun(directory, () => {})
  await stopped.verify(await directory.cuts(), AbortSignal.abort())
  t.equal(stopped.figures.done, 0)
})
