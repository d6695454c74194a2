import { credsAuthenticator, nkeyAuthenticator } from 'nats'
import type { Authenticator } from './nats-login.ts'

/** `creds`: a user's JWT and seed, as `nsc` writes them. `nkey`: only the seed. */
export type KeyFileKind = 'creds' | 'nkey'

const expected: Readonly<Record<KeyFileKind, string>> = Object.freeze({
  creds: 'the JWT and the seed of a NATS user, as `nsc generate creds` writes them',
  nkey: 'the seed of a NATS user: 58 characters that begin with SU'
})

/** @returns the authenticator for the text of a file, or else what is wrong, without any of the text */
export function authenticatorIn(kind: KeyFileKind, text: string): Authenticator | string {
  // The library takes neither CRLF nor a missing last newline.
  const lines = text.split('\n').map(line => line.trim())
  const authenticator =
    kind === 'creds'
      ? credsAuthenticator(Buffer.from(`${lines.join('\n')}\n`))
      : nkeyAuthenticator(Buffer.from(lines.find(line => line.startsWith('SU')) ?? ''))
  try {
    authenticator()
    return authenticator
  } catch {
    return `whose content is not valid: expected ${expected[kind]}`
  }
}
