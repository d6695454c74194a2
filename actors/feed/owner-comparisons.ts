import { type DescribeWork, workKeeperOf, type WorkReply } from '../repair/work/work-protocol.ts'
import type { HostView } from '../ring/ring-view.ts'
import type { FeedPorts } from './feed-ports.ts'

interface Pair {
  askedMs: number
  /** A complete exchange began and ended between these times. */
  known: { readonly fromMs: number; readonly toMs: number } | undefined
}

/** Least time between two requests about a pair of hosts, and the longest wait for a reply. */
const askMs = 900

/** What a feed knows of the exchanges between hosts. After an exchange, each host has all that the other had before it. */
export class OwnerComparisons {
  readonly #ports: Pick<FeedPorts, 'now' | 'ask'>
  readonly #pairs = new Map<string, Pair>()

  constructor(ports: Pick<FeedPorts, 'now' | 'ask'>) {
    this.#ports = ports
  }

  /** When two hosts had completed an exchange that began after `sinceMs`. If none is known, it asks, and returns Infinity. */
  comparedMs(one: HostView, other: HostView, sinceMs: number): number {
    const [leader, peer] = one.uid < other.uid ? [one, other] : [other, one]
    const id = `${leader.uid} ${peer.uid}`
    const pair = this.#pairs.get(id) ?? { askedMs: Number.NEGATIVE_INFINITY, known: undefined }
    if (pair.known !== undefined && pair.known.fromMs >= sinceMs) return pair.known.toMs
    const nowMs = this.#ports.now()
    if (nowMs - pair.askedMs < askMs) return Number.POSITIVE_INFINITY
    pair.askedMs = nowMs
    this.#pairs.set(id, pair)
    const keeper = workKeeperOf(leader.name).address
    const exchange = { host: peer.name, withinMs: nowMs - sinceMs }
    const request: Omit<DescribeWork, 'replyTo'> = { kind: 'describe-work', exchange }
    this.#ports.ask<WorkReply>(keeper, request, askMs, reply => {
      if (isCompared(reply, peer)) pair.known = { fromMs: sinceMs, toMs: this.#ports.now() }
    })
    return Number.POSITIVE_INFINITY
  }

  forget(): void {
    this.#pairs.clear()
  }
}

function isCompared(reply: WorkReply | undefined, { name }: HostView): boolean {
  if (reply?.kind !== 'work') return reply?.kind === 'compared' && reply.isCompared
  // An earlier release only tells whether an exchange has completed since one of the hosts was away.
  const item = reply.items.find(({ kind, subject }) => kind === 'exchange' && subject === name)
  return item !== undefined && item.ready && item.state === 'waiting' && item.runs > 0 && item.unfinished !== true
}
