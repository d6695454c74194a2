import type { ProfilePiece, RecordingRequest, RecordingState } from '../../actors/membership/host-protocol.ts'
import { fault, type Fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { recordingParts } from '../../simulation/recording/recording-file.ts'
import { closeRecording, isFull, sharedRecording, type SharedRecording, stepsIn } from './recording-memory.ts'
import type { FoundActors, RecordOrder } from './thread-recorder.ts'

export interface HostRecorderOptions {
  readonly host: string
  readonly release: string
  /** Names of the threads whose actors can be recorded. */
  threads(): readonly string[]
  /** Rejects if the thread is not running, ends, or does not answer in time. */
  order(thread: string, order: RecordOrder): Promise<FoundActors | undefined>
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
}

interface RecordedThread {
  readonly name: string
  /** Patterns for the names of its actors. */
  readonly names: readonly string[]
  readonly memory: SharedRecording
  /** Number of consecutive late answers. */
  late: number
}

interface Recording {
  readonly id: string
  readonly began: string
  readonly beganMs: number
  readonly endMs: number
  readonly actors: readonly string[]
  readonly threads: readonly RecordedThread[]
  /** Why the recording ended; '' while it is running. */
  ended: string
  /** Set when the recording ends; resolves once its file is complete. */
  finishing?: Promise<void>
  /** The file; empty until it is complete. */
  parts: readonly Uint8Array[]
}

const beatMs = 1_000
/** A thread that answers later than this is behind with its work. */
const lateMs = 500
const lateMax = 3

/** Records this host's actors for a limited time. Makes one recording at a time, and keeps the last one for a few minutes. */
export class HostRecorder {
  readonly #options: HostRecorderOptions
  readonly #count: (outcome: string) => Counter
  #last: Recording | undefined = undefined
  #timers: Cancellable[] = []
  #isBeginning = false

  constructor(options: HostRecorderOptions) {
    this.#options = options
    this.#count = outcome => options.metrics.counter('recordings_total', 'Recordings of actors, by outcome', { outcome })
  }

  async begin({ seconds, actors, bytesMax }: RecordingRequest): Promise<RecordingState | Fault> {
    const { host, clock, log } = this.#options
    if (this.#isBeginning || this.#last?.parts.length === 0)
      return fault('already_running', `${host} is already being recorded: stop that recording, or wait for it to finish`)
    if (!(seconds >= 1 && seconds <= limits.recordingSecondsMax))
      return fault('bad_request', `seconds is ${seconds}: expected 1 to ${limits.recordingSecondsMax}`)
    if (!(bytesMax >= limits.recordingBytesMin && bytesMax <= limits.recordingBytesMax))
      return fault(
        'bad_request',
        `the size limit of the recording is ${bytesMax} bytes: expected ${limits.recordingBytesMin} to ${limits.recordingBytesMax}`
      )
    this.#isBeginning = true
    try {
      const found = await this.#find(actors)
      if (isFault(found)) return found
      this.#forget()
      const total = new SharedArrayBuffer(4)
      const threads = found.map(({ name, names }) => ({ name, names, memory: sharedRecording(total, bytesMax), late: 0 }))
      const id = `${host}-${Math.floor(clock.wallMs())}`
      const recording: Recording = {
        id,
        began: new Date(clock.wallMs()).toISOString(),
        beganMs: clock.now(),
        endMs: clock.now() + seconds * 1_000,
        actors: found.flatMap(({ name, recorded }) => recorded.map(actor => `${name}.${actor}`)),
        threads,
        ended: '',
        parts: []
      }
      this.#last = recording
      for (const { name, names, memory } of threads) await this.#options.order(name, { what: 'begin', names, memory })
      log.warn({ id, seconds, actors: recording.actors.length }, 'an operator has started recording actors on this host')
      this.#timers.push(clock.after(seconds * 1_000, () => void this.#end(recording, 'the time limit was reached', 'complete')))
      this.#watch(recording)
      return this.#shown(recording)
    } catch (error) {
      if (this.#last !== undefined) await this.#end(this.#last, errorText(errorOf(error)))
      return fault('unavailable', `${host} was not recorded: ${errorText(errorOf(error))}: try again`)
    } finally {
      this.#isBeginning = false
    }
  }

  state(): RecordingState | Fault {
    return this.#last === undefined ? this.#notFound() : this.#shown(this.#last)
  }

  /** @param discards whether to discard the recording too, because its file is no longer needed */
  async end(discards: boolean): Promise<RecordingState | Fault> {
    const last = this.#last
    if (last === undefined) return this.#notFound()
    await this.#end(last, 'an operator stopped it')
    const shown = this.#shown(last)
    if (discards && this.#last === last) this.#forget()
    return shown
  }

  /** @returns at most `limits.profilePieceBytes` of the file; no bytes at the end of the file */
  piece(id: string, offset: number): ProfilePiece | Fault {
    const last = this.#last
    if (last === undefined || last.id !== id) return this.#notFound()
    if (last.parts.length === 0)
      return fault('unavailable', `the recording ${id} is still running: stop it, or try again when it is done`)
    let start = 0
    for (const part of last.parts) {
      const from = offset - start
      if (from < part.length) {
        // Shared memory cannot be sent.
        const bytes = Uint8Array.from(part.subarray(Math.max(0, from), from + limits.profilePieceBytes))
        return { id, offset, size: sizeOf(last.parts), bytes }
      }
      start += part.length
    }
    return { id, offset, size: start, bytes: new Uint8Array(0) }
  }

  /** Ends any recording without producing its file. Called when the threads are about to stop. */
  close(): void {
    for (const { memory } of this.#last?.threads ?? []) closeRecording(memory)
    this.#forget()
  }

  /** Finds the threads that run the requested actors. */
  async #find(
    actors: readonly string[]
  ): Promise<
    readonly { readonly name: string; readonly names: readonly string[]; readonly recorded: readonly string[] }[] | Fault
  > {
    const threads = this.#options.threads()
    const asked = threads.map(name => ({
      name,
      names: actors.flatMap(actor =>
        actor.includes('.') ? (actor.startsWith(`${name}.`) ? actor.slice(name.length + 1) : []) : actor
      )
    }))
    const wanted = asked.filter(({ names }) => actors.length === 0 || names.length > 0)
    const found = await Promise.all(
      wanted.map(async place => ({ ...place, ...(await this.#options.order(place.name, { what: 'find', names: place.names }))! }))
    )
    const refused = found.flatMap(({ name, refused: names }) => names.map(actor => `${name}.${actor}`))
    if (refused.length > 0)
      return fault(
        'bad_request',
        `${refused.join(', ')} cannot be recorded, because such a recording would be impossible to replay: choose other actors`
      )
    const withActors = found.filter(({ recorded }) => recorded.length > 0)
    if (withActors.length > 0) return withActors
    const shown = actors.join(', ').slice(0, 200)
    return fault('not_found', `${this.#options.host} has no actor ${shown}: use a name from carillon actors --all`)
  }

  /** Ends the recording if it is full, or if a thread cannot keep up with its work. */
  #watch(recording: Recording): void {
    const { clock, order } = this.#options
    const checkThread = async (thread: RecordedThread): Promise<void> => {
      const askedMs = clock.now()
      try {
        const answer = await order(thread.name, { what: 'beat' })
        if (answer === undefined) return await this.#end(recording, `the thread ${thread.name} was replaced`)
        thread.late = clock.now() - askedMs > lateMs ? thread.late + 1 : 0
        if (thread.late >= lateMax) await this.#end(recording, `the thread ${thread.name} could not keep up with its work`)
      } catch (error) {
        await this.#end(recording, errorText(errorOf(error)))
      }
    }
    const timer = clock.after(beatMs, () => {
      if (recording.ended !== '') return
      const isOver = isFull(recording.threads[0]!.memory)
      const checking = isOver
        ? this.#end(recording, 'the size limit was reached')
        : Promise.all(recording.threads.map(checkThread))
      void checking.then(() => {
        if (recording.ended === '') this.#watch(recording)
      })
    })
    this.#timers = [...this.#timers.slice(0, 1), timer]
  }

  /** Resolves once the file is complete. Only the reason of the first call counts. */
  #end(recording: Recording, why: string, outcome: 'complete' | 'shortened' = 'shortened'): Promise<void> {
    recording.finishing ??= this.#finish(recording, why, outcome)
    return recording.finishing
  }

  async #finish(recording: Recording, why: string, outcome: 'complete' | 'shortened'): Promise<void> {
    recording.ended = why
    const { host, release, clock, log } = this.#options
    this.#cancelTimers()
    for (const { name, memory } of recording.threads) {
      closeRecording(memory)
      // Errors are ignored: a thread that has exited has no recording to end.
      await this.#options.order(name, { what: 'end' }).catch(() => undefined)
    }
    const seconds = Math.round(clock.now() - recording.beganMs) / 1_000
    const steps = recording.threads.map(({ name, memory }) => ({ name, steps: stepsIn(memory) }))
    recording.parts = recordingParts({ host, release, began: recording.began, seconds, ended: why }, steps)
    this.#count(outcome).add()
    log.info({ id: recording.id, seconds, bytes: sizeOf(recording.parts), why }, 'a recording has ended')
    if (this.#last === recording) this.#timers.push(clock.after(limits.recordingKeptMs, () => this.#forget()))
  }

  #cancelTimers(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers = []
  }

  #forget(): void {
    this.#cancelTimers()
    this.#last = undefined
  }

  #notFound(): Fault {
    const minutes = limits.recordingKeptMs / 60_000
    return fault(
      'not_found',
      `${this.#options.host} has no such recording (recordings are kept for ${minutes} minutes): make a new one`
    )
  }

  #shown({ id, actors, endMs, ended, parts, threads }: Recording): RecordingState {
    const isDone = parts.length > 0
    const bytes = threads.reduce((sum, { memory }) => sum + stepsIn(memory).length, 0)
    const leftMs = ended === '' ? Math.max(0, Math.ceil(endMs - this.#options.clock.now())) : 0
    return { id, state: isDone ? 'done' : 'running', left_ms: leftMs, bytes, actors, ended, file_bytes: sizeOf(parts) }
  }
}

function sizeOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}
