import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import type { OwedListed } from '../../actors/coordinator/datacenters/adopt-protocol.ts'
import type { OwedMessage, OwedReply } from '../../actors/vnode/repair/owed-protocol.ts'
import { takesPart } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import { refTo, addressOf, type Message, threadAddressOf } from '../../bus/bus.ts'
import { bucketOf, type Key, keyBytesOf } from '../../model/key.ts'
import { owedTagOf } from '../../model/repair/owed.ts'
import { badRequest, StoreError } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { surveyRoots, unmatchedIn } from '../datacenters/root-survey.ts'

/** The writes that one datacenter still owes another. */
export interface ReplicationPair {
  readonly from: string
  readonly to: string
  /** Number of keys whose latest write is noted as missing in `to`. */
  readonly keys: number
  /** Age of the oldest missing write; null if none is missing. */
  readonly oldest_seconds: number | null
  /** Why more may be missing than `keys` says. Nothing is missing if `keys` is 0 and this is absent. */
  readonly doubt?: string
}

/** The ledger of one host since its threads started: created = delivered + superseded + pending. */
export interface HostReplication {
  readonly host: string
  readonly dc: string
  /** Whether all its threads answered. If not, the writes that it owes are unknown. */
  readonly reached: boolean
  readonly created: number
  readonly delivered: number
  readonly superseded: number
  readonly pending: number
}

export interface ReplicationShown {
  readonly pairs: readonly ReplicationPair[]
  readonly hosts: readonly HostReplication[]
}

/** A write that a datacenter lacks. */
export interface OwedKeyShown {
  readonly host: string
  readonly bucket: string
  readonly key_base64: string
  readonly seconds: number
}

export interface OwedKeysPage {
  readonly keys: readonly OwedKeyShown[]
  /** Cursor for the next page; null at the end. */
  readonly cursor: string | null
}

interface Cursor {
  readonly host: string
  readonly partition: number
  readonly after: string | null
}

/** Asks every host of every datacenter. Hosts that do not answer are shown as such. */
export async function replicationOf(core: StoreCore, described: RingKeeperReply, timeoutMs: number): Promise<ReplicationShown> {
  const untilMs = core.now() + 1.5 * timeoutMs
  const hosts = hostsOfAll(described.view)
  const lists = await Promise.all(hosts.map(host => askCoordinators<OwedListed>(core, host, 'list-owed', timeoutMs)))
  const shown = hosts.map((host, index): HostReplication => {
    const threads = lists[index]!
    const sum = { created: 0, delivered: 0, superseded: 0, pending: 0 }
    for (const list of threads) {
      for (const name of ['created', 'delivered', 'superseded', 'pending'] as const) sum[name] += list?.figures[name] ?? 0
    }
    return { host: host.name, dc: host.dc, reached: threads.every(list => list !== undefined), ...sum }
  })
  const silent = hosts.filter((host, index) => !shown[index]!.reached && takesPart(host))
  const noted = notedPairs(described.view, hosts, lists, core.wallMs())
  const roots = noted.length === 0 ? [] : await surveyRoots(core, described, new Set(silent), untilMs - core.now())
  const doubtOf = (from: string, to: string, keys: number): string | undefined => {
    const unheard = silent.filter(({ dc }) => dc === from).map(({ name }) => name)
    if (unheard.length > 0) return `there is no answer from ${unheard.join(', ')}`
    const unmatched = keys === 0 ? unmatchedIn(roots, from, to) : 0
    return unmatched === 0 ? undefined : `${unmatched} of ${roots.length} partitions differ, or could not be compared`
  }
  const pairs = noted.map(pair => {
    const doubt = doubtOf(pair.from, pair.to, pair.keys)
    return { ...pair, ...(doubt !== undefined && { doubt }) }
  })
  return { pairs, hosts: shown }
}

/** What the reachable hosts have noted as owed. It compares no data, so it is cheap enough for each check of the health. */
export async function lagsOf(core: StoreCore, view: RingView, timeoutMs: number): Promise<ReplicationPair[]> {
  if (view.others === undefined) return []
  const hosts = hostsOfAll(view).filter(isReachable)
  const lists = await Promise.all(hosts.map(host => askCoordinators<OwedListed>(core, host, 'list-owed', timeoutMs)))
  return notedPairs(view, hosts, lists, core.wallMs())
}

/** @param lists the answers of the data threads of each of `hosts` */
function notedPairs(
  view: RingView,
  hosts: readonly HostView[],
  lists: readonly (readonly (OwedListed | undefined)[])[],
  wallMs: number
): ReplicationPair[] {
  const names = [...new Set(hostsOfAll(view).map(({ dc }) => dc))].sort()
  const pairOf = (from: string, to: string): ReplicationPair => {
    const wanted = owedTagOf(to)
    let [keys, oldestMs] = [0, Infinity]
    for (const list of lists.filter((_, index) => hosts[index]!.dc === from).flat()) {
      for (const { tag, pending } of list?.owed ?? []) if (tag === wanted) keys += pending
      for (const { tag, sinceMs } of list?.oldest ?? []) if (tag === wanted) oldestMs = Math.min(oldestMs, sinceMs)
    }
    return { from, to, keys, oldest_seconds: keys === 0 || oldestMs === Infinity ? null : secondsBetween(oldestMs, wallMs) }
  }
  return names.flatMap(from => names.filter(to => to !== from).map(to => pairOf(from, to)))
}

function secondsBetween(earlierMs: number, laterMs: number): number {
  return Math.max(0, Math.round((laterMs - earlierMs) / 1000))
}

/**
 * The writes that `to` lacks, as recorded by the hosts that will send them, one page at a time.
 * @throws {StoreError} the datacenter does not exist, the cursor is not valid, or a host does not answer
 */
export async function owedKeys(
  core: StoreCore,
  view: RingView,
  query: { readonly to: string; readonly cursor: string; readonly limit: number },
  timeoutMs: number
): Promise<OwedKeysPage> {
  const all = hostsOfAll(view)
  if (!all.some(({ dc }) => dc === query.to)) {
    const known = [...new Set(all.map(({ dc }) => dc))].sort().join(', ')
    throw badRequest(`there is no datacenter ${JSON.stringify(query.to.slice(0, 64))}: expected one of ${known}`)
  }
  const hosts = all.filter(({ dc }) => dc !== query.to)
  const tag = owedTagOf(query.to)
  const start = cursorOf(query.cursor)
  const keys: OwedKeyShown[] = []
  const first = start === undefined ? 0 : hosts.findIndex(({ name }) => name === start.host)
  if (first < 0) throw badRequest('the cursor refers to a host that has left the cluster: start again without a cursor')
  for (const host of hosts.slice(first)) {
    const lists = await askCoordinators<OwedListed>(core, host, 'list-owed', timeoutMs)
    const partitions = lists.flatMap(list => list?.owed ?? []).filter(each => each.tag === tag)
    for (const partition of partitions.map(each => each.partition).sort((a, b) => a - b)) {
      const isStart = host.name === start?.host
      if (isStart && partition < start.partition) continue
      let after = isStart && partition === start.partition && start.after !== null ? (textOf(start.after) as Key) : undefined
      do {
        if (keys.length >= query.limit)
          return { keys, cursor: cursorText({ host: host.name, partition, after: base64Of(after) }) }
        const ask: WithoutReplyTo<Extract<OwedMessage, { kind: 'owed-page' }>> = {
          kind: 'owed-page',
          tag,
          after,
          pairsMax: query.limit - keys.length,
          keysOnly: true
        }
        const page = await core.ask<OwedReply>(refTo(vnodeAddressOf(host, partition)), ask, timeoutMs)
        for (const { key, sinceMs } of page.pairs) {
          const bytes = keyBytesOf(key).toString('base64')
          keys.push({
            host: host.name,
            bucket: bucketOf(key),
            key_base64: bytes,
            seconds: secondsBetween(sinceMs, core.wallMs())
          })
        }
        after = page.next
      } while (after !== undefined)
    }
  }
  return { keys, cursor: null }
}

/** One list for each data thread; undefined if it did not answer. */
export async function askCoordinators<List extends Message>(
  core: StoreCore,
  host: HostView,
  kind: 'list-owed' | 'list-hints',
  timeoutMs: number
): Promise<(List | undefined)[]> {
  const threads = Array.from({ length: host.threads }, async (_, thread) => {
    const to = refTo(addressOf(threadAddressOf(host.name, `data-${thread}`), 'coordinator'))
    try {
      return await core.ask<List>(to, { kind }, timeoutMs)
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return undefined
    }
  })
  return Promise.all(threads)
}

function cursorText(cursor: Cursor): string {
  return Buffer.from(JSON.stringify(cursor)).toString('base64url')
}

function cursorOf(text: string): Cursor | undefined {
  if (text === '') return undefined
  try {
    const { host, partition, after } = JSON.parse(Buffer.from(text, 'base64url').toString()) as Cursor
    if (typeof host === 'string' && Number.isInteger(partition) && (after === null || typeof after === 'string'))
      return { host, partition, after }
  } catch {
    // reported below
  }
  throw badRequest('the cursor is not valid: start again without one')
}

function base64Of(key: Key | undefined): string | null {
  return key === undefined ? null : Buffer.from(key, 'latin1').toString('base64')
}

function textOf(base64: string): string {
  return Buffer.from(base64, 'base64').toString('latin1')
}
