import type { UndeliveredReason } from '../../../bus/bus.ts'
import { agreedTimeOf, type HostTime } from '../../../model/membership/clock-offset.ts'
import { withoutVersions } from '../../../model/deletes/erasure.ts'
import { isEntry } from '../../../model/mergeable/entry.ts'
import { expiredVersions } from '../../../model/mergeable/folded.ts'
import { emptySiblings, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import type { Replica } from '../../ring/ring-index.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  begin,
  budgetOf,
  type CoordinatorContext,
  type CoordinatorState,
  correlationOf,
  end,
  noteAnswer,
  type RequestInFlight,
  type RoutedRequest
} from '../coordinator-state.ts'
import { startRead } from '../reads/client-read.ts'
import type { GetConsumer } from '../reads/get-operation.ts'
import { fallbackAtOf } from '../reply-times.ts'
import { readStrengthOf } from '../request-needs.ts'

/** Hosts whose clocks have to agree that a value has expired, if the cluster has as many. */
const clocksMin = 2

/**
 * Finds out what a write to a full key may drop, since the eraser waits while a host is down. It asks the owners for their time,
 * and then for their records. In this order, each touch that they have accepted is seen.
 * @param done gets the owners' record without the values that have expired; an empty one if that is not certain of any
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export function findUnexpired(
  state: CoordinatorState,
  routed: RoutedRequest,
  context: CoordinatorContext,
  done: (unexpired: Siblings) => void
): void {
  const { set, partition, view } = routed.route
  const own = readIfSound(context.resources.store, partition, routed.request.key)
  if (own === undefined || expiredVersions(decodeSiblings(own), context.wallMs()).length === 0) return done(emptySiblings)
  const owners = set.replicas.filter(({ isPresent, isReachable }) => isPresent && isReachable)
  const asked = [...owners, ...set.fallbacks].slice(0, Math.max(owners.length, clocksMin))
  const onTimes = (times: ReadonlyMap<Replica, HostTime>): void => {
    const needed = owners.filter(owner => times.has(owner)).length
    const meetsWrites = needed > 0 && readStrengthOf(routed.route, needed, true) === 'strong'
    if (!meetsWrites || times.size < Math.min(clocksMin, view.hosts.length)) return done(emptySiblings)
    const consumer: GetConsumer = {
      got({ siblings, slots }) {
        const known = slots.isStrict ? decodeSiblingsOrEmpty(siblings) : emptySiblings
        const expired = expiredVersions(known, agreedTimeOf([...times.values()])).filter(version => !isEntry(version))
        if (expired.length === 0) return done(emptySiblings)
        state.figures.expiredDropped.add(expired.length)
        done(withoutVersions(known, expired))
      },
      refused: () => done(emptySiblings)
    }
    const deadlineMs = fallbackAtOf(context.now(), routed.deadlineMs)
    startRead(state, { ...routed, deadlineMs, needs: { needed, primaries: needed, durable: 0 } }, consumer, context)
  }
  new TimeRound(state.nextOperation++, fallbackAtOf(context.now(), routed.deadlineMs), asked, onTimes).start(state, context)
}

/** Asks the hosts of some replicas for their time. It ends with the answers that it has by its deadline. */
class TimeRound implements RequestInFlight {
  readonly id: number
  readonly deadlineMs: number
  readonly bytes = 0
  /** By slot. */
  readonly #awaited: Map<number, Replica>
  readonly #times = new Map<Replica, HostTime>()
  readonly #done: (times: ReadonlyMap<Replica, HostTime>) => void

  constructor(id: number, deadlineMs: number, asked: readonly Replica[], done: (times: ReadonlyMap<Replica, HostTime>) => void) {
    this.id = id
    this.deadlineMs = deadlineMs
    this.#awaited = new Map(asked.entries())
    this.#done = done
  }

  start(state: CoordinatorState, context: CoordinatorContext): void {
    begin(this, state, context)
    for (const [slot, { vnode }] of this.#awaited) {
      const replyTo = context.replyRef<VnodeReply>(correlationOf(this.id, slot))
      // The eraser learns the time by the same question. It changes nothing, and earlier releases answer it.
      context.send(vnode, { kind: 'guard-floor', replyTo }, budgetOf(this, context))
    }
  }

  replied(slot: number, reply: VnodeReply | undefined, state: CoordinatorState): void {
    const replica = this.#awaited.get(slot)
    if (replica === undefined) return
    if (reply?.kind === 'floor-guarded' && reply.clock !== undefined) this.#times.set(replica, reply.clock)
    this.#awaited.delete(slot)
    if (this.#awaited.size === 0) this.expired(state)
  }

  missed(slot: number, _reason: UndeliveredReason | 'unreachable', state: CoordinatorState): void {
    this.replied(slot, undefined, state)
  }

  overdue(): void {}

  expired(state: CoordinatorState): void {
    noteAnswer(state)
    end(this, state)
    this.#done(this.#times)
  }

  waitsFor(place: string): readonly number[] {
    return [...this.#awaited].flatMap(([slot, { vnode }]) => (vnode.address.startsWith(`${place}.`) ? slot : []))
  }
}
