import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { portsAt } from '../deploy/host-process.ts'
import { type HostLinks, type HostPlace, routeOf } from './chaos-host.ts'
import type { Disk } from './disk.ts'
import { linksPort, type Network } from './network.ts'

export interface PlacesOptions {
  readonly count: number
  readonly datacenters: number
  readonly network: Network | undefined
  readonly disks: readonly Disk[]
  readonly basePort: number
  readonly directory: string
  readonly skewed: boolean
  /** Further settings of the hosts, by flag. */
  readonly flags: HostPlace['flags']
}

/** Places of all hosts: the first `count / datacenters` are in `dc1`, and so on. */
export function placesOf(options: PlacesOptions): HostPlace[] {
  return Array.from({ length: options.count }, (_, index) => placeOf(index + 1, options))
}

function placeOf(
  number: number,
  { count, datacenters, network, disks, basePort, directory, skewed, flags }: PlacesOptions
): HostPlace {
  const name = `host-${number}`
  // Hosts with their own networks can all use the same ports.
  const offset = network === undefined ? number : 0
  const preload = pathToFileURL(fileURLToPath(new URL('./skewed-clock.js', import.meta.url))).href
  const address = network?.addressOf(number) ?? '127.0.0.1'
  return {
    name,
    number,
    flags,
    dc: `dc${1 + Math.floor((number - 1) / (count / datacenters))}`,
    address,
    // Other hosts receive this address, so it must not be a name such as localhost, which differs on each host.
    bind: address,
    ...portsAt(basePort, offset),
    linksPort: network === undefined ? 0 : linksPort,
    ...(datacenters === 1 ? { gatewayPort: 0 } : {}),
    data: join(disks[number - 1]?.directory ?? join(directory, 'data', name), 'store'),
    logFile: join(directory, 'logs', `${name}.log`),
    environment: skewed
      ? { CHAOS_CLOCK: clockFile(directory, number), NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${preload}` }
      : {},
    command: (program, args) => network?.asHost(number, program, args) ?? { program, args: [...args] }
  }
}

export function clockFile(directory: string, number: number): string {
  return join(directory, `clock-${number}`)
}

/**
 * The other hosts that a host's settings name. The first host of each datacenter creates its ring, so it has no hosts to join.
 * The very first host creates the cluster and gets no gateways, unless it is `replaced`: then it has to find the other
 * datacenters.
 */
export function linksOf(place: HostPlace, places: readonly HostPlace[], when: 'born' | 'replaced'): HostLinks {
  const beyond = places.filter(({ dc }) => dc !== place.dc)
  const near = places.filter(({ dc }) => dc === place.dc)
  const isFirst = place === near[0]
  const isBirth = when === 'born' && place.number === 1
  return {
    join: isFirst ? [] : near.filter(other => other !== place).map(routeOf),
    gatewayJoin: isBirth ? [] : beyond.map(({ dc, address, gatewayPort }) => `${dc}@${address}:${gatewayPort}`)
  }
}
