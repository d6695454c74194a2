import type { GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { planIn } from '../../model/moves/plan.ts'
import type { Random } from '../../runtime/random.ts'
import { nobody } from './fault-injector.ts'
import type { FaultKind } from './fault-plan.ts'
import type { Machine, SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** Some hosts join, and once they are up, as many leave. Plain data, like faults. */
export interface ResizeCourse {
  /** When the first new host joins. Each further one follows after `apartMs`. */
  readonly growAtMs: number
  readonly apartMs: number
  /** Whether new hosts wait until a plan that includes them is committed. */
  readonly asksFirst: boolean
  /** Time from when all hosts are up until some are told to leave. */
  readonly restMs: number
  readonly leaving: readonly string[]
  /** Whether one plan includes all departures. Otherwise each host is told separately. */
  readonly isPlanned: boolean
}

/** When each stage was reached; undefined if it was not. */
export interface CourseOutcome {
  readonly grownMs: number | undefined
  readonly shrunkMs: number | undefined
}

const growMsMin = 3_000
const growMsMax = 15_000
const apartMsMax = 6_000
const restMsMin = 2_000
const restMsMax = 12_000
const pollMs = 250
/** How long the operator waits before it repeats an order. */
const orderMs = 2_000

/** Changes of the ring that only the course itself makes. */
const ringChangeKinds: readonly FaultKind[] = ['replicas', 'join', 'leave', 'remove', 'replace', 'weight', 'outage']
/**
 * Restoring a disk from before a host joined would give two hosts one identity. So these faults only affect the initial hosts.
 */
const initialHostKinds: readonly FaultKind[] = ['wipe', 'restore', 'corrupt']

/** Kinds of faults during a course, for all hosts and for the initial ones. */
export function faultsBeside(kinds: readonly FaultKind[]): {
  readonly all: readonly FaultKind[]
  readonly first: readonly FaultKind[]
} {
  return {
    all: kinds.filter(kind => !ringChangeKinds.includes(kind) && !initialHostKinds.includes(kind)),
    first: kinds.filter(kind => initialHostKinds.includes(kind))
  }
}

export function drawResize(names: readonly string[], count: number, fromMs: number, dice: Random): ResizeCourse {
  const first = dice.below(names.length)
  const second = (first + 1 + dice.below(names.length - 1)) % names.length
  const leaving = [names[first]!, names[second]!]
  while (leaving.length < count)
    leaving.push(names.filter(name => !leaving.includes(name))[dice.below(names.length - leaving.length)]!)
  return {
    growAtMs: fromMs + growMsMin + dice.below(growMsMax - growMsMin),
    // Half of the teams start at once, so that some partitions change all their owners in one step.
    apartMs: count > 2 && dice.next() < 0.5 ? 0 : dice.below(apartMsMax),
    asksFirst: dice.next() < 0.3,
    restMs: restMsMin + dice.below(restMsMax - restMsMin),
    leaving,
    isPlanned: dice.next() < 0.7
  }
}

/** Carries out a course. It checks the progress on the hosts' disks, and repeats orders that were lost. */
export class ResizeOperator {
  readonly #cluster: SimulatedCluster
  readonly #course: ResizeCourse
  readonly #newcomers: readonly Machine[]
  readonly #chance: Random
  readonly #order: (host: string, message: GossipMessage) => void
  #members: readonly string[] = []
  #grownMs: number | undefined
  #shrunkMs: number | undefined
  #orderAtMs = 0

  /** @param order sends an order to a host's gossip agent */
  constructor(
    cluster: SimulatedCluster,
    course: ResizeCourse,
    newcomers: readonly Machine[],
    order: (host: string, message: GossipMessage) => void
  ) {
    this.#cluster = cluster
    this.#course = course
    this.#newcomers = newcomers
    this.#chance = cluster.random.fork('resize')
    this.#order = order
  }

  get outcome(): CourseOutcome {
    return { grownMs: this.#grownMs, shrunkMs: this.#shrunkMs }
  }

  get isOver(): boolean {
    return this.#shrunkMs !== undefined
  }

  /** Hosts with a place on the ring, as known to a client that checks it a few times per second. */
  get members(): readonly string[] {
    return this.#members
  }

  begin(): void {
    const { simulation } = this.#cluster
    const { growAtMs, apartMs } = this.#course
    for (const [index, { name }] of this.#newcomers.entries())
      simulation.at(growAtMs + index * apartMs, () => this.#cluster.arrive(name))
    this.#poll()
  }

  #poll(): void {
    const { clock, simulation, machines } = this.#cluster
    const nowMs = clock.now()
    this.#members = machines.filter(machine => this.#hasPlace(machine)).map(({ name }) => name)
    if (this.#grownMs === undefined) this.#grow(nowMs)
    else if (nowMs >= this.#grownMs + this.#course.restMs) this.#shrink(nowMs, this.#course.leaving)
    if (!this.isOver) simulation.at(nowMs + pollMs, () => this.#poll())
  }

  #grow(nowMs: number): void {
    if (this.#areAllUp()) this.#grownMs = nowMs
    else if (this.#course.asksFirst && this.#isTimeToOrder(nowMs))
      this.#plan(this.#newcomers.filter(({ hasCome }) => hasCome).map(({ name }) => ({ kind: 'join', host: name })))
  }

  #shrink(nowMs: number, leaving: readonly string[]): void {
    const remaining = leaving.filter(name => !this.#cluster.isGone(name))
    if (remaining.length === 0) {
      this.#shrunkMs = nowMs
      this.#members = this.#cluster.present.map(({ name }) => name)
    } else if (this.#isTimeToOrder(nowMs)) {
      if (this.#course.isPlanned) this.#plan(remaining.map(host => ({ kind: 'leave', host })))
      else for (const name of remaining) this.#order(name, { kind: 'leave', order: 'begin', replyTo: nobody })
    }
  }

  #isTimeToOrder(nowMs: number): boolean {
    if (nowMs < this.#orderAtMs) return false
    this.#orderAtMs = nowMs + orderMs
    return true
  }

  /** Stages the missing changes and commits them, at any host that can currently receive messages. */
  #plan(changes: readonly { readonly kind: 'join' | 'leave'; readonly host: string }[]): void {
    const { machines, simulation, clock } = this.#cluster
    const reachable = machines.filter(({ isRunning, name }) => isRunning && !this.#cluster.host(name).isPaused)
    const asked = reachable[this.#chance.below(Math.max(1, reachable.length))]
    // A host that knows of a committed plan would refuse another change.
    if (asked === undefined || planIn(asked.saved?.members ?? [])?.plan.isCommitted === true) return
    for (const change of changes)
      this.#order(asked.name, { kind: 'plan', order: { what: 'stage', change }, replyTo: nobody as never })
    simulation.at(clock.now() + orderMs / 2, () =>
      this.#order(asked.name, { kind: 'plan', order: { what: 'commit' }, replyTo: nobody as never })
    )
  }

  /** Whether some running host's disk lists every machine as up, under its current uid. */
  #areAllUp(): boolean {
    const { machines } = this.#cluster
    return (
      machines.every(({ hasCome }) => hasCome) &&
      machines.some(({ saved, isRunning }) => {
        const rows = saved?.members ?? []
        const isUp = ({ uid }: Machine): boolean =>
          rows.some(row => row.uid === uid && row.standing === 'up' && row.isWaiting !== true)
        return isRunning && machines.every(isUp)
      })
    )
  }

  #hasPlace({ hasCome, uid, name }: Machine): boolean {
    if (!hasCome || this.#cluster.isGone(name)) return false
    const rows = this.#cluster.machines.flatMap(({ saved }) => saved?.members.find(member => member.uid === uid) ?? [])
    return rows.some(({ standing }) => standing === 'up') && rows.every(({ standing }) => standing !== 'drained')
  }
}
