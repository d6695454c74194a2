import { type Background, causeText } from '../../model/history/host-totals.ts'
import { workKindNamed } from '../../model/repair/work-kinds.ts'
import { comparisonText } from '../../ops/repair/comparison-progress.ts'
import { repairText } from '../../ops/repair/work-summary.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { grouped, oneLine, visible } from './text.ts'

export interface WorkRow {
  readonly host: string
  readonly item: WorkShown['hosts'][number]['items'][number]
}

/** Work that is running or was interrupted. Other work recurs, and may have nothing to do. */
export function notableWork({ hosts }: WorkShown): WorkRow[] {
  return hosts.flatMap(({ host, items }) =>
    items.filter(({ state, lost }) => state === 'running' || lost > 0).map(item => ({ host, item }))
  )
}

export function workWords({ kind, subject }: WorkRow['item']): string {
  const name = oneLine(subject, 64)
  // Hosts up to 0.5.0 have this kind.
  if (kind === 'replicate') return `replicate to datacenter ${name}`
  return workKindNamed(kind)?.words(name) ?? oneLine(kind, 64)
}

/** How far a piece of work is, or why it does not run. */
export function waitWords({ item: { state, ready, kind, subject, comparison, last_loss: loss } }: WorkRow): string {
  if (state === 'running') return comparison ? comparisonText(comparison) : 'running'
  if (ready) return loss?.completed === false ? 'queued' : 'idle'
  if (workKindNamed(kind)?.scope === 'settled host') return 'paused until all hosts are up and none is joining or leaving'
  return `paused until ${oneLine(subject, 64)} is up`
}

/** Figures of the current run: `keys 12, bytes 3,400`. */
export function figureWords({ figures }: WorkRow['item']): string {
  const parts = Object.entries(figures).filter(([, value]) => value !== 0)
  return parts.map(([name, value]) => `${oneLine(name.replaceAll('_', ' '), 40)} ${grouped(value)}`).join(', ')
}

export function workSentence(work: WorkShown): string {
  const silent = work.hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  const parts = [`${visible(repairText(work)).replace(/^./, first => first.toUpperCase())}.`]
  if (silent.length > 0) parts.push(`No answer from ${silent.map(name => oneLine(name, 64)).join(', ')}.`)
  return parts.join(' ')
}

/** What a host has spent on background work in the last seconds, and what held it back. */
export function backgroundSentence({ work, held_back: held }: Background): string {
  const notable = (rates: Background['work']) => Object.entries(rates).filter(([, rate]) => rate >= 0.01)
  const kinds = notable(work).map(([kind, rate]) => `${oneLine(kind, 40)} ${Math.round(100 * rate)} %`)
  if (kinds.length === 0) return 'No kind of background work is currently using 1 % of a thread or more.'
  const causes = notable(held).map(([cause]) => causeText(cause))
  return `Current share of a thread: ${kinds.join(', ')}${causes.length === 0 ? '' : `; throttled by ${causes.join(' and ')}`}.`
}
