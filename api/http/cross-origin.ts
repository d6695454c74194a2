import type { FastifyInstance } from 'fastify'

/** How long a browser may cache the reply to a preflight, in seconds. */
const preflightSeconds = 600
const exposedHeaders = [
  'carillon-context',
  'carillon-siblings',
  'carillon-ttl',
  'carillon-writers',
  'carillon-consistency',
  'carillon-answered',
  'carillon-receipt',
  'carillon-error',
  'carillon-fence',
  'carillon-request-id',
  'carillon-session',
  'etag',
  'location',
  'retry-after'
]

/**
 * Lets pages of these origins call the door; `*` allows any. Call it before credentials are checked: a preflight carries none,
 * and pages only see a 401 if it has the CORS headers. Requests that are not a permitted preflight continue to that check.
 */
export async function permitOrigins(app: FastifyInstance, origins: readonly string[]): Promise<void> {
  if (origins.length === 0) return
  const { default: cors } = await import('@fastify/cors')
  const any = origins.includes('*')
  await app.register(cors, {
    origin: async (origin: string | undefined) => {
      if (origin === undefined) return false
      if (any) return '*'
      return origins.includes(origin) ? origin : false
    },
    methods: ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE'],
    exposedHeaders,
    maxAge: preflightSeconds,
    // Answer a plain OPTIONS request like a preflight. The error of the plugin would not be a problem document.
    strictPreflight: false
  })
}
