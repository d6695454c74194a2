import type { Message } from '../../bus/bus.ts'
import { codecRegistry, Writer } from '../../bus/codec.ts'
import { type ClusterPlan, shareOf } from './cluster-plan.ts'

/** A host holds at most its share times this factor, plus one partition. Same as `loadFactorMax` in `model/placement.ts`. */
const loadFactorMax = 1.1

/** Average number of other hosts that share a partition with a host. Each partition has N − 1 other owners among n − 1 hosts. */
export function peersOf(plan: Pick<ClusterPlan, 'hosts' | 'replicas' | 'partitions'>): number {
  const others = plan.hosts - 1
  if (others <= 1) return others
  const draws = shareOf(plan) * (Math.min(plan.replicas, plan.hosts) - 1)
  return others * (1 - (1 - 1 / others) ** draws)
}

/** Upper bound for the load of the fullest host, divided by the mean. That host is the first to reach its limit. */
export function unevenness(plan: Pick<ClusterPlan, 'hosts' | 'replicas' | 'partitions'>): number {
  if (plan.hosts <= plan.replicas) return 1
  const share = shareOf(plan)
  return Math.min(plan.partitions, Math.floor(share * loadFactorMax + 1)) / share
}

/** Minimum number of hosts without data, if there are too few partitions. */
export function idleHosts({ hosts, replicas, partitions }: Pick<ClusterPlan, 'hosts' | 'replicas' | 'partitions'>): number {
  return Math.max(0, hosts - partitions * replicas)
}

/** Encoded size of a ring in bytes: on the bus to other threads, and as JSON to clients. */
export interface RingBytes {
  readonly bus: number
  readonly json: number
}

const sampleHosts = 64

/** Size of a ring. Encodes a small sample of hosts and of owner lists, and extrapolates, since both grow in proportion. */
export function ringBytes({ hosts, replicas, partitions }: Pick<ClusterPlan, 'hosts' | 'replicas' | 'partitions'>): RingBytes {
  const empty = bytesOf({ ...emptyView, hosts: [] })
  const withHosts = bytesOf({
    ...emptyView,
    hosts: Array.from({ length: sampleHosts }, (_, index) => hostView(hosts - 1 - (index % hosts)))
  })
  // Use indices from the whole range, since larger ones take more bytes.
  const lists = Array.from({ length: sampleHosts }, (_, row) =>
    Array.from({ length: Math.min(replicas, hosts) }, (_, place) =>
      Math.floor(((row * 7 + place * 3) % sampleHosts) * (hosts / sampleHosts))
    )
  )
  const withOwners = bytesOf({ ...emptyView, owners: lists })
  const total = (of: keyof RingBytes): number =>
    Math.round(
      empty[of] + ((withHosts[of] - empty[of]) / sampleHosts) * hosts + ((withOwners[of] - empty[of]) / sampleHosts) * partitions
    )
  return { bus: total('bus'), json: total('json') }
}

const codec = codecRegistry()

function bytesOf(view: object): RingBytes {
  const writer = new Writer()
  const message: Message & { readonly view: object } = { kind: 'ring', view }
  codec.write(message, writer)
  return { bus: writer.position, json: Buffer.byteLength(JSON.stringify(view)) }
}

/** Has the fields of `RingView` and `HostView`. A test compares the size with that of a real ring. */
const emptyView = {
  cluster: 'carillon',
  epoch: '89abcdef',
  revision: '1000001-12',
  partitions: 256,
  replicas: 3,
  hosts: [],
  owners: [],
  future: []
}

function hostView(index: number): object {
  return {
    name: `host-${index + 1}`,
    uid: 3_000_000_000 + index,
    incarnation: 3,
    state: 'up',
    standing: 'up',
    dc: 'dc1',
    zone: 'zone1',
    weight: 1,
    threads: 1,
    pid: 12_345,
    http: `http://10.0.${index >> 8}.${index & 255}:7070`,
    nats: `nats://10.0.${index >> 8}.${index & 255}:7420`,
    version: '0.1.0',
    isBack: false,
    isDirect: true,
    isReplaced: false,
    seen: '89abcdef',
    arrived: ''
  }
}
