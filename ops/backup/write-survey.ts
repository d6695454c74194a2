import type { HintsListed } from '../../actors/coordinator/coordinator-protocol.ts'
import type { OwedListed } from '../../actors/coordinator/datacenters/adopt-protocol.ts'
import { isLost } from '../../actors/ring/gained-partitions.ts'
import { holdsWrites } from '../../actors/ring/participants.ts'
import { coordinatorAddressOf, type HostView, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { refTo } from '../../bus/bus.ts'
import { owedTagOf } from '../../model/repair/owed.ts'
import { answered } from '../host-questions.ts'

/**
 * Where acknowledged writes wait that have not reached their owners here. They only ever move to the owners, so a later survey
 * can replace an earlier one. Earlier releases send only `silent` and `hints`.
 */
export interface WriteSurvey {
  /** Hosts that did not report which hints they hold. */
  readonly silent: readonly string[]
  /** Each entry: a host with hints, the uid of their target, and their partitions. Hints must be read before the owners. */
  readonly hints: readonly (readonly [host: string, target: number, partitions: readonly number[]])[]
  /** Hosts of other datacenters that owe writes to this one. These are read like hints. */
  readonly owed?: readonly { readonly dc: string; readonly host: string; readonly partitions: readonly number[] }[]
  /** Other datacenters in which some host did not report what it owes. */
  readonly away?: readonly string[]
}

/** The other datacenters that may have writes which this one lacks. */
export function unseenIn({ away = [], owed = [] }: WriteSurvey): string[] {
  return [...new Set([...away, ...owed.map(({ dc }) => dc)])]
}

/** Shorter than the request's own timeout, so that a silent host does not fail the request. */
const listMs = 5_000

export async function surveyWrites(core: StoreCore, view: RingView): Promise<WriteSurvey> {
  // In this order, since an owed write may become a hint here.
  return { ...(await surveyOwed(core, view)), ...(await surveyHints(core, view)) }
}

async function surveyHints(core: StoreCore, view: RingView): Promise<Pick<WriteSurvey, 'silent' | 'hints'>> {
  // Other hosts may use the future ring already.
  const future = new Set(view.future.flat())
  const hosts = view.hosts.filter((host, index) => holdsWrites(host) || future.has(index))
  const lists = await Promise.all(hosts.map(host => askThreads<HintsListed>(core, host, 'list-hints')))
  const hints = hosts.flatMap(({ name }, at) => {
    const kept = (lists[at] ?? []).flatMap(list => list.hints).filter(({ pending }) => pending > 0)
    const partitionsFor = (uid: number) => kept.flatMap(({ target, partition }) => (target === uid ? partition : []))
    return [...new Set(kept.map(({ target }) => target))].map(uid => [name, uid, partitionsFor(uid)] as const)
  })
  return { silent: hosts.filter((_, at) => lists[at] === undefined).map(({ name }) => name), hints }
}

async function surveyOwed(core: StoreCore, view: RingView): Promise<Pick<WriteSurvey, 'owed' | 'away'>> {
  const hosts = (view.others ?? []).flatMap(other => other.hosts.filter(holdsWrites))
  const lists = await Promise.all(hosts.map(host => askThreads<OwedListed>(core, host, 'list-owed')))
  const here = owedTagOf(view.hosts[0]!.dc)
  const owed = hosts.flatMap(({ dc, name }, at) => {
    const notes = (lists[at] ?? []).flatMap(list => list.owed).filter(({ tag, pending }) => tag === here && pending > 0)
    return notes.length === 0 ? [] : [{ dc, host: name, partitions: notes.map(({ partition }) => partition) }]
  })
  return { owed, away: [...new Set(hosts.filter((_, at) => lists[at] === undefined).map(({ dc }) => dc))] }
}

/** @returns undefined unless all data threads of the host answer */
async function askThreads<R extends HintsListed | OwedListed>(
  core: StoreCore,
  host: HostView,
  kind: 'list-hints' | 'list-owed'
): Promise<readonly R[] | undefined> {
  if (isLost(host)) return undefined
  const ask = (thread: number) => answered(core.ask<R>(refTo(coordinatorAddressOf(host, thread)), { kind }, listMs))
  const replies: (R | undefined)[] = await Promise.all(Array.from({ length: host.threads }, (_, thread) => ask(thread)))
  return replies.every(reply => reply !== undefined) ? replies : undefined
}
