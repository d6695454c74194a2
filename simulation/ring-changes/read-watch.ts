import { isLost } from '../../actors/ring/gained-partitions.ts'
import { hostNamed, type HostView, type RingView } from '../../actors/ring/ring-view.ts'
import { hasAllData } from '../../actors/vnode/shared/replica-reader.ts'
import { isMajority, namesOf, subsetsOf, uidsOf } from '../checks/ring-watch.ts'
import type { RingCluster } from './ring-cluster.ts'

/** A running host with the ring that it uses. */
interface Server {
  readonly self: HostView
  readonly view: RingView
}

/**
 * Checks plain reads without clients (I10). Unlike votes, they are answered whichever ring the sender uses.
 *
 * - Each quorum of owners that a host would accept for a read meets each that any host would accept for a write at that moment,
 *   whatever links are cut.
 * - A host stops answering reads before it gives up its place. That protects readers that do without the future owners.
 */
export class ReadWatch {
  readonly #cluster: RingCluster
  /** Uids of the hosts that have stopped answering reads while they were owners, or were taken for dead and so not asked to. */
  readonly #mayGo = new Set<number>()
  /** For each host, all that its part in quorums depended on at the last check. */
  readonly #terms = new Map<number, string>()

  constructor(cluster: RingCluster) {
    this.#cluster = cluster
  }

  /** Call with each view that a host gets. @returns how a read can miss a write; undefined if it cannot */
  check(self: HostView, view: RingView): string | undefined {
    return this.#checkClosing(self, view) ?? this.#checkQuorums(self, view)
  }

  #checkClosing(self: HostView, view: RingView): string | undefined {
    for (const { uid } of view.hosts.filter(isLost)) this.#mayGo.add(uid)
    if (!hasAllData(view, self) && uidsOf(view, view.owners.flat()).includes(self.uid)) this.#mayGo.add(self.uid)
    const open = view.hosts.find(({ uid, standing }) => standing === 'drained' && !this.#mayGo.has(uid))
    return open && `${self.name} uses a ring without ${open.name}, which did not stop answering reads first`
  }

  #checkQuorums(self: HostView, view: RingView): string | undefined {
    const terms = JSON.stringify([self.incarnation, view.epoch, view.future, view.barred, hasAllData(view, self)])
    if (this.#terms.get(self.uid) === terms) return undefined
    this.#terms.set(self.uid, terms)
    const servers = this.#cluster.running.flatMap(({ name }) => {
      const used = this.#cluster.watch.viewAt(name)
      return used === undefined ? [] : { self: hostNamed(used, name)!, view: used }
    })
    for (let partition = 0; partition < view.partitions; partition++) {
      const missed = missedWriteIn(partition, servers)
      if (missed !== undefined) return missed
    }
    return undefined
  }
}

function missedWriteIn(partition: number, servers: readonly Server[]): string | undefined {
  // Majorities of the same owners always meet.
  if (new Set(servers.map(({ view }) => uidsOf(view, view.owners[partition]).join())).size === 1) return undefined
  const writes = servers.flatMap(writer => quorumsOf(writer, 'write', partition, servers))
  for (const reader of servers)
    for (const read of quorumsOf(reader, 'read', partition, servers)) {
      const missed = writes.find(write => !write.some(host => read.includes(host)))
      if (missed !== undefined)
        return `${reader.self.name} can read partition ${partition} from ${namesOf(read)}, and miss a write on ${namesOf(missed)}`
    }
  return undefined
}

/** The sets of hosts whose answers a coordinator would accept. Only a present owner coordinates. */
function quorumsOf({ self, view }: Server, kind: 'read' | 'write', partition: number, servers: readonly Server[]): HostView[][] {
  const [present, future] = [uidsOf(view, view.owners[partition]), uidsOf(view, view.future[partition])]
  if (!present.includes(self.uid)) return []
  const answers = (peer: Server): boolean => {
    if (peer.self !== self && peer.view.barred?.includes(self.name) === true) return false
    // A future owner answers with what it has so far.
    if (!present.includes(peer.self.uid)) return future.includes(peer.self.uid)
    return kind === 'write' || hasAllData(peer.view, peer.self)
  }
  return subsetsOf(servers.filter(answers).map(peer => peer.self)).filter(hosts => {
    const uids = hosts.map(({ uid }) => uid)
    return isMajority(uids, present) && isMajority(uids, future)
  })
}
