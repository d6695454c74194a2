import { randomBytes } from 'node:crypto'
import t from 'tap'
import { emptyContext, withCounter } from '../../model/causal-context.ts'
import { keyOfText } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { isDeflated, plainVersions } from '../../model/versions/value-coding.ts'
import { framedRecord, frameRecord, plainFormat, recordHeaderBytes } from '../../storage/records/record.ts'
import { TableCompression } from '../../storage/table/table-compression.ts'
import { put } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const partition = 3
const dayMs = 86_400_000
const valueOf = (number: number): Buffer =>
  Buffer.from(JSON.stringify(Array.from({ length: 40 }, (_, id) => ({ id, name: `name-${number}-${id}` }))))
const recordOf = (value: Uint8Array): Uint8Array =>
  encodeSiblings({
    context: withCounter(emptyContext, 1, 1),
    versions: [{ vnode: 1, counter: 1, value, contentType: 'application/json', modifiedMs: 1, expiresMs: 0, tombstone: false }]
  })
/** A clock that advances by a day after its first reading, and then stands still. This leaves time to compress all records. */
function clockWithSpareTime(): () => number {
  let nowMs = -dayMs
  return () => (nowMs = Math.min(nowMs + dayMs, dayMs))
}
const keys = Array.from({ length: 50 }, (_, number) => keyOfText('b', `k${number}`))

for (const [compression, form] of [
  ['deflate', 'deflated'],
  ['none', 'unchanged']
] as const) {
  t.test(`table writer, compression ${compression} → each value is ${form}, and a new store reads the same versions`, async t => {
    const harness = new LmdbHarness({ hotCacheBytes: 1_000_000, sealAfterMs: 5 }, undefined, {
      compression,
      now: clockWithSpareTime()
    })
    t.teardown(() => harness.end())
    const store = await harness.open()
    for (const [number, key] of keys.entries()) await put(store, partition, key, recordOf(valueOf(number)))
    const opaque = keyOfText('b', 'opaque')
    await put(store, partition, opaque, valueOf(1))
    await harness.settled(store)
    await store.close()
    const fresh = await harness.open()
    for (const [number, key] of keys.entries()) {
      const plain = recordOf(valueOf(number))
      // The second read comes from the hot cache.
      for (const record of [fresh.read(partition, key)!, fresh.read(partition, key)!]) {
        const { versions } = decodeSiblings(record)
        t.equal(isDeflated(versions[0]!.contentType), compression === 'deflate')
        t.equal(digestOf(record), digestOf(plain))
        t.same(encodeSiblings({ ...decodeSiblings(record), versions: plainVersions(versions) }), plain)
      }
    }
    t.same(fresh.read(partition, opaque), valueOf(1))
  })
}

t.test('table writer: it recovers segments of a killed process → stored unchanged, since the start waits for it', async t => {
  const harness = new LmdbHarness({}, undefined, { compression: 'deflate', now: clockWithSpareTime() })
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, partition, keys[0]!, recordOf(valueOf(0)))
  await harness.kill()
  const fresh = await harness.open()
  t.equal(harness.report?.entries, 1)
  t.same(fresh.read(partition, keys[0]!), recordOf(valueOf(0)))
})

t.test('table compression: its share of the time is used up → further records are stored unchanged', async t => {
  const times = [0]
  const compression = new TableCompression(() => (times.length > 1 ? times.shift()! : times[0]!))
  const payload = recordOf(valueOf(1))
  const packed = Buffer.alloc(recordHeaderBytes + payload.length)
  frameRecord(packed, 0, partition, keys[0]!, payload)
  const isSmaller = (atMs: number, tookMs: number): boolean => {
    times.splice(0, times.length, atMs, atMs + tookMs)
    return compression.toStore(packed, partition, keys[0]!) !== packed
  }
  const { tableCompressionMsMax: msMax, tableCompressionShareMax: share } = limits
  t.notOk(isSmaller(0, 0), 'no time has accrued at the start')
  t.ok(isSmaller(100, 100 * share + 5))
  t.notOk(isSmaller(100 + 5 / share, 0), 'the last record took 5 ms more than had accrued')
  t.ok(isSmaller(101 + 5 / share, 0))
  t.ok(isSmaller(dayMs, msMax / 2), 'after a day, no more than the maximum has accrued')
  t.ok(isSmaller(dayMs, msMax / 2))
  t.notOk(isSmaller(dayMs, 0))
  const { smaller, skipped, left, plainBytes, storedBytes, spentMs } = compression.figures()
  t.same([smaller, skipped, left], [4, 3, 0])
  t.equal(spentMs, 100 * share + 5 + msMax)
  t.equal(plainBytes, 4 * packed.length)
  t.ok(storedBytes < plainBytes / 2)
})

t.test('table compression: a long run of random values → few are tried, until one shrinks or another bucket comes', async t => {
  const compression = new TableCompression(clockWithSpareTime())
  const isSmaller = (value: Uint8Array, key = keys[0]!): boolean => {
    const framed = framedRecord(plainFormat, partition, key, recordOf(value))
    return compression.toStore(framed, partition, key) !== framed
  }
  const runOfNoise = (): void => {
    for (let count = 0; count < 40; count++) isSmaller(randomBytes(1_000))
  }
  runOfNoise()
  const results = Array.from({ length: 40 }, () => isSmaller(valueOf(1)))
  t.same([results.indexOf(true), results.lastIndexOf(false)], [24, 23])
  runOfNoise()
  t.ok(isSmaller(valueOf(1), keyOfText('other', 'k')))
})
