import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import type { ClusterFile } from '../../actors/ring/system-resources.ts'
import type { HostClock } from '../../runtime/time/virtual-clock.ts'
import type { VirtualDisk } from '../../storage/simulated/virtual-disk.ts'

interface SavingMachine {
  readonly disk: VirtualDisk
  saved: ClusterState | undefined
}

export interface SaveOptions<M> {
  /** How long a save of the members takes on a disk that is not slow; default 0. */
  readonly saveMs?: number | undefined
  /** Called whenever a host has saved its members, before its gossip agent learns of that. */
  readonly onSave?: (machine: M) => void
}

/**
 * The cluster file of one life of a system thread. A save flushes twice, for the file and for its folder. It runs on the thread's
 * clock, so a crash loses it unless it has completed.
 */
export function simulatedClusterFile<M extends SavingMachine>(
  machine: M,
  clock: HostClock,
  options: SaveOptions<M>
): ClusterFile {
  const flush = (done: () => void): void => machine.disk.afterDelay((ms, work) => void clock.after(ms, work), done)
  // An agent that has restarted may begin a save while that of its last life is open.
  const saves: (() => void)[] = []
  const begin = (): void => void clock.after(options.saveMs ?? 0, () => flush(() => flush(end)))
  const end = (): void => {
    const complete = saves.shift()!
    if (saves.length > 0) begin()
    complete()
  }
  return {
    load: () => machine.saved,
    save(state, done) {
      saves.push(() => {
        machine.saved = state
        options.onSave?.(machine)
        done(undefined)
      })
      if (saves.length === 1) begin()
    }
  }
}
