import { crc32, deflateRawSync } from 'node:zlib'
import { PagePacker, unpack as unpackPage } from '../../../actors/coordinator/datacenters/record-page.ts'
import { MalformedFrame } from '../../../bus/encoding/reader.ts'
import { decodeParcel, encodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import assert from 'node:assert/strict'
import { decodeFloor, encodeFloor } from '../../../actors/ring/floor-codec.ts'
import { isFault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { MalformedBytes } from '../../../model/versions/dot-codec.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { mergeableTypes } from '../../../model/mergeable/bucket-type.ts'
import { afterCount, amountIn } from '../../../model/count.ts'
import { assignmentOf, mutationOf } from '../../../model/mergeable/mutation.ts'
import { decodeOwed, encodeOwed } from '../../../model/repair/owed.ts'
import { decodeRoots, encodeRoots } from '../../../model/repair/root-list.ts'
import {
  contextOfBytes,
  decodeSiblings,
  digestOf,
  encodeSiblings,
  haveEqualHeaders,
  holdsAllOf,
  outlineOf
} from '../../../model/versions/siblings-codec.ts'
import { planOfText, planText } from '../../../model/moves/staged-plan.ts'
import { decodeWords, differingChildren, differingKeys, encodeListed } from '../../../model/repair/tree-codec.ts'
import { MalformedValue, plainVersions } from '../../../model/versions/value-coding.ts'
import { hash32 } from '../../../model/hash.ts'
import { plainFormat, recordHeaderBytes, recordSeed, writeChecksum } from '../../../storage/records/record.ts'
import { pack, packedBytesMax, unpack } from '../../../storage/packing/packed-payload.ts'
import { CorruptRecord } from '../../../storage/record-store.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { hostileJson, jsonLike } from '../hostile-json.ts'
import { drawnSiblings } from './siblings-drawn.ts'

const key = keyOfText('users', 'k')
const stretches = Buffer.from('{"venue":"Concertgebouw","category":"balcony","seat":')
const nowMs = 1_800_000_000_000
const siblingsNow = encodeSiblings({ context: { vector: [2 ** 20, 3], cloud: [] }, versions: [] })
const outlineNow = outlineOf(siblingsNow)

/** What hosts store, and send to each other in messages. */
export const recordParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'siblings',
    covers: [
      'model/versions/siblings-codec.ts',
      'model/versions/value-coding.ts',
      'model/mergeable/entry.ts',
      'model/mergeable/folded.ts',
      'model/mergeable/mutation-log.ts'
    ],
    make: draw => Buffer.from(encodeSiblings(drawnSiblings(draw))),
    call(bytes) {
      const siblings = decodeSiblings(bytes)
      assert.ok(bytes.equals(encodeSiblings(siblings)), 'there is only one encoding')
      assert.deepEqual(outlineOf(bytes).context, siblings.context)
      digestOf(bytes)
      contextOfBytes(bytes)
      holdsAllOf(outlineNow, bytes)
      haveEqualHeaders(bytes, siblingsNow)
      plainVersions(siblings.versions)
      shownVersions(siblings, nowMs)
      return siblings
    },
    refusals: [MalformedBytes, MalformedValue]
  }),
  fuzzed<Buffer>({
    name: 'stored record',
    covers: ['storage/records/record.ts'],
    make(draw) {
      const payload = draw.bytes(1_024)
      const bytes = Buffer.alloc(plainFormat.sizeOf(payload))
      plainFormat.write(bytes, 0, 7, key, payload)
      return bytes
    },
    seal(bytes) {
      if (bytes.length < recordHeaderBytes) return bytes
      const copy = Buffer.from(bytes)
      writeChecksum(copy, 0, hash32(copy.subarray(recordHeaderBytes), recordSeed(7, key)))
      return copy
    },
    call: bytes => plainFormat.read(bytes, bytes.length, 7, key),
    refusals: [CorruptRecord]
  }),
  fuzzed<Buffer>({
    name: 'packed record',
    covers: ['storage/packing/packed-payload.ts', 'storage/packing/lz4-block.ts'],
    make(draw) {
      const parts = draw.list(16, () => (draw.chance(0.5) ? draw.bytes(64) : stretches.subarray(draw.below(stretches.length))))
      const payload = Buffer.concat([stretches, ...parts])
      const packed = pack(payload, { id: 7, stretches })
      assert.ok(packed === undefined || unpack(packed, key, () => stretches).equals(payload))
      return packed ?? payload
    },
    call(bytes) {
      const payload = unpack(bytes, key, id => (id === 7 ? stretches : undefined))
      assert.ok(payload.length <= packedBytesMax)
      return payload
    },
    refusals: [CorruptRecord]
  }),
  fuzzed<Buffer>({
    name: 'parcels of records',
    covers: ['actors/vnode/moves/parcel.ts'],
    make: draw =>
      encodeParcel(draw.list(8, () => ({ key, siblings: Buffer.alloc(draw.below(3), 1), digest: draw.whole() }))) as Buffer,
    seal(bytes) {
      const copy = Buffer.from(bytes)
      if (copy.length >= 4) copy.writeUInt32LE(crc32(copy.subarray(4)))
      return copy
    },
    call: decodeParcel
  }),
  fuzzed<Buffer>({
    name: 'pages for another datacenter',
    covers: ['actors/coordinator/datacenters/record-page.ts'],
    make: draw => Buffer.from(new PagePacker().pack(draw.list(8, () => ({ key, siblings: draw.bytes(32) }))).records),
    call(records) {
      const list = unpackPage({ records, isDeflated: false })
      if (records.length < 65_536) assert.deepEqual(unpackPage({ records: deflateRawSync(records), isDeflated: true }), list)
      return list
    },
    refusals: [MalformedFrame]
  }),
  fuzzed<Buffer>({
    name: 'Merkle trees',
    covers: ['model/repair/tree-codec.ts', 'model/repair/root-list.ts'],
    make: draw =>
      draw.chance(0.5)
        ? (encodeListed(draw.list(8, () => ({ hash: draw.whole(2 ** 32 - 1), digest: draw.whole() }))) as Buffer)
        : (encodeRoots(
            draw.list(8, () => ({ partition: draw.below(256), n: 3, depth: 2, high: 1, low: draw.below(9) }))
          ) as Buffer),
    call(bytes) {
      const half = bytes.length >> 1
      decodeRoots(bytes)
      decodeWords(bytes)
      differingKeys(bytes.subarray(0, half), bytes.subarray(half))
      return differingChildren([1, 2], bytes.subarray(0, half), bytes.subarray(half))
    },
    refusals: [RangeError]
  }),
  fuzzed<Buffer>({
    name: 'notes of replication',
    covers: ['model/repair/owed.ts', 'actors/ring/floor-codec.ts'],
    make: draw =>
      draw.chance(0.5)
        ? Buffer.from(encodeOwed({ sinceMs: draw.whole(), digest: draw.whole(), siblings: draw.bytes(64) }))
        : Buffer.from(encodeFloor({ n: 3, vector: [draw.whole(), 1], classes: {} as never })),
    call(bytes) {
      decodeFloor(bytes)
      return decodeOwed(bytes)
    },
    refusals: [RangeError, SyntaxError]
  }),
  fuzzed<string>({
    name: 'staged plan',
    covers: ['model/moves/staged-plan.ts'],
    make: draw =>
      jsonLike(
        draw,
        [
          7,
          true,
          false,
          1_024,
          [
            ['join', 1],
            ['weight', 2, 1.5],
            ['replace', 3, 4, true]
          ],
          'autoscaler'
        ],
        0.02
      ),
    call(text) {
      const plan = planOfText(text)
      if (plan !== undefined) assert.equal(planText(planOfText(planText(plan))!), planText(plan))
      return plan
    }
  }),
  fuzzed<string>({
    name: 'mutation',
    share: 0.3,
    covers: ['model/count.ts', 'model/mergeable/mutation.ts'],
    make: draw =>
      draw.chance(0.2)
        ? hostileJson(draw)
        : jsonLike(
            draw,
            draw.pick<unknown>([
              { increment: 5, id: 'client:7' },
              { add: ['a', { b: 1 }], remove: [1] },
              { set: true },
              { count: -12 },
              { increment: { visits: 1 }, add: { tags: ['a'] }, set: { name: 'x' }, remove: { tags: ['b'] } }
            ])
          ),
    call(text) {
      const bytes = Buffer.from(text)
      const asCount = [amountIn(bytes), afterCount({ value: bytes, expiresMs: 0 }, { by: 1, expiresMs: 0, keepsExpiry: false })]
      return [...mergeableTypes.flatMap(type => [mutationOf(bytes, type), assignmentOf(bytes, type)]), ...asCount].find(
        one => !isFault(one)
      )
    }
  })
]
