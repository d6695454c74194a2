import type { FastifyInstance } from 'fastify'
import type { Door } from '../../api/http/door.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const text = { type: 'string' }
const names = (description: string) => ({ type: 'array', items: text, description })

function connected(description: string, ...states: readonly string[]) {
  const since = { type: ['string', 'null'], format: 'date-time' }
  return { type: ['object', 'null'], description, properties: { state: { type: 'string', enum: states }, since } }
}

const describe = {
  tags: ['cluster'],
  summary: 'Which hosts do not reach each other, by what, and since when',
  querystring: {
    type: 'object',
    properties: { host: { type: 'string', description: 'List all connections of this host, also those that work' } }
  },
  response: {
    200: jsonReply('Connections', {
      hosts: names('Hosts that answered'),
      silent: names('Hosts that did not answer'),
      unreached: names('Hosts that no other one reaches'),
      pairs: {
        type: 'array',
        items: {
          type: 'object',
          properties: {
            from: text,
            to: text,
            probes: connected('By the probes that decide whether a host is up', 'directly', 'through_others', 'not'),
            route: connected('By a route between their nats-servers', 'open', 'missing'),
            links: connected('By direct links between their threads', 'open', 'failing')
          }
        }
      }
    }),
    404: problem
  }
}

export function reachRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get<{ Querystring: { host?: string | string[] } }>('/api/v1/reach', { schema: describe }, async (request, reply) => {
    const shown = await admin.reach(request.query.host?.toString())
    return reply.header('content-type', 'application/json; charset=utf-8').send(JSON.stringify(shown))
  })
}
