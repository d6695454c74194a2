import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { unescape } from 'node:querystring'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import { failureOf, type Service, type ServiceTerms } from './service.ts'

/** The status decides. The body is read only within these limits: for the text of an error, and to reuse the connection. */
const replyBytesMax = 16 * 1024
const replyMsMax = 1_000
/** Shorter than servers keep an idle connection, so that a request does not meet its close. */
const idleMsMax = 1_000
/** Shorter parts of a URL, such as `v1`, are hidden only as part of its whole path or query. */
const secretPartMin = 8

/** Posts each job. It follows no redirect, which would take the job and the credentials elsewhere. */
export function httpService(terms: ServiceTerms): Service {
  const { url, login, token, ca } = terms
  const secrets = secretsIn(terms)
  const masked = (text: string): string => secrets.reduce((rest, secret) => rest.replaceAll(secret, '***'), text)
  const { Agent, request } = url.protocol === 'https:' ? https : http
  const agent = new Agent({ keepAlive: true, timeout: idleMsMax, ca })
  const auth = login && `${login.user}:${login.password}`
  const standing = { 'Content-Type': 'application/json', ...(token !== undefined && { Authorization: `Bearer ${token}` }) }
  return {
    async send(id, body, signal) {
      const headers = { 'Idempotency-Key': id, ...standing }
      const reply = await new Promise<IncomingMessage>((resolve, reject) => {
        request(url, { method: 'POST', agent, auth, headers, signal }, resolve).on('error', reject).end(body)
      })
      const [status, text] = [String(reply.statusCode), beginningOf(reply)]
      if (!status.startsWith('2')) throw failureOf(status, masked(await text))
    },
    close: async () => agent.destroy()
  }
}

/** What a reply may repeat of its request, as in `Cannot POST /hooks/SECRET`. The longest comes first. */
function secretsIn({ url: { pathname, search }, login, token = '' }: ServiceTerms): string[] {
  const parts = (pathname + search).split(/[/?&=]/).filter(part => part.length >= secretPartMin)
  const ofUrl = [pathname, search, ...parts].filter(part => part !== '/').flatMap(part => [part, unescape(part)])
  const ofLogin = login ? [login.password || login.user, Buffer.from(`${login.user}:${login.password}`).toString('base64')] : []
  return [token, ...ofLogin, ...ofUrl].filter(secret => secret !== '').sort((one, other) => other.length - one.length)
}

/** Never rejects. */
function beginningOf(reply: IncomingMessage): Promise<string> {
  const timer = setTimeout(() => reply.destroy(), replyMsMax)
  const beginning = new CollectedBytes(replyBytesMax)
  reply.on('data', (chunk: Buffer) => {
    if (!beginning.add(chunk)) reply.destroy()
  })
  return new Promise(resolve => {
    reply.on('close', () => {
      clearTimeout(timer)
      resolve(beginning.bytes.toString())
    })
  })
}
