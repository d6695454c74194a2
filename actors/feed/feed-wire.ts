import type { MessageCodec, Reader, Writer } from '../../bus/codec.ts'
import type { Key } from '../../model/key.ts'
import {
  type Change,
  type ChangeKind,
  type ChangesPulled,
  type FeedShare,
  type MemberReport,
  type PullChanges,
  wholeReply
} from './feed-protocol.ts'
import type { GroupCaller } from './groups/group-owner.ts'

/** Binary codecs for the messages between clients and feed servers. A tag must never change. */
const kinds: readonly ChangeKind[] = ['put', 'delete', 'expire']
const flagRepeated = 4
/** The flags of a reply. Earlier releases ignore those after `gap`, and what follows the reply's number. */
const inReply = { current: 1, gap: 2, noNumber: 4, positions: 8, attempts: 16, renewal: 32, held: 64, servedBy: 128 } as const
/** The flags of a request of `wireOfStoredLists`, and those of its report. */
const inRequest = { reader: 1, ends: 2, leaves: 4, startsFirst: 8, report: 16, timeout: 32, work: 64, relayed: 128 } as const
const inReport = { failed: 1, keeps: 2, keys: 4, late: 8 } as const
/** The caller comes last, where hosts that do not know it skip it. */
const inCaller = { proven: 1, mayReset: 2 } as const
/** Stands in the place of `leavesAfter`, which is never as large, and says that flags follow. */
const flagsFollow = wholeReply + 1
/** Placeholder until the reference from the envelope is filled in. */
const noReplyTo = undefined as never

/** Written before `client` and the flags if the feed is not shared. */
const notShared: FeedShare = Object.freeze({ group: '', member: '', seen: 0 })

const pull: MessageCodec<PullChanges> = {
  tag: 60,
  kind: 'pull-changes',
  write(message, writer) {
    writer.latin1(message.bucket)
    writer.latin1(message.prefix)
    writer.latin1(message.since)
    writer.varint(message.waitMs)
    const flags = requestFlagsOf(message)
    const { client, reader, share = client === undefined && flags === 0 ? undefined : notShared } = message
    if (share === undefined) return
    writer.latin1(share.group)
    writer.latin1(share.member)
    writer.varint(share.seen)
    const hasFlags = (flags & ~inRequest.leaves) !== 0 || share.caller !== undefined
    if (client !== undefined || flags !== 0 || hasFlags) writer.utf8(client ?? '')
    if (hasFlags) {
      writer.varint(flagsFollow)
      writer.u8(flags)
    }
    for (const number of [share.leavesAfter, share.handlerTimeoutMs, share.workMs])
      if (number !== undefined) writer.varint(number)
    if (reader !== undefined) writer.latin1(reader)
    if (share.report !== undefined) writeReport(share.report, writer)
    if (share.caller !== undefined) writeCaller(share.caller, writer)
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
      const rest = readRest(reader, given)
      return { kind: 'pull-changes', bucket, prefix, since, waitMs, client: client || undefined, replyTo: noReplyTo, ...rest }
    }
    const share = client !== undefined && given.group === '' ? undefined : given
    return { kind: 'pull-changes', bucket, prefix, since, waitMs, share, client, replyTo: noReplyTo }
  }
}

function requestFlagsOf({ reader, ends, share = notShared }: PullChanges): number {
  return (
    (reader === undefined ? 0 : inRequest.reader) |
    (ends === true ? inRequest.ends : 0) |
    (share.leavesAfter === undefined ? 0 : inRequest.leaves) |
    (share.startsFirst === true ? inRequest.startsFirst : 0) |
    (share.report === undefined ? 0 : inRequest.report) |
    (share.handlerTimeoutMs === undefined ? 0 : inRequest.timeout) |
    (share.workMs === undefined ? 0 : inRequest.work) |
    (share.isRelayed === true ? inRequest.relayed : 0)
  )
}

/** Reads what follows the client's name. */
function readRest(reader: Reader, given: FeedShare): Pick<PullChanges, 'share' | 'reader' | 'ends'> {
  const first = reader.varint()
  if (first !== flagsFollow) return { share: { leavesAfter: first, ...given } }
  const flags = reader.u8()
  const has = (flag: number): boolean => (flags & flag) !== 0
  const leavesAfter = has(inRequest.leaves) ? reader.varint() : undefined
  const handlerTimeoutMs = has(inRequest.timeout) ? reader.varint() : undefined
  const workMs = has(inRequest.work) ? reader.varint() : undefined
  const name = has(inRequest.reader) ? reader.latin1() : undefined
  const report = has(inRequest.report) ? readReport(reader) : undefined
  if (given.group === '') return { share: undefined, reader: name, ends: has(inRequest.ends) }
  const startsFirst = has(inRequest.startsFirst)
  const caller = reader.remaining === 0 ? undefined : readCaller(reader)
  return {
    share: { caller, leavesAfter, startsFirst, report, handlerTimeoutMs, workMs, isRelayed: has(inRequest.relayed), ...given }
  }
}

function writeCaller({ user, isProven, mayReset }: GroupCaller, writer: Writer): void {
  writer.u8((isProven ? inCaller.proven : 0) | (mayReset ? inCaller.mayReset : 0))
  writer.utf8(user)
}

function readCaller(reader: Reader): GroupCaller {
  const flags = reader.u8()
  return { user: reader.utf8(), isProven: (flags & inCaller.proven) !== 0, mayReset: (flags & inCaller.mayReset) !== 0 }
}

function writeReport({ handled, hasFailed, keeps, keys }: MemberReport, writer: Writer): void {
  writer.u8(
    (hasFailed ? inReport.failed : 0) |
      (keeps === undefined ? 0 : inReport.keeps) |
      (keys === undefined ? 0 : inReport.keys) |
      (keys?.isLate === true ? inReport.late : 0)
  )
  writer.varint(handled)
  if (keeps !== undefined) writer.varint(keeps)
  if (keys === undefined) return
  writeTexts(keys.handled, writer)
  writeTexts(keys.begun, writer)
}

function readReport(reader: Reader): MemberReport {
  const flags = reader.u8()
  const handled = reader.varint()
  const keeps = (flags & inReport.keeps) === 0 ? undefined : reader.varint()
  const keys =
    (flags & inReport.keys) === 0
      ? undefined
      : { handled: readTexts(reader) as Key[], begun: readTexts(reader) as Key[], isLate: (flags & inReport.late) !== 0 }
  return { handled, hasFailed: (flags & inReport.failed) !== 0, keeps, keys }
}

const pulled: MessageCodec<ChangesPulled> = {
  tag: 61,
  kind: 'changes-pulled',
  write(message, writer) {
    const { gap, changes, position, positionWithin, positions, number, servedBy } = message
    const flags = replyFlagsOf(message)
    writer.u8(flags)
    if (gap !== undefined) writer.utf8(gap)
    writer.latin1(position)
    writer.latin1(positionWithin)
    writer.varint(changes.length)
    for (const { key, op, siblings, isRepeated } of changes) {
      writer.u8(kinds.indexOf(op) | (isRepeated ? flagRepeated : 0))
      writer.latin1(key)
      writer.bytes(siblings)
    }
    if (number !== undefined || (flags & inReply.noNumber) !== 0) writer.varint(number ?? 0)
    if (positions !== undefined) writeTexts(positions, writer)
    if ((flags & inReply.attempts) !== 0) for (const { attempt = 1 } of changes) writer.varint(attempt)
    if (servedBy !== undefined) writer.latin1(servedBy)
  },
  read(reader) {
    const flags = reader.u8()
    const has = (flag: number): boolean => (flags & flag) !== 0
    const gap = has(inReply.gap) ? reader.utf8() : undefined
    const position = reader.latin1()
    const positionWithin = reader.latin1()
    const read = Array.from({ length: reader.count(3) }, () => readChange(reader))
    const given = reader.remaining === 0 ? undefined : reader.varint()
    const positions = has(inReply.positions) ? readTexts(reader) : undefined
    const changes = has(inReply.attempts) ? read.map(change => ({ attempt: reader.varint(), ...change })) : read
    return {
      kind: 'changes-pulled',
      gap,
      changes,
      isCurrent: has(inReply.current),
      position,
      positionWithin,
      positions,
      number: has(inReply.noNumber) ? undefined : given,
      isHeld: has(inReply.renewal) ? has(inReply.held) : undefined,
      servedBy: has(inReply.servedBy) ? reader.latin1() : undefined
    }
  }
}

function replyFlagsOf({ gap, changes, isCurrent, positions, number, isHeld, servedBy }: ChangesPulled): number {
  const following =
    (positions === undefined ? 0 : inReply.positions) |
    (changes.some(({ attempt }) => attempt !== undefined) ? inReply.attempts : 0) |
    (servedBy === undefined ? 0 : inReply.servedBy)
  return (
    following |
    (following !== 0 && number === undefined ? inReply.noNumber : 0) |
    (isCurrent ? inReply.current : 0) |
    (gap === undefined ? 0 : inReply.gap) |
    (isHeld === undefined ? 0 : inReply.renewal) |
    (isHeld === true ? inReply.held : 0)
  )
}

function readChange(reader: Reader): Change {
  const flags = reader.u8()
  const op = kinds[flags & (flagRepeated - 1)] ?? reader.fail(`a change has the unknown flags ${flags}`)
  return { op, key: reader.latin1() as Key, siblings: reader.bytes(), isRepeated: (flags & flagRepeated) !== 0 }
}

function writeTexts(texts: readonly string[], writer: Writer): void {
  writer.varint(texts.length)
  for (const text of texts) writer.latin1(text)
}

function readTexts(reader: Reader): string[] {
  return Array.from({ length: reader.count() }, () => reader.latin1())
}

/** Passed to `codecRegistry`. */
export const feedCodecs = [pull, pulled] as unknown as readonly MessageCodec<never>[]
