import { randomUUID } from 'node:crypto'
import { Match, type Msg, type MsgHdrs } from 'nats'
import type { RingView } from '../actors/ring/ring-view.ts'
import { adminSubject, subscribedInbox } from '../bus/subjects/subject.ts'
import { adminRequestIn, replySubject } from '../bus/subjects/user-subject.ts'
import { type Access, fullAccess } from '../model/access/access.ts'
import { type Act, type Audit, noAudit } from '../model/audit/audit.ts'
import { type Fault, fault, isFault } from '../model/fault.ts'
import { limits } from '../model/limits.ts'
import type { Log } from '../runtime/log.ts'
import type { Admin } from './admin.ts'
import { adminReply } from './admin-requests.ts'
import { StoreError } from '../api/requests/errors.ts'
import { type DoorConnection, headersOf, heldHeader } from '../api/nats/connection.ts'
import { faultReply, sendReply } from '../api/nats/kv-reply.ts'
import { unusedHeaderFault } from '../api/nats/kv-request.ts'
import { heldMsOf, RequestQueue } from '../api/nats/request-queue.ts'
import { isShortage, shortageText } from '../model/descriptor-shortage.ts'
import { deadlineHeader, deadlineOf, msUntil } from '../api/late/caller-deadline.ts'
import type { Silences } from '../api/late/silences.ts'
import { realWallMs } from '../bus/real-time.ts'

/** Most requests in flight at one door; further ones are refused. */
const requestsMax = 256
const replyBytesMax = limits.busMessageBytesMax - 16 * 1024

/**
 * `<cluster>.admin.<name>`: requests of the console and the command line. Both directions use JSON; errors follow the services
 * convention.
 */
export class AdminDoor {
  readonly #connection: DoorConnection
  readonly #admin: Admin
  readonly #log: Log
  readonly #audit: Audit
  readonly #identity: 'token' | 'none'
  readonly #accessOf: (user: string) => Access | undefined
  readonly #queue: RequestQueue
  readonly #prefix: string
  readonly #cluster: string
  readonly #silences: Silences | undefined
  readonly #timeoutMs: number
  #inFlight = 0

  constructor(options: {
    readonly connection: DoorConnection
    /** First token of the subjects that applications use. Default: `requestPrefix`. */
    readonly cluster?: string
    /** First token of the subjects under which requests arrive. */
    readonly requestPrefix: string
    /** Name of this host. Without it, the door only takes requests that any host may answer. */
    readonly host?: string
    readonly admin: Admin
    readonly log: Log
    readonly audit?: Audit | undefined
    /** How clients authenticate to the nats-server. */
    readonly identity?: 'token' | 'none'
    /** What a user may do; undefined if no user has this name. */
    readonly accessOf?: (user: string) => Access | undefined
    /** Undefined: changes begin however long they were held up. */
    readonly silences?: Silences
    /** For requests without `Carillon-Timeout`. */
    readonly requestTimeoutMs?: number
  }) {
    const { connection, requestPrefix, cluster = requestPrefix, host = '', silences } = options
    this.#silences = silences
    this.#timeoutMs = options.requestTimeoutMs ?? limits.requestTimeoutMsDefault
    this.#connection = connection
    this.#admin = options.admin
    this.#log = options.log
    this.#audit = options.audit ?? noAudit
    this.#identity = options.identity ?? 'none'
    this.#accessOf = options.accessOf ?? (() => undefined)
    this.#cluster = cluster
    this.#prefix = adminSubject(cluster, '')
    this.#queue = new RequestQueue({
      connection,
      cluster,
      requestPrefix,
      host,
      kind: 'admin',
      silences,
      take: (error, subject, message, absent) => {
        if (error === null) void this.#take(subject, message, heldMsOf(silences, message, absent, silences?.clock.now() ?? 0))
      }
    })
    this.#queue.open()
  }

  /** @param view newest view of the ring */
  follow(view: RingView): void {
    this.#queue.follow(view)
  }

  close(): void {
    this.#queue.close()
  }

  async #take(subject: string, message: Msg, heldMs: number): Promise<void> {
    const begunMs = this.#silences?.clock.now() ?? 0
    const { reply: given, data } = message
    const reply = replySubject(this.#cluster, given)
    if (reply === '') return
    const inbox = subscribedInbox(reply)
    const { user, name } = adminRequestIn(subject.slice(this.#prefix.length))
    const access = user === undefined ? fullAccess : this.#accessOf(user)
    if (access === undefined) return this.#refuse(reply, fault('unauthorized', 'this user has expired or was removed'))
    const sent = headersOf(message)
    if (isFault(sent)) return this.#refuse(reply, sent)
    const why = unusedHeaderFault(sent) ?? deadlineFault(sent)
    if (why !== undefined) return this.#refuse(reply, why)
    if (this.#inFlight >= requestsMax) {
      this.#refuse(
        reply,
        fault('overloaded', `${requestsMax} admin requests are in flight, which is the limit: try again in a moment`)
      )
      return
    }
    this.#inFlight++
    try {
      const note = (act: Pick<Act, 'act' | 'arguments' | 'isPart' | 'outcome'>): void =>
        this.#audit.act({ ...act, door: 'nats', address: null, inbox, identity: this.#identity, user: user ?? null })
      const lateRefusal = () => this.#silenceRefusal(Math.max(heldMs, this.#silences?.server.longestSince(begunMs) ?? 0), sent)
      const payload = await adminReply(this.#admin, name, data, note, access, lateRefusal)
      const size = Buffer.byteLength(payload)
      if (size > replyBytesMax) {
        this.#refuse(
          reply,
          fault(
            'too_large',
            `the reply is ${size} bytes, over the limit of ${replyBytesMax} for one message: request less data, request it in pages, or use HTTP`,
            {
              limit: replyBytesMax,
              size
            }
          )
        )
      } else this.#connection.publish(reply, payload)
    } catch (error) {
      if (error instanceof StoreError) {
        if (error.code === 'forbidden' && user !== undefined)
          this.#audit.refused({ door: 'nats', act: name, address: null, inbox, user })
        this.#refuse(reply, error.fault)
      } else if (isShortage(error)) {
        this.#refuse(reply, fault('unavailable', shortageText))
      } else {
        const requestId = randomUUID()
        const about = { subject, request: requestId, error: (error as Error).stack ?? String(error) }
        this.#log.error(about, 'an admin request failed unexpectedly')
        this.#refuse(
          reply,
          fault('internal', 'the host failed to handle this request: see its log for the reason', { requestId })
        )
      }
    } finally {
      this.#inFlight--
    }
  }

  #silenceRefusal(heldMs: number, sent: MsgHdrs | undefined): Fault | undefined {
    const msIn = (name: string): number => Math.max(0, Number(sent?.get(name, Match.IgnoreCase)) || 0)
    return this.#silences?.refusal(Math.max(heldMs, msIn(heldHeader)), msIn('carillon-timeout') || this.#timeoutMs)
  }

  #refuse(reply: string, why: Fault): void {
    sendReply(this.#connection, reply, faultReply(why), this.#log)
  }
}

function deadlineFault(sent: MsgHdrs | undefined): Fault | undefined {
  const values = sent?.values(deadlineHeader, Match.IgnoreCase) ?? []
  if (values.length === 0) return undefined
  const deadline = deadlineOf(values.join(', '))
  const leftMs = isFault(deadline) ? deadline : msUntil(deadline, realWallMs())
  return isFault(leftMs) ? leftMs : undefined
}
