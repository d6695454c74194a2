import type { HealingShown } from './plan.ts'

/** What the cluster will do and when, or why it will not. @param durationText words for a number of seconds */
export function healingText(healing: HealingShown, durationText: (seconds: number) => string): string {
  const { state, host, detail, seconds_left: left, seconds_postponed: postponed } = healing
  if (host === null) return `${detail} for ${durationText(postponed)}`
  const pause = postponed > 0 ? `. Healing is also postponed for ${durationText(postponed)}` : ''
  if (state === 'blocked') return `${host} is down, and ${cannotHeal}: ${obstacleOf(healing)}${pause}`
  if (left === null || state === 'under way') return detail
  return `${detail} in ${durationText(left)}${state === 'postponed' ? ' (postponed)' : ''}`
}

export const cannotHeal = 'the cluster cannot heal itself'

/** Why healing is blocked. Hosts send the line of their log, whose advice the remedy for the dead host gives in full. */
export function obstacleOf({ detail }: HealingShown): string {
  return /does not heal: (.*)\. Start it, /.exec(detail)?.[1] ?? detail
}
