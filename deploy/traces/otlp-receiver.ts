import { Agent as HttpAgent, type IncomingMessage, request as requestHttp } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { collectBytes } from '../../model/collected-bytes.ts'
import { limits } from '../../model/limits.ts'
import type { Rejection } from './span-exporter.ts'

/** A reply holds a count and a message at most. */
const replyBytesMax = 64 * 1024
const reasonCharactersMax = 200

/** A receiver of OTLP over HTTP. */
export class OtlpReceiver {
  readonly #url: URL
  readonly #headers: Readonly<Record<string, string>>
  /** The agent's connection does not keep the thread alive. */
  readonly #agent: HttpAgent

  /**
   * @param endpoint a base URL as text, to which `/v1/traces` is appended; a `URL` is used as it is
   * @param headers as in `OTEL_EXPORTER_OTLP_HEADERS`: `name=value` pairs, separated by commas
   */
  constructor(endpoint: string | URL, headers: string) {
    this.#url = endpoint instanceof URL ? endpoint : new URL(`${endpoint.replace(/\/+$/, '')}/v1/traces`)
    this.#headers = headersOf(headers)
    const agentOptions = { keepAlive: true, maxSockets: 1 }
    this.#agent = this.#url.protocol === 'https:' ? new HttpsAgent(agentOptions) : new HttpAgent(agentOptions)
  }

  /** The URL without credentials, for display. */
  get shown(): string {
    return `${this.#url.origin}${this.#url.pathname}`
  }

  /**
   * @returns the spans that the receiver rejected, though it accepted the request
   * @throws {Error} if the receiver did not accept the body in time
   */
  async post(body: string): Promise<Rejection | undefined> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = (this.#url.protocol === 'https:' ? requestHttps : requestHttp)(this.#url, {
        method: 'POST',
        agent: this.#agent,
        headers: { ...this.#headers, 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) },
        signal: AbortSignal.timeout(limits.spansSendMsMax)
      })
      request.on('error', reject)
      request.on('response', resolve)
      request.end(body)
    })
    // The connection can be reused only after the reply has been read.
    const reply = await collectBytes(response, replyBytesMax)
    const { statusCode = 0 } = response
    if (statusCode < 200 || statusCode > 299) throw new Error(`it replied with HTTP status ${statusCode}`)
    if (reply === undefined) throw new Error(`its reply has more than ${replyBytesMax} bytes`)
    return rejectionIn(reply.toString())
  }
}

/** Reads `partialSuccess` in a reply. Its count has 64 bits, so it may be written as text. */
function rejectionIn(reply: string): Rejection | undefined {
  try {
    const { rejectedSpans, errorMessage } = (JSON.parse(reply) as { partialSuccess: Record<string, unknown> }).partialSuccess
    const count = Math.floor(Number(rejectedSpans))
    if (!(count > 0)) return undefined
    return { count, reason: typeof errorMessage === 'string' ? errorMessage.slice(0, reasonCharactersMax) : '' }
  } catch {
    // Most replies have no such member, and some are empty.
    return undefined
  }
}

function headersOf(text: string): Readonly<Record<string, string>> {
  const pairs = text.split(',').flatMap(pair => {
    const at = pair.indexOf('=')
    return at < 1 ? [] : [[pair.slice(0, at).trim(), decoded(pair.slice(at + 1).trim())] as const]
  })
  return Object.fromEntries(pairs)
}

/** Values may be percent-encoded, as in W3C Baggage. */
function decoded(value: string): string {
  try {
    return decodeURIComponent(value)
  } catch {
    return value
  }
}
