import { refTo, addressOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type FloorWitness, provenFloor, unsettledIn } from '../../../model/deletes/floor.ts'
import type { Key } from '../../../model/key.ts'
import { MerkleTree } from '../../../model/repair/merkle-tree.ts'
import { probeKeyOf } from '../../../model/probe-key.ts'
import { joinPurges, type Purges, purgesUnder } from '../../../model/deletes/purges.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import { counterOf, descends, type VersionVector } from '../../../model/versions/version-vector.ts'
import { wireOfAll, wireOfErasure } from '../../../model/wire-version.ts'
import type { Context } from '../../../runtime/actor.ts'
import { type FloorAgentMessage, floorAgentName } from './floor-agent-protocol.ts'
import { classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { epochOfAll, ownersOfAll } from '../../ring/floor-owners.ts'
import { type HostView, hostsOfAll, type RingView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { workKeeperOf, type WorkReply } from '../work/work-protocol.ts'
import type { TreeRoot } from '../../vnode/repair/merkle-protocol.ts'

export const phases = ['before', 'guard', 'prepare', 'roots', 'snapshot', 'compare', 'raise', 'sweep', 'flush'] as const
type Phase = (typeof phases)[number]
type ReplyToOf = (phase: Phase, slot: number) => Ref<VnodeReply>
type RoundContext = Context<never, SystemResources>

/** The outcome of a round. */
export interface RoundEnd {
  /** Why the round failed; '' if it completed. */
  readonly why: string
  readonly purged: number
}

const askMs = 10_000
/** The log keeps its order, so a flushed write of a probe makes all earlier writes of its thread durable. */
const flushedProbe = {
  kind: 'write',
  value: new Uint8Array(0),
  contentType: '',
  context: undefined,
  modifiedMs: 0,
  expiresMs: 0,
  tombstone: false,
  resolver: 'last-write-wins',
  durability: 'flushed'
} as const
const differ = 'the owners differ until an exchange or a write in flight completes'

/**
 * One attempt to prove a floor for one class of keys in one partition, and to purge what it covers.
 *
 *     before    all owners: report the counters that they have seen
 *     guard     all hosts: no hints for the partition, no records unless owned; reports minting ids and counters
 *     prepare   all owners: start tracking changes
 *     roots     all owners: roots are equal. If they are not:
 *     snapshot  all owners: take a snapshot, and report the keys that are written just after it
 *     compare   all owners: their snapshots differ only in those keys
 *     raise     all owners keep the floor, flushed, unless a change makes it wrong
 *     sweep     all owners erase the tombstones that the floor covers
 *
 * Any failure ends the round without harm: floors that were raised remain valid, and the rest are left to a later round.
 *
 * A check proves only that every owner has all versions of some ids that no longer mint, and changes no floor. It takes the phases
 * from guard to compare, without prepare, and then:
 *
 *     flush     this host: what it has reported is durable
 * @see docs/decisions/0046-epochs-are-used-again.md
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export class FloorRound {
  readonly partition: number
  readonly n: number
  /** The vnode ids of a check; undefined in a round for a floor. */
  readonly checked: readonly number[] | undefined
  /** The id under which this host minted at the guard, and whether it still had no gaps at the flush. */
  #ownId = 0
  #hasNoGaps = false
  readonly #view: RingView
  readonly #classes: KeyClasses
  readonly #owners: readonly HostView[]
  readonly #replyToOf: ReplyToOf
  #phase: Phase = 'before'
  /** The hosts that this phase asks, and their replies. */
  #asked: readonly HostView[] = []
  #replies: (VnodeReply | undefined)[] = []
  #seenBefore: VersionVector[] = []
  #minting: number[] = []
  #tokens: string[] = []
  #floors: VersionVector[] = []
  #purges: Purges = []
  /** Whether an owner's floor was proved for other buckets, and so may not cover all of this class. */
  #hasOtherClasses = false
  /** Keys whose writes may have been in flight during the snapshots. */
  #changed: readonly Key[] = []
  #end: RoundEnd | undefined

  /** @param replyToOf returns the reference to which the host in `slot` replies */
  constructor(
    partition: number,
    n: number,
    view: RingView,
    classes: KeyClasses,
    replyToOf: ReplyToOf,
    checked?: readonly number[]
  ) {
    this.checked = checked
    this.partition = partition
    this.n = n
    this.#view = view
    this.#classes = classes
    this.#owners = ownersOfAll(view, partition, n)
    this.#replyToOf = replyToOf
  }

  get end(): RoundEnd | undefined {
    return this.#end
  }

  get phase(): Phase {
    return this.#phase
  }

  start(context: RoundContext): void {
    if (this.checked === undefined) this.#enter('before', this.#owners, context)
    else this.#enter('guard', hostsOfAll(this.#view), context)
  }

  replied(slot: number, reply: VnodeReply, context: RoundContext): void {
    const host = this.#asked[slot]
    if (this.#end !== undefined || host === undefined || this.#replies[slot] !== undefined) return
    if (reply.kind === 'failed') return this.#stop(`${host.name}: ${reply.fault.detail}`)
    if (reply.kind === 'minted') {
      this.#hasNoGaps = counterOf(reply.context.vector, this.#ownId) > 0
      return
    }
    this.#replies[slot] = reply
    for (let index = 0; index < this.#asked.length; index++) if (this.#replies[index] === undefined) return
    this.#proceed(context)
  }

  /** Ends the round after a timeout, or because the ring has changed. */
  abandon(why: string): void {
    const missing = this.#asked.filter((_, slot) => this.#replies[slot] === undefined).map(host => host.name)
    this.#stop(missing.length === 0 ? why : `${why}: ${missing.join(', ')}`)
  }

  #stop(why: string): void {
    this.#end ??= { why: `${this.#phase}: ${why}`, purged: 0 }
  }

  #enter(phase: Phase, hosts: readonly HostView[], context: RoundContext): void {
    this.#phase = phase
    this.#asked = hosts
    this.#replies = new Array<VnodeReply | undefined>(hosts.length).fill(undefined)
    for (const [slot, host] of hosts.entries()) this.#ask(slot, host, this.#replyToOf(phase, slot), context)
  }

  #ask(slot: number, host: HostView, replyTo: Ref<VnodeReply>, context: RoundContext): void {
    const { partition, n } = this
    if (this.#phase === 'guard') {
      const agent = addressOf(threadAddressOf(host.name, 'system'), floorAgentName)
      const to: Ref<FloorAgentMessage> = refTo(agent)
      const purged = { n, classes: classesHash(this.#classes) }
      return context.send(to, { kind: 'ask-guard', epoch: epochOfAll(this.#view), partition, purged, replyTo }, askMs)
    }
    const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(host, partition))
    const classes = this.#classes
    switch (this.#phase) {
      case 'before':
      case 'roots':
        return context.send(to, { kind: 'roots', classes, replyTo }, askMs)
      case 'prepare':
        return context.send(to, { kind: 'prepare-floor', n, replyTo }, askMs)
      case 'snapshot':
        return context.send(to, { kind: 'snapshot', n, classes, replyTo }, askMs)
      case 'compare':
        return context.send(to, { kind: 'read-snapshot', n, keys: this.#changed, replyTo }, askMs)
      case 'raise':
        return context.send(
          to,
          { kind: 'raise-floor', n, classes, token: this.#tokens[slot]!, floor: this.#floors[0]!, purges: this.#purges, replyTo },
          askMs
        )
      case 'sweep':
        return context.send(to, { kind: 'sweep', n, replyTo }, askMs * 6)
      case 'flush':
        return context.send(to, { key: probeKeyOf('put', partition, this.#view.partitions), replyTo, ...flushedProbe }, askMs)
    }
  }

  #proceed(context: RoundContext): void {
    switch (this.#phase) {
      case 'before': {
        const roots = this.#roots()
        if (roots === undefined) return
        this.#seenBefore = roots.map(({ seen }) => seen)
        return this.#enter('guard', hostsOfAll(this.#view), context)
      }
      case 'guard':
        if (!this.#guarded(context)) return
        return this.#enter(this.checked === undefined ? 'prepare' : 'roots', this.#owners, context)
      case 'prepare':
        for (const reply of this.#replies) {
          if (reply?.kind !== 'floor-prepared') return this.#stop('unexpected reply')
          this.#tokens.push(reply.token)
          this.#floors.push(reply.floor)
          this.#purges = joinPurges(this.#purges, purgesUnder(reply.floor, reply.purges))
          this.#hasOtherClasses ||= reply.classes !== undefined && reply.classes !== classesHash(this.#classes)
        }
        return this.#enter('roots', this.#owners, context)
      case 'roots': {
        const roots = this.#roots()
        if (roots === undefined) return
        if (areEqual(roots)) return this.#agreed(roots, context)
        const wire = wireOfAll(this.#owners)
        return wire < wireOfErasure ? this.#stop(differ) : this.#enter('snapshot', this.#owners, context)
      }
      case 'snapshot':
        this.#changed = [...new Set(this.#replies.flatMap(reply => (reply?.kind === 'changed' ? reply.keys : [])))]
        return this.#enter('compare', this.#owners, context)
      case 'compare':
        return this.#compare(context)
      case 'raise':
        return this.#enter('sweep', this.#owners, context)
      case 'flush':
        if (!this.#hasNoGaps) return this.#stop('this host has lost a write meanwhile')
        this.#end = { why: '', purged: 0 }
        return
      case 'sweep': {
        let purged = 0
        for (const reply of this.#replies) if (reply?.kind === 'swept') purged += reply.purged
        this.#end = { why: '', purged }
      }
    }
  }

  /** The owners are equal, except for the writes in flight that `#minting` lists. */
  #agreed(roots: readonly TreeRoot[], context: RoundContext): void {
    const { checked } = this
    if (checked === undefined) return this.#raise(roots, context)
    if (this.#minting.some((id, at) => at % 2 === 0 && checked.includes(id))) return this.#stop(differ)
    this.#enter(
      'flush',
      this.#view.hosts.filter(({ name }) => name === context.host),
      context
    )
  }

  /** Raises the floor that the owners prove with these roots. */
  #raise(roots: readonly TreeRoot[], context: RoundContext): void {
    const witnesses = this.#floors.map(
      (floor, slot): FloorWitness => ({ floor, seen: roots[slot]!.seen, seenBefore: this.#seenBefore[slot]! })
    )
    const floor = provenFloor(witnesses, this.#minting)
    assert(witnesses.length === this.#owners.length && areEqual(roots), 'a floor is proved by all owners, with equal roots')
    assert(
      this.#floors.every(kept => descends(floor, kept)),
      'a new floor covers those of all owners'
    )
    const isKept = !this.#hasOtherClasses && this.#floors.every(kept => descends(kept, floor))
    this.#floors = [floor]
    this.#enter(isKept ? 'sweep' : 'raise', this.#owners, context)
  }

  /** Compares the snapshots without the changed keys. What is unsettled in those keys limits the floor. */
  #compare(context: RoundContext): void {
    const snapshots = this.#replies.filter(reply => reply?.kind === 'snapshot-read')
    if (snapshots.length < this.#owners.length) return this.#stop('unexpected reply')
    const roots = snapshots.map(({ root, records }) => rootWithout(root, this.#changed, records))
    if (!areEqual(roots)) return this.#stopForRepair(context)
    for (const at of this.#changed.keys())
      this.#minting = this.#minting.concat(unsettledIn(snapshots.map(({ records }) => decodeSiblingsOrEmpty(records[at]!))))
    this.#agreed(roots, context)
  }

  /** A host in a crash loop may never live to its usual exchanges. Each of its checks would then find the same difference. */
  #stopForRepair(context: RoundContext): void {
    this.#stop(differ)
    if (this.checked === undefined) return
    for (const leader of this.#owners)
      for (const { uid, dc, name } of this.#owners)
        if (leader.uid < uid && leader.dc === dc) context.signal(workKeeperOf(leader.name), { kind: 'owners-differ', host: name })
  }

  #guarded(context: RoundContext): boolean {
    for (const [slot, reply] of this.#replies.entries()) {
      if (reply?.kind !== 'floor-guarded') {
        this.#stop('unexpected reply')
        return false
      }
      if (reply.restore === true) {
        this.#stop(
          `a restore is open on ${this.#asked[slot]?.name}: continue it with carillon restore DIR, or abandon it with --close`
        )
        return false
      }
      if (reply.hints) {
        this.#stop(`${this.#asked[slot]?.name} has hints for the partition that are not delivered yet`)
        return false
      }
      if (reply.hasStrays === true || (reply.records && this.#ownsNothing(this.#asked[slot]))) {
        this.#stop(`${this.#asked[slot]?.name} still has records of the partition that it no longer owns`)
        // A record that arrived late would otherwise stay until that host's next regular run.
        const keeper = workKeeperOf(this.#asked[slot]!.name)
        context.signal(keeper, { kind: 'run', kinds: ['clear'], replyTo: context.replyRef<WorkReply>(0) })
        return false
      }
      this.#minting.push(...reply.ids)
      if (this.#asked[slot]?.name === context.host) this.#ownId = reply.ids[0] ?? 0
    }
    return true
  }

  /** Whether the host owns no class of keys. It may then have records that no owner has. */
  #ownsNothing(host: HostView | undefined): boolean {
    const n = Math.max(...classesIn(this.#classes))
    return !ownersOfAll(this.#view, this.partition, n).some(each => each.name === host?.name)
  }

  /** @returns undefined if the round has ended because an owner has no sound tree */
  #roots(): TreeRoot[] | undefined {
    const hash = classesHash(this.#classes)
    const roots: TreeRoot[] = []
    for (const [slot, reply] of this.#replies.entries()) {
      const root = reply?.kind === 'roots' && reply.classes === hash ? reply.trees.find(tree => tree.n === this.n) : undefined
      const name = this.#asked[slot]?.name
      if (reply?.kind !== 'roots' || root === undefined) {
        this.#stop(`${name} has no tree for these keys`)
        return undefined
      }
      if (reply.corrupt > 0) {
        this.#stop(`${name} has damaged records`)
        return undefined
      }
      roots.push(root)
    }
    return roots
  }
}

function areEqual([first, ...others]: readonly TreeRoot[]): boolean {
  return others.every(({ high, low, keys }) => high === first?.high && low === first.low && keys === first.keys)
}

/** The root that the tree would have without these keys. @param records in the order of the keys; empty if there is none */
function rootWithout(root: TreeRoot, keys: readonly Key[], records: readonly Uint8Array[]): TreeRoot {
  const tree = new MerkleTree(1)
  for (const [at, record] of records.entries()) if (record.length > 0) tree.add(keys[at]!, digestOf(record))
  return { ...root, high: root.high ^ tree.high(0), low: root.low ^ tree.low(0), keys: root.keys - tree.keys }
}
