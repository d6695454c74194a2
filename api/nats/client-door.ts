import type {
  PeekListRequest,
  PeekRequest,
  StoreReply,
  HostCheck,
  StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import { feedServerName, feedServerOf, type PullChanges } from '../../actors/feed/feed-protocol.ts'
import type { PeekedList, PeekReply } from '../../actors/vnode/peek-protocol.ts'
import {
  refTo,
  type Address,
  actorOf,
  addressOf,
  type Bus,
  type Envelope,
  hostOf,
  type Message,
  type Receiver,
  type Ref,
  type ThreadAddress,
  threadOf
} from '../../bus/bus.ts'
import { clientHost, clientInbox, isAddress } from '../../bus/subjects/subject.ts'
import { type Access, fullAccess } from '../../model/access/access.ts'
import { LoadCounts, type LoadCount } from '../../model/busiest/load-counts.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { parseTraceparent } from '../../runtime/tracing/trace-context.ts'
import { type ClientLimits, clientNameOf } from '../client-limits.ts'
import { clientRequestOf } from './client-request.ts'
import { provenCaller } from './group-caller.ts'
import { keysRefusal, refusalOf } from './request-keys.ts'
import type { UndatedWrites } from '../late/undated-writes.ts'

/** A write that has used more of its budget counts as late. It might end in doubt, whereas its client can retry a refusal. */
const ageShareMax = 7 / 8

type ClientRequest = StoreRequest | PeekRequest | PeekListRequest | HostCheck
type Timing = Pick<Envelope, 'budgetMs' | 'traceparent' | 'atMs' | 'ageMs'>

export interface ClientDoorOptions {
  /** The thread's bus endpoint in the application account (prefix `c`), not yet listening. Its creator closes it. */
  readonly bus: Bus
  /** Name of the coordinator on this thread. */
  readonly coordinator: string
  readonly pairBytesMax: number
  readonly limits: ClientLimits
  /**
   * What the sender of the current message may do; undefined if it is a user who was removed. Default: everything.
   */
  accessOfSender?(): Access | undefined
  /** Called when a user is denied access to keys. @param inbox where the client awaits replies */
  refused?(user: string, act: string, inbox: string): void
  /** Undefined: writes of earlier clients begin however long they were held up. */
  readonly undated?: UndatedWrites
  /** Monotonic milliseconds. */
  now(): number
  readonly log: Log
  readonly metrics: Metrics
}

/**
 * Receives binary batches from TypeScript clients and sends them replies. It is registered with the actors of a data thread as
 * the gateway `client`. Only gets, puts, deletes, peeks and host checks for this thread's coordinator pass, and every field is
 * validated. Requests for changes go to the feed server. So applications cannot reach another actor, or have replies sent
 * anywhere but to their own inbox.
 */
export class ClientDoor implements Receiver {
  readonly #bus: Bus
  readonly #pairBytesMax: number
  readonly #options: Pick<ClientDoorOptions, 'now' | 'refused' | 'undated'>
  readonly #accessOfSender: () => Access | undefined
  readonly #log: Log
  readonly #coordinatorName: string
  readonly #coordinator: Ref
  /** Shared with the door for plain NATS clients, so that a user has one allowance at both. */
  readonly limits: ClientLimits
  /** The load of each client, by the address of its inbox. */
  readonly clients = new LoadCounts(limits.clientsCountedMax)
  readonly #counted: { readonly taken: { add(by?: number): void }; readonly refused: { add(): void } }
  #system: Pick<Receiver, 'deliver' | 'delivered'> | undefined = undefined
  #answered = false

  constructor(options: ClientDoorOptions) {
    const { bus, coordinator, metrics } = options
    this.#bus = bus
    this.#pairBytesMax = options.pairBytesMax
    this.limits = options.limits
    this.#options = options
    this.#accessOfSender = options.accessOfSender?.bind(options) ?? (() => fullAccess)
    this.#log = options.log
    this.#coordinatorName = coordinator
    this.#coordinator = refTo(addressOf(bus.thread, coordinator))
    this.#counted = {
      taken: metrics.counter(
        'client_requests_total',
        'Requests of TypeScript clients, by whether this host accepted or refused them',
        {
          outcome: 'taken'
        }
      ),
      refused: metrics.counter(
        'client_requests_total',
        'Requests of TypeScript clients, by whether this host accepted or refused them',
        {
          outcome: 'refused'
        }
      )
    }
  }

  /** Starts accepting clients. @param system actors of the thread, which use this door as their gateway `client` */
  open(system: Pick<Receiver, 'deliver' | 'delivered'>): void {
    this.#system = system
    this.#bus.listen(this)
  }

  // ---- to clients: a gateway

  send(envelope: Envelope): boolean {
    const { message, to } = envelope
    const bytes = valueBytesOf(message)
    if (bytes > 0) this.clients.countOf(to.address).bytes += bytes
    else if (isError(message)) this.clients.countOf(to.address).errors++
    if (this.limits.isAny) this.limits.end(idOf(to), bytes)
    return this.#bus.send(envelope)
  }

  flush(): void {
    this.#bus.flush()
  }

  // ---- from clients: a receiver

  deliver(envelope: Envelope): void {
    const { message, to } = envelope
    const { replyTo } = message
    if (message.kind === 'pull-changes') return this.#pull(envelope)
    // No reply is sent, since the reply address itself is invalid.
    if (replyTo === undefined || !isReplyAddress(replyTo.address) || actorOf(to.address) !== this.#coordinatorName) {
      this.#counted.refused.add()
      this.#log.debug({ kind: message.kind.slice(0, 40) }, 'a client sent an invalid request')
      return
    }
    const access = this.#accessOfSender()
    const excess = this.limits.isAny ? this.#charge(message, replyTo, access?.user) : undefined
    if (excess !== undefined) return this.#refuse(replyTo, excess)
    const request = clientRequestOf(message, this.#pairBytesMax)
    if (isFault(request)) return this.#refuse(replyTo, request)
    if (access !== fullAccess) {
      const why = access === undefined ? removed : keysRefusal(access, request)
      if (why !== undefined) {
        this.#options.refused?.(access?.user ?? '', request.kind, clientInbox(replyTo.address))
        return this.#refuse(replyTo, why)
      }
    }
    if (request.kind === 'peek-list' && this.limits.isAny) return this.#oneByOne(request, envelope)
    if (envelope.ageMs === undefined && (request.kind === 'put' || request.kind === 'delete'))
      this.#takeUndated(request, envelope, replyTo)
    else this.#take(request, envelope, replyTo)
  }

  #takeUndated(request: StoreRequest, { budgetMs, traceparent }: Envelope, replyTo: Ref): void {
    const atMs = this.#options.now()
    const take = (late: Fault | undefined): void =>
      late === undefined ? this.#take(request, { atMs, ageMs: 0, budgetMs, traceparent }, replyTo) : this.#refuse(replyTo, late)
    const late = this.#options.undated?.refusal(budgetOf(budgetMs), atMs)
    if (late instanceof Promise) void late.then(take).then(() => this.delivered())
    else take(late)
  }

  #take(request: ClientRequest, { budgetMs, traceparent, atMs, ageMs }: Timing, replyTo: Ref): void {
    this.#counted.taken.add(request.kind === 'peek-list' ? request.asked.length : 1)
    countRequest(request, this.clients.countOf(replyTo.address))
    this.#system?.deliver({
      to: this.#coordinator,
      lane: 'data',
      budgetMs: budgetOf(budgetMs),
      traceparent: traceparent === undefined || parseTraceparent(traceparent) === undefined ? undefined : traceparent,
      message: request,
      atMs,
      ageMs: ageMs !== undefined && ageMs > budgetMs * ageShareMax ? Math.max(ageMs, budgetMs) : ageMs
    })
  }

  /** The feed server checks the fields itself. */
  #pull({ message, to, budgetMs }: Envelope): void {
    const { replyTo } = message
    if (replyTo === undefined || !isReplyAddress(replyTo.address) || actorOf(to.address) !== feedServerName) {
      this.#counted.refused.add()
      return
    }
    const { bucket, prefix, share } = message as PullChanges
    const access = this.#accessOfSender()
    const why = access === undefined ? removed : refusalOf(access, 'read', `${bucket}\0${prefix}`)
    if (why !== undefined) {
      this.#options.refused?.(access?.user ?? '', message.kind, clientInbox(replyTo.address))
      return this.#refuse(replyTo, why)
    }
    this.#counted.taken.add()
    const server = refTo<PullChanges>(feedServerOf(this.#bus.thread))
    const client = clientNameOf(access?.user, threadOf(replyTo.address))
    const named = {
      ...(message as PullChanges),
      client,
      share: share && { ...share, caller: provenCaller(access!, { bucket, prefix }) }
    }
    this.#system?.deliver({ to: server, lane: 'data', budgetMs, traceparent: undefined, message: named })
  }

  /** Each request in a list counts towards the client's rate limit. */
  #oneByOne({ options, epoch, asked, replyTo }: PeekListRequest, envelope: Envelope): void {
    for (const { number, ...each } of asked) {
      const message: PeekRequest = { kind: 'peek', ...each, options, epoch, replyTo: { ...replyTo, correlation: number } }
      this.deliver({ ...envelope, message })
    }
  }

  /** Checked before the message is decoded. A list counts when its requests are delivered one by one. */
  #charge(message: Message, replyTo: Ref, user: string | undefined): Fault | undefined {
    const { kind, value } = message as Message & { readonly value?: unknown }
    if (kind === 'peek-list') return undefined
    const nowMs = this.#options.now()
    const place = threadOf(replyTo.address)
    // A host check gets no reply of its own: it is answered under the number of its put.
    if (kind === 'host-check') return this.limits.chargeMore(user, place, nowMs)
    const bytes = value instanceof Uint8Array ? value.length : 0
    const about = { id: idOf(replyTo), bytes, deadlineMs: nowMs + limits.requestTimeoutMsDefault }
    return this.limits.charge(user, place, about, nowMs)
  }

  #refuse(to: Ref, why: Fault): void {
    this.#counted.refused.add()
    this.clients.countOf(to.address).errors++
    if (this.limits.isAny) this.limits.end(idOf(to), 0)
    const refused: StoreReply = { kind: 'refused', fault: why, epoch: '' }
    this.#bus.send({ to, lane: 'data', budgetMs: 0, traceparent: undefined, message: refused })
    this.#answered = true
  }

  delivered(): void {
    if (this.#answered) {
      this.#answered = false
      this.#bus.flush()
    }
    this.#system?.delivered()
  }

  /** Only replies are sent here. A client that does not read them in time loses them. */
  refused(): void {}

  /** A client has disconnected. Its requests end at their deadlines. */
  unreachable(_thread: ThreadAddress): void {}
}

const removed = fault('unauthorized', 'this user has expired or was removed, or its token was replaced', { outcome: 'refused' })

function budgetOf(givenMs: number): number {
  return givenMs > 0 ? Math.min(givenMs, limits.requestTimeoutMsMax) : limits.requestTimeoutMsDefault
}

function idOf({ address, correlation }: Ref): string {
  return `${correlation} ${address}`
}

/** Cache of the last valid address, since clients send many requests from the same one. */
let lastGood = '' as Address

/** Applications may have replies sent only to their own inbox. */
function isReplyAddress(address: Address): boolean {
  if (address === lastGood) return true
  if (hostOf(address) !== clientHost || !isAddress(address)) return false
  lastGood = address
  return true
}

/** Counts the requests in a message from a TypeScript client. Owners that only confirm a record do not count the get again. */
function countRequest(request: ClientRequest, load: LoadCount): void {
  switch (request.kind) {
    case 'put':
      return load.add(1, request.value.length)
    case 'get':
    case 'delete':
      return load.add(1, 0)
    case 'peek':
      return load.add(request.isDigest ? 0 : 1, 0)
    case 'peek-list':
      for (const { isDigest } of request.asked) if (!isDigest) load.requests++
      return
    case 'host-check':
  }
}

/** Bytes of the values in a reply. */
function valueBytesOf(message: Message): number {
  const reply = message as StoreReply | PeekReply | PeekedList
  if (reply.kind === 'peeked-list') return reply.answers.reduce((sum, { peeked }) => sum + peeked.siblings.length, 0)
  return reply.kind === 'got' || reply.kind === 'peeked' ? reply.siblings.length : 0
}

/** Whether a reply means that the request failed. `unavailable` does not count, because the client then asks another host. */
function isError(message: Message): boolean {
  return message.kind === 'refused' && (message as Extract<StoreReply, { kind: 'refused' }>).fault.code !== 'unavailable'
}
