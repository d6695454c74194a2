import type { ProfilePiece, ProfileState } from '../../actors/membership/host-protocol.ts'
import { fault, type Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import type { ProfileTable } from '../../runtime/inspection/cpu-profile.ts'
import type { ThreadProfile } from './profile-summary.ts'
import type { ProfileOrder } from './thread-profile.ts'

export interface HostProfilerOptions {
  readonly host: string
  /** Names of all threads, in the order in which an error lists them. */
  threads(): readonly string[]
  /** Rejects if the thread is not running, ends, or does not answer in time. */
  profile(thread: string, order: ProfileOrder): Promise<ThreadProfile>
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
}

interface Profile {
  readonly id: string
  readonly thread: string
  readonly seconds: number
  readonly endMs: number
  state: ProfileState['state']
  error: string
  table: ProfileTable | null
  file: Uint8Array | undefined
  fileBytes: number
}

/** Takes CPU profiles of a host's threads, one at a time, and keeps the last one for a while. */
export class HostProfiler {
  readonly #options: HostProfilerOptions
  readonly #done: Counter
  readonly #failed: Counter
  #last: Profile | undefined = undefined
  #expiryTimer: Cancellable | undefined = undefined
  #isClosed = false

  constructor(options: HostProfilerOptions) {
    this.#options = options
    const counter = (outcome: string) =>
      options.metrics.counter('profiles_total', 'CPU profiles of threads, by outcome', { outcome })
    this.#done = counter('done')
    this.#failed = counter('failed')
  }

  /** @param seconds 1 to `limits.profileSecondsMax` */
  begin(thread: string, seconds: number): ProfileState | Fault {
    const { host, clock, log } = this.#options
    const threads = this.#options.threads()
    if (!threads.includes(thread)) {
      const named = JSON.stringify(thread.slice(0, 64))
      return fault('not_found', `the host ${host} has no thread ${named}: expected one of ${threads.join(', ')}`)
    }
    if (!(seconds >= 1 && seconds <= limits.profileSecondsMax))
      return fault('bad_request', `seconds is ${seconds}: expected 1 to ${limits.profileSecondsMax}`)
    const last = this.#last
    if (last?.state === 'running') {
      const leftS = Math.max(1, Math.ceil((last.endMs - clock.now()) / 1_000))
      const detail = `a profile of ${last.thread} is running on ${host}, and a host can run only one at a time: retry in ${leftS} s`
      return fault('already_running', detail, { limit: 1, size: 1 })
    }
    this.#forget()
    const id = `${thread}-${Math.floor(clock.wallMs())}`
    const endMs = clock.now() + seconds * 1_000
    const profile: Profile = {
      id,
      thread,
      seconds,
      endMs,
      state: 'running',
      error: '',
      table: null,
      file: undefined,
      fileBytes: 0
    }
    this.#last = profile
    log.info({ id, thread, seconds }, 'a CPU profile has started')
    this.#options.profile(thread, { seconds }).then(
      taken => this.#onTaken(profile, taken),
      (error: unknown) => this.#onFailed(profile, error)
    )
    return this.#shown(profile, 0)
  }

  /** State of the last profile. @param rowsMax most functions in its table */
  state(rowsMax: number): ProfileState | Fault {
    if (this.#last === undefined) return this.#notFound()
    return this.#shown(this.#last, rowsMax)
  }

  /** @returns at most `limits.profilePieceBytes` of the file; nothing at its end */
  piece(id: string, offset: number): ProfilePiece | Fault {
    const last = this.#last
    if (last === undefined || last.id !== id) return this.#notFound()
    if (last.state === 'failed') return fault('unavailable', `the profile ${id} failed: ${last.error}`)
    if (last.state === 'running') return fault('unavailable', `the profile ${id} is still running: try again when it is done`)
    if (last.file === undefined) {
      const detail = `the profile's file has ${last.fileBytes} bytes, over the limit of ${limits.profileBytesMax}: take a shorter profile`
      return fault('too_large', detail, { limit: limits.profileBytesMax, size: last.fileBytes })
    }
    return { id, offset, size: last.fileBytes, bytes: last.file.subarray(offset, offset + limits.profilePieceBytes) }
  }

  /** Discards the last profile, and any that is running. */
  close(): void {
    this.#isClosed = true
    this.#forget()
  }

  #onTaken(profile: Profile, { table, file, fileBytes }: ThreadProfile): void {
    if (this.#isClosed) return
    Object.assign(profile, { table, file, fileBytes, state: 'done' })
    this.#done.add()
    this.#keepForAWhile()
  }

  #onFailed(profile: Profile, error: unknown): void {
    if (this.#isClosed) return
    profile.state = 'failed'
    profile.error = errorText(errorOf(error))
    this.#failed.add()
    this.#options.log.warn({ id: profile.id, thread: profile.thread, error: profile.error }, 'a CPU profile failed')
    this.#keepForAWhile()
  }

  #keepForAWhile(): void {
    this.#expiryTimer = this.#options.clock.after(limits.profileKeptMs, () => this.#forget())
  }

  #forget(): void {
    this.#expiryTimer?.cancel()
    this.#expiryTimer = undefined
    this.#last = undefined
  }

  #notFound(): Fault {
    const { host } = this.#options
    return fault(
      'not_found',
      `the host ${host} has no such profile: take a new one, which is kept for ${limits.profileKeptMs / 60_000} minutes`
    )
  }

  #shown({ id, thread, seconds, endMs, state, error, table, fileBytes }: Profile, rowsMax: number): ProfileState {
    const leftMs = state === 'running' ? Math.max(0, Math.ceil(endMs - this.#options.clock.now())) : 0
    const shown = table === null ? null : { ...table, functions: table.functions.slice(0, rowsMax) }
    return { id, thread, seconds, state, left_ms: leftMs, error, file_bytes: fileBytes, table: shown }
  }
}
