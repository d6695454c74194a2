import type { ActorDescription } from '../../runtime/actor.ts'
import { counted, durationText, oneLine } from './text.ts'

/** An actor, supervisor or thread, with the name of the one above it. */
export interface ActorRow extends ActorDescription {
  readonly parent: string | null
}

/** Figures of several actors. */
export interface ActorTotals {
  /** Without supervisors, threads and the host itself. */
  readonly actors: number
  readonly waiting: number
  readonly refused: number
  readonly restarts: number
}

/** More sibling actors of one kind than this are folded. */
const unfoldedMax = 8

/** Caches the rows of each tree: a host may have thousands, and the page re-renders whenever any host answers. */
const rowCache = new WeakMap<ActorDescription, readonly ActorRow[]>()

/** The root and all its descendants. */
export function actorRows(tree: ActorDescription): readonly ActorRow[] {
  const cached = rowCache.get(tree)
  if (cached !== undefined) return cached
  const rows: ActorRow[] = []
  const add = (actor: ActorDescription, parent: string | null): void => {
    rows.push({ parent, ...actor })
    for (const child of actor.children) add(child, actor.name)
  }
  add(tree, null)
  rowCache.set(tree, rows)
  return rows
}

export function totalsOf(rows: readonly ActorDescription[]): ActorTotals {
  const totals = { actors: 0, waiting: 0, refused: 0, restarts: 0 }
  for (const row of rows) {
    if (isWorker(row)) totals.actors++
    totals.waiting += row.mailbox.length
    totals.refused += row.mailbox.refused
    totals.restarts += row.restarts
  }
  return totals
}

export function isWorker({ kind }: ActorDescription): boolean {
  return kind !== 'supervisor' && kind !== 'thread' && kind !== 'host'
}

/** Name of the thread, without the host. */
export function threadOf({ thread }: Pick<ActorDescription, 'thread'>): string {
  return thread.split('.')[1] ?? thread
}

/** Unique on a host. A thread and its supervisor may have the same name. */
export function idOf(actor: Pick<ActorDescription, 'thread' | 'name' | 'kind'>): string {
  return `${threadOf(actor)} ${actor.kind} ${actor.name}`
}

/** Name by which the host knows a single actor; undefined for supervisors, threads and others without a mailbox. */
export function actorName(actor: ActorDescription): string | undefined {
  return actor.mailbox.limit > 0 ? `${threadOf(actor)}.${actor.name}` : undefined
}

/** Whether an actor has failed, has refused messages, or does not run as usual. */
export function isNotable({ restarts, last_crash: crash, state, mailbox }: ActorDescription): boolean {
  return restarts > 0 || crash !== null || mailbox.refused > 0 || !['running', 'stopped'].includes(state)
}

/** The children in their order of start. Many actors of one kind form one group, and every other child a group of its own. */
export function groupsOf(children: readonly ActorDescription[]): ActorDescription[][] {
  const kinds = new Map<string, ActorDescription[]>()
  for (const child of children.filter(isWorker)) {
    if (!kinds.has(child.kind)) kinds.set(child.kind, [])
    kinds.get(child.kind)!.push(child)
  }
  return children.flatMap(child => {
    const alike = kinds.get(child.kind) ?? []
    if (alike.length <= unfoldedMax) return [[child]]
    return child === alike[0] ? [alike] : []
  })
}

/** Messages a second of each actor, by `idOf`, between two answers of a host. An actor that is new has no rate yet. */
export function ratesOf(before: ActorDescription, after: ActorDescription, seconds: number): ReadonlyMap<string, number> {
  const handled = new Map(actorRows(before).map(row => [idOf(row), row.mailbox.handled]))
  return new Map(
    actorRows(after).map(row => [idOf(row), Math.max(0, row.mailbox.handled - (handled.get(idOf(row)) ?? Infinity)) / seconds])
  )
}

/** How full a mailbox is, from 0 to 1. The scale is logarithmic, since a hundred of 16,384 messages already mean a delay. */
export function fullnessOf({ length, limit }: ActorDescription['mailbox']): number {
  return Math.min(1, Math.log1p(length) / Math.log1p(limit > 0 ? limit : 1_000))
}

const strategies: Readonly<Record<string, string>> = {
  'one-for-one': 'only the child that failed',
  'rest-for-one': 'the child that failed and those started after it',
  'one-for-all': 'all children if one fails'
}

/** What a supervisor does; for an actor, its mailbox and the scalar values that it reports about its state. */
export function detailsOf({ name, mailbox, summary = {} }: ActorDescription): string {
  const { strategy, intensity, period_ms: periodMs } = summary
  if (typeof strategy === 'string' && typeof intensity === 'number' && typeof periodMs === 'number')
    return `Restarts ${strategies[strategy] ?? strategy}. Gives up after ${counted(intensity, 'restart')} in ${durationText(periodMs)}.`
  const parts = Object.entries(summary).flatMap(([name, value]) =>
    typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
      ? `${name.replaceAll('_', ' ')} ${value}`
      : []
  )
  const mail = mailbox.limit > 0 ? [`${mailbox.length} of ${counted(mailbox.limit, 'message')} waiting`] : []
  return oneLine([name, ...mail, ...parts].join(', '), 240)
}
