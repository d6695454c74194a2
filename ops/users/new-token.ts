import { randomBytes } from 'node:crypto'
import { genSalt, hash } from 'bcryptjs'
import type { UserSecret } from '../../model/access/user-table.ts'
import { digestOfToken } from '../../api/access/token-digest.ts'

/** 192 bits cannot be guessed, however many attempts are made. */
const secretBytes = 24
/**
 * The minimum that bcrypt allows. More rounds only protect secrets that can be guessed, and a nats-server would spend the time at
 * each login.
 */
const bcryptRounds = 4

export interface NewToken {
  /** Shown once, and stored nowhere. */
  readonly token: string
  readonly proof: Pick<UserSecret, 'digest' | 'bcrypt'>
}

/** Generates a random token for a user. */
export async function newUserToken(name: string): Promise<NewToken> {
  const token = `cu_${name}.${randomBytes(secretBytes).toString('base64url')}`
  return {
    token,
    proof: { digest: digestOfToken(token).toString('hex'), bcrypt: await hash(token, await genSalt(bcryptRounds)) }
  }
}
