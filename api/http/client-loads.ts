import type { LoadCounts } from '../../model/busiest/load-counts.ts'
import type { HttpReply, HttpRequest } from './exchange.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Number of operations on keys that the request contains. */
    operations: number
  }
}

const nameHeader = 'carillon-client'
const nameCharactersMax = 64

/** Adds an answered request to the load of its client, which is identified by its `Carillon-Client` header or its address. */
export function countClient(clients: LoadCounts, request: HttpRequest, reply: HttpReply): void {
  if (!isAboutKeys(request.routeOptions.url)) return
  const address = request.ip.replace(/^::ffff:/, '')
  const given = request.headers[nameHeader]
  const name = typeof given === 'string' ? given.trim().slice(0, nameCharactersMax) : ''
  const load = clients.of(name === '' ? address : name)
  if (name !== '') load.place = address
  load.add(request.operations, lengthOf(request.headers['content-length']) + lengthOf(reply.getHeader('content-length')))
  // A missing key is a normal answer.
  if (reply.statusCode >= 400 && reply.statusCode !== 404) load.errors++
}

/** Requests about the cluster itself do not count. */
function isAboutKeys(route: string | undefined): boolean {
  return route !== undefined && (route.startsWith('/api/v1/store') || route.startsWith('/api/v1/buckets/:bucket/'))
}

function lengthOf(header: unknown): number {
  return Number(header ?? 0) || 0
}
