import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { recordingDefaults } from './recording.ts'
import { oneOf } from '../../api/request-options.ts'
import type { Door } from '../../api/http/door.ts'
import { sendFault } from '../../api/http/problem.ts'
import type { Query } from '../../api/http/unused-input.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const tags = ['cluster']
const host = { type: 'string', description: 'Default: this host' }
const { seconds, megabytes } = recordingDefaults

const state = jsonReply('The recording', {
  host: { type: 'string' },
  id: { type: 'string' },
  state: { type: 'string', enum: ['running', 'done'] },
  left_ms: { type: 'integer' },
  bytes: { type: 'integer', description: 'Recorded so far' },
  actors: { type: 'array', items: { type: 'string' }, description: 'THREAD.NAME of each recorded actor' },
  ended: { type: 'string', description: 'Why it has ended' },
  file_bytes: { type: 'integer' }
})

const describe = {
  begin: {
    tags,
    summary: 'Record what actors of a host receive, to replay it. They restart at the beginning and at the end',
    querystring: {
      type: 'object',
      properties: {
        host,
        seconds: { type: 'integer', minimum: 1, maximum: limits.recordingSecondsMax, default: seconds },
        megabytes: { type: 'integer', minimum: 1, maximum: limits.recordingBytesMax / 2 ** 20, default: megabytes },
        actors: {
          type: 'string',
          description: 'Names, separated by commas; vnode-* for all with that prefix. Default: all but the vnodes'
        }
      }
    },
    response: { 202: state, 400: problem, 404: problem, 409: problem }
  },
  state: {
    tags,
    summary: 'The last recording of a host',
    querystring: { type: 'object', properties: { host } },
    response: { 200: state, 404: problem }
  },
  end: {
    tags,
    summary: 'End the recording',
    querystring: {
      type: 'object',
      properties: {
        host,
        discard: { type: 'boolean', default: false, description: 'Also forget it; otherwise it is kept for ten minutes' }
      }
    },
    response: { 200: state, 404: problem }
  },
  file: {
    tags,
    summary: 'The recording as a file for carillon simulate --replay. It contains keys and values',
    params: { type: 'object', properties: { id: { type: 'string' } }, required: ['id'] },
    querystring: { type: 'object', properties: { host } },
    response: {
      200: {
        description: 'A recording',
        content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } }
      },
      404: problem
    }
  }
}

/** `/api/v1/recording`: records what the actors of a host receive. */
export function recordingRoutes(app: FastifyInstance, { admin }: Door): void {
  const path = '/api/v1/recording'

  app.post<{ Querystring: Query }>(path, { schema: describe.begin }, async ({ query }, reply) => {
    const started = await admin.recordings.begin(admin.hostNamed(query['host']), query)
    return reply.code(202).header('content-type', json).send(JSON.stringify(started))
  })

  app.get<{ Querystring: Query }>(path, { schema: describe.state }, async ({ query }, reply) => {
    const shown = await admin.recordings.state(admin.hostNamed(query['host']))
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.delete<{ Querystring: Query }>(path, { schema: describe.end }, async ({ query }, reply) => {
    const { host: name, discard = 'false' } = query
    const discards = oneOf('the parameter discard', discard, ['true', 'false'])
    if (isFault(discards)) return sendFault(reply, discards)
    const shown = await admin.recordings.end(admin.hostNamed(name), discards === 'true')
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.get<{ Params: { id: string }; Querystring: Query }>(
    `${path}/:id`,
    { schema: describe.file, exposeHeadRoute: false },
    async ({ params, query }, reply) => {
      const { size, pieces } = await admin.recordings.file(admin.hostNamed(query['host']), params.id)
      return (
        reply
          .header('content-type', 'application/octet-stream')
          .header('content-length', size)
          // Safe in a header: a known id has only letters, digits and hyphens.
          .header('content-disposition', `attachment; filename="${params.id}.recording"`)
          .send(Readable.from(pieces))
      )
    }
  )
}
