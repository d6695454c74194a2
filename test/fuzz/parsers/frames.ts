import assert from 'node:assert/strict'
import { clientCodecs } from '../../../actors/coordinator/wire/request-wire.ts'
import { decodeNotes, encodeNotes } from '../../../actors/feed/listed-changes.ts'
import { notedOfKey, noteOf } from '../../../actors/vnode/changes/change-note.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import { clientRequestOf } from '../../../api/nats/client-request.ts'
import { sampleEnvelopes } from '../sample-messages.ts'
import { applicationCodec } from '../../../bus/application-codec.ts'
import { addressOf, type Envelope, type Message, threadAddressOf, type ThreadAddress } from '../../../bus/bus.ts'
import { type Codec, codecRegistry, MalformedFrame, Reader, Writer } from '../../../bus/codec.ts'
import { CreditLedger, reserveNote, writeNote } from '../../../bus/delivery/credit.ts'
import { announcedAddress } from '../../../bus/links/direct-links.ts'
import { writeEnvelope } from '../../../bus/encoding/envelope.ts'
import { hasNote, isAsking, isPiece, magic, version } from '../../../bus/encoding/frame.ts'
import { Inbox } from '../../../bus/delivery/inbox.ts'
import { pieceCountOf, PieceCollector, writePiece } from '../../../bus/encoding/pieces.ts'
import { readPlain, writePlain } from '../../../bus/encoding/plain-value.ts'
import { clientThread } from '../../../bus/subjects/subject.ts'
import { PacketReader, packetBytes } from '../../../deploy/embedded/packets.ts'
import { isFault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { builtInValues } from '../../bus/built-in-values.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { hostileJson, jsonLike } from '../hostile-json.ts'

const host = threadAddressOf('host-1', 'data-0')
const self = threadAddressOf('host-2', 'data-0')
const client = clientThread('ABCDEFGHIJKLMNOPQRSTUV')
const hostCodec = codecRegistry(wireCodecs)
const clientCodec = codecRegistry(clientCodecs, { plain: false })
const samples = sampleEnvelopes()
const hostInbox = new Inbox(self, hostCodec, undefined, false, new CreditLedger(1, 64, 1_024, () => 0))
const clientInbox = new Inbox(self, clientCodec, undefined, true)

/** What threads and clients send over the bus and direct links. */
export const frameParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'frame of a host',
    covers: [
      'bus/codec.ts',
      'bus/encoding/envelope.ts',
      'bus/delivery/credit.ts',
      'bus/encoding/address-cache.ts',
      'actors/coordinator/wire/request-wire.ts'
    ],
    make: draw => frameOf(draw, host, () => (draw.chance(0.3) ? draw.pick(samples) : drawnEnvelope(draw, host))),
    call: bytes => delivered(hostInbox, bytes)
  }),
  fuzzed<Buffer>({
    name: 'frame of a client',
    covers: ['api/nats/client-request.ts'],
    make: draw => frameOf(draw, client, () => ({ ...drawnEnvelope(draw, client), message: drawnRequest(draw) })),
    call: bytes => delivered(clientInbox, bytes, message => clientRequestOf(message, limits.pairBytesDefault))
  }),
  fuzzed<Buffer>({
    name: 'packets of a shared store',
    covers: ['deploy/embedded/packets.ts'],
    make: draw =>
      Buffer.concat([
        packetBytes({ kind: 'hello', guest: draw.token(8), version: draw.token(8), isHolder: false }),
        packetBytes({ kind: 'frame', flush: draw.below(1_000), thread: host, bytes: draw.bytes(64) }),
        packetBytes({ kind: 'goodbye', flush: draw.below(1_000) })
      ]),
    call(bytes) {
      const whole = new PacketReader().read(bytes)
      const reader = new PacketReader()
      const cuts = [0, 1, 3, 5, 5 + (bytes.length >> 1)]
      assert.deepEqual(
        cuts.flatMap((at, index) => reader.read(bytes.subarray(at, cuts[index + 1]))),
        whole
      )
      return whole
    },
    refusals: [MalformedFrame]
  }),
  fuzzed<Buffer>({
    name: 'notes of a list of changes',
    covers: ['actors/feed/listed-changes.ts'],
    make(draw) {
      const notes = Array.from({ length: 1 + draw.below(4) }, (_, at) => ({
        number: 1 + at,
        note: noteOf(notedOfKey(keyOfText('b', `k${at}`), draw.chance(0.5)), draw.below(2 ** 30), 7, draw.pick([[], [3, 9]])),
        ageMs: draw.below(1_000),
        record: draw.pick([undefined, Buffer.from('record')])
      }))
      return Buffer.from(encodeNotes(notes))
    },
    call: bytes => decodeNotes('b', bytes),
    refusals: [MalformedFrame]
  }),
  fuzzed<Buffer>({
    name: 'pieces of a message',
    share: 0.03,
    covers: ['bus/encoding/pieces.ts'],
    make(draw) {
      const writer = new Writer()
      const message = Buffer.alloc(draw.pick([1, 300_000, 600_000]))
      writePiece(writer, message, draw.below(3), draw.below(pieceCountOf(message.length)))
      return Buffer.from(writer.view().subarray(0, 256))
    },
    call(bytes) {
      const collector = new PieceCollector()
      for (let turn = 0; turn < 3; turn++) collector.take(host, new Reader().open(bytes))
      assert.ok(collector.waitingBytes <= 3 * bytes.length)
      return collector
    },
    refusals: [MalformedFrame]
  }),
  fuzzed<Buffer>({
    name: 'msgpack',
    covers: ['bus/encoding/plain-value.ts'],
    make(draw) {
      // An array in an array, and so on.
      if (draw.chance(0.05)) return Buffer.alloc(draw.pick([63, 64, 65, 60_000]), 0x91)
      const writer = new Writer()
      writePlain(JSON.parse(hostileJson(draw, 4, false).replaceAll('__proto__', 'p')), writer)
      return Buffer.from(writer.view())
    },
    call: bytes => ({ value: readPlain(new Reader().open(bytes)) }),
    refusals: [MalformedFrame]
  }),
  fuzzed<Buffer>({
    name: 'message of an application',
    covers: ['bus/application-codec.ts', 'bus/encoding/value-forms.ts'],
    make(draw) {
      const writer = new Writer()
      const message = { kind: 'values', values: [draw.pick(builtInValues), draw.pick(builtInValues)] }
      applicationCodec().write(message, writer)
      return Buffer.from(writer.view())
    },
    call: bytes => ({ message: applicationCodec().read(new Reader().open(bytes)) }),
    refusals: [MalformedFrame]
  }),
  fuzzed<string>({
    name: 'address of a thread',
    covers: ['bus/links/direct-links.ts'],
    make: draw => jsonLike(draw, { url: 'nats://127.0.0.1:7420', user: 'a', password: 'b' }),
    call: text => announcedAddress(Buffer.from(text))
  })
]

/** Malformed messages are counted, not thrown. */
function delivered(inbox: Inbox, bytes: Buffer, check: (message: Message) => unknown = () => undefined): unknown {
  let accepted = 0
  inbox.open(bytes, ({ message }) => {
    const result = check(message)
    if (!isFault(result)) accepted++
  })
  assert.ok(inbox.waitingBytes <= limits.piecesWaitingBytesMax + bytes.length)
  return accepted > 0 ? accepted : undefined
}

function frameOf(draw: Draw, sender: ThreadAddress, next: () => Envelope): Buffer {
  const writer = new Writer()
  const flags = draw.pick([0, 0, hasNote, hasNote | isAsking, isPiece])
  for (const byte of [magic, version, flags]) writer.u8(byte)
  writer.token(sender, 0)
  if ((flags & hasNote) !== 0) writeNote(writer.buffer, reserveNote(writer), undefined, 0)
  for (let left = 1 + draw.below(3); left > 0; left--) {
    const envelope = next()
    const codec = envelope.message.kind === 'drawn' ? drawnFields(draw) : hostCodec
    writeEnvelope(envelope, self.length, sender, codec, writer)
  }
  return Buffer.from(writer.view())
}

function drawnEnvelope(draw: Draw, sender: ThreadAddress): Envelope {
  const replyTo = { address: addressOf(sender, 'coordinator'), correlation: draw.whole(2 ** 32), incarnation: draw.below(3) }
  return {
    to: { address: addressOf(self, draw.token(12)), correlation: draw.whole(2 ** 32), incarnation: draw.below(3) },
    lane: draw.pick(['data', 'control'] as const),
    budgetMs: draw.whole(1e6),
    traceparent: draw.chance(0.1) ? draw.token(60) : undefined,
    message: draw.chance(0.7) ? { kind: 'drawn', replyTo } : { kind: 'drawn' }
  }
}

/** Fields of any kind behind the tag of a message. */
function drawnFields(draw: Draw): Codec {
  return {
    write(_, writer) {
      writer.u8(draw.below(64))
      for (let left = draw.below(12); left > 0; left--) {
        const kind = draw.below(6)
        if (kind === 0) writer.u8(draw.below(16))
        else if (kind === 1) writer.varint(draw.whole())
        else if (kind === 2) writer.f64(draw.whole())
        else if (kind === 3) writer.bytes(draw.bytes(512))
        else if (kind === 4) writer.latin1(draw.pick(['users\0k', '0a1b2c3d', '', draw.token(8)]))
        else writer.utf8(draw.pick(['text/plain', '{}', '{"code":"timeout","detail":"x"}', draw.text()]))
      }
    },
    read: () => assert.fail('it only writes')
  }
}

function drawnRequest(draw: Draw): Message {
  const options = { level: draw.pick([undefined, 'one', 'all']), replicas: draw.pick([undefined, 1, 255]), sloppy: true }
  const about = {
    key: keyOfText('users', draw.token(8)),
    options,
    hops: draw.below(20) === 0 ? 1 : 0,
    timeoutMs: draw.whole(60_001)
  }
  const context = draw.pick([undefined, { vector: [2 ** 20, 1 + draw.whole(2 ** 40)], cloud: [] }])
  const write = { context, ifMatch: draw.pick(['', '*', 'abc']) }
  const value = {
    value: draw.bytes(12_000),
    contentType: 'text/plain',
    mode: draw.pick(['put', 'set', 'touch']),
    ttlSeconds: draw.whole(2 ** 33) / draw.pick([1, 8])
  }
  const asked = draw.list(4, number => ({ number, slot: draw.below(18), isDigest: true, key: about.key }))
  const replyTo = { address: addressOf(client, 'store'), correlation: 1, incarnation: 0 }
  return draw.pick<object>([
    { kind: 'get', ...about, replyTo },
    { kind: 'delete', ...about, ...write, replyTo },
    { kind: 'put', ...about, ...write, ...value, replyTo },
    { kind: 'peek', ...about, slot: draw.below(18), isDigest: false, epoch: '0a1b2c3d', replyTo },
    { kind: 'peek-list', options, epoch: '0a1b2c3d', asked, replyTo },
    { kind: 'host-check', put: draw.whole(), replyTo }
  ]) as Message
}
