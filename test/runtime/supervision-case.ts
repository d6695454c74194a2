import t from 'tap'
import type { ActorDescription, ActorSpec, ChildSpec, RestartType, SupervisorSpec } from '../../runtime/actor.ts'
import { Shutdown } from '../../runtime/supervision/child.ts'
import { fits } from '../patterns.ts'
import { actor, type ProbeMessage, refOf, type Rig, rig, tell } from './rig.ts'

/**
 * One case of supervision: a tree, the events that happen to it, and the history that is expected. Trees and events are short
 * texts, so that a case can be read at a glance.
 */
export interface SupervisionCase {
  /** The case in OTP's supervisor_SUITE that this one repeats, or resembles most. */
  readonly otp: string
  readonly name: string
  readonly tree: Sketch
  /**
   * `b crash`, `b fail` (exits with an error), `b exit` (exits normally), `b shutdown` (exits with a `Shutdown`), `b busy`, `b idle`,
   * `b fails 2` (its next two starts fail), `first:b fails 1` (the same before the first start), `wait 100`, `pool add x?`,
   * `pool remove x`, `stop` (the whole tree).
   */
  readonly events: readonly string[]
  /** After the first start: `+a` started, `!a` failed to start, `-a REASON` ended. */
  readonly history: string
  /** Actors that still run at the end, in the order of the tree. */
  readonly alive: string
  /** The whole tree gave up. */
  readonly gaveUp?: boolean
  /** Number of crash reports. Default: one for each actor that ended with an error or failed to start. */
  readonly crashes?: number
}

/** A supervisor. An actor is given by its name: `a` is permanent, `a?` transient, `a!` temporary. */
export interface Sketch {
  readonly strategy?: SupervisorSpec['strategy']
  readonly name?: string
  readonly intensity?: number
  readonly periodMs?: number
  readonly backoff?: SupervisorSpec['backoff']
  readonly restart?: RestartType
  /** Shutdown times by actor name. Default: that of the runtime. */
  readonly shutdownMs?: Readonly<Record<string, number>>
  readonly children: readonly (string | Sketch)[]
}

interface CaseState {
  readonly history: string[]
  readonly failures: Map<string, { start: number }>
  readonly busy: Set<string>
}

const restartBySign: Readonly<Record<string, RestartType>> = { '?': 'transient', '!': 'temporary' }

function actorOf(word: string, caseState: CaseState, shutdownMs: Sketch['shutdownMs']): ActorSpec {
  const restart = restartBySign[word.at(-1)!] ?? 'permanent'
  const name = restart === 'permanent' ? word : word.slice(0, -1)
  let failures = caseState.failures.get(name)
  if (failures === undefined) caseState.failures.set(name, (failures = { start: 0 }))
  const ownShutdownMs = shutdownMs?.[name]
  return actor(
    name,
    { history: caseState.history, failures, idle: () => !caseState.busy.has(name) },
    { restart, ...(ownShutdownMs === undefined ? {} : { shutdownMs: ownShutdownMs }) }
  )
}

function specOf(sketch: Sketch, caseState: CaseState): SupervisorSpec {
  const { strategy = 'one-for-one', name = 'root', intensity = 3, periodMs = 5_000, backoff, restart, shutdownMs } = sketch
  const children = sketch.children.map(
    (child): ChildSpec => (typeof child === 'string' ? actorOf(child, caseState, shutdownMs) : specOf(child, caseState))
  )
  return {
    type: 'supervisor',
    name,
    strategy,
    intensity,
    periodMs,
    children,
    ...(backoff === undefined ? {} : { backoff }),
    ...(restart === undefined ? {} : { restart })
  }
}

const exits: Readonly<Record<string, () => ProbeMessage>> = {
  crash: () => ({ kind: 'crash' }),
  fail: () => ({ kind: 'fail' }),
  exit: () => ({ kind: 'exit' }),
  shutdown: () => ({ kind: 'do', work: context => context.exit(new Shutdown('on request')) })
}

function applyEvent(event: string, r: Rig, caseState: CaseState): void {
  const [subject = '', verb = '', object = ''] = event.split(' ')
  const exit = exits[verb]
  if (exit !== undefined) tell(r, subject, exit())
  else if (subject === 'wait') r.clock.advance(Number(verb))
  else if (subject === 'stop') void r.system.stop()
  else if (verb === 'fails') caseState.failures.get(subject)!.start = Number(object)
  else if (verb === 'busy') caseState.busy.add(subject)
  else if (verb === 'idle') idle(subject, r, caseState)
  else if (verb === 'add') r.system.startChild(subject, actorOf(object, caseState, undefined))
  else if (verb === 'remove') r.system.stopChild(subject, object)
  else throw new RangeError(`no such event: ${event}`)
  r.clock.advance(0)
}

/** The runtime checks whether an actor is idle after each of its messages, so it is sent one. */
function idle(subject: string, r: Rig, caseState: CaseState): void {
  caseState.busy.delete(subject)
  r.system.signal(refOf(r, subject), { kind: 'do', work: () => undefined })
}

export function supervisionCase({ otp, name, tree, events, history, alive, gaveUp = false, crashes }: SupervisionCase): void {
  t.test(`I21: ${otp}: ${name}`, async t => {
    const caseState: CaseState = { history: [], failures: new Map(), busy: new Set() }
    const spec = specOf(tree, caseState)
    // These events make the first start fail, so they come before it.
    const before = events.filter(event => event.startsWith('first:'))
    for (const event of before) applyEvent(event.slice('first:'.length), rig(), caseState)
    const r = rig()
    let refusal: unknown
    try {
      r.system.start(spec)
    } catch (error) {
      refusal = error
    }
    const first = before.length > 0 ? 0 : caseState.history.length
    for (const event of events.slice(before.length)) applyEvent(event, r, caseState)
    t.equal(caseState.history.slice(first).join(' '), history)
    t.equal(runningActors(r.system.describe()).join(' '), alive)
    t.equal(r.gaveUp.length, gaveUp ? 1 : 0)
    if (before.length > 0) fits(t, refusal, { message: /did not start: its child/ })
    else t.equal(refusal, undefined)
    const failures = caseState.history.filter(entry => entry.startsWith('!') || entry.endsWith(' Error')).length
    t.equal(r.crashes.length, crashes ?? failures, 'crash reports')
    if (alive !== '') return
    r.clock.advance(60_000)
    t.equal(r.clock.waiting, 0, 'no timer is left behind')
  })
}

function runningActors(description: ActorDescription): string[] {
  if (description.kind !== 'supervisor') return description.state === 'running' ? [description.name] : []
  return description.children.flatMap(runningActors)
}
