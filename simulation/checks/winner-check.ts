import { keyText } from '../../model/key.ts'
import type { ReadCheck } from './read-check.ts'
import type { SteadyTimes } from './steady-times.ts'
import { conditionCodes } from '../clients/workload.ts'
import { bitOf, type KeyHistory, type WriteEvent, type WriteHistory } from './write-history.ts'

export const oneWinner = 'one winner'

/**
 * Of several conditional writes to one version of a key, only one takes effect, provided that all coordinators let the same
 * replica decide. That holds in steady times. At other times two may succeed; their values are then siblings, which other checks
 * cover.
 */
export function checkWinners(history: WriteHistory, times: SteadyTimes, check: ReadCheck): void {
  for (const keyHistory of history.keys.values()) {
    const conditional = keyHistory.events.filter(event => event.etag !== undefined)
    checkWinnersOf(keyHistory, conditional, times, check)
    checkDefeatsOf(keyHistory, conditional, times, check)
  }
}

function checkWinnersOf(history: KeyHistory, conditional: readonly WriteEvent[], times: SteadyTimes, check: ReadCheck): void {
  const winners = conditional.filter(({ fate }) => fate === 'acknowledged')
  for (const [index, first] of winners.entries()) {
    for (const second of winners.slice(index + 1)) {
      const why = rivalryOf(first, second, history)
      if (why === undefined || !times.holds(first.begunMs, Math.max(first.endedMs, second.endedMs))) continue
      const text = `${nameOf(first)} and ${nameOf(second)} of ${keyText(history.key)} were both acknowledged, and ${why}`
      check.report(oneWinner, history.key, text, Math.max(first.endedMs, second.endedMs))
    }
  }
}

/** @returns why at most one of the two writes can have found the key as its writer had read it; undefined if both can */
function rivalryOf(first: WriteEvent, second: WriteEvent, { deletes }: KeyHistory): string | undefined {
  if (first.etag !== '' && first.etag === second.etag) return `both replaced the version with the ETag ${first.etag}`
  if (first.kind === 'delete' || second.kind === 'delete') return undefined
  const both = bitOf(first) | bitOf(second)
  if (((first.ancestors | second.ancestors) & both) !== 0n) return undefined
  if (deletes.some(({ fate, ancestors }) => fate !== 'refused' && (ancestors & both) !== 0n)) return undefined
  return 'neither writer had seen the value of the other'
}

/** A conditional write is only refused if another write came first. */
function checkDefeatsOf(
  { key, events }: KeyHistory,
  conditional: readonly WriteEvent[],
  times: SteadyTimes,
  check: ReadCheck
): void {
  for (const event of conditional) {
    const { fate, code, begunMs, endedMs, ancestors } = event
    if (fate !== 'refused' || code === undefined || !conditionCodes.includes(code)) continue
    const isRival = (other: WriteEvent): boolean =>
      other !== event && other.fate !== 'refused' && other.begunMs <= endedMs && (ancestors & bitOf(other)) === 0n
    if (events.some(isRival) || !times.holds(begunMs, endedMs)) continue
    const text = `${nameOf(event)} of ${keyText(key)} was refused (${code}), although no other write had changed the key`
    check.report(oneWinner, key, text, endedMs)
  }
}

function nameOf({ id, kind, etag }: WriteEvent): string {
  return `${kind === 'delete' ? 'delete' : etag === '' ? 'create' : 'put'} ${id}`
}
