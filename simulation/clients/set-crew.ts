import type { CoordinatorMessage, StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { type Key, keyOfText, keyText } from '../../model/key.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { treeOf } from './client-crew.ts'
import { valuesOf } from '../checks/final-reader.ts'
import { plainPut } from './plain-put.ts'
import type { MayBeStale } from '../checks/old-copies.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { Simulation } from '../simulation.ts'

/** The first keeps siblings, and in the second the last write wins. A set may be written twice, so a value may have two dots. */
export const setBuckets: readonly string[] = Object.freeze(['replaced', 'replaced-latest'])

/** One request of the client. */
export interface SetEvent {
  readonly kind: 'set' | 'touch' | 'delete' | 'get'
  readonly key: Key
  /** What a set writes, or what a delete has seen. */
  readonly value: string
  readonly startedMs: number
  acknowledged?: { readonly atMs: number; readonly isStrong: boolean; readonly context: CausalContext }
}

/**
 * Judges a strong read. A strong set leaves no value whose strong set was acknowledged before it began. A strong delete leaves no
 * value that it has seen, whatever touches did meanwhile.
 * @param events all of the key
 * @returns what is wrong
 */
export function setFaults(events: readonly SetEvent[], values: readonly string[], readMs: number): string[] {
  const strongAtMs = ({ acknowledged }: SetEvent): number => (acknowledged?.isStrong === true ? acknowledged.atMs : Infinity)
  return values.flatMap(value => {
    const own = events.find(event => event.kind === 'set' && event.value === value)
    if (own === undefined) return `the value "${value}" was never set`
    const later = events.find(
      event =>
        strongAtMs(event) < readMs &&
        (event.kind === 'set' ? event.startedMs > strongAtMs(own) : event.kind === 'delete' && event.value === value)
    )
    return later === undefined ? [] : `the value ${value} is still there after the ${later.kind} of ${later.value}`
  })
}

interface ClientArguments {
  readonly hosts: () => readonly string[]
  readonly threads: number
  /** No request starts after this time. */
  readonly untilMs: number
  readonly pauseMs: number
  readonly mayBeStale: MayBeStale
  readonly events: Map<Key, SetEvent[]>
  readonly check: ReadCheck
}

/** A client that sets, touches and deletes keys at any host, and the checks of what reads return. */
export class SetCrew {
  readonly #events = new Map<Key, SetEvent[]>()

  start(simulation: Simulation, args: Omit<ClientArguments, 'events'>): void {
    simulation.host('s1').thread('client', { tree: treeOf(client, { events: this.#events, ...args }) })
  }

  get keys(): readonly Key[] {
    return [...this.#events.keys()]
  }

  has(key: Key): boolean {
    return this.#events.has(key)
  }

  /** @param values what the last read of the key returned */
  check(key: Key, values: readonly string[], check: ReadCheck): void {
    const events = this.#events.get(key)!
    for (const text of setFaults(events, values, Infinity)) check.report('I35', key, `${keyText(key)}: ${text}`)
    const isSet = events.some(({ kind, acknowledged }) => kind === 'set' && acknowledged !== undefined)
    if (isSet && values.length === 0 && events.every(({ kind }) => kind !== 'delete'))
      check.report('I35', key, `${keyText(key)} was set and never deleted, but has no value`)
  }
}

type ClientMessage = StoreReply | { readonly kind: 'next' }
type ClientContext = Context<ClientMessage, undefined>

interface ClientState {
  readonly args: ClientArguments
  /** By their correlation ids, less one. */
  readonly sent: SetEvent[]
}

const kinds = ['set', 'set', 'set', 'set', 'touch', 'touch', 'get', 'get', 'get', 'delete'] as const
/** The client goes on to new keys after this many requests, so that the last read judges many histories. */
const requestsPerKeys = 24
/** Longer than any run, and than any error of a clock. */
const lastingSeconds = 7 * 86_400
const requestMs = 1_000

/** It does not wait for replies, so some requests follow each other and some overlap. */
const client: Behaviour<ClientState, ClientMessage, ClientArguments, undefined> = {
  kind: 'set-client',

  start(args, context) {
    const agent = refTo<GossipMessage>(addressOf(threadAddressOf(args.hosts()[0]!, 'system'), 'gossip-agent'))
    const replyTo = context.replyRef<BucketReply>(0)
    context.signal(agent, { kind: 'set-bucket', bucket: setBuckets[1]!, properties: { resolver: 'last-write-wins' }, replyTo })
    context.after(0, { kind: 'next' })
    return { args, sent: [] }
  },

  receive(state, message, context) {
    const { events, check, mayBeStale, untilMs, pauseMs } = state.args
    if (message.kind === 'next') {
      if (context.now() >= untilMs) return
      context.after(4 * pauseMs * context.random() ** 3, message)
      return send(state, context)
    }
    const event = state.sent[context.correlation - 1]
    if (event === undefined) return
    const isStale = mayBeStale(event.key, event.startedMs)
    if (message.kind === 'written') {
      // A set replaces only what its quorum knows.
      const isStrong = message.strength === 'strong' && !(isStale && event.kind === 'set')
      event.acknowledged ??= { atMs: context.now(), isStrong, context: message.context }
    }
    if (message.kind !== 'got' || message.strength !== 'strong' || isStale) return
    for (const text of setFaults(events.get(event.key)!, valuesOf(message.siblings), event.startedMs))
      check.report('I35', event.key, `${keyText(event.key)}: ${text}`)
  }
}

function send({ args, sent }: ClientState, context: ClientContext): void {
  const pick = <T>(items: readonly T[]): T => items[Math.floor(context.random() * items.length)]!
  const key = keyOfText(pick(setBuckets), `k${Math.floor(sent.length / requestsPerKeys)}`)
  const before = args.events.get(key) ?? []
  const last = before.findLast(({ kind, acknowledged }) => kind === 'set' && acknowledged !== undefined)
  const kind = last === undefined ? 'set' : pick(kinds)
  const event = { kind, key, value: kind === 'set' ? `s${sent.length}` : last!.value, startedMs: context.now() }
  args.events.set(key, [...before, event])
  const replyTo = context.replyRef<StoreReply>(sent.push(event))
  const put = plainPut({ key, value: Buffer.from(kind === 'set' ? event.value : ''), replyTo })
  const request: StoreRequest =
    kind === 'set' || kind === 'touch'
      ? { ...put, mode: kind, ttlSeconds: lastingSeconds }
      : { kind, key, context: last!.acknowledged!.context, ifMatch: '', options: {}, hops: 0, replyTo }
  const thread = threadAddressOf(pick(args.hosts()), `data-${Math.floor(context.random() * args.threads)}`)
  context.send(refTo<CoordinatorMessage>(addressOf(thread, 'coordinator')), request, requestMs)
}
