/**
 * The token is stored for this tab only: the browser discards it when the tab closes, and the page puts it in no link. The API
 * page reads it too, see `api/http/description.ts`.
 */
const tokenName = 'carillon-token'

/** Whether the page needs a token, and why it asks. */
export type Access = 'open' | 'missing' | 'refused'

let access: Access = 'open'
const listeners = new Set<(access: Access) => void>()

export function currentAccess(): Access {
  return access
}

/** @returns a function that removes the listener */
export function listenToAccess(listener: (access: Access) => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}

export function authorization(): Readonly<Record<string, string>> {
  const token = sessionStorage.getItem(tokenName)
  return token === null ? {} : { authorization: `Bearer ${token}` }
}

/** Called when a host refuses a request's credentials. @param sent the request's headers; the token may have changed since */
export function noteRefusal(sent: Readonly<Record<string, string>>): void {
  if (sent['authorization'] !== authorization()['authorization']) return
  const wasTokenSent = sent['authorization'] !== undefined
  sessionStorage.removeItem(tokenName)
  setAccess(wasTokenSent ? 'refused' : access === 'refused' ? 'refused' : 'missing')
}

export function keepToken(token: string): void {
  sessionStorage.setItem(tokenName, token)
  setAccess('open')
}

/** Takes the token out of the link that `carillon console` prints. A browser never sends that part of a link to a server. */
export function takeLinkToken(): void {
  const [, token] = /^#token=([\w-]{1,256})$/.exec(location.hash) ?? []
  if (token === undefined) return
  history.replaceState(null, '', '#/')
  keepToken(token)
}

export function hasToken(): boolean {
  return sessionStorage.getItem(tokenName) !== null
}

/** Discards the token, so that the page asks for one again. */
export function forgetToken(): void {
  sessionStorage.removeItem(tokenName)
  setAccess('missing')
}

function setAccess(next: Access): void {
  if (next === access) return
  access = next
  for (const listener of listeners) listener(next)
}
