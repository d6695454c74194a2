import { addressOf, type Message, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type FloorWitness, liftsOverUnsettled, provenFloor, unsettledIn } from '../../../model/deletes/floor.ts'
import type { Obstacle } from '../../../model/deletes/hold.ts'
import type { Key } from '../../../model/key.ts'
import { MerkleTree } from '../../../model/repair/merkle-tree.ts'
import { probeKeyOf } from '../../../model/probe-key.ts'
import { joinPurges, type Purges, purgesUnder } from '../../../model/deletes/purges.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import { counterOf, descends, join, type VersionVector } from '../../../model/versions/version-vector.ts'
import { wireOfAll, wireOfErasure, wireOfFloorReports } from '../../../model/wire-version.ts'
import { reached } from '../../../model/rare-branches.ts'
import type { Context } from '../../../runtime/actor.ts'
import { type FloorAgentMessage, floorAgentName } from './floor-agent-protocol.ts'
import { classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { epochOfAll, ownersOfAll } from '../../ring/floor-owners.ts'
import { takesPart } from '../../ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, type RingView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import { obstaclesIn } from '../../vnode/deletes/floor-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type Request, type Silence, type Steps, Task, type Waiter } from '../waiter.ts'
import { workKeeperOf, type WorkReply } from '../work/work-protocol.ts'
import type { TreeRoot } from '../../vnode/repair/merkle-protocol.ts'

type Phase = 'inherit' | 'before' | 'guard' | 'prepare' | 'roots' | 'snapshot' | 'compare' | 'raise' | 'sweep' | 'flush'
type Prepared = Extract<VnodeReply, { kind: 'floor-prepared' }>
type RoundContext = Context<never, SystemResources>

/** What a round is about, with the ring and the classes as they are when it starts. */
export interface RoundSubject {
  readonly partition: number
  readonly n: number
  readonly view: RingView
  readonly classes: KeyClasses
  /** The vnode ids of a check; undefined in a round for a floor. */
  readonly checked: readonly number[] | undefined
  /** Whether the round is part of a renewal. The new floor then includes those that any owner keeps for any class. */
  readonly renews: boolean
  /** If the class has no tombstones and there is no floor to renew, the round has nothing to do. */
  readonly hasTombstones: boolean
}

/** The outcome of a round. */
export interface RoundEnd {
  /** Why the round failed; '' if it completed. */
  readonly why: string
  /** The same as data; undefined if it completed. */
  readonly obstacle: Obstacle | undefined
  /** Whether all owners keep the floor of this round. */
  readonly isProved: boolean
  readonly purged: number
}

/** Shows that the owners are equal, except for writes in flight. */
interface EqualOwners {
  readonly roots: readonly TreeRoot[]
  /** The ids of those writes, each followed by a counter: see `unsettledIn`. */
  readonly unsettled: readonly number[]
}

const usualTerms = { budgetMs: 10_000, withinMs: 15_000 }
const sweepTerms = { budgetMs: 60_000, withinMs: 60_000 }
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
type Stop = readonly [Obstacle, why: string]
const differ: Stop = [{ cause: 'replicas_differ' }, 'the owners differ until an exchange or a write in flight completes']
const overdue = 'no answer in time'
const unexpected: Stop = [{ cause: 'refused', detail: 'unexpected reply' }, 'unexpected reply']

/**
 * One attempt to prove a floor for one class of keys in one partition, and to purge what it covers.
 *
 *     inherit   only in a renewal, the owners of all classes: report their floors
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
  readonly subject: RoundSubject
  readonly #context: RoundContext
  readonly #owners: readonly HostView[]
  readonly #task: Task<VnodeReply, Stop>
  #phase: Phase = 'before'
  /** The context of the probe that a check writes. It lacks an id that has lost a write. */
  #seenByProbe: VersionVector = []
  #isProved = false
  #purged = 0

  constructor(subject: RoundSubject, waiter: Waiter<VnodeReply>, context: RoundContext) {
    this.subject = subject
    this.#context = context
    this.#owners = ownersOfAll(subject.view, subject.partition, subject.n)
    this.#task = new Task(waiter)
  }

  get phase(): Phase {
    return this.#phase
  }

  /** @param ended called once, in a later turn */
  start(ended: (end: RoundEnd) => void): void {
    const { checked } = this.subject
    this.#task.run(checked === undefined ? this.#stepsOfFloor() : this.#stepsOfCheck(checked), stop =>
      ended({
        why: stop === undefined ? '' : `${this.#phase}: ${stop[1]}`,
        obstacle: stop?.[0],
        isProved: this.#isProved,
        purged: this.#purged
      })
    )
  }

  /** Ends the round because a host is silent, or because the ring has changed. */
  abandon(cause: 'no_answer' | 'ring_changing', why: string): void {
    const { missing } = this.#task
    const host = cause === 'no_answer' ? missing[0] : undefined
    this.#task.abandon([{ cause, host }, missing.length === 0 ? why : `${why}: ${missing.join(', ')}`])
  }

  *#stepsOfFloor(): Steps {
    const inherited = this.subject.renews ? yield* this.#inherit() : []
    if (inherited.length === 0 && !this.subject.hasTombstones) return
    const before = yield* this.#readRoots('before')
    const { minting } = yield* this.#guard()
    const prepared = yield* this.#prepare(before, minting, inherited)
    const { roots, unsettled } = yield* this.#compareOwners()
    const witnesses = prepared.map(
      ({ floor }, at): FloorWitness => ({ floor, seen: roots[at]!.seen, seenBefore: before[at]!.seen })
    )
    assert(witnesses.length === this.#owners.length && areEqual(roots), 'a floor is proved by all owners, with equal roots')
    const floor = join(provenFloor(witnesses, [...minting, ...unsettled]), inherited)
    if (prepared.some(kept => liftsOverUnsettled(floor, kept.floor, unsettled))) this.#task.stop(differ)
    yield* this.#raise(floor, prepared)
    this.#isProved = true
    this.#purged = yield* this.#sweep(floor)
  }

  *#stepsOfCheck(checked: readonly number[]): Steps {
    const { minting, ownId } = yield* this.#guard()
    const { unsettled } = yield* this.#compareOwners()
    if ([...minting, ...unsettled].some((id, at) => at % 2 === 0 && checked.includes(id))) this.#task.stop(differ)
    yield* this.#flush()
    if (counterOf(this.#seenByProbe, ownId) === 0)
      this.#task.stop(refusalBy(this.#context.host, 'it lost a write during the check'))
  }

  /** The leader may have no floor although others do, for example if its datacenter is new or has lost its disks. */
  *#inherit(): Steps<VersionVector> {
    const owners = this.#ownersOfAnyClass().filter(
      host => host.name === this.#context.host || wireOfAll([host]) >= wireOfFloorReports
    )
    const replies = yield* this.#ask('inherit', owners, replyTo => ({ kind: 'read-floors', replyTo }))
    if (!replies.every(reply => reply.kind === 'floors')) return this.#task.stop(unexpected)
    return replies.reduce<VersionVector>((all, { joined }) => join(all, joined), [])
  }

  *#readRoots(phase: 'before' | 'roots'): Steps<TreeRoot[]> {
    const { n, classes } = this.subject
    const replies = yield* this.#ask(phase, this.#owners, replyTo => ({ kind: 'roots', classes, replyTo }))
    const hash = classesHash(classes)
    const roots: TreeRoot[] = []
    for (const [at, reply] of replies.entries()) {
      const { name } = this.#owners[at]!
      const root = reply.kind === 'roots' && reply.classes === hash ? reply.trees.find(tree => tree.n === n) : undefined
      if (reply.kind !== 'roots' || root === undefined)
        return this.#task.stop(refusalBy(name, 'it has no Merkle tree for the partition'))
      if (reply.corrupt > 0) return this.#task.stop([{ cause: 'damage', host: name }, `${name} has damaged records`])
      roots.push(root)
    }
    return roots
  }

  /** @returns the ids that mint, each followed by its counter, and the id of this host */
  *#guard(): Steps<{ readonly minting: readonly number[]; readonly ownId: number }> {
    const { partition, n, view, classes } = this.subject
    const context = this.#context
    // A spare holds no write that counts, so one that is off is left out. One that runs reports its ids, and evicts its strays.
    const hosts = hostsOfAll(view).filter(host => takesPart(host) || isReachable(host))
    const purged = { n, classes: classesHash(classes) }
    const agentOf = ({ name }: HostView) => refTo<FloorAgentMessage>(addressOf(threadAddressOf(name, 'system'), floorAgentName))
    const question = { kind: 'ask-guard', epoch: epochOfAll(view), partition, purged } as const
    const replies = yield* this.#askHosts('guard', hosts, agentOf, replyTo => ({ replyTo, ...question }), usualTerms)
    const minting: number[] = []
    let ownId = 0
    for (const [at, reply] of replies.entries()) {
      const { name } = hosts[at]!
      if (reply.kind !== 'floor-guarded') return this.#task.stop(unexpected)
      // A floor covers all buckets of its class, so a restore of any bucket stops it.
      const [obstacle] = obstaclesIn(reply, name)
      if (obstacle !== undefined) return this.#task.stop([obstacle, transitText(obstacle, name)])
      if (reply.hasStrays === true || (reply.records && this.#ownsNothing(name))) {
        // A record that arrived late would otherwise stay until that host's next regular run.
        context.signal(workKeeperOf(name), { kind: 'run', kinds: ['clear'], replyTo: context.replyRef<WorkReply>(0) })
        return this.#task.stop([
          { cause: 'strays', host: name },
          `${name} still has records of the partition that it no longer owns`
        ])
      }
      minting.push(...reply.ids)
      if (name === context.host) ownId = reply.ids[0] ?? 0
    }
    return { minting, ownId }
  }

  /** Whether the host owns no class of keys. It may then have records that no owner has. */
  #ownsNothing(host: string): boolean {
    return !this.#ownersOfAnyClass().some(({ name }) => name === host)
  }

  #ownersOfAnyClass(): readonly HostView[] {
    const { partition, view, classes } = this.subject
    return ownersOfAll(view, partition, Math.max(...classesIn(classes)))
  }

  *#prepare(before: readonly TreeRoot[], minting: readonly number[], inherited: VersionVector): Steps<readonly Prepared[]> {
    const { n } = this.subject
    // A client's context may have any counter, so only `minting` keeps the bound below the dots that are still to come.
    const bound = provenFloor(
      before.map(({ seen }) => ({ floor: inherited, seen, seenBefore: seen })),
      minting
    )
    const replies = yield* this.#ask('prepare', this.#owners, replyTo => ({ kind: 'prepare-floor', n, bound, replyTo }))
    return replies.every(reply => reply.kind === 'floor-prepared') ? replies : this.#task.stop(unexpected)
  }

  *#compareOwners(): Steps<EqualOwners> {
    const roots = yield* this.#readRoots('roots')
    if (areEqual(roots)) return { roots, unsettled: [] }
    if (wireOfAll(this.#owners) < wireOfErasure) return this.#task.stop(differ)
    return yield* this.#compareSnapshots()
  }

  /** Compares snapshots without the keys whose writes may have been in flight. What is unsettled in those keys limits the floor. */
  *#compareSnapshots(): Steps<EqualOwners> {
    const { n, classes, checked } = this.subject
    const changes = yield* this.#ask('snapshot', this.#owners, replyTo => ({ kind: 'snapshot', n, classes, replyTo }))
    const keys = [...new Set(changes.flatMap(reply => (reply.kind === 'changed' ? reply.keys : [])))]
    const snapshots = yield* this.#ask('compare', this.#owners, replyTo => ({ kind: 'read-snapshot', n, keys, replyTo }))
    if (!snapshots.every(reply => reply.kind === 'snapshot-read')) return this.#task.stop(unexpected)
    const roots = snapshots.map(({ root, records }) => rootWithout(root, keys, records))
    if (!areEqual(roots)) {
      if (checked !== undefined) this.#askForExchanges()
      return this.#task.stop(differ)
    }
    const unsettled = keys.flatMap((_, at) => unsettledIn(snapshots.map(({ records }) => decodeSiblingsOrEmpty(records[at]!))))
    if (unsettled.length > 0) reached('a write in flight lowers a floor')
    return { roots, unsettled }
  }

  /** A host in a crash loop may never live to its usual exchanges. Each of its checks would then find the same difference. */
  #askForExchanges(): void {
    for (const leader of this.#owners)
      for (const { uid, dc, name } of this.#owners)
        if (leader.uid < uid && leader.dc === dc)
          this.#context.signal(workKeeperOf(leader.name), { kind: 'owners-differ', host: name })
  }

  /** Has all owners keep the floor, unless they do already. */
  *#raise(floor: VersionVector, prepared: readonly Prepared[]): Steps {
    const { n, classes } = this.subject
    assert(
      prepared.every(kept => descends(floor, kept.floor)),
      'a new floor covers those of all owners'
    )
    // A floor that was proved for other buckets may not cover all of this class.
    const hasOtherClasses = prepared.some(kept => kept.classes !== undefined && kept.classes !== classesHash(classes))
    if (!hasOtherClasses && prepared.every(kept => descends(kept.floor, floor))) return
    const purges = prepared.reduce<Purges>((all, kept) => joinPurges(all, purgesUnder(kept.floor, kept.purges)), [])
    yield* this.#ask('raise', this.#owners, (replyTo, at) => {
      const { token } = prepared[at]!
      return { kind: 'raise-floor', n, classes, token, floor, purges, replyTo }
    })
  }

  /** @returns the number of tombstones that the owners have purged */
  *#sweep(floor: VersionVector): Steps<number> {
    const { n } = this.subject
    const replies = yield* this.#ask('sweep', this.#owners, replyTo => ({ kind: 'sweep', n, floor, replyTo }), sweepTerms)
    return replies.reduce((sum, reply) => sum + (reply.kind === 'swept' ? reply.purged : 0), 0)
  }

  *#flush(): Steps {
    const { partition, view } = this.subject
    const self = view.hosts.filter(({ name }) => name === this.#context.host)
    yield* this.#ask('flush', self, replyTo => ({ key: probeKeyOf('put', partition, view.partitions), replyTo, ...flushedProbe }))
  }

  /** Enters a phase, and asks the partition's vnode on each host. */
  #ask(
    phase: Phase,
    hosts: readonly HostView[],
    message: (replyTo: Ref<VnodeReply>, at: number) => VnodeMessage,
    terms = usualTerms
  ): Steps<VnodeReply[]> {
    const vnodeOf = (host: HostView): Ref<VnodeMessage> => refTo(vnodeAddressOf(host, this.subject.partition))
    return this.#askHosts(phase, hosts, vnodeOf, message, terms)
  }

  /** The round goes on only if every host has replied, and none has refused. */
  *#askHosts<M extends Message>(
    phase: Phase,
    hosts: readonly HostView[],
    actorOf: (host: HostView) => Ref<M>,
    message: (replyTo: Ref<VnodeReply>, at: number) => M,
    terms: typeof usualTerms
  ): Steps<VnodeReply[]> {
    this.#phase = phase
    if (hosts.length === 0) {
      // Silence is no agreement.
      yield* this.#task.pause(terms.withinMs)
      this.#task.stop([{ cause: 'no_answer' }, overdue])
    }
    const onSilence = (reason: Silence): void =>
      this.abandon('no_answer', reason === 'overdue' ? overdue : `not reached (${reason})`)
    const requests = hosts.map(
      (host, at): Request<M, VnodeReply> => ({
        to: actorOf(host),
        message: replyTo => message(replyTo, at),
        onReply: reply => {
          if (reply.kind === 'failed') this.#task.abandon(refusalBy(host.name, reply.fault.detail))
          else if (reply.kind === 'minted') this.#seenByProbe = reply.context.vector
        },
        onSilence
      })
    )
    const replies = yield* this.#task.askEach(requests, terms)
    assert(
      replies.every(reply => reply !== undefined),
      'a round goes on only with the replies of all hosts'
    )
    return replies
  }
}

function refusalBy(host: string, detail: string): Stop {
  return [{ cause: 'refused', host, detail }, `${host}: ${detail}`]
}

function transitText({ cause }: Obstacle, host: string): string {
  if (cause === 'restore')
    return `a restore is open on ${host}: continue it with carillon restore DIR, or abandon it with --close`
  if (cause === 'datacenter_behind') return `${host} has writes of the partition that another datacenter lacks`
  return `${host} has hints for the partition that are not delivered yet`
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
