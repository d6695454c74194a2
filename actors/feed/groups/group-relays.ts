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
 * For this long, a host that has lost a group does not take it back from a silent host that is still up. If the two cannot reach
 * each other, they would otherwise take it in turns, and neither would ever finish waiting for the members of the other.
 */
const yieldMs = 60_000

interface Relay {
  readonly to: ThreadAddress
  readonly yieldsUntilMs: number
  usedMs: number
}

export interface RelayPorts {
  readonly feeds: FeedPorts
  reply(to: PullChanges['replyTo'], reply: ChangesPulled | Fault): void
  /** Serves a request here after all. @param silent the thread that has not served it */
  takeOver(pull: MemberPull, silent: ThreadAddress): void
}

/** Passes the requests of members on to the host that serves their group, so that one host at a time lends its keys. */
export class GroupRelays {
  readonly #ports: RelayPorts
  /** By group. An entry lasts for a lease after its last request, and while this host yields. */
  readonly #relays = new Map<string, Relay>()

  constructor(ports: RelayPorts) {
    this.#ports = ports
  }

  /** @param hasLost whether the other thread has taken the group from this one */
  add(id: string, to: ThreadAddress, hasLost: boolean): void {
    const nowMs = this.#ports.feeds.now()
    this.#relays.set(id, { to, usedMs: nowMs, yieldsUntilMs: hasLost ? nowMs + yieldMs : nowMs })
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
      if (reply === undefined && feeds.now() < relay.yieldsUntilMs && isServingThread(relay.to, feeds.view()))
        return this.#ports.reply(replyTo, unreached(relay.to))
      if (this.#relays.get(id) === relay) this.#relays.delete(id)
      this.#ports.takeOver({ ...pull, waitMs: 0 }, relay.to)
    })
    return true
  }

  tick(nowMs: number): void {
    for (const [id, { usedMs, yieldsUntilMs }] of this.#relays)
      if (nowMs >= Math.max(usedMs + leaseMs, yieldsUntilMs)) this.#relays.delete(id)
  }
}

function unreached(thread: ThreadAddress): Fault {
  return fault('unavailable', `${hostOf(thread)} serves the group, but does not answer this host: try again, or ask another host`)
}

/** A degraded host keeps its groups. Its own members stay with it, so it would only take them back. */
export function isServingThread(thread: ThreadAddress, view: RingView): boolean {
  const host = hostNamed(view, hostOf(thread))
  return host !== undefined && isReachable(host) && !startsOrStops(host)
}
