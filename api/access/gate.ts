import { timingSafeEqual } from 'node:crypto'
import { type Access, accessOf, fullAccess } from '../../model/access/access.ts'
import type { User } from '../../model/access/user-table.ts'
import { loginOf, userOfToken } from '../../model/access/user-token.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { certificateToken, type CertificateUser } from './certificate-user.ts'
import { digestOfToken } from './token-digest.ts'

/** For a connection that has outlived the access of its user. */
const accessEnded = fault(
  'unauthorized',
  'this user has expired or was removed, or its token was replaced: ask an admin for access'
)
const wrongToken = fault(
  'unauthorized',
  'the token is wrong, expired or revoked: send the header Authorization: Bearer TOKEN with the token of this cluster, or of a user'
)

interface KnownUser {
  readonly user: User
  readonly digest: Buffer
  /** Digest of the token that the user gets for its certificate, if certificates are accepted. */
  readonly certificateDigest: Buffer | undefined
  readonly access: Access
}

/** Decides what the holder of a token may do, for the doors of one thread. */
export class Gate {
  readonly #token: Buffer | undefined
  readonly #certificateSecret: string
  #users: ReadonlyMap<string, KnownUser> = new Map()
  /** Users whose access expired while this gate knew them, so that they can be told. */
  readonly #expired = new Map<string, KnownUser>()
  readonly #listeners: (() => void)[] = []

  /**
   * @param token the cluster's token; '' gives every client full access
   * @param certificateSecret see `certificateToken`; with '', users need their tokens even if they have certificates
   */
  constructor(token: string, users: readonly User[] = [], certificateSecret = '') {
    this.#token = token === '' ? undefined : digestOfToken(token)
    this.#certificateSecret = certificateSecret
    this.renew(users)
  }

  /** Whether no credentials are needed. */
  get isOpen(): boolean {
    return this.#token === undefined
  }

  /** @returns undefined if the token is missing or wrong, or its user was removed */
  accessOf(token: string | undefined): Access | undefined {
    if (this.#token === undefined) return fullAccess
    if (token === undefined) return undefined
    // Digests have equal lengths, so the comparison takes the same time for every wrong token.
    const digest = digestOfToken(token)
    if (timingSafeEqual(digest, this.#token)) return fullAccess
    const known = this.#users.size === 0 ? undefined : this.#users.get(userOfToken(token) ?? '')
    if (known === undefined) return undefined
    const { digest: own, certificateDigest = own, access } = known
    return timingSafeEqual(digest, own) || timingSafeEqual(digest, certificateDigest) ? access : undefined
  }

  get hasUsers(): boolean {
    return this.#users.size > 0
  }

  /** Why `accessOf` does not accept this token. */
  refusalOf(token: string): Fault {
    const name = userOfToken(token) ?? ''
    const digest = this.#expired.get(name)?.digest
    return digest !== undefined && timingSafeEqual(digestOfToken(token), digest) ? this.refusalOfUser(name) : wrongToken
  }

  /** Why a user that was authenticated has no access any more. */
  refusalOfUser(name: string): Fault {
    const expiresMs = this.#expired.get(name)?.user.expiresMs
    if (expiresMs === undefined) return accessEnded
    const remedy = `ask an admin to extend it (carillon user change ${name} --expires WHEN)`
    return fault('unauthorized', `the access of the user ${name} expired at ${new Date(expiresMs).toISOString()}: ${remedy}`)
  }

  /**
   * Access with a certificate instead of a token.
   * @returns undefined if the certificate is not accepted, or the user does not exist
   */
  accessOfCertificate({ user, issuedMs }: CertificateUser): Access | undefined {
    const known = this.#certificateSecret === '' ? undefined : this.#users.get(user)
    return known !== undefined && issuedMs >= (known.user.certificatesFromMs ?? 0) ? known.access : undefined
  }

  /** A token for doors that do not see the certificate; undefined whenever `accessOfCertificate` is. */
  tokenFor(certificate: CertificateUser): string | undefined {
    const user = this.accessOfCertificate(certificate)?.user
    return user === undefined ? undefined : certificateToken(this.#certificateSecret, this.#users.get(user)!.user)
  }

  /**
   * Access of a user that has already been authenticated.
   * @returns undefined if the user does not exist
   */
  accessOfUser(name: string): Access | undefined {
    return this.#users.get(name)?.access
  }

  /** @param login name with which a NATS client logs in: see `loginOf` @returns the user with this token */
  userWith(login: string, token: string): { readonly user: User; readonly access: Access } | undefined {
    const { user } = this.accessOf(token) ?? {}
    return user !== undefined && loginOf(token) === login ? this.#users.get(user) : undefined
  }

  /** Whether a connection with this access may stay open. False once its user has been removed or changed. */
  isCurrent(access: Access): boolean {
    return access === fullAccess || this.#users.get(access.user ?? '')?.access === access
  }

  /** @param users all current users. Those that are unchanged keep their connections */
  renew(users: readonly User[]): void {
    for (const [name, known] of this.#users) if ((known.user.expiresMs ?? Infinity) <= Date.now()) this.#expired.set(name, known)
    this.#users = new Map(users.map(user => [user.name, this.#knownOf(user)]))
    for (const name of this.#users.keys()) this.#expired.delete(name)
    for (const listener of this.#listeners) listener()
  }

  /** Registers a listener that is called after each change to the users. */
  onRenewed(listener: () => void): void {
    this.#listeners.push(listener)
  }

  #knownOf(user: User): KnownUser {
    const before = this.#users.get(user.name)
    if (before !== undefined && JSON.stringify(before.user) === JSON.stringify(user)) return before
    const { name, role, grants, digest } = user
    const secret = this.#certificateSecret
    const certificateDigest = secret === '' ? undefined : digestOfToken(certificateToken(secret, user))
    return { user, digest: Buffer.from(digest, 'hex'), certificateDigest, access: accessOf(name, role, grants) }
  }
}
