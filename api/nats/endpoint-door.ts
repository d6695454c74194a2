import type { Msg, MsgHdrsImpl, Payload, PublishOptions, SubscriptionOptions } from 'nats'
import type { HostSubscription } from '../../bus/nats/host-connection.ts'
import type { Endpoint } from '../../bus/links/endpoint.ts'
import type { EndpointRequest, EndpointRequests } from '../../bus/links/endpoint-account.ts'
import { WireMessage } from '../../bus/nats/nats-wire.ts'
import { applicationPermissions, ownRequests, requestKinds, requestWildcard } from '../../bus/subjects/subject.ts'
import { covers } from '../../bus/subjects/subject-pattern.ts'
import { userPermissions } from '../../bus/subjects/user-permissions.ts'
import { userInboxes } from '../../bus/subjects/user-subject.ts'
import type { User } from '../../model/access/user-table.ts'
import { directSid, type DoorConnection } from './connection.ts'

export interface EndpointDoorOptions {
  /** Connection in the application account, with a door's credentials. The caller closes it. */
  readonly connection: DoorConnection
  readonly endpoint: Pick<Endpoint, 'answer'>
  readonly cluster: string
  /** First token of the subjects for requests that any host of the datacenter may answer. */
  readonly requestPrefix: string
  /** Name of this host. */
  readonly host: string
}

interface Listener {
  readonly subscription: HostSubscription
  callback(error: Error | null, message: Msg): void
}

const nothing = new Uint8Array(0)
const emptyToken = /^\.|\.\.|\.$/
const inbox = /^_INBOX\.[^.*>]+(?:\.[^.]+)*$/

/**
 * A door's connection that receives requests from two sources: the nats-server, and NATS clients connected directly to the
 * thread. Each reply returns on the connection that its inbox belongs to.
 */
export class EndpointDoor implements DoorConnection, EndpointRequests {
  readonly #options: EndpointDoorOptions
  readonly #allowed: readonly (readonly string[])[]
  /**
   * Subject patterns that applications use, each with this host's own pattern. `take` maps them as the host's nats-server
   * does.
   */
  readonly #requestPatterns: readonly { readonly tokens: readonly string[]; readonly own: string }[]
  readonly #own: string
  /** Listeners by the subject that they subscribe to. */
  readonly #listeners = new Map<string, Listener>()

  constructor(options: EndpointDoorOptions) {
    const { cluster, requestPrefix, host } = options
    this.#options = options
    this.#own = ownRequests(requestPrefix, host)
    this.#allowed = applicationPermissions(cluster, requestPrefix, host).publish.map(subject => subject.split('.'))
    this.#requestPatterns = requestKinds.map(kind => ({
      own: requestWildcard(this.#own, kind),
      tokens: requestWildcard(cluster, kind).split('.')
    }))
  }

  // ---- for the door

  subscribe(subject: string, options: SubscriptionOptions = {}): HostSubscription {
    const subscription = this.#options.connection.subscribe(subject, options)
    const { callback } = options
    if (callback !== undefined)
      this.#listeners.set(subject, { subscription, callback: (error, message) => void callback(error, message) })
    return subscription
  }

  publish(subject: string, payload: Payload = nothing, options?: PublishOptions): void {
    const { connection, endpoint } = this.#options
    const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload
    const headers = options?.headers as MsgHdrsImpl | undefined
    if (!endpoint.answer(subject, headers?.toString(), bytes)) connection.publish(subject, payload, options)
  }

  // ---- for the clients of the endpoint

  mayPublish(subject: string): boolean {
    return isCovered(subject, this.#allowed)
  }

  mayHear(subject: string): boolean {
    return inbox.test(subject)
  }

  /** The same interface for a user, who may publish and subscribe to fewer subjects. */
  requestsOf(user: User): EndpointRequests {
    const { cluster, requestPrefix, host } = this.#options
    const { publish } = userPermissions(user, cluster, requestPrefix, host)
    const allowed = publish.map(subject => subject.split('.'))
    const own = `${userInboxes(user.name)}.`
    return {
      mayPublish: subject => isCovered(subject, allowed),
      mayHear: subject => subject.startsWith(own) && this.mayHear(subject),
      take: request => this.take(request)
    }
  }

  take({ subject, reply, headers, payload }: EndpointRequest): boolean {
    const { cluster, connection } = this.#options
    const matched = this.#requestPatterns.find(each => covers(each.tokens, subject))
    const listener = this.#listeners.get(matched?.own ?? subject)
    if (listener === undefined || listener.subscription.isClosed() || listener.subscription.isDraining()) return false
    const mapped = matched === undefined ? subject : this.#own + subject.slice(cluster.length)
    // Copied, because a stored value would otherwise keep the whole network buffer in memory.
    const data = payload.length === 0 ? nothing : Buffer.from(payload)
    listener.callback(null, new WireMessage(directSid, mapped, reply, data, headers, connection))
    return true
  }
}

function isCovered(subject: string, patterns: readonly (readonly string[])[]): boolean {
  return !emptyToken.test(subject) && patterns.some(pattern => covers(pattern, subject))
}
