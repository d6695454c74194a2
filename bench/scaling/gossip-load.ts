import type { Beat, Gist, SwimMessage } from '../../actors/membership/gossip-protocol.ts'
import { gossipDefaults } from '../../actors/ring/system-resources.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry, Writer } from '../../bus/codec.ts'
import { writeEnvelope } from '../../bus/envelope.ts'
import { spreadLimit } from '../../model/dissemination.ts'
import { limits } from '../../model/limits.ts'
import type { Brief } from '../../model/member-list.ts'

/** Gossip that one host sends. */
export interface GossipLoad {
  /** Messages per second while membership does not change. */
  readonly messages: number
  /** Encoded bytes per second, without the overhead of NATS. */
  readonly bytes: number
  /** Total bytes for one change of one member, such as `suspect` or `down`. */
  readonly bytesPerChange: number
  /** Total bytes while one host joins. Every member reports that it has seen the new ring, and that it has its data. */
  readonly bytesPerJoin: number
}

/** Head of a frame: magic, version, flags, and length of the sender's name. See `bus/frame.ts`. */
const frameBytes = 4
const codec = codecRegistry(wireCodecs)

/**
 * In each period a host probes one member and, on average, is probed by one. So it sends one probe and one reply, whatever the
 * cluster's size. Sizes are computed by encoding the real messages, with the number of heartbeats that arrive in a period.
 * @see docs/membership.md
 */
export function gossipLoad(hosts: number): GossipLoad {
  const others = hosts - 1
  const perSecond = others < 1 ? 0 : 1_000 / gossipDefaults.periodMs
  const probe = bytesOf('gossip-probe', beatsIn(2, others), 0)
  // A reply also has the sender's own row.
  const ack = bytesOf('gossip-ack', beatsIn(2.5, others), 1)
  const rowBytes = bytesOf('gossip-probe', 0, 1) - bytesOf('gossip-probe', 0, 0)
  const repeats = spreadLimit(hosts)
  const news = bytesOf('gossip-news', beatsIn(2.5, others), 0)
  return {
    messages: 2 * perSecond,
    bytes: perSecond * (probe + ack),
    bytesPerChange: repeats * (rowBytes + news),
    // During a join, many rows share a message.
    bytesPerJoin: 2 * hosts * repeats * (rowBytes + news / limits.gossipNewsMax)
  }
}

/** Expected number of distinct members in `heard` random draws. */
function beatsIn(heard: number, others: number): number {
  if (others <= 1) return Math.min(heard, others)
  return Math.min(limits.gossipBeatsMax, others * (1 - (1 - 1 / others) ** heard))
}

/** Size of a message with its frame. Interpolates if the number of heartbeats is not an integer. */
function bytesOf(kind: 'gossip-probe' | 'gossip-ack' | 'gossip-news', beats: number, news: number): number {
  const whole = Math.floor(beats)
  const low = encodedBytes(kind, whole, news)
  return low + (beats - whole) * (encodedBytes(kind, whole + 1, news) - low)
}

function encodedBytes(kind: 'gossip-probe' | 'gossip-ack' | 'gossip-news', beats: number, news: number): number {
  const sender = threadAddressOf('h10', 'system')
  const gist = gistOf(beats, news)
  const replyTo = { address: addressOf(sender, 'gossip-agent'), correlation: 1_000, incarnation: 1_000_001 }
  const message = (
    kind === 'gossip-probe'
      ? { kind, gist, target: 1_010, replyTo }
      : kind === 'gossip-ack'
        ? { kind, gist, target: 1_010 }
        : { kind, gist }
  ) as SwimMessage
  const answered = kind === 'gossip-ack' ? { correlation: 1_000, incarnation: 1_000_001 } : { correlation: 0, incarnation: 0 }
  const to = { address: addressOf(threadAddressOf('h11', 'system'), 'gossip-agent'), ...answered }
  const writer = new Writer()
  writeEnvelope({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message }, 'h11.system'.length, sender, codec, writer)
  return frameBytes + sender.length + writer.position
}

function gistOf(beats: number, news: number): Gist {
  const beat = (index: number): Beat => ({ uid: 1_000 + index, incarnation: 2, heartbeat: 1_000 })
  const brief = (index: number): Brief => ({
    uid: 1_000 + index,
    incarnation: 2,
    state: 'up',
    standing: 'up',
    heartbeat: 1_000,
    about: 1,
    seen: '89abcdef',
    arrived: '',
    accuser: 0
  })
  return {
    cluster: '0123456789abcdef',
    from: 'h10',
    ...beat(10),
    view: 1,
    table: 1,
    news: Array.from({ length: news }, (_, index) => brief(index)),
    beats: Array.from({ length: beats }, (_, index) => beat(index))
  }
}
