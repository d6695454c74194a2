import type { FastifyInstance } from 'fastify'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { suspensionSeconds, watchDefaults } from './actors.ts'
import { oneOf } from '../../api/request-options.ts'
import type { Door } from '../../api/http/door.ts'
import { sendFault } from '../../api/http/problem.ts'
import type { Query } from '../../api/http/unused-input.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

const json = 'application/json; charset=utf-8'
const text = { type: 'string' }
const whole = { type: 'integer' }
const number = { type: 'number' }
const host = { type: 'string', description: 'Default: this host' }
const actorRoute = {
  tags: ['cluster'],
  params: {
    type: 'object',
    properties: {
      actor: { type: 'string', description: 'NAME as in the tree, or THREAD.NAME if several threads have an actor of that name' }
    },
    required: ['actor']
  }
}
const about = { host: text, actor: { type: 'string', description: 'THREAD.NAME' } }

const watched = jsonReply('What the watch has seen', {
  ...about,
  state: { type: 'string', enum: ['running', 'done'] },
  left_ms: whole,
  handled: { type: 'integer', description: 'Messages since the watch began' },
  messages: {
    type: 'array',
    description: 'The first messages, without their contents',
    items: {
      type: 'object',
      properties: {
        number: whole,
        at_ms: number,
        kind: text,
        from: { type: ['string', 'null'], description: 'Sender; null if it is unknown, as for the actor’s own timers' },
        bytes: { type: 'integer', description: 'Approximate size' },
        waited_ms: { type: ['number', 'null'], description: 'Time in the mailbox' },
        took_ms: number,
        crashed: { type: 'boolean' }
      }
    }
  },
  kinds: {
    type: 'array',
    description: 'All messages by kind; those that took most time first',
    items: {
      type: 'object',
      properties: { kind: text, messages: whole, bytes: whole, took_ms: number, slowest_ms: number }
    }
  }
})

const changed = jsonReply('The actor after the change', {
  ...about,
  state: text,
  restarted: { type: 'array', items: text, description: 'Actors that were restarted' },
  suspended_ms: { type: 'integer', description: 'Time until the suspension ends' }
})

const describe = {
  show: {
    ...actorRoute,
    summary: 'One actor: its state, mailbox and last crashes',
    querystring: { type: 'object', properties: { host } },
    response: {
      200: jsonReply('The actor, with the members that it has in the tree', {
        ...about,
        name: text,
        kind: text,
        thread: text,
        state: text,
        contents: { description: 'A part of what it holds in memory. Values of users are shown by their size' },
        crashes: { type: 'array', items: { type: 'object' } }
      }),
      400: problem,
      404: problem
    }
  },
  watch: {
    ...actorRoute,
    summary: 'Watch the messages that an actor handles, for a limited time',
    querystring: {
      type: 'object',
      properties: {
        host,
        seconds: { type: 'integer', minimum: 1, maximum: limits.watchSecondsMax, default: watchDefaults.seconds },
        messages: {
          type: 'integer',
          minimum: 0,
          maximum: limits.watchedMessagesMax,
          default: watchDefaults.messages,
          description: 'Messages to list; all are counted by kind'
        }
      }
    },
    response: { 202: watched, 400: problem, 404: problem, 409: problem }
  },
  watched: {
    ...actorRoute,
    summary: 'What the last watch of an actor has seen; kept for a minute',
    querystring: {
      type: 'object',
      properties: { host, after: { type: 'integer', description: 'List only messages after the one of this number' } }
    },
    response: { 200: watched, 400: problem, 404: problem }
  },
  restart: {
    ...actorRoute,
    summary: 'Restart an actor, with those that depend on it',
    querystring: { type: 'object', properties: { host } },
    response: { 200: changed, 400: problem, 404: problem, 503: problem }
  },
  suspend: {
    ...actorRoute,
    summary: 'Suspend an actor for a limited time: its messages wait, up to the limit of its mailbox',
    querystring: {
      type: 'object',
      properties: {
        host,
        seconds: { type: 'integer', minimum: 1, maximum: limits.suspensionSecondsMax, default: suspensionSeconds },
        force: { type: 'boolean', default: false, description: 'Although others depend on the actor' }
      }
    },
    response: { 200: changed, 400: problem, 404: problem, 503: problem }
  },
  resume: {
    ...actorRoute,
    summary: 'End the suspension of an actor',
    querystring: { type: 'object', properties: { host } },
    response: { 200: changed, 400: problem, 404: problem }
  }
}

interface Asked {
  Params: { actor: string }
  Querystring: Query
}

const path = '/api/v1/actors/:actor'

/** `/api/v1/actors/{actor}`: inspects and controls a single actor on any host. */
export function actorRoutes(app: FastifyInstance, door: Door): void {
  viewRoutes(app, door)
  changeRoutes(app, door)
}

function viewRoutes(app: FastifyInstance, { admin }: Door): void {
  app.get<Asked>(path, { schema: describe.show }, async ({ params, query }, reply) => {
    const shown = await admin.actor.show(admin.hostNamed(query['host']), params.actor)
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.post<Asked>(`${path}/watch`, { schema: describe.watch }, async ({ params, query }, reply) => {
    const started = await admin.actor.watch(admin.hostNamed(query['host']), params.actor, query['seconds'], query['messages'])
    return reply.code(202).header('content-type', json).send(JSON.stringify(started))
  })

  app.get<Asked>(`${path}/watch`, { schema: describe.watched }, async ({ params, query }, reply) => {
    const shown = await admin.actor.watched(admin.hostNamed(query['host']), params.actor, query['after'])
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })
}

function changeRoutes(app: FastifyInstance, { admin }: Door): void {
  app.post<Asked>(`${path}/restart`, { schema: describe.restart }, async ({ params, query }, reply) => {
    const shown = await admin.actor.restart(admin.hostNamed(query['host']), params.actor)
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.post<Asked>(`${path}/suspension`, { schema: describe.suspend }, async ({ params, query }, reply) => {
    const { host, seconds, force = 'false' } = query
    const forced = oneOf('the parameter force', force, ['true', 'false'])
    if (isFault(forced)) return sendFault(reply, forced)
    const shown = await admin.actor.suspend(admin.hostNamed(host), params.actor, seconds, forced === 'true')
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })

  app.delete<Asked>(`${path}/suspension`, { schema: describe.resume }, async ({ params, query }, reply) => {
    const shown = await admin.actor.resume(admin.hostNamed(query['host']), params.actor)
    return reply.header('content-type', json).send(JSON.stringify(shown))
  })
}
