import { storeProgram } from '../../simulation/recording/store-program.ts'
import { ThreadRecording } from '../../simulation/recording/thread-recording.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import { memoryOf, type SharedRecording } from './recording-memory.ts'

/** Requests from the main thread to the recorder of a thread. */
export type RecordOrder =
  /** Find out which of these actors exist. The answer is `FoundActors`. See `isWanted` for the form of `names`. */
  | { readonly what: 'find'; readonly names: readonly string[] }
  /** Restart these actors and record them. */
  | { readonly what: 'begin'; readonly names: readonly string[]; readonly memory: SharedRecording }
  | { readonly what: 'end' }
  /** Check that the thread is keeping up. The answer is undefined if the thread is not recording. */
  | { readonly what: 'beat' }

export interface FoundActors {
  readonly recorded: readonly string[]
  /** Actors that match the names but cannot be recorded. */
  readonly refused: readonly string[]
}

/** Records actors of this thread. Loaded on first use, since most hosts never record. */
export class ThreadRecorder {
  readonly #system: ActorSystem
  readonly #program = storeProgram()
  #recording: ThreadRecording | undefined

  constructor(system: ActorSystem) {
    this.#system = system
  }

  obey(order: RecordOrder): FoundActors | undefined {
    switch (order.what) {
      case 'find':
        return this.#find(order.names)
      case 'begin': {
        const { names, memory } = order
        this.#end()
        this.#recording = new ThreadRecording(
          this.#system,
          memoryOf(memory),
          (name, kind) => this.#program.behaviour(kind) !== undefined && isWanted(name, kind, names)
        )
        this.#recording.begin()
        return undefined
      }
      case 'end':
        this.#end()
        return undefined
      case 'beat':
        return this.#recording && { recorded: [], refused: [] }
      default:
        return undefined
    }
  }

  #find(names: readonly string[]): FoundActors {
    const cells = this.#system.cells().filter(({ name, spec }) => isWanted(name, spec.behaviour.kind, names))
    const canRecord = ({ spec }: (typeof cells)[number]): boolean => this.#program.behaviour(spec.behaviour.kind) !== undefined
    const [recorded, refused] = [cells.filter(canRecord), cells.filter(cell => !canRecord(cell))]
    return { recorded: recorded.map(({ name }) => name), refused: names.length === 0 ? [] : refused.map(({ name }) => name) }
  }

  #end(): void {
    this.#recording?.end()
    this.#recording = undefined
  }
}

/**
 * @param names the actors to record; a trailing `*` matches any suffix. An empty list means all actors except vnodes, whose disk
 * reads alone could fill a recording
 */
function isWanted(name: string, kind: string, names: readonly string[]): boolean {
  if (names.length === 0) return kind !== 'vnode'
  return names.some(wanted => (wanted.endsWith('*') ? name.startsWith(wanted.slice(0, -1)) : name === wanted))
}
