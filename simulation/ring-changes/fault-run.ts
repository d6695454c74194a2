import { addHostRemedy } from '../../model/moves/readiness.ts'
import { BrokenInvariant } from '../../model/assertion.ts'
import { isGone } from '../../model/membership/membership.ts'
import type { Machine } from '../cluster/simulated-cluster.ts'
import { NeverRests } from '../simulation.ts'
import type { Violation } from '../checks/violation.ts'
import { type ChangeKind, changeKinds } from './change-kinds.ts'
import { ReadWatch } from './read-watch.ts'
import { announcementsOf, RingCluster, Stuck } from './ring-cluster.ts'
import type { Placement } from '../../model/ring/teams.ts'

/**
 * What happens to one host after the split. `wipe`: it loses its disk. `remove`: it dies, and an operator removes it. `heal`: the
 * split ends, but this host stays cut off until healing has had its turn.
 */
export const blowKinds = ['restart', 'wipe', 'remove', 'heal'] as const

/** The hosts that the split cuts off, or the others. */
export type Side = 'cut' | 'rest'

/** One combination of faults during one change. */
export interface FaultCase {
  readonly kind: string
  /** Default `spread`. */
  readonly placement?: Placement | undefined
  /** The network splits at this saved step, counted from 1. */
  readonly step: number
  readonly cut: readonly string[]
  /** `side` is where the host starts again, or where the operator gives the order. */
  readonly blow: { readonly kind: (typeof blowKinds)[number]; readonly host: string; readonly side: Side } | undefined
  /** Where the absent host shows up at last; undefined if it never does. */
  readonly back: Side | undefined
}

export interface SavedStep {
  readonly host: string
  /** Whether it has promised a change that it leads itself. */
  readonly promisesOwn: boolean
}

const seed = 1
/** Longest wait for hosts to notice who can be reached. The run then goes on anyway. */
const noticeMsMax = 40_000
/** Time for the hosts to act on what they have noticed. Healing needs the longer one. */
const [actMs, healMs] = [1_200, 3_500]
const commandPauseMs = 3_000
const commandRoundsMax = 20
const namedRemoval = /carillon remove (h\d+)( --accept-loss)?/g

/** Runs a change without faults. @returns its steps, and the hosts that take part */
export function stepsOf(
  kind: ChangeKind,
  placement?: Placement
): { readonly steps: readonly SavedStep[]; readonly hosts: readonly string[] } {
  const cluster = new RingCluster(seed, kind, placement)
  const steps: SavedStep[] = []
  beginChange(cluster, kind, step => steps.push(step))
  cluster.run(noticeMsMax)
  return { steps, hosts: cluster.hosts.machines.map(({ name }) => name).filter(name => name !== kind.absent) }
}

/** @param onStep called whenever a host has saved a new promise, or a row with news about the change */
export function beginChange(cluster: RingCluster, kind: ChangeKind, onStep: (step: SavedStep) => void): void {
  if (kind.hasSpare) cluster.launch(true)
  cluster.until('all hosts know each other', () => cluster.unrest() === undefined)
  kind.beforeOutage?.(cluster)
  if (kind.absent !== undefined) cluster.split([kind.absent])
  const isMissed = ({ name }: Machine): boolean =>
    name === kind.absent ||
    cluster.watch.viewAt(name)!.hosts.every(host => (host.state === 'down') === (host.name === kind.absent))
  cluster.until('the absent host is down', () => cluster.running.every(isMissed))
  kind.prepare?.(cluster)
  const last = new Map(cluster.running.map(machine => [machine, stepText(machine)]))
  cluster.onSave = machine => {
    const text = stepText(machine)
    if (text === last.get(machine)) return
    last.set(machine, text)
    const promisesOwn = machine.saved!.promised?.announced?.some(([uid]) => uid === machine.uid) === true
    onStep({ host: machine.name, promisesOwn })
  }
  kind.begin(cluster)
}

function stepText({ saved }: Machine): string {
  const rows = saved!.members.filter(({ state }) => !isGone(state)).map(row => [row.uid, row.standing, announcementsOf(row)])
  return JSON.stringify([rows, saved!.promised])
}

/** What the hosts have saved about the change, once both sides of a split have come to rest. */
export function savedAfterSplit(faults: FaultCase): string {
  const kind = changeKinds[faults.kind]!
  const cluster = new RingCluster(seed, kind, faults.placement)
  new FaultRun(cluster, kind, faults).split()
  return cluster.running.map(machine => machine.saved && stepText(machine)).join('\n')
}

/** Plays one case to its end. @param onLine gets the history */
export function runFaultCase(faults: FaultCase, onLine?: (line: string) => void): readonly Violation[] {
  const kind = changeKinds[faults.kind]!
  const cluster = new RingCluster(seed, kind, faults.placement, onLine)
  const reads = new ReadWatch(cluster)
  cluster.watch.checkReads = (self, view) => reads.check(self, view)
  try {
    new FaultRun(cluster, kind, faults).play()
  } catch (error) {
    if (!(error instanceof Stuck || error instanceof BrokenInvariant || error instanceof NeverRests)) throw error
    cluster.violate(error instanceof BrokenInvariant ? 'assertions hold' : 'I38', error.message)
  }
  for (const { actor, error } of cluster.hosts.crashes) cluster.violate('no actor crashes', `${actor}: ${error}`)
  return cluster.violations
}

class FaultRun {
  readonly #cluster: RingCluster
  readonly #kind: ChangeKind
  readonly #faults: FaultCase
  readonly #cut: Set<string>
  /** The hosts that reach no other. */
  readonly #alone: Set<string>
  /** The hosts that are off, and that the operator wants out of the cluster. */
  readonly #dead = new Set<string>()
  /** Those of them whose removal was accepted. */
  readonly #removed = new Set<string>()

  constructor(cluster: RingCluster, kind: ChangeKind, faults: FaultCase) {
    this.#cluster = cluster
    this.#kind = kind
    this.#faults = faults
    this.#cut = new Set(faults.cut)
    this.#alone = new Set(kind.absent === undefined ? [] : [kind.absent])
  }

  /** Runs the change up to its step, splits the network, and lets both sides come to rest. */
  split(): void {
    const cluster = this.#cluster
    const { step, cut, blow, back } = this.#faults
    const { absent } = this.#kind
    let steps = 0
    beginChange(cluster, this.#kind, () => {
      if (++steps !== step) return
      cluster.onSave = undefined
      this.#connect()
      // Without a split, the change would be over before a later blow.
      if (cut.length === 0 && blow !== undefined) cluster.hosts.clock.defer(() => this.#strike(blow))
    })
    cluster.until(`step ${step}`, () => steps === step)
    if (absent !== undefined && back === undefined) this.#kill(absent)
    this.#settle(actMs)
  }

  play(): void {
    const cluster = this.#cluster
    const { cut, blow, back } = this.#faults
    const { absent } = this.#kind
    this.split()
    if (cut.length > 0 && blow !== undefined) {
      this.#strike(blow)
      this.#settle(actMs)
    }
    if (blow !== undefined) this.#takeOut(blow)
    if (absent !== undefined && back !== undefined) {
      this.#moveTo(back, absent)
      this.#settle(healMs)
    }
    cluster.split()
    this.#recover()
    this.#restartRemoved()
  }

  #connect(): void {
    this.#cluster.split([...this.#cut], ...[...this.#alone].map(name => [name]))
  }

  #moveTo(side: Side, host: string): void {
    this.#alone.delete(host)
    if (side === 'cut') this.#cut.add(host)
    else this.#cut.delete(host)
    this.#connect()
  }

  #settle(ms: number): void {
    this.#cluster.within(noticeMsMax, () => this.#cluster.isNoticed())
    this.#cluster.run(ms)
  }

  #kill(host: string): void {
    this.#cluster.say(`==== ${host} dies`)
    this.#cluster.hosts.kill(host, true)
    this.#dead.add(host)
  }

  #strike({ kind, host, side }: NonNullable<FaultCase['blow']>): void {
    const cluster = this.#cluster
    if (kind === 'remove') return this.#kill(host)
    if (kind === 'heal') {
      this.#cut.clear()
      this.#alone.add(host)
      return this.#connect()
    }
    this.#moveTo(side, host)
    if (kind === 'wipe') return cluster.wipe(host)
    cluster.say(`==== ${host} restarts`)
    cluster.hosts.kill(host, true)
    cluster.hosts.start(host)
  }

  /** Gives the order that belongs to a blow. */
  #takeOut({ kind, host, side }: NonNullable<FaultCase['blow']>): void {
    const there = this.#cluster.running.filter(({ name }) => !this.#alone.has(name) && this.#cut.has(name) === (side === 'cut'))
    const at = there.at(-1)?.name
    if (at === undefined || kind === 'restart' || kind === 'wipe') return
    if (kind === 'remove') this.#remove(at, host, false)
    else this.#cluster.plan(at, { what: 'postpone', ms: 0 })
    this.#cluster.run(kind === 'heal' ? healMs : actMs)
  }

  /** @returns the answer's text */
  #remove(at: string, name: string, acceptsLoss: boolean): string {
    const cluster = this.#cluster
    cluster.watch.lose(cluster.hosts.machine(name).uid)
    if (acceptsLoss) cluster.watch.end()
    const reply = cluster.order(at, { kind: 'remove', name, order: 'begin', acceptsLoss })
    if (reply?.isRefused === false) this.#removed.add(name)
    return reply?.text ?? ''
  }

  /** The operator removes the dead hosts, and otherwise gives only the commands that the answers name. */
  #recover(): void {
    const cluster = this.#cluster
    const isDone = (): boolean => cluster.unrest() === undefined
    cluster.within(noticeMsMax, () => cluster.isNoticed())
    for (let round = 0; round < commandRoundsMax; round++) {
      const { name: at } = cluster.running[round % cluster.running.length]!
      // A host that has left seems down if all that knew of it have lost their disks.
      for (const { name, hasLeft } of cluster.hosts.machines) if (hasLeft && round > 0) this.#dead.add(name)
      const answers = [...this.#dead].map(name => this.#remove(at, name, false))
      // In the first round, the operator accepts no loss yet.
      for (const [, name = '', flag] of answers.join('\n').matchAll(namedRemoval))
        if (round > 0 && flag !== undefined && this.#dead.has(name)) this.#remove(at, name, true)
      if (cluster.within(commandPauseMs, isDone)) return
      const waits = cluster.order(at, { kind: 'plan', order: { what: 'tell' } })?.text ?? ''
      if (waits.includes(addHostRemedy)) cluster.launch()
      // A keeper that restarts has forgotten an order that it did not answer.
      else if (cluster.hosts.machine(at).saved?.members.some(({ plan }) => plan?.isCommitted === false))
        cluster.plan(at, { what: 'commit' })
    }
    throw new Stuck(`no command is left to try: ${cluster.unrest()}`)
  }

  /** A host that the operator has removed stays out. */
  #restartRemoved(): void {
    const cluster = this.#cluster
    // An order can be lost with the host or the plan that carries it out. The operator then gives it again.
    const hasLostHost = this.#faults.blow?.kind === 'wipe' || this.#faults.blow?.kind === 'remove'
    if (hasLostHost && this.#dead.has(this.#kind.absent ?? '')) this.#remove(cluster.running[0]!.name, this.#kind.absent!, false)
    if (this.#removed.size > 0) cluster.run(actMs)
    for (const name of this.#removed) {
      const machine = cluster.hosts.machine(name)
      const { uid } = machine
      // A host that has saved the news of its healing empties its directory before it hears from any other.
      const isEmptied = machine.saved?.members.some(row => row.uid === uid && isGone(row.state) && row.isHealed === true) ?? true
      if (machine.hasLeft || isEmptied) continue
      cluster.say(`==== ${name} starts again`)
      cluster.hosts.startAnyway(name)
      cluster.within(noticeMsMax, () => !machine.isRunning || machine.uid !== uid)
      if (machine.isRunning) cluster.violate('I16', `${name} was removed by an operator, and runs again with its directory`)
    }
  }
}
