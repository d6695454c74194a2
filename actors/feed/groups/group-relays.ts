import { hostOf, type ThreadAddress } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import type { Refused } from '../../coordinator/coordinator-protocol.ts'
import { hostNamed, isReachable, type RingView, startsOrStops } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { type ChangesPulled, type FeedShare, feedServerOf, leaseMs, type PullChanges } from '../feed-protocol.ts'
import { groupIdOf } from './group-records.ts'

/** A member's request. */
export type MemberPull = PullChanges & { readonly share: FeedShare }

/** Time for the other host beyond the request's wait. A client allows more, so this host can still answer in its place. */
const graceMs = 1_500
/**
 * For this long, a host that has lost a group does not take it back from a silent host that is up and has members. If the two
 * cannot reach each other, they would otherwise take it in turns, and neither would ever finish its wait for members.
 */
const yieldMs = 60_000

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
  /** By group: until when this host yields. */
  readonly #yields = new Map<string, number>()

  constructor(ports: RelayPorts) {
    this.#ports = ports
  }

  /** @param hasLost whether the other thread has taken the group from this one */
  add(id: string, to: ThreadAddress, hasLost: boolean): void {
    const nowMs = this.#ports.feeds.now()
    this.#relays.set(id, { to, usedMs: nowMs })
    if (hasLost) this.#yields.set(id, nowMs + yieldMs)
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
      // The next request reads the record again, which shows whether the other host still has members.
      if (reply === undefined && this.#yields.has(id) && isServingThread(relay.to, feeds.view()))
        return this.#ports.reply(replyTo, unreached(relay.to))
      this.#ports.takeOver({ ...pull, waitMs: 0 }, relay.to)
    })
    return true
  }

  tick(nowMs: number): void {
    for (const [id, { usedMs }] of this.#relays) if (nowMs - usedMs >= leaseMs) this.#relays.delete(id)
    for (const [id, untilMs] of this.#yields) if (untilMs <= nowMs) this.#yields.delete(id)
  }
}

function unreached(thread: ThreadAddress): Fault {
  return fault('unavailable', `${hostOf(thread)} serves the group, but does not answer this host: try again in a moment`)
}

/** A degraded host keeps its groups. Its own members stay with it, so it would only take them back. */
export function isServingThread(thread: ThreadAddress, view: RingView): boolean {
  const host = hostNamed(view, hostOf(thread))
  return host !== undefined && isReachable(host) && !startsOrStops(host)
}
