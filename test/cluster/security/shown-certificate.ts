import { X509Certificate } from 'node:crypto'
import { createConnection, type Socket } from 'node:net'
import { connect } from 'node:tls'

const handshakeMsMax = 10_000

export interface Caller {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/**
 * The serial number of the certificate that a port shows in a TLS handshake.
 * @param greets whether the server speaks first, in plain text, as the port for NATS clients does
 * @throws errors of TLS
 */
export async function serialAt(where: string, greets: boolean, caller: Caller): Promise<string> {
  const { hostname, port } = new URL(where.includes('://') ? where : `tcp://${where}`)
  const socket = createConnection(Number(port), hostname)
  try {
    if (greets) await greeting(socket)
    return await new Promise<string>((resolve, reject) => {
      const tls = connect({ socket, ...caller, checkServerIdentity: () => undefined }, () =>
        resolve(tls.getPeerCertificate().serialNumber)
      )
      tls.setTimeout(handshakeMsMax, () => tls.destroy(new Error(`no handshake within ${handshakeMsMax} ms at ${where}`)))
      tls.on('error', reject)
      tls.on('close', () => reject(new Error(`${where} closed the connection`)))
    })
  } finally {
    socket.destroy()
  }
}

export function serialOf(certificate: string): string {
  return new X509Certificate(certificate).serialNumber
}

/** Waits for the line that begins with INFO. */
function greeting(socket: Socket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('error', reject)
    socket.once('close', () => reject(new Error('the connection was closed before the greeting')))
    socket.setTimeout(handshakeMsMax, () => socket.destroy(new Error(`no greeting within ${handshakeMsMax} ms`)))
    socket.once('data', () => resolve())
  })
}
