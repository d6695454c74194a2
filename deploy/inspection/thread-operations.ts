import type { Fault } from '../../model/fault.ts'
import { ActorControl } from '../../runtime/inspection/actor-control.ts'
import type { ActorAnswer, NamedOrder } from '../../runtime/inspection/actor-order.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import { shownText } from './shown-text.ts'
import { type ProfileOrder, profileThread } from '../../ops/profile/thread-profile.ts'
import type { FoundActors, RecordOrder, ThreadRecorder } from './thread-recorder.ts'
import { lazily } from '../../runtime/descriptors.ts'

const loadRecorder = lazily(() => import('./thread-recorder.ts'), 'fewModules')

/** What an operator can do with the actors of a thread: see `HostOperations`. */
export class ThreadOperations {
  readonly #system: ActorSystem
  readonly #control: ActorControl
  #recorder: ThreadRecorder | undefined

  constructor(system: ActorSystem) {
    this.#system = system
    this.#control = new ActorControl(system, shownText)
  }

  /** Whether the `command` method handles this command from the main thread. */
  knows(command: string): boolean {
    return ['profile', 'actor', 'record'].includes(command)
  }

  async command(name: string, argument: unknown): Promise<Uint8Array | ActorAnswer | Fault | FoundActors | undefined> {
    if (name === 'profile') return profileThread(argument as ProfileOrder)
    return name === 'actor' ? this.#control.obey(argument as NamedOrder) : this.#record(argument as RecordOrder)
  }

  /** Loads the recorder on first use, since most hosts never record. */
  async #record(order: RecordOrder): Promise<FoundActors | undefined> {
    if (this.#recorder === undefined) {
      const { ThreadRecorder: Recorder } = await loadRecorder()
      this.#recorder ??= new Recorder(this.#system)
    }
    return this.#recorder.obey(order)
  }

  close(): void {
    this.#control.close()
  }
}
