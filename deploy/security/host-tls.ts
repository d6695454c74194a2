import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto'
import { isIP } from 'node:net'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { pemOfText } from '../../api/file-text.ts'
import { addressOfHost, hasTls } from '../configuration/configuration-security.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { fileError, type NamedFile, readTextOfFile, textOfFile } from './host-secrets.ts'

/** Contents of the three files, as PEM. */
export interface TlsTexts {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/** A host's certificate, in the forms that its parts need. */
export interface HostTls {
  /** For connections that this host makes. Plain values, because it is sent to threads. */
  readonly material: TlsMaterial & TlsTexts
  readonly asksClients: boolean
  /** When the certificate or a required authority expires, in milliseconds since 1970. */
  readonly expiresMs: number
  /** Whether an authority expires first, so that a new certificate gains no time. */
  readonly endsWithAuthority?: boolean
}

const chainLengthMax = 8
const clientUse = '1.3.6.1.5.5.7.3.2'
const serverUse = '1.3.6.1.5.5.7.3.1'

/** Reads the three files. @throws {Error} a sentence that names the unreadable file */
export async function readTls({ tlsCa, tlsCert, tlsKey }: HostSettings): Promise<TlsTexts> {
  const read = async (path: string, key: string): Promise<string> => pemOfText(await readTextOfFile(path, key))
  return { ca: await read(tlsCa, 'tls.ca'), cert: await read(tlsCert, 'tls.cert'), key: await read(tlsKey, 'tls.key') }
}

/**
 * Loads and checks the certificate from the settings, because connections that fail over it later are harder to understand.
 * @returns undefined if there is none
 * @throws {Error} a sentence that names the file and the problem
 */
export function hostTlsOf(host: HostSettings, nowMs: number): HostTls | undefined {
  if (!hasTls(host)) return undefined
  const { tlsCa, tlsCert, tlsKey } = host
  const read = (path: string, key: string): string => pemOfText(textOfFile(path, key))
  const texts = { ca: read(tlsCa, 'tls.ca'), cert: read(tlsCert, 'tls.cert'), key: read(tlsKey, 'tls.key') }
  return checkedTls(host, texts, nowMs)
}

/** @throws {Error} a sentence that names the file and the problem */
export function checkedTls(host: HostSettings, { ca, cert, key }: TlsTexts, nowMs: number): HostTls {
  const { tlsCa, tlsCert, tlsKey, tlsClients } = host
  const authorities = certificatesIn(ca, { key: 'tls.ca', path: tlsCa })
  const file = { key: 'tls.cert', path: tlsCert }
  const [leaf, ...between] = certificatesIn(cert, file)
  const wrong = (what: string): Error => fileError(file, what)
  if (leaf === undefined) throw wrong('which contains no certificate')
  if (!leaf.checkPrivateKey(privateKeyOf(key, { key: 'tls.key', path: tlsKey })))
    throw wrong(`which does not match the key in ${tlsKey} (tls.key)`)
  const expiresMs = chainEndMs(leaf, between, authorities)
  if (expiresMs === undefined) throw wrong(`which the authority in ${tlsCa} (tls.ca) did not sign`)
  if (Date.parse(leaf.validFrom) > nowMs) throw wrong(`which is not valid before ${leaf.validFrom}: check this machine’s clock`)
  if (Date.parse(leaf.validTo) < nowMs) throw wrong(`which expired on ${leaf.validTo}: create a new one`)
  if (expiresMs < nowMs)
    throw wrong(`whose authority expired on ${new Date(expiresMs).toUTCString()}: add the new authority to ${tlsCa} (tls.ca)`)
  const address = addressOfHost(host)
  if ((isIP(address) === 0 ? leaf.checkHost(address) : leaf.checkIP(address)) === undefined)
    throw wrong(`which is not valid for ${address}, the address of this host (it covers ${leaf.subjectAltName ?? 'no address'})`)
  const uses = leaf.keyUsage as readonly string[] | undefined
  if (uses !== undefined && !(uses.includes(clientUse) && uses.includes(serverUse)))
    throw wrong('which lacks an extended key usage: create one with both serverAuth and clientAuth')
  return {
    material: { ca, cert, key, names: [address] },
    asksClients: tlsClients === 'certificate',
    expiresMs,
    endsWithAuthority: expiresMs < Date.parse(leaf.validTo)
  }
}

/** Whole days until the host's certificate expires; below 0 if it has. */
export function daysLeft({ expiresMs }: Pick<HostTls, 'expiresMs'>, nowMs: number): number {
  return Math.floor((expiresMs - nowMs) / 86_400_000)
}

/** @throws {Error} */
export function certificatesIn(pem: string, file: NamedFile): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  if (blocks.length < (pem.match(/-----BEGIN CERTIFICATE-----/g) ?? []).length)
    throw fileError(file, 'which ends in the middle of a certificate: copy the whole file')
  if (blocks.length === 0) throw fileError(file, 'which contains no certificate (PEM, BEGIN CERTIFICATE)')
  try {
    return blocks.map(block => new X509Certificate(block))
  } catch (error) {
    throw fileError(file, `which contains a certificate that cannot be read: ${(error as Error).message}`, { cause: error })
  }
}

/** @throws {Error} */
export function privateKeyOf(pem: string, file: NamedFile): KeyObject {
  try {
    return createPrivateKey(pem)
  } catch (error) {
    throw fileError(file, 'which contains no unencrypted private key (PEM)', { cause: error })
  }
}

/**
 * When the chain from the certificate to an authority expires; undefined if there is no chain. During a rotation, several
 * authorities may have signed it.
 */
function chainEndMs(
  leaf: X509Certificate,
  between: readonly X509Certificate[],
  authorities: readonly X509Certificate[]
): number | undefined {
  const seen = new Set<X509Certificate>()
  const endOf = (certificate: X509Certificate, length: number): number => {
    if (length > chainLengthMax || seen.has(certificate)) return Number.NEGATIVE_INFINITY
    seen.add(certificate)
    const ends = authorities.filter(each => signed(each, certificate)).map(each => Date.parse(each.validTo))
    for (const next of between) if (next !== certificate && signed(next, certificate)) ends.push(endOf(next, length + 1))
    return Math.min(Date.parse(certificate.validTo), Math.max(...ends))
  }
  const end = endOf(leaf, 1)
  return Number.isFinite(end) ? end : undefined
}

function signed(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
}
