import { addressOf, type Ref, refTo, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { Degradation } from '../../model/membership/disk-health.ts'
import type { Misplacement } from '../../model/membership/misplacement.ts'
import { wireOfDegradedHosts, wireRangeOf } from '../../model/wire-version.ts'
import type { Context } from '../../runtime/actor.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import type { ClusterShape, SeenMember } from './gossip-protocol.ts'
import type { BucketTable, ServedProperties } from '../ring/bucket-table.ts'
import type { RingNews } from '../ring/ring-news.ts'
import type { RingView, TransferPace } from '../ring/ring-view.ts'

/** How often to renew a subscription. It expires after twice this time. */
export const ringLeaseMs = 2_000

/** Handled by the ring keeper of a host: `HOST.system.ring-keeper`. */
export type RingKeeperMessage =
  /**
   * From the disk watcher of any host, every `degradationRenewalMs` while its disk is ill; from its gossip agent for a slow
   * network.
   */
  | { readonly kind: 'degraded'; readonly uid: number; readonly thread: ThreadAddress; readonly mark: Degradation }
  /** Timer: that thread has not renewed its report. */
  | { readonly kind: 'mark-over'; readonly thread: ThreadAddress }
  /** Timer: that host no longer counts as back from a full memory. */
  | { readonly kind: 'return-over'; readonly uid: number }
  /** From the gossip agent, each time that it refuses a host for its datacenter. */
  | { readonly kind: 'turned-away'; readonly misplacement: Misplacement }
  /** Timer: that host has stopped asking to be let in. */
  | { readonly kind: 'knock-over'; readonly host: string }
  /** From the gossip agent, whenever its view has changed. */
  | {
      readonly kind: 'members'
      readonly members: readonly SeenMember[]
      readonly cluster: ClusterShape
      /** Uid of the host whose place on the ring is changing; 0 if there is none. */
      readonly moving: number
      /** Set if that host is a newcomer whose attempt has failed. It keeps its turn, but the future ring is the present one. */
      readonly isStalled?: true
      /** While this host gives up its place: the epoch of the view in which it stops serving reads; otherwise ''. */
      readonly closing: string
      /** See `RingView.pace`. */
      readonly pace?: TransferPace | undefined
      /** See `RingView.isUnconfirmed`. */
      readonly isUnconfirmed?: true
    }
  /** From the gossip agent, whenever its bucket table has changed. */
  | { readonly kind: 'buckets'; readonly table: BucketTable }
  /** Returns everything that the ring keeper knows. The reply is `cluster`. */
  | { readonly kind: 'describe-cluster'; readonly have?: undefined; readonly replyTo: Ref<RingKeeperReply> }
  /** The same for a caller that keeps an earlier reply, whose ring has the revision `have`. */
  | { readonly kind: 'describe-cluster'; readonly have: string; readonly replyTo: Ref<RingKeeperReply | ClusterUnchanged> }
  /**
   * Subscribes to the ring and the bucket table. The reply is `ring`, now and after each change. Repeat it every `ringLeaseMs`,
   * because either side may have restarted. `have` is the revision that the subscriber has, '' at first.
   */
  | { readonly kind: 'subscribe'; readonly have: string; readonly replyTo: Ref<RingNews> }

/** Reply to `describe-cluster`. */
export type RingKeeperReply = {
  readonly kind: 'cluster'
  readonly cluster: ClusterShape
  readonly view: RingView
  readonly table: BucketTable
  readonly defaults: ServedProperties
}

export interface ClusterUnchanged {
  readonly kind: 'cluster-unchanged'
}

/** The ring keeper of a host, which runs on its system thread. */
export function ringKeeperOf(system: ThreadAddress): Ref<RingKeeperMessage> {
  return refTo(addressOf(system, 'ring-keeper'))
}

/** Subscribes an actor to the ring of its host, or renews its subscription. @param have the revision that it has, if any */
export function subscribeToRing(context: Pick<Context, 'host' | 'signal' | 'replyRef'>, have = ''): void {
  const keeper = ringKeeperOf(threadAddressOf(context.host, 'system'))
  context.signal(keeper, { kind: 'subscribe', have, replyTo: context.replyRef<RingNews>(0) })
}

/** Handled by each actor that calls `followRing`, from its own timer: call it again. */
export interface RenewRing {
  readonly kind: 'renew-ring'
}

/** Subscribes an actor to the ring, and sends it `renew-ring` when the subscription is due. @param view the ring that it has */
export function followRing(
  context: Pick<Context<RenewRing>, 'host' | 'signal' | 'replyRef' | 'after' | 'now'>,
  view: RingView | undefined
): void {
  subscribeToRing(context, view?.revision)
  context.after(untilNextMs(context.now(), ringLeaseMs), { kind: 'renew-ring' })
}

/** How often the report of a degraded host is renewed, and how long it lasts without that. */
export const degradationRenewalMs = 1_000
export const degradationLeaseMs = 5_000

/** Sets or renews this thread's report at the ring keepers of those hosts that understand it. @param uid of this host */
export function announceDegradation(
  uid: number,
  degradation: Degradation,
  hosts: readonly { readonly name: string; readonly version: string }[],
  context: Pick<Context, 'signal' | 'thread'>
): void {
  for (const { name, version } of hosts) {
    if (wireRangeOf(version).most < wireOfDegradedHosts) continue
    context.signal(ringKeeperOf(threadAddressOf(name, 'system')), {
      kind: 'degraded',
      uid,
      thread: context.thread,
      mark: degradation
    })
  }
}
