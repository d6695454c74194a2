import { type Codec, codecRegistry, type MessageCodec, type Reader, type Writer } from '../bus/codec.ts'
import { dotsLength, readDots, writeDots } from '../model/versions/dot-codec.ts'
import type { Key } from '../model/key.ts'
import { at, durabilities, noReplyTo } from './coordinator/wire/options-wire.ts'
import { clientCodecs } from './coordinator/wire/request-wire.ts'
import { feedCodecs } from './feed/feed-wire.ts'
import { gossipCodecs } from './membership/gossip-wire.ts'
import type { Compared, CompareList, ListReply, Replicated, ReplicateList } from './vnode/list-protocol.ts'
import { voteCodecs } from './coordinator/wire/vote-wire.ts'
import type { Resolver, VnodeMessage, VnodeReply } from './vnode/vnode-protocol.ts'

/**
 * Hand-written binary codecs for the most frequent messages between hosts; all others are sent as msgpack. A tag must never
 * change or be reused: 25 to 27 are retired. Later versions add fields at the end, where earlier ones do not look.
 */
const resolvers: readonly Resolver[] = ['siblings', 'last-write-wins']

function writeDotsTo(dots: readonly number[], writer: Writer): void {
  const start = writer.reserve(dotsLength(dots))
  writeDots(writer.buffer, start, dots)
}

function readDotsFrom(reader: Reader): readonly number[] {
  const cursor = { bytes: reader.buffer.subarray(0, reader.end), at: reader.position }
  const dots = readDots(cursor, true)
  reader.position = cursor.at
  return dots
}

const replicate: MessageCodec<Extract<VnodeMessage, { kind: 'replicate' }>> = {
  tag: 6,
  kind: 'replicate',
  lacks: ({ work, owes, isBulk }) => work !== undefined || owes !== undefined || isBulk !== undefined,
  write(message, writer) {
    writer.latin1(message.key)
    writer.u8(resolvers.indexOf(message.resolver) | (durabilities.indexOf(message.durability) << 4))
    writer.bytes(message.siblings)
    if (message.floor !== undefined) writeDotsTo(message.floor, writer)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const flags = reader.u8()
    const resolver = at(resolvers, flags & 15, reader)
    const durability = at(durabilities, flags >> 4, reader)
    const siblings = reader.bytes()
    const dots = reader.remaining > 0 ? readDotsFrom(reader) : undefined
    const floor = dots === undefined || dots.length === 0 ? undefined : dots
    return { kind: 'replicate', key, resolver, durability, siblings, floor, replyTo: noReplyTo }
  }
}

const stored: MessageCodec<Extract<VnodeReply, { kind: 'stored' }>> = {
  tag: 7,
  kind: 'stored',
  write(message, writer) {
    writer.u8(durabilities.indexOf(message.durability))
    const { purged, newerMs } = message
    if (purged !== undefined || newerMs !== undefined) writeDotsTo(purged ?? [], writer)
    if (newerMs !== undefined) writer.f64(newerMs)
  },
  read(reader) {
    const durability = at(durabilities, reader.u8(), reader)
    if (reader.remaining === 0) return { kind: 'stored', durability }
    const dots = readDotsFrom(reader)
    const purged = dots.length === 0 ? undefined : dots
    return { kind: 'stored', durability, purged, newerMs: reader.remaining > 0 ? reader.f64() : undefined }
  }
}

const compare: MessageCodec<Extract<VnodeMessage, { kind: 'compare' }>> = {
  tag: 8,
  kind: 'compare',
  write(message, writer) {
    writer.latin1(message.key)
    writer.f64(message.digest)
  },
  read(reader) {
    const key = reader.latin1() as Key
    return { kind: 'compare', key, digest: reader.f64(), replyTo: noReplyTo }
  }
}

const same: MessageCodec<Extract<VnodeReply, { kind: 'same' }>> = {
  tag: 9,
  kind: 'same',
  write() {},
  read() {
    return { kind: 'same' }
  }
}

const record: MessageCodec<Extract<VnodeReply, { kind: 'record' }>> = {
  tag: 10,
  kind: 'record',
  write(message, writer) {
    writer.bytes(message.siblings)
    if (message.floor !== undefined) writeDotsTo(message.floor, writer)
  },
  read(reader) {
    const siblings = reader.bytes()
    return reader.remaining > 0 ? { kind: 'record', siblings, floor: readDotsFrom(reader) } : { kind: 'record', siblings }
  }
}

const hint: MessageCodec<Extract<VnodeMessage, { kind: 'hint' }>> = {
  tag: 13,
  kind: 'hint',
  write(message, writer) {
    writer.latin1(message.key)
    writer.varint(message.target)
    writer.u8(resolvers.indexOf(message.resolver) | (durabilities.indexOf(message.durability) << 4))
    writer.bytes(message.siblings)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const target = reader.varint()
    const flags = reader.u8()
    return {
      kind: 'hint',
      key,
      target,
      resolver: at(resolvers, flags & 15, reader),
      durability: at(durabilities, flags >> 4, reader),
      siblings: reader.bytes(),
      replyTo: noReplyTo
    }
  }
}

const compareList: MessageCodec<CompareList> = {
  tag: 30,
  kind: 'compare-list',
  write({ items }, writer) {
    writer.u8(items.length)
    for (const { place, partition, key, digest } of items) {
      writer.u8(place)
      writer.varint(partition)
      writer.latin1(key)
      writer.f64(digest)
    }
  },
  read(reader) {
    const items: Compared[] = []
    for (let left = reader.u8(); left > 0; left--)
      items.push({ place: reader.u8(), partition: reader.varint(), key: reader.latin1() as Key, digest: reader.f64() })
    return { kind: 'compare-list', items, replyTo: noReplyTo }
  }
}

const replicateList: MessageCodec<ReplicateList> = {
  tag: 31,
  kind: 'replicate-list',
  lacks: ({ work }) => work !== undefined,
  write({ items, resolver, durability }, writer) {
    writer.u8(resolvers.indexOf(resolver))
    writer.u8(durabilities.indexOf(durability))
    writer.u8(items.length)
    for (const { place, partition, key, siblings } of items) {
      writer.u8(place)
      writer.varint(partition)
      writer.latin1(key)
      writer.bytes(siblings)
    }
  },
  read(reader) {
    const resolver = at(resolvers, reader.u8(), reader)
    const durability = at(durabilities, reader.u8(), reader)
    const items: Replicated[] = []
    for (let left = reader.u8(); left > 0; left--)
      items.push({ place: reader.u8(), partition: reader.varint(), key: reader.latin1() as Key, siblings: reader.bytes() })
    return { kind: 'replicate-list', items, resolver, durability, replyTo: noReplyTo }
  }
}

const listDone: MessageCodec<Extract<ListReply, { kind: 'list-done' }>> = {
  tag: 32,
  kind: 'list-done',
  write: ({ done }, writer) => writer.varint(done),
  read: reader => ({ kind: 'list-done', done: reader.varint() })
}

/** Passed to `codecRegistry`, for messages between hosts. */
export const wireCodecs: readonly MessageCodec<never>[] = [
  ...([...clientCodecs, replicate, stored, compare, same, record, hint] as unknown as readonly MessageCodec<never>[]),
  ...([compareList, replicateList, listDone] as unknown as readonly MessageCodec<never>[]),
  ...voteCodecs,
  ...gossipCodecs,
  ...feedCodecs
]

/** What admin requests send to actors, and what could undo a later change if it were carried out after its timeout. */
const orders = [
  ...['set-bucket', 'change-user', 'leave', 'remove', 'remove-datacenter', 'plan', 'order-actor', 'change-log-levels'],
  ...['remove-group', 'reset-group', 'restore-group', 'skip-group-key', 'reset-lists', 'open-restore']
]

/** The codec of a host's threads. */
export function hostCodec(): Codec {
  return codecRegistry(wireCodecs, { orders })
}
