import type { FastifyInstance } from 'fastify'
import { throttleOf, wantedChangeOf } from './plan.ts'
import { limits } from '../../model/limits.ts'
import type { Door } from '../../api/http/door.ts'
import { jsonOf } from '../../api/http/json-body.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const cluster = ['cluster']

const changeBody = {
  type: 'object',
  properties: {
    change: { type: 'string', enum: ['join', 'leave', 'replace', 'weight'] },
    host: { type: 'string', description: 'Name of the host that changes' },
    replaces: { type: 'string', description: 'For replace: the host to be replaced' },
    weight: { type: 'number', minimum: limits.weightMin, maximum: limits.weightMax, description: 'For weight: the new weight' }
  },
  required: ['change', 'host']
}
const throttleBody = {
  type: 'object',
  properties: { bytes_per_second: { type: 'integer', minimum: 0, description: 'Limit for each host; 0: no limit' } },
  required: ['bytes_per_second']
}

function described(summary: string, status: 200 | 202 = 200, body?: object) {
  return {
    tags: cluster,
    summary,
    ...(body === undefined ? {} : { body }),
    response: { [status]: jsonReply('Plan, or null', { plan: {} }), 400: problem, 404: problem }
  }
}

const words = Object.freeze({
  commit: 'Carry out the staged changes one by one',
  pause: 'Pause the plan: no change begins and no data is fetched until it is resumed',
  resume: 'Resume the paused plan',
  abort: 'Drop the staged changes; if the plan is already running, undo those that are not in the ring yet'
})

/** Routes for staged changes of the ring. Every reply is `{"plan":null|{…}}`. */
export function planRoutes(app: FastifyInstance, { admin }: Door): void {
  const { plans } = admin
  const shown = (plan: unknown): string => JSON.stringify({ plan })

  app.get('/api/v1/plan', { schema: described('The staged or running plan, and its effect') }, async (_request, reply) =>
    reply.header('content-type', json).send(shown(await plans.shown()))
  )

  app.post(
    '/api/v1/plan',
    { schema: described('Stage a change: {"change","host","replaces"?,"weight"?}', 202, changeBody) },
    async (request, reply) => {
      const plan = await plans.stage(wantedChangeOf(jsonOf(request.body)))
      return reply.code(202).header('content-type', json).send(shown(plan))
    }
  )

  app.delete('/api/v1/plan', { schema: described('Same as abort') }, async (_request, reply) =>
    reply.header('content-type', json).send(shown(await plans.order({ what: 'abort' })))
  )

  for (const what of ['commit', 'pause', 'resume', 'abort'] as const) {
    app.post(`/api/v1/plan/${what}`, { schema: described(words[what]) }, async (_request, reply) =>
      reply.header('content-type', json).send(shown(await plans.order({ what })))
    )
  }

  app.post(
    '/api/v1/plan/throttle',
    { schema: described('Limit how fast each host fetches data: {"bytes_per_second"}; 0: no limit', 200, throttleBody) },
    async (request, reply) => {
      const bytesPerSecond = throttleOf(jsonOf(request.body, ['bytes_per_second'])['bytes_per_second'])
      return reply.header('content-type', json).send(shown(await plans.order({ what: 'throttle', bytesPerSecond })))
    }
  )
}
