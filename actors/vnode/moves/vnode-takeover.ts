import type { Fault } from '../../../model/fault.ts'
import { admitted, keptBeside } from '../../../model/deletes/floor.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { limits } from '../../../model/limits.ts'
import { CorruptRecord } from '../../../storage/record-store.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { mergedBytes } from '../writes/merged-bytes.ts'
import { damagedParcel, decodeParcel, type ParcelPair, hasRoot, rootOf } from './parcel.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import { refuse, SettledWrites } from '../writes/acknowledgement.ts'
import {
  type Failed,
  type TakeoverMessage,
  type TakeoverReply,
  type Page,
  type PulledPage,
  type PullMessage,
  pullMs,
  type Resolver,
  type VnodeReply
} from '../vnode-protocol.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'

type Take = Extract<TakeoverMessage, { kind: 'take' }>
type Taken = Extract<TakeoverReply, { kind: 'taken' }>
type PullStep = Extract<TakeoverMessage, { kind: 'pull-again' }>

interface Compared {
  /** `upTo` is the last key to compare; undefined: all that are left. */
  readonly own: { readonly records: Map<Key, Uint8Array>; readonly upTo: Key | undefined }
  readonly pairs: readonly ParcelPair[]
}

interface TakenPage {
  readonly writes: SettledWrites
  /** False if the store refused one of the writes at once. */
  isTaken: boolean
  hasWritten: boolean
  grownBytes: number
}

/** Limit on this vnode's own keys that are compared in one turn. */
const ownKeysMax = 2 * limits.parcelPairsMax
/** How often to check whether the store has room for the next page, and how long at most, so that a transfer never starves. */
const roomCheckMs = 10
const roomWaitMsMax = 2_000
/**
 * If the partition may be here already, its first pages are short, and each compares the roots. Equal roots end the transfer. A
 * single write in flight makes them differ, so there are several attempts before both vnodes read all their records.
 */
const shortPagesMax = 6
const shortPagePairs = 16

/**
 * Takes a partition over from an owner, page by page in key order. A record is decoded only if its key is already here, or
 * may have been purged here. Local versions that the owner has purged are dropped (`keptBeside`). The owner's floor therefore holds
 * here too, for the keys compared so far. After the last page it holds for the whole partition, and is stored.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class VnodeTakeover {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #floors: VnodeFloors
  /** The page in flight; undefined if there is none. */
  #order: PullMessage | undefined
  /** Correlation id of the current request. Late replies to earlier requests have other ids. */
  #correlation = 0
  /** Whether many keys of the last page were here already. If not, it is not worth telling the owner which are. */
  #hasMany = false
  /** Requests since the one for the first page. */
  #pages = 0

  constructor(partition: number, records: VnodeRecords, floors: VnodeFloors) {
    this.#partition = partition
    this.#records = records
    this.#floors = floors
  }

  receive(message: TakeoverMessage, context: VnodeContext): void {
    if (message.kind === 'take') this.#take(message, context)
    else if (message.kind === 'pull-page') this.#pull(message, context)
    else if (message.kind === 'pull-again') this.#ask(message, context)
    else this.#answered(message, context)
  }

  #pull(order: PullMessage, context: VnodeContext): void {
    this.#order = order
    this.#correlation++
    this.#pages = order.after === undefined ? 0 : this.#pages + 1
    if (order.after === undefined)
      this.#hasMany = context.resources.store.scan(this.#partition, systemKeysEnd, 1).pairs.length > 0
    this.#ask({ kind: 'pull-again', order, waitedMs: 0 }, context)
  }

  /** Pages travel from vnode to vnode, over the link between their threads. */
  #ask(step: PullStep, context: VnodeContext): void {
    const { order, waitedMs } = step
    if (order !== this.#order) return
    const { store } = context.resources
    if (!store.makeRoom() && waitedMs < roomWaitMsMax)
      return void context.after(roomCheckMs, { ...step, waitedMs: waitedMs + roomCheckMs })
    const { after, source, wantsAll } = order
    const isShort = this.#hasMany && this.#pages < shortPagesMax
    const pairsMax = isShort ? shortPagePairs : limits.parcelPairsMax
    const slice = { partition: this.#partition, after: after ?? systemKeysEnd, pairsMax, bytesMax: limits.parcelBytes }
    const own = this.#hasMany && !wantsAll ? scanSlice(slice, 'transfer', step, context)?.pairs : []
    if (own === undefined) return
    const root = isShort && own.length > 0 ? rootOf(store, this.#partition) : undefined
    const framed = { known: own.map(({ record }) => digestOf(record)), root }
    const replyTo = context.replyRef<VnodeReply>(this.#correlation)
    context.send(source, { kind: 'scan', after, pairsMax, keysOnly: false, framed, work: 'transfer', replyTo }, pullMs)
  }

  #answered(answer: Page | Failed, context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    const isEmpty = answer.kind === 'failed' || (answer.pairs.length === 0 && answer.frame === undefined)
    if (!isEmpty && context.postpone('transfer', answer)) return
    this.#order = undefined
    if (answer.kind === 'failed') return context.send(order.replyTo, answer)
    const { intake, after, resolvers, replyTo } = order
    const { frame: parcel, sameRoot, corrupt = 0, next: upTo } = answer
    const pairs = parcel === undefined ? answer.pairs : decodeParcel(parcel)
    if (pairs === undefined) return refuse(replyTo, damagedParcel, context)
    context.send(replyTo, summaryOf(pairs, sameRoot?.[0] ?? 0, corrupt))
    if (corrupt > 0 && !order.isWithoutFloors) return
    const floors = order.isWithoutFloors ? [] : (answer.floors ?? [])
    context.send(context.self, { kind: 'take', intake, after, upTo, pairs, sameRoot, resolvers, floors, replyTo })
  }

  /** The request did not reach the owner. */
  missed(context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    this.#order = undefined
    context.send(order.replyTo, { kind: 'pull-missed' })
  }

  #take(message: Take, context: VnodeContext): void {
    const { intake, after, sameRoot, replyTo } = message
    if (after === undefined) this.#floors.beginTakeover(intake, message.floors)
    const current = this.#floors.takeover
    if (current?.isAt(intake, after ?? systemKeysEnd) !== true) return context.send(replyTo, lost)
    if (!current.areKept(message.floors)) return context.send(replyTo, lost)
    this.#floors.learnPurges(message.floors)
    if (sameRoot !== undefined && !hasRoot(context.resources.store, this.#partition, sameRoot))
      return context.send(replyTo, changed)
    const { own, pairs } = sameRoot === undefined ? this.#pageOf(message, context) : this.#firstRecord(context)
    if (pairs.some(pair => !isAsKnown(pair, own.records))) return context.send(replyTo, changed)
    const settle = (why: Fault | undefined): void => {
      // The partition was given up in the meantime, so records of earlier pages may be forgotten again.
      if (this.#floors.takeover !== current) context.send(replyTo, lost)
      else this.#settled(message, { kind: 'taken', upTo: own.upTo, grownBytes: page.grownBytes }, why, context)
    }
    const writes = new SettledWrites(this.#partition, context, settle)
    const page: TakenPage = { writes, isTaken: true, hasWritten: false, grownBytes: 0 }
    this.#hasMany = own.records.size * 8 > pairs.length
    for (const { key, siblings, digest } of pairs) {
      const before = own.records.size === 0 ? undefined : own.records.get(key)
      if (before !== undefined) own.records.delete(key)
      if (digest !== undefined) this.#keep(key, before, before, page, context)
      else if (before === undefined && this.#floors.vectorFor(key) === undefined)
        this.#keep(key, undefined, siblings, page, context)
      else this.#merge(key, before, siblings, resolverOf(key, message, context), page, context)
    }
    for (const [key, record] of own.records) this.#compare(key, record, page, context)
    if (page.isTaken) current.cameTo(own.upTo)
    page.writes.close()
  }

  /** This vnode's own records in the range of the page, as many as one turn may handle, and the owner's up to the same key. */
  #pageOf({ after = systemKeysEnd, upTo, pairs }: Take, { resources }: VnodeContext): Compared {
    const end = upTo === undefined ? undefined : (`${upTo}\0` as Key)
    const { pairs: stored, corrupt, next } = resources.store.scan(this.#partition, after, ownKeysMax, end)
    if (corrupt[0] !== undefined) throw new CorruptRecord(corrupt[0], 'the damage was found during a scan')
    const own = { records: new Map(stored.map(({ key, record }) => [key, record])), upTo: next ?? upTo }
    return { own, pairs: pairs.filter(({ key }) => key > after && (own.upTo === undefined || key <= own.upTo)) }
  }

  /** If both vnodes have the same records, the first stands for all of them: once it is flushed, the others are too. */
  #firstRecord({ resources }: VnodeContext): Compared {
    const { pairs, corrupt } = resources.store.scan(this.#partition, systemKeysEnd, 1)
    if (corrupt[0] !== undefined) throw new CorruptRecord(corrupt[0], 'the damage was found during a scan')
    return {
      own: { records: new Map(pairs.map(({ key, record }) => [key, record])), upTo: undefined },
      pairs: pairs.map(({ key, record }) => ({ key, siblings: record, digest: digestOf(record) }))
    }
  }

  #merge(
    key: Key,
    before: Uint8Array | undefined,
    siblings: Uint8Array,
    resolver: Resolver,
    page: TakenPage,
    context: VnodeContext
  ): void {
    const theirs = decodeSiblings(siblings)
    const floor = this.#floors.takeover?.theirsFor(key)
    const own = before === undefined ? undefined : decodeSiblings(before)
    const ownFloor = this.#floors.vectorFor(key)
    const kept = own === undefined || floor === undefined ? own : keptBeside(own, floor, theirs, ownFloor)
    const taken = ownFloor === undefined ? theirs : admitted(ownFloor, kept, theirs, floor)
    const ours = kept === own ? before : bytesOf(kept)
    if (taken === undefined) return this.#keep(key, before, ours, page, context)
    const merged = mergedBytes(ours, taken === theirs ? siblings : encodeSiblings(taken), resolver, undefined, () => floor)
    this.#keep(key, before, merged, page, context)
  }

  /** Compares a record with an owner that does not have the key. */
  #compare(key: Key, before: Uint8Array, page: TakenPage, context: VnodeContext): void {
    const floor = this.#floors.takeover?.theirsFor(key)
    if (floor === undefined) return
    const own = decodeSiblings(before)
    const kept = keptBeside(own, floor, undefined, this.#floors.vectorFor(key))
    if (kept !== own) this.#keep(key, before, bytesOf(kept), page, context)
  }

  #keep(key: Key, before: Uint8Array | undefined, record: Uint8Array | undefined, page: TakenPage, context: VnodeContext): void {
    if (record !== undefined) {
      // An identical record may not be flushed yet. One flushed write is enough for a page: it makes all earlier ones durable.
      if (record === before && page.hasWritten) return
      page.hasWritten = true
      page.grownBytes += before === undefined ? key.length + record.length : Math.max(0, record.length - before.length)
      const commit = { key, before, after: record, origin: 'upkeep', durability: 'flushed' } as const
      if (!this.#records.commit(commit, page.writes.expect(), context)) page.isTaken = false
    } else if (before !== undefined && !this.#records.erase(key, before, page.writes.expect(), context)) page.isTaken = false
  }

  #settled({ upTo, replyTo }: Take, taken: Taken, why: Fault | undefined, context: VnodeContext): void {
    if (why !== undefined) return context.send(replyTo, { kind: 'failed', fault: why })
    if (taken.upTo !== undefined || upTo !== undefined) return context.send(replyTo, taken)
    this.#floors.endTakeover(fault => {
      context.send(replyTo, fault === undefined ? taken : { kind: 'failed', fault })
    }, context)
  }
}

const lost: TakeoverReply = Object.freeze({ kind: 'intake-lost' })
const changed: TakeoverReply = Object.freeze({ kind: 'intake-changed' })

/** The owner leaves out records that this vnode already has. Checks that such a record is still here, unchanged. */
function isAsKnown({ key, digest }: ParcelPair, records: ReadonlyMap<Key, Uint8Array>): boolean {
  if (digest === undefined) return true
  const record = records.get(key)
  return record !== undefined && digestOf(record) === digest
}

function bytesOf(siblings: Siblings | undefined): Uint8Array | undefined {
  return siblings === undefined ? undefined : encodeSiblings(siblings)
}

function resolverOf(key: Key, { resolvers }: Take, { resources }: VnodeContext): Resolver {
  const bucket = bucketOf(key)
  return resolvers.find(([name]) => name === bucket)?.[1] ?? resources.settings.defaults.resolver
}

function summaryOf(pairs: readonly ParcelPair[], skipped: number, corrupt: number): PulledPage {
  let whole = 0
  let bytes = 0
  for (const { key, siblings } of pairs) {
    if (siblings.length > 0) whole++
    bytes += key.length + siblings.length
  }
  return { kind: 'page-pulled', corrupt, whole, known: skipped + pairs.length - whole, bytes }
}
