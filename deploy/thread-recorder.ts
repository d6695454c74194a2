import { storeProgram } from '../simulation/recording/store-program.ts'
import { ThreadRecording } from '../simulation/recording/thread-recording.ts'
import type { ActorSystem } from '../runtime/actor-system.ts'
import { memoryOf, type SharedRecording } from './recording-memory.ts'

/** Requests from the main thread to the recorder of a thread. */
export type RecordOrder =
  /** Which of these actors there are. The answer is `FoundActors`. @param names as `wantedOf` */
  | { readonly what: 'find'; readonly names: readonly string[] }
  /** Restart them, and record. */
  | { readonly what: 'begin'; readonly names: readonly string[]; readonly memory: SharedRecording }
  | { readonly what: 'end' }
  /** Shows whether the thread keeps up. There is no answer if it does not record. */
  | { readonly what: 'beat' }

export interface FoundActors {
  readonly recorded: readonly string[]
  /** Actors of such a name that cannot be recorded. */
  readonly refused: readonly string[]
}

/** Records actors of this thread. Loaded by the first order, since most hosts never record. */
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
 * @param names the actors to record; a `*` at the end matches any rest. An empty list means all but the vnodes, whose disk reads
 * alone could fill a recording
 */
function isWanted(name: string, kind: string, names: readonly string[]): boolean {
  if (names.length === 0) return kind !== 'vnode'
  return names.some(wanted => (wanted.endsWith('*') ? name.startsWith(wanted.slice(0, -1)) : name === wanted))
}
