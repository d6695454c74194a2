import { createHmac, X509Certificate } from 'node:crypto'
import { userInNames } from '../../model/access/certificate-name.ts'

/** The user named in a certificate that has been verified against the certificate authority. */
export interface CertificateUser {
  readonly user: string
  /** When the certificate was issued, in milliseconds since 1970. */
  readonly issuedMs: number
}

/** @returns undefined if the certificate names no user of this cluster */
export function certificateUserOf(
  { subjectAltName, validFrom }: Pick<X509Certificate, 'subjectAltName' | 'validFrom'>,
  cluster: string
): CertificateUser | undefined {
  const user = userInNames(subjectAltName ?? '', cluster)
  return user === undefined ? undefined : { user, issuedMs: Date.parse(validFrom) }
}

/** @param pem the certificate, possibly followed by others */
export function userInPem(pem: string, cluster: string): CertificateUser | undefined {
  try {
    return certificateUserOf(new X509Certificate(pem), cluster)
  } catch {
    // The connection attempt will fail with a more useful error.
    return undefined
  }
}

/**
 * The token that a user gets for its certificate. It is the same at every host, and changes when the user's own token is
 * replaced.
 * @param secret a secret that only the hosts know
 */
export function certificateToken(secret: string, { name, digest }: { readonly name: string; readonly digest: string }): string {
  const mac = createHmac('sha256', secret).update(`carillon certificate ${name} ${digest}`).digest('base64url')
  return `cc_${name}.${mac.slice(0, 32)}`
}
