import type { FastifyInstance, InjectOptions, LightMyRequestResponse } from 'fastify'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'
import { operationRoutes } from '../../../ops/admin-routes.ts'
import { EventFeed } from '../../../ops/cluster/events.ts'
import { buildHttp, type HttpOptions } from '../../../api/http/http-door.ts'
import { MemoryHosts, type MemoryHostsOptions } from '../memory-hosts.ts'

export interface HttpRig {
  readonly store: MemoryHosts
  readonly app: FastifyInstance
  readonly feed: EventFeed
  ask(method: string, url: string, body?: unknown, headers?: Record<string, string>): Promise<LightMyRequestResponse>
}

/** An HTTP door in front of several hosts; by default a, b and c. */
export function httpClusterRig(t: Test, hosts: MemoryHostsOptions = {}): Promise<HttpRig> {
  return httpRig(t, {}, undefined, hosts)
}

/** An HTTP door in front of one host in memory. */
export async function httpRig(
  t: Test,
  options: Partial<HttpOptions> = {},
  feed = new EventFeed(Date.now),
  hosts: MemoryHostsOptions = { hosts: ['a'] }
): Promise<HttpRig> {
  const store = new MemoryHosts({ pairBytesMax: options.settings?.pairBytesMax, ...hosts })
  const app = await buildHttp({ core: store.core, operations: operationRoutes(store.admin, { feed }), ...options })
  await app.ready()
  t.teardown(async () => {
    await app.close()
    await store.close()
  })
  return {
    store,
    app,
    feed,
    ask(method, url, body, headers = {}) {
      const isRaw = typeof body === 'string' || Buffer.isBuffer(body)
      const request: InjectOptions = {
        method: method as NonNullable<InjectOptions['method']>,
        url,
        headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers }
      }
      if (body !== undefined) request.payload = isRaw ? body : JSON.stringify(body)
      return app.inject(request)
    }
  }
}

/** Sends raw bytes and returns the server's answer until the connection closes. It ends in `<still open>` after `withinMs`. */
export async function rawAnswer(
  app: FastifyInstance,
  write: (send: (bytes: Uint8Array | string) => void) => void,
  withinMs = 5_000
): Promise<string> {
  const { port } = app.server.address() as AddressInfo
  const socket = connect({ port, host: '127.0.0.1' })
  let text = ''
  return new Promise(resolve => {
    const timer = setTimeout(() => {
      socket.destroy()
      resolve(`${text}<still open>`)
    }, withinMs)
    socket.on('data', chunk => {
      text += chunk.toString('latin1')
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      clearTimeout(timer)
      resolve(text)
    })
    socket.on('connect', () => write(bytes => void (socket.writable && socket.write(bytes))))
  })
}

export function problemOf(response: LightMyRequestResponse): Record<string, unknown> {
  if (!String(response.headers['content-type']).startsWith('application/problem+json'))
    throw new Error(`expected a problem document, got ${response.body}`)
  const problem = response.json<Record<string, unknown>>()
  if (problem['status'] !== response.statusCode || typeof problem['code'] !== 'string' || typeof problem['detail'] !== 'string') {
    throw new Error(`members of the problem document are missing: ${response.body}`)
  }
  return problem
}
