import type { RouteOptions } from 'fastify'
import { certificateLogin } from '../../model/access/user-token.ts'
import { fault } from '../../model/fault.ts'
import { certificateIn } from '../../api/http/client-certificate.ts'
import type { Door } from '../../api/http/door.ts'
import { sendFault } from '../../api/http/problem.ts'

const noCertificate = fault(
  'bad_request',
  'this connection has shown no certificate of a user: create one with carillon certificates DIR --user NAME'
)

/** Exchanges a client certificate for a token. */
export function tokenRoute({ gate, settings }: Door): Pick<RouteOptions, 'handler'> {
  return {
    handler(request, reply) {
      const certificate = certificateIn(request.raw, settings.cluster)
      const token = certificate === undefined ? undefined : gate.tokenFor(certificate)
      if (certificate === undefined || token === undefined) return sendFault(reply, noCertificate)
      const { user } = certificate
      const body = JSON.stringify({ user, login: certificateLogin(user), token })
      return reply.header('content-type', 'application/json; charset=utf-8').send(body)
    }
  }
}
