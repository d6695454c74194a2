import type { StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { clearPauseMs, clearStep, isCleared, noProgress } from '../../actors/repair/erasure/clear-progress.ts'
import { type ClearReply, clearStepMsMax } from '../../actors/repair/erasure/clearer-protocol.ts'
import { type Address, addressOf, type Message, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { fault, isFault } from '../../model/fault.ts'
import { bucketOf, type Key, keyOfText, keyText } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { bucketAnnouncer } from './bucket-announcer.ts'
import { treeOf } from './client-crew.ts'
import { valuesOf } from '../checks/final-reader.ts'
import { plainPut } from './plain-put.ts'
import type { MayBeStale } from '../checks/old-copies.ts'
import type { WrongClocks } from '../checks/wrong-clocks.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** Requests that are sent together, or a pause in milliseconds. */
type Wait = readonly (readonly [Address, (replyTo: Ref<Message>) => object])[] | number
/** A client as a sequence of waits. It gets the replies to each, with undefined for those that did not come. */
export type Script<Result = void> = Generator<Wait, Result, readonly (Message | undefined)[]>

interface Running {
  readonly script: Script
  replies: (Message | undefined)[]
  /** Correlation id of the first request of the present wait. */
  first: number
}

type ScriptMessage = Message | { readonly kind: 'waited'; readonly first: number }

/** Runs a script. */
export const scripted: Behaviour<Running, ScriptMessage, (random: () => number) => Script, undefined> = {
  kind: 'scripted-client',

  start: (script, context) => resume({ script: script(() => context.random()), replies: [], first: 1 }, context),

  receive(state, message, context) {
    const { replies, first } = state
    if (message.kind !== 'waited' && context.correlation >= first) replies[context.correlation - first] = message
    const isOver =
      message.kind === 'waited' ? 'first' in message && message.first === first : replies.length > 0 && replies.every(Boolean)
    if (isOver) resume(state, context)
  }
}

function resume(state: Running, context: Context<ScriptMessage, undefined>): Running {
  const { done, value } = state.script.next(state.replies)
  const requests = done === true || typeof value === 'number' ? [] : value
  state.first += state.replies.length + 1
  state.replies = requests.map(() => undefined)
  for (const [at, [to, message]] of requests.entries())
    context.send(refTo<Message>(to), message(context.replyRef(state.first + at)) as Message, clearStepMsMax)
  const waitMs = typeof value === 'number' ? value : requests.length === 0 ? 0 : clearStepMsMax
  if (done !== true) context.after(waitMs, { kind: 'waited', first: state.first })
  return state
}

const silent = fault('timeout', 'it did not answer')

/** Clears keys or drops their bucket, as `ClearAdmin` does. @returns the number of deleted keys, or why it failed */
export function* clearing(keys: Key, isDrop: boolean, host: () => string): Script<number | string> {
  for (let progress = noProgress; ; ) {
    if (progress.failures > 0) yield clearPauseMs
    const system = threadAddressOf(host(), 'system')
    const [described] = yield [[addressOf(system, 'ring-keeper'), replyTo => ({ kind: 'describe-cluster', replyTo })]]
    if (described === undefined || !('view' in described)) return silent.detail
    const step = clearStep(progress, { keys, isDrop }, described as RingKeeperReply)
    if (isFault(step)) return step.detail
    if (step.removesProperties === true) {
      const removal = {
        kind: 'set-bucket',
        bucket: bucketOf(keys),
        properties: {},
        cleared: 'all',
        dropsVersion: progress.version
      }
      const [reply] = yield [[addressOf(system, 'gossip-agent'), replyTo => ({ ...removal, replyTo })]]
      if (reply?.kind !== 'bucket-set') return silent.detail
    }
    const replies = yield step.orders.map(({ to, order }) => [to.address, replyTo => ({ ...order, replyTo })])
    const next = step.after(replies.map(reply => (reply?.kind === 'clear-stepped' ? (reply as ClearReply) : silent)))
    if (isFault(next)) return next.detail
    if (isCleared(next)) return next.deleted
    progress = next
  }
}

interface CrewArguments {
  readonly hosts: () => readonly string[]
  readonly threads: number
  /** No round starts after this time. */
  readonly untilMs: number
}

/** What the reads of a key have to show. */
interface Expected {
  /** A value that was acknowledged before a clear that succeeded. */
  gone?: string
  /** A value that was acknowledged afterwards, or beside the prefix. */
  kept?: string
}

const kinds: Readonly<Record<string, Partial<BucketProperties>>> = Object.freeze({
  plain: {},
  latest: { resolver: 'last-write-wins' },
  sets: { type: 'set' },
  // A higher n would keep hosts from leaving.
  narrow: { n: 2 }
})
const votedBucket = 'cleared-votes'
const keysPerRound = 6
const dropShare = 0.3

/** A client that writes keys, clears them or drops their bucket, and writes some again; and the checks of what is left. */
export class ClearCrew {
  readonly #cluster: SimulatedCluster
  readonly #check: ReadCheck
  readonly #mayBeStale: MayBeStale
  readonly #clocks: WrongClocks
  readonly #expected = new Map<Key, Expected>()
  /** Buckets that every host knows to be consistent. */
  readonly #consistent: string[] = []
  #values = 0

  constructor(cluster: SimulatedCluster, check: ReadCheck, mayBeStale: MayBeStale, clocks: WrongClocks) {
    this.#cluster = cluster
    this.#check = check
    this.#mayBeStale = mayBeStale
    this.#clocks = clocks
  }

  start(args: CrewArguments, hasVotes: boolean): void {
    const { simulation } = this.#cluster
    simulation.host('x1').thread('client', { tree: treeOf(scripted, (random: () => number) => this.#rounds(args, random)) })
    if (!hasVotes) return
    const order = { bucket: votedBucket, hosts: args.hosts(), threads: args.threads }
    const onKnown = (): number => this.#consistent.push(order.bucket)
    simulation.host('x2').thread('client', { tree: treeOf(bucketAnnouncer, { ...order, onKnown }) })
  }

  get keys(): readonly Key[] {
    return [...this.#expected.keys()]
  }

  /** @param values what a read returned */
  check(key: Key, values: readonly string[]): void {
    const { gone, kept } = this.#expected.get(key) ?? {}
    const has = (value: string): boolean => values.some(text => text.includes(value))
    const isStale = this.#mayBeStale(key)
    if (gone !== undefined && has(gone) && !isStale)
      this.#check.report('I34', key, `the cleared value ${gone} of ${keyText(key)} is back`)
    if (kept !== undefined && !has(kept) && !(isStale && bucketOf(key) === votedBucket))
      this.#check.report('I34', key, `the value ${kept} of ${keyText(key)} is lost, although no clear was meant for it`)
  }

  *#rounds({ hosts, threads, untilMs }: CrewArguments, random: () => number): Script {
    const pick = (items: readonly string[]): string => items[Math.floor(random() * items.length)]!
    const coordinator = (): Address =>
      addressOf(threadAddressOf(pick(hosts()), `data-${Math.floor(random() * threads)}`), 'coordinator')
    const isOver = (): boolean => this.#cluster.clock.now() >= untilMs
    for (let round = 0; !isOver(); round++) {
      const kind = pick([...Object.keys(kinds), ...this.#consistent])
      const isDrop = random() < dropShare
      const bucket = this.#consistent.includes(kind) ? kind : `cleared-${kind}-${round}`
      const properties = kinds[kind] ?? {}
      const agent = addressOf(threadAddressOf(pick(hosts()), 'system'), 'gossip-agent')
      if (Object.keys(properties).length > 0) {
        const [set] = yield [[agent, replyTo => ({ kind: 'set-bucket', bucket, properties, replyTo })]]
        if (set?.kind !== 'bucket-set') continue
      }
      yield 1_000 * random()
      const keys = Array.from({ length: keysPerRound }, (_, at) => keyOfText(bucket, at === 0 ? `r${round}` : `r${round}:${at}`))
      const fromMs = this.#cluster.clock.now()
      const first = yield* this.#write(keys, kind === 'sets', coordinator)
      if (isDrop && kind === bucket) {
        this.#consistent.length = 0
        for (const [key, expected] of this.#expected) if (bucketOf(key) === bucket) delete expected.kept
      }
      const outcome = yield* clearing(keyOfText(bucket, isDrop ? '' : `r${round}:`), isDrop, () => pick(hosts()))
      if (typeof outcome === 'string' || isOver()) continue
      for (const [key, value] of first) this.#expected.set(key, key === keys[0] && !isDrop ? { kept: value } : { gone: value })
      const cleared = [...first.keys()].filter(key => key !== keys[0])
      const reads = yield cleared.map(key => [
        coordinator(),
        replyTo => ({ kind: 'get', key, options: { sloppy: false }, hops: 0, replyTo })
      ])
      for (const [at, reply] of (reads as readonly (StoreReply | undefined)[]).entries())
        if (reply?.kind === 'got') this.check(cleared[at]!, valuesOf(reply.siblings))
      const againMs = this.#cluster.clock.now()
      const again = yield* this.#write(cleared.slice(0, 3), kind === 'sets' && !isDrop, coordinator)
      // If the last write wins, a wrong clock may let the tombstone beat a write that has not seen it.
      const mayLose =
        this.#clocks.wasAhead({ fromMs, untilMs: againMs }) ||
        this.#clocks.wasBehind({ fromMs: againMs, untilMs: this.#cluster.clock.now() })
      if (kind !== 'latest' || !mayLose) for (const [key, value] of again) this.#expected.get(key)!.kept = value
    }
  }

  /** @returns the values that were acknowledged */
  *#write(keys: readonly Key[], isSet: boolean, coordinator: () => Address): Script<Map<Key, string>> {
    const values = keys.map(() => `x${++this.#values};`)
    const replies = yield keys.map((key, at) => {
      const value = Buffer.from(isSet ? JSON.stringify({ add: [values[at]] }) : values[at]!)
      return [coordinator(), replyTo => ({ ...plainPut({ key, value, replyTo }), contentType: isSet ? mutationType : '' })]
    })
    return new Map(keys.flatMap((key, at) => (replies[at]?.kind === 'written' ? [[key, values[at]!] as const] : [])))
  }
}
