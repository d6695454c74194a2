import { type ApplicationConnection, inboxPrefixOf, type NatsLogin } from '../../../bus/nats/nats-login.ts'
import { inboxPrefixCharactersMax, isInboxPrefix } from '../../../bus/subjects/subject.ts'
import { replySubject } from '../../../bus/subjects/user-subject.ts'
import { loginOf, userOf } from '../../../model/access/user-token.ts'
import { badRequest } from '../../requests/errors.ts'
import { bad } from '../operation-options.ts'

/** User name that is sent with the cluster's token as its password. The cluster's users log in under their own names. */
export const tokenUser = 'app'

type LoginOptions = NatsLogin & { readonly servers?: unknown; readonly tls?: unknown }

/** Checks the options of `connect` that give access to NATS. @throws {BadRequest} never with a secret */
export function clientLogin(options: LoginOptions, cluster: string): NatsLogin {
  const { inboxPrefix: inherited, ...login } =
    options.connection === undefined ? givenLogin(options) : borrowedLogin(options, options.connection)
  const usual = inboxPrefixOf(login)
  const { inboxPrefix = inherited ?? usual } = options
  if (inboxPrefix === usual) return login
  if (userOf(login.user, login.password) !== undefined) throw bad('inboxPrefix', inboxPrefix, `${usual}, the inbox of this user`)
  if (typeof inboxPrefix !== 'string' || !isInboxPrefix(inboxPrefix) || replySubject(cluster, inboxPrefix) === '') {
    const expected = `up to ${inboxPrefixCharactersMax} characters from A-Z a-z 0-9 _ - with single dots between them, not beginning with ${cluster}`
    throw bad('inboxPrefix', inboxPrefix, expected)
  }
  return { ...login, inboxPrefix }
}

function givenLogin(options: LoginOptions): NatsLogin {
  const { authenticator } = options
  const given = secret('token', options.token)
  // A token file ends with a newline. Only a user's token is known to contain no white space.
  const token = given !== undefined && loginOf(given.trim()) !== undefined ? given.trim() : given
  const user = secret('user', options.user)
  const password = secret('password', options.password)
  if (token !== undefined && (user !== undefined || password !== undefined))
    throw badRequest('token cannot be used together with user or password: pass either a token, or a user and password')
  if ((user === undefined) !== (password === undefined))
    throw badRequest('user and password must be used together: pass both or neither')
  if (authenticator !== undefined && [authenticator].flat().some(each => typeof each !== 'function'))
    throw badRequest(
      'authenticator is not a function: pass an authenticator from the NATS library, such as credsAuthenticator(bytes)'
    )
  // The hosts' own servers take a token as a password.
  return { user: token === undefined ? user : (loginOf(token) ?? tokenUser), password: token ?? password, token, authenticator }
}

function borrowedLogin(options: LoginOptions, connection: ApplicationConnection): NatsLogin {
  const other = (['servers', 'token', 'user', 'password', 'authenticator', 'tls'] as const).find(
    name => options[name] !== undefined
  )
  if (other !== undefined)
    throw badRequest(`${other} has no effect with "connection", which is already logged in: remove ${other}`)
  if ((['request', 'status', 'isClosed', 'getServer'] as const).some(name => typeof connection?.[name] !== 'function'))
    throw badRequest('connection is not a NATS connection: pass the awaited result of the NATS library’s connect()')
  if (connection.isClosed()) throw badRequest('connection is closed: pass an open one')
  // Both versions of the library keep their options here. The cluster's users name themselves in subjects.
  const { user, pass, inboxPrefix } = (connection as { readonly options?: Partial<Record<string, string>> }).options ?? {}
  return { connection, user, password: pass, inboxPrefix: inboxPrefix || undefined }
}

function secret(name: string, value: unknown): string | undefined {
  if (value === undefined) return undefined
  // The value is not repeated, since it may still be a secret.
  if (typeof value !== 'string' || value === '') throw badRequest(`${name} must be a non-empty string`)
  return value
}
