import { isLost, sourcesOf } from '../../actors/ring/gained-partitions.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import { hostNamed, type HostView, type RingView } from '../../actors/ring/ring-view.ts'
import { votingOf } from '../../actors/vnode/shared/replica-reader.ts'
import { hostOf, threadOf } from '../../bus/bus.ts'
import { arrivalOf } from '../../model/moves/ring-change.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'

/** A host with the ring that it uses. */
interface Voter {
  readonly self: HostView
  readonly view: RingView
  readonly voting: string
  readonly present: string
  /** All that its votes depend on. */
  readonly terms: string
}

/** The uids of the hosts that hold a value. */
type Holders = readonly number[]

/**
 * Checks each ring that a host begins to use, without clients:
 *
 * - I46: any quorum that could win a vote has an owner with each value that an earlier quorum could have chosen. The watch assumes
 *   that every possible vote takes place, whatever links are cut, and follows the values through the transfers.
 * - I18: the ring was prepared: each of its owners has fetched its data for it, or was lost by then.
 * - I16: no host that was gone is a member again.
 */
export class RingWatch {
  /** A further check of each view that a host gets. @returns how it breaks I10, if it does */
  checkReads: ((self: HostView, view: RingView) => string | undefined) | undefined
  readonly #cluster: SimulatedCluster
  readonly #report: (invariant: string, text: string) => void
  readonly #voters = new Map<string, Voter>()
  /** For each datacenter and partition, the holders of each value that may have been chosen. */
  readonly #values = new Map<string, readonly Holders[]>()
  /** For each ring, the uids of the hosts that are ready for it. */
  readonly #ready = new Map<string, Set<number>>()
  /** For each host and arrival, the ring that the host has been asked to fetch for. */
  readonly #futures = new Map<string, string>()
  /** The transfer that each host has reported last. It repeats that report without fetching again. */
  readonly #arrivals = new Map<string, string>()
  /** Pairs of a host's uid and that of a member which it has seen go. */
  readonly #gone = new Set<string>()
  readonly #lost = new Set<number>()
  readonly #names = new Map<number, string>()
  #isOver = false

  /** @param report gets the first violation */
  constructor(cluster: SimulatedCluster, report: (invariant: string, text: string) => void) {
    this.#cluster = cluster
    this.#report = (invariant, text) => {
      if (!this.#isOver) report(invariant, text)
      this.end()
    }
  }

  /** The host's disk is lost, or an operator has given it up. A value need not survive the loss of most of its owners. */
  lose(uid: number): void {
    this.#lost.add(uid)
  }

  /**
   * The host's disk is put back. Its next ring lacks the members that came later, although they have not gone, and has those that
   * went later, although they have not returned. The other hosts still have to keep those out.
   */
  putBack(name: string): void {
    this.#voters.delete(name)
    const { uid } = this.#cluster.machine(name)
    for (const pair of this.#gone) if (pair.startsWith(`${uid} `)) this.#gone.delete(pair)
  }

  /** Checks no further ring, as when an operator has accepted a loss. */
  end(): void {
    this.#isOver = true
  }

  /** The ring of a host, if it runs and has one. */
  viewAt(name: string): RingView | undefined {
    const voter = this.#voters.get(name)
    return voter !== undefined && this.#runs(voter) ? voter.view : undefined
  }

  /** Call with each message of the cluster. */
  see({ to, message }: SeenMessage): void {
    if (message.kind === 'arrived' && 'epoch' in message) this.#arrived(hostOf(threadOf(to.address)), String(message.epoch))
    else if (message.kind === 'ring' && to.address.endsWith('.transfer-agent'))
      this.#uses(hostOf(threadOf(to.address)), (message as RingNews).view)
  }

  #runs({ self }: Voter): boolean {
    const machine = this.#cluster.machine(self.name)
    return machine.isRunning && machine.uid === self.uid
  }

  #uses(name: string, view: RingView): void {
    const self = hostNamed(view, name)
    const before = this.#voters.get(name)
    if (self?.uid !== this.#cluster.machine(name).uid) return void this.#voters.delete(name)
    const isSame = before?.view.owners === view.owners
    const [voting, present] = [votingOf(view), isSame ? before.present : ringText(view, view.owners)]
    const voter = { self, view, voting, present, terms: `${self.incarnation} ${voting} ${view.barred}` }
    this.#voters.set(name, voter)
    this.#names.set(self.uid, name)
    const attempt = `${name} ${arrivalOf(view.epoch, view.moving)}`
    if (view.moving !== 0 && !this.#futures.has(attempt)) this.#futures.set(attempt, ringText(view, view.future))
    if (this.#isOver) return
    const staleRead = this.checkReads?.(self, view)
    if (staleRead !== undefined) this.#report('I10', staleRead)
    if (isSame && before.terms === voter.terms) return
    this.#checkMembers(before?.self.uid === self.uid ? before.view.hosts : [], voter)
    this.#checkPrepared(voter)
    const peers = [...this.#voters.values()].filter(each => each.voting === voting && this.#runs(each))
    for (const peer of peers) this.#vote(peer, peers)
  }

  #checkMembers(before: readonly HostView[], { self, view }: Voter): void {
    for (const { uid } of before) if (view.hosts.every(host => host.uid !== uid)) this.#gone.add(`${self.uid} ${uid}`)
    const back = view.hosts.find(({ uid }) => this.#gone.has(`${self.uid} ${uid}`))
    if (back !== undefined) this.#report('I16', `${back.name} was removed, but is a member again at ${self.name}`)
  }

  #checkPrepared({ self, view, present }: Voter): void {
    const owners = [...new Set(view.owners.flat())].map(index => view.hosts[index]!)
    // The first ring needs no data.
    if (this.#ready.size === 0) this.#ready.set(present, new Set(owners.map(({ uid }) => uid)))
    const unready = owners.filter(({ uid }) => this.#ready.get(present)?.has(uid) !== true)
    if (unready.length > 0)
      this.#report('I18', `${self.name} uses a ring of ${namesOf(owners)}, for which ${namesOf(unready)} never fetched the data`)
  }

  /** Lets the host win each vote that it could. @param peers the hosts that vote by the same ring */
  #vote({ self, view }: Voter, peers: readonly Voter[]): void {
    const willing = peers.filter(peer => peer.self === self || peer.view.barred?.includes(self.name) !== true)
    for (let partition = 0; partition < view.partitions; partition++) {
      const [present, future] = [uidsOf(view, view.owners[partition]), uidsOf(view, view.future[partition])]
      if (!present.includes(self.uid)) continue
      const asked = willing.map(peer => peer.self.uid).filter(uid => present.includes(uid) || future.includes(uid))
      for (const quorum of subsetsOf(asked))
        if (quorum.includes(self.uid) && isMajority(quorum, present) && isMajority(quorum, future))
          this.#choose(self, partition, quorum, present)
    }
  }

  #choose(self: HostView, partition: number, quorum: Holders, owners: Holders): void {
    const key = `${self.dc} ${partition}`
    const values = this.#values.get(key) ?? []
    const isRead = (uid: number): boolean => quorum.includes(uid) && owners.includes(uid)
    const missed = values.find(holders => !holders.some(isRead) && holders.some(uid => !this.#lost.has(uid)))
    if (missed !== undefined) {
      const [voters, holders] = [quorum, missed].map(uids => uids.map(uid => this.#names.get(uid)).join(', '))
      this.#report('I46', `${self.name} can win a vote in partition ${partition} with ${voters}, and miss a value on ${holders}`)
    }
    const isKnown = values.some(holders => holders.length === quorum.length && holders.every(uid => quorum.includes(uid)))
    if (!isKnown) this.#values.set(key, [...values, quorum])
  }

  /** The host has fetched what it gains, and so holds each value of its sources. */
  #arrived(name: string, arrival: string): void {
    const voter = this.#voters.get(name)
    if (voter === undefined) return
    const { self, view } = voter
    const ring = ringText(view, view.future)
    // While a host may not begin another transfer, its earlier one goes on. That counts if the future ring is still the same.
    const isPresent = arrival === arrivalOf(view.epoch, view.moving)
    if (!isPresent && this.#futures.get(`${name} ${arrival}`) !== ring) return
    const transfer = `${self.incarnation} ${arrival}`
    if (this.#arrivals.get(name) === transfer) return
    this.#arrivals.set(name, transfer)
    const ready = [self, ...view.hosts.filter(isLost)].map(({ uid }) => uid)
    this.#ready.set(ring, new Set([...(this.#ready.get(ring) ?? []), ...ready]))
    for (let partition = 0; partition < view.partitions; partition++) {
      const sources = sourcesOf(view, partition, view.hosts.indexOf(self), view.replicas)
      const isFetched = (holders: Holders): boolean =>
        !holders.includes(self.uid) && sources.some(({ uid }) => holders.includes(uid))
      const key = `${self.dc} ${partition}`
      const owners = uidsOf(view, view.owners[partition])
      const isLostWithMost = (holders: Holders): boolean =>
        isMajority([...this.#lost], owners) && holders.every(uid => this.#lost.has(uid) || !owners.includes(uid))
      const kept = this.#values.get(key)?.filter(holders => !isLostWithMost(holders)) ?? []
      this.#values.set(
        key,
        kept.map(holders => (isFetched(holders) ? [...holders, self.uid] : holders))
      )
    }
  }
}

export function uidsOf({ hosts }: RingView, indices: readonly number[] = []): Holders {
  return indices.map(index => hosts[index]!.uid)
}

function ringText(view: RingView, ring: RingView['owners']): string {
  return ring.map(indices => uidsOf(view, indices).join()).join(' ')
}

export function namesOf(hosts: readonly HostView[]): string {
  return hosts
    .map(({ name }) => name)
    .sort()
    .join(', ')
}

/** True also if there are no owners, as in the future ring while nothing changes. */
export function isMajority(voters: Holders, owners: Holders): boolean {
  return owners.length === 0 || owners.filter(uid => voters.includes(uid)).length >= quorumOf(owners.length)
}

export function subsetsOf<Item>(items: readonly Item[]): Item[][] {
  return items.reduce<Item[][]>((subsets, item) => [...subsets, ...subsets.map(subset => [...subset, item])], [[]])
}
