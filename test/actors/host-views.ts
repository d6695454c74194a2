import type { HostView, RingView } from '../../actors/ring/ring-view.ts'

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
