import { isToken } from '../bus.ts'
import { patience } from '../../model/patience.ts'

/** Connection of a nats-server to those of other datacenters. */
export interface NatsGateway {
  /** Datacenter of this server. */
  readonly dc: string
  /** Port for gateways; −1: any free port. */
  readonly port: number
  /** Gateways of other datacenters as `host:port`, by datacenter. A datacenter not listed here is learned when it connects. */
  readonly remotes: ReadonlyMap<string, readonly string[]>
}

/**
 * Connection attempts, one a second, to a datacenter learned from another one. The default is one attempt. Two datacenters that
 * know each other only through a third would then never reconnect after a cut. This value means for ever, which is fine because
 * there are few datacenters.
 */
const gatewayRetries = 2_147_483_647

/**
 * Common name of a datacenter's servers and gateway. It includes the cluster, to distinguish it from the datacenters of other
 * clusters.
 */
export function gatewayNameOf(cluster: string, dc: string): string {
  return `${cluster}_${dc.replaceAll('.', '-')}`
}

/**
 * The gateway section of a configuration. Messages to another datacenter use one connection between two servers, and are sent
 * only if they have subscribers there.
 * @param advertised the line with the address announced to other datacenters; '': the address it binds to
 * @param tls the block with the TLS settings; '' for no TLS
 * @param urlOf checks a `host:port` and converts it to a URL
 * @throws {RangeError} if a name cannot be written safely
 */
export function gatewayText(
  cluster: string,
  bindHost: string,
  { dc, port, remotes }: NatsGateway,
  secret: string | undefined,
  advertised: string,
  tls: string,
  urlOf: (route: string) => string
): string {
  const urls = [...remotes].filter(([name]) => name !== dc)
  for (const name of [dc, ...urls.map(([name]) => name)]) {
    if (!isToken(name.replaceAll('.', '-')))
      throw new RangeError(
        `${JSON.stringify(name)} is not a valid datacenter name: use 1 to 64 characters from A-Z a-z 0-9 _ . -`
      )
  }
  const known = urls.map(
    ([name, routes]) =>
      `    { name: "${gatewayNameOf(cluster, name)}", urls: [ ${routes.map(route => `"${urlOf(route)}"`).join(', ')} ] }`
  )
  return `gateway {
  name: "${gatewayNameOf(cluster, dc)}"
  host: "${bindHost}"
  port: ${port}
${advertised}${tls}${secret === undefined ? '' : `  authorization { user: "route", password: "${secret}", timeout: ${patience.handshakeMs / 1_000} }\n`}  connect_retries: ${gatewayRetries}
  gateways: [
${known.join('\n')}
  ]
}
`
}
