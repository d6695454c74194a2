import type { FastifyInstance } from 'fastify'
import type { ChangeOrder } from '../../actors/membership/gossip-protocol.ts'
import { isFault } from '../../model/fault.ts'
import { checkedLimit } from '../keys/keys.ts'
import { type KeyEncoding, keyBytesOf } from '../../api/key-text.ts'
import { oneOf } from '../../api/request-options.ts'
import { describeCluster } from './cluster-schemas.ts'
import type { Door } from '../../api/http/door.ts'
import { sendFault } from '../../api/http/problem.ts'

interface HostNamed {
  Params: { host: string }
}

const json = 'application/json; charset=utf-8'

/** Routes about the cluster itself, for people and tools. */
export function clusterRoutes(app: FastifyInstance, door: Door): void {
  probeRoutes(app, door)
  viewRoutes(app, door)
  changeRoutes(app, door)
  repairRoutes(app, door)
}

function probeRoutes(app: FastifyInstance, { admin, readiness }: Door): void {
  app.get<{ Querystring: { ready?: string } }>('/healthz', { schema: describeCluster.healthz }, (request, reply) => {
    // For probes without a token: the reply only says whether the host is ready, not what is missing.
    const isOk = request.query.ready === undefined || readiness().serves
    const status = request.query.ready === undefined ? 'alive' : isOk ? 'ready' : 'not ready'
    return reply
      .code(isOk ? 200 : 503)
      .header('content-type', json)
      .send(JSON.stringify({ status }))
  })

  app.get('/readyz', { schema: describeCluster.readyz }, (_request, reply) => {
    const { ready, missing } = readiness()
    return reply
      .code(ready ? 200 : 503)
      .header('content-type', json)
      .send(JSON.stringify(ready ? { status: 'ready' } : { status: 'not ready', missing }))
  })

  app.get('/metrics', { schema: describeCluster.metrics }, async ({ caller }, reply) =>
    reply.header('content-type', 'text/plain; version=0.0.4; charset=utf-8').send(await admin.metrics(caller.access))
  )
}

function viewRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get('/api/v1/cluster', { schema: describeCluster.cluster }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.cluster()))
  )

  app.get('/api/v1/ring', { schema: describeCluster.ring }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.ring()))
  )

  app.get<{ Querystring: { host?: string | string[] } }>(
    '/api/v1/actors',
    { schema: describeCluster.actors },
    async (request, reply) => {
      const { host } = request.query
      const shown = await admin.actors(Array.isArray(host) ? host.join() : host)
      return reply.header('content-type', json).send(JSON.stringify(shown))
    }
  )

  app.get<{ Querystring: { host?: string | string[]; samples?: string | string[]; live?: string | string[] } }>(
    '/api/v1/history',
    { schema: describeCluster.history },
    async (request, reply) => {
      const { host, samples, live = 'false' } = request.query
      const isLive = oneOf('the parameter live', String(live), ['true', 'false'])
      if (isFault(isLive)) return sendFault(reply, isLive)
      const query = { samples: samples?.toString(), isLive: isLive === 'true' }
      const shown = await admin.history(host?.toString(), query)
      return reply.header('content-type', json).send(JSON.stringify(shown))
    }
  )

  app.get<{ Querystring: Readonly<Record<'host' | 'order' | 'limit' | 'id', string | string[] | undefined>> }>(
    '/api/v1/slow',
    { schema: describeCluster.slow },
    async (request, reply) => {
      const { host, order, limit, id } = request.query
      const query = { order: order?.toString(), limit: limit?.toString(), id: id?.toString() }
      const shown = await admin.slow(host?.toString(), query)
      return reply.header('content-type', json).send(JSON.stringify(shown))
    }
  )

  app.get<{ Params: { bucket: string; key: string }; Querystring: { encoding?: string | string[] } }>(
    '/api/v1/explain/:bucket/:key',
    { schema: describeCluster.explain },
    async (request, reply) => {
      const { bucket, key } = request.params
      const encoding = oneOf<KeyEncoding>('the parameter encoding', String(request.query.encoding ?? 'utf8'), [
        'utf8',
        'base64url'
      ])
      if (isFault(encoding)) return sendFault(reply, encoding)
      const bytes = keyBytesOf(key, encoding)
      if (isFault(bytes)) return sendFault(reply, bytes)
      const explained = await admin.explain(bucket, bytes)
      return reply.header('content-type', json).send(JSON.stringify({ bucket, key, ...explained }))
    }
  )
}

/** `leave` and `removal` can be queried (GET), started (POST) and cancelled (DELETE). */
function changeRoutes(app: FastifyInstance, { admin }: Door): void {
  for (const change of ['leave', 'removal'] as const) {
    const path = `/api/v1/hosts/:host/${change}`
    const describe = describeCluster[change]
    const runOrder = async (request: { readonly params: { readonly host: string } }, order: ChangeOrder): Promise<string> => {
      const { host } = request.params
      return JSON.stringify(await (change === 'leave' ? admin.leave(host, order) : admin.remove(host, order)))
    }
    app.get<HostNamed>(path, { schema: describe.tell }, async (request, reply) =>
      reply.header('content-type', json).send(await runOrder(request, 'tell'))
    )
    app.post<HostNamed>(path, { schema: describe.begin }, async (request, reply) =>
      reply
        .code(202)
        .header('content-type', json)
        .send(await runOrder(request, 'begin'))
    )
    app.delete<HostNamed>(path, { schema: describe.giveUp }, async (request, reply) =>
      reply.header('content-type', json).send(await runOrder(request, 'give-up'))
    )
  }

  app.post<{ Params: { datacenter: string } }>(
    '/api/v1/datacenters/:datacenter/removal',
    { schema: describeCluster.datacenterRemoval },
    async (request, reply) =>
      reply.header('content-type', json).send(JSON.stringify(await admin.removeDatacenter(request.params.datacenter)))
  )
}

function repairRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get('/api/v1/work', { schema: describeCluster.work }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.work()))
  )

  app.get('/api/v1/replication', { schema: describeCluster.replication }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.replication()))
  )

  app.get<{ Querystring: { to?: string | string[]; cursor?: string | string[]; limit?: string | string[] } }>(
    '/api/v1/replication/keys',
    { schema: describeCluster.replicationKeys },
    async (request, reply) => {
      const { to = '', cursor = '', limit = '100' } = request.query
      const page = await admin.owedKeys({ to: String(to), cursor: String(cursor), limit: checkedLimit(Number(limit)) })
      return reply.header('content-type', json).send(JSON.stringify(page))
    }
  )

  app.get('/api/v1/repair', { schema: describeCluster.repairProgress }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.repairProgress()))
  )

  app.post('/api/v1/repair', { schema: describeCluster.repair }, async (_request, reply) =>
    reply
      .code(202)
      .header('content-type', json)
      .send(JSON.stringify(await admin.repair()))
  )
}
