import { gzipSync } from 'node:zlib'
import { DamagedDump } from '../../../cli/dumps/byte-reader.ts'
import { fileItems, type FormatOptions, type ImportFormat } from '../../../cli/dumps/file-items.ts'
import { unpackedBlock } from '../../../cli/dumps/nats/s2-block.ts'
import { unpackedS2 } from '../../../cli/dumps/nats/s2-stream.ts'
import { listpackElements, ziplistElements } from '../../../cli/dumps/redis/packed-lists.ts'
import { ImportFile } from '../../../cli/pairs/import-file.ts'
import { UnreadableForm } from '../../../cli/pairs/first-bytes.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { archive, archived, index, message, s2, tar } from '../../cli/nats-backup-file.ts'
import { entry, length, listpack, rdbFile, string, ziplist } from '../../cli/rdb-file.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { hostileJson, jsonLike } from '../hostile-json.ts'

const clock = { ...systemClock, wallMs: () => 1_800_000_000_000 }
const timeBytesAt = 12

/** Files that `carillon import` reads. */
export const importParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'import of NDJSON',
    share: 0.1,
    covers: ['cli/pairs/input-form.ts', 'cli/pairs/json-values.ts', 'cli/pairs/pair-line.ts', 'cli/text/pair-text.ts'],
    make: draw => Buffer.from(draw.chance(0.3) ? `[${pairLines(draw).join(',\n')}]` : pairLines(draw).join('\n')),
    call: bytes => itemsOf(bytes, 'ndjson'),
    refusals: [UnreadableForm]
  }),
  fuzzed<Buffer>({
    name: 'import of gzip',
    share: 0.02,
    covers: ['cli/pairs/input-form.ts'],
    make: draw => gzipSync(pairLines(draw).join('\n')),
    call: bytes => itemsOf(bytes, undefined),
    refusals: [UnreadableForm, DamagedDump]
  }),
  fuzzed<Buffer>({
    name: 'import from Redis',
    share: 0.3,
    covers: ['cli/dumps/redis/rdb-reader.ts', 'cli/dumps/redis/rdb-entries.ts', 'cli/dumps/redis/rdb-module.ts'],
    make: draw => rdbFile(draw.pick(['REDIS0011', 'REDIS0003', 'VALKEY080']), ...draw.list(4, () => redisEntry(draw))),
    // Redis writes zeros if its checksums are switched off.
    seal: bytes => Buffer.concat([bytes.subarray(0, -8), Buffer.alloc(8)]),
    call: bytes => itemsOf(bytes, 'redis'),
    refusals: [DamagedDump, UnreadableForm]
  }),
  fuzzed<Buffer>({
    name: 'packed lists of Redis',
    covers: ['cli/dumps/redis/packed-lists.ts'],
    make: draw =>
      draw.chance(0.5) ? listpack(...draw.list(9, () => draw.token(20))) : ziplist(...draw.list(9, () => draw.token(20))),
    call: bytes => (bytes.length % 2 === 0 ? listpackElements(bytes) : ziplistElements(bytes)),
    refusals: [DamagedDump]
  }),
  fuzzed<string>({
    name: 'import from etcd',
    share: 0.2,
    covers: ['cli/dumps/etcd/etcd-items.ts', 'cli/dumps/etcd/etcd-replies.ts'],
    make: etcdReply,
    call: text => itemsOf(Buffer.from(text), 'etcd'),
    refusals: [DamagedDump, UnreadableForm]
  }),
  fuzzed<Buffer>({
    name: 'import from NATS',
    share: 0.1,
    covers: ['cli/dumps/nats/message-block.ts', 'cli/dumps/nats/nats-items.ts', 'cli/dumps/nats/stream-backup.ts'],
    make: draw =>
      draw.chance(0.3)
        ? archive(
            ...draw.list(4, () => archived(draw.below(9), `$KV.users.${draw.token(8)}`, draw.token(20), '', clock.wallMs()))
          )
        : natsArchive(draw),
    call: bytes => itemsOf(s2(bytes), 'nats'),
    refusals: [DamagedDump, UnreadableForm]
  }),
  fuzzed<Buffer>({
    name: 'S2 stream',
    covers: ['cli/dumps/nats/s2-stream.ts'],
    make: draw => s2(Buffer.from(`abc${draw.text()}`)),
    async call(bytes) {
      let size = 0
      for await (const block of unpackedS2(chunksOf(bytes))) size += block.length
      return size > 0 ? size : undefined
    },
    refusals: [DamagedDump]
  }),
  fuzzed<Buffer>({
    name: 'S2 block',
    covers: ['cli/dumps/nats/s2-block.ts'],
    make(draw) {
      // Four letters, and copies of them.
      const copies = draw.below(9)
      return Buffer.concat([Buffer.from([4 + 4 * copies, 3 << 2]), Buffer.from(`abcd${'\x01\x04'.repeat(copies)}`)])
    },
    call: bytes => unpackedBlock(bytes, 4 * 1024 * 1024),
    refusals: [DamagedDump]
  })
]

/** @returns the number of pairs; undefined if there are none */
async function itemsOf(bytes: Buffer, from: ImportFormat | undefined): Promise<number | undefined> {
  const options: FormatOptions = {
    from,
    bucket: 'users',
    typed: {},
    database: undefined,
    withNumbers: false,
    leaseTtl: undefined
  }
  const about = {
    name: 'drawn',
    bytes: bytes.length,
    isRepeatable: true,
    backupNotes: '{"config":{"name":"KV_users"},"state":{"first_seq":1}}'
  }
  let pairs = 0
  for await (const item of fileItems(new ImportFile(about, () => chunksOf(bytes)), options, clock, () => {}))
    if ('pair' in item) pairs++
  return pairs === 0 ? undefined : pairs
}

/** Small files come in small chunks, so that values lie across their borders. */
async function* chunksOf(bytes: Buffer): AsyncGenerator<Uint8Array> {
  const size = bytes.length < 2_000 ? 32 + (bytes.length % 97) : 64 * 1024
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

function pairLines(draw: Draw): string[] {
  return draw.list(5, () =>
    jsonLike(
      draw,
      draw.pick<object>([
        { key: draw.token(9), value: { a: 1 }, ttl: 60 },
        { key_base64: 'YWJj', value_base64: 'AAEC', content_type: 'image/png', bucket: 'other' },
        { key: draw.text(), value: draw.text() }
      ])
    )
  )
}

function redisEntry(draw: Draw): Buffer {
  const key = draw.token(8)
  const strings = (count: number) => Array.from({ length: count }, () => string(draw.bytes(60)))
  const kind = draw.below(10)
  if (kind === 0) return entry(1, key, length(2), ...strings(2))
  if (kind === 1) return entry(4, key, length(1), ...strings(2))
  if (kind === 2) return entry(5, key, length(1), ...strings(1), Buffer.alloc(8))
  if (kind === 3) return entry(16, key, string(listpack('a', 'b')))
  if (kind === 4) return entry(13, key, string(ziplist('a', [0xc0, 1, 2])))
  if (kind === 5) return entry(18, key, length(1), length(2), string(listpack(draw.token(9))))
  // A compressed string: “abc”, and a copy of it.
  if (kind === 6) return entry(0, key, Buffer.from([0xc3, 6, 6, 2, 0x61, 0x62, 0x63, 0x20, 2]))
  if (kind === 7) return Buffer.concat([Buffer.from([0xfc]), Buffer.alloc(8, draw.below(256)), entry(0, key, ...strings(1))])
  if (kind === 8) return Buffer.concat([Buffer.from([0xfa]), ...strings(2)])
  return entry(draw.below(30), key, ...strings(3))
}

function etcdReply(draw: Draw): string {
  const kvs = draw.list(4, () => ({ key: 'YWJj', create_revision: 5, value: 'eA==', lease: draw.pick([0, 7587, '7587']) }))
  const reply = jsonLike(draw, { header: { cluster_id: 14841639068965178418n.toString(), revision: 7 }, kvs, count: kvs.length })
  return draw.chance(0.5)
    ? reply
    : `{"cluster_id":1,"id":7587,"ttl":${draw.whole()}}\n${reply}\n${draw.chance(0.1) ? hostileJson(draw) : ''}`
}

function natsArchive(draw: Draw): Buffer {
  const headers = ['', '', 'KV-Operation: DEL', 'Nats-TTL: 1h30m', `Nats-TTL: ${draw.text()}`]
  const messages = draw.list(5, at => {
    const bytes = message(1 + at, draw.token(5), draw.text(), draw.pick(headers), 0, draw.pick([0n, 0n, 1n << 62n, 1n << 63n]))
    bytes.writeBigInt64LE(1_799_999_999_000_000_000n, timeBytesAt)
    return bytes
  })
  const blockIndex = Buffer.from([22, 1, 2, 9, 1, 0, 2, 0, 1, ...Buffer.alloc(8), 1])
  return tar({
    'meta.inf': jsonLike(draw, { name: 'KV_users', subjects: ['$KV.users.>'], max_age: 100e9 }, 0.02),
    ...(draw.chance(0.3) ? { 'msgs/1.idx': blockIndex } : {}),
    'msgs/1.blk': Buffer.concat(messages),
    ...(draw.chance(0.3) ? { 'msgs/index.db': index(1 + draw.below(4), draw.below(4), { [draw.token(5)]: draw.below(3) }) } : {})
  })
}
