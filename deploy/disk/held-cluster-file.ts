import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import type { ClusterFile } from '../../actors/ring/system-resources.ts'
import { shortageFault } from '../../model/descriptor-shortage.ts'
import type { Fault } from '../../model/fault.ts'
import { canOpen } from '../../runtime/descriptors.ts'
import type { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { storageFault } from '../../storage/storage-fault.ts'
import { clusterFileIn, clusterText, foundingFile, stateToRestate } from './cluster-file.ts'
import type { FileWriter } from './file-writer.ts'

type Done = Parameters<ClusterFile['save']>[1]

/**
 * The cluster file of a running host. While the directory is away, the state waits in memory. A failed save would end the host,
 * which may hold the only copy of a deleted table.
 */
export class HeldClusterFile implements ClusterFile {
  readonly #directory: string
  readonly #held: HeldDirectory
  readonly #writer: FileWriter
  /** The last state whose save was reported as done. */
  #state: ClusterState | undefined
  /** What has to be saved when the directory is back. */
  #deferred: { readonly state: ClusterState; readonly done: Done } | undefined

  constructor(directory: string, held: HeldDirectory, writer: FileWriter) {
    this.#directory = directory
    this.#held = held
    this.#writer = writer
  }

  get isDeferred(): boolean {
    return this.#deferred !== undefined
  }

  /** Reads the file only once, since its path may later lead to that of another host. */
  load(): ClusterState | undefined {
    return (this.#state ??= clusterFileIn(this.#directory).load())
  }

  refusal(): Fault | undefined {
    const moved = failureOf(() => this.#held.check())
    if (moved !== undefined) return storageFault(moved, 'saving the change', false)
    return canOpen(1) ? undefined : shortageFault
  }

  save(state: ClusterState, done: Done): void {
    void this.#writer.run(async replace => {
      try {
        await replace(this.#path, clusterText(state, this.#directory))
      } catch (error) {
        return failureOf(() => this.#held.check()) === undefined ? done((error as Error).message) : this.#defer(state, done)
      }
      // The cluster file takes precedence, so it does no harm if this fails.
      if (this.#state === undefined) await rm(join(this.#directory, foundingFile), { force: true }).catch(() => {})
      this.#state = state
      this.#deferred = undefined
      done(undefined)
    })
  }

  /** Saves the state that waits, if there is one. Call it only while the writer is not busy. */
  catchUp(failed: (why: string) => void): void {
    if (this.#deferred === undefined) return
    const { state, done } = this.#deferred
    this.save(state, failure => (failure === undefined ? done(undefined) : failed(failure)))
  }

  /** Like `restateVersion`, but does not block the thread. */
  restateVersion(): Promise<boolean> {
    return this.#writer.run(async replace => {
      const found = stateToRestate(this.#directory)
      if (typeof found === 'object') await replace(this.#path, clusterText(found, this.#directory))
      return found !== 'missing'
    })
  }

  get #path(): string {
    return stateFile(this.#directory, 'cluster')
  }

  #defer(state: ClusterState, done: Done): void {
    // The directory has gone in the middle of this save. Other hosts rely on a promise, so that has to reach the disk first.
    const isPromised = state.promised !== undefined && state.promised !== this.#state?.promised
    this.#deferred = { state, done: isPromised ? done : () => {} }
    if (isPromised) return
    this.#state = state
    done(undefined)
  }
}
