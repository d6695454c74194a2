import { closeSync } from 'node:fs'
import { backoffMs } from '../../model/backoff.ts'
import { pause } from '../../runtime/time/clock.ts'
import { backgroundClock, systemClock } from '../../runtime/time/system-clock.ts'
import { thisProcess } from '../../storage/directory/directory-lock.ts'
import { PinnedFiles } from '../../storage/directory/pinned-files.ts'
import { HostStartError } from '../host-start-error.ts'
import { newGuestName } from '../threads/embedded-bus.ts'
import { version } from '../version.ts'
import { HolderConnection } from './holder-connection.ts'
import { HostThread } from './host-thread.ts'
import type { OpenSettings } from './open-options.ts'
import { electHolder, forgetGuest } from './shared-folder.ts'

const connectPauseMs = 20
/** Interval between attempts to become the holder. It doubles, because on Linux each attempt runs a program. */
const electionPauseMsMin = 100
const electionPauseMsMax = 1_000
/** How long another process may take to start the host. */
const searchMsMax = 60_000

/** Finds the holder of a shared directory for one store. If there is none, that store becomes the holder. */
export class HolderSearch {
  readonly guest = newGuestName()
  /** The settings with which this store starts the host; undefined if it cannot. */
  settings: OpenSettings | undefined
  readonly #data: string
  /** The path may come to lead to another store, which this one must neither join nor start. */
  readonly #directory: PinnedFiles
  readonly #allowsExit: boolean
  readonly #onFailure: (error: Error) => void
  /** Set for as long as this store has the lock of the election. */
  #thread: HostThread | undefined
  #isRecorded = false
  #isClosed = false

  /** @param onFailure called if a host that this store has started fails later */
  constructor(settings: OpenSettings, onFailure: (error: Error) => void) {
    this.settings = settings
    this.#data = settings.host.data
    this.#directory = new PinnedFiles([this.#data])
    this.#allowsExit = settings.allowsExit
    this.#onFailure = onFailure
  }

  /** @throws {HostStartError} the host cannot start, its holder refuses or is silent, or the search was closed */
  async connect(): Promise<HolderConnection> {
    let deadlineMs = systemClock.now() + searchMsMax
    let elections = 0
    let electionMs = Number.NEGATIVE_INFINITY
    let refusal: HostStartError | undefined
    while (!this.#isClosed && systemClock.now() < deadlineMs) {
      this.#directory.check()
      const connection = await HolderConnection.open(this.#data, {
        kind: 'hello',
        guest: this.guest,
        version,
        isHolder: this.#thread !== undefined,
        process: this.#isRecorded ? undefined : thisProcess()
      })
      if (connection !== undefined) {
        this.#isRecorded = true
        if (this.#allowsExit) connection.unref()
        return connection
      }
      if (refusal !== undefined) throw refusal
      const isDue = systemClock.now() >= electionMs
      if (isDue) electionMs = systemClock.now() + backoffMs(elections++, electionPauseMsMin, electionPauseMsMax)
      try {
        if (isDue && (await this.#tryToHold())) deadlineMs = systemClock.now() + searchMsMax
        else await this.pause(connectPauseMs)
      } catch (error) {
        if (!(error instanceof HostStartError) || error.code !== 'data_in_use') throw error
        // If the file system grants a lock twice, another store may have won the election too. So its socket gets one more try.
        refusal = error
      }
    }
    const text = `the process that holds ${this.#data} has not answered for ${searchMsMax / 1000} s: resume or terminate that process`
    throw refusal ?? new HostStartError('data_in_use', text)
  }

  /** Waits between attempts. Once the store is open, the search alone does not keep a process alive that may exit. */
  pause(ms: number, signal?: AbortSignal): Promise<void> {
    return pause(this.#allowsExit && this.#isRecorded ? backgroundClock : systemClock, ms, signal)
  }

  /** Stops the host if this store runs it. @returns the error with which that host ended, if any */
  async close(): Promise<Error | undefined> {
    this.#isClosed = true
    const error = await this.#thread?.stop()
    forgetGuest(this.#data, this.guest)
    return error
  }

  /** @returns whether this store has started the host */
  async #tryToHold(): Promise<boolean> {
    if (this.#isClosed || this.#thread !== undefined || this.settings === undefined) return false
    const lock = electHolder(this.#data)
    if (lock === undefined) return false
    const resign = (): void => {
      this.#thread = undefined
      closeSync(lock)
    }
    try {
      this.#thread = new HostThread(this.settings)
      await this.#thread.opened
    } catch (error) {
      resign()
      throw error
    }
    if (this.#allowsExit) this.#thread.unref()
    void this.#thread.exited.then(error => {
      resign()
      if (error !== undefined && !this.#isClosed) this.#onFailure(error)
    })
    return true
  }
}
