import type { ActorCell } from '../../runtime/scheduling/actor-cell.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { ActorSpec } from '../../runtime/actor.ts'
import { recordedBehaviour } from './recorded-behaviour.ts'
import { Recorder, type RecordingMemory } from './recorder.ts'

/**
 * Records selected actors of a running thread. They are restarted when recording starts, since the state of a running actor is
 * unknown. They are restarted again when it ends, so that recording leaves nothing behind.
 */
export class ThreadRecording {
  readonly #system: ActorSystem
  readonly #recorder: Recorder
  readonly #wanted: (name: string, kind: string) => boolean
  readonly #wrapped = new Map<ActorCell, () => void>()

  /** @param wanted decides whether to record an actor, including any that a recorded actor starts later */
  constructor(system: ActorSystem, memory: RecordingMemory, wanted: (name: string, kind: string) => boolean) {
    this.#system = system
    this.#recorder = new Recorder(memory, () => system.clock.now())
    this.#wanted = wanted
  }

  /** @returns names of the recorded actors */
  begin(): readonly string[] {
    const adapt = (spec: ActorSpec): ActorSpec =>
      this.#wanted(spec.name, spec.behaviour.kind)
        ? { ...spec, behaviour: recordedBehaviour(spec.behaviour, this.#recorder, adapt) }
        : spec
    for (const cell of this.#system.cells()) {
      if (!this.#wanted(cell.name, cell.spec.behaviour.kind)) continue
      this.#wrapped.set(
        cell,
        cell.wrap(behaviour => recordedBehaviour(behaviour, this.#recorder, adapt))
      )
    }
    this.#restart()
    return [...this.#wrapped.keys()].map(({ name }) => name)
  }

  end(): void {
    this.#recorder.close()
    for (const unwrap of this.#wrapped.values()) unwrap()
    this.#restart()
    this.#wrapped.clear()
  }

  /** Restarts the recorded actors, skipping any that has already restarted as part of another's group. */
  #restart(): void {
    const restarted = new Set<string>()
    for (const { name } of this.#wrapped.keys()) {
      const supervisor = restarted.has(name) ? undefined : this.#system.supervisorOf(name)
      const group = supervisor?.groupOf(name) ?? []
      if (supervisor?.restartChild(name) === true) for (const other of group) restarted.add(other)
    }
  }
}
