import type { ActorDescription } from '../../runtime/actor.ts'

/** A host's supervision tree, or why it is not known. */
export interface HostTree {
  readonly host: string
  readonly tree: ActorDescription | undefined
  readonly failure: string | undefined
}

/** An actor, supervisor or thread, with its host. */
export interface ActorRow extends Omit<ActorDescription, 'children'> {
  readonly host: string
}

export const actorOrders = Object.freeze({
  restarts: 'restarts',
  crash: 'latest crash',
  mailbox: 'messages that wait',
  refused: 'messages refused',
  handled: 'messages handled'
})

export type ActorOrder = keyof typeof actorOrders

const orderings: Readonly<Record<ActorOrder, (row: ActorRow) => number>> = Object.freeze({
  restarts: row => row.restarts,
  crash: row => crashMs(row),
  mailbox: row => row.mailbox.length,
  refused: row => row.mailbox.refused,
  handled: row => row.mailbox.handled
})

/** Caches the rows of each tree: a host may have thousands, and the page re-renders whenever any host answers. */
const rowCache = new WeakMap<ActorDescription, readonly ActorRow[]>()

/** Every actor of these hosts. */
export function actorRows(trees: readonly HostTree[]): ActorRow[] {
  return trees.flatMap(({ host, tree }) => (tree === undefined ? [] : rowsOf(host, tree)))
}

function rowsOf(host: string, tree: ActorDescription): readonly ActorRow[] {
  const cached = rowCache.get(tree)
  if (cached !== undefined) return cached
  const rows: ActorRow[] = []
  const add = ({ children, ...actor }: ActorDescription): void => {
    rows.push({ host, ...actor })
    children.forEach(add)
  }
  add(tree)
  rowCache.set(tree, rows)
  return rows
}

/** Name by which the host knows a single actor; undefined for supervisors, threads and others without a mailbox. */
export function actorName({ thread, name, mailbox }: Pick<ActorDescription, 'thread' | 'name' | 'mailbox'>): string | undefined {
  return mailbox.limit > 0 ? `${thread.split('.')[1] ?? thread}.${name}` : undefined
}

/** Sorts in descending order. Ties go to the actor that crashed most recently. */
export function sortedActors(rows: readonly ActorRow[], order: ActorOrder): ActorRow[] {
  const valueOf = orderings[order]
  return rows.toSorted((a, b) => valueOf(b) - valueOf(a) || crashMs(b) - crashMs(a))
}

/** Whether an actor has failed or has refused messages. */
export function isNotable({ restarts, last_crash: crash, state, mailbox }: ActorRow): boolean {
  return restarts > 0 || crash !== null || mailbox.refused > 0 || !['running', 'stopped'].includes(state)
}

/** The actor with the most restarts; undefined if none has crashed. */
export function worstActor(rows: readonly ActorRow[]): ActorRow | undefined {
  return sortedActors(
    rows.filter(row => row.last_crash !== null),
    'restarts'
  )[0]
}

function crashMs({ last_crash: crash }: ActorRow): number {
  return crash === null ? 0 : Date.parse(crash.at) || 0
}
