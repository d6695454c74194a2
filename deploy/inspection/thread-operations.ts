import { ActorControl } from '../../runtime/inspection/actor-control.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import { shownText } from './shown-text.ts'
import { profileThread } from '../../ops/profile/thread-profile.ts'
import type { FoundActors, RecordOrder, ThreadRecorder } from './thread-recorder.ts'
import type { CommandHandlers } from '../threads/command-protocol.ts'
import { lazily } from '../../runtime/descriptors.ts'

const loadRecorder = lazily(() => import('./thread-recorder.ts'), 'fewModules')

/** What an operator can do with the actors of a thread: see `HostOperations`. */
export class ThreadOperations {
  readonly #system: ActorSystem
  readonly #control: ActorControl
  #recorder: ThreadRecorder | undefined
  readonly handlers: Pick<CommandHandlers<'system' | 'data'>, 'profile' | 'actor' | 'record'> = {
    profile: profileThread,
    actor: order => this.#control.obey(order),
    record: order => this.#record(order)
  }

  constructor(system: ActorSystem) {
    this.#system = system
    this.#control = new ActorControl(system, shownText)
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
