import type { ActorDescription } from '../../runtime/actor.ts'
import type { CrashShown } from '../../runtime/supervision/crash.ts'
import { type ActorRow, actorRows, idOf, threadOf } from './actor-rows.ts'
import { counted, oneLine, timeText } from './text.ts'
import { waitWords, type WorkRow, workWords } from './work-words.ts'

type WorkItem = WorkRow['item']

/** The latest failure of an actor, supervisor, thread or nats-server, and what followed it. */
export interface Crash {
  readonly id: string
  readonly host: string
  readonly thread: string
  readonly name: string
  readonly atMs: number
  /** What it did, as a predicate: `crashed on the message write`. */
  readonly event: string
  readonly reason: string
  readonly restartedBy: string | null
  /** Undefined if it is no longer in the tree. */
  readonly actor: ActorDescription | undefined
  /** What became of its repair work, if it had any. */
  readonly work?: { readonly title: string; readonly text: string; readonly isTaken: boolean }
}

const reasonMax = 300
const events: Readonly<Record<string, string>> = { supervisor: 'gave up', thread: 'died', process: 'died' }

/** One entry for each part of a host that has failed. @param items the host's repair work */
export function crashesOf(host: string, tree: ActorDescription, items: readonly WorkItem[] = []): Crash[] {
  const rows = actorRows(tree)
  const crashes = new Map<string, Crash>()
  for (const row of rows) {
    // The thread's list is more exact, and comes first. Hosts of earlier releases have none.
    for (const shown of [...(row.actor_crashes ?? []), ...lastCrashOf(row)]) {
      const id = idOf({ thread: row.thread, kind: shown.kind, name: shown.actor })
      const atMs = Date.parse(shown.at)
      if (!row.actor_crashes?.includes(shown) && crashes.get(id)?.atMs === atMs) continue
      const on = shown.message_kind === null ? '' : ` on the message ${oneLine(shown.message_kind, 60)}`
      crashes.set(id, {
        id,
        host,
        thread: threadOf(row),
        name: shown.actor,
        atMs,
        event: `${events[shown.kind] ?? 'crashed'}${on}`,
        reason: oneLine(shown.error.split('\n')[0]!, reasonMax),
        restartedBy: shown.restarted_by ?? null,
        actor: rows.find(other => other.name === shown.actor && idOf(other) === id)
      })
    }
  }
  const found = [...crashes.values()].map(crash => withHandoffs(crash, items))
  return items.reduce((all, item) => withLoss(all, host, item), found)
}

function lastCrashOf({ name, kind, state, parent, last_crash: crash }: ActorRow): CrashShown[] {
  return crash === null ? [] : [{ ...crash, actor: name, kind, restarted_by: state === 'stopped' ? null : parent }]
}

/** If the work keeper ends, its workers end with it. The next keeper starts all work again. */
function withHandoffs(crash: Crash, items: readonly WorkItem[]): Crash {
  const handoffs = items.filter(({ kind }) => kind === 'handoff')
  if (crash.thread !== 'system' || !['system', 'work-keeper'].includes(crash.name) || handoffs.length === 0) return crash
  const done = handoffs.filter(({ runs }) => runs > 0).length
  const text = `Handoff to ${done} of ${counted(handoffs.length, 'host')} has run since then.`
  return { ...crash, work: { title: 'the new work-keeper took over', text, isTaken: true } }
}

/** Adds to a worker's crash who took over. A worker that fell silent did not crash, and gets an entry of its own. */
function withLoss(crashes: Crash[], host: string, item: WorkItem): Crash[] {
  const { last_loss: loss } = item
  if (loss === undefined) return crashes
  const name = `${item.kind}-${item.subject}`.slice(0, 64)
  const crash = crashes.find(each => each.thread === 'system' && each.name === name)
  // The keeper has not noticed the latest crash yet.
  if (crash !== undefined && crash.atMs > loss.at_ms) return crashes
  const titles = { restarted: 'it resumed its work', new: 'a new worker took over', none: 'work-keeper reclaimed its work' }
  const progress = loss.completed ? 'completed' : waitWords({ host, item })
  const work = {
    title: titles[loss.successor ?? 'none'],
    text: `Task: ${workWords(item)} (${progress})`,
    isTaken: loss.successor !== null
  }
  const [event, reason] = {
    crash: ['crashed', 'see the log for the error'],
    silence: ['stopped responding', 'it did not renew its lease'],
    start: ['did not start', 'it could not be started']
  }[loss.cause] as [string, string]
  const own = { id: name, host, thread: 'system', name, atMs: loss.at_ms, event, reason, actor: undefined }
  const known = crash !== undefined && loss.cause !== 'silence' ? crash : undefined
  const entry = known ?? { ...own, restartedBy: loss.cause === 'crash' ? 'work' : null }
  return [...crashes.filter(each => each !== crash), { ...entry, work }]
}

/** @param crashes the latest first @param hosts those that have answered */
export function crashSentence(crashes: readonly Crash[], hosts: readonly string[], nowMs: number): string {
  const [latest] = crashes
  if (latest === undefined) {
    const where = hosts.length === 1 ? `${oneLine(hosts[0]!, 64)} since it` : `${counted(hosts.length, 'host')} since they`
    return `Nothing has crashed on ${where} started.`
  }
  const { name, host, event, atMs, restartedBy, actor } = latest
  const verb = actor?.state === 'restarting' || actor?.state === 'starting' ? 'is restarting' : 'restarted'
  const after = restartedBy === null ? '' : `, and ${restarterWords(latest)} ${verb} it`
  return `${oneLine(name, 64)} on ${oneLine(host, 64)} ${event} at ${timeText(atMs, nowMs)}${after}.`
}

export function restarterWords({ host, restartedBy }: Crash): string {
  return restartedBy === host ? 'its host' : `the supervisor ${oneLine(restartedBy ?? '', 64)}`
}
