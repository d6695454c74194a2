import { gatewayNameOf, type NatsGateway } from '../../bus/server/nats-gateway.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'

/** The gateway of the host's nats-server; undefined if neither `gateway.port` nor `gateway.join` is set. */
export function gatewayOf({
  dc,
  gatewayPort,
  gatewayJoin
}: Pick<HostSettings, 'dc' | 'gatewayPort' | 'gatewayJoin'>): NatsGateway | undefined {
  if (gatewayPort === 0 && gatewayJoin.length === 0) return undefined
  const remotes = new Map<string, string[]>()
  for (const each of gatewayJoin) {
    const name = each.slice(0, each.indexOf('@'))
    remotes.set(name, [...(remotes.get(name) ?? []), each.slice(name.length + 1)])
  }
  return { dc, port: gatewayPort === 0 ? -1 : gatewayPort, remotes }
}

/**
 * First token of the subjects under which application requests reach this host. If the host's own nats-server has a gateway, the
 * token is specific to the datacenter. Otherwise the gateway would forward requests to another datacenter whenever nothing here
 * listened.
 */
export function requestPrefixOf(settings: HostSettings): string {
  const { cluster, dc, busServers } = settings
  return busServers.length > 0 || gatewayOf(settings) === undefined ? cluster : gatewayNameOf(cluster, dc)
}
