import { setMaxListeners } from 'node:events'
import { request } from 'node:https'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import { natsTls, type TlsMaterial } from '../../../bus/nats/nats-tls.ts'
import { firstToGreet, firstToSucceed } from '../../../bus/nats/server-search.ts'
import { ringSubject } from '../../../bus/subjects/subject.ts'
import { certificateGuest } from '../../../bus/subjects/user-subject.ts'
import { loginOf } from '../../../model/access/user-token.ts'
import { CollectedBytes } from '../../../model/collected-bytes.ts'
import { fault } from '../../../model/fault.ts'
import { userInPem } from '../../access/certificate-user.ts'
import type { ClientSettings } from '../client-options.ts'
import { connectError } from './cluster-connection.ts'
import { errorOf, type StoreError } from '../../requests/errors.ts'

/** Minimum time that each server or host gets to answer, even if that is more than its share of `connectTimeoutMs`. */
const answerMsMin = 5_000
const replyBytesMax = 16 * 1024
/** Maximum number of attempts per nats-server. While a server reloads its users, it may close newly opened connections. */
const attemptsMax = 3
/** How long to wait for one server or host before the next is asked as well. */
const nextMs = 250

/**
 * Logs in with the client certificate, if it belongs to a user and no other credentials are given. A nats-server does not compare
 * certificates with users, so the certificate is exchanged for a token at the HTTP port of a host.
 * @returns the settings with the user's credentials
 * @throws {StoreError} no server answers, or the cluster does not accept the certificate
 */
export async function withCertificate(settings: ClientSettings): Promise<ClientSettings> {
  const { servers, user, tls, cluster, connectTimeoutMs } = settings
  const answerMsOf = ({ length }: readonly string[]): number =>
    Math.min(connectTimeoutMs, Math.max(answerMsMin, Math.ceil(connectTimeoutMs / length)))
  const certificateUser = user === undefined && tls?.cert !== undefined ? userInPem(tls.cert, cluster) : undefined
  if (tls === undefined || certificateUser === undefined) return settings
  let failure: StoreError | undefined
  const terms = { nextMs, limitMs: answerMsOf(servers), tlsOf: () => tls }
  const first = servers.length > 1 ? await firstToGreet(servers, terms) : undefined
  for (const server of new Set([first ?? [], servers].flat())) {
    try {
      const hostUrls = await httpsUrlsOf(server, settings, answerMsOf(servers))
      const token = await firstToken(hostUrls, (hostUrl, signal) =>
        tokenAt(hostUrl, tls, certificateUser.user, answerMsOf(hostUrls), signal).catch(error => {
          throw (failure = error as StoreError)
        })
      )
      if (token !== undefined) return { ...settings, user: loginOf(token), password: token }
    } catch (error) {
      failure ??= connectError(error, [server])
    }
  }
  throw (
    failure ??
    errorOf(fault('unavailable', `none of the hosts listed by ${servers.join(', ')} accepts client certificates: try again`))
  )
}

/** Asks the hosts in turn, without waiting for a silent one. @returns undefined if none gives a token */
async function firstToken(
  hostUrls: readonly string[],
  ask: (hostUrl: string, signal: AbortSignal) => Promise<string>
): Promise<string | undefined> {
  const over = new AbortController()
  setMaxListeners(hostUrls.length, over.signal)
  return firstToSucceed(hostUrls, nextMs, hostUrl => ask(hostUrl, over.signal)).finally(() => over.abort())
}

/** Asks a nats-server for the HTTPS URLs of the hosts. */
async function httpsUrlsOf(server: string, { tls, cluster }: ClientSettings, timeout: number): Promise<readonly string[]> {
  const options = { ...certificateGuest, timeout, reconnect: false, ignoreClusterUpdates: true, noAsyncTraces: true }
  for (let attempt = 1; ; attempt++) {
    const connection = await connectToNats({ servers: server, ...options, ...natsTls(tls ?? {}, server) })
    try {
      const reply = await connection.request(ringSubject(cluster), '', { timeout })
      const { http } = reply.json<{ readonly http?: readonly string[] }>()
      return (http ?? []).filter(url => url.startsWith('https://'))
    } catch (error) {
      if (!connection.isClosed() || attempt === attemptsMax) throw error
    } finally {
      await connection.close()
    }
  }
}

/** Exchanges the certificate for a token at one host. @throws {StoreError} */
export function tokenAt(
  hostUrl: string,
  { ca, cert, key }: TlsMaterial,
  user: string,
  timeout: number,
  signal?: AbortSignal
): Promise<string> {
  const outdated = `there is no user ${user}, or its token was replaced after the certificate was issued: ask an admin for a new certificate`
  return new Promise((resolve, reject) => {
    const fail = (code: 'unauthorized' | 'unavailable', why: string): void =>
      reject(errorOf(fault(code, `${hostUrl} did not accept the certificate: ${why}`)))
    const options = { ca, cert, key, agent: false, timeout, signal, minVersion: 'TLSv1.2' } as const
    const sent = request(`${hostUrl}/api/v1/access/token`, options, response => {
      const body = new CollectedBytes(replyBytesMax)
      response.on('data', (chunk: Buffer) => {
        if (!body.add(chunk)) sent.destroy(new Error('its reply is too long'))
      })
      response.on('error', error => fail('unavailable', error.message))
      response.on('end', () => {
        const { token, detail } = membersOf(body.bytes.toString())
        if (typeof token === 'string') resolve(token)
        else if (response.statusCode === 401) fail('unauthorized', outdated)
        else fail('unavailable', typeof detail === 'string' ? detail : 'unknown reply')
      })
    })
    sent.on('timeout', () => sent.destroy(new Error('the request timed out')))
    sent.on('error', error => fail('unavailable', error.message))
    sent.end()
  })
}

function membersOf(text: string): Readonly<Record<string, unknown>> {
  try {
    return (JSON.parse(text) as Readonly<Record<string, unknown>> | null) ?? {}
  } catch {
    return {}
  }
}
