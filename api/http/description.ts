import type { FastifyInstance, FastifyReply, FastifyRequest, FastifyServerOptions, RouteOptions } from 'fastify'
import type { HttpSettings } from './settings.ts'
import { lazily } from '../../runtime/descriptors.ts'

const loadSwagger = lazily(
  () => Promise.all([import('fastify'), import('@fastify/swagger'), import('@fastify/swagger-ui')]),
  'fewModules'
)

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Instead of `schema.response`, which would take memory even if the description is never requested. */
    replies?(): object
  }
}

const uiPrefix = '/docs'
/** Headers taken from the page's reply. All others keep the values that helmet and Fastify set. */
const headersPassedOn = ['content-type', 'content-security-policy', 'location', 'cache-control', 'etag', 'last-modified']
/** The plugin's own policy upgrades requests to HTTPS, which breaks the page on a host without TLS. */
const securityPolicy = "default-src 'self'; img-src 'self' data:; base-uri 'self'; object-src 'none'; frame-ancestors 'self'"

/**
 * Runs in the page, before it loads the description. It adds the token that the console keeps for this tab to requests for this
 * host. If the description is refused, the console asks for a token, and then returns here.
 */
const tokenScript = `{
  const send = fetch
  const page = location.origin + location.pathname.replace(/\\/$/, '')
  window.fetch = async (url, options = {}) => {
    const headers = new Headers(options.headers)
    const token = sessionStorage.getItem('carillon-token')
    const isOwn = new URL(url, page).origin === location.origin
    if (token !== null && isOwn && !headers.has('authorization')) headers.set('authorization', 'Bearer ' + token)
    if (isOwn) headers.set('x-requested-with', 'docs')
    const reply = await send(url, { ...options, headers })
    if (reply.status === 401 && reply.url === page + '/json') location.replace(page.replace(/docs$/, 'console#/api'))
    return reply
  }
}`

/**
 * Documents the routes that are added afterwards, in `/openapi.json` and as pages below `/docs`. Call it before the first route.
 */
export function describeApi(app: FastifyInstance, settings: HttpSettings, version: string): void {
  const routes: RouteOptions[] = []
  app.addHook('onRoute', route => {
    if (route.schema?.hide !== true && route.method !== 'HEAD') routes.push(route)
  })
  // Loaded at the first request, because most hosts never get one.
  let described: Promise<FastifyInstance> | undefined
  const description = (): Promise<FastifyInstance> =>
    (described ??= descriptionOf(routes, settings, version).catch(error => {
      described = undefined
      throw error
    }))
  app.addHook('onClose', async () => {
    await (await described?.catch(() => undefined))?.close()
  })
  const hidden = { schema: { hide: true } }
  app.get('/openapi.json', hidden, async () => (await description()).swagger())
  const page = async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    const answer = await (await description()).inject({ method: 'GET', url: request.raw.url ?? uiPrefix })
    if (answer.statusCode === 404) {
      reply.callNotFound()
      return reply
    }
    for (const name of headersPassedOn) {
      const value = answer.headers[name]
      if (value !== undefined) reply.header(name, value)
    }
    return reply.code(answer.statusCode).send(answer.rawPayload)
  }
  for (const path of ['', '/', '/static/:file', '/static/theme/token.js', '/*']) app.get(uiPrefix + path, hidden, page)
}

/** Builds an app that never listens. The swagger plugins read its routes and render its pages. */
async function descriptionOf(routes: readonly RouteOptions[], settings: HttpSettings, version: string): Promise<FastifyInstance> {
  const [{ fastify }, { default: swagger }, { default: swaggerUi }] = await loadSwagger()
  const app = fastify({ logger: false, schemaController: schemasUnused }) as unknown as FastifyInstance
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Carillon',
        description: 'A leaderless key-value store. Errors are RFC 9457 problems with a stable `code`.',
        version
      },
      ...(settings.token === ''
        ? {}
        : { components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } }, security: [{ token: [] }] })
    }
  })
  await app.register(swaggerUi, {
    routePrefix: uiPrefix,
    // Relative links work behind a proxy that adds a prefix.
    indexPrefix: '.',
    transformSpecification: description => ({ ...description, servers: [{ url: '..' }] }),
    staticCSP: securityPolicy,
    uiConfig: { layout: 'BaseLayout' },
    theme: { title: 'Carillon API', js: [{ filename: 'token.js', content: tokenScript }] }
  })
  for (const { method, url, schema: given, config } of routes) {
    const schema = config?.replies === undefined ? { ...given } : { ...given, response: config.replies() }
    if (url.startsWith('/api/') && method !== 'GET') schema.headers = withDeadline(schema.headers)
    app.route({ method, url, schema, handler: (_request, reply) => reply.code(404).send() })
  }
  await app.ready()
  return app
}

function withDeadline(headers: unknown): object {
  const { properties } = (headers ?? {}) as { readonly properties?: object }
  const deadline = {
    type: 'integer',
    description: 'The request is refused if it has not started by this time, in milliseconds since 1970'
  }
  return { type: 'object', properties: { ...properties, 'Carillon-Deadline': deadline } }
}

/** Schemas only serve the description (see schema-parts), so the compilers that Fastify would load for them are omitted. */
export const schemasUnused = {
  compilersFactory: {
    buildValidator: () => () => () => true,
    buildSerializer: () => () => (data: unknown) => JSON.stringify(data)
  }
} as unknown as NonNullable<FastifyServerOptions['schemaController']>
