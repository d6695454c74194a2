import type { FastifyInstance } from 'fastify'
import { limits } from '../../model/limits.ts'
import { logLevels } from '../../model/log/log-level.ts'
import { logParts } from '../../model/log/log-part.ts'
import { configuredLevel, levelsChangeOf, noLevels } from './log-levels.ts'
import { logLinesDefault } from './log.ts'
import { badRequest } from '../../api/client/errors.ts'
import type { Door } from '../../api/http/door.ts'
import type { Query } from '../../api/http/unused-input.ts'
import { jsonOf } from '../../api/http/json-body.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const text = { type: 'string' }
const moment = (what: string) => ({ ...text, description: `${what}: a duration such as 10m, or a time in ISO 8601` })

const describe = {
  tags: ['cluster'],
  summary: 'Search the latest log lines of all hosts, newest first',
  querystring: {
    type: 'object',
    properties: {
      host: { ...text, description: 'Only this host' },
      since: moment('Age of the oldest line'),
      until: moment('Age of the newest line'),
      level: { ...text, enum: logLevels, default: 'debug', description: 'The lowest level' },
      part: { ...text, enum: Object.keys(logParts), description: 'Part of the host that the lines come from' },
      text: { ...text, description: 'Text that the line or its fields contain, in any case' },
      limit: { type: 'integer', minimum: 1, maximum: limits.logLinesShownMax, default: logLinesDefault }
    }
  },
  response: {
    200: jsonReply('Lines', {
      lines: {
        type: 'array',
        items: {
          type: 'object',
          properties: {
            id: { type: 'integer', description: 'Rises with each line of a host' },
            at: text,
            host: text,
            level: text,
            part: text,
            text,
            request: { type: ['string', 'null'], description: 'Id of the request that the line is about' },
            fields: { type: 'object', description: 'Names and figures' }
          }
        }
      },
      more: { type: 'boolean', description: 'Whether older lines were left out' },
      hosts: {
        type: 'array',
        items: {
          type: 'object',
          properties: { host: text, reached: { type: 'boolean', description: 'Whether the host answered' } }
        }
      }
    }),
    400: problem,
    404: problem
  }
}

const levelsReply = jsonReply('Levels', {
  hosts: {
    type: 'array',
    items: {
      type: 'object',
      properties: {
        host: text,
        reached: { type: 'boolean', description: 'Whether the host answered' },
        levels: {
          type: 'array',
          items: {
            type: 'object',
            properties: {
              part: text,
              level: text,
              changed: { type: 'boolean', description: 'Whether it was changed since the host started' },
              until: { type: ['string', 'null'], description: 'When the configured level applies again' }
            }
          }
        }
      }
    }
  }
})
const oneHost = { type: 'object', properties: { host: { ...text, description: 'Only this host' } } }

const describeLevels = {
  get: {
    tags: ['cluster'],
    summary: 'The levels of the log, for each part of each host',
    querystring: oneHost,
    response: { 200: levelsReply, 404: problem }
  },
  put: {
    tags: ['cluster'],
    summary: 'Change the levels of the log while the hosts run',
    querystring: oneHost,
    body: {
      type: 'object',
      properties: {
        levels: {
          type: 'object',
          description: 'A level for each part, or for `all`; `default`: as configured',
          additionalProperties: { type: 'string', enum: [...logLevels, configuredLevel] }
        },
        for: { ...text, description: 'A duration such as 10m; default: until the host stops' }
      },
      required: ['levels']
    },
    response: { 200: levelsReply, 400: problem, 404: problem }
  }
}

/** `/api/v1/log`: the log lines and log levels of the hosts. */
export function logRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get<{ Querystring: Query }>('/api/v1/log', { schema: describe }, async ({ query }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await admin.log.search(query)))
  )

  app.get<{ Querystring: Query }>('/api/v1/log/levels', { schema: describeLevels.get }, async ({ query }, reply) => {
    const { host } = query
    return reply.header('content-type', json).send(JSON.stringify(await admin.log.levels(host, noLevels)))
  })

  app.put<{ Querystring: Query }>('/api/v1/log/levels', { schema: describeLevels.put }, async ({ query, body }, reply) => {
    const { host } = query
    const { levels, for: duration } = jsonOf(body, ['levels', 'for'])
    if (duration !== undefined && typeof duration !== 'string')
      throw badRequest('"for" is not a duration: send a text such as "10m"')
    return reply.header('content-type', json).send(JSON.stringify(await admin.log.levels(host, levelsChangeOf(levels, duration))))
  })
}
