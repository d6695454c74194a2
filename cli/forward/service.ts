import { unescape } from 'node:querystring'
import { PermanentFailure } from '../../api/jobs/job-failure.ts'
import { limits } from '../../model/limits.ts'
import { UsageError } from '../terminal.ts'

/** A user's service that handles jobs. */
export interface Service {
  /** Resolves if the service has done the job. @param body JSON */
  send(id: string, body: string, signal: AbortSignal): Promise<void>
  close(): Promise<void>
}

export interface ServiceAddress {
  /** Without user and password. */
  readonly url: URL
  readonly isNats: boolean
  readonly login: { readonly user: string; readonly password: string } | undefined
}

/** How to reach a service. Nothing in it comes from the cluster's credentials. */
export interface ServiceTerms extends ServiceAddress {
  readonly token: string | undefined
  /** Authorities of its certificate, as PEM. */
  readonly ca: string | undefined
}

const unprocessable = '422'

/** Errors do not repeat the text, which may have a password. @throws {UsageError} */
export function serviceAddressOf(text: string): ServiceAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || url.hostname === '' || !['http:', 'https:', 'nats:', 'tls:'].includes(url.protocol))
    throw new UsageError('--to is not the URL of a service: begin it with http://, https://, nats:// or tls://')
  const isNats = !url.protocol.startsWith('http')
  if (isNats && (url.pathname.length > 1 || url.search !== ''))
    throw new UsageError('--to has a path, which NATS does not use: give the subject with --subject')
  const [user, password] = [unescape(url.username), unescape(url.password)]
  url.username = url.password = ''
  return { url, isNats, login: user + password === '' ? undefined : { user, password } }
}

/** The error for a service's negative reply. */
export function failureOf(status: string, reason: string): Error {
  const parts = [
    `the service answered ${status.slice(0, 16) || 'with an error'}`,
    reason.slice(0, limits.jobErrorBytesMax).trim()
  ]
  const message = parts
    .filter(part => part !== '')
    .join(': ')
    .replaceAll(/\s+/g, ' ')
  return status === unprocessable ? new PermanentFailure(message) : new Error(message)
}
