import type { Credentials } from '../server/nats-config.ts'

/** One kind of access to a thread's endpoint: the credentials it needs, and what it permits. */
export interface EndpointAccount {
  /** Name of the user; undefined for the credentials of the cluster and of hosts. */
  readonly name?: string | undefined
  /** Undefined: connections without credentials are accepted. */
  readonly credentials: Credentials | undefined
  /** Frames published to this subject are for the thread. */
  readonly subject: string
  /** Whether a connection may receive the frames sent to that subject. */
  isInbox(subject: string): boolean
  /** False once the thread has stopped listening, so that senders are notified. */
  isOpen(): boolean
  take(payload: Uint8Array): void
  /** Whether a connection may observe all traffic on the thread's links. */
  readonly mayWatch?: boolean
  /** Request handling for any NATS client; undefined: only frames are accepted. */
  readonly requests?: EndpointRequests | undefined
  /** Whether these rights still apply. False once their user has been removed or changed. Default: always true. */
  isCurrent?(): boolean
}

/** A user whose credentials were accepted. */
export interface EndpointUser extends Pick<EndpointAccount, 'requests' | 'isCurrent'> {
  readonly name: string
}

/** Access for operators, who can observe traffic but send nothing. */
export function watchingAccount(credentials: Credentials): EndpointAccount {
  return { credentials, subject: '', isInbox: () => false, isOpen: () => false, take: () => {}, mayWatch: true }
}

/** Requests of NATS clients in any language, each in a message of its own. */
export interface EndpointRequests {
  /** Whether a client may publish to the subject at all. */
  mayPublish(subject: string): boolean
  /** Whether a client may subscribe to the subject, which must be an inbox of its own. The subject may contain wildcards. */
  mayHear(subject: string): boolean
  /** @returns false if nothing on this thread listens to the subject */
  take(request: EndpointRequest): boolean
}

/** A request of a NATS client. Its bytes are views of a network buffer. */
export interface EndpointRequest {
  readonly subject: string
  /** '' if no reply is expected. */
  readonly reply: string
  readonly headers: Uint8Array | undefined
  readonly payload: Uint8Array
}
