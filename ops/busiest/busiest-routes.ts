import type { FastifyInstance } from 'fastify'
import type { Door } from '../../api/http/door.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const text = { type: 'string' }
const whole = { type: 'integer' }
const names = { type: 'array', items: text }
const load = {
  requests: whole,
  bytes: { ...whole, description: 'Of the values that were sent and received' },
  errors: { ...whole, description: 'Failed or refused requests' }
}
const loadOfAll = { type: 'object', properties: load }
const sharedLoad = {
  type: 'object',
  properties: { ...load, share: { type: 'number', description: 'Share of all load, 0 to 1. A request counts as much as 4 KB' } }
}

const requests = {
  type: 'object',
  properties: { requests: whole, share: { type: 'number', description: 'Share of all requests, 0 to 1' } }
}
const perMinute = { type: 'array', items: whole, description: 'In the last 60 minutes, oldest first' }
const bucket = { bucket: text, minute: requests, hour: requests, requests_per_minute: perMinute }

const describe = {
  tags: ['cluster'],
  summary: 'What causes most of the load: the busiest clients, buckets and keys of the last minute and of the last hour',
  querystring: { type: 'object', properties: { host: { type: 'string', description: 'Default: all hosts together' } } },
  response: {
    200: jsonReply('The busiest', {
      hosts: { ...names, description: 'Hosts whose load is included' },
      silent: { ...names, description: 'Hosts that did not answer' },
      total: { type: 'object', properties: { minute: loadOfAll, hour: loadOfAll } },
      clients: {
        type: 'array',
        items: {
          type: 'object',
          properties: {
            client: { type: 'string', description: 'Name that the application gave; otherwise its address' },
            addresses: names,
            minute: sharedLoad,
            hour: sharedLoad,
            requests_per_minute: perMinute
          }
        }
      },
      buckets: { type: 'array', items: { type: 'object', properties: bucket } },
      keys: {
        type: 'array',
        description: 'Requests are estimated if there are many',
        items: {
          type: 'object',
          properties: { ...bucket, key: text, key_base64: { type: 'string', description: 'Instead of key, if it is not text' } }
        }
      }
    }),
    404: problem
  }
}

export function busiestRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get<{ Querystring: { host?: string | string[] } }>('/api/v1/busiest', { schema: describe }, async (request, reply) => {
    const shown = await admin.busiest(request.query.host?.toString())
    return reply.header('content-type', 'application/json; charset=utf-8').send(JSON.stringify(shown))
  })
}
