import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import helmet from 'helmet'

/**
 * The headers that protect browsers. Compute them once: Fastify's plugin for helmet computes them for each request, and keeps the
 * request alive until the next major garbage collection.
 */
export function browserHeaders(hasTls: boolean): Readonly<Record<string, string>> {
  const setHeaders = helmet({
    // Without TLS, this header would lock browsers out.
    strictTransportSecurity: hasTls,
    // Only for outdated browsers, and each header adds to every reply.
    dnsPrefetchControl: false,
    ieNoOpen: false,
    permittedCrossDomainPolicies: false,
    originAgentCluster: false,
    xssFilter: false,
    contentSecurityPolicy: { directives: { 'upgrade-insecure-requests': hasTls ? [] : null } }
  })
  const sample = new ServerResponse(new IncomingMessage(new Socket()))
  setHeaders(sample.req, sample, error => {
    if (error !== undefined) throw new Error('the headers for browsers are invalid', { cause: error })
  })
  return sample.getHeaders() as Record<string, string>
}
