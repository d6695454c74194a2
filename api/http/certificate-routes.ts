import type { FastifyInstance } from 'fastify'
import { certificateLogin } from '../../model/access/user-token.ts'
import { fault } from '../../model/fault.ts'
import type { Gate } from '../access/gate.ts'
import { certificateIn } from './client-certificate.ts'
import { sendFault } from './problem.ts'
import { jsonReply, problem } from './schema-parts.ts'

const text = { type: 'string' }
const describe = {
  tags: ['users'],
  summary: 'A token for the user of the client certificate',
  description: 'NATS clients need it, because a nats-server does not compare certificates with users.',
  response: {
    200: jsonReply('Token', {
      user: text,
      login: { ...text, description: 'Name with which a NATS client logs in; the token is its password' },
      token: { ...text, description: 'Lasts as long as the user’s own token' }
    }),
    400: problem
  }
}

const noCertificate = fault(
  'bad_request',
  'this connection has shown no certificate of a user: create one with carillon certificates DIR --user NAME'
)

/** `/api/v1/access/token`: exchanges a client certificate for a token. */
export function certificateRoutes(app: FastifyInstance, gate: Gate, cluster: string): void {
  app.get('/api/v1/access/token', { schema: describe }, (request, reply) => {
    const certificate = certificateIn(request.raw, cluster)
    const token = certificate === undefined ? undefined : gate.tokenFor(certificate)
    if (certificate === undefined || token === undefined) return sendFault(reply, noCertificate)
    const { user } = certificate
    const body = JSON.stringify({ user, login: certificateLogin(user), token })
    return reply.header('content-type', 'application/json; charset=utf-8').send(body)
  })
}
