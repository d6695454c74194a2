import { Agent as HttpAgent, type IncomingMessage, request as requestHttp } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { limits } from '../../model/limits.ts'

/** A receiver of OTLP over HTTP. */
export class OtlpReceiver {
  readonly #url: URL
  readonly #headers: Readonly<Record<string, string>>
  /** The agent's connection does not keep the thread alive. */
  readonly #agent: HttpAgent

  /**
   * @param endpoint base URL
   * @param headers as in `OTEL_EXPORTER_OTLP_HEADERS`: `name=value` pairs, separated by commas
   */
  constructor(endpoint: string, headers: string) {
    this.#url = new URL(`${endpoint.replace(/\/+$/, '')}/v1/traces`)
    this.#headers = headersOf(headers)
    const agentOptions = { keepAlive: true, maxSockets: 1 }
    this.#agent = this.#url.protocol === 'https:' ? new HttpsAgent(agentOptions) : new HttpAgent(agentOptions)
  }

  /** The URL without credentials, for display. */
  get shown(): string {
    return `${this.#url.origin}${this.#url.pathname}`
  }

  /** @throws {Error} if the receiver did not accept the body in time */
  async post(body: string): Promise<void> {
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
    response.on('error', () => {}).resume()
    const { statusCode = 0 } = response
    if (statusCode < 200 || statusCode > 299) throw new Error(`it replied with HTTP status ${statusCode}`)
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
