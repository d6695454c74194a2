import type { Msg } from 'nats'
import type { HostSubscription } from '../../bus/nats/host-connection.ts'
import { isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import {
  ownRequests,
  presenceSubject,
  progressSubject,
  requestGroup,
  type RequestKind,
  requestWildcard
} from '../../bus/subjects/subject.ts'
import { directSid, type DoorConnection } from './connection.ts'
import type { Silences } from '../late/silences.ts'

/**
 * Number of subscriptions that all hosts together hold in place of a host that does not answer. A nats-server distributes
 * requests by subscription, and a frozen host keeps its own. Higher: the frozen host gets a smaller share, but each request costs
 * the server a little more.
 */
export const substituteShares = 32

/** A thread reports progress to its relay after this many requests, or bytes of them. */
const reportRequests = 512
const reportBytes = 1024 * 1024

export interface RequestQueueOptions {
  readonly connection: DoorConnection
  readonly cluster: string
  /** First token of the subjects for requests that any host of the datacenter may answer. */
  readonly requestPrefix: string
  /** Name of this host. */
  readonly host: string
  readonly kind: RequestKind
  /** Undefined if the requests do no harm when they are late. */
  readonly silences?: Silences | undefined
  /** @param subject the subject that the application used @param absent the host in whose place the request is taken */
  take(error: Error | null, subject: string, message: Msg, absent?: string): void
}

/** Call for each request as it is taken. @returns how long a silence may have held it up */
export function heldMsOf(silences: Silences | undefined, { sid }: Msg, absent: string | undefined, nowMs: number): number {
  if (silences === undefined) return 0
  const heldMs = (sid === directSid ? silences.thread : silences.server).passed(nowMs)
  return absent === undefined ? heldMs : Math.max(heldMs, silences.passedAbsent(absent, nowMs))
}

/**
 * One thread's share of the requests of one kind:
 *
 * - Requests from clients of its own nats-server go only to its host.
 * - Requests to any host come from servers of older hosts, from servers that the user runs, and from hosts whose threads
 * currently accept none.
 * - Requests to a host that is suspect or down are taken over, because its nats-server may still be running.
 */
export class RequestQueue {
  readonly #options: RequestQueueOptions
  /** Subscriptions by the first tokens of their subjects. */
  readonly #standing = new Map<string, HostSubscription[]>()
  readonly #substitutes = new Map<string, HostSubscription[]>()
  #presence: HostSubscription | undefined
  /** Whether a relay has asked for its presence. Hosts on an operator's servers have none. */
  #hasRelay = false
  /** Work since the last report; the next is due at 1. */
  #progress = 0
  #isEnding = false

  constructor(options: RequestQueueOptions) {
    this.#options = options
  }

  /** Starts accepting requests to any host. Idempotent. */
  open(): void {
    this.#subscribeOnce(this.#options.requestPrefix)
  }

  /**
   * Call with each new view of the ring. The thread serves clients of its own nats-server only after the first view, because it
   * knows no replicas before that.
   */
  follow({ hosts }: Pick<RingView, 'hosts'>): void {
    const { connection, requestPrefix, host, kind, silences } = this.#options
    silences?.follow({ hosts }, host)
    this.open()
    this.#subscribeOnce(ownRequests(requestPrefix, host))
    this.#presence ??= connection.subscribe(presenceSubject(requestPrefix, host, kind), {
      callback: (error, { reply = '' }) => {
        this.#hasRelay = true
        if (error === null && reply !== '') connection.publish(reply, '')
      }
    })
    const away = hosts.filter(each => each.name !== host && !isReachable(each))
    const names = new Set(away.length === 0 ? [] : [requestPrefix, ...away.map(each => ownRequests(requestPrefix, each.name))])
    for (const [name, subscriptions] of this.#substitutes) {
      if (names.has(name)) continue
      this.#substitutes.delete(name)
      void drained(subscriptions)
    }
    const shares = Math.ceil(substituteShares / Math.max(1, hosts.length - away.length))
    if (away.length > 0) this.#substitute(requestPrefix, shares)
    for (const { name } of away) this.#substitute(ownRequests(requestPrefix, name), shares, name)
  }

  /** If the absent host's server is frozen, its old requests are left to that host, which alone knows when the silence began. */
  #substitute(name: string, shares: number, absent?: string): void {
    if (this.#substitutes.has(name)) return
    const subscriptions: HostSubscription[] = []
    this.#substitutes.set(name, subscriptions)
    const subscribe = (): void => {
      if (this.#isEnding || this.#substitutes.get(name) !== subscriptions) return
      while (subscriptions.length < shares) subscriptions.push(this.#subscribe(name, absent))
    }
    const emptied = absent === undefined ? undefined : this.#options.silences?.emptied(absent)
    if (emptied === undefined) subscribe()
    else void emptied.then(subscribe)
  }

  /** Stops accepting new requests. Those already on their way still arrive. */
  async drain(): Promise<void> {
    this.#isEnding = true
    await drained(this.#all())
  }

  close(): void {
    this.#isEnding = true
    for (const subscription of this.#all()) subscription.unsubscribe()
  }

  #all(): HostSubscription[] {
    const all = [...this.#standing.values(), ...this.#substitutes.values()].flat()
    return this.#presence === undefined ? all : [this.#presence, ...all]
  }

  #subscribeOnce(name: string): void {
    if (!this.#standing.has(name)) this.#standing.set(name, [this.#subscribe(name)])
  }

  #subscribe(name: string, absent?: string): HostSubscription {
    const { cluster, connection, requestPrefix, kind, take } = this.#options
    return connection.subscribe(requestWildcard(name, kind), {
      queue: requestGroup(cluster, requestPrefix, kind),
      callback: (error, message) => {
        if (error !== null) return take(error, '', message)
        take(null, cluster + message.subject.slice(name.length), message, absent)
        if (this.#hasRelay) this.#noteProgress(message)
      }
    })
  }

  /** The relay's question waits behind all requests, so a busy thread may answer it too late. */
  #noteProgress({ data }: Msg): void {
    this.#progress += 1 / reportRequests + data.length / reportBytes
    if (this.#progress < 1) return
    this.#progress = 0
    const { connection, requestPrefix, host, kind } = this.#options
    connection.publish(progressSubject(requestPrefix, host, kind), '')
  }
}

/** On a closed connection, no requests are on their way. */
async function drained(subscriptions: readonly HostSubscription[]): Promise<void> {
  await Promise.allSettled(subscriptions.map(subscription => subscription.drain()))
}
