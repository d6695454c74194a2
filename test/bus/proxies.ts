import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'

const tickMs = 20

interface Proxy {
  readonly port: number
  cut(): Promise<void>
  restore(): Promise<void>
}

/** Starts a proxy to a local port, which is closed after the test. @param forward passes the data of one direction on */
async function startProxy(
  t: Test,
  target: number,
  forward: (from: Socket, to: Socket) => void,
  address = { host: '127.0.0.1', port: 0 }
): Promise<Proxy> {
  const sockets = new Set<Socket>()
  const server = createServer(near => {
    const far = connect(target, '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near]
    ] as const) {
      sockets.add(from)
      from.on('error', () => {})
      from.on('close', () => {
        sockets.delete(from)
        to.destroy()
      })
      forward(from, to)
    }
  })
  const restore = () => new Promise<void>((resolve, reject) => void server.once('error', reject).listen(address, resolve))
  const cut = () =>
    new Promise<void>(resolve => {
      server.close(() => resolve())
      for (const socket of sockets) socket.destroy()
    })
  await restore()
  t.teardown(cut)
  return { port: (server.address() as AddressInfo).port, cut, restore }
}

/** Starts a proxy to a server, on the same port of another address, that can be cut and restored. */
export function proxyTo(t: Test, host: string, port: number): Promise<Proxy> {
  return startProxy(t, port, (from, to) => from.pipe(to), { host, port })
}

/** Starts a proxy to a port. Once frozen, it drops all data but keeps its connections open. */
export async function freezableProxyTo(t: Test, target: number): Promise<{ readonly port: number; freeze(): void }> {
  let isFrozen = false
  const { port } = await startProxy(t, target, (from, to) => from.on('data', chunk => void (isFrozen || to.write(chunk))))
  return { port, freeze: () => void (isFrozen = true) }
}

/** Starts a relay to a server that limits the bandwidth each way. @returns its URL */
export async function slowRelayTo(t: Test, target: number, bytesPerSecond: number): Promise<string> {
  const share = (bytesPerSecond * tickMs) / 1000
  const { port } = await startProxy(t, target, (from, to) => {
    const timer = setInterval(() => {
      const bytes = from.read(Math.min(share, from.readableLength)) as Buffer | null
      if (bytes !== null) to.write(bytes)
    }, tickMs)
    from.on('close', () => clearInterval(timer))
    // Keeps the socket from flowing, so that only the timer reads from it.
    from.on('readable', () => {})
  })
  return `nats://127.0.0.1:${port}`
}
