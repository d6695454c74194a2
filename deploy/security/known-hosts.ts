// Which hosts a cluster has or had, and so which name, address and zone a new one may take.
import { isIP } from 'node:net'
import { counted, listed } from '../../api/wording.ts'
import { isToken } from '../../bus/bus.ts'
import { defaultZone } from '../../model/ring/teams.ts'

export interface KnownHost {
  /** Undefined if only a list of servers has its address. */
  readonly name: string | undefined
  readonly address: string
  /** `HOST:PORT` for `join`. */
  readonly route: string
  /** URL for clients. */
  readonly nats: string
  readonly zone?: string
  readonly dc?: string
  /** Set if the cluster lists it. */
  readonly state?: string
  /** The file or folder that mentions it, unless the cluster lists it. */
  readonly source?: string
}

export interface KnownHosts {
  /** Members, and hosts that are prepared and may yet join. */
  readonly current: readonly KnownHost[]
  /** Hosts that have a folder, but were removed or replaced. */
  readonly former: readonly KnownHost[]
  /** All names that a host has or had, and those of the files in the directory. */
  readonly names: readonly string[]
}

/** Names that a host may not have, or that another folder uses. */
const reservedNames: ReadonlySet<string> = new Set(['client', 'all', 'authority', 'localhost'])

function isHostName(name: string): boolean {
  return isToken(name) && !reservedNames.has(name.toLowerCase())
}

function labelOf(address: string): string {
  return isIP(address) === 0 ? address.split('.', 1)[0]! : ''
}

/** Names each host after the first label of its address. If any label is invalid, reserved or repeated, numbers them instead. */
export function foundingNames(addresses: readonly string[]): readonly string[] {
  const labels = addresses.map(labelOf)
  const areUsable = new Set(labels).size === addresses.length && labels.every(isHostName)
  return areUsable ? labels : addresses.map((_, index) => `host-${index + 1}`)
}

/**
 * Names that no host has had. They differ from the known ones in more than case, which some file systems ignore.
 * @throws {Error} a wanted name is invalid or in use
 */
export function newNames(known: KnownHosts, addresses: readonly string[], wanted: readonly string[] | undefined): string[] {
  const taken = new Set(known.names.map(name => name.toLowerCase()))
  return addresses.map((address, index) => {
    const name = wanted?.[index] ?? freeName(labelOf(address), taken)
    if (!isHostName(name))
      throw new Error(
        `a host cannot be named ${name}: use 1 to 64 characters from A-Z a-z 0-9 _ -, except ${listed([...reservedNames])}`
      )
    if (taken.has(name.toLowerCase()))
      throw new Error(`the name ${name} is in use, or was used by an earlier host: choose another, or leave out --names`)
    taken.add(name.toLowerCase())
    return name
  })
}

function freeName(label: string, taken: ReadonlySet<string>): string {
  if (isHostName(label) && !taken.has(label.toLowerCase())) return label
  const stem = isHostName(`${label}-1000`) && label !== '' ? label : 'host'
  const prefix = `${stem.toLowerCase()}-`
  // A gap in the numbers may be that of a host which everyone has forgotten, so it is not filled.
  const numbers = [...taken].filter(name => name.startsWith(prefix)).map(name => name.slice(prefix.length))
  const highest = Math.max(stem === label ? 1 : 0, ...numbers.filter(text => /^\d{1,9}$/.test(text)).map(Number))
  return `${stem}-${highest + 1}`
}

/** One spelling for each address. Names are not resolved. */
export function plainAddress(address: string): string {
  return isIP(address) === 6 ? new URL(`http://[${address}]`).hostname.slice(1, -1) : address.toLowerCase()
}

/** @param dead its address may be taken over @throws {Error} another host has one of the addresses */
export function checkAddresses({ current }: KnownHosts, addresses: readonly string[], dead: KnownHost | undefined): void {
  for (const address of addresses) {
    const others = current.filter(host => dead === undefined || host.name !== dead.name)
    const holder = others.find(host => plainAddress(host.address) === plainAddress(address))
    if (holder === undefined) continue
    const { name, state, source } = holder
    if (state === undefined)
      throw new Error(
        `${address} is in use, according to ${source}: choose another address. If the host at that address is permanently gone, delete its folder or its entry in that file`
      )
    const remedy = state === 'up' ? '' : `, or add --replaces ${name} if that host is dead`
    throw new Error(`${address} is the address of host ${name}, which is ${state}: choose another address${remedy}`)
  }
}

/** @throws {Error} the host is unknown, or running */
export function deadHost({ current, former }: KnownHosts, name: string): KnownHost {
  const dead = [...current, ...former].find(host => host.name === name)
  if (dead === undefined) {
    const names = current.flatMap(host => host.name ?? [])
    throw new Error(
      `there is no host named ${name}, only ${listed(names, 12)}: correct the name. If the host has been removed already, leave out --replaces`
    )
  }
  if (dead.state === 'up' || dead.state === 'leaving')
    throw new Error(`host ${name} is running: to replace a running host, see docs/growing.md#replace-a-host`)
  return dead
}

/**
 * The zones of new hosts. A host's zone is fixed once it has joined, so none is guessed.
 * @param peers the other hosts of their datacenter
 * @throws {Error} a zone is needed and not given, or is not that of the dead host
 */
export function newZones(
  peers: readonly KnownHost[],
  wanted: readonly string[] | undefined,
  dead: KnownHost | undefined
): readonly string[] | undefined {
  if (dead?.zone !== undefined) {
    if (wanted !== undefined && wanted[0] !== dead.zone)
      throw new Error(`a replacement must be in the same zone as ${dead.name}, which is ${dead.zone}: leave out --zones`)
    return [dead.zone]
  }
  const zones = peers.flatMap(host => host.zone ?? [])
  if (wanted !== undefined || zones.every(zone => zone === defaultZone)) return wanted
  if (dead !== undefined)
    throw new Error(`the zone of ${dead.name} is unknown, because no host answered: specify the zone with --zones`)
  const sizes = [...new Set(zones)].sort().map(zone => `${zone} (${counted(zones.filter(each => each === zone).length, 'host')})`)
  throw new Error(`the cluster has hosts in ${listed(sizes, 12)}: give the zone of each new host with --zones`)
}
