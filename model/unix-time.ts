import { limits } from './limits.ts'

/*
 * DynamoDB, memcached and a token's `exp` give an expiry as a Unix time. Given in place of a duration, such a number is valid, and
 * means decades. It is accepted, with a warning.
 */

export type DurationUnit = 'seconds' | 'milliseconds'

const yearSeconds = 365.25 * 86_400
/** The years 2020 to 2065. Durations of 50 and of 100 years lie outside. */
const unixSecondsMin = 1.6e9
const unixSecondsMax = 3e9
/** Most warnings of one process or actor. */
const warningsMax = 64

/** Numbers just below the highest `ttl` are meant as "forever", or are what remains of such a `ttl`. */
export function isLikeUnixTime(seconds: number): boolean {
  if (!(seconds >= unixSecondsMin && seconds < unixSecondsMax)) return false
  return seconds > limits.ttlSecondsMax || seconds < limits.ttlSecondsMax - yearSeconds
}

/**
 * As milliseconds, a Unix time in seconds is about three weeks, which may well be meant. So it has to lie in the coming month, and
 * must not be within a second of whole minutes.
 */
export function isLikeUnixSeconds(ms: number, wallMs: number): boolean {
  const aheadDays = (ms - wallMs / 1_000) / 86_400
  return aheadDays > -1 && aheadDays < 31 && (ms + 1_000) % 60_000 > 2_000
}

/**
 * Three to five weeks in milliseconds have the size of a Unix time in seconds. They are the likelier slip if the number is whole days,
 * or would be a time after 2038.
 * @param seconds a number that `isLikeUnixTime`
 */
function slipOf(seconds: number): string {
  return seconds > limits.ttlSecondsMax || seconds % 86_400_000 === 0 ? 'milliseconds' : 'a Unix time'
}

/** @param what names the duration and its place, such as "a ttl in the bucket carts" */
export function unixTimeText(what: string, value: number, unit: DurationUnit): string {
  const seconds = unit === 'seconds' ? value : value / 1_000
  const length = seconds < yearSeconds ? `${Math.round(seconds / 86_400)} days` : `${Math.round(seconds / yearSeconds)} years`
  const slip = unit === 'seconds' ? slipOf(value) : 'a Unix time'
  return `${what} is ${value}, which looks like ${slip}, but is taken as a duration of ${length}: give the ${unit} from now instead`
}

/** The end of an error that refuses a duration; empty unless the value looks like a Unix time, in either unit. */
export function unixTimeHint(value: unknown): string {
  const number = typeof value === 'string' ? Number(value) : value
  if (typeof number !== 'number' || !(isLikeUnixTime(number) || isLikeUnixTime(number / 1_000))) return ''
  return `. It looks like ${isLikeUnixTime(number) ? slipOf(number) : 'a Unix time'}: give the seconds from now instead`
}

export const ttlIn = (bucket: string): string => `a ttl in the bucket ${bucket}`
export const ttlPropertyOf = (bucket: string): string => `the ttl property of the bucket ${bucket}`
export const delayIn = (bucket: string): string => `the delay of a job in the bucket ${bucket}`

/** Remembers the places that have had their warning. */
export class UnixTimeWarnings {
  readonly #places = new Set<string>()

  /** @returns whether the place is to get a warning, which is true at most once */
  claim(place: string): boolean {
    if (this.#places.has(place) || this.#places.size >= warningsMax) return false
    this.#places.add(place)
    return true
  }

  /** For a host: logs the first such duration of each place. */
  check(place: string, seconds: number, log: { warn(fields: Record<string, never>, text: string): void }): void {
    if (isLikeUnixTime(seconds) && this.claim(place)) log.warn({}, unixTimeText(place, seconds, 'seconds'))
  }
}
