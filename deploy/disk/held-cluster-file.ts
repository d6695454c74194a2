import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import type { ClusterFile } from '../../actors/ring/system-resources.ts'
import type { Fault } from '../../model/fault.ts'
import type { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { storageFault } from '../../storage/storage-fault.ts'

/**
 * The cluster file of a running host. While the directory is away, the state waits in memory. A failed save would end the host,
 * which may hold the only copy of a deleted table.
 */
export class HeldClusterFile implements ClusterFile {
  readonly #file: ClusterFile
  readonly #held: HeldDirectory
  #state: ClusterState | undefined
  #isDeferred = false

  constructor(file: ClusterFile, held: HeldDirectory) {
    this.#file = file
    this.#held = held
  }

  get isDeferred(): boolean {
    return this.#isDeferred
  }

  /** Reads the file only once, since its path may later lead to that of another host. */
  load(): ClusterState | undefined {
    return (this.#state ??= this.#file.load())
  }

  refusal(): Fault | undefined {
    const moved = failureOf(() => this.#held.check())
    return moved === undefined ? this.#file.refusal?.() : storageFault(moved, 'saving the change', false)
  }

  save(state: ClusterState): void {
    const failure = failureOf(() => this.#file.save(state))
    if (failure !== undefined && failureOf(() => this.#held.check()) === undefined) throw failure
    // The gossip agent goes on changing its list of members.
    this.#state = { ...state, members: [...state.members] }
    this.#isDeferred = failure !== undefined
  }

  /** Saves the state that waits, if there is one. */
  catchUp(): void {
    if (this.#isDeferred) this.save(this.#state!)
  }
}
