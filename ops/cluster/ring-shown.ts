import type { RingView } from '../../actors/ring/ring-view.ts'

/** The owners of each partition, as `/api/v1/ring` shows them. */
export interface RingShown {
  readonly epoch: string
  readonly partitions: number
  readonly replicas: number
  /** Preference list of each partition, as host names in order. */
  readonly owners: readonly (readonly string[])[]
}

export function ringShown(view: RingView): RingShown {
  const names = view.hosts.map(host => host.name)
  return {
    epoch: view.epoch,
    partitions: view.partitions,
    replicas: view.replicas,
    owners: view.owners.map(owners => owners.map(index => names[index]!))
  }
}
