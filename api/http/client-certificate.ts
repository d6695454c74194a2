import type { IncomingMessage } from 'node:http'
import { type Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Access } from '../../model/access/access.ts'
import { type CertificateUser, certificateUserOf } from '../access/certificate-user.ts'
import type { Gate } from '../access/gate.ts'
import { tokenIn } from './caller.ts'

/** Caches the user of each connection, since a client presents its certificate once per connection. */
const userBySocket = new WeakMap<Socket, CertificateUser | undefined>()

/** The user whose certificate the client presented; undefined if there is no certificate, or it does not belong to a user. */
export function certificateIn({ socket }: Pick<IncomingMessage, 'socket'>, cluster: string): CertificateUser | undefined {
  if (userBySocket.has(socket)) return userBySocket.get(socket)
  const certificate = socket instanceof TLSSocket && socket.authorized ? socket.getPeerX509Certificate() : undefined
  const user = certificate === undefined ? undefined : certificateUserOf(certificate, cluster)
  userBySocket.set(socket, user)
  return user
}

/** What the sender of a request may do. A token takes precedence over a certificate, so that clients can have both. */
export function accessIn(request: IncomingMessage, gate: Gate, cluster: string): Access | undefined {
  const token = tokenIn(request)
  if (token !== undefined || gate.isOpen) return gate.accessOf(token)
  const certificate = certificateIn(request, cluster)
  return certificate === undefined ? undefined : gate.accessOfCertificate(certificate)
}
