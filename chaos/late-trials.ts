// The plan and the verdict of the scenario late-writes.
import type { Random } from '../runtime/random.ts'
import { type Door, doors, type Write } from './door-callers.ts'
import type { ChaosOptions } from './options.ts'

const freezes = ['host', 'nats', 'both'] as const
/** Whose packets no longer reach the host: only the callers', or those of the other hosts too. */
const cuts = ['callers', 'all'] as const
const holdMsMin = 3_000
/** After a longer cut the nats-server has closed its connections, so TCP would deliver nothing. */
const cutMsMax = 6_000
/** The client would send simultaneous writes to one host, which may not be the victim. */
const spacingMs = 2

export const trialBuckets = {
  plain: {},
  latest: { resolver: 'last-write-wins' },
  voted: { type: 'consistent' }
} as const

/** The older write, and the newer one that it must not undo. */
const pairs = [
  ['set', 'set'],
  ['set', 'delete'],
  ['delete', 'set'],
  ['touch', 'set']
] as const

/** One fault that holds up the requests for one host. */
export type Round = { readonly host: number; readonly durationMs: number } & (
  | { readonly kind: 'freeze'; readonly what: (typeof freezes)[number] }
  | { readonly kind: 'cut'; readonly what: (typeof cuts)[number] }
)

/** One key, with an older write that may be held up, and a newer one that begins after the older one's timeout. */
export interface Trial {
  readonly door: Door
  readonly bucket: string
  readonly key: string
  readonly older: Write['operation']
  readonly newer: 'set' | 'delete'
  /** Where a plain caller sends the older write. A neighbour may pass it on to the victim. */
  readonly to: 'victim' | 'neighbour'
  /** When the older write is sent, from the start of the fault. */
  readonly afterMs: number
}

export function planRounds(options: ChaosOptions, random: Random): Round[] {
  const drawn = (msMax: number) => ({
    host: 1 + random.below(options.hosts),
    durationMs: holdMsMin + random.below(msMax - holdMsMin + 1)
  })
  const rounds: Round[] = []
  for (let at = 0; at < options.rounds; at++)
    rounds.push({ kind: 'freeze', what: freezes[at % freezes.length]!, ...drawn(options.freezeMsMax) })
  for (let at = 0; at < options.cuts; at++) rounds.push({ kind: 'cut', what: cuts[at % cuts.length]!, ...drawn(cutMsMax) })
  return rounds
}

/** Most writes leave before the fault is noticed. Others leave near its end, and so are only a little late. */
export function planTrials(number: number, { durationMs }: Round): Trial[] {
  const ways = [
    { to: 'victim', afterMs: 0 },
    { to: 'neighbour', afterMs: 0 },
    { to: 'victim', afterMs: durationMs - holdMsMin }
  ] as const
  const kinds = Object.keys(trialBuckets).flatMap(bucket => pairs.map(([older, newer]) => ({ bucket, older, newer })))
  // The client spreads its keys over all hosts, so it needs more of them.
  const callers = [...doors, 'client'] as const
  return kinds
    .flatMap(kind => ways.flatMap(way => callers.map(door => ({ ...kind, ...way, door }))))
    .map((trial, at) => ({ ...trial, key: `round-${number}-${at}`, afterMs: trial.afterMs + at * spacingMs }))
}

interface Sibling {
  readonly value: unknown
  readonly modifiedMs: number
  readonly expiresMs?: number | undefined
}

/**
 * A value that was stored in time may spread late and become a sibling. That is no harm.
 * @param newerMs when the newer write began, by the wall clock that the rig shares with its hosts
 * @returns what the older write did to the acknowledged newer one; undefined if nothing
 */
export function harmOf(newer: Trial['newer'], newerMs: number, siblings: readonly Sibling[]): string | undefined {
  const kept = siblings.filter(({ value }) => value === 'newer')
  if (newer === 'set' && kept.length === 0) return 'the newer value is gone'
  if (kept.some(({ expiresMs }) => expiresMs !== undefined)) return 'the newer value now expires'
  const late = siblings.find(({ value, modifiedMs }) => value !== 'newer' && modifiedMs > newerMs)
  return late && `an older value was stored ${late.modifiedMs - newerMs} ms after the newer write began`
}
