import type { BusyClient } from '../../ops/busiest/busiest.ts'
import { rateText } from './figure-text.ts'
import { oneLine } from './text.ts'

/** Formats a count of requests per minute as a rate per second. */
export function minuteRateText(requests: number): string {
  const rate = requests / 60
  return rate > 0 && rate < 0.1 ? '< 0.1/s' : rateText(rate)
}

/** Formats a share from 0 to 1 as a percentage. */
export function shareText(share: number): string {
  return share > 0 && share < 0.01 ? '< 1 %' : `${Math.round(100 * share)} %`
}

/** Says in one sentence which client causes the most load. @param clients the busiest first */
export function clientsSentence(clients: readonly BusyClient[]): string {
  const [first, second] = clients.filter(({ minute }) => minute.share > 0)
  if (first === undefined)
    return `No client was seen in the last ${clients.length === 0 ? 'hour' : 'minute'}. Very short connections may be missed.`
  const name = oneLine(first.client, 64)
  if (second === undefined && first.minute.share > 0.99) return `${name} was the only client in the last minute.`
  return `${name} caused ${shareText(first.minute.share)} of the load in the last minute.`
}
