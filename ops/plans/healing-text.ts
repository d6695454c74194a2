import { counted } from '../../api/wording.ts'
import type { HealingShown } from './plan.ts'

/** What the cluster will do and when, or why it will not. @param durationText words for a number of seconds */
export function healingText(healing: HealingShown, durationText: (seconds: number) => string): string {
  const { state, host, detail, seconds_left: left, seconds_postponed: postponed } = healing
  const timeText = (seconds: number): string => (seconds < 2 * 3_600 ? durationText(seconds) : longTimeText(seconds))
  if (host === null) return `${detail} for ${timeText(postponed)}`
  const pause = postponed > 0 ? `. Healing is also postponed for ${timeText(postponed)}` : ''
  if (state === 'blocked') return `${host} is down, and ${cannotHeal}: ${obstacleOf(healing)}${pause}`
  if (left === null || state === 'under way') return detail
  return `${detail} in ${timeText(left)}${state === 'postponed' ? ' (postponed)' : ''}`
}

/** Two units: with one, a postponement of 4 hours would read as 3 hours a second later. */
function longTimeText(seconds: number): string {
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3_600)]
  const rest = (count: number, noun: string): string => (count === 0 ? '' : ` ${counted(count, noun)}`)
  return hours < 48
    ? counted(hours, 'hour') + rest(minutes % 60, 'minute')
    : counted(Math.floor(hours / 24), 'day') + rest(hours % 24, 'hour')
}

export const cannotHeal = 'the cluster cannot heal itself'

/**
 * Why healing is blocked. Hosts send their whole log line, whose opening words differ between releases. Its advice is left out,
 * because the remedy for the dead host gives it in full.
 */
export function obstacleOf({ detail }: HealingShown): string {
  return /^\S+ is down, and [^:]*: (.*)\. Start it, /.exec(detail)?.[1] ?? detail
}
