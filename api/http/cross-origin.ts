import type { FastifyInstance, FastifyRequest } from 'fastify'
import { forbidden, tokenIn } from './caller.ts'
import { sendFault } from './problem.ts'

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

const foreignPage = forbidden('the request comes from a web page of another origin: add that origin to http.corsOrigins')

/**
 * Refuses requests to the API from pages of any other origin. CORS only hides the reply from them, and a browser sends its
 * certificate by itself. Even a GET can act: it may start a feed.
 */
export function refuseOtherOrigins(
  app: FastifyInstance,
  origins: readonly string[],
  refused: (request: FastifyRequest) => void
): void {
  if (origins.includes('*')) return
  app.addHook('onRequest', (request, reply, done) => {
    const isPermitted = origins.includes(request.headers.origin ?? '') || mayHaveSentToken(request)
    if (isPermitted || request.routeOptions.url?.startsWith('/api/') !== true || !isFromOtherOrigin(request)) return done()
    refused(request)
    sendFault(reply, foreignPage)
  })
}

/**
 * A page sends a token only after a preflight, which a proxy may have answered. Forms, images and the like cannot send one, so
 * theirs was added by a proxy.
 */
function mayHaveSentToken(request: FastifyRequest): boolean {
  return tokenIn(request) !== undefined && (request.headers['sec-fetch-mode'] ?? 'cors') === 'cors'
}

function isFromOtherOrigin({ method, headers }: FastifyRequest): boolean {
  const { origin, 'sec-fetch-site': site } = headers
  // WebKit does not say that the user has acted, only that the reply fills the window.
  const isWebKit = /AppleWebKit\//.test(headers['user-agent'] ?? '') && !/Chrome\//.test(headers['user-agent'] ?? '')
  const isOpened = headers['sec-fetch-user'] !== undefined || (isWebKit && headers['sec-fetch-dest'] === 'document')
  const isFollowedLink = method === 'GET' && isOpened
  if (site !== undefined) return site !== 'same-origin' && site !== 'none' && !isFollowedLink
  // Browsers name the site only over HTTPS and on loopback.
  if (origin === undefined || origin.endsWith(`://${headers.host}`)) return false
  // A proxy may have changed `Host`. So a request passes if another origin could have sent it only after a preflight.
  const isJson = /^application\/json *(?:;|$)/i.test(headers['content-type'] ?? '')
  return (method === 'GET' || method === 'POST') && !isJson && headers['x-requested-with'] === undefined
}
