import type { WantedChange } from '../../actors/membership/gossip-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { dayMs, type RingCluster } from './ring-cluster.ts'

/** A kind of ring change, in the smallest cluster that has it. The owners are h1, h2 and so on, and newcomers follow them. */
export interface ChangeKind {
  readonly owners: number
  /** Whether a newcomer waits for a plan. */
  readonly hasSpare?: true
  /** Whether the hosts have `healToTwo`, and full disks. */
  readonly healsToTwo?: true
  /** The host that is cut off before the change, and that the change takes for dead. */
  readonly absent?: string
  /** Whether the absent host never returns, since the change relies on the operator's word that it is dead. */
  readonly staysOff?: true
  /** A host that announces the wire versions of 0.9.0 until it restarts. */
  readonly older?: string
  /** The host that ends the change. */
  readonly leader: string
  /**
   * For a kind with two changes, which has too many cases otherwise: the only hosts that get a blow. Its steps end with the first
   * change, since the second then runs as it does alone. Its small scope has only restarts.
   */
  readonly struck?: readonly string[]
  /** Runs before the absent host is cut off. */
  beforeOutage?(cluster: RingCluster): void
  /** Runs without faults, before the steps are counted. */
  prepare?(cluster: RingCluster): void
  begin(cluster: RingCluster): void
}

/** Time for all hosts to do what they can for a change. */
const settleMs = 2_000

const planned = (change: WantedChange) => (cluster: RingCluster) => {
  cluster.plan('h1', { what: 'stage', change })
  cluster.plan('h1', { what: 'commit' })
}

const replace = planned({ kind: 'replace', host: 'h4', replaced: 'h2' })
const heal = (cluster: RingCluster): void => cluster.plan('h1', { what: 'postpone', ms: 0 })

/** Starts h4, and lets its join get as far as it can. */
function beginJoin(cluster: RingCluster): void {
  const name = cluster.launch()
  const isSeen = (view: RingView | undefined): boolean => view?.moving === cluster.hosts.machine(name).uid
  const reached = cluster.running.filter(each => cluster.hosts.network.isOpen(name, each.name))
  cluster.until(`${name} is joining`, () => reached.every(each => isSeen(cluster.watch.viewAt(each.name))))
  cluster.run(settleMs)
}

/** The join begins after h2 has gone down, and waits for it. */
const waitingJoin = { owners: 3, absent: 'h2', prepare: beginJoin }

/** @param isSlow the hosts that are still copying for the join when h2 goes down. The others have promised it, if they can */
const runningJoin = (isSlow: (host: string) => boolean) => ({
  ...{ owners: 3, absent: 'h2' },
  beforeOutage(cluster: RingCluster): void {
    cluster.isCopySlow = isSlow
    beginJoin(cluster)
  },
  prepare: (cluster: RingCluster): void => void (cluster.isCopySlow = () => false)
})

/** h5 replaces h2 because of its setting `replaces`. */
const namedSuccessor = {
  ...{ leader: 'h5', struck: ['h3', 'h4', 'h5'] },
  begin(cluster: RingCluster): void {
    cluster.watch.lose(cluster.hosts.machine('h2').uid)
    cluster.launchSuccessor('h2')
  }
}

/** h5 replaces h2 because an operator commits that. The faults begin with the order, when h5 is already waiting as a spare. */
const withPlannedSuccessor = (join: Pick<ChangeKind, 'owners' | 'absent' | 'beforeOutage' | 'prepare'>): ChangeKind => ({
  ...join,
  ...{ leader: 'h5', struck: ['h1', 'h4', 'h5'] },
  prepare(cluster) {
    join.prepare?.(cluster)
    cluster.launch(true)
    cluster.until('h1 knows h5', () => cluster.watch.viewAt('h1')!.hosts.some(({ name }) => name === 'h5'))
  },
  begin(cluster) {
    cluster.watch.lose(cluster.hosts.machine('h2').uid)
    planned({ kind: 'replace', host: 'h5', replaced: 'h2' })(cluster)
  }
})

const olderHost = { older: 'h3', struck: ['h3'] }

export const changeKinds: Readonly<Record<string, ChangeKind>> = {
  join: { owners: 3, leader: 'h4', begin: cluster => cluster.launch() },
  group: { owners: 3, leader: 'h4', begin: cluster => [cluster.launch(), cluster.launch()] },
  refill: { owners: 3, leader: 'h3', begin: cluster => cluster.wipe('h3') },
  leave: { owners: 4, leader: 'h4', begin: planned({ kind: 'leave', host: 'h4' }) },
  weight: { owners: 4, leader: 'h4', begin: planned({ kind: 'weight', host: 'h4', weight: 3 }) },
  replace: { owners: 3, hasSpare: true, leader: 'h4', begin: replace },
  'replace-dead': {
    ...{ owners: 3, hasSpare: true, absent: 'h2', leader: 'h4' },
    begin(cluster) {
      cluster.watch.lose(cluster.hosts.machine('h2').uid)
      replace(cluster)
    }
  },
  'overtake-waiting': { ...waitingJoin, ...namedSuccessor },
  'overtake-running': { ...runningJoin(host => host === 'h2'), ...namedSuccessor },
  'overtake-waiting-mixed': { ...waitingJoin, ...namedSuccessor, ...olderHost },
  'overtake-running-mixed': { ...runningJoin(() => true), ...namedSuccessor, ...olderHost },
  'overtake-planned': withPlannedSuccessor(runningJoin(() => true)),
  // The join keeps its turn, and ends without h2, unless the restart of h3 upgrades the last older host.
  'overtake-planned-mixed': { ...withPlannedSuccessor(waitingJoin), ...olderHost, leader: 'h4', staysOff: true },
  remove: {
    ...{ owners: 4, absent: 'h2', leader: 'h4' },
    begin(cluster) {
      cluster.watch.lose(cluster.hosts.machine('h2').uid)
      cluster.order('h4', { kind: 'remove', name: 'h2', order: 'begin' })
    }
  },
  'heal-replace': { owners: 3, hasSpare: true, absent: 'h2', leader: 'h4', begin: heal },
  'heal-remove': { owners: 4, absent: 'h2', leader: 'h1', begin: heal },
  'heal-to-two': { owners: 3, healsToTwo: true, absent: 'h2', leader: 'h1', begin: heal },
  'back-to-three': {
    ...{ owners: 3, healsToTwo: true, leader: 'h2' },
    prepare(cluster) {
      cluster.split(['h2'])
      heal(cluster)
      cluster.until('h2 is out', () => cluster.unrest(['h2']) === undefined)
      cluster.plan('h1', { what: 'postpone', ms: dayMs })
    },
    begin: cluster => cluster.split()
  }
}
