import { setImmediate as nextTurn, setTimeout as wait } from 'node:timers/promises'
import type { Store } from '../../api/client/store.ts'
import { until } from '../../bench/targets/waiting.ts'
import { limits } from '../../model/limits.ts'
import { type Callers, callersAt, type Door, doors, type Ending } from '../door-callers.ts'
import { harmOf, planRounds, planTrials, type Round, type Trial, trialBuckets } from '../late-trials.ts'
import { clientsSide, type Cut } from '../network.ts'
import { type Stage, withStore } from '../scenario.ts'
import { eachOf } from '../shell.ts'

export const lateWritesFlags = { partitions: 16 }

const timeoutMs = 1_000
/** A busy host may read a request almost a timeout late, and then rightly work on it for another. */
const givesUpMs = 2 * timeoutMs
const newerTerms = { value: 'newer', timeoutMs: 2_000, listensMs: 3_000, hasDeadline: false }
/** Limits both a prolonged fault, and how long a caller listens for a late reply. */
const holdMsMax = 20_000
/** Time for released requests to do their harm. The check at the end of the run finds what takes longer. */
const actsMs = 1_000
const patienceMs = 90_000
const inFlight = 16
const shownMax = 3

/** A trial, and what has become of it. */
interface Played extends Trial {
  readonly round: Round
  ending?: Ending
  /** Whether the older write has waited for its whole timeout without success. */
  isHeld?: boolean
  /** When the newer write began, by the wall clock. */
  newerMs?: number
  isOverwritten?: boolean
  /** Whether it was held and overwritten before the fault ended. Only such a trial proves something. */
  isAtRisk?: boolean
  harm?: string | undefined
}

type Places = Readonly<Record<Trial['to'] | 'bystander', Callers>>

/**
 * Writes time out at a host that is frozen or cut off. Their keys are then overwritten at another host, and the fault ends.
 * Each of those newer writes has to stay.
 */
export async function lateWrites(stage: Stage): Promise<void> {
  const { options, cluster, random, report } = stage
  const rounds = planRounds(options, random).filter(({ kind }) => kind === 'freeze' || cluster.network !== undefined)
  if (options.cuts > 0 && cluster.network === undefined) report.skip('the cuts', 'they need a network for each host')
  const all: Played[] = []
  await withStore(stage, async store => {
    for (const [name, properties] of Object.entries(trialBuckets))
      if (name !== 'plain') await insist(() => store.bucket(name).configure(properties))
    for (const [at, round] of rounds.entries()) {
      const trials = planTrials(at + 1, round).map(trial => ({ ...trial, round }))
      const tookMs = await playRound(stage, store, round, trials)
      await findHarm(store, trials)
      report.figure(`round ${at + 1}, ${textOf(round)}, ${(tookMs / 1000).toFixed(1)} s`, figuresOf(trials))
      all.push(...trials)
    }
    await wait(givesUpMs)
    await findHarm(store, all)
  })
  for (const kind of new Set(rounds.map(round => round.kind))) {
    const trials = all.filter(({ round }) => round.kind === kind)
    report.figure(`all ${kind}s`, figuresOf(trials))
    for (const door of doors) report.violate(...violationsAt(door, trials).map(text => `${kind}s, ${door}: ${text}`))
  }
}

/** @returns how long the fault lasted, in milliseconds */
async function playRound(stage: Stage, store: Store, round: Round, trials: readonly Played[]): Promise<number> {
  const { cluster } = stage
  await eachOf(trials, inFlight, async ({ bucket, key }) => {
    await insist(() => store.bucket(bucket).set(key, 'first', { consistency: 'all', timeoutMs }))
  })
  const callers = (step: number) => callersAt(cluster.hosts[(round.host - 1 + step) % cluster.hosts.length]!, store)
  const places = { victim: await callers(0), neighbour: await callers(1), bystander: await callers(2) }
  // Some HTTP requests then wait in open connections, and the others in new ones.
  await Promise.all(Array.from({ length: inFlight / 2 }, () => cluster.viewOf(cluster.host(round.host))))

  const endFault = await beginFault(stage, round)
  const startMs = performance.now()
  const holding = async (): Promise<number> => {
    await wait(round.durationMs)
    // On a busy machine, the newer writes need longer.
    const isOver = () => doors.every(door => isReady(door, trials)) || performance.now() - startMs > holdMsMax
    await until('the fault may end', isOver, patienceMs)
    for (const trial of trials) trial.isAtRisk = trial.isHeld === true && trial.isOverwritten === true
    await endFault()
    return performance.now() - startMs
  }
  const [tookMs] = await Promise.all([holding(), ...trials.map(trial => playTrial(trial, places))])
  await cluster.settled()
  await wait(actsMs)
  for (const each of Object.values(places)) await each.close()
  return tookMs
}

/** @returns a function that ends the fault */
async function beginFault({ cluster }: Stage, round: Round): Promise<() => Promise<void>> {
  if (round.kind === 'freeze') {
    cluster.host(round.host).freeze(round.what)
    return async () => cluster.host(round.host).thaw()
  }
  const others = round.what === 'all' ? cluster.hosts.map(({ place }) => place.number) : []
  const cuts = [clientsSide, ...others].map((from): Cut => ({ from, to: round.host, loss: 'all' }))
  await cluster.network!.cut(cuts)
  return () => cluster.network!.reconnect(cuts)
}

async function playTrial(trial: Played, places: Places): Promise<void> {
  const { door, bucket, key, round } = trial
  await wait(trial.afterMs)
  // In a cut, HTTP connections stay open, as a proxy's would. So only the deadline can stop their requests.
  const hasDeadline = round.kind === 'cut'
  const listensMs = hasDeadline ? holdMsMax : givesUpMs
  const write = { operation: trial.older, bucket, key, value: 'older', timeoutMs, listensMs, hasDeadline }
  const older = places[trial.to][door](write).then(ending => (trial.ending = ending))
  // Counts from when the request has left, even if this process is slow.
  await nextTurn()
  const givenUp = wait(givesUpMs)
  const early = await Promise.race([older, wait(timeoutMs - limits.lateMarginMs)])
  await Promise.all([givenUp, hasDeadline && door !== 'client' ? undefined : older])
  trial.isHeld = early === undefined && trial.ending !== 'acknowledged'
  await wait(limits.lateMarginMs)

  trial.newerMs = Date.now()
  // The client's newer write would queue behind its older one, and hide the harm.
  const newerDoor = door === 'client' ? 'nats' : door
  const overwrite = () => places.bystander[newerDoor]({ operation: trial.newer, bucket, key, ...newerTerms })
  await until(`${bucket}/${key} is overwritten by ${newerDoor}`, async () => (await overwrite()) === 'acknowledged', patienceMs)
  trial.isOverwritten = true
  await older
}

/** Whether ending the fault now would test this door, as far as this fault holds up its requests. */
function isReady(door: Door, trials: readonly Played[]): boolean {
  const held = trials.filter(trial => trial.door === door && trial.isHeld !== false)
  return held.length === 0 || held.some(({ isOverwritten }) => isOverwritten)
}

async function findHarm(store: Store, trials: readonly Played[]): Promise<void> {
  await eachOf(trials, inFlight, async trial => {
    const found = await insist(() => store.bucket(trial.bucket).get(trial.key, { consistency: 'all', sloppy: false }))
    trial.harm ??= harmOf(trial.newer, trial.newerMs!, found?.siblings ?? [])
  })
}

function violationsAt(door: Door, all: readonly Played[]): string[] {
  const trials = all.filter(trial => trial.door === door)
  const undone = trials.filter(({ harm }) => harm !== undefined)
  const shown = undone
    .slice(0, shownMax)
    .map(({ bucket, key, older, to, round, harm }) => `${older} of ${bucket}/${key} at the ${to}, ${textOf(round)}: ${harm}`)
  const violations = undone.length === 0 ? [] : [`late requests undid ${undone.length} acknowledged writes (${shown.join('; ')})`]
  if (trials.some(({ ending }) => ending === 'invalid')) violations.push('a host refused a request as invalid')
  if (!trials.some(({ isAtRisk }) => isAtRisk))
    violations.push('nothing was tested: no request was held past its timeout while its key was overwritten')
  return violations
}

function figuresOf(trials: readonly Played[]): object {
  const count = (counts: (trial: Played) => boolean | undefined) =>
    Object.fromEntries(doors.map(door => [door, trials.filter(trial => trial.door === door && counts(trial)).length]))
  return { at_risk: count(({ isAtRisk }) => isAtRisk), undone: count(({ harm }) => harm !== undefined) }
}

function textOf({ kind, what, host }: Round): string {
  return `${kind} (${what}) of host-${host}`
}

/** Repeats a call that is not under test, since it may fail on a busy machine. */
async function insist<T>(call: () => Promise<T>): Promise<T> {
  for (const endMs = performance.now() + patienceMs; ; await wait(limits.overloadRetryMs)) {
    try {
      return await call()
    } catch (error) {
      if (performance.now() > endMs) throw error
    }
  }
}
