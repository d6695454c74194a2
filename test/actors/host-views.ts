import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import { versionWithRange } from '../../model/wire-version.ts'

/** A healthy host with one data thread, as rings show it. */
export function hostViewOf(name: string, uid: number, change: Partial<HostView> = {}): HostView {
  return {
    name,
    uid,
    incarnation: 1,
    state: 'up',
    dc: 'dc1',
    zone: 'z1',
    weight: 1,
    threads: 1,
    pid: 1,
    http: '',
    nats: '',
    version: '0',
    isBack: false,
    isDirect: true,
    standing: 'up',
    isReplaced: false,
    isRemoving: false,
    seen: '',
    arrived: '',
    ...change
  }
}

/** The same ring with changes to some of its hosts, by name. */
export function withHostChanges(view: RingView, changes: Readonly<Record<string, Partial<HostView>>>): RingView {
  return { ...view, hosts: view.hosts.map(host => ({ ...host, ...changes[host.name] })) }
}

/** A ring that is not changing. @param owners for each partition, indices into `hosts` in preference order */
export function ringViewOf(
  hosts: readonly HostView[],
  owners: readonly (readonly number[])[],
  change: Partial<RingView> = {}
): RingView {
  return {
    cluster: 'carillon',
    epoch: '00000001',
    revision: '1',
    partitions: owners.length,
    replicas: 3,
    hosts,
    owners,
    future: [],
    moving: 0,
    ...change
  }
}

/** A ring in which each partition has three owners, or all hosts if there are fewer. */
export function ringOfHosts(hosts: readonly string[], partitions = 16): RingView {
  const views = hosts.map((name, index) =>
    hostViewOf(name, index + 1, {
      zone: `zone-${name}`,
      pid: 100 + index,
      http: `127.0.0.1:${7071 + index}`,
      nats: `127.0.0.1:${7421 + index}`,
      version: versionWithRange('0.1.0')
    })
  )
  const owners = Array.from({ length: partitions }, (_, partition) =>
    [0, 1, 2].slice(0, hosts.length).map(step => (partition + step) % hosts.length)
  )
  return ringViewOf(views, owners, { epoch: '0000abcd', replicas: Math.min(3, hosts.length) })
}
