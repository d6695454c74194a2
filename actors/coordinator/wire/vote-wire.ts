import type { MessageCodec } from '../../../bus/codec.ts'
import { assert } from '../../../model/assertion.ts'
import type { Key } from '../../../model/key.ts'
import { noReplyTo } from './options-wire.ts'
import type { VoteMessage, VoteReply } from '../../vnode/writes/vote-protocol.ts'

type Message<K extends VoteMessage['kind']> = MessageCodec<Extract<VoteMessage, { kind: K }>>
type Reply<K extends VoteReply['kind']> = MessageCodec<Extract<VoteReply, { kind: K }>>

/** The ring named in the last message. Nearly all messages name the same ring. */
let lastRing = ''

const vote: Message<'vote'> = {
  tag: 50,
  kind: 'vote',
  write(message, writer) {
    assert(message.basis === undefined, 'the vote of a sole owner stays on its thread')
    writer.latin1(message.key)
    writer.latin1(message.ring)
    writer.bytes(message.siblings)
  },
  read(reader) {
    const key = reader.latin1() as Key
    lastRing = reader.latin1Like(lastRing)
    return { kind: 'vote', key, ring: lastRing, siblings: reader.bytes(), replyTo: noReplyTo }
  }
}

const confirm: Message<'confirm'> = {
  tag: 51,
  kind: 'confirm',
  write(message, writer) {
    writer.latin1(message.key)
    writer.latin1(message.ring)
    writer.varint(message.round)
    writer.varint(message.vnode)
    writer.varint(message.counter)
  },
  read(reader) {
    const key = reader.latin1() as Key
    lastRing = reader.latin1Like(lastRing)
    const round = reader.varint()
    const vnode = reader.varint()
    return { kind: 'confirm', key, ring: lastRing, round, vnode, counter: reader.varint(), replyTo: noReplyTo }
  }
}

const voted: Reply<'voted'> = {
  tag: 52,
  kind: 'voted',
  write(reply, writer) {
    if (reply.siblings !== undefined) writer.bytes(reply.siblings)
  },
  read(reader) {
    return reader.remaining === 0 ? { kind: 'voted' } : { kind: 'voted', siblings: reader.bytes() }
  }
}

const outvoted: Reply<'outvoted'> = {
  tag: 53,
  kind: 'outvoted',
  write(reply, writer) {
    writer.varint(reply.round)
  },
  read(reader) {
    return { kind: 'outvoted', round: reader.varint() }
  }
}

export const voteCodecs = [vote, confirm, voted, outvoted] as unknown as readonly MessageCodec<never>[]
