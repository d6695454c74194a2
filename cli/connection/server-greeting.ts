import { connect } from 'node:net'

/** What a nats-server sends on every new connection. */
export interface Greeting {
  /** Name of the server's host. */
  readonly host: string
  /** Client addresses of the other servers in the cluster. */
  readonly others: readonly string[]
}

const natsPort = 4222
const greetingBytesMax = 256 * 1024
const loopback = /^(?:127\.|localhost$|::1$)/

/**
 * Waits for a server's greeting. The kernel accepts connections even for a frozen server, which then sends nothing.
 * @param server `nats://HOST:PORT`, `tls://HOST:PORT` or `HOST:PORT`
 * @throws {Error} the server cannot be reached, sends something else, or sends nothing before the signal
 */
export function greetingOf(server: string, signal: AbortSignal): Promise<Greeting> {
  const { port } = urlOf(server)
  const hostname = hostnameOf(server)
  return new Promise((resolve, reject) => {
    let text = ''
    const socket = connect({ host: hostname, port: port === '' ? natsPort : Number(port) })
    const end = (): void => {
      signal.removeEventListener('abort', giveUp)
      socket.destroy()
    }
    const fail = (why: Error): void => {
      end()
      reject(why)
    }
    const giveUp = (): void =>
      fail(new Error(socket.connecting ? 'it cannot be reached' : 'it accepts connections but does not answer'))
    signal.addEventListener('abort', giveUp)
    socket.setEncoding('latin1')
    socket.on('error', fail)
    socket.on('close', () => fail(new Error('it closed the connection without a greeting')))
    socket.on('data', (chunk: string) => {
      text += chunk
      const at = text.indexOf('\r\n')
      if (at < 0 && text.length < greetingBytesMax) return
      const greeting = greetingIn(text.slice(0, at), server, hostname)
      if (greeting === undefined) return fail(new Error('it is not a NATS server'))
      end()
      resolve(greeting)
    })
  })
}

function greetingIn(line: string, server: string, hostname: string): Greeting | undefined {
  if (!line.startsWith('INFO ')) return undefined
  try {
    const { server_name: host, connect_urls: urls } = JSON.parse(line.slice(5)) as Record<string, unknown>
    const scheme = server.startsWith('tls://') ? 'tls://' : 'nats://'
    const others = Array.isArray(urls) ? urls.filter(url => typeof url === 'string').map(url => `${scheme}${url}`) : []
    return { host: typeof host === 'string' ? host : '', others: others.filter(other => isUsableByClient(other, hostname)) }
  } catch {
    return undefined
  }
}

/**
 * Whether the client may use an address that the server announced. A loopback address qualifies only if the client connected over
 * loopback. Otherwise it points to the client's own machine, which must not receive the credentials.
 */
function isUsableByClient(other: string, hostname: string): boolean {
  return URL.canParse(other) && (loopback.test(hostname) || !loopback.test(hostnameOf(other)))
}

/** Host name of a server address, without brackets. */
export function hostnameOf(server: string): string {
  return urlOf(server).hostname.replace(/^\[|\]$/g, '')
}

function urlOf(server: string): URL {
  return new URL(server.includes('://') ? server : `nats://${server}`)
}
