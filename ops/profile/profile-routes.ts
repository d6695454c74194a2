import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { limits } from '../../model/limits.ts'
import { profileDefaults } from './profile.ts'
import type { Door } from '../../api/http/door.ts'
import type { Query } from '../../api/http/unused-input.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const tags = ['cluster']
const host = { type: 'string', description: 'Default: this host' }
const { thread, seconds, rows } = profileDefaults

const state = jsonReply('The profile', {
  host: { type: 'string' },
  id: { type: 'string' },
  thread: { type: 'string' },
  seconds: { type: 'integer' },
  state: { type: 'string', enum: ['running', 'done', 'failed'] },
  left_ms: { type: 'integer', description: 'Remaining time of the profile' },
  error: { type: 'string', description: 'Reason if the profile failed' },
  file_bytes: { type: 'integer' },
  table: {
    type: ['object', 'null'],
    description:
      'Present when the profile is done. garbage_share, native_share and the self_share of all functions are shares of the busy time, and add up to 1',
    properties: {
      duration_ms: { type: 'number' },
      samples: { type: 'integer' },
      idle_share: { type: 'number' },
      busy_ms: { type: 'number' },
      garbage_share: { type: 'number' },
      native_share: { type: 'number' },
      functions_seen: { type: 'integer' },
      functions: {
        type: 'array',
        items: {
          type: 'object',
          properties: {
            function: { type: 'string' },
            place: { type: 'string', description: 'file:line' },
            self_ms: { type: 'number' },
            total_ms: { type: 'number' },
            self_share: { type: 'number' },
            total_share: { type: 'number' }
          }
        }
      }
    }
  }
})

const describe = {
  begin: {
    tags,
    summary: 'Start a CPU profile of a thread; each host runs one at a time',
    querystring: {
      type: 'object',
      properties: {
        host,
        thread: { type: 'string', default: thread, description: 'main, system, api, data-0 …' },
        seconds: { type: 'integer', minimum: 1, maximum: limits.profileSecondsMax, default: seconds }
      }
    },
    response: { 202: state, 400: problem, 404: problem, 409: problem }
  },
  state: {
    tags,
    summary: 'The last CPU profile of a host, summarised by function',
    querystring: {
      type: 'object',
      properties: { host, top: { type: 'integer', minimum: 1, maximum: limits.profileRowsMax, default: rows } }
    },
    response: { 200: state, 400: problem, 404: problem }
  },
  file: {
    tags,
    summary: 'The last CPU profile as a file for Chrome DevTools',
    params: { type: 'object', properties: { id: { type: 'string' } }, required: ['id'] },
    querystring: { type: 'object', properties: { host } },
    response: {
      200: { description: 'A .cpuprofile', content: { 'application/json': { schema: { type: 'object' } } } },
      404: problem,
      413: problem
    }
  }
}

/** `/api/v1/profile`: shows where a thread of a host spends its time. */
export function profileRoutes(app: FastifyInstance, { admin }: Door): void {
  app.post<{ Querystring: Query }>('/api/v1/profile', { schema: describe.begin }, async ({ query }, reply) => {
    const begun = await admin.profiles.begin(admin.hostNamed(query['host']), query['thread'], query['seconds'])
    return reply.code(202).header('content-type', json).send(JSON.stringify(begun))
  })

  app.get<{ Querystring: Query }>('/api/v1/profile', { schema: describe.state }, async ({ query }, reply) => {
    const shown = await admin.profiles.state(admin.hostNamed(query['host']), query['top'])
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.get<{ Params: { id: string }; Querystring: Query }>(
    '/api/v1/profile/:id',
    { schema: describe.file, exposeHeadRoute: false },
    async ({ params, query }, reply) => {
      const { size, pieces } = await admin.profiles.file(admin.hostNamed(query['host']), params.id)
      return (
        reply
          .header('content-type', json)
          .header('content-length', size)
          // Safe in a header: a known id has only letters, digits and hyphens.
          .header('content-disposition', `attachment; filename="${params.id}.cpuprofile"`)
          .send(Readable.from(pieces))
      )
    }
  )
}
