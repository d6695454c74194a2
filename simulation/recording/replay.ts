import type { ThreadAddress } from '../../bus/bus.ts'
import type { AnyBehaviour } from '../../runtime/actor.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import { ReplayedAnswers, Unanswered } from './replayed-answers.ts'
import { ReplayedContext, type ReplayedMessage } from './replayed-context.ts'
import { ReplayedResources } from './replayed-resources.ts'
import { WriteCheck } from './write-check.ts'
import type { RecordedStep } from './step-reader.ts'
import { opaque } from './value-codec.ts'

/** The program that a replay runs. It may be a different build from the one that was recorded. */
export interface ReplayedProgram {
  /** @returns undefined if the program has no actors of that kind */
  behaviour(kind: string): AnyBehaviour | undefined
  /** The named actor's arguments. They supply what a recording cannot hold, such as functions. */
  args(name: string): unknown
}

/** An actor did not do what the recorded one did. */
export interface Difference {
  readonly atMs: number
  readonly actor: string
  /** What the actor was handling: the kind of the message, `start`, `stop` and so on. */
  readonly during: string
  readonly text: string
}

export interface ReplayObserver {
  /** Called before each step. */
  readonly onStep?: (step: RecordedStep, during: string) => void
  readonly onSent?: (step: RecordedStep, sent: ReplayedMessage) => void
  readonly onDifference?: (difference: Difference) => void
  /** An invariant was violated, or an actor failed. */
  readonly onViolation?: (violation: Difference) => void
}

export interface ReplayFigures {
  steps: number
  /** Steps that were skipped because the actor's state was no longer known. */
  skipped: number
  differences: number
  /** Steps in which an actor failed. Each is a violation, too. */
  crashes: number
  violations: number
}

export interface ReplayedActor {
  readonly name: string
  readonly state: unknown
  /** The summary as the supervision tree shows it; null if computing it needs the host's resources. */
  readonly summary: Readonly<Record<string, unknown>> | null
}

interface Incarnation {
  readonly behaviour: AnyBehaviour
  readonly context: ReplayedContext
  readonly resources: ReplayedResources
  state: unknown
  answers: ReplayedAnswers
}

/** Runs the recorded steps of one thread with the actors of this program. The same recording always gives the same replay. */
export class Replay {
  readonly figures: ReplayFigures = { steps: 0, skipped: 0, differences: 0, crashes: 0, violations: 0 }
  readonly #program: ReplayedProgram
  readonly #observer: ReplayObserver
  readonly #running = new Map<string, Incarnation>()
  readonly #writes = new WriteCheck()

  constructor(program: ReplayedProgram, observer: ReplayObserver = {}) {
    this.#program = program
    this.#observer = observer
  }

  /** The actors as they are now. */
  *actors(): Generator<ReplayedActor> {
    for (const [name, { state, behaviour }] of this.#running) yield { name, state, summary: summaryOf(behaviour, state) }
  }

  run(step: RecordedStep): void {
    const { actor, head } = step
    const during = activityOf(step)
    const incarnation = head.what === 'start' ? this.#begin(step, head) : this.#running.get(actor)
    if (incarnation === undefined) {
      this.figures.skipped += 1
      return
    }
    this.figures.steps += 1
    this.#observer.onStep?.(step, during)
    this.#writes.begin()
    const before = incarnation.answers
    const answers = new ReplayedAnswers(step)
    incarnation.answers = answers
    let error: Error | undefined
    try {
      this.#handle(incarnation, step)
    } catch (thrown) {
      error = errorOf(thrown)
    }
    incarnation.answers = before
    this.#judge(answers, during, error)
    if (error !== undefined || head.what === 'stop') this.#running.delete(actor)
  }

  /** Creates an incarnation, which has no state yet. */
  #begin(step: RecordedStep, head: Extract<RecordedStep['head'], { what: 'start' }>): Incarnation | undefined {
    const { actor } = step
    const behaviour = this.#program.behaviour(head.kind)
    if (behaviour === undefined) {
      this.#reportDifference(step, 'start', `this program has no actors of the kind '${head.kind}'`)
      return undefined
    }
    const answers = (): ReplayedAnswers => incarnation.answers
    const called = (label: string, given: readonly unknown[], result: unknown): void => {
      const wrong = this.#writes.called(label, given, result)
      if (wrong !== undefined) this.#reportViolation(incarnation.answers.step, activityOf(incarnation.answers.step), wrong)
    }
    const sent = (message: ReplayedMessage): void => this.#observer.onSent?.(incarnation.answers.step, message)
    const incarnation: Incarnation = {
      behaviour,
      context: new ReplayedContext({ ...head, name: actor }, answers, sent),
      resources: new ReplayedResources(answers, inner => this.run(inner), called),
      state: undefined,
      answers: new ReplayedAnswers(step)
    }
    this.#running.set(actor, incarnation)
    return incarnation
  }

  #handle(incarnation: Incarnation, { actor, head, content }: RecordedStep): void {
    const { behaviour, context, resources, state } = incarnation
    context.correlation = 'correlation' in head ? head.correlation : 0
    context.deadlineMs = head.what === 'receive' ? head.deadlineMs : Number.POSITIVE_INFINITY
    context.traceparent = head.what === 'receive' ? head.traceparent : undefined
    switch (head.what) {
      case 'start':
        context.resources = resources.ask('resources', 0, 'resources', [])
        incarnation.state = behaviour.start(completed(content, this.#program.args(actor)), context)
        return
      case 'receive':
        if (content === opaque) throw new Error('the recording does not have this message, because it is not a plain value')
        return void behaviour.receive(state, content, context)
      case 'undelivered':
        return void behaviour.undelivered?.(state, head.reason, context)
      case 'unreachable':
        return void behaviour.unreachable?.(state, head.thread as ThreadAddress, context)
      case 'stop':
        return void behaviour.stop?.(
          state,
          head.isError ? new Error(head.reason) : (head.reason as 'drained' | 'normal'),
          context
        )
      case 'call-back': {
        const object = resources.callBack(head.object)
        if (object === undefined) return
        const method: unknown = head.method === '' ? object : Reflect.get(object, head.method)
        Reflect.apply(method as Function, object, content as unknown[])
      }
    }
  }

  #judge(answers: ReplayedAnswers, during: string, error: Error | undefined): void {
    const { step } = answers
    if (error === undefined) answers.end()
    if (step.end !== 'cut') for (const text of answers.differences) this.#reportDifference(step, during, text)
    const replayedError = error === undefined ? undefined : errorText(error)
    const recordedError = typeof step.end === 'object' ? step.end.error : undefined
    if (replayedError !== undefined && !(error instanceof Unanswered)) {
      this.figures.crashes += 1
      this.#reportViolation(step, during, replayedError)
    }
    if (replayedError === recordedError || step.end === 'cut') return
    const crashed = recordedError === undefined ? 'did not fail' : `failed with ${recordedError}`
    this.#reportDifference(
      step,
      during,
      replayedError === undefined ? `no longer fails; it ${crashed}` : `now fails with ${replayedError}; it ${crashed}`
    )
  }

  #reportViolation({ atMs, actor }: RecordedStep, during: string, text: string): void {
    this.figures.violations += 1
    this.#observer.onViolation?.({ atMs, actor, during, text })
  }

  #reportDifference({ atMs, actor }: RecordedStep, during: string, text: string): void {
    this.figures.differences += 1
    this.#observer.onDifference?.({ atMs, actor, during, text })
  }
}

function summaryOf({ summary }: AnyBehaviour, state: unknown): ReplayedActor['summary'] {
  try {
    return summary?.(state) ?? null
  } catch (error) {
    if (error instanceof Unanswered) return null
    throw error
  }
}

/** Fills in the recorded arguments: wherever a value was not plain, this program's own value is used. */
function completed(recorded: unknown, own: unknown): unknown {
  if (recorded === opaque) return own
  if (typeof recorded !== 'object' || recorded === null || recorded instanceof Uint8Array || Array.isArray(recorded))
    return recorded
  const members = new Map(typeof own === 'object' && own !== null ? Object.entries(own) : [])
  return Object.fromEntries(Object.entries(recorded).map(([name, member]) => [name, completed(member, members.get(name))]))
}

/** What an actor does in a step: the kind of its message, or `start`, `stop` and so on. */
function activityOf({ head, content }: RecordedStep): string {
  if (head.what === 'call-back') return head.method === '' ? 'a call' : head.method
  if (head.what !== 'receive') return head.what
  return typeof content === 'object' && content !== null && 'kind' in content ? String(content.kind) : 'a message'
}
