import { createHash } from 'node:crypto'
import { pemOfText, textOfFileBytes } from '../../../api/file-text.ts'
import { BadManifest, decodeManifest, encodeManifest } from '../../../ops/backup/manifest.ts'
import {
  bodyLengthOf,
  checkEnd,
  DamagedSegment,
  decodeBody,
  decodeHeader,
  encodeEnd,
  encodeEntry,
  encodeHeader,
  endBytes,
  entryHeadBytes,
  headerBytes
} from '../../../ops/backup/segment-format.ts'
import { MalformedFrame, Writer } from '../../../bus/codec.ts'
import { ConfigurationError } from '../../../deploy/configuration/configuration-error.ts'
import { readConfiguration } from '../../../deploy/configuration/configuration.ts'
import { entryOf } from '../../../model/audit/audit-chain.ts'
import { hash32 } from '../../../model/hash.ts'
import { keyOfText } from '../../../model/key.ts'
import { readRecording, recordingParts, UnusableRecording } from '../../../simulation/recording/recording-file.ts'
import { entryTags } from '../../../simulation/recording/recorded-steps.ts'
import { readSteps } from '../../../simulation/recording/step-reader.ts'
import { NameWriter, writeValue } from '../../../simulation/recording/value-codec.ts'
import {
  batchHeaderBytes,
  endMark,
  flushedBefore,
  entryBytes,
  isBatchBegun,
  sealBatch,
  segmentHeader,
  segmentHeaderBytes,
  segmentSeed,
  writeEntry
} from '../../../storage/log/log-segment.ts'
import { segmentContent } from '../../../storage/log/segment-reader.ts'
import { VersionedFileError, versionedContent } from '../../../storage/directory/versioned-file.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { hostileJson, jsonLike } from '../hostile-json.ts'

const segment = { generation: 1, thread: 0, number: 1 }
const seed = segmentSeed(segment)
const partition = 7

/** Files that a host or a command reads: configuration, log, backups, recordings. */
export const fileParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'text file',
    covers: ['api/file-text.ts'],
    make: draw => Buffer.from(`${draw.text()}  -----BEGIN CERTIFICATE-----`, draw.pick(['utf8', 'utf16le'])),
    call: bytes => pemOfText(textOfFileBytes(bytes)),
    refusals: [Error]
  }),
  fuzzed<string>({
    name: 'configuration',
    share: 0.05,
    covers: ['deploy/configuration/configuration-file.ts', 'deploy/configuration/configuration.ts'],
    make: configuration,
    call: text => readConfiguration({ hostname: 'a', workingDirectory: '/', file: { path: 'carillon.yaml', text } }),
    refusals: [ConfigurationError]
  }),
  fuzzed<Buffer>({
    name: 'log segment',
    covers: ['storage/log/log-segment.ts', 'storage/log/segment-reader.ts'],
    make: logSegment,
    seal: sealedLog,
    async call(bytes) {
      const { entries, damage } = await segmentContent(
        bytes,
        'drawn.log',
        segment,
        bytes.length % 2 === 0 ? { sealedBytes: bytes.length } : {}
      )
      return damage.length === 0 && entries > 0 ? entries : undefined
    }
  }),
  fuzzed<Buffer>({
    name: 'segment of a backup',
    covers: ['ops/backup/segment-format.ts'],
    make(draw) {
      const entries = draw.list(4, () => ({
        key: keyOfText('users', draw.token(9)),
        record: draw.pick([undefined, draw.bytes(99)])
      }))
      const head = encodeHeader({ isDelta: draw.chance(0.5), partition, partitions: 256 })
      return Buffer.concat([head, ...entries.map(entry => encodeEntry(entry, partition)), encodeEnd(entries.length)])
    },
    seal: sealedBackup,
    call: backupSegment,
    refusals: [DamagedSegment]
  }),
  fuzzed<string>({
    name: 'manifest of a backup',
    share: 0.2,
    covers: ['ops/backup/manifest.ts', 'ops/backup/backup-journal.ts'],
    make: draw => {
      const cut = jsonLike(draw, manifest, 0.002)
      return `{"format":"carillon-backup","sha256":"${createHash('sha256').update(cut).digest('hex')}",\n"cut":${cut}}\n`
    },
    seal: sealedManifest,
    call: text => decodeManifest(text, 'drawn'),
    refusals: [BadManifest]
  }),
  fuzzed<Buffer>({
    name: 'recording',
    covers: [
      'simulation/recording/recording-file.ts',
      'simulation/recording/value-codec.ts',
      'simulation/recording/step-reader.ts'
    ],
    make: recording,
    seal: bytes => Buffer.concat([bytes.subarray(0, -32), createHash('sha256').update(bytes.subarray(0, -32)).digest()]),
    call(bytes) {
      const { threads } = readRecording(bytes)
      return threads.map(({ reader }) => [...readSteps(reader)])
    },
    refusals: [UnusableRecording, MalformedFrame]
  }),
  fuzzed<string>({
    name: 'file of the data directory',
    covers: ['storage/directory/versioned-file.ts', 'model/audit/audit-chain.ts'],
    make: draw => jsonLike(draw, { version: 1, users: { alice: { role: 'admin' } }, previous: '0' }),
    call(text) {
      entryOf(text)
      return versionedContent(text, 'users.json', 1)
    },
    refusals: [VersionedFileError]
  })
]

function configuration(draw: Draw): string {
  const lines = draw.list(6, () =>
    draw.pick([
      `http: { port: ${1 + draw.below(70_000)} }`,
      `name: a${draw.token(9)}`,
      `join: &a [${draw.list(3, () => `127.0.0.1:${1 + draw.below(65_000)}`).join(', ')}]`,
      `replicas: ${1 + draw.below(5)}`,
      `log:\n  level: ${draw.pick(['info', 'debug'])}`,
      '# nothing'
    ])
  )
  if (draw.chance(0.3)) lines.push(`${JSON.stringify(draw.text(1))}: ${draw.chance(0.5) ? hostileJson(draw) : draw.text()}`)
  return [...new Set(lines)].join('\n')
}

function logSegment(draw: Draw): Buffer {
  const parts: Buffer[] = [segmentHeader(segment)]
  const batches = draw.below(4)
  for (let left = batches; left > 0; left--) {
    const entries = draw.list(4, () => ({
      key: keyOfText('users', draw.token(9)),
      record: draw.pick([undefined, draw.bytes(99)])
    }))
    const batch = Buffer.alloc(entries.reduce((sum, { key, record }) => sum + entryBytes(key, record), batchHeaderBytes))
    let at = batchHeaderBytes
    for (const { key, record } of entries) at = writeEntry(batch, at, draw.below(256), key, record)
    sealBatch(batch, at, seed, draw.below(Buffer.concat(parts).length + 1))
    parts.push(batch)
  }
  return Buffer.concat([...parts, draw.chance(0.7) ? endMark(seed, Buffer.concat(parts).length) : Buffer.alloc(64)])
}

/** Makes the checksums of all batches match that end within the bytes. */
function sealedLog(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  for (let at = segmentHeaderBytes; at + batchHeaderBytes <= copy.length && isBatchBegun(copy, at); ) {
    const size = batchHeaderBytes + copy.readUInt32LE(at + 8)
    if (at + size > copy.length) break
    sealBatch(copy.subarray(at, at + size), size, seed, flushedBefore(copy, at))
    at += size
  }
  return copy
}

/** Reads a segment as `entriesOf` does, which needs a file. */
function backupSegment(bytes: Buffer): number {
  const take = (at: number, size: number): Buffer => {
    if (at + size > bytes.length) throw new DamagedSegment('it was cut short')
    return bytes.subarray(at, at + size)
  }
  decodeHeader(take(0, headerBytes))
  for (let at = headerBytes, number = 1; ; number++) {
    const head = take(at, entryHeadBytes)
    const size = bodyLengthOf(head, number)
    if (size === undefined) {
      checkEnd(take(at, endBytes), number - 1)
      return number
    }
    decodeBody(head, take(at + entryHeadBytes, size), partition, number)
    at += entryHeadBytes + size
  }
}

function sealedBackup(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  if (copy.length < headerBytes) return copy
  copy.writeUInt32LE(hash32(copy.subarray(0, 16), 0), 16)
  for (let at = headerBytes; at + endBytes <= copy.length; ) {
    const size = copy.readUInt32LE(at)
    if (size === 0xffff_ffff) {
      copy.writeUInt32LE(hash32(copy.subarray(at, at + 8), 0), at + 8)
      break
    }
    const body = copy.subarray(at + entryHeadBytes, at + entryHeadBytes + size)
    copy.writeUInt32LE(hash32(body, partition), at + 4)
    at += entryHeadBytes + size
  }
  return copy
}

const part = {
  ...{ records: 3, tombstones: 0, bytes: 99, isProven: true, isUnchanged: false, unread: ['b'], isPartial: false },
  trees: [{ n: 3, keys: 3, root: '00000000deadbeef' }],
  segments: [{ hash: 'ab'.repeat(32), bytes: 120, entries: 3 }]
}
const manifest = {
  ...{ version: 1, id: 'x', parent: null, cluster: 'carillon', cluster_id: 'abc', partitions: 8, replicas: 3 },
  ...{ hosts: [{ name: 'a', uid: 7 }], buckets: { users: { n: 3 } }, bucket: null, began: 'a', ended: 'b', isPartial: false },
  parts: Array.from({ length: 8 }, (_, partition) => ({ partition, ...part }))
}

function sealedManifest(text: string): string {
  try {
    const { cut } = JSON.parse(text) as { readonly cut: never }
    return encodeManifest(cut)
  } catch {
    return text
  }
}

function recording(draw: Draw): Buffer {
  const writer = new Writer()
  const names = new NameWriter()
  for (let left = draw.below(5); left > 0; left--) {
    writer.u8(entryTags.step)
    names.write(draw.token(9), writer)
    writer.varint(draw.whole())
    writeValue({ what: 'start', kind: 'vnode', thread: 'data-0', incarnation: 1 }, writer, names)
    writeValue(JSON.parse(hostileJson(draw)), writer, names)
    if (draw.chance(0.8)) writer.u8(entryTags.end)
  }
  const info = { host: 'a', release: '0.1.0', began: '2026-01-01', seconds: 1, ended: 'the time limit was reached' }
  return Buffer.concat(recordingParts(info, [{ name: 'data-0', steps: Buffer.from(writer.view()) }]))
}
