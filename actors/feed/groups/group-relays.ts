import { hostOf, type ThreadAddress } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { Refused } from '../../coordinator/coordinator-protocol.ts'
import { hostNamed, isReachable, type RingView, startsOrStops } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { type ChangesPulled, type FeedShare, feedServerOf, leaseMs, lentChangesMax, type PullChanges } from '../feed-protocol.ts'
import { formerHost } from './group-loans.ts'
import type { GroupName } from './group-protocol.ts'
import { groupIdOf } from './group-records.ts'

/** A member's request. */
export type MemberPull = PullChanges & { readonly share: FeedShare }

/** Time for the other host beyond the request's wait. A client allows more, so this host can still answer in its place. */
const graceMs = 1_500

export interface RelayPorts {
  readonly feeds: FeedPorts
  reply(to: PullChanges['replyTo'], reply: ChangesPulled | Fault): void
  /** Serves a request here after all. @param silent the thread that has not served it */
  takeOver(pull: MemberPull, silent: ThreadAddress): void
}

/** Passes the requests of members on to the host that serves their group, so that one host at a time lends its keys. */
export class GroupRelays {
  readonly #ports: RelayPorts
  /** By group. An entry lasts for a lease after its last request. */
  readonly #relays = new Map<string, { readonly to: ThreadAddress; usedMs: number }>()

  constructor(ports: RelayPorts) {
    this.#ports = ports
  }

  add(id: string, to: ThreadAddress): void {
    this.#relays.set(id, { to, usedMs: this.#ports.feeds.now() })
  }

  /** @returns whether another host serves the group, and gets the request */
  pass(pull: MemberPull): boolean {
    if (this.#relays.size === 0) return false
    const { feeds } = this.#ports
    const { replyTo, share, ...request } = pull
    const id = groupIdOf({ group: share.group, ...request })
    const relay = this.#relays.get(id)
    if (relay === undefined) return false
    // A request is relayed only once. If it comes here, its sender has read that this host serves the group.
    if (share.isRelayed === true || !isServingThread(relay.to, feeds.view())) {
      this.#relays.delete(id)
      return false
    }
    relay.usedMs = feeds.now()
    const relayed = { share: { ...share, isRelayed: true }, ...request }
    feeds.ask<ChangesPulled | Refused>(feedServerOf(relay.to), relayed, request.waitMs + graceMs, reply => {
      if (reply?.kind === 'changes-pulled') return this.#ports.reply(replyTo, { ...reply, servedBy: hostOf(relay.to) })
      if (reply !== undefined && reply.fault.code !== 'unavailable') return this.#ports.reply(replyTo, reply.fault)
      if (this.#relays.get(id) === relay) this.#relays.delete(id)
      this.#ports.takeOver({ ...pull, waitMs: 0 }, relay.to)
    })
    return true
  }

  tick(nowMs: number): void {
    for (const [id, { usedMs }] of this.#relays) if (nowMs - usedMs >= leaseMs) this.#relays.delete(id)
  }
}

/** Has the thread that serves a group deliver these keys again. It gets them as from members that were late, and leave. */
export function reportLate(
  { bucket, prefix, group }: GroupName,
  keys: readonly Key[],
  to: ThreadAddress,
  feeds: FeedPorts
): void {
  for (let at = 0; at < keys.length; at += lentChangesMax) {
    const handled = keys.slice(at, at + lentChangesMax)
    const report = { handled: handled.length, hasFailed: false, keys: { handled, begun: [], isLate: true } }
    const share: FeedShare = { group, member: formerHost, seen: 1, leavesAfter: handled.length, report }
    const request = { kind: 'pull-changes', bucket, prefix, since: '', waitMs: 0, share }
    feeds.ask(feedServerOf(to), request, leaseMs, () => {})
  }
}

/** A degraded host keeps its groups. It goes on serving its own members, so a host that took over would be a second server. */
export function isServingThread(thread: ThreadAddress, view: RingView): boolean {
  const host = hostNamed(view, hostOf(thread))
  return host !== undefined && isReachable(host) && !startsOrStops(host)
}
