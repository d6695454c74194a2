import type { ClocksReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { refTo, addressOf, type Message, threadAddressOf } from '../../bus/bus.ts'
import { isClockApart } from '../../model/membership/clock-offset.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'

/** The wall clock of one host, as `/api/v1/cluster` shows it. */
export interface ClockShown {
  /** Milliseconds by which the clock is ahead of the other hosts' clocks; negative if it is behind, null if unknown. */
  readonly clock_offset_ms: number | null
  /** Possible error of the offset in milliseconds; null if unknown. */
  readonly clock_error_ms: number | null
}

/** The offset of a clock if it exceeds the tolerance; undefined if it is within it or unknown. */
export function excessOffsetMs({ clock_offset_ms: offsetMs, clock_error_ms: errorMs }: Partial<ClockShown>): number | undefined {
  return typeof offsetMs === 'number' && typeof errorMs === 'number' && isClockApart({ offsetMs, errorMs }) ? offsetMs : undefined
}

export const unknownClock: ClockShown = Object.freeze({ clock_offset_ms: null, clock_error_ms: null })

/**
 * Clocks of all hosts that are up, by uid.
 * @param host the host whose gossip agent is asked; if it does not answer, no clocks are known
 */
export async function clocksShown(core: StoreCore, host: string, timeoutMs: number): Promise<ReadonlyMap<number, ClockShown>> {
  const to = refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent'))
  const question: WithoutReplyTo<Extract<GossipMessage, { kind: 'describe-clocks' }>> = { kind: 'describe-clocks' }
  try {
    const reply = await core.ask<ClocksReply | Message>(to, question, timeoutMs)
    if (!isClocks(reply)) return new Map()
    return new Map(
      reply.clocks.map(({ uid, offsetMs, errorMs }) => [
        uid,
        { clock_offset_ms: Math.round(offsetMs), clock_error_ms: Math.ceil(errorMs) }
      ])
    )
  } catch (error) {
    if (error instanceof StoreError) return new Map()
    throw error
  }
}

function isClocks(reply: ClocksReply | Message): reply is ClocksReply {
  return reply.kind === 'clocks'
}
