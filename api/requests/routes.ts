import { isWholeTtl } from '../../actors/coordinator/option-table.ts'
import {
  countsTooNew,
  type DeleteRequest,
  type GetRequest,
  type PutRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import {
  hostsOfAll,
  coordinatorAddressOf,
  dataThreadOf,
  isReachable,
  newlyServing,
  type HostView,
  type RingView,
  wantsRepair
} from '../../actors/ring/ring-view.ts'
import { refTo, threadAddressOf, type Ref, type ThreadAddress } from '../../bus/bus.ts'
import { amountIn, looksLikeCount } from '../../model/count.ts'
import { bucketOf, lockBucket, partitionOf } from '../../model/key.ts'
import { SlowStart } from '../../model/load/slow-start.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { Contacts } from './contacts.ts'
import { isLost } from './retry-policy.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { wireOfAll, wireOfCounts, wireOfSetsAndLocks } from '../../model/wire-version.ts'

/** How long to avoid a coordinator that did not answer: at first, and at most. Doubled with each further failure. */
const penaltyMsMin = 1_000
const penaltyMsMax = 8_000
/** How long a host that is shutting down may still answer requests. */
const lastAnswersMs = 2_000

/**
 * Most requests of one turn that go to the same host when others could take them. Higher: fewer, fuller batches and less CPU
 * per request. Lower: bursts are spread over the hosts.
 */
const togetherMax = 128

/** A coordinator is slow if its answers take this many times as long as those of the key's quickest owner, plus `slowMsMin`. */
const slowFactor = 4
const slowMsMin = 10
/** Further delay that is accepted in the client's own zone. Lower: a short pause there makes values cross zones. */
const zoneAllowanceMs = 25
/** An overdue answer is taken to need this many times as long as it was waited for. */
const overdueFactor = 8
/** A measured delay fades by 1 ms in this time, so a slow coordinator is tried again after at most 4 s. */
const fadeMs = 16
const delayMsMax = 250
/** After this time, a missing answer counts as lost, and no longer as a delay. */
const waitMsMax = 2_000

/** A coordinator is behind if it has twice as many unanswered requests as another owner of the key, plus this many. */
const backlogMin = 16

/** A data thread's coordinator, and what the client remembers of it. */
export class CoordinatorHandle {
  readonly thread: ThreadAddress
  readonly host: string
  readonly to: Ref
  zone: string
  /** Whether the ring shows its host as reachable. */
  reachable: boolean
  /** Whether the ring shows its host as down or gone, rather than merely suspected. */
  isDown: boolean
  /** When the broker last reported that nothing listens there. */
  goneMs = Number.NEGATIVE_INFINITY
  /** Whether the ring shows that its host has had all its data for a while. */
  isSettled: boolean
  /** Whether the ring shows that its host is starting, stopping or bypassed. */
  isAside: boolean
  isBypassed: boolean
  /** Set if its host has joined or started since the first view. */
  start: SlowStart | undefined
  /** Number of the latest flush that carries a message for it. */
  lastFlush = 0
  /** Number of requests in that flush. */
  #together = 0
  /** Number of flushes for it since its last answer. */
  unansweredFlushes = 0
  /** Requests that await its answer. Only the NATS door counts them. */
  backlog = 0
  /**
   * Whether it accepts several questions in one message, according to its replies. A restart may bring back an earlier release.
   */
  takesLists = false
  /** When it was last sent a message that makes the broker report whether it listens. */
  lookedMs = Number.NEGATIVE_INFINITY
  /** Time until which requests avoid it; 0 if it is in good standing. */
  avoidedUntilMs = 0
  #penaltyMs = penaltyMsMin
  /** Whether its thread is about to end. If so, an answer from it does not lift the penalty. */
  #isEnding = false
  /** When a request first found the host down; undefined if the host is not down. */
  #foundDownMs: number | undefined
  /** Running average of the time that its answers took, as of `#timedMs`. */
  #tookMs = 0
  #timedMs = 0
  /** When the first request since its last answer was sent. */
  #askedMs = Number.NEGATIVE_INFINITY

  constructor(host: HostView, partition: number) {
    this.thread = threadAddressOf(host.name, dataThreadOf(host, partition))
    this.host = host.name
    this.zone = host.zone
    this.to = Object.freeze(refTo(coordinatorAddressOf(host, partition)))
    this.reachable = isReachable(host)
    this.isDown = isDown(host)
    this.isSettled = !wantsRepair(host) && !host.isReplaced
    this.isAside = host.isAside === true
    this.isBypassed = host.isBypassed === true
  }

  /** Counts the requests sent to it with that flush. @param requests infinity marks the batch as full */
  leaves(flush: number, requests = 1): void {
    if (flush !== this.lastFlush) {
      this.lastFlush = flush
      this.#together = 0
      this.unansweredFlushes += 1
    }
    this.#together += requests
  }

  /** Whether that flush, or a later one, has a batch for it that is not full. */
  hasRoom(flush: number): boolean {
    return this.lastFlush >= flush && this.#together < togetherMax
  }

  isFull(flush: number): boolean {
    return this.lastFlush >= flush && this.#together >= togetherMax
  }

  /** Avoid it for a while, since it did not answer. Requests that fail together count once. */
  penalise(nowMs: number): void {
    this.takesLists = false
    this.#askedMs = Number.NEGATIVE_INFINITY
    if (this.avoidedUntilMs > nowMs) return
    this.#penaltyMs = this.avoidedUntilMs === 0 ? penaltyMsMin : Math.min(this.#penaltyMs * 2, penaltyMsMax)
    this.avoidedUntilMs = nowMs + this.#penaltyMs
  }

  asked(nowMs: number): void {
    if (nowMs - this.#askedMs >= waitMsMax) this.#askedMs = nowMs
  }

  /** Records how long an answer took, or would take. */
  took(ms: number, nowMs: number): void {
    this.#tookMs = (3 * this.#usualMs(nowMs) + ms) / 4
    this.#timedMs = nowMs
  }

  /** An answer is overdue. Unlike a penalty, this never moves the requests that the first owner decides. */
  foundLate(waitedMs: number, nowMs: number): void {
    this.took(overdueFactor * waitedMs, nowMs)
  }

  /** How long a request can expect to wait. If it has fallen silent, that grows from moment to moment. */
  delayMs(nowMs: number): number {
    const waitMs = nowMs - this.#askedMs
    return Math.max(this.#usualMs(nowMs), waitMs < waitMsMax ? waitMs : 0)
  }

  /** @param slowMs see `slowMsAmong` */
  isQuick(slowMs: number, nowMs: number, backlogMax = Number.POSITIVE_INFINITY): boolean {
    return !this.isAside && this.backlog <= backlogMax && this.delayMs(nowMs) <= slowMs
  }

  #usualMs(nowMs: number): number {
    return Math.max(0, Math.min(this.#tookMs, delayMsMax) - (nowMs - this.#timedMs) / fadeMs)
  }

  answered(): void {
    this.unansweredFlushes = 0
    this.#askedMs = Number.NEGATIVE_INFINITY
    if (!this.#isEnding) this.avoidedUntilMs = 0
  }

  /** Its thread says that it is about to end: avoid it, although it still answers. */
  endsSoon(nowMs: number): void {
    this.penalise(nowMs)
    this.#isEnding = true
  }

  get isInGoodStanding(): boolean {
    return this.reachable && !this.isAside && this.avoidedUntilMs === 0
  }

  /**
   * Whether a request sent at `sentMs` will get no answer. A host that stops cleanly first reports that it is down, then answers
   * its requests in flight.
   */
  hasLost(sentMs: number, nowMs: number): boolean {
    this.#foundDownMs = this.isDown ? (this.#foundDownMs ?? nowMs) : undefined
    const isDownForGood = this.#foundDownMs !== undefined && nowMs - this.#foundDownMs >= lastAnswersMs
    return isDownForGood || isLost(this.goneMs, sentMs, nowMs)
  }

  /** Like `admit`, for a request that any owner could serve. */
  admitShare(nowMs: number): boolean {
    return (this.start?.admit(nowMs) ?? true) && this.admit(nowMs)
  }

  /** Decides whether it gets a request. After its penalty one request tries it; the others avoid it until it has answered. */
  admit(nowMs: number): boolean {
    if (!this.reachable) return false
    if (this.avoidedUntilMs === 0) return true
    if (this.avoidedUntilMs > nowMs) return false
    this.avoidedUntilMs = nowMs + this.#penaltyMs
    this.#isEnding = false
    return true
  }
}

/** The delay above which a peer counts as slow, if others answer in `quickMs`. */
export function slowMsBeside(quickMs: number): number {
  return slowFactor * quickMs + slowMsMin
}

/** The delay above which an owner counts as slow, compared with the others. */
function slowMsAmong(owners: readonly CoordinatorHandle[], nowMs: number): number {
  let leastMs = Number.POSITIVE_INFINITY
  for (const owner of owners) if (owner.isInGoodStanding) leastMs = Math.min(leastMs, owner.delayMs(nowMs))
  return slowMsBeside(leastMs)
}

function backlogMaxAmong(owners: readonly CoordinatorHandle[]): number {
  let least = Number.POSITIVE_INFINITY
  for (const owner of owners) if (owner.isInGoodStanding) least = Math.min(least, owner.backlog)
  return 2 * least + backlogMin
}

function isDown({ state }: HostView): boolean {
  return state === 'down' || state === 'left' || state === 'removed'
}

/** Whether the result depends on the present value. Such writes go to the first owner, which decides between them. */
export function isConditional(
  request:
    | Pick<GetRequest, 'kind'>
    | Pick<PutRequest, 'kind' | 'mode' | 'ifMatch' | 'contentType' | 'value'>
    | Pick<DeleteRequest, 'kind' | 'ifMatch'>
): boolean {
  return (
    request.kind !== 'get' &&
    (request.ifMatch !== '' || (request.kind === 'put' && (request.mode === 'create' || looksLikeCount(request))))
  )
}

/** Where a door runs. */
interface Home {
  /** It is asked first for the partitions that it owns. */
  readonly host: string
  readonly wallMs: () => number
}

/** Chooses the coordinator for a key, according to one view of the ring. Every door routes with it. */
export class Routes {
  readonly view: RingView
  /** The wire version of all hosts, in all datacenters. */
  readonly #wire: number
  readonly #coordinators: Map<ThreadAddress, CoordinatorHandle>
  readonly #byPartition: (readonly CoordinatorHandle[] | undefined)[]
  readonly #preferredHost: string | undefined
  readonly #zone: string | undefined
  readonly #contacts: Contacts | undefined
  readonly #ownThreads: CoordinatorHandle[] = []
  #turn = 0

  /**
   * @param before the routes of an earlier view: what is known of its coordinators is kept
   * @param home undefined for a client outside the hosts
   * @param zone the client's zone, whose owners are preferred
   */
  constructor(view: RingView, before: Routes | undefined, home: Home | undefined, zone?: string) {
    this.#zone = zone
    this.view = view
    this.#wire = wireOfAll(hostsOfAll(view))
    this.#preferredHost = home?.host
    this.#contacts = home && new Contacts(view, home.host, home.wallMs)
    this.#byPartition = new Array<readonly CoordinatorHandle[] | undefined>(view.partitions).fill(undefined)
    this.#coordinators = new Map()
    const started = newlyServing(before?.view, view)
    for (const host of view.hosts) {
      for (let thread = 0; thread < host.threads; thread += 1) {
        const fresh = new CoordinatorHandle(host, thread)
        const known = before?.coordinator(fresh.thread)
        if (known !== undefined) {
          known.zone = fresh.zone
          known.reachable = fresh.reachable
          known.isDown = fresh.isDown
          known.isSettled = fresh.isSettled
          known.isAside = fresh.isAside
          known.isBypassed = fresh.isBypassed
        }
        const handle = known ?? fresh
        if (started.includes(host.name)) handle.start = new SlowStart()
        this.#coordinators.set(fresh.thread, handle)
        if (host.name === home?.host) this.#ownThreads.push(handle)
      }
    }
    if (before === undefined) return
    for (const [thread, known] of before.#coordinators) if (!this.#coordinators.has(thread)) known.isDown = true
  }

  /** @returns a fault if some host would take the write for a plain put, or misread its time to live, or refuse its bucket or its count */
  tooNewFault(put: Pick<PutRequest, 'key' | 'mode' | 'ttlSeconds' | 'contentType' | 'value'>): Fault | undefined {
    if (this.#wire >= wireOfCounts) return undefined
    const { key, mode, ttlSeconds, contentType, value } = put
    if (contentType === mutationType && amountIn(value) !== undefined) return countsTooNew
    if (this.#wire >= wireOfSetsAndLocks) return undefined
    const ttl = isWholeTtl(ttlSeconds) ? undefined : 'a fractional ttl or ttl=keep'
    const what = bucketOf(key) === lockBucket ? 'locks' : mode === 'set' || mode === 'touch' ? `the ${mode} operation` : ttl
    if (what === undefined) return undefined
    return fault('bad_request', `some hosts run a release that does not support ${what}: upgrade all hosts first`, {
      outcome: 'refused'
    })
  }

  coordinator(thread: ThreadAddress): CoordinatorHandle | undefined {
    return this.#coordinators.get(thread)
  }

  /** Names of the hosts to ask last, for work that any host can do: those with a thread that is aside, avoided or slow. */
  slowHosts(nowMs: number): Set<string> {
    const all = [...this.#coordinators.values()]
    const slowMs = slowMsAmong(all, nowMs)
    const slow = new Set<string>()
    for (const each of all) {
      // The preferred host gets most writes, so its delay includes flushes that the others' delays lack.
      const limitMs = each.host === this.#preferredHost ? Math.max(slowMs, delayMsMax / 2) : slowMs
      if (each.avoidedUntilMs > nowMs || !each.isQuick(limitMs, nowMs)) slow.add(each.host)
    }
    return slow
  }

  /** Another actor of a data thread has not answered in time: see `CoordinatorHandle.foundLate`. */
  foundLate(thread: ThreadAddress, waitedMs: number, nowMs: number): void {
    this.#coordinators.get(thread)?.foundLate(waitedMs, nowMs)
  }

  /**
   * @param position of the key in the ring
   * @param inOrder true: pick the first owner that can be asked; false: a door prefers its contact, or else the owners take turns
   * @param failed the coordinator that failed this request: asked again only if there is no other
   * @param flush number of the next flush: hosts that get a batch with it are preferred
   * @returns an owner in good standing that is not slow; else any reachable owner, then any reachable host; undefined if there is none
   */
  pick(
    position: number,
    nowMs: number,
    inOrder: boolean,
    failed: CoordinatorHandle | undefined,
    flush = Number.POSITIVE_INFINITY
  ): CoordinatorHandle | undefined {
    const owners = this.#ownersAt(position)
    const count = owners.length
    let turn = 0
    let slowMs = Number.POSITIVE_INFINITY
    let backlogMax = Number.POSITIVE_INFINITY
    if (!inOrder) {
      if (this.#preferredHost !== undefined) {
        for (const owner of owners)
          if (owner.host === this.#preferredHost && owner !== failed && !owner.isBypassed && owner.admit(nowMs)) return owner
      }
      slowMs = slowMsAmong(owners, nowMs)
      const near = this.#ownerInZone(owners, Number.isFinite(flush) ? flush : 0, slowMs, nowMs, failed)
      if (near !== undefined) return near
      backlogMax = backlogMaxAmong(owners)
      const contact = this.#contactAt(position, slowMs, backlogMax, nowMs, failed)
      if (contact?.hasRoom(flush) === true && contact.admitShare(nowMs)) return contact
      for (const owner of owners)
        if (owner.hasRoom(flush) && owner !== failed && owner.isQuick(slowMs, nowMs, backlogMax) && owner.admitShare(nowMs))
          return owner
      if (contact?.isFull(flush) === false && contact.admitShare(nowMs)) return contact
      this.#turn = (this.#turn + 1) & 0xffff
      turn = this.#turn
    }
    for (let step = 0; step < count; step += 1) {
      const owner = owners[(turn + step) % count]!
      if (
        owner !== failed &&
        owner.isQuick(slowMs, nowMs, backlogMax) &&
        (inOrder ? owner.admit(nowMs) : owner.admitShare(nowMs))
      )
        return owner
    }
    // A slow owner is better than a new one that has had its share.
    for (let step = 0; step < 2 * count; step += 1) {
      const owner = owners[(turn + step) % count]!
      if (owner !== failed && owner.isInGoodStanding && (step >= count || owner.start?.isOver(nowMs) !== false)) return owner
    }
    for (const owner of owners) if (owner !== failed && owner.admit(nowMs)) return owner
    for (const owner of owners) if (owner !== failed && owner.reachable) return owner
    const last =
      this.#anyOther(partitionOf(position, this.view.partitions), owners, failed) ??
      (failed?.reachable === true ? failed : undefined)
    // A host that stops shows as down, but still serves its own doors.
    return last ?? owners.find(owner => owner.host === this.#preferredHost)
  }

  /**
   * Owners for a get that the client coordinates itself. One in the client's zone comes first, since the first sends the value.
   * Then come those that are asked anyway; the others take turns, and slow or new ones come last.
   * @param flush number of the next flush
   * @param sinceFlush owners that got a batch with this flush or later are preferred next
   * @returns `count` owners; undefined if fewer are in good standing, or one has only just come back
   */
  owners(position: number, count: number, flush: number, sinceFlush: number, nowMs: number): CoordinatorHandle[] | undefined {
    const owners = this.#ownersAt(position)
    for (const owner of owners) if (!owner.isSettled) return undefined
    const chosen: CoordinatorHandle[] = []
    const slowMs = slowMsAmong(owners, nowMs)
    const near = this.#ownerInZone(owners, sinceFlush, slowMs, nowMs, undefined)
    if (near !== undefined && chosen.push(near) === count) return chosen
    for (let rank = 0; rank < 4; rank += 1)
      for (let step = 0; step < owners.length; step += 1) {
        const owner = owners[(sinceFlush + step) % owners.length]!
        const ownRank = !owner.isQuick(slowMs, nowMs) ? 3 : owner.hasRoom(flush) ? 0 : owner.hasRoom(sinceFlush) ? 1 : 2
        if (ownRank > rank || !owner.isInGoodStanding || chosen.includes(owner)) continue
        if ((rank === 3 || owner.admitShare(nowMs)) && chosen.push(owner) === count) return chosen
      }
    return undefined
  }

  /** One more owner in good standing; undefined: there is none. */
  anotherOwner(position: number, asked: readonly CoordinatorHandle[]): CoordinatorHandle | undefined {
    const owners = this.#ownersAt(position)
    return owners.find(owner => owner.isInGoodStanding && !asked.includes(owner))
  }

  /**
   * The door's contact, unless it is slow or behind. The other owners get no requests from here, and so look idle however busy they
   * are. So a contact that still answers may be a full batch further behind, and its delay is also compared with that of the
   * door's own host.
   */
  #contactAt(
    position: number,
    slowMs: number,
    backlogMax: number,
    nowMs: number,
    failed: CoordinatorHandle | undefined
  ): CoordinatorHandle | undefined {
    const partition = partitionOf(position, this.view.partitions)
    const place = this.#contacts?.placeIn(partition)
    const contact = place === undefined ? undefined : this.#ownersAt(position)[place]
    if (contact === undefined || contact === failed) return undefined
    const own = this.#ownThreads[partition % this.#ownThreads.length]
    const limitMs = own?.isInGoodStanding === true ? Math.max(slowMs, slowMsBeside(own.delayMs(nowMs))) : slowMs
    const allowance = contact.unansweredFlushes > backlogMin ? 0 : togetherMax
    return contact.isQuick(limitMs, nowMs, backlogMax + allowance) ? contact : undefined
  }

  /** An owner in the client's zone that takes a request and is not slow. @param turn chooses among several */
  #ownerInZone(
    owners: readonly CoordinatorHandle[],
    turn: number,
    slowMs: number,
    nowMs: number,
    failed: CoordinatorHandle | undefined
  ): CoordinatorHandle | undefined {
    if (this.#zone === undefined) return undefined
    for (let step = 0; step < owners.length; step += 1) {
      const owner = owners[(turn + step) % owners.length]!
      if (owner.zone !== this.#zone || owner === failed || !owner.isInGoodStanding) continue
      if (owner.isQuick(slowMs + zoneAllowanceMs, nowMs) && owner.admitShare(nowMs)) return owner
    }
    return undefined
  }

  /** A host that does not own the partition forwards the request. */
  #anyOther(
    partition: number,
    owners: readonly CoordinatorHandle[],
    failed: CoordinatorHandle | undefined
  ): CoordinatorHandle | undefined {
    const { hosts } = this.view
    for (let step = 0; step < hosts.length; step += 1) {
      const other = this.#coordinatorOf(hosts[(this.#turn + step) % hosts.length]!, partition)
      if (other !== failed && other.reachable && !owners.includes(other)) return other
    }
    return undefined
  }

  #ownersAt(position: number): readonly CoordinatorHandle[] {
    const partition = partitionOf(position, this.view.partitions)
    return this.#byPartition[partition] ?? this.#learn(partition)
  }

  #learn(partition: number): readonly CoordinatorHandle[] {
    const owners: CoordinatorHandle[] = []
    for (const index of this.view.owners[partition] ?? []) {
      const host = this.view.hosts[index]
      if (host !== undefined) owners.push(this.#coordinatorOf(host, partition))
    }
    this.#byPartition[partition] = owners
    return owners
  }

  #coordinatorOf(host: HostView, partition: number): CoordinatorHandle {
    return this.#coordinators.get(threadAddressOf(host.name, dataThreadOf(host, partition)))!
  }
}
