import type { WantedChange } from '../../actors/membership/gossip-protocol.ts'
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
  /** The host that ends the change. */
  readonly leader: string
  /** Runs without faults, before the steps are counted. */
  prepare?(cluster: RingCluster): void
  begin(cluster: RingCluster): void
}

const planned = (change: WantedChange) => (cluster: RingCluster) => {
  cluster.plan('h1', { what: 'stage', change })
  cluster.plan('h1', { what: 'commit' })
}

const replace = planned({ kind: 'replace', host: 'h4', replaced: 'h2' })
const heal = (cluster: RingCluster): void => cluster.plan('h1', { what: 'postpone', ms: 0 })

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
