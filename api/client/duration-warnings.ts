import { isLikeUnixSeconds, isLikeUnixTime, unixTimeText, UnixTimeWarnings } from '../../model/unix-time.ts'

/*
 * Warns a program of a Unix time in place of a duration, once for each place. An adapter or a command checks before the client
 * does, so the warning has the terms of what the user has called.
 */

const warnings = new UnixTimeWarnings()

function warnProcess(text: string): void {
  process.emitWarning(text, { code: 'CARILLON_UNIX_TIME' })
}

/** @param placeOf names the duration, and is only called for a suspicious one */
export function checkSeconds(seconds: unknown, placeOf: (name: string) => string, name: string, warn = warnProcess): void {
  if (typeof seconds !== 'number' || !isLikeUnixTime(seconds)) return
  const place = placeOf(name)
  if (warnings.claim(place)) warn(unixTimeText(place, seconds, 'seconds'))
}

/** @param what names the duration in the warning @param place is warned of once; default: `what` */
export function checkMilliseconds(ms: unknown, what: string, place = what): void {
  // No duration below a day is suspicious, so most calls do not read the clock.
  if (typeof ms !== 'number' || ms < 86_400_000) return
  // The program has computed the number from its own `Date`, even if its tests fake that.
  const isLike = isLikeUnixTime(ms / 1_000) || isLikeUnixSeconds(ms, Date.now())
  if (isLike && warnings.claim(place)) warnProcess(unixTimeText(what, ms, 'milliseconds'))
}
