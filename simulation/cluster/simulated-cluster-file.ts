import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import type { ClusterFile } from '../../actors/ring/system-resources.ts'
import type { HostClock } from '../../runtime/time/virtual-clock.ts'
import type { VirtualDisk } from '../../storage/simulated/virtual-disk.ts'

interface SavingMachine {
  readonly disk: VirtualDisk
  saved: ClusterState | undefined
}

export interface SaveOptions<M> {
  readonly blocksOnSave?: boolean
  /** Called whenever a host has saved its members. */
  readonly onSave?: (machine: M) => void
}

/** The cluster file of one life of a system thread. */
export function simulatedClusterFile<M extends SavingMachine>(
  machine: M,
  _clock: HostClock,
  options: SaveOptions<M>
): ClusterFile {
  return {
    load: () => machine.saved,
    save(state) {
      machine.saved = state
      options.onSave?.(machine)
    }
  }
}
