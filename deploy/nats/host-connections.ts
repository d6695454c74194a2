import type { HostConnections } from '../../actors/membership/host-protocol.ts'
import { type PeerConnection, worstOfPeers } from '../../model/peer-connection.ts'
import type { HostRoutes } from './host-routes.ts'
import type { HostThreads } from '../host-threads.ts'

/**
 * How this host is connected to the others: by routes between the nats-servers, and by direct links between threads.
 * @param includesOpen if false, only missing connections are returned
 */
export async function connectionsOf(
  threads: HostThreads,
  routes: HostRoutes | undefined,
  includesOpen: boolean
): Promise<HostConnections> {
  const shown = (connections: readonly PeerConnection[]) => connections.filter(({ isOpen }) => includesOpen || !isOpen)
  const [routed, links] = await Promise.all([
    routes?.connections().catch(() => undefined),
    threads.answers<readonly PeerConnection[]>('links')
  ])
  return { routes: routed === undefined ? null : shown(routed), links: shown(worstOfPeers(links.flat())) }
}
