import type { CoordinatorMessage, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { type ClaimPorts, type ClaimReply, LockClaim } from '../../api/client/locks/lock-claim.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { type Key, keyOfText, lockBucket } from '../../model/key.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import type { Random } from '../../runtime/random.ts'
import { treeOf } from './client-crew.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

export interface LockCrewTerms {
  readonly hosts: () => readonly string[]
  readonly threads: number
  /** No claim starts after this time, except for a last one for each lock. */
  readonly untilMs: number
  /** How much slower or faster than the hosts' a client's clock may run; default 0.05. */
  readonly drift?: number
}

export interface LockerArguments extends Pick<LockCrewTerms, 'hosts' | 'threads'> {
  /** Milliseconds on this client's clock for each true one. */
  readonly rate: number
  /** Share of its timeout after which a put is given up; default 1. */
  readonly patienceShare?: number
  /** Called at the start, and whenever a claim is over. */
  readonly onIdle: (locker: Locker) => void
}

type LockerMessage = StoreReply | { readonly kind: 'call'; readonly id: number }
type LockerContext = Context<LockerMessage, undefined>

const clients = 4
const names = ['a', 'b']
const ttlSecondsDrawn = [0.5, 1, 3]
const requestMs = 1_000
const lastWaitMs = 120_000
const troubleEveryMs = 3_000
const troubleMsMax = 5_000
/** Share of requests that an owner decides as if it were the first one, and the hops that make it do so. */
const rivalShare = 0.1
const rivalHops = 2

const noReply = fault('timeout', 'there was no reply', { outcome: 'indeterminate' })

/** Gives claims a clock and a connection, through the context of an actor. */
export class Locker implements Pick<ClaimPorts, 'clock' | 'random' | 'ask'> {
  readonly args: LockerArguments
  readonly #context: LockerContext
  /** What to do when a timer fires or a reply arrives, by id. */
  readonly #calls = new Map<number, { readonly run: (reply: ClaimReply) => void; readonly dueMs: number }>()
  #id = 0
  /** When the client's last pause ended. */
  resumedMs = Number.NEGATIVE_INFINITY

  constructor(args: LockerArguments, context: LockerContext) {
    this.args = args
    this.#context = context
  }

  readonly clock = {
    now: () => this.#context.now() * this.args.rate,
    after: (ms: number, run: (reply: ClaimReply) => void) => {
      const id = ++this.#id
      const delayMs = Math.max(0, ms) / this.args.rate
      this.#calls.set(id, { run, dueMs: this.#context.now() + delayMs })
      this.#context.after(delayMs, { kind: 'call', id })
      return { cancel: () => void this.#calls.delete(id) }
    }
  }

  readonly random = (): number => this.#context.random()

  readonly ask: ClaimPorts['ask'] = (request, timeoutMs, onReply) => {
    const hosts = this.args.hosts()
    const host = hosts[Math.floor(this.random() * hosts.length)]!
    const thread = threadAddressOf(host, `data-${Math.floor(this.random() * this.args.threads)}`)
    const hops = this.random() < rivalShare ? rivalHops : 0
    this.clock.after(timeoutMs * (request.kind === 'put' ? (this.args.patienceShare ?? 1) : 1), onReply)
    const message = { ...request, options: {}, hops, replyTo: this.#context.replyRef<StoreReply>(this.#id) }
    this.#context.send(refTo<CoordinatorMessage>(addressOf(thread, 'coordinator')), message, timeoutMs)
  }

  /** Whether timers that were due during its last pause have yet to run. A busy client may need several turns for them. */
  get isStalled(): boolean {
    return [...this.#calls.values()].some(({ dueMs }) => dueMs <= this.resumedMs)
  }

  call(id: number, reply: ClaimReply): void {
    const run = this.#calls.get(id)?.run
    this.#calls.delete(id)
    run?.(reply)
  }
}

export const locker: Behaviour<Locker, LockerMessage, LockerArguments, undefined> = {
  kind: 'locker',

  start(args, context) {
    const state = new Locker(args, context)
    state.clock.after(0, () => args.onIdle(state))
    return state
  },

  receive(state, message, context) {
    if (message.kind === 'call') state.call(message.id, noReply)
    else state.call(context.correlation, message.kind === 'refused' ? message.fault : message)
  },

  undelivered: (state, _reason, context) => state.call(context.correlation, noReply)
}

/**
 * Clients that compete for locks with the real `LockClaim`, while they are paused and cut off. Each time that one gets a lock, the
 * crew checks that no other holds it and that the fence has risen. After healing, each lock has to become free.
 */
export class LockCrew {
  readonly violations: { readonly key: Key; readonly text: string }[] = []
  /** Number of times that a lock was taken, and that a holder lost it. */
  readonly counts = { taken: 0, lost: 0 }
  readonly #cluster: SimulatedCluster
  readonly #latest = new Map<Key, { readonly name: string; readonly fence: number; readonly isHeld: () => boolean }>()
  /** Locks whose last claim has not succeeded yet. */
  readonly #unfreed = new Set<Key>()
  readonly #clients = new Map<string, Locker>()
  #claims = 0

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
  }

  start(terms: LockCrewTerms): void {
    const { simulation, clock } = this.#cluster
    const dice = simulation.random.fork('locks')
    const keys = names.map(name => keyOfText(lockBucket, name))
    const { untilMs, drift = 0.05 } = terms
    for (let number = 1; number <= clients; number++) {
      const name = `l${number}`
      const compete = (client: Locker): void => {
        if (clock.now() >= untilMs) return
        const ttlSeconds = ttlSecondsDrawn[dice.below(ttlSecondsDrawn.length)]!
        this.#claim(client, name, keys[dice.below(keys.length)]!, ttlSeconds, dice.below(2) * 4_000, 1_500 * dice.next() ** 2)
      }
      const rate = 1 + (number % 2 === 0 ? drift : -drift)
      this.#startClient(name, { ...terms, rate, onIdle: client => client.clock.after(200 * dice.next(), () => compete(client)) })
    }
    for (let atMs = clock.now(); atMs < untilMs - troubleEveryMs; atMs += troubleEveryMs)
      simulation.at(atMs + troubleEveryMs * dice.next(), () => this.#trouble(terms, dice))
    simulation.at(untilMs, () => keys.forEach(key => this.takeOnce(key, terms)))
  }

  /** Starts a client that takes the lock and releases it. */
  takeOnce(key: Key, terms: Pick<LockCrewTerms, 'hosts' | 'threads'>): void {
    const name = `l-once-${++this.#claims}`
    const onIdle = (client: Locker): void => {
      if (this.#latest.get(key)?.name === name) this.#unfreed.delete(key)
      else this.#claim(client, name, key, 3, lastWaitMs, 0)
    }
    this.#unfreed.add(key)
    this.#startClient(name, { ...terms, rate: 1, onIdle })
  }

  get unfreed(): readonly Key[] {
    return [...this.#unfreed]
  }

  #startClient(name: string, args: LockerArguments): void {
    this.#cluster.simulation.host(name).thread('client', { tree: treeOf(locker, args) })
  }

  #claim(client: Locker, name: string, key: Key, ttlSeconds: number, waitMs: number, holdMs: number): void {
    const host = this.#cluster.simulation.host(name)
    this.#clients.set(name, client)
    let isHeld = false
    const holder = Buffer.from(`"${name}:${++this.#claims}"`)
    const claim: LockClaim = new LockClaim(
      { key, holder, ttlSeconds, waitMs, timeoutMs: requestMs },
      {
        clock: client.clock,
        random: client.random,
        ask: client.ask,
        onTaken: () => 250,
        onHeld: fence => {
          isHeld = true
          // A paused client cannot abort its signal, but it has to find the lock lost when it continues.
          this.#taken(key, name, fence, () => isHeld && !((host.isPaused || client.isStalled) && claim.isOverdue))
          client.clock.after(holdMs, () => ((isHeld = false), claim.end()))
        },
        onEnded: () => {
          if (isHeld) this.counts.lost++
          isHeld = false
        },
        onOver: () => client.args.onIdle(client)
      }
    )
  }

  #taken(key: Key, name: string, fence: number, isHeld: () => boolean): void {
    const before = this.#latest.get(key)
    const got = `${name} got the lock at ${Math.round(this.#cluster.clock.now())} ms`
    if (before?.isHeld() === true) this.violations.push({ key, text: `${got}, while ${before.name} still held it` })
    if (before !== undefined && fence <= before.fence)
      this.violations.push({ key, text: `${got} with the fence ${fence}, after ${before.name} had ${before.fence}` })
    this.#latest.set(key, { name, fence, isHeld })
    this.counts.taken++
  }

  /** Pauses a client, cuts it off, or lets only its requests through, so that their outcome is unknown. */
  #trouble({ hosts, untilMs }: LockCrewTerms, dice: Random): void {
    const { simulation, network, clock } = this.#cluster
    const name = `l${1 + dice.below(clients)}`
    const kind = dice.below(3)
    const links = kind === 0 ? [] : hosts().map(host => (kind === 1 ? ([name, host] as const) : ([host, name] as const)))
    const client = this.#clients.get(name)
    if (kind === 0) simulation.host(name).pause()
    for (const [from, to] of links) network.cut(from, to)
    simulation.at(Math.min(untilMs, clock.now() + troubleMsMax * dice.next() ** 2), () => {
      if (kind === 0) simulation.host(name).resume()
      if (kind === 0 && client !== undefined) client.resumedMs = clock.now()
      for (const [from, to] of links) network.mend(from, to)
    })
  }
}
