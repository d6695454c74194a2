import type { HostConnection, HostSubscription } from '../../bus/nats/host-connection.ts'
import type { Accepted } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Interest } from '../../bus/nats/interest.ts'
import { withHeaders } from '../../bus/nats/nats-wire.ts'
import { eventCountsSubject, eventSubject, keyHeader, releaseSubject } from '../../bus/subjects/subject.ts'
import { replySubject } from '../../bus/subjects/user-subject.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { fault, isFault, type Fault } from '../../model/fault.ts'
import { bucketFault, bucketOf, keyBytesOf, lockBucket } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { ActorSpec, Behaviour, Context } from '../../runtime/actor.ts'
import { textOfBytes } from '../json-value.ts'
import { textOfKey } from '../key-text.ts'
import type { DoorConnection } from './connection.ts'
import { faultReply, type KvReply, sendReply, textReply, header } from './kv-reply.ts'

/** Most buckets whose events one publisher numbers. Beyond it, the bucket that was added first is forgotten. */
const bucketsMax = 10_000

/**
 * Numbers the events of each bucket from 1. A forgotten bucket continues with a higher number than it ever had. Watchers report
 * the gap as lost events, which is a false alarm but never a missed loss.
 */
export class EventNumbers {
  readonly #max: number
  readonly #buckets = new Map<string, { last: number }>()
  #total = 0
  #hasForgotten = false

  constructor(max = bucketsMax) {
    this.#max = max
  }

  /** Number of events in all buckets. */
  get total(): number {
    return this.#total
  }

  next(bucket: string): number {
    this.#total += 1
    const known = this.#buckets.get(bucket)
    if (known !== undefined) return (known.last += 1)
    const last = this.#hasForgotten ? this.#total : 1
    this.#add(bucket, { last })
    return last
  }

  /**
   * Number of the bucket's last event; 0 if it had none, undefined if it is unknown. This also makes the bucket the last to be
   * forgotten.
   */
  lastOf(bucket: string): number | undefined {
    const known = this.#buckets.get(bucket)
    if (known === undefined) return this.#hasForgotten ? undefined : 0
    this.#buckets.delete(bucket)
    this.#buckets.set(bucket, known)
    return known.last
  }

  #add(bucket: string, first: { last: number }): void {
    if (this.#buckets.size >= this.#max) {
      const [oldest] = this.#buckets.keys()
      if (oldest !== undefined) this.#buckets.delete(oldest)
      this.#hasForgotten = true
    }
    this.#buckets.set(bucket, first)
  }
}

const ascii = /^[\x20-\x7e]*$/
/** ASCII that needs no escaping in JSON. */
const plain = /^[ !#-[\]-~]*$/

export interface EventDestination {
  readonly connection: DoorConnection
  readonly cluster: string
  /** Undefined: publish even if there are no subscribers. */
  readonly interest: Pick<Interest, 'has' | 'isNamed'> | undefined
}

/**
 * Publishes one accepted write on `<cluster>.event.<bucket>.<key>`. The payload is JSON:
 * `{"bucket","key","op":"put"|"delete","content_type","context","publisher","number"}`, with `key_base64` instead of `key` if the
 * key is not UTF-8. If the key cannot be part of a subject, the subject ends at the bucket and the header `Carillon-Key` holds
 * the key. The release of such a lock is also published on its `releaseSubject`, if a client waits there.
 * @param publisher the member `publisher` as JSON
 * @param number increases by one with each event of this bucket from this publisher
 * @throws {Error} the connection is closed
 */
function publishEvent(
  { connection, cluster, interest }: EventDestination,
  bucket: string,
  { key, operation, contentType, context }: Accepted,
  publisher: string,
  number: number
): void {
  const binary = key.slice(bucket.length + 1)
  // Most keys are ASCII. Then their binary string is already the text.
  const text = ascii.test(binary) ? binary : textOfKey(keyBytesOf(key))
  const { subject, hasKey } = eventSubject(cluster, bucket, text)
  const isRelease = !hasKey && operation === 'delete' && bucket === lockBucket
  const own = isRelease && text !== undefined ? releaseSubject(cluster, text) : undefined
  const isAwaited = own !== undefined && interest?.isNamed(own) !== false
  const isWatched = interest?.has(subject) !== false
  if (!isWatched && !isAwaited) return
  const shownKey = text === undefined ? `"key_base64":"${keyBytesOf(key).toString('base64')}"` : `"key":${quoted(text)}`
  const type = operation === 'put' ? `,"content_type":${quoted(contentType)}` : ''
  const payload = Buffer.from(
    `{"bucket":"${bucket}",${shownKey},"op":"${operation}"${type},"context":"${encodeContext(context)}",${publisher},"number":${number}}`
  )
  const headers = withHeaders(hasKey ? '' : header(keyHeader, keyBytesOf(key).toString('base64url')))
  if (isWatched) connection.publish(subject, payload, headers)
  if (isAwaited) connection.publish(own, payload, headers)
}

/** Text as JSON. Most texts only need quotes, which is faster. */
function quoted(text: string): string {
  return plain.test(text) ? `"${text}"` : JSON.stringify(text)
}

/** Most buckets in one request. */
const bucketsAskedMax = 64
/** Most watchers that are notified when this publisher ends. Beyond it, those that asked least recently are forgotten. */
const watchersMax = 4_096
/** A watcher that has sent no request for this long is considered gone. */
const watcherMsMax = 10_000
/** Most requests that wait. Further ones are dropped, so that they never displace events. Watchers ask again. */
const questionsMax = 1_024

export interface EventPublisherArguments {
  /** Connection in the application account, with the door's own credentials. Its owner closes it. */
  readonly connection: Pick<HostConnection, 'publish' | 'status' | 'subscribe'>
  readonly cluster: string
  /** Current subscribers; undefined if they are unknown, and then every event is published. */
  readonly interest?: Pick<Interest, 'any' | 'has' | 'isNamed'> | undefined
}

export type EventPublisherMessage =
  /** From this thread's coordinator, for each accepted write. */
  | Accepted
  /** From a watcher that asks for the number of events so far. */
  | { readonly kind: 'counts-asked'; readonly reply: string; readonly data: Uint8Array }
  /** From itself, when it is time to publish the waiting events. */
  | { readonly kind: 'due' }

interface Watcher {
  readonly buckets: readonly string[]
  readonly askedMs: number
}

interface State {
  readonly args: EventPublisherArguments
  /** Unique to this incarnation of the actor. */
  readonly id: string
  /** The member `publisher` of each event, as JSON. */
  readonly member: string
  readonly numbers: EventNumbers
  /** Events that will be published together. */
  waiting: Accepted[]
  /** Watchers by reply subject. */
  readonly watchers: Map<string, Watcher>
  subscription: HostSubscription | undefined
  /** Number of waiting requests. */
  questions: number
  /** Number of events that the connection did not accept. */
  lost: number
  /** Number of times that the connection was lost. */
  interruptions: number
  /** When the latest interruption began or ended. */
  interruptedMs: number
}

type PublisherContext = Context<EventPublisherMessage>

/**
 * Publishes accepted writes, each at most once; there is one publisher on each data thread. Watchers can detect missed events:
 * each event carries the publisher's id and a number that increases by one per bucket, and the publisher reports its latest
 * numbers on request.
 *
 * It starts before the coordinator and ends after it, so a host that stops cleanly publishes every write that it accepted.
 */
export const eventPublisher: Behaviour<State, EventPublisherMessage, EventPublisherArguments> = {
  kind: 'event-publisher',

  start(args, context) {
    const id = `${context.thread.replace('.', '-')}-${Math.floor(context.random() * 0x1_0000_0000).toString(36)}`
    const state: State = {
      args,
      id,
      member: `"publisher":${JSON.stringify(id)}`,
      numbers: new EventNumbers(),
      waiting: [],
      watchers: new Map(),
      subscription: undefined,
      questions: 0,
      lost: 0,
      interruptions: 0,
      interruptedMs: 0
    }
    state.subscription = args.connection.subscribe(eventCountsSubject, {
      callback: (error, message) => {
        if (error !== null)
          return context.log.warn({ error: error.message }, 'the event publisher cannot receive requests from watchers')
        const { data } = message
        const reply = replySubject(args.cluster, message.reply)
        if (reply === '' || state.questions >= questionsMax) return
        state.questions += 1
        context.send(context.self, { kind: 'counts-asked', reply, data })
      }
    })
    void trackInterruptions(state, context)
    context.metrics.observe('events_lost_total', 'Events of accepted writes that could not be published', () => state.lost)
    return state
  },

  receive(state, message, context) {
    if (message.kind === 'accepted') return gather(state, message, context)
    if (message.kind === 'due') return publish(state, context)
    state.questions -= 1
    // The reply follows the events that it counts.
    publish(state, context)
    const buckets = bucketsOf(message.data)
    if (isFault(buckets)) return sendReply(state.args.connection, message.reply, faultReply(buckets), context.log)
    remember(state, message.reply, { buckets, askedMs: context.now() })
    sendReply(state.args.connection, message.reply, countsOf(state, buckets, false, context), context.log)
  },

  stop(state, reason, context) {
    if (reason === 'drained') publish(state, context)
    state.subscription?.unsubscribe()
    // After a crash, some accepted writes may never be published. Watchers have to detect that.
    if (reason !== 'drained') return
    const sinceMs = context.now() - watcherMsMax
    for (const [reply, { buckets, askedMs }] of state.watchers)
      if (askedMs > sinceMs) sendReply(state.args.connection, reply, countsOf(state, buckets, true, context), context.log)
  },

  summary: state => ({ id: state.id, events: state.numbers.total, lost: state.lost, watchers: state.watchers.size })
}

/** The publisher as a child of a data thread's supervisor. */
export function eventPublisherSpec(args: EventPublisherArguments): ActorSpec {
  const suspension = { effect: 'watches receive the writes of this thread late, or miss them' }
  const mailboxMax = limits.coordinatorRepliesMax
  return { type: 'actor', name: 'event-publisher', behaviour: eventPublisher, args, mailboxMax, suspension }
}

/**
 * Collects events to publish them together, since waking the nats-server costs more than an event. The delay also allows new
 * subscriptions to become known before later writes are published.
 */
function gather(state: State, accepted: Accepted, context: PublisherContext): void {
  const count = state.waiting.push(accepted)
  if (count === 1) context.after(limits.eventWaitMs, { kind: 'due' })
  else if (count >= limits.eventsWaitingMax) publish(state, context)
}

function publish(state: State, context: PublisherContext): void {
  const { waiting } = state
  state.waiting = []
  for (const accepted of waiting) publishOne(state, accepted, context)
}

function publishOne(state: State, accepted: Accepted, context: PublisherContext): void {
  const { connection, cluster, interest } = state.args
  const bucket = bucketOf(accepted.key)
  // Counted first, so that an unpublished event leaves a gap in the numbers.
  const number = state.numbers.next(bucket)
  if (interest?.any === false) return
  try {
    publishEvent({ connection, cluster, interest }, bucket, accepted, state.member, number)
  } catch (error) {
    state.lost += 1
    if (state.lost === 1)
      context.log.warn({ error: String(error) }, 'an event could not be published: watchers will notice the gap')
  }
}

/** Runs until the connection is closed. */
async function trackInterruptions(state: State, context: PublisherContext): Promise<void> {
  for await (const { type } of state.args.connection.status()) {
    if (type === 'disconnect') state.interruptions += 1
    if (type === 'disconnect' || type === 'reconnect') state.interruptedMs = context.now()
  }
}

function remember({ watchers }: State, reply: string, watcher: Watcher): void {
  watchers.delete(reply)
  watchers.set(reply, watcher)
  if (watchers.size <= watchersMax) return
  const [first] = watchers.keys()
  if (first !== undefined) watchers.delete(first)
}

/**
 * `{"publisher","host","interruptions":1,"interrupted_ms_ago":250,"buckets":{"users":17},"ended":true}`. Buckets with an unknown
 * count are omitted.
 */
function countsOf(state: State, buckets: readonly string[], hasEnded: boolean, context: PublisherContext): KvReply {
  const counts = Object.fromEntries(buckets.map(bucket => [bucket, state.numbers.lastOf(bucket)]))
  const { id, interruptions, interruptedMs } = state
  const report = {
    publisher: id,
    host: context.host,
    interruptions,
    ...(interruptions === 0 ? {} : { interrupted_ms_ago: Math.round(context.now() - interruptedMs) }),
    buckets: counts,
    ...(hasEnded ? { ended: true } : {})
  }
  return textReply(JSON.stringify(report))
}

function bucketsOf(data: Uint8Array): readonly string[] | Fault {
  let asked: unknown
  try {
    asked = (JSON.parse(textOfBytes(data)) as { buckets?: unknown })?.buckets
  } catch {
    asked = undefined
  }
  if (!Array.isArray(asked) || asked.length > bucketsAskedMax || !asked.every(isBucket))
    return fault('bad_request', `the payload is not valid: send {"buckets":[…]} with at most ${bucketsAskedMax} bucket names`)
  return asked
}

function isBucket(name: unknown): name is string {
  return typeof name === 'string' && bucketFault(name) === undefined
}
