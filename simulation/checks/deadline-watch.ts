import { isDeepStrictEqual } from 'node:util'
import type {
  ClearRequest,
  EraseRequest,
  PutRequest,
  StoreReply,
  StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import type { Minted } from '../../actors/coordinator/writes/put-terms.ts'
import { hopsMax } from '../../actors/coordinator/request-route.ts'
import type { Write } from '../../actors/vnode/vnode-protocol.ts'
import type { VoteMessage } from '../../actors/vnode/writes/vote-protocol.ts'
import { actorOf, type Address, hostOf, type Ref, threadOf } from '../../bus/bus.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { amountIn } from '../../model/count.ts'
import { type Key, keyText } from '../../model/key.ts'
import { assignmentOf, mutationOf, mutationType } from '../../model/mergeable/mutation.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { isDeflated, plainVersion, type TypedValue } from '../../model/versions/value-coding.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'

type Request = StoreRequest | EraseRequest | ClearRequest
type Vote = Extract<VoteMessage, { kind: 'vote' }>

/** The wire rounds a budget up to whole milliseconds, on each link that a request passes. One of them may lead to another datacenter. */
export const roundingMsMax = hopsMax + 2
/** Sums of times are not exact. */
const floatErrorMs = 0.001

/** A request that a coordinator has got, and has neither passed on nor answered for certain. */
interface Attempt {
  readonly request: Request
  readonly deadlineMs: number
}

/**
 * Checks I59: whenever a host mints or first proposes a value, it has an attempt for that value whose time is not up. A deadline is
 * the true time at which the client sent the attempt, plus its timeout. What the hosts make of it plays no part.
 */
export class DeadlineWatch {
  readonly #encodes: boolean
  readonly #report: (key: Key, text: string) => void
  /** Of each write, by the address for its reply. */
  readonly #deadlinesMs = new Map<string, number>()
  /** By coordinator and key. */
  readonly #attempts = new Map<string, Attempt[]>()
  /** The key of each request, by the address for its reply. */
  readonly #keys = new Map<string, Key>()
  /** What coordinators have asked their vnodes to mint, by the address for the reply. */
  readonly #asked = new Map<string, Write>()
  /** A value keeps its stamp when it is proposed again. */
  readonly #proposed = new Set<string>()
  /** All owners are sent the same record. */
  #lastProposal: Uint8Array | undefined

  /** @param encodes whether messages are encoded, which rounds their budgets */
  constructor(encodes: boolean, report: (key: Key, text: string) => void) {
    this.#encodes = encodes
    this.#report = report
  }

  /** Call with each message of the cluster, and with each that a client without actors sends. */
  see(seen: SeenMessage): void {
    const { from, to, atMs, isArrival } = seen
    const message = seen.message as Request | StoreReply | Write | Vote | Minted
    switch (message.kind) {
      case 'get':
      case 'put':
      case 'delete':
      case 'erase':
      case 'clear-key':
        if (actorOf(to.address) !== 'coordinator') return
        return isArrival ? this.#arrived(message, seen) : this.#sent(message, seen)
      case 'got':
      case 'written':
      case 'refused':
        if (from !== undefined && (message.kind !== 'refused' || message.fault.outcome === 'refused')) this.#end(from, to)
        return
      case 'write':
        if (from !== undefined && actorOf(from) === 'coordinator') this.#askedToMint(message, seen)
        return
      case 'minted':
        return this.#minted(to, message, atMs)
      case 'vote':
        if (from !== undefined) this.#voted(from, message, atMs)
    }
  }

  #sent(request: Request, seen: SeenMessage): void {
    const { from, to, budgetMs = 0 } = seen
    const id = idOf(request.replyTo)
    const isForwarded = from !== undefined && actorOf(from) === 'coordinator'
    if (isForwarded) this.#end(from, request.replyTo)
    const deadlineMs = isForwarded ? this.#deadlinesMs.get(id) : endOf(seen)
    if (deadlineMs !== undefined && endOf(seen) > deadlineMs + floatErrorMs)
      this.#report(request.key, `${from} forwards the ${request.kind} ${id} with a budget that outlasts its deadline`)
    const roundingMs = this.#encodes ? Math.ceil(budgetMs) - budgetMs : 0
    if (request.kind !== 'get' && deadlineMs !== undefined) this.#deadlinesMs.set(id, deadlineMs + roundingMs)
    if (from !== undefined && threadOf(from) === threadOf(to.address)) this.#arrived(request, seen)
  }

  #arrived(request: Request, seen: SeenMessage): void {
    const id = idOf(request.replyTo)
    const place = `${seen.to.address} ${request.key}`
    const deadlineMs = this.#deadlinesMs.get(id) ?? endOf(seen)
    this.#keys.set(id, request.key)
    this.#attempts.set(place, [...(this.#attempts.get(place) ?? []), { request, deadlineMs }])
  }

  #end(coordinator: Address, replyTo: Ref): void {
    const id = idOf(replyTo)
    const attempts = this.#attempts.get(`${coordinator} ${this.#keys.get(id)}`) ?? []
    const at = attempts.findIndex(
      ({ request }) => request.replyTo.correlation === replyTo.correlation && idOf(request.replyTo) === id
    )
    if (at >= 0) attempts.splice(at, 1)
  }

  /** A budget that outlasts the deadline needs only one more delay to do harm, so it is reported at once. */
  #askedToMint(write: Write, seen: SeenMessage): void {
    const { replyTo, key } = write
    this.#asked.set(idOf(replyTo), write)
    const untilMs = endOf(seen)
    if (untilMs > seen.atMs) this.#check(replyTo.address, key, 'would mint', untilMs, request => leadsTo(request, write))
  }

  #minted(replyTo: Ref, { counted = [] }: Minted, atMs: number): void {
    const id = idOf(replyTo)
    const write = this.#asked.get(id)
    this.#asked.delete(id)
    if (write === undefined) return
    this.#check(replyTo.address, write.key, 'mints', atMs, request => leadsTo(request, write))
    for (const [at, { by }] of write.counting?.counts.entries() ?? [])
      if (!('code' in counted[at]!)) this.#check(replyTo.address, write.key, 'counts', atMs, request => amountOf(request) === by)
  }

  #voted(coordinator: Address, { key, siblings }: Vote, atMs: number): void {
    if (siblings === this.#lastProposal) return
    this.#lastProposal = siblings
    const stored = heldIn(decodeSiblings(siblings)).value
    if (stored === undefined) return
    // Replicas may hold one value in different forms.
    const value = plainVersion(stored)
    const content = `${key} ${Buffer.from(value.value).toString('latin1')}`
    const stamped = `${content} ${value.modifiedMs} ${value.expiresMs}`
    if (this.#proposed.has(stamped)) return
    const mayBeTouch = this.#proposed.has(content)
    this.#proposed.add(content).add(stamped)
    // Any request may have the owners agree on a tombstone, if the key has no record.
    const fits = (request: Request): boolean =>
      value.tombstone ||
      amountOf(request) !== undefined ||
      (request.kind === 'put' && (request.mode === 'touch' ? mayBeTouch : hasValue(request, value)))
    this.#check(coordinator, key, 'first proposes', atMs, fits)
  }

  #check(coordinator: Address, key: Key, verb: string, atMs: number, fits: (request: Request) => boolean): void {
    const attempts = this.#attempts.get(`${coordinator} ${key}`) ?? []
    const isInTime = ({ deadlineMs }: Attempt): boolean => atMs <= deadlineMs + floatErrorMs
    if (attempts.some(attempt => isInTime(attempt) && fits(attempt.request))) return
    const late = attempts.findLast(({ request }) => fits(request))
    const when =
      late === undefined
        ? 'although no request waits for it'
        : `${(atMs - late.deadlineMs).toFixed(1)} ms after the deadline of the ${late.request.kind} ${idOf(late.request.replyTo)}`
    this.#report(key, `${hostOf(coordinator)} ${verb} a version of ${keyText(key)} ${when}`)
  }
}

function leadsTo(request: Request, write: Write): boolean {
  if (write.tombstone) return request.kind === (write.clears === undefined ? 'delete' : 'clear-key')
  if (request.kind !== 'put') return false
  if (write.counting !== undefined) return write.counting.counts.some(({ by }) => by === amountOf(request))
  const mutation = write.update?.mutation
  if (request.mode === 'touch') return write.renews !== undefined || mutation?.steps.length === 0
  if (mutation === undefined) return hasValue(request, write)
  return isDeepStrictEqual(
    mutation,
    (request.contentType === mutationType ? mutationOf : assignmentOf)(request.value, mutation.type)
  )
}

/** @returns undefined unless the request is a count */
function amountOf(request: Request): number | undefined {
  const amount = request.kind === 'put' && request.contentType === mutationType ? amountIn(request.value) : undefined
  return typeof amount === 'number' ? amount : undefined
}

function hasValue(request: PutRequest, { value, contentType }: TypedValue): boolean {
  return isDeflated(contentType) || Buffer.compare(request.value, value) === 0
}

function endOf({ atMs, budgetMs = 0 }: SeenMessage): number {
  return budgetMs > 0 ? atMs + budgetMs : Number.POSITIVE_INFINITY
}

function idOf({ address, incarnation, correlation }: Ref): string {
  return `${address}/${incarnation} #${correlation}`
}
