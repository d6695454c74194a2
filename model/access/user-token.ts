/**
 * A token is `cu_NAME.SECRET`, or `cc_NAME.SECRET` if the user obtained it with a certificate. It has at most 68 characters,
 * since bcrypt reads only 72 bytes.
 */
const pattern = /^c[cu]_([A-Za-z0-9][A-Za-z0-9_-]{0,31})\.[A-Za-z0-9_-]{32}$/

/** The user named in a token; undefined if it is not in the form of a user token, as with the cluster's token. */
export function userOfToken(token: string): string | undefined {
  return pattern.exec(token)?.[1]
}

/** A nats-server allows one password per name, so a user with a certificate logs in under a different name. */
export function certificateLogin(user: string): string {
  return `${user}.certificate`
}

/** The name under which a token's holder logs in to a nats-server; undefined if it is not a user token. */
export function loginOf(token: string): string | undefined {
  const user = userOfToken(token)
  return user !== undefined && token.startsWith('cc_') ? certificateLogin(user) : user
}

/** @returns the user who logs in with these credentials; undefined for the cluster's token and for any other credentials */
export function userOf(login: string | undefined, password: string | undefined): string | undefined {
  return login !== undefined && password !== undefined && loginOf(password) === login ? userOfToken(password) : undefined
}
