import { type HostView, isReachable, ownersOf, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { Page, VnodeMessage, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { StoreError } from '../../api/client/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/client/store-core.ts'

type Scan = WithoutReplyTo<Extract<VnodeMessage, { kind: 'scan' }>>

/** How a listing asks the owners of a partition. */
export interface ListingTerms {
  /** Include each key's record. */
  readonly values: boolean
  /** How many of a partition's first owners may be asked: see `filledOwnersOf`. Default: the cluster's N. */
  readonly replicas?: number | undefined
  /** How long the caller waits for a page, in milliseconds; undefined if it sets no timeout. */
  readonly timeoutMs?: number | undefined
  /** Ask all owners for their keys and require a majority, instead of asking one. Not for listings with values. */
  readonly quorum?: boolean | undefined
}

/** Pairs of one partition, in order. */
export interface PartitionPage extends Pick<Page, 'pairs' | 'next'> {
  /** Whether enough owners answered. If not, keys may be missing. */
  readonly isAnswered: boolean
}

/** How long to wait for an owner at first. It doubles with each round in which too few have answered. */
const replicaTimeoutMs = 500
const retryPauseMs = 50
/** How long the owners of a partition are retried, unless the caller has a timeout. */
const retryMsDefault = 3_000
/** A page that takes longer ends early. The next page continues there. */
const pageTimeMsMax = 3_000
/** Shares of the caller's timeout: reads of a page begin within the first, and each is retried for the second. */
const pageShare = 0.2
const retryShare = 0.7

/** Time after which a page of a listing begins no further reads, in milliseconds. */
export function pageTimeMsOf({ timeoutMs }: ListingTerms): number {
  return Math.min(pageTimeMsMax, (timeoutMs ?? Number.POSITIVE_INFINITY) * pageShare)
}

/** Reads pages of partitions for one listing. */
export class PartitionPages {
  readonly #core: StoreCore
  readonly #terms: ListingTerms
  readonly #retryMs: number
  /** Hosts that did not answer, which are asked last. */
  readonly #silent = new Set<string>()

  constructor(core: StoreCore, terms: ListingTerms) {
    this.#core = core
    this.#terms = terms
    this.#retryMs = terms.timeoutMs === undefined ? retryMsDefault : terms.timeoutMs * retryShare
  }

  /** Asks the owners for the pairs after a key, until enough have answered, the time is up, or the others are considered down. */
  async page(partition: number, after: Key, pairsMax: number): Promise<PartitionPage> {
    const { values, replicas, quorum = false } = this.#terms
    const scan: Scan = { kind: 'scan', after, pairsMax, keysOnly: !values }
    const untilMs = this.#core.now() + this.#retryMs
    const pages = new Map<string, Page>()
    const whole = (): number => [...pages.values()].filter(({ corrupt }) => corrupt === 0).length
    for (let roundMs = replicaTimeoutMs; ; roundMs *= 2) {
      const view = this.#core.view!
      const owners = ownersOf(view, partition, replicas ?? view.replicas)
      const open = owners.filter(host => isReachable(host) && !pages.has(host.name))
      const ask = async (host: HostView): Promise<void> => {
        const leftMs = Math.max(retryPauseMs, Math.ceil(untilMs - this.#core.now()))
        const page = await this.#ask(host, partition, scan, Math.min(roundMs, leftMs))
        if (page !== undefined) pages.set(host.name, page)
      }
      if (quorum) await Promise.all(open.map(ask))
      else for (const host of this.#inTurn(open)) if (whole() === 0) await ask(host)
      const isAnswered = quorum ? whole() >= quorumOf(owners.length) : pages.size > 0
      const mayAnswer = owners.some(host => !pages.has(host.name) && (isReachable(host) || host.state === 'suspect'))
      if (isAnswered || !mayAnswer || this.#core.isClosed || this.#core.now() + retryPauseMs >= untilMs)
        return { isAnswered, ...joined([...pages.values()]) }
      await this.#core.pause(retryPauseMs)
    }
  }

  /** A host that was away may still have keys that were deleted meanwhile. */
  #inTurn(hosts: readonly HostView[]): readonly HostView[] {
    const rankOf = ({ name, isBack }: HostView): number => 2 * Number(this.#silent.has(name)) + Number(isBack)
    return hosts.toSorted((a, b) => rankOf(a) - rankOf(b))
  }

  async #ask(host: HostView, partition: number, scan: Scan, timeoutMs: number): Promise<Page | undefined> {
    try {
      const reply = await this.#core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partition)), scan, timeoutMs)
      return reply.kind === 'page' ? reply : undefined
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      this.#silent.add(host.name)
      return undefined
    }
  }
}

/** The keys that any of the pages has, up to the last key that all of them cover. */
function joined(pages: readonly Page[]): Pick<Page, 'pairs' | 'next'> {
  if (pages.length === 1) return { pairs: pages[0]!.pairs, next: pages[0]!.next }
  let next: Key | undefined
  for (const page of pages) if (page.next !== undefined && (next === undefined || page.next < next)) next = page.next
  const byKey = new Map(pages.flatMap(({ pairs }) => pairs.map(pair => [pair.key, pair] as const)))
  const pairs = [...byKey.values()].filter(({ key }) => next === undefined || key <= next)
  return { pairs: pairs.sort((a, b) => (a.key < b.key ? -1 : 1)), next }
}
