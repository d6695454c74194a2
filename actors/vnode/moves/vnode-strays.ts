import type { Ref } from '../../../bus/bus.ts'
import { counterSeen } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { bucketOf, type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { contextOfBytes, digestOf } from '../../../model/versions/siblings-codec.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { readIfSound, type RecordReader } from '../../../storage/record-store.ts'
import { encodeFloor, floorsEnd, floorsStart } from '../../ring/floor-codec.ts'
import { allBuckets, type BucketChoice, isChosen } from '../../ring/key-classes.ts'
import { refuse, SettledWrites } from '../writes/acknowledgement.ts'
import type { Settlement } from '../deletes/floor-protocol.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { pageReader } from './stray-pages.ts'
import type { Stray, StrayMessage, StrayReply } from './stray-protocol.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import type { VnodeSweeper } from '../deletes/vnode-sweeper.ts'
import type { VnodeOwed } from '../repair/vnode-owed.ts'
import type { VnodeMessage } from '../vnode-protocol.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'

type StrayRef = Ref<StrayReply | Settlement>

/**
 * Messages that only an owner or a future owner should receive. If one arrives while this host is forgetting the records,
 * its sender has a different view of the ring. `raise-floor` is not among them: an eviction voids the rounds that were
 * prepared before it.
 */
const ownerOnlyKinds: ReadonlySet<VnodeMessage['kind']> = new Set([
  'write',
  'replicate',
  'offer',
  'vote',
  'take',
  'prepare-floor'
] as const)
const floorsPerScan = 64
/** A floor that covers nothing. */
const emptiedFloor = encodeFloor({ n: 0, vector: [], classes: { replicas: 0, others: [] } })

/**
 * Forgets records that this host no longer owns, once all owners hold them. The token makes this safe even if
 * hosts disagree about the ring: a vnode that receives a record, or takes the partition over, stops forgetting. If two hosts
 * each take the other for the owner and exchange a record, at least one of them keeps it.
 * @see docs/decisions/0006-joining-by-joint-quorum.md
 */
export class VnodeStrays {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #floors: VnodeFloors
  readonly #sweeper: VnodeSweeper
  readonly #owed: VnodeOwed
  readonly #evicted: Counter
  #begun = 0
  /** Token that becomes valid once the floors are erased. */
  #opening: string | undefined
  #token: string | undefined
  #buckets = allBuckets
  /** Revision of the thread's ring when the token was issued; only set if some buckets stay. */
  #revision: string | undefined

  constructor(
    partition: number,
    records: VnodeRecords,
    floors: VnodeFloors,
    sweeper: VnodeSweeper,
    owed: VnodeOwed,
    { metrics }: VnodeContext
  ) {
    this.#owed = owed
    this.#partition = partition
    this.#records = records
    this.#floors = floors
    this.#sweeper = sweeper
    this.#evicted = metrics.counter(
      'strays_cleared_total',
      'Records that this host no longer owns, erased because all owners hold them'
    )
  }

  get isEvicting(): boolean {
    return this.#token !== undefined || this.#opening !== undefined
  }

  /** Must be called for each message while `isEvicting`. */
  heard(message: VnodeMessage): void {
    if (!ownerOnlyKinds.has(message.kind) || ('key' in message && !isChosen(this.#buckets, bucketOf(message.key)))) return
    // This round is about to be refused. If it ended the eviction too, both might retry in step for ever.
    if (message.kind === 'prepare-floor' && this.#floors.isWriting) return
    this.#token = undefined
    this.#opening = undefined
  }

  receive(message: StrayMessage, context: VnodeContext): void {
    if (message.kind === 'begin-eviction') this.#begin(message.buckets, message.replyTo, context)
    else this.#forget(message.token, message.strays, message.replyTo, context)
  }

  #begin(buckets: BucketChoice, replyTo: StrayRef, context: VnodeContext): void {
    const token = `${context.incarnation}-${++this.#begun}`
    this.#token = undefined
    this.#opening = undefined
    if (this.#floors.isWriting) return refuse(replyTo, floorBeingWritten, context)
    const isAll = !buckets.isListed && buckets.names.length === 0
    this.#opening = token
    this.#buckets = buckets
    this.#revision = isAll ? undefined : revisionIn(context)
    const onSettled = (why: Fault | undefined): void => {
      const isOpen = this.#opening === token
      if (isOpen) this.#opening = undefined
      if (why !== undefined) return refuse(replyTo, why, context)
      if (!isOpen) return refuse(replyTo, interrupted, context)
      this.#token = token
      context.send(replyTo, { kind: 'eviction', partition: this.#partition, token })
    }
    if (!isAll) return this.#floors.narrow(buckets, onSettled, context)
    this.#floors.letGo()
    this.#sweeper.letGo()
    this.#eraseFloors(onSettled, context)
  }

  /** Erases all floors on disk, whether or not they were in force, so that a restarted vnode finds none. */
  #eraseFloors(onSettled: (why: Fault | undefined) => void, context: VnodeContext): void {
    const { store } = context.resources
    const writes = new SettledWrites(this.#partition, context, onSettled)
    let after: Key | undefined = floorsStart
    while (after !== undefined && after < floorsEnd) {
      const { pairs, corrupt, next } = store.scan(this.#partition, after, floorsPerScan)
      for (const key of [...pairs.map(pair => pair.key), ...corrupt]) {
        if (key >= floorsEnd) continue
        // An erasure may settle before it is flushed, but a write does not. So an empty floor is written first.
        store.write(this.#partition, key, emptiedFloor, 'flushed', writes.expect())
        store.erase(this.#partition, key, writes.expect())
      }
      after = next
    }
    writes.close()
  }

  #forget(token: string, strays: readonly Stray[], replyTo: StrayRef, context: VnodeContext): void {
    // If a bucket's n was raised again, an exchange may have found these records here, and counted on them.
    const isOutdated = this.#revision !== undefined && this.#revision !== revisionIn(context)
    if (token !== this.#token || isOutdated) return refuse(replyTo, interrupted, context)
    if (strays.length > limits.listPageMax) return refuse(replyTo, tooMany(strays.length), context)
    let erased = 0
    const onSettled = (why: Fault | undefined): void => {
      if (why !== undefined) return refuse(replyTo, why, context)
      this.#evicted.add(erased)
      context.send(replyTo, { kind: 'strays-forgotten', partition: this.#partition, erased, kept: strays.length - erased })
    }
    const writes = new SettledWrites(this.#partition, context, onSettled)
    const reader = pageReader(context.resources.store, this.#partition, strays)
    for (const stray of strays) if (this.#erase(stray, reader, writes, context)) erased++
    writes.close()
  }

  #erase({ key, digest }: Stray, reader: Pick<RecordReader, 'read'>, writes: SettledWrites, context: VnodeContext): boolean {
    const { dots } = context.resources
    const record = key > systemKeysEnd ? readIfSound(reader, this.#partition, key) : undefined
    if (record === undefined || digestOf(record) !== digest) return false
    // The record must still be sent to another datacenter from here.
    if (this.#owed.isOwed(key, context)) return false
    // With each dot, an owner claims to know everything that its id has minted for the key. That is no longer true for this id.
    if (counterSeen(contextOfBytes(record), dots.vnode) > 0) dots.abandon('moved')
    this.#records.erase(key, record, writes.expect(), context)
    return true
  }
}

function revisionIn({ resources }: VnodeContext): string {
  return resources.shared.ring.news?.view.revision ?? ''
}

const floorBeingWritten = fault('unavailable', 'a tombstone purge marker of the partition is being written: try again later', {
  outcome: 'refused'
})
const interrupted = fault(
  'unavailable',
  'another host treats this one as an owner of the partition: start over with a new token',
  {
    outcome: 'refused'
  }
)

function tooMany(size: number): Fault {
  const detail = `the request lists ${size} records, over the limit of ${limits.listPageMax}: send fewer at once`
  return fault('bad_request', detail, { limit: limits.listPageMax, size, outcome: 'refused' })
}
