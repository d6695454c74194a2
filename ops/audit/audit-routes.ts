import type { FastifyInstance } from 'fastify'
import { limits } from '../../model/limits.ts'
import { auditEntriesDefault, auditKinds } from './audit.ts'
import type { Door } from '../../api/http/door.ts'
import type { Query } from '../../api/http/unused-input.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const text = { type: 'string' }
const nullable = { type: ['string', 'null'] }
const host = { ...text, description: 'Only this host' }
const asked = { host: text, reached: { type: 'boolean', description: 'Whether the host answered' } }

const entry = {
  type: 'object',
  properties: {
    at: text,
    host: { ...text, description: 'The host at whose door it happened' },
    kind: { ...text, enum: auditKinds },
    door: text,
    act: { ...text, description: 'What was asked for' },
    arguments: { type: 'object' },
    outcome: { ...text, description: '`done`, or the code of the error' },
    address: { ...nullable, description: 'Address of the client, if the door knows it' },
    identity: { ...text, enum: ['token', 'certificate', 'none'] },
    user: nullable,
    count: { type: 'integer', description: 'Equal entries that this one stands for' },
    first: { ...text, description: 'Time of the first of them' }
  }
}

const describe = {
  list: {
    tags: ['cluster'],
    summary: 'What operators did, and who was refused, on all hosts, newest first',
    querystring: {
      type: 'object',
      properties: {
        host,
        since: { ...text, description: 'Age of the oldest entry: a duration such as 10m, or a time in ISO 8601' },
        until: { ...text, description: 'Age of the newest entry' },
        kind: { ...text, enum: auditKinds },
        text: { ...text, description: 'Text that the entry contains, in any case' },
        limit: { type: 'integer', minimum: 1, maximum: limits.auditEntriesShownMax, default: auditEntriesDefault }
      }
    },
    response: {
      200: jsonReply('Entries', {
        entries: { type: 'array', items: entry },
        more: { type: 'boolean', description: 'Whether older entries were left out' },
        hosts: { type: 'array', items: { type: 'object', properties: asked } }
      }),
      400: problem,
      404: problem
    }
  },
  check: {
    tags: ['cluster'],
    summary: 'Whether the files of the audit were changed',
    querystring: { type: 'object', properties: { host } },
    response: {
      200: jsonReply('Result', {
        intact: { type: 'boolean', description: 'Whether all hosts answered and found no fault' },
        hosts: {
          type: 'array',
          items: {
            type: 'object',
            properties: { ...asked, entries: { type: 'integer' }, faults: { type: 'array', items: text } }
          }
        }
      }),
      404: problem
    }
  }
}

/** `/api/v1/audit`: what operators did. */
export function auditRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get<{ Querystring: Query }>('/api/v1/audit', { schema: describe.list }, async ({ query }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.audit.search(query)))
  )

  app.get<{ Querystring: Query }>('/api/v1/audit/check', { schema: describe.check }, async ({ query }, reply) => {
    const { host } = query
    return reply.header('content-type', json).send(JSON.stringify(await admin.audit.check(host)))
  })
}
