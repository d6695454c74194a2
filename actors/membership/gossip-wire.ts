import type { Ref } from '../../bus/bus.ts'
import type { MessageCodec, Reader, Writer } from '../../bus/codec.ts'
import { hexWord } from '../../model/hex-word.ts'
import type { Brief } from '../../model/membership/member-list.ts'
import {
  type Death,
  deathOrders,
  type DiskUse,
  type HealingTerms,
  type HostState,
  hostStates,
  type Joiner,
  type Member,
  saysMore,
  sizeFigures,
  standings,
  type SuccessionNotice,
  successionStages
} from '../../model/membership/membership.ts'
import { planOfText, planText } from '../../model/moves/staged-plan.ts'
import type { Beat, Gist, Gossip, RowDigest, SwimMessage } from './gossip-protocol.ts'

/**
 * Binary codecs for the frequent messages between gossip agents. A tag must never change. Later versions add fields at the end of
 * a message or of a row; each row starts with its length.
 */
const standingShift = 3
const hasSeen = 32
const hasArrived = 64
const flagWaiting = 1
const flagAsksFirst = 2
const flagHealed = 4
const hasPostponement = 1
const hasDisk = 2
const hasSize = 4
const hasHold = 8
const hasToTwo = 16
const hasWriteQuorum = 32
const hasSuccession = 64
const isEpoch = /^[0-9a-f]{8}$/
/** Minimum sizes of a brief, a beat and a row. A message that claims more of them than would fit is invalid. */
const briefBytesMin = 11
const beatBytesMin = 6
const digestBytes = 8
const rowBytesMin = 30
const deathBytesMin = 6
const joinerBytesMin = 5
const noReplyTo = undefined as unknown as Ref<SwimMessage>

type Condition = Pick<Member, 'incarnation' | 'state' | 'standing' | 'heartbeat' | 'seen' | 'arrived'>

function writeCondition(condition: Condition, writer: Writer): void {
  const flags = (isEpoch.test(condition.seen) ? hasSeen : 0) | (isEpoch.test(condition.arrived) ? hasArrived : 0)
  writer.u8(hostStates.indexOf(condition.state) | (standings.indexOf(condition.standing) << standingShift) | flags)
  writer.varint(condition.incarnation)
  writer.varint(condition.heartbeat)
  if ((flags & hasSeen) !== 0) writer.u32(Number.parseInt(condition.seen, 16))
  if ((flags & hasArrived) !== 0) writer.u32(Number.parseInt(condition.arrived, 16))
}

function readCondition(reader: Reader): Condition {
  const flags = reader.u8()
  const state: HostState | undefined = hostStates[flags & 7]
  const standing = standings[(flags >> standingShift) & 3]
  if (state === undefined || standing === undefined) return reader.fail('a host is in an unknown state')
  const incarnation = reader.varint()
  const heartbeat = reader.varint()
  const seen = (flags & hasSeen) === 0 ? '' : hexWord(reader.u32())
  return { incarnation, state, standing, heartbeat, seen, arrived: (flags & hasArrived) === 0 ? '' : hexWord(reader.u32()) }
}

function writeBrief(brief: Brief, writer: Writer): void {
  writer.u32(brief.uid)
  writer.u32(brief.about)
  writeCondition(brief, writer)
  if (brief.state === 'suspect') writer.u32(brief.accuser)
}

function readBrief(reader: Reader): Brief {
  const uid = reader.u32()
  const about = reader.u32()
  const condition = readCondition(reader)
  return { uid, about, ...condition, accuser: condition.state === 'suspect' ? reader.u32() : 0 }
}

function writeBeat({ uid, incarnation, heartbeat }: Beat, writer: Writer): void {
  writer.u32(uid)
  writer.varint(incarnation)
  writer.varint(heartbeat)
}

function readBeat(reader: Reader): Beat {
  const uid = reader.u32()
  const incarnation = reader.varint()
  return { uid, incarnation, heartbeat: reader.varint() }
}

function writeList<T>(list: readonly T[], writer: Writer, each: (item: T, writer: Writer) => void): void {
  writer.varint(list.length)
  for (const item of list) each(item, writer)
}

function readList<T>(reader: Reader, bytesMin: number, each: (reader: Reader) => T): T[] {
  const count = reader.count(bytesMin)
  const list: T[] = []
  for (let index = 0; index < count; index++) list.push(each(reader))
  return list
}

function writeGist(gist: Gist, writer: Writer): void {
  writer.token(gist.cluster, 0)
  writer.token(gist.from, 0)
  writeBeat(gist, writer)
  writer.u32(gist.view)
  writer.u32(gist.table)
  writeList(gist.news, writer, writeBrief)
  writeList(gist.beats, writer, writeBeat)
}

function readGist(reader: Reader): Gist {
  const cluster = reader.token()
  const from = reader.token()
  const beat = readBeat(reader)
  const view = reader.u32()
  const table = reader.u32()
  const news = readList(reader, briefBytesMin, readBrief)
  return { cluster, from, ...beat, view, table, news, beats: readList(reader, beatBytesMin, readBeat) }
}

function writeMember(member: Member, writer: Writer): void {
  const start = writer.reserve(3)
  writer.u32(member.uid)
  writeCondition(member, writer)
  writer.f64(member.weight)
  writer.varint(member.threads)
  writer.varint(member.pid)
  writer.varint(member.seat === undefined ? 0 : member.seat + 1)
  for (const text of [member.name, member.dc, member.zone, member.http, member.nats, member.route, member.version])
    writer.utf8(text)
  if (member.ticket !== undefined || member.removing !== undefined || saysMore(member)) {
    writer.varint(member.ticket ?? 0)
    writer.u32(member.removing ?? 0)
  }
  if (saysMore(member)) writeChange(member, writer)
  const hasTail = member.joinsWith !== undefined || member.healing !== undefined
  if (member.dead !== undefined || hasTail) writeList(member.dead ?? [], writer, writeDeath)
  if (hasTail) writeList(member.joinsWith ?? [], writer, writeJoiner)
  if (member.healing !== undefined) writeHealing(member.healing, writer)
  writer.patchVarint3(start, writer.position - start - 3)
}

/** Fields that were added with plans. */
function writeChange(member: Member, writer: Writer): void {
  const { replaces, nextWeight, isWaiting, place, asksFirst, planned, plan } = member
  writer.u8(
    (isWaiting === true ? flagWaiting : 0) |
      (asksFirst === true ? flagAsksFirst : 0) |
      (member.isHealed === true ? flagHealed : 0)
  )
  writer.u32(replaces ?? 0)
  writer.f64(nextWeight ?? 0)
  writer.varint(planned ?? 0)
  writer.utf8(place ?? '')
  writer.utf8(plan === undefined ? '' : planText(plan))
}

function readChange(reader: Reader): Partial<Member> {
  const flags = reader.u8()
  const replaces = reader.u32()
  const nextWeight = reader.f64()
  const planned = reader.varint()
  const place = reader.utf8()
  const text = reader.utf8()
  // A plan in the format of a later release is ignored.
  const plan = planOfText(text)
  return {
    ...((flags & flagWaiting) === 0 ? {} : { isWaiting: true }),
    ...((flags & flagAsksFirst) === 0 ? {} : { asksFirst: true }),
    ...((flags & flagHealed) === 0 ? {} : { isHealed: true }),
    ...(replaces === 0 ? {} : { replaces }),
    ...(nextWeight > 0 ? { nextWeight } : {}),
    ...(planned === 0 ? {} : { planned }),
    ...(place === '' ? {} : { place }),
    ...(plan === undefined ? {} : { plan })
  }
}

function writeDeath({ uid, incarnation, order }: Death, writer: Writer): void {
  writer.u32(uid)
  writer.varint(incarnation)
  writer.u8(deathOrders.indexOf(order))
}

function readDeath(reader: Reader): Death {
  const uid = reader.u32()
  const incarnation = reader.varint()
  return {
    uid,
    incarnation,
    order: deathOrders[reader.u8()] ?? reader.fail('the command to remove a dead host is of an unknown type')
  }
}

function writeHealing({ afterMs, postponement, disk, toTwo, writeQuorum, succession }: HealingTerms, writer: Writer): void {
  const sizeFlags = disk?.size === undefined ? 0 : hasSize | (disk.hold === undefined ? 0 : hasHold)
  const diskFlags = disk === undefined ? 0 : hasDisk | sizeFlags
  const twoFlags = (toTwo === undefined ? 0 : hasToTwo) | (writeQuorum === undefined ? 0 : hasWriteQuorum)
  writer.u8(
    (postponement === undefined ? 0 : hasPostponement) | diskFlags | twoFlags | (succession === undefined ? 0 : hasSuccession)
  )
  for (const figure of [afterMs, postponement?.id, postponement?.ms, disk?.dataBytes, disk?.roomBytes, ...sizeFigures(disk)])
    if (figure !== undefined) writer.varint(figure)
  if (writeQuorum !== undefined) writer.varint(writeQuorum)
  if (succession === undefined) return
  writer.utf8(succession.of)
  writer.u8(successionStages.indexOf(succession.stage))
  writer.utf8(succession.text)
}

function readHealing(reader: Reader): HealingTerms {
  const flags = reader.u8()
  return {
    afterMs: reader.varint(),
    ...((flags & hasPostponement) === 0 ? {} : { postponement: { id: reader.varint(), ms: reader.varint() } }),
    ...((flags & hasDisk) === 0 ? {} : { disk: readDisk(flags, reader) }),
    ...((flags & hasToTwo) === 0 ? {} : { toTwo: true }),
    ...((flags & hasWriteQuorum) === 0 ? {} : { writeQuorum: reader.varint() }),
    ...((flags & hasSuccession) === 0 ? {} : { succession: readSuccession(reader) })
  }
}

function readSuccession(reader: Reader): SuccessionNotice {
  const of = reader.utf8()
  const stage = successionStages[reader.u8()] ?? reader.fail('a successor is in an unknown stage')
  return { of, stage, text: reader.utf8() }
}

function readDisk(flags: number, reader: Reader): DiskUse {
  return {
    dataBytes: reader.varint(),
    roomBytes: reader.varint(),
    ...((flags & hasSize) !== 0 && { size: { bytes: reader.varint(), freeBytes: reader.varint(), keptBytes: reader.varint() } }),
    ...((flags & hasHold) !== 0 && { hold: { uid: reader.varint(), plan: reader.varint() } })
  }
}

function writeJoiner({ uid, seat }: Joiner, writer: Writer): void {
  writer.u32(uid)
  writer.varint(seat === undefined ? 0 : seat + 1)
}

function readJoiner(reader: Reader): Joiner {
  const uid = reader.u32()
  const seat = reader.varint()
  return seat === 0 ? { uid } : { uid, seat: seat - 1 }
}

function readMember(reader: Reader): Member {
  const length = reader.varint()
  const end = reader.position + length
  const uid = reader.u32()
  const condition = readCondition(reader)
  const weight = reader.f64()
  const threads = reader.varint()
  const pid = reader.varint()
  const seat = reader.varint()
  const name = reader.utf8()
  const dc = reader.utf8()
  const zone = reader.utf8()
  const http = reader.utf8()
  const nats = reader.utf8()
  const route = reader.utf8()
  const version = reader.utf8()
  const hasChange = reader.position < end
  const ticket = hasChange ? reader.varint() : 0
  const removing = hasChange ? reader.u32() : 0
  const more = reader.position < end ? readChange(reader) : {}
  const dead = reader.position < end ? readList(reader, deathBytesMin, readDeath) : []
  const joinsWith = reader.position < end ? readList(reader, joinerBytesMin, readJoiner) : []
  const healing = reader.position < end ? { healing: readHealing(reader) } : {}
  if (reader.position > end) reader.fail('a row is longer than its declared length')
  reader.raw(end - reader.position)
  const row = { name, uid, ...condition, dc, zone, weight, threads, http, nats, route, version, pid }
  return {
    ...row,
    ...(seat === 0 ? {} : { seat: seat - 1 }),
    ...(ticket === 0 ? {} : { ticket }),
    ...(removing === 0 ? {} : { removing }),
    ...(dead.length === 0 ? {} : { dead }),
    ...healing,
    ...(joinsWith.length === 0 ? {} : { joinsWith }),
    ...more
  }
}

const probe: MessageCodec<Gossip<'gossip-probe'>> = {
  tag: 40,
  kind: 'gossip-probe',
  write(message, writer) {
    writeGist(message.gist, writer)
    writer.u32(message.target)
  },
  read(reader) {
    const gist = readGist(reader)
    return { kind: 'gossip-probe', gist, target: reader.u32(), replyTo: noReplyTo }
  }
}

const relay: MessageCodec<Gossip<'gossip-relay'>> = {
  tag: 41,
  kind: 'gossip-relay',
  write(message, writer) {
    writeGist(message.gist, writer)
    writer.u32(message.target)
    writer.token(message.name, 0)
  },
  read(reader) {
    const gist = readGist(reader)
    const target = reader.u32()
    return { kind: 'gossip-relay', gist, target, name: reader.token(), replyTo: noReplyTo }
  }
}

function writeAnswer(message: Gossip<'gossip-ack' | 'gossip-nack'>, writer: Writer): void {
  writeGist(message.gist, writer)
  writer.u32(message.target)
}

const ack: MessageCodec<Gossip<'gossip-ack'>> = {
  tag: 42,
  kind: 'gossip-ack',
  write(message, writer) {
    writeAnswer(message, writer)
    if (message.wallMs !== undefined) writer.varint(message.wallMs)
  },
  read(reader) {
    const gist = readGist(reader)
    const target = reader.u32()
    return { kind: 'gossip-ack', gist, target, ...(reader.remaining === 0 ? {} : { wallMs: reader.varint() }) }
  }
}

const nack: MessageCodec<Gossip<'gossip-nack'>> = {
  tag: 43,
  kind: 'gossip-nack',
  write: writeAnswer,
  read(reader) {
    const gist = readGist(reader)
    return { kind: 'gossip-nack', gist, target: reader.u32() }
  }
}

const news: MessageCodec<Gossip<'gossip-news'>> = {
  tag: 44,
  kind: 'gossip-news',
  write: (message, writer) => writeGist(message.gist, writer),
  read: reader => ({ kind: 'gossip-news', gist: readGist(reader) })
}

const sync: MessageCodec<Gossip<'gossip-sync'>> = {
  tag: 45,
  kind: 'gossip-sync',
  write(message, writer) {
    writeGist(message.gist, writer)
    writeList(message.digests, writer, ({ uid, digest }: RowDigest) => {
      writer.u32(uid)
      writer.u32(digest)
    })
  },
  read(reader) {
    const gist = readGist(reader)
    const digests = readList(reader, digestBytes, () => {
      const uid = reader.u32()
      return { uid, digest: reader.u32() }
    })
    return { kind: 'gossip-sync', gist, digests }
  }
}

const rows: MessageCodec<Gossip<'gossip-rows'>> = {
  tag: 46,
  kind: 'gossip-rows',
  write(message, writer) {
    writeGist(message.gist, writer)
    writeList(message.members, writer, writeMember)
    writeList(message.wants, writer, uid => writer.u32(uid))
    writer.varint(message.more)
  },
  read(reader) {
    const gist = readGist(reader)
    const members = readList(reader, rowBytesMin, readMember)
    const wants = readList(reader, 4, () => reader.u32())
    return { kind: 'gossip-rows', gist, members, wants, more: reader.varint() }
  }
}

/** Passed to `codecRegistry`, for messages between hosts. */
export const gossipCodecs = [probe, relay, ack, nack, news, sync, rows] as unknown as readonly MessageCodec<never>[]
