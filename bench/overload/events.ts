import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../../api/client/client.ts'
import { flagValue } from '../flag-value.ts'
import { totalOf } from './offered-load.ts'
import type { Outcome, Trial } from './trial.ts'

/** The load before and after a flood, as a multiple of the capacity. */
const calmMultiple = 0.5
const joinMultiple = 1.5
const joinSecondsMax = 120
const joinPollMs = 2_000
const multipleMax = 100
const lockTtlSeconds = 5
const counters = { hints: 'hints_created_total', hedged_reads: 'reads_hedged_total', writes_to_disk: 'store_writes_total' }

export interface EventTerms {
  /** Length of a flood. The phases of the other events last twice as long. */
  readonly seconds: number
  /** The load during `kill` and `cold`, as a multiple of the capacity. */
  readonly steady: number
}

/** Runs an event. @returns the outcome of each of its phases, by the words for its row */
export type OverloadEvent = (trial: Trial, terms: EventTerms) => Promise<Record<string, Outcome>>

const namedEvents = new Map<string, OverloadEvent>(Object.entries({ kill, cold, grow }))

/** Reads `--events`. A number is a flood of that multiple of the capacity. */
export function chosenEvents(): OverloadEvent[] {
  const words = new Set((flagValue('--events') ?? '1.5,3').split(','))
  // A join changes the capacity, so it comes last.
  if (words.delete('grow')) words.add('grow')
  return [...words].map(word => {
    const [named, multiple] = [namedEvents.get(word), Number(word)]
    if (named !== undefined) return named
    if (multiple > 0 && multiple <= multipleMax) return (trial, terms) => flood(trial, terms, multiple)
    const names = [...namedEvents.keys()].join(', ')
    throw new RangeError(`--events has "${word}": choose among ${names}, and multiples of the capacity up to ${multipleMax}`)
  })
}

async function flood(trial: Trial, { seconds }: EventTerms, multiple: number): Promise<Record<string, Outcome>> {
  const { cluster } = trial
  await trial.recover(calmMultiple)
  const store = cluster.system === 'Carillon' ? await connect({ servers: cluster.site.doors[0]!.nats }) : undefined
  try {
    // A leader holds such a lock, and has to renew it during the flood.
    const lock = await store?.lock(`leader-${multiple}`, { ttl: lockTtlSeconds })
    const [before, fromMs] = [(await cluster.metrics?.(counters)) ?? {}, performance.now()]
    const { figures, tallies } = await trial.offer(multiple, seconds)
    const more: Record<string, number> = lock === undefined ? {} : { locks_lost: Number(lock.signal.aborted) }
    const after = Object.entries((await cluster.metrics?.(counters)) ?? {})
    // The flood has continued until now.
    const served = (totalOf(tallies, 'completed') / tallies.length) * ((performance.now() - fromMs) / 1_000)
    for (const [column, count] of after) more[column] = served === 0 ? Number.NaN : (count - before[column]!) / served
    more['recovery_seconds'] = await trial.recover(calmMultiple)
    return { [`${multiple} times the capacity`]: { figures: { ...figures, ...more }, tallies } }
  } finally {
    await store?.close()
  }
}

/** One host is killed, and its callers move to the others. They return some time after it has been started again. */
async function kill(trial: Trial, { seconds, steady }: EventTerms): Promise<Record<string, Outcome>> {
  const { members, site } = trial.cluster
  const [host, doors] = [members.at(-1)!, site.doors.slice(0, -1)]
  await trial.recover(steady)
  await host.kill()
  const down = await trial.offer(steady, 2 * seconds, { doors })
  host.restart()
  trial.limit(host, members.length - 1)
  const { figures, tallies } = await trial.offer(steady, 2 * seconds, { doors })
  const returning = { figures: { ...figures, recovery_seconds: await trial.recover(steady) }, tallies }
  return { 'a host is down': down, 'the host returns': returning }
}

async function cold(trial: Trial, { steady }: EventTerms): Promise<Record<string, Outcome>> {
  const { members } = trial.cluster
  await trial.recover(steady)
  await Promise.all(members.map(host => host.kill()))
  for (const [index, host] of members.entries()) {
    host.restart()
    trial.limit(host, index)
  }
  return { 'all hosts are killed and restarted': { figures: { recovery_seconds: await trial.recover(steady) }, tallies: [] } }
}

async function grow(trial: Trial, { seconds, steady }: EventTerms): Promise<Record<string, Outcome>> {
  const { cluster } = trial
  if (cluster.join === undefined) return {}
  await trial.recover(steady)
  const host = cluster.join()
  trial.limit(host, cluster.members.length)
  const [fromMs, join] = [performance.now(), { seconds: Infinity }]
  const elapsedSeconds = (): number => (performance.now() - fromMs) / 1_000
  const awaitJoin = async (): Promise<void> => {
    while (join.seconds === Infinity && elapsedSeconds() < joinSecondsMax) {
      await wait(joinPollMs, undefined, { ref: false })
      // A flooded host may not answer in time.
      if (await host.hasJoined().catch(() => false)) join.seconds = elapsedSeconds()
    }
  }
  const isOver = (tallies: readonly unknown[]): boolean => tallies.length > 0 && join.seconds < Infinity
  const [{ figures, tallies }] = await Promise.all([trial.offer(joinMultiple, joinSecondsMax, { isOver }), awaitJoin()])
  const joining = { 'a host joins in a flood': { figures: { ...figures, join_seconds: join.seconds }, tallies } }
  if (join.seconds === Infinity) return joining
  const doors = [...cluster.site.doors, host.door]
  return { ...joining, 'the flood after the join': await trial.offer(joinMultiple, 2 * seconds, { doors }) }
}
