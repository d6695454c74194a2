import { randomBytes } from 'node:crypto'
import { buildHttp } from '../../api/http/http-door.ts'
import { operationRoutes } from '../../ops/admin-routes.ts'
import { Admin } from '../../ops/admin.ts'
import { WorkFailure } from '../../ops/work-failure.ts'
import { version } from '../version.ts'
import type { StoreParts } from './shared-store.ts'

export interface ConsoleServer {
  /** `http://127.0.0.1:PORT` */
  readonly http: string
  readonly token: string
  /** Leaves the store open. */
  close(): Promise<void>
}

const tokenBytes = 32

/**
 * Puts a host's HTTP door in front of an embedded store. It always requires a token: the store is only its owner's, but every user
 * of the machine can reach the port.
 * @throws {WorkFailure} the port cannot be used
 */
export async function serveConsole({ ports, client, host, note }: StoreParts, port: number): Promise<ConsoleServer> {
  const { core } = ports
  const token = randomBytes(tokenBytes).toString('base64url')
  const app = await buildHttp({
    core,
    operations: operationRoutes(new Admin({ core, host, isOpen: true })),
    audit: { act: note, refused() {} },
    settings: { token, pairBytesMax: client.pairBytesMax },
    version
  })
  const http = await app.listen({ host: '127.0.0.1', port }).catch((error: NodeJS.ErrnoException) => {
    throw new WorkFailure(`the console cannot listen on port ${port} (${error.code}): choose another with --port`)
  })
  return { http, token, close: () => app.close() }
}
