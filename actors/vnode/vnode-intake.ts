import type { Fault } from '../../model/fault.ts'
import { admitted, keptBeside } from '../../model/floor.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../model/key.ts'
import type { Siblings } from '../../model/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings, outlineOf } from '../../model/siblings-codec.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import { noteExpiry, type VnodeContext } from './store-resources.ts'
import { mergedBytes } from './merged-bytes.ts'
import type { VnodeFloors } from './vnode-floor.ts'
import { SettledWrites } from './acknowledgement.ts'
import {
  type Failed,
  type IntakeMessage,
  type IntakeReply,
  type KnownRecord,
  type Page,
  type PulledPage,
  type PullMessage,
  pullMs,
  type TakenPair,
  type VnodeReply
} from './vnode-protocol.ts'
import type { VnodeTree } from './vnode-tree.ts'

type Take = Extract<IntakeMessage, { kind: 'take' }>

interface TakenPage {
  readonly writes: SettledWrites
  /** False if the store refused one of the writes at once. */
  isTaken: boolean
}

/** Records per page. A vnode reads or stores a whole page in one turn, and serves no requests meanwhile. */
const pairsPerPage = 256
/** Limit on this vnode's own keys that are compared in one turn. */
const ownKeysMax = 256

/**
 * Takes a partition over from an owner, page by page in key order. Each page is merged with the records here. If the owner's
 * floor covers a local version that the owner does not hold, that version was deleted, and is dropped. The floor therefore holds
 * here too, for the keys compared so far. After the last page it holds for the whole partition, and is stored.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class VnodeIntake {
  readonly #partition: number
  readonly #tree: VnodeTree
  readonly #floors: VnodeFloors
  /** The page in flight; undefined if there is none. */
  #order: PullMessage | undefined
  /** Correlation id of the current request. Late replies to earlier requests have other ids. */
  #correlation = 0

  constructor(partition: number, tree: VnodeTree, floors: VnodeFloors) {
    this.#partition = partition
    this.#tree = tree
    this.#floors = floors
  }

  receive(message: IntakeMessage, context: VnodeContext): void {
    if (message.kind === 'take') this.#take(message, context)
    else if (message.kind === 'pull-page') this.#ask(message, context)
    else this.#answered(message, context)
  }

  /** Pages travel from vnode to vnode, over the link between their threads. */
  #ask(order: PullMessage, context: VnodeContext): void {
    this.#order = order
    const { after, source, isWhole } = order
    const known = isWhole ? undefined : this.#known(order, context)
    const replyTo = context.replyRef<VnodeReply>(++this.#correlation)
    context.send(source, { kind: 'scan', after, pairsMax: pairsPerPage, keysOnly: false, known, replyTo }, pullMs)
  }

  #answered(answer: Page | Failed, context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    this.#order = undefined
    if (answer.kind === 'failed') return context.send(order.replyTo, answer)
    context.send(order.replyTo, summaryOf(answer))
    if ((answer.corrupt ?? 0) > 0 && !order.isWithoutFloors) return
    const resolvers = new Map(order.resolvers)
    const defaultResolver = context.resources.settings.defaults.resolver
    const pairs: TakenPair[] = answer.pairs.map(({ key, siblings, digest }) => ({
      key,
      siblings,
      digest,
      resolver: resolvers.get(bucketOf(key)) ?? defaultResolver
    }))
    const { intake, after, replyTo } = order
    const floors = order.isWithoutFloors ? [] : (answer.floors ?? [])
    context.send(context.self, { kind: 'take', intake, after, upTo: answer.next, pairs, floors, replyTo })
  }

  /** The request did not reach the owner. */
  missed(context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    this.#order = undefined
    context.send(order.replyTo, { kind: 'pull-missed' })
  }

  /** Records that are already here, from an earlier attempt or ownership. The owner sends only their digests. */
  #known({ after }: PullMessage, { resources }: VnodeContext): readonly KnownRecord[] | undefined {
    const { pairs } = resources.store.scan(this.#partition, after ?? systemKeysEnd, pairsPerPage)
    return pairs.length === 0 ? undefined : pairs.map(({ key, record }) => [key, digestOf(record)])
  }

  #take(message: Take, context: VnodeContext): void {
    const { intake, after, replyTo } = message
    if (after === undefined) this.#floors.beginIntake(intake, message.floors)
    const current = this.#floors.intake
    if (current?.isAt(intake, after ?? systemKeysEnd) !== true) return context.send(replyTo, lost)
    if (!current.areKept(message.floors)) return context.send(replyTo, lost)
    const own = this.#ownRecords(after ?? systemKeysEnd, message.upTo, context)
    const pairs = message.pairs.filter(
      ({ key }) => (after === undefined || key > after) && (own.upTo === undefined || key <= own.upTo)
    )
    if (pairs.some(pair => !isAsKnown(pair, own.records))) return context.send(replyTo, changed)
    const settle = (why: Fault | undefined): void => {
      // The partition was given up in the meantime, so records of earlier pages may be forgotten again.
      if (this.#floors.intake !== current) context.send(replyTo, lost)
      else this.#settled(message, own.upTo, why, context)
    }
    const page: TakenPage = { writes: new SettledWrites(this.#partition, context, settle), isTaken: true }
    for (const pair of pairs) {
      this.#merge(pair, own.records.get(pair.key), page, context)
      own.records.delete(pair.key)
    }
    for (const [key, record] of own.records) this.#compare(key, record, page, context)
    if (page.isTaken) current.cameTo(own.upTo)
    page.writes.close()
  }

  /** This vnode's own records after `after`, up to `upTo` or as many as one turn may handle. */
  #ownRecords(
    after: Key,
    upTo: Key | undefined,
    { resources }: VnodeContext
  ): { readonly records: Map<Key, Uint8Array>; readonly upTo: Key | undefined } {
    const { pairs, corrupt, next } = resources.store.scan(this.#partition, after, ownKeysMax)
    const isBehind = next === undefined || (upTo !== undefined && upTo < next)
    const end = isBehind ? upTo : next
    for (const key of corrupt) if (end === undefined || key <= end) throw new CorruptRecord(key, 'a scan found it')
    const records = new Map<Key, Uint8Array>()
    for (const { key, record } of pairs) if (end === undefined || key <= end) records.set(key, record)
    return { records, upTo: end }
  }

  #merge(pair: TakenPair, before: Uint8Array | undefined, page: TakenPage, context: VnodeContext): void {
    const { key, resolver } = pair
    const siblings = pair.digest === undefined ? pair.siblings : before!
    const theirs = decodeSiblings(siblings)
    const floor = this.#floors.intake?.theirsFor(key)
    const own = before === undefined ? undefined : decodeSiblings(before)
    const kept = own === undefined || floor === undefined ? own : keptBeside(own, floor, theirs)
    const ownFloor = this.#floors.vectorFor(key)
    const taken = ownFloor === undefined ? theirs : admitted(ownFloor, kept, theirs, floor)
    if (taken?.versions.some(({ tombstone }) => tombstone)) this.#floors.tombstoneCame(key)
    const ours = kept === own ? before : bytesOf(kept)
    if (taken === undefined) return this.#keep(key, before, ours, page, context)
    this.#keep(key, before, mergedBytes(ours, taken === theirs ? siblings : encodeSiblings(taken), resolver), page, context)
  }

  /** Compares a record with an owner that does not have the key. */
  #compare(key: Key, before: Uint8Array, page: TakenPage, context: VnodeContext): void {
    const floor = this.#floors.intake?.theirsFor(key)
    if (floor === undefined) return
    const own = decodeSiblings(before)
    const kept = keptBeside(own, floor, undefined)
    if (kept !== own) this.#keep(key, before, bytesOf(kept), page, context)
  }

  #keep(key: Key, before: Uint8Array | undefined, record: Uint8Array | undefined, page: TakenPage, context: VnodeContext): void {
    const { store } = context.resources
    if (record !== undefined) {
      // An identical record is written again, because the one here may not be flushed yet.
      if (!store.write(this.#partition, key, record, 'flushed', page.writes.expect())) page.isTaken = false
      else this.#tree.changed(key, before, record)
      noteExpiry(context.resources.shared, this.#partition, key, outlineOf(record).expiresMs)
    } else if (before !== undefined) {
      if (!store.erase(this.#partition, key, page.writes.expect())) page.isTaken = false
      else this.#tree.changed(key, before, undefined)
    }
  }

  #settled({ upTo, replyTo }: Take, comparedUpTo: Key | undefined, why: Fault | undefined, context: VnodeContext): void {
    if (why !== undefined) return context.send(replyTo, { kind: 'failed', fault: why })
    const taken: IntakeReply = { kind: 'taken', upTo: comparedUpTo }
    if (comparedUpTo !== undefined || upTo !== undefined) return context.send(replyTo, taken)
    context.resources.shared.changes.skipped(context)
    this.#floors.endIntake(fault => {
      context.send(replyTo, fault === undefined ? taken : { kind: 'failed', fault })
    }, context)
  }
}

const lost: IntakeReply = Object.freeze({ kind: 'intake-lost' })
const changed: IntakeReply = Object.freeze({ kind: 'intake-changed' })

/** The owner leaves out records that this vnode already has. Checks that such a record is still here, unchanged. */
function isAsKnown({ key, digest }: TakenPair, records: ReadonlyMap<Key, Uint8Array>): boolean {
  if (digest === undefined) return true
  const record = records.get(key)
  return record !== undefined && digestOf(record) === digest
}

function bytesOf(siblings: Siblings | undefined): Uint8Array | undefined {
  return siblings === undefined ? undefined : encodeSiblings(siblings)
}

function summaryOf({ pairs, corrupt = 0 }: Page): PulledPage {
  let whole = 0
  let bytes = 0
  for (const { key, siblings } of pairs) {
    if (siblings.length > 0) whole++
    bytes += key.length + siblings.length
  }
  return { kind: 'page-pulled', corrupt, whole, known: pairs.length - whole, bytes }
}
