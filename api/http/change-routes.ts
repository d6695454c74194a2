import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type ChangesPulled, positionsOf } from '../../actors/feed/feed-protocol.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { bucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { changeText } from '../change-text.ts'
import { StoreError } from '../requests/errors.ts'
import { FeedReader } from '../client/feeds/feed-reader.ts'
import type { KeyDoor } from './door.ts'
import { openStream } from './exchange.ts'
import { sendFault } from './problem.ts'
import { bucketInPath, problem } from './schema-parts.ts'
import type { Query } from './unused-input.ts'

/** How often an idle stream is sent its position. This also keeps proxies from closing it. */
const quietMs = 15_000
/** A reader that reads nothing for this long is disconnected. It can continue from the last id that it saw. */
const stuckMs = 30_000
/** Maximum number of consecutive host failures: for a running stream, and for one that is starting. */
const failuresMax = 20
const initialFailuresMax = 4
/**
 * If a position is longer than this, only the last change of a reply gets an id. The others keep the id of the previous reply.
 */
const idCharactersMax = 2_000

const describeChanges = {
  tags: ['buckets'],
  summary: 'Stream changed keys and their values as server-sent events',
  params: bucketInPath,
  querystring: {
    type: 'object',
    properties: {
      since: {
        type: 'string',
        description:
          'Id of the last event that was handled; `first` for all keys and then their changes. By default, the stream starts now'
      },
      prefix: { type: 'string', description: 'Only keys with this prefix' }
    }
  },
  response: {
    200: {
      description:
        'Events with {"op","key","value","context"}. The id of an event is the position after it. If changes cannot be replayed, a `gap` event is sent, then all keys, and then a `current` event',
      content: { 'text/event-stream': { schema: { type: 'string' } } }
    },
    400: problem,
    503: problem
  }
}

type InBucket = { Params: { bucket: string } }

/**
 * `/api/v1/buckets/BUCKET/changes`: changes of keys with their values, as server-sent events.
 * @see WHATWG HTML, section 9.2
 */
export function changeRoutes(app: FastifyInstance, { core, settings, log }: KeyDoor, host: () => string): void {
  const streams = new Set<AbortController>()

  app.get<InBucket>(
    '/api/v1/buckets/:bucket/changes',
    { schema: describeChanges, exposeHeadRoute: false },
    async (request, reply) => {
      const feedOptions = feedOptionsOf(request)
      if (isFault(feedOptions)) return sendFault(reply, feedOptions)
      if (streams.size >= settings.eventStreamsMax) {
        const detail = `this host has reached its limit of ${streams.size} open change streams: close one, or use another host`
        return sendFault(reply, fault('overloaded', detail, { limit: settings.eventStreamsMax, size: streams.size }))
      }
      const ended = new AbortController()
      streams.add(ended)
      reply.raw.once('close', () => ended.abort())
      const reader = new FeedReader(core, Math.random, { ...feedOptions, preferredHost: host() })
      // This also ends the request that waits for changes.
      ended.signal.addEventListener('abort', () => void reader.end())
      try {
        const first = await reader.next(0, initialFailuresMax, ended.signal)
        if (first === undefined) return reply.hijack()
        await send(openStream(reply), reader, first, ended)
      } catch (error) {
        if (!reply.sent) throw error
        // The reader continues from its last id, at this host or another one.
        if (!(error instanceof StoreError)) log.error({ error: String(error) }, 'a stream of changes failed')
      } finally {
        streams.delete(ended)
        if (reply.sent) reply.raw.destroy()
      }
      return reply
    }
  )

  app.addHook('preClose', done => {
    for (const stream of streams) stream.abort()
    done()
  })
}

async function send(stream: ServerResponse, reader: FeedReader, first: ChangesPulled, ended: AbortController): Promise<void> {
  const { signal } = ended
  let pulled: ChangesPulled | undefined = first
  while (pulled !== undefined) {
    if (!stream.write(framesOf(pulled))) {
      // Nothing is read from the feed while the connection is full.
      const stuck = setTimeout(() => ended.abort(), stuckMs)
      await once(stream, 'drain', { signal }).catch(() => {})
      clearTimeout(stuck)
    }
    pulled = await reader.next(quietMs, failuresMax, signal)
  }
}

function framesOf(pulled: ChangesPulled): string {
  const { gap, changes, isCurrent, position } = pulled
  const ids = positionsOf(pulled)
  const frames: string[] = []
  // The gap event has no id, so a reader that reconnects before the next change receives it again.
  if (gap !== undefined) frames.push(`event: gap\ndata: ${JSON.stringify({ why: gap })}\n\n`)
  for (const [at, change] of changes.entries()) {
    const isLast = at === changes.length - 1
    const id = ids[at]!
    frames.push(`${isLast || id.length <= idCharactersMax ? `id: ${id}\n` : ''}data: ${changeText(change)}\n\n`)
  }
  if (isCurrent) frames.push(`event: current\nid: ${position}\ndata: {}\n\n`)
  // An id without data is not an event, but the reader remembers it.
  else if (changes.length === 0) frames.push(`id: ${position}\n\n`)
  return frames.join('')
}

function feedOptionsOf(request: FastifyRequest<InBucket>): { bucket: string; prefix: string; since: string } | Fault {
  const { bucket } = request.params
  const wrong = bucketFault(bucket)
  if (wrong !== undefined) return wrong
  const given = request.query as Query
  const prefix = Buffer.from(given['prefix'] ?? '', 'utf8')
  const [size, limit] = [prefix.length, limits.keyBytesMax]
  if (size > limit)
    return fault('too_large', `prefix has ${size} bytes, over the limit of ${limit} for a key: shorten it`, { limit, size })
  // A browser that reconnects sends the last id that it saw, and the same URL as before.
  const last = request.headers['last-event-id']
  const since = typeof last === 'string' && last !== '' ? last : (given['since'] ?? '')
  return { bucket, prefix: prefix.latin1Slice(), since }
}
