/*
 * Child process of `bench/connections.ts`. It opens idle and slow connections, and replaces those that the host closes. It exits
 * when its parent does.
 */
import { connect, type Socket } from 'node:net'
import { setTimeout as wait } from 'node:timers/promises'

/** What the parent asks for. */
export interface CrowdOrder {
  readonly httpPort: number
  readonly natsPort: number
  readonly idle: number
  readonly slow: number
  /** The slow connections are opened evenly over this time. If it is short, they also time out and come back all at once. */
  readonly arrivalMs: number
}

export interface CrowdReport {
  readonly open: number
  /** Connections that the host has closed so far. */
  readonly closed: number
  /** Error codes of connections that could not be opened, each with its count. */
  readonly failures: string
}

/** Maximum number of connections being opened at the same time. */
const openingMax = 200
const byteIntervalMs = 1_000
const reconnectMs = 100

interface Kind {
  readonly port: 'httpPort' | 'natsPort'
  /** Text to send immediately. */
  readonly first: string
  /** Text to send afterwards, at one byte per second; '' for idle connections. */
  readonly slowly: string
}

const hello = 'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n'
const longBody = 'PUT /api/v1/store/slow HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n{'
const idleKinds: readonly Kind[] = [
  { port: 'httpPort', first: 'GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n', slowly: '' },
  { port: 'natsPort', first: `${hello}PING\r\n`, slowly: '' }
]
const slowKinds: readonly Kind[] = [
  { port: 'httpPort', first: 'GET /healthz HTTP/1.1\r\n', slowly: 'Name: value\r\n' },
  { port: 'natsPort', first: '', slowly: hello },
  { port: 'httpPort', first: longBody, slowly: ' ' },
  { port: 'natsPort', first: `${hello}PUB carillon.kv.put.bench.slow 1000\r\n`, slowly: 'x' }
]

const sockets = new Set<Socket>()
const failures = new Map<string, number>()
let closed = 0

function sendSlowly(socket: Socket, text: string): void {
  let at = 0
  const timer = setInterval(() => socket.writable && socket.write(text[at++ % text.length]!), byteIntervalMs)
  socket.once('close', () => clearInterval(timer))
}

function open(order: CrowdOrder, kind: Kind): Promise<void> {
  return new Promise(resolve => {
    const socket = connect({ port: order[kind.port], host: '127.0.0.1' })
    socket.once('connect', () => {
      sockets.add(socket)
      if (kind.first !== '') socket.write(kind.first)
      if (kind.slowly !== '') sendSlowly(socket, kind.slowly)
      resolve()
    })
    socket.on('data', (chunk: Buffer) => {
      if (kind.port === 'natsPort' && chunk.includes('PING\r\n') && kind.slowly === '') socket.write('PONG\r\n')
    })
    socket.on('error', ({ code = 'unknown' }: NodeJS.ErrnoException) => {
      if (!sockets.has(socket)) failures.set(code, (failures.get(code) ?? 0) + 1)
    })
    socket.once('close', () => {
      if (sockets.delete(socket)) closed++
      resolve()
      setTimeout(() => void open(order, kind), reconnectMs)
    })
  })
}

async function openAll(order: CrowdOrder): Promise<void> {
  const next = Array.from({ length: order.idle }, (_, at) => idleKinds[at % idleKinds.length]!).values()
  const opener = async (): Promise<void> => {
    for (const kind of next) await open(order, kind)
  }
  await Promise.all(Array.from({ length: openingMax }, opener))
  const arrive = async (at: number): Promise<void> => {
    await wait((order.arrivalMs * at) / order.slow)
    await open(order, slowKinds[at % slowKinds.length]!)
  }
  await Promise.all(Array.from({ length: order.slow }, (_, at) => arrive(at)))
}

function report(): void {
  const codes = [...failures].map(([code, count]) => `${code} ${count}`).join(', ')
  process.send?.({ open: sockets.size, closed, failures: codes } satisfies CrowdReport)
}

process.on('message', (order: CrowdOrder | 'report') => {
  if (order === 'report') report()
  else void openAll(order).then(report)
})
// Exiting closes all connections.
process.on('disconnect', () => process.exit(0))
