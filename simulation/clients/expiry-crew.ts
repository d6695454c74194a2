import type { CoordinatorMessage, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { isErased, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { bucketOf, type Key, keyOfText, keyText, lockBucket } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { bucketAnnouncer } from './bucket-announcer.ts'
import { treeOf } from './client-crew.ts'
import { plainPut } from './plain-put.ts'
import type { MayBeStale } from '../checks/old-copies.ts'
import type { Span, WrongClocks } from '../checks/wrong-clocks.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { SimulatedCluster, StoreWrite } from '../cluster/simulated-cluster.ts'

export interface Write {
  readonly value: string
  readonly ttlSeconds: number
  readonly startedMs: number
  /** What the write replaces. */
  readonly seen: CausalContext | undefined
  /** Whether it only gives the first value of its key another expiry. */
  readonly isTouch: boolean
  /** Set once it is acknowledged; for a touch, only if it found a value. */
  acknowledged?: { readonly atMs: number; readonly isStrong: boolean; readonly context: CausalContext }
}

interface WriterArguments {
  readonly hosts: () => readonly string[]
  readonly threads: number
  /** No write starts after this time. */
  readonly untilMs: number
  /** Mean pause between two new keys. */
  readonly pauseMs: number
  readonly buckets: readonly string[]
  /** The one or two writes of each key. */
  readonly writes: Map<Key, Write[]>
}

type WriterMessage = StoreReply | { readonly kind: 'next' } | { readonly kind: 'again'; readonly key: Key }
type WriterContext = Context<WriterMessage, undefined>

const [plain, latest, sets, locks] = ['brief', 'brief-latest', 'brief-sets', 'brief-locks']
const properties: Readonly<Record<string, Partial<BucketProperties>>> = Object.freeze({
  [latest]: { resolver: 'last-write-wins' },
  [sets]: { type: 'set' }
})
/** Longer than any run, and than any error of a clock. */
const lastingSeconds = 7 * 86_400
const briefSecondsMax = 4
/** The second write of a key may come before its first value expires, while that is erased, or afterwards. */
const againMsMax = 16_000
const requestMs = 1_000
/** The properties of the buckets are set this many times, in case a host is down. */
const settingsMax = 10
/** Includes the longest pause between two attempts at a floor. */
const erasedMsMax = 420_000

/**
 * Judges the last read of a key.
 * @returns the invariant and a text for each violation
 */
export function expiryFaults(
  key: Key,
  [first, second]: readonly Write[],
  values: readonly string[],
  clocks: WrongClocks
): (readonly [string, string])[] {
  if (first === undefined) return []
  const bucket = bucketOf(key)
  const held = bucket === sets ? values.flatMap(text => JSON.parse(text) as string[]) : values
  const lasts = (write: Write | undefined): boolean => write?.acknowledged !== undefined && write.ttlSeconds === lastingSeconds
  const isInTime = second?.acknowledged !== undefined && second.acknowledged.atMs < first.startedMs + first.ttlSeconds * 1_000
  if (second?.isTouch === true) {
    // A host whose clock is behind may touch a value that has expired, and is being erased.
    const mayBeLate = clocks.wasBehind(spanOf(second)) && (!isInTime || clocks.wasBehind(spanOf(first)))
    const isLost = lasts(second) && !mayBeLate && !held.includes(first.value)
    return isLost ? [['I32', `the touched value ${first.value} of ${keyText(key)} is lost`]] : []
  }
  const isReplaced = second?.seen !== undefined || (second !== undefined && bucket === locks)
  if (isReplaced && second.acknowledged !== undefined && held.includes(first.value))
    return [['I12', `the replaced value ${first.value} of ${keyText(key)} is back`]]
  if (second !== undefined && mayClocksDecide(bucket, first, second, clocks)) return []
  const isRenewed = bucket === sets && lasts(second) && isInTime
  const isFirstKept = isRenewed || (lasts(first) && (second === undefined || (bucket === plain && !isReplaced)))
  return [...(isFirstKept ? [first] : []), ...(lasts(second) ? [second!] : [])]
    .filter(({ value }) => !held.includes(value))
    .map(({ value }) => ['I32', `the live value ${value} of ${keyText(key)} is lost`])
}

/** Whether a wrong clock may have reversed the order of two writes, or let the second take the first for expired. */
function mayClocksDecide(bucket: string, first: Write, second: Write, clocks: WrongClocks): boolean {
  const [earlier, later] = [spanOf(first), spanOf(second)]
  const mayBeReversed = clocks.wasAhead(earlier) || clocks.wasBehind(later)
  if (bucket === sets) return mayBeReversed || clocks.wasBehind(earlier) || clocks.wasAhead(later)
  // A write gets a later time than any that its owners hold.
  return bucket === latest && mayBeReversed && [first, second].some(({ acknowledged }) => acknowledged?.isStrong !== true)
}

function spanOf({ startedMs, acknowledged }: Write): Span {
  return { fromMs: startedMs, untilMs: acknowledged?.atMs ?? Number.POSITIVE_INFINITY }
}

/** A client whose values expire, and the checks that exactly those are erased. */
export class ExpiryCrew {
  readonly #cluster: SimulatedCluster
  readonly #check: ReadCheck
  readonly #mayBeStale: MayBeStale
  readonly #clocks: WrongClocks
  readonly #writes = new Map<Key, Write[]>()

  constructor(cluster: SimulatedCluster, check: ReadCheck, mayBeStale: MayBeStale, clocks: WrongClocks) {
    this.#cluster = cluster
    this.#check = check
    this.#mayBeStale = mayBeStale
    this.#clocks = clocks
  }

  /** @param hasLocks whether one of the buckets is consistent */
  start(args: Omit<WriterArguments, 'buckets' | 'writes'>, hasLocks: boolean): void {
    const { simulation } = this.#cluster
    const buckets = [plain, latest, sets]
    simulation.host('e1').thread('client', { tree: treeOf(writer, { ...args, buckets, writes: this.#writes }) })
    if (!hasLocks) return
    const order = { bucket: locks, hosts: args.hosts(), threads: args.threads, onKnown: () => buckets.push(locks) }
    simulation.host('e2').thread('client', { tree: treeOf(bucketAnnouncer, order) })
  }

  get keys(): readonly Key[] {
    return [...this.#writes.keys()]
  }

  has(key: Key): boolean {
    return this.#writes.has(key)
  }

  /** Checks a record that a replica stores. */
  wrote({ machine, key, record }: StoreWrite): void {
    if (record === undefined || !this.#writes.has(key)) return
    const nowMs = this.#cluster.clock.wallMs()
    if (decodeSiblings(record).versions.some(version => isErased(version) && version.expiresMs > nowMs))
      this.#check.report('I32', key, `${machine.name} erased ${keyText(key)} before it had expired`)
  }

  /** Waits until nothing is left of expired values and locks. @param quietMs for this long afterwards, no further value expires */
  awaitErasure(quietMs: number): void {
    if (this.#cluster.simulation.runUntil(() => this.#left(quietMs).length === 0, erasedMsMax, 1_000)) return
    for (const [host, key] of this.#left(0)) this.#check.report('I32', key, `${host} still stores the expired ${keyText(key)}`)
  }

  /** @param values what the last read of the key returned */
  check(key: Key, values: readonly string[]): void {
    // Consensus needs owners that remember their votes.
    if (bucketOf(key) === locks && this.#mayBeStale(key)) return
    for (const [invariant, text] of expiryFaults(key, this.#writes.get(key) ?? [], values, this.#clocks))
      this.#check.report(invariant, key, text)
  }

  /** Hosts and keys with a value that expires within `withinMs`, or with nothing but the tombstone of one. */
  #left(withinMs: number): (readonly [string, Key])[] {
    const byMs = this.#cluster.clock.wallMs() + withinMs
    return this.#cluster.present.flatMap(({ name, disk }) =>
      [...disk.partitions()].flatMap(partition =>
        [...(disk.pairs(partition) ?? [])].flatMap(([key, record]) => {
          const isOwn = this.#writes.has(key)
          if (!isOwn && bucketOf(key) !== lockBucket) return []
          const siblings = decodeSiblings(record)
          return nextExpiryOf(siblings) <= byMs || (isOwn && siblings.versions.every(isErased)) ? [[name, key] as const] : []
        })
      )
    )
  }
}

interface WriterState {
  readonly args: WriterArguments
  /** Keys and writes, by their correlation ids. */
  readonly sent: (readonly [Key, Write])[]
}

/** Writes new keys. Most keys are written once more or touched, some seconds after the first write was acknowledged. */
const writer: Behaviour<WriterState, WriterMessage, WriterArguments, undefined> = {
  kind: 'expiry-client',

  start(args, context) {
    context.after(0, { kind: 'next' })
    return { args, sent: [] }
  },

  receive(state, message, context) {
    const { buckets, writes, pauseMs, untilMs } = state.args
    if (message.kind === 'written') {
      const [key, write] = state.sent[context.correlation - 1] ?? []
      if (key === undefined || write === undefined || write.acknowledged !== undefined) return
      if (write.isTouch && message.digest === undefined) return
      write.acknowledged = { atMs: context.now(), isStrong: message.strength === 'strong', context: message.context }
      if (writes.get(key)?.length === 1 && context.random() < 0.8)
        context.after(againMsMax * context.random() ** 2, { kind: 'again', key })
    }
    if (context.now() >= untilMs) return
    if (message.kind === 'again') return send(state, message.key, context)
    if (message.kind !== 'next') return
    context.after(4 * pauseMs * context.random(), { kind: 'next' })
    if (writes.size % 8 === 0 && writes.size < 8 * settingsMax) setBuckets(state.args, context)
    send(state, keyOfText(pick(buckets, context), `k${writes.size}`), context)
  }
}

function setBuckets({ hosts }: WriterArguments, context: WriterContext): void {
  const agent = refTo<GossipMessage>(addressOf(threadAddressOf(pick(hosts(), context), 'system'), 'gossip-agent'))
  for (const [bucket, own] of Object.entries(properties))
    context.signal(agent, { kind: 'set-bucket', bucket, properties: own, replyTo: context.replyRef<BucketReply>(0) })
}

function send({ args, sent }: WriterState, key: Key, context: WriterContext): void {
  const before = args.writes.get(key) ?? []
  const bucket = bucketOf(key)
  const isLasting = context.random() < (before.length === 0 ? 0.25 : 0.6)
  const hasSeen = (bucket === plain || bucket === latest) && context.random() < 0.5
  const isTouch = before.length > 0 && sent.length % 3 === 0
  const write: Write = {
    isTouch,
    value: `e${sent.length}`,
    ttlSeconds: isLasting ? lastingSeconds : 1 + Math.floor(context.random() * briefSecondsMax),
    startedMs: context.now(),
    seen: hasSeen ? before[0]?.acknowledged?.context : undefined
  }
  args.writes.set(key, [...before, write])
  const thread = threadAddressOf(pick(args.hosts(), context), `data-${Math.floor(context.random() * args.threads)}`)
  const value = Buffer.from(bucket === sets ? JSON.stringify({ add: [write.value] }) : write.value)
  const put = plainPut({ key, value, replyTo: context.replyRef<StoreReply>(sent.push([key, write])) })
  const terms = { contentType: bucket === sets ? mutationType : '', ttlSeconds: write.ttlSeconds, context: write.seen }
  const touch = { mode: 'touch', value: new Uint8Array(0), ttlSeconds: write.ttlSeconds } as const
  context.send(refTo<CoordinatorMessage>(addressOf(thread, 'coordinator')), { ...put, ...(isTouch ? touch : terms) }, requestMs)
}

function pick(items: readonly string[], context: WriterContext): string {
  return items[Math.floor(context.random() * items.length)]!
}
