import type { PlanOrder, WantedChange } from '../../actors/membership/gossip-protocol.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { planIn } from '../../model/moves/plan.ts'
import type { Random } from '../../runtime/random.ts'
import type { Machine, SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** How long the operator waits before it repeats an order. */
const orderMs = 2_000

/** How a plan is carried out. */
export interface PlanCourse {
  readonly atMs: number
  readonly lastsMs: number
  /** Pause half-way, and resume at the end. */
  readonly isPaused: boolean
  /** At the end, undo what is not done yet. */
  readonly isAborted: boolean
}

/** Stages, commits, pauses and aborts changes, each time at any host that can currently receive messages. */
export class PlanOperator {
  /** Whether a fault gives some bucket n = 1. */
  hasSingleCopies = false
  readonly #cluster: SimulatedCluster
  readonly #chance: Random
  readonly #order: (host: string, order: PlanOrder) => void

  constructor(cluster: SimulatedCluster, chance: Random, order: (host: string, order: PlanOrder) => void) {
    this.#cluster = cluster
    this.#chance = chance
    this.#order = order
  }

  /** @param isDone judges by the hosts' disks; a change that is done is not requested again */
  carryOut(course: PlanCourse, change: () => WantedChange | undefined, isDone: () => boolean): { begin(): void; end(): void } {
    const { simulation, clock } = this.#cluster
    const endMs = course.atMs + course.lastsMs
    const pausedMs = course.isPaused ? course.atMs + course.lastsMs / 2 : endMs
    const ask = (): void => {
      const nowMs = clock.now()
      if (nowMs >= endMs || isDone()) return
      if (nowMs >= pausedMs) this.#orderAnyHost({ what: 'pause' })
      else {
        const wanted = change()
        const host = this.#anyHost()
        // A host that knows of a committed plan would refuse another change.
        if (wanted !== undefined && host !== undefined && planIn(host.saved?.members ?? [])?.plan.isCommitted !== true) {
          this.#order(host.name, { what: 'stage', change: wanted })
          simulation.at(nowMs + orderMs / 2, () => this.#orderAnyHost({ what: this.#wouldLoseKeys() ? 'abort' : 'commit' }))
        }
      }
      simulation.at(nowMs + orderMs, ask)
    }
    return {
      begin: ask,
      end: () => {
        if (course.isAborted) this.#orderAnyHost({ what: 'abort' })
        this.#orderAnyHost({ what: 'resume' })
      }
    }
  }

  /** Resumes plans, until none is paused: an order may be lost, or reach the plan's keeper while it starts. */
  resume(): void {
    const { present, simulation, clock } = this.#cluster
    for (const { name, isRunning } of present) if (isRunning) this.#order(name, { what: 'resume' })
    if (present.some(machine => this.rowOf(machine)?.plan?.isPaused === true))
      simulation.at(clock.now() + orderMs, () => this.resume())
  }

  /** Member row of a machine's host, as found on its own disk. */
  rowOf({ uid, saved }: Machine): Member | undefined {
    return saved?.members.find(member => member.uid === uid)
  }

  /** Whether the machine's own row shows that its host has the weight, or is gone. */
  hasWeight(machine: Machine, weight: number): boolean {
    const row = this.rowOf(machine)
    return row !== undefined && (isGone(row.state) || (row.weight === weight && row.nextWeight === undefined))
  }

  /** A plan that replaces a dead host warns that the single copies on that host will be lost. */
  #wouldLoseKeys(): boolean {
    const changes = this.#cluster.machines.flatMap(machine => this.rowOf(machine)?.plan?.changes ?? [])
    return this.hasSingleCopies && changes.some(change => change.kind === 'replace' && change.isDead)
  }

  #orderAnyHost(order: PlanOrder): void {
    const host = this.#anyHost()
    if (host !== undefined) this.#order(host.name, order)
  }

  #anyHost(): Machine | undefined {
    const reachable = this.#cluster.machines.filter(({ isRunning, name }) => isRunning && !this.#cluster.host(name).isPaused)
    return reachable[this.#chance.below(Math.max(1, reachable.length))]
  }
}
