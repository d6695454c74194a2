import { ringKeeperOf, type RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type PieceKept, pieceKeeperOf, type PieceTaken } from '../../actors/moves/piece-keeper-protocol.ts'
import { isOnRing } from '../../actors/ring/participants.ts'
import { hostsOfAll, isReachable, isReachableDirectly } from '../../actors/ring/ring-view.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { isUserTable } from '../../model/access/user-backup.ts'
import { fault, isFault } from '../../model/fault.ts'
import {
  bucketFault,
  ordinaryBucketFault,
  bucketOf,
  type Key,
  keyBase64Of,
  keyFault,
  keyLengthOf,
  systemKeysEnd
} from '../../model/key.ts'
import { encodeParcel } from '../../actors/vnode/moves/parcel.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { MalformedBytes } from '../../model/versions/dot-codec.ts'
import type { KnownRange } from '../../model/repair/known-ranges.ts'
import { decodeWords } from '../../model/repair/tree-codec.ts'
import { isWholeNumber } from '../../model/value-checks.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { answered, askHost } from '../host-questions.ts'
import { flagOf, type Members, requiredTextOf, textOf, valid } from '../../api/request-members.ts'
import type { UserAdmin, UsersRestored } from '../users/users.ts'
import { beginCut, childrenOf, type CutBegun, hostNamed, openPartition, type PartitionOpened, placementOf } from './backup.ts'
import { cutPage } from './cut-page.ts'
import { groupsPage, restoreGroup } from './group-backup.ts'
import { pagePairsMax } from './page-size.ts'
import { leaveReceipt } from './receipts.ts'
import {
  isPiecePlace,
  isSentRecord,
  lostPiece,
  pieceBytesMax,
  type PiecePlace,
  receiveRecord,
  recordBytesMax,
  sendRecord,
  type SentRecord
} from './record-pieces.ts'
import { closeRestore, historyOf, openRestore, restoreRecords } from './restore.ts'
import { type CutHistory, doubtsEverywhere, type RestoreRecord } from './restore-outcome.ts'
import { RestoreRoom } from './restore-room.ts'
import { inStep, type StepCore } from './restore-step.ts'

const hintSourcesMax = 4_096
/** How long a host may take to record a backup. Earlier releases never answer. */
const noteMs = 2_000
const describeMs = 5_000
const pieceMs = 10_000

/**
 * A host's part in `carillon backup` and `carillon restore`. No request depends on an earlier one, so any host can answer the
 * next. Keys are sent as base64, and records as `SentRecord`.
 */
export class BackupAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #users: UserAdmin
  readonly #room: RestoreRoom
  readonly #describe: () => Promise<RingKeeperReply>

  constructor(core: StoreCore, host: string, users: UserAdmin, describe: () => Promise<RingKeeperReply>) {
    this.#core = core
    this.#host = host
    this.#users = users
    this.#room = new RestoreRoom(core)
    this.#describe = describe
  }

  async begin(): Promise<CutBegun> {
    return beginCut(this.#core, await this.#describedByOwner())
  }

  async open(request: Members): Promise<PartitionOpened> {
    const partition = wholeOf(request, 'partition')
    const opened = await openPartition(this.#core, await this.#described([partition]), partition)
    await this.#unmoved(partition, opened.epoch)
    return opened
  }

  async nodes(request: Members): Promise<{ readonly children: string }> {
    const query = {
      partition: wholeOf(request, 'partition'),
      n: wholeOf(request, 'n'),
      host: stringOf(request, 'host'),
      nodes: wordsOf(request, 'nodes') ?? []
    }
    const { view } = await this.#described([query.partition])
    return { children: Buffer.from(await childrenOf(this.#core, view, query)).toString('base64') }
  }

  /** @param takesFrames the records may go as one parcel, if the request asks for that */
  async page(request: Members, takesFrames = false) {
    const wantsFrame = takesFrames && flagOf(request, 'frame')
    const after = request['after'] === undefined ? undefined : keyOfText(stringOf(request, 'after'))
    const query = {
      partition: wholeOf(request, 'partition'),
      after,
      from: listOf(request, 'from').map(String),
      hints: listOf(request, 'hints').map(hintOf),
      owing: stringsOf(request, 'owing'),
      bucket: request['bucket'] === undefined ? undefined : stringOf(request, 'bucket'),
      below: wordsOf(request, 'below'),
      known: knownOf(request, after),
      pairsMax: pairsMaxOf(request),
      recordBytesMax: flagOf(request, 'pieces') ? recordBytesMax : limits.backupRecordBytesMax
    }
    const placement = stringOf(request, 'epoch')
    const page = await cutPage(this.#core, await this.#unmoved(query.partition, placement), query)
    // A former owner may have erased its records before it read the page.
    await this.#unmoved(query.partition, placement)
    const pairs: SentRecord[] = []
    const isFramed = wantsFrame && page.pairs.every(({ siblings }) => siblings.length <= limits.backupRecordBytesMax)
    for (const { key, siblings } of isFramed ? [] : page.pairs)
      pairs.push(keyBase64Of(key), await sendRecord(siblings, piece => this.#keep(piece)))
    return {
      pairs,
      ...(isFramed && { frame: encodeParcel(page.pairs) }),
      next: page.next === undefined ? null : keyBase64Of(page.next),
      same: page.same,
      corrupt: page.corrupt,
      ...(query.owing.length > 0 && { owing: query.owing }),
      oversized: page.oversized.map(keyBase64Of)
    }
  }

  async takePiece({ place }: Members): Promise<{ readonly piece: string }> {
    if (!isPiecePlace(place)) throw badRequest('"place" is not valid: expected [host, id]')
    return { piece: Buffer.from(await this.#take(place)).toString('base64') }
  }

  async keepPiece(request: Members): Promise<{ readonly place: PiecePlace }> {
    const piece = Buffer.from(stringOf(request, 'piece'), 'base64')
    if (piece.length <= pieceBytesMax) return { place: await this.#keep(piece) }
    throw badRequest(`"piece" is ${piece.length} bytes, over the limit of ${pieceBytesMax}: split it`)
  }

  async users(request: Members) {
    return { users: await this.#users.rowsAfter(textOf(request, 'after') ?? '') }
  }

  /** The request has the cut's age, not its time, so that the clock of the command's machine does not matter. */
  async end({ age_ms: ageMs }: Members): Promise<object> {
    const nowMs = this.#core.wallMs()
    if (!isWholeNumber(ageMs, 0, nowMs))
      throw badRequest('"age_ms" is not valid: expected the milliseconds since the backup began')
    const note = { kind: 'note-backup', beganMs: nowMs - ageMs } as const
    const hosts = hostsOfAll((await this.#describe()).view).filter(isReachable)
    const replies = await Promise.all(hosts.map(({ name }) => answered(askHost(this.#core, name, note, 'backup-noted', noteMs))))
    if (replies.some(reply => reply !== undefined)) return {}
    throw errorOf(fault('unavailable', 'no host has confirmed the time of the backup: run carillon doctor'))
  }

  async leaveReceipt(request: Members): Promise<{ readonly kept: boolean }> {
    const [cut, bucket] = [cutOf(request), request['bucket'] === undefined ? '' : bucketNamed(stringOf(request, 'bucket'))]
    return { kept: await leaveReceipt(this.#core, await this.#describe(), cut, bucket) }
  }

  async history(request: Members): Promise<CutHistory> {
    const [cut, buckets] = [cutOf(request), stringsOf(request, 'buckets').map(bucketNamed)]
    const { began_ms: beganMs } = request
    const history = await historyOf(this.#core, await this.#describe(), cut, typeof beganMs === 'number' ? beganMs : 0, buckets)
    return { ...doubtsEverywhere, ...history }
  }

  async openRestore(request: Members): Promise<object> {
    const [id, partitions] = [stringOf(request, 'id'), partitionsOf(request)]
    const bucket = textOf(request, 'bucket')
    if (bucket !== undefined) valid(bucketFault(bucket))
    await inStep(this.#core, async core => openRestore(core, await this.#described(partitions), { id, bucket }, partitions))
    return {}
  }

  restoreRecords(request: Members, isMirror: boolean) {
    return inStep(this.#core, core => this.#restoreRecords(core, request, isMirror))
  }

  async #restoreRecords(core: StepCore, request: Members, isMirror: boolean) {
    const { ended_ms: endedMs } = request
    const records: RestoreRecord[] = []
    for (const [key, sent] of pairsOf(request)) records.push(recordOf(key, await receiveRecord(sent, place => this.#take(place))))
    const terms = {
      isDry: request['dry'] === true,
      asNew: request['as_new'] === true,
      isForeign: request['foreign'] === true,
      buckets: listOf(request, 'buckets').map(bucketEntryOf),
      isMirror,
      forms: stringsOf(request, 'forms'),
      held: stringsOf(request, 'held'),
      hasHistory: request['held'] !== undefined,
      endedMs: typeof endedMs === 'number' ? endedMs : Number.POSITIVE_INFINITY
    }
    const described = await this.#describe()
    const restore = (some: readonly RestoreRecord[], isDry: boolean) => restoreRecords(core, described, some, { ...terms, isDry })
    const outcomes = await (terms.isDry ? restore(records, true) : this.#room.restore(described.view, records, restore))
    return {
      outcomes: outcomes.map(({ outcome, why, mayRetry, refusal }) =>
        why === '' ? outcome : [outcome, why, mayRetry, ...(refusal === undefined ? [] : [refusal])]
      )
    }
  }

  async restoreUsers(request: Members): Promise<UsersRestored> {
    const [rows, id] = [request['users'], requiredTextOf(request, 'id')]
    if (!isUserTable(rows) || Object.keys(rows).length > limits.backupUsersMax)
      throw badRequest(`"users" is not valid: expected at most ${limits.backupUsersMax} users, as backup-users returns them`)
    if (!/^[\w-]{1,64}$/.test(id)) throw badRequest('"id" is not valid: expected the id of the cluster that was backed up')
    return this.#users.restore(rows, id, flagOf(request, 'dry'))
  }

  async groups(request: Members) {
    return groupsPage(this.#core, (await this.#describe()).view, this.#host, textOf(request, 'after') ?? '')
  }

  async restoreGroup(request: Members) {
    const name = { bucket: stringOf(request, 'bucket'), prefix: stringOf(request, 'prefix'), group: stringOf(request, 'group') }
    return restoreGroup(this.#core, (await this.#describe()).view, this.#host, name)
  }

  async closeRestore(request: Members): Promise<{ readonly unreached: readonly string[] }> {
    const [id, partitions] = [flagOf(request, 'all') ? undefined : stringOf(request, 'id'), partitionsOf(request)]
    const { view } = await this.#described(partitions)
    return { unreached: await closeRestore(this.#core, view, id, partitions) }
  }

  async #keep(value: Uint8Array): Promise<PiecePlace> {
    const message = { kind: 'keep-piece', value }
    return [this.#host, (await this.#core.ask<PieceKept>(pieceKeeperOf(this.#host), message, pieceMs)).id]
  }

  async #take([host, id]: PiecePlace): Promise<Uint8Array> {
    const { name } = hostNamed((await this.#describe()).view, host)
    const message = { kind: 'take-piece', id }
    const reply = await this.#core.ask<PieceTaken>(pieceKeeperOf(name), message, pieceMs)
    if (reply.kind === 'piece-gone') throw errorOf(lostPiece)
    return reply.value
  }

  /**
   * The cluster as a host of the ring knows it. No change ends without such a host, so the ring in use is its present or its
   * future one. A spare may be further behind.
   */
  async #describedByOwner(): Promise<RingKeeperReply> {
    const isOwnerIn = ({ view }: RingKeeperReply, name: string) => view.hosts.some(host => host.name === name && isOnRing(host))
    const own = await this.#describe()
    if (isOwnerIn(own, this.#host)) return own
    for (const { name } of own.view.hosts.filter(isOnRing).filter(isReachableDirectly)) {
      const keeper = ringKeeperOf(threadAddressOf(name, 'system'))
      const theirs = await answered(this.#core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, describeMs))
      if (theirs !== undefined && isOwnerIn(theirs, name)) return theirs
    }
    throw errorOf(fault('unavailable', `${this.#host} cannot reach any host of the ring: try again, or use another host`))
  }

  /** @throws {StoreError} unavailable: the partition has other owners than when it was opened */
  async #unmoved(partition: number, placement: string): Promise<RingKeeperReply> {
    const described = await this.#described([partition])
    if (placementOf(described, partition) === placement) return described
    throw errorOf(fault('unavailable', 'the ring has changed: open the partition again'))
  }

  /** @throws {StoreError} bad_request: the partition does not exist */
  async #described(partitions: readonly number[]): Promise<RingKeeperReply> {
    const described = await this.#describedByOwner()
    const beyond = partitions.find(partition => partition >= described.view.partitions)
    if (beyond === undefined) return described
    throw badRequest(`there is no partition ${beyond}: the cluster has ${described.view.partitions}, numbered from 0`)
  }
}

function wholeOf(request: Members, name: string): number {
  const value = request[name]
  if (isWholeNumber(value, 0, limits.partitionsMax - 1)) return value
  throw badRequest(`"${name}" is ${JSON.stringify(value)?.slice(0, 64)}: expected a whole number`)
}

function stringOf(request: Members, name: string): string {
  const value = request[name]
  if (typeof value === 'string') return value
  throw badRequest(`"${name}" is ${JSON.stringify(value)?.slice(0, 64)}: expected a string`)
}

function listOf(request: Members, name: string): readonly unknown[] {
  const value = request[name] ?? []
  if (Array.isArray(value) && value.length <= hintSourcesMax) return value
  throw badRequest(`"${name}" is not valid: expected a list of at most ${hintSourcesMax} entries`)
}

function stringsOf(request: Members, name: string): readonly string[] {
  const list = listOf(request, name)
  if (list.every(each => typeof each === 'string')) return list
  throw badRequest(`"${name}" is not valid: expected a list of strings`)
}

function cutOf(request: Members): string {
  const cut = stringOf(request, 'cut')
  if (/^[\w-]{1,96}$/.test(cut)) return cut
  throw badRequest('"cut" is not valid: expected 1 to 96 characters from A-Z a-z 0-9 _ -')
}

function bucketNamed(name: string): string {
  valid(ordinaryBucketFault(name))
  return name
}

/** Reads 32-bit numbers in the format of `encodeWords`. */
function wordsOf(request: Members, name: string): readonly number[] | undefined {
  if (request[name] === undefined) return undefined
  const words = decodeWords(Buffer.from(stringOf(request, name), 'base64'))
  if (words.every(word => word < nodesEnd)) return words
  throw badRequest(`"${name}" names a node that does not exist: use a node of the partition's tree`)
}

/** One past the last leaf of the deepest tree. */
const nodesEnd = 69_905

function pairsMaxOf({ pairs_max: pairsMax = pagePairsMax }: Members): number {
  if (isWholeNumber(pairsMax, 1, pagePairsMax)) return pairsMax
  throw badRequest(`"pairs_max" is not valid: expected a whole number from 1 to ${pagePairsMax}`)
}

function knownOf(request: Members, after: Key = systemKeysEnd): readonly KnownRange[] {
  const invalid = `"known" is not valid: expected at most ${pagePairsMax} [key, root] pairs, ascending from "after"`
  const known = listOf(request, 'known').map((entry): KnownRange => {
    if (!Array.isArray(entry) || typeof entry[0] !== 'string' || typeof entry[1] !== 'string') throw badRequest(invalid)
    return [keyOfText(entry[0]), entry[1]]
  })
  if (known.length > pagePairsMax || known.some(([last], at) => last <= (known[at - 1]?.[0] ?? after))) throw badRequest(invalid)
  return known
}

function hintOf(entry: unknown): readonly [string, number] {
  if (!Array.isArray(entry) || typeof entry[0] !== 'string' || !Number.isInteger(entry[1]))
    throw badRequest('"hints" is not valid: expected a list of [host, uid]')
  return [entry[0], entry[1] as number]
}

function bucketEntryOf(entry: unknown): readonly [string, number] {
  if (!Array.isArray(entry) || typeof entry[0] !== 'string' || !Number.isInteger(entry[1]))
    throw badRequest('"buckets" is not valid: expected a list of [bucket, n]')
  return [entry[0], entry[1] as number]
}

function partitionsOf(request: Members): readonly number[] {
  const from = wholeOf(request, 'from')
  const count = wholeOf(request, 'count')
  if (count <= limits.restorePartitionsMax) return Array.from({ length: count }, (_, index) => from + index)
  throw badRequest(`"count" is ${count}, over the limit of ${limits.restorePartitionsMax} partitions: send several requests`)
}

function keyOfText(encoded: string): Key {
  const key = Buffer.from(encoded, 'base64').toString('latin1') as Key
  if (key < systemKeysEnd) throw badRequest('the key is reserved for the system and belongs to no bucket: send a key of a bucket')
  return key
}

function pairsOf(request: Members): readonly (readonly [key: string, record: SentRecord])[] {
  const pairs = request['pairs']
  const isValid =
    Array.isArray(pairs) &&
    pairs.length % 2 === 0 &&
    pairs.every((each, at) => (at % 2 === 0 ? typeof each === 'string' : isSentRecord(each)))
  if (!isValid || pairs.length > 2 * limits.restoreRecordsMax)
    throw badRequest(`"pairs" is not valid: expected a list of at most ${limits.restoreRecordsMax} keys and records`)
  return Array.from({ length: pairs.length / 2 }, (_, at) => [pairs[2 * at] as string, pairs[2 * at + 1] as SentRecord])
}

function recordOf(keyText: string, bytes: Uint8Array): RestoreRecord {
  const key = keyOfText(keyText)
  const wrong = ordinaryBucketFault(bucketOf(key)) ?? keyFault(keyLengthOf(key))
  if (isFault(wrong)) throw badRequest(wrong.detail)
  try {
    return { key, bytes, siblings: decodeSiblings(bytes) }
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error
    throw badRequest(`the record of key ${JSON.stringify(key.slice(0, 80))} cannot be read: ${error.message}`)
  }
}
