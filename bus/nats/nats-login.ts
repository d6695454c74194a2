import { userOf } from '../../model/access/user-token.ts'
import { userInboxes } from '../subjects/user-subject.ts'

/** An authenticator of any version of the NATS library, such as the result of `credsAuthenticator`. */
export type Authenticator = (nonce?: string) => unknown

/** An open `NatsConnection` of the package `nats` 2 or of `@nats-io/…` 3. */
export interface ApplicationConnection {
  publish(subject: string): void
  subscribe(subject: string): unknown
  request(subject: string): Promise<unknown>
  flush(): Promise<void>
  status(): AsyncIterable<unknown>
  closed(): Promise<unknown>
  isClosed(): boolean
  getServer(): string
}

/** How a host or a client gets access to NATS. */
export interface NatsLogin {
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** For servers that have a token instead of users. Others ignore it. */
  readonly token?: string | undefined
  readonly authenticator?: Authenticator | readonly Authenticator[] | undefined
  /** First tokens of the subjects for replies, unless they are the usual ones. */
  readonly inboxPrefix?: string | undefined
  /** Used instead of a new connection. */
  readonly connection?: ApplicationConnection | undefined
}

/** Only the login, out of further options. */
export function loginIn({ user, password, token, authenticator, inboxPrefix, connection }: NatsLogin): NatsLogin {
  return { user, password, token, authenticator, inboxPrefix, connection }
}

/** First tokens of the subjects at which a client with this login awaits replies. */
export function inboxPrefixOf({ user, password, inboxPrefix }: NatsLogin): string {
  const name = userOf(user, password)
  return inboxPrefix ?? (name === undefined ? '_INBOX' : userInboxes(name))
}
