import type { FastifyInstance, HTTPMethods } from 'fastify'
import { fault } from '../../model/fault.ts'
import { sendFault } from './problem.ts'

const methods: readonly HTTPMethods[] = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS']

/**
 * Records which methods each path supports. Call it before the routes are added.
 * @returns a function that adds the 405 replies, with `Allow`, for all other methods; call it after the last route
 */
export function methodsOf(app: FastifyInstance): () => void {
  const known = new Map<string, Set<string>>()
  app.addHook('onRoute', route => {
    let allowed = known.get(route.url)
    if (allowed === undefined) known.set(route.url, (allowed = new Set()))
    for (const method of [route.method].flat()) {
      allowed.add(method)
      // Fastify adds HEAD itself, but only after this hook.
      if (method === 'GET' && route.exposeHeadRoute !== false) allowed.add('HEAD')
    }
  })
  return () => {
    for (const [url, allowed] of [...known]) {
      if (url.includes('*')) continue
      const others = methods.filter(method => !allowed.has(method))
      if (others.length === 0) continue
      const allow = [...allowed].sort().join(', ')
      app.route({
        method: [...others],
        url,
        schema: { hide: true },
        config: { need: 'reader' },
        // Runs before the body is read.
        onRequest: (request, reply, _done) => {
          sendFault(
            reply.header('allow', allow).header('connection', 'close'),
            fault('not_allowed', `${request.method} is not supported here: use ${allow}`)
          )
        },
        handler: (_request, reply) => reply
      })
    }
  }
}
