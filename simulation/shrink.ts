import type { Outcome } from './run.ts'
import type { Scenario } from './scenario.ts'
import type { Violation } from './checks/violation.ts'

export interface Shrunk {
  readonly scenario: Scenario
  readonly violation: Violation
  /** Number of runs that shrinking took. */
  readonly runs: number
}

export interface ShrinkOptions {
  readonly run: (scenario: Scenario) => Outcome | Promise<Outcome>
  readonly runsMax: number
  /** Called after each step that made the scenario smaller. */
  readonly onStep?: (scenario: Scenario, runs: number) => void
}

const hostsMin = 3
const spanMsMin = 200

/**
 * Shrinks a failing scenario for as long as it violates the same invariant. It tries fewer acts and faults, calmer links,
 * fewer clients and operations, less time, and fewer hosts.
 * @see Zeller, Hildebrandt, Simplifying and Isolating Failure-Inducing Input (2002), for the faults
 * @throws {RangeError} the scenario does not violate anything
 */
export async function shrink(scenario: Scenario, options: ShrinkOptions): Promise<Shrunk> {
  let runs = 0
  const failure = async (candidate: Scenario, invariant?: string): Promise<Violation | undefined> => {
    runs++
    const { violations } = await options.run(candidate)
    return invariant === undefined ? violations[0] : violations.find(found => found.invariant === invariant)
  }
  const first = await failure(scenario)
  if (first === undefined) throw new RangeError('the scenario violates no invariant: shrink one that fails')
  let best = scenario
  let violation = first
  const accepts = async (candidate: Scenario): Promise<boolean> => {
    if (runs >= options.runsMax) return false
    const found = await failure(candidate, first.invariant)
    if (found === undefined) return false
    best = candidate
    violation = found
    options.onStep?.(best, runs)
    return true
  }
  for (let before: Scenario | undefined; before !== best && runs < options.runsMax; ) {
    before = best
    await shorten(
      () => best,
      () => violation,
      accepts
    )
    await dropActs(() => best, accepts)
    await dropFaults(() => best, accepts)
    await calm(() => best, accepts)
    await dropClients(() => best, accepts)
    await dropHost(() => best, accepts)
    await dropOperations(() => best, accepts)
  }
  return { scenario: best, violation, runs }
}

type Current = () => Scenario
type Accepts = (candidate: Scenario) => Promise<boolean>

/** Ends the run shortly after the violation, then halves the time. */
async function shorten(current: Current, violation: () => Violation, accepts: Accepts): Promise<void> {
  const { atMs } = violation()
  const { fromMs, untilMs } = current()
  if (atMs > fromMs && atMs + 1_000 < untilMs) await accepts(endingAt(current(), Math.ceil(atMs + 1_000)))
  for (let share = 0.5; share < 0.95; share += 0.2) {
    while (current().untilMs - fromMs > spanMsMin && (await accepts(endingAt(current(), spanned(current(), share)))));
  }
}

function spanned({ fromMs, untilMs }: Scenario, share: number): number {
  return Math.floor(fromMs + (untilMs - fromMs) * share)
}

function endingAt(scenario: Scenario, untilMs: number): Scenario {
  const faults = scenario.faults
    .filter(fault => fault.atMs < untilMs)
    .map(fault => ({ ...fault, lastsMs: Math.min(fault.lastsMs, untilMs - fault.atMs) }))
  return { ...scenario, untilMs, faults }
}

/** Removes groups of faults, from large groups down to single faults. */
async function dropFaults(current: Current, accepts: Accepts): Promise<void> {
  for (let size = Math.ceil(current().faults.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < current().faults.length; ) {
      const faults = current().faults.filter((_, index) => index < at || index >= at + size)
      if (!(await accepts({ ...current(), faults }))) at += size
    }
  }
}

async function dropActs(current: Current, accepts: Accepts): Promise<void> {
  for (const act of current().acts?.toReversed() ?? [])
    await accepts({ ...current(), acts: current().acts!.filter(each => each !== act) })
}

async function calm(current: Current, accepts: Accepts): Promise<void> {
  const { weather } = current()
  for (const name of ['loss', 'duplication', 'reordering', 'rerouting'] as const) {
    if ((weather[name] ?? 0) > 0) await accepts({ ...current(), weather: { ...current().weather, [name]: 0 } })
  }
  if (weather.delayMaxMs > 1) await accepts({ ...current(), weather: { ...current().weather, delayMaxMs: 1 } })
}

async function dropClients(current: Current, accepts: Accepts): Promise<void> {
  for (let at = 0; at < current().clients.length && current().clients.length > 1; ) {
    const clients = current().clients.filter((_, index) => index !== at)
    if (!(await accepts({ ...current(), clients }))) at++
  }
}

/** Removes the last host if no fault refers to it. */
async function dropHost(current: Current, accepts: Accepts): Promise<void> {
  while (current().hosts > hostsMin) {
    const { hosts, faults } = current()
    const name = `"h${hosts}"`
    if (faults.some(fault => JSON.stringify(fault).includes(name))) return
    if (!(await accepts({ ...current(), hosts: hosts - 1 }))) return
  }
}

async function dropOperations(current: Current, accepts: Accepts): Promise<void> {
  const first = Math.min(current().operationsMax, 1_000)
  for (let operationsMax = first; operationsMax >= 1; operationsMax = Math.floor(operationsMax / 2)) {
    if (operationsMax < current().operationsMax && !(await accepts({ ...current(), operationsMax }))) return
  }
}
