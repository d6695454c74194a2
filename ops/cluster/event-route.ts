import type { FastifyInstance, RouteOptions } from 'fastify'
import { openStream } from '../../api/http/exchange.ts'
import { sendFault } from '../../api/http/problem.ts'
import { fault } from '../../model/fault.ts'
import type { RouteParts } from '../route-parts.ts'
import type { SeenEvent } from './events.ts'

/** Interval of comments that keep proxies from closing a quiet stream. */
const heartbeatMs = 15_000
/** A reader with more unread bytes than this is disconnected. It can reconnect with the id of the last event it saw. */
const unreadBytesMax = 256 * 1024

/**
 * `/api/v1/events`: changes of the cluster, as server-sent events.
 * @see WHATWG HTML, section 9.2
 */
export function eventRoute(
  app: FastifyInstance,
  { feed, settings }: RouteParts
): Pick<RouteOptions, 'handler' | 'exposeHeadRoute'> {
  const streams = new Set<() => void>()

  const handler: RouteOptions['handler'] = (request, reply) => {
    if (streams.size >= settings.eventStreamsMax) {
      const detail = `${streams.size} event streams are open, which is the limit: close one`
      return sendFault(reply, fault('overloaded', detail, { limit: settings.eventStreamsMax, size: streams.size }))
    }
    const stream = openStream(reply)
    const write = (text: string): void => {
      if (stream.writableLength > unreadBytesMax) end()
      else stream.write(text)
    }
    const stopListening = feed.listen(seen => write(eventText(seen)))
    const heartbeat = setInterval(() => write(': still here\n\n'), heartbeatMs)
    const end = (): void => {
      clearInterval(heartbeat)
      stopListening()
      streams.delete(end)
      stream.destroy()
    }
    streams.add(end)
    stream.on('close', end)
    const { gap, events } = feed.since(lastSeenOf(request.headers['last-event-id']))
    // Sent without an id, so that a reader that reconnects before the next event gets the notice of the gap again.
    if (gap !== undefined) write(`event: gap\ndata: ${JSON.stringify({ at: new Date().toISOString(), ...gap })}\n\n`)
    for (const seen of events) write(eventText(seen))
    return reply
  }

  app.addHook('preClose', done => {
    for (const end of [...streams]) end()
    done()
  })
  return { handler, exposeHeadRoute: false }
}

/** @returns undefined if the reader has seen no event; −1 if the id was not created here */
function lastSeenOf(header: string | string[] | undefined): number | undefined {
  if (header === undefined || header === '' || header === '0') return undefined
  const id = /^\d{1,16}$/.test(String(header)) ? Number(header) : -1
  return Number.isSafeInteger(id) ? id : -1
}

function eventText({ id, at, event }: SeenEvent): string {
  return `id: ${id}\nevent: ${event.type}\ndata: ${JSON.stringify({ at, ...event })}\n\n`
}
