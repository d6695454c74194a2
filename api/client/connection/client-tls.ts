import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import type { TlsMaterial } from '../../../bus/nats/nats-tls.ts'
import { performance, realWallMs } from '../../../bus/real-time.ts'
import { pemOfText, textOfFileBytes } from '../../file-text.ts'
import { badRequest } from '../../requests/errors.ts'
import { bad } from '../operation-options.ts'

/** How the client verifies servers, and identifies itself to them. Certificates and keys are PEM, as texts or in files. */
export interface TlsOptions {
  /** Trusted certificate authority; default: those that Node trusts. */
  readonly ca?: string | undefined
  /** Client certificate, with its key, if the cluster requires one. */
  readonly cert?: string | undefined
  readonly key?: string | undefined
  /** Path of a file, instead of `ca`. Files are read again for new connections, so a renewal needs no restart. */
  readonly caFile?: string | undefined
  /** Path of a file, instead of `cert`. */
  readonly certFile?: string | undefined
  /** Path of a file, instead of `key`. */
  readonly keyFile?: string | undefined
  /** For NATS servers of your own that have `handshake_first`; default false. */
  readonly handshakeFirst?: boolean | undefined
}

const parts = ['ca', 'cert', 'key'] as const
type Part = (typeof parts)[number]
type Files = readonly (readonly [part: Part, path: string])[]

const names = [...parts, ...parts.map(part => `${part}File`), 'handshakeFirst']
const pemStart = '-----BEGIN '
/** A system's whole bundle of authorities fits. */
const fileBytesMax = 1024 * 1024
/** How long the files' texts are reused. One attempt to connect asks for each of them several times. */
const freshMs = 100

/** Checks the option `tls` of `connect`. @throws {BadRequest} never with a secret */
export function clientTls(given: TlsOptions | undefined, servers: readonly string[]): TlsMaterial | undefined {
  if (given === undefined) return servers.some(server => server.startsWith('tls://')) ? {} : undefined
  if (typeof given !== 'object' || given === null)
    throw badRequest(`tls is not an object: pass an object with any of ${names.join(', ')}`)
  const { handshakeFirst = false, ...sources } = given
  if (typeof handshakeFirst !== 'boolean') throw bad('tls.handshakeFirst', handshakeFirst, 'true or false')
  const unknown = Object.keys(sources).find(name => !names.includes(name))
  if (unknown !== undefined) throw badRequest(`tls.${unknown} is unknown: expected one of ${names.join(', ')}`)
  const files = parts.flatMap((part): Files => {
    const [text, path] = [sources[part], sources[`${part}File`]]
    if (text !== undefined && (typeof text !== 'string' || !text.includes(pemStart)))
      throw badRequest(
        `tls.${part} must be PEM text (a string with a -----BEGIN … line), not a path: use tls.${part}File for a path`
      )
    if (path === undefined) return []
    if (text !== undefined) throw badRequest(`tls.${part} and tls.${part}File cannot be used together: pass only one`)
    if (typeof path !== 'string' || path === '' || path.includes(pemStart) || path.startsWith(btoa('-----BEGI')))
      throw badRequest(`tls.${part}File must be a string with a path: use tls.${part} for PEM text`)
    return [[part, resolve(path)]]
  })
  const { ca, cert, key, certFile, keyFile } = sources
  if (((cert ?? certFile) === undefined) !== ((key ?? keyFile) === undefined))
    throw badRequest('tls.cert and tls.key (or their files) must be used together: pass both or neither')
  const fixed = { ca, cert, key, ...(handshakeFirst ? { handshakeFirst } : {}) }
  return files.length === 0 ? fixed : following(fixed, files)
}

/** Material that follows its files. While they are unusable, as in the middle of a renewal, it keeps their last usable texts. */
function following(fixed: TlsMaterial, files: Files): TlsMaterial {
  let latest = withFiles(fixed, files)
  const [flaw] = flawsOf(latest)
  // It may still work, such as with a server that asks for no certificate.
  if (flaw !== undefined) warnOfCertificate(`the client may be unable to connect, because ${unusableText(files, flaw)}`)
  let readMs = performance.now()
  let hasWarned = false
  const current = (): TlsMaterial => {
    if (performance.now() - readMs < freshMs) return latest
    try {
      latest = renewed(latest, files)
      hasWarned = false
    } catch (error) {
      if (!hasWarned) warnOfCertificate(`the client keeps its previous certificates, because ${(error as Error).message}`)
      hasWarned = true
    }
    readMs = performance.now()
    return latest
  }
  const material = { ...fixed }
  for (const [part] of files) Object.defineProperty(material, part, { enumerable: true, get: () => current()[part] })
  return material
}

/** @throws {BadRequest} the files are unusable, or have a flaw that they did not have before */
function renewed(before: TlsMaterial, files: Files): TlsMaterial {
  const next = withFiles(before, files)
  const flaw = next === before ? undefined : flawsOf(next).find(each => !flawsOf(before).includes(each))
  if (flaw !== undefined) throw badRequest(unusableText(files, flaw))
  return next
}

/** What a secure context accepts, although it is half of a renewal. */
function flawsOf(material: TlsMaterial): string[] {
  const cut = parts.filter(part => isCutOff(material[part] ?? '')).map(part => `the ${part} is truncated`)
  const { cert, key } = material
  // A context compares the two only if they are of one kind, such as RSA.
  const fits = cert === undefined || key === undefined || new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))
  return fits ? cut : [...cut, 'the key does not match the certificate']
}

/** Whether the last block has begun, but not ended. Comments between blocks do not count. */
function isCutOff(text: string): boolean {
  const last = text.match(/^-----[BE].*/gm)?.at(-1)
  return last !== undefined && !/^-----END .+-----/.test(last)
}

function unusableText(files: Files, why: string): string {
  return `${files.map(([, path]) => path).join(', ')} cannot be used for TLS (${why}): provide complete certificates and the matching key`
}

/** @throws {BadRequest} a file cannot be read, or the texts do not work together */
function withFiles(before: TlsMaterial, files: Files): TlsMaterial {
  const next: TlsMaterial = { ...before, ...Object.fromEntries(files.map(([part, path]) => [part, pemIn(part, path)])) }
  if (parts.every(part => next[part] === before[part])) return before
  try {
    // A context ignores an authority that it cannot parse.
    if (next.ca !== undefined) void new X509Certificate(next.ca)
    createSecureContext({ cert: next.cert, key: next.key })
    return next
  } catch (error) {
    throw badRequest(unusableText(files, (error as Error).message))
  }
}

function pemIn(part: Part, path: string): string {
  try {
    const stats = statSync(path)
    // Reading a pipe a second time would block the program.
    if (!stats.isFile()) throw new Error('it is not a regular file')
    if (stats.size > fileBytesMax) throw new Error(`it is ${stats.size} bytes, over the limit of ${fileBytesMax}`)
    const text = pemOfText(textOfFileBytes(readFileSync(path)))
    if (!text.includes(pemStart)) throw new Error('it is not a PEM file')
    return text
  } catch (error) {
    throw badRequest(`tls.${part}File names ${path}, which cannot be read: ${(error as Error).message}`)
  }
}

/** Says that the client's own certificate has expired; undefined if it has not. A server may refuse it without a reason. */
export function expiryText({ cert }: TlsMaterial = {}): string | undefined {
  try {
    const expiresMs = cert === undefined ? Infinity : Date.parse(new X509Certificate(cert).validTo)
    if (expiresMs > realWallMs()) return undefined
    return `the certificate of this client expired at ${new Date(expiresMs).toISOString()}: renew it, and pass it as tls.certFile`
  } catch {
    // The attempt to connect has failed with the parser's error.
    return undefined
  }
}

export function warnOfCertificate(text: string): void {
  process.emitWarning(text, { code: 'CARILLON_CERTIFICATE' })
}
