import { readFileSync, statSync } from 'node:fs'
import type { TlsOptions } from '../../api/client/client-options.ts'
import { pemOfText, textOfFileBytes } from '../../api/file-text.ts'
import { type ClientEnvironment, UsageError } from '../terminal.ts'
import type { ClusterOptions } from './cluster.ts'

/** Flags that specify credentials. */
export interface CredentialFlags {
  readonly token?: string
  readonly tokenFile?: string
  readonly tlsCa?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly tlsHandshakeFirst?: boolean
  readonly creds?: string
  readonly nkey?: string
  readonly inboxPrefix?: string
}

const fileBytesMax = 64 * 1024

/**
 * A flag overrides a variable, and a token overrides a file.
 * @returns '' if there is none
 * @throws {UsageError} the file cannot be read, or is empty
 */
export function tokenOf(flags: CredentialFlags, environment: ClientEnvironment): string {
  if (flags.token !== undefined && flags.tokenFile !== undefined)
    throw new UsageError('--token and --token-file cannot be used together: give only one.')
  if (flags.token !== undefined) return flags.token
  if (flags.tokenFile !== undefined) return tokenIn('--token-file', flags.tokenFile)
  if (environment.token !== '') return environment.token
  const { tokenFile = '' } = environment
  return tokenFile === '' ? '' : tokenIn('CARILLON_TOKEN_FILE', tokenFile)
}

/** @returns undefined if TLS is not configured @throws {UsageError} a file cannot be read, or is not PEM */
export function tlsOf(flags: CredentialFlags, environment: ClientEnvironment): TlsOptions | undefined {
  const ca = pemIn('--tls-ca', flags.tlsCa, 'CARILLON_TLS_CA', environment.tlsCa)
  const cert = pemIn('--tls-cert', flags.tlsCert, 'CARILLON_TLS_CERT', environment.tlsCert)
  const key = pemIn('--tls-key', flags.tlsKey, 'CARILLON_TLS_KEY', environment.tlsKey)
  if ((cert === undefined) !== (key === undefined))
    throw new UsageError('--tls-cert and --tls-key must be used together: give both or neither.')
  if (flags.tlsHandshakeFirst === true) return { ca, cert, key, handshakeFirst: true }
  return ca === undefined && cert === undefined ? undefined : { ca, cert, key }
}

/** The options for the operator's own NATS servers. Flags override variables. @throws {UsageError} a file cannot be read */
export function natsAccessOf(
  flags: CredentialFlags,
  environment: ClientEnvironment
): Pick<ClusterOptions, 'keyFile' | 'inboxPrefix'> {
  const given = (flags.creds ?? flags.nkey) === undefined ? environment : flags
  const nameOf = (kind: string): string => (given === flags ? `--${kind}` : `CARILLON_${kind.toUpperCase()}`)
  const [kind, other] = (['creds', 'nkey'] as const).filter(each => (given[each] ?? '') !== '')
  if (other !== undefined)
    throw new UsageError(`${nameOf('creds')} and ${nameOf('nkey')} cannot be used together: give only one.`)
  const inboxPrefix = flags.inboxPrefix ?? environment.inboxPrefix ?? ''
  const keyFile = kind && { kind, source: `${nameOf(kind)} names ${given[kind]}`, text: textIn(nameOf(kind), given[kind]!) }
  return { ...(keyFile && { keyFile }), ...(inboxPrefix === '' ? {} : { inboxPrefix }) }
}

export function tokenIn(name: string, path: string): string {
  // Editors and shells append a newline.
  const token = textIn(name, path).trim()
  if (token === '') throw new UsageError(`${name} names ${path}, which is empty.`)
  if (/\s/.test(token))
    throw new UsageError(`${name} names ${path}, which contains text besides the token: store only the token.`)
  // A character copied from a document or a chat may look right, but every host would refuse the token.
  const [other] = /[^\x21-\x7e]/u.exec(token) ?? []
  if (other !== undefined)
    throw new UsageError(
      `${name} names ${path}, which contains the character ${codeOf(other)}, which is not valid in a token: copy the token again.`
    )
  return token
}

function codeOf(character: string): string {
  return `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`
}

export function pemIn(flag: string, given: string | undefined, variable: string, fallback = ''): string | undefined {
  const [name, path] = given === undefined ? [variable, fallback] : [flag, given]
  if (path === '') return undefined
  const text = pemOfText(textIn(name, path))
  if (!text.includes('-----BEGIN ')) throw new UsageError(`${name} names ${path}, which is not a PEM file.`)
  return text
}

export function textIn(name: string, path: string): string {
  try {
    const { size } = statSync(path)
    if (size > fileBytesMax) throw new Error(`it is ${size} bytes, over the limit of ${fileBytesMax}`)
    return textOfFileBytes(readFileSync(path))
  } catch (error) {
    throw new UsageError(`${name} names ${path}, which cannot be read: ${(error as Error).message}`)
  }
}
