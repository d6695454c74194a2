// test: gate
import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { removeTableFlag } from '../../storage/directory/table-flags.ts'
import { copyPartitions } from '../../storage/packing/dictionary-copies.ts'
import { sharedStretches } from '../../storage/packing/shared-stretches.ts'
import { TableRecords } from '../../storage/packing/table-records.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import { framedRecord, hasPackedFlag, plainFormat } from '../../storage/records/record.ts'
import { RecordCipher } from '../../storage/records/record-cipher.ts'
import { openTableForReading, tablePrefix, tableRecord } from '../../storage/table/table.ts'
import { fits } from '../patterns.ts'
import { PackingRig, partitionOf, shapes } from './packing-rig.ts'

/** Bucket `a` has a dictionary, and all its records are packed. */
async function packed(rig: PackingRig): Promise<PackingRig> {
  await rig.open()
  for (const _ of [1, 2]) await rig.fill('a', 0, 1_100, shapes.ticket)
  return rig
}
const key = keyOfText('a', 'k0')

t.test('packing: few keys, or random values → no dictionary and no growth; other shapes later → one each', async t => {
  const rig = await new PackingRig(t).open()
  for (let round = 0; round < 8; round++) await rig.fill('few', 0, 200, shapes.ticket)
  await rig.fill('a', 0, 1_100, shapes.noise)
  t.strictSame(
    [await rig.stored(), await rig.dictionaries(), rig.isVersionRaised],
    [{ packed: 0, grown: 0, savedBytes: 0 }, [], false]
  )
  await rig.fill('a', 0, 2_000, shapes.ticket)
  await rig.fill('a', 0, 3_500, shapes.ticket)
  t.equal((await rig.dictionaries()).length, 1, 'the same shape needs no second one')
  await rig.restart()
  await rig.fill('a', 0, 1_100, shapes.reading)
  await rig.fill('a', 0, 100, shapes.noise)
  t.equal((await rig.dictionaries()).length, 2)
  t.strictSame(await rig.differences(), [])
})

t.test(
  'packing: an existing table → only when asked, then all records; after the way back none, also after a restart',
  async t => {
    const rig = await new PackingRig(t).open()
    await removeTableFlag(rig.harness.directory, 'packs')
    await rig.restart()
    await rig.fill('a', 0, 3_000, shapes.ticket)
    t.strictSame(await rig.dictionaries(), [])
    await rig.writer.repack(true, () => {})
    fits(t, await rig.stored(), { packed: 3_000 })
    t.ok(rig.writer.savedBytes > 3_000 * 50)
    await rig.writer.repack(false, () => {})
    await rig.restart()
    await rig.fill('a', 0, 1_100, shapes.ticket)
    t.strictSame([await rig.differences(), await rig.dictionaries(), rig.isVersionRaised], [[], [], false])
  }
)

t.test('packing: the version cannot be raised → records are stored unpacked, and a later sample tries again', async t => {
  const rig = await new PackingRig(t).open()
  rig.refusesVersion = true
  await rig.fill('a', 0, 1_100, shapes.ticket)
  t.strictSame([await rig.dictionaries(), rig.postponements], [[], 1])
  rig.refusesVersion = false
  await rig.fill('a', 0, 2_000, shapes.ticket)
  t.equal((await rig.dictionaries()).length, 1)
})

t.test('packing: a value that deflate shrinks more → deflated; the saved bytes count both ways', async t => {
  const rig = await packed(new PackingRig(t))
  rig.deflates = true
  await rig.fill('a', 0, 1, random => Array.from({ length: 20 }, () => shapes.ticket(random)).join())
  const stored = await rig.stored()
  t.equal(stored.packed, 1_099)
  t.equal(rig.writer.savedBytes, stored.savedBytes)
  await rig.recount()
  t.equal(rig.writer.savedBytes, stored.savedBytes)
})

t.test(
  'dictionary: one copy is damaged → read from the other, and repaired by the scrub; both → records count as damaged',
  async t => {
    const rig = await packed(new PackingRig(t))
    const [name] = await rig.dictionaries()
    for (const partition of copyPartitions) {
      await rig.harness.corrupt(partition, name!)
      rig.store = await rig.harness.replaceThread()
      t.strictSame(await rig.differences(), [])
      await rig.recount()
    }
    t.equal(rig.repairs, 2)
    for (const partition of copyPartitions) await rig.harness.corrupt(partition, name!)
    await rig.restart()
    t.throws(() => rig.store.read(partitionOf(key), key), CorruptRecord)
    await rig.fill('a', 0, 1_100, shapes.ticket)
    await rig.recount()
    t.strictSame(await rig.differences(), [], 'repair can replace them')
  }
)

t.test('dictionary: both copies are damaged while the host runs → unpacking repairs them first, and loses nothing', async t => {
  const rig = await packed(new PackingRig(t))
  await rig.restart()
  const [name] = await rig.dictionaries()
  for (const partition of copyPartitions) await rig.harness.corrupt(partition, name!)
  await rig.writer.repack(false, () => {})
  await rig.restart()
  t.strictSame([await rig.differences(), rig.repairs], [[], 2])
})

t.test('dictionary: it goes with the last record of its bucket, but an older snapshot still reads it', async t => {
  const rig = await packed(new PackingRig(t))
  const expected = rig.model.get(key)
  await rig.erase(rig.keysOf('a').filter(each => each !== key))
  const table = openTableForReading(rig.harness.directory)
  const view = { transaction: table.useReadTransaction() }
  await rig.erase([key])
  t.strictSame(await rig.dictionaries(), [])
  table.resetReadTxn()
  const framed = tableRecord(table, partitionOf(key), key, view)!
  t.strictSame(new TableRecords(plainFormat).read(table, framed, partitionOf(key), key, undefined, view), expected)
  view.transaction.done()
  await table.close()
})

t.test(
  'dictionary: with encryption → each copy is unreadable, and on a page of its own; a scan counts unpacked bytes',
  async t => {
    const rig = await packed(new PackingRig(t, new RecordCipher([Buffer.alloc(32, 1)])))
    const [name] = await rig.dictionaries()
    await rig.inTable(table => {
      for (const partition of copyPartitions) t.notOk(table.getBinary(tablePrefix(partition) + name!)!.includes('Concertgebouw'))
      fits(t, table.getStats(), { overflowPages: 2 })
    })
    const { pairs } = rig.store.scan(0, undefined, 1_000, undefined, 5_000)
    t.ok(pairs.slice(0, -1).reduce((sum, { record }) => sum + record.length, 0) < 5_000)
  }
)

t.test('dictionary: text that one key repeats, or that few keys share → left out', async t => {
  const random = new SeededRandom(1)
  const samples = Array.from({ length: 128 }, (_, at) =>
    Buffer.from(shapes.ticket(random) + 'my secret '.repeat(at < 7 ? 100 : 0))
  )
  const stretches = sharedStretches(samples)!
  t.strictSame([stretches.includes('Concertgebouw'), stretches.includes('secret')], [true, false])
})

t.test('record: its flags are changed to or from those of a packed one → damaged', async t => {
  for (const format of [plainFormat, new RecordCipher([Buffer.alloc(32, 1)])])
    for (const isPacked of [false, true])
      for (const flipped of [1, 2, 3]) {
        const framed = framedRecord(format, 1, key, Buffer.alloc(50), isPacked)
        framed[1]! ^= flipped
        t.throws(() => format.read(framed, framed.length, 1, key, undefined, hasPackedFlag(framed)), CorruptRecord)
      }
})
