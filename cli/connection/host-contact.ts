import type { RingView } from '../../actors/ring/ring-view.ts'
import type { ClientSettings } from '../../api/client/client-options.ts'
import { ClusterConnection } from '../../api/client/cluster-connection.ts'
import type { StoreError } from '../../api/client/errors.ts'
import { type Greeting, greetingOf, tlsFor } from '../../bus/server-search.ts'

/** First pause between two requests for the ring, in milliseconds; it doubles each time. */
const ringPauseMsMin = 100
const ringMsMax = 5_000

/** A host that answers, reached through its own nats-server. */
export interface HostContact {
  readonly server: string
  /** Name of the host. */
  readonly host: string
  readonly connection: ClusterConnection
  readonly ring: RingView
  /** Time of the last answer, on the monotonic clock. */
  heardMs: number
}

/**
 * @param greeted called with the server's greeting, whether its host answers or not
 * @throws {Error} the reason why the host did not answer before the signal; a StoreError if it refuses this client
 */
export async function contactOf(
  server: string,
  settings: ClientSettings,
  signal: AbortSignal,
  greeted: (greeting: Greeting) => void
): Promise<HostContact> {
  const greeting = await greetingOf(server, signal)
  greeted(greeting)
  const { cluster, user, password, tls, servers } = settings
  const connection = await ClusterConnection.connect({
    servers: [server],
    cluster,
    user,
    password,
    tls: tlsFor(server, servers, tls)
  })
  const close = (): void => void connection.close()
  signal.addEventListener('abort', close)
  try {
    const ring = await ringOf(connection, signal)
    return { server, host: greeting.host, connection, ring, heardMs: performance.now() }
  } catch (error) {
    close()
    throw error
  } finally {
    signal.removeEventListener('abort', close)
  }
}

/** Repeats the request and still accepts replies to earlier ones: any of them may have gone to a thread that is down. */
async function ringOf(connection: ClusterConnection, signal: AbortSignal): Promise<RingView> {
  return new Promise((resolve, reject) => {
    let last: Error = new Error('its server answers, but its host does not')
    let timer: NodeJS.Timeout | undefined
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', giveUp)
    }
    const giveUp = (): void => {
      end()
      reject(last)
    }
    const ask = (pauseMs: number): void => {
      timer = setTimeout(() => ask(pauseMs * 2), pauseMs)
      connection.ring(ringMsMax).then(
        ring => {
          end()
          resolve(ring)
        },
        (error: StoreError) => {
          if (signal.aborted || error.code === 'timeout') return
          last = error
          // A host that has just started does not know the ring yet.
          if (error.code !== 'unavailable') giveUp()
        }
      )
    }
    signal.addEventListener('abort', giveUp)
    ask(ringPauseMsMin)
  })
}
