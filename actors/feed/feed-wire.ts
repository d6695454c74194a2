import type { MessageCodec, Reader } from '../../bus/codec.ts'
import type { Key } from '../../model/key.ts'
import type { Change, ChangeKind, ChangesPulled, FeedShare, PullChanges } from './feed-protocol.ts'

/** Binary codecs for the messages between clients and feed servers. A tag must never change. */
const kinds: readonly ChangeKind[] = ['put', 'delete', 'expire']
const flagRepeated = 4
const flagCurrent = 1
const flagGap = 2
/** Placeholder until the reference from the envelope is filled in. */
const noReplyTo = undefined as never

/** Written before `client` if the feed is not shared. Such messages only pass between threads of one host. */
const notShared: FeedShare = Object.freeze({ group: '', member: '', seen: 0 })

const pull: MessageCodec<PullChanges> = {
  tag: 60,
  kind: 'pull-changes',
  write(message, writer) {
    writer.latin1(message.bucket)
    writer.latin1(message.prefix)
    writer.latin1(message.since)
    writer.varint(message.waitMs)
    const { client, share = client === undefined ? undefined : notShared } = message
    if (share === undefined) return
    writer.latin1(share.group)
    writer.latin1(share.member)
    writer.varint(share.seen)
    if (client !== undefined || share.leavesAfter !== undefined) writer.utf8(client ?? '')
    if (share.leavesAfter !== undefined) writer.varint(share.leavesAfter)
  },
  read(reader) {
    const bucket = reader.latin1()
    const prefix = reader.latin1()
    const since = reader.latin1()
    const waitMs = reader.varint()
    if (reader.remaining === 0)
      return { kind: 'pull-changes', bucket, prefix, since, waitMs, share: undefined, replyTo: noReplyTo }
    const given = { group: reader.latin1(), member: reader.latin1(), seen: reader.varint() }
    const client = reader.remaining === 0 ? undefined : reader.utf8()
    if (reader.remaining > 0) {
      const share = { leavesAfter: reader.varint(), ...given }
      return { kind: 'pull-changes', bucket, prefix, since, waitMs, share, client: client || undefined, replyTo: noReplyTo }
    }
    const share = client !== undefined && given.group === '' ? undefined : given
    return { kind: 'pull-changes', bucket, prefix, since, waitMs, share, client, replyTo: noReplyTo }
  }
}

const pulled: MessageCodec<ChangesPulled> = {
  tag: 61,
  kind: 'changes-pulled',
  write({ gap, changes, isCurrent, position, positionWithin, number }, writer) {
    writer.u8((isCurrent ? flagCurrent : 0) | (gap === undefined ? 0 : flagGap))
    if (gap !== undefined) writer.utf8(gap)
    writer.latin1(position)
    writer.latin1(positionWithin)
    writer.varint(changes.length)
    for (const { key, op, siblings, isRepeated } of changes) {
      writer.u8(kinds.indexOf(op) | (isRepeated ? flagRepeated : 0))
      writer.latin1(key)
      writer.bytes(siblings)
    }
    if (number !== undefined) writer.varint(number)
  },
  read(reader) {
    const flags = reader.u8()
    const gap = (flags & flagGap) === 0 ? undefined : reader.utf8()
    const position = reader.latin1()
    const positionWithin = reader.latin1()
    const changes = Array.from({ length: reader.count(3) }, () => readChange(reader))
    const isCurrent = (flags & flagCurrent) !== 0
    const number = reader.remaining === 0 ? undefined : reader.varint()
    return { kind: 'changes-pulled', gap, changes, isCurrent, position, positionWithin, number }
  }
}

function readChange(reader: Reader): Change {
  const flags = reader.u8()
  const op = kinds[flags & (flagRepeated - 1)] ?? reader.fail(`a change has the unknown flags ${flags}`)
  return { op, key: reader.latin1() as Key, siblings: reader.bytes(), isRepeated: (flags & flagRepeated) !== 0 }
}

/** Passed to `codecRegistry`. */
export const feedCodecs = [pull, pulled] as unknown as readonly MessageCodec<never>[]
