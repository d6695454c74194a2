import type { FastifyInstance } from 'fastify'
import { fault } from '../../model/fault.ts'
import { sendFault } from './problem.ts'

/** The console needs none of these. It does read and write single keys. */
const applicationRoute = /^\/api\/v1\/(?:store|buckets\/:bucket\/(?:batch|jobs|changes)$)/
const otherPort = fault('not_found', 'this port is for operations: send the requests of applications to http.port')

/** Keeps applications off the port for operations. Call it after credentials are checked. @param port 0: there is none */
export function refuseApplications(app: FastifyInstance, port: number): void {
  if (port === 0) return
  app.addHook('onRequest', (request, reply, done) => {
    const isMisplaced = request.raw.socket.localPort === port && applicationRoute.test(request.routeOptions.url ?? '')
    return isMisplaced ? sendFault(reply, otherPort) : done()
  })
}
