import { isIP } from 'node:net'
import { join, resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { limits } from '../../model/limits.ts'
import { counted, listed } from '../../api/wording.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import {
  adminTokenFile,
  type ClusterSetUp,
  foundingPath,
  type HostFolder,
  type Ports,
  setUpCluster,
  usualPorts
} from '../../deploy/security/cluster-set-up.ts'
import { type Addition, addHosts, type ClusterAccess } from '../../deploy/security/host-addition.ts'
import { clientFile, credentialFiles } from '../../deploy/security/host-folder.ts'
import { plainAddress } from '../../deploy/security/known-hosts.ts'
import { describeCluster } from '../connection/cluster-shapes.ts'
import { clusterOf, refuseUnused, wholeOption, addressesOf } from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { faultOf } from '../text/sentence.ts'

type Door = keyof Ports

interface Flags extends Readonly<Partial<Record<`${Door}Port`, number>>> {
  readonly hosts?: readonly string[]
  readonly add?: readonly string[]
  readonly names?: readonly string[]
  readonly replaces?: string
  readonly from?: string
  readonly authority?: string
  readonly zones?: readonly string[]
  readonly opsPort?: number
  readonly cluster: string
  readonly days: number
  readonly json?: boolean
}

const directoryDefault = 'carillon-cluster'
const opsPortOffset = 100
const doors = Object.keys(usualPorts) as Door[]
const portOptions: Readonly<Record<Door, readonly [about: string, min: number, max: number]>> = {
  http: ['HTTP port of each host', 1, 65_535],
  nats: ['port for NATS clients', 1, 65_535],
  links: ['first port of direct links, one for each data thread', 1, 65_471],
  route: ['port for routes between hosts', 1, 65_535],
  monitor: ['port of the monitor, on loopback; 0 takes any, for hosts on one machine', 0, 65_535]
}
const foundingOptions = ['--hosts', '--cluster', '--ops-port', ...doors.map(door => `--${door}-port`)]
const addingOptions = ['--names', '--replaces', '--from', '--authority']
/** How long --add waits for the cluster, before it relies on the files alone. */
const answerMsMax = 5_000

export const notes = `
The admin’s token goes to DIR/${adminTokenFile}, and to standard output unless that is a terminal. The next steps go to standard
error. git and npm leave the directory out.

--add copies the settings and secrets of a host’s folder in DIR, and prints the new folders. It asks the running cluster which names
and addresses are in use, and changes no existing file.

--json prints {token, hosts: [{address, name, folder}], authority}; with --add, {hosts: [{address, name, zone, folder}], from}.`

/** `init [DIR]`: creates authority, certificates, secrets and settings for a new cluster, or for further hosts of one. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('[DIR]', 'the cluster’s directory; without --add it must not exist, or be empty', directoryDefault)
    .description(
      'Create what the hosts of a new cluster need to run beyond this machine: a private authority, certificates, secrets and a configuration for each host. With --add, prepare further hosts of that cluster. Needs openssl.'
    )
    .option('--hosts <NAMES>', 'addresses at which the hosts of a new cluster are reached, separated by commas', addressesOf)
    .option('--add <NAMES>', 'addresses of hosts to add to the cluster in DIR, separated by commas', addressesOf)
    .option('--zones <NAMES>', 'zone of each host, such as its rack, in the same order; replicas are spread over zones', zonesOf)
    .option('--replaces <NAME>', 'with --add: the dead host whose place and zone the new host takes')
    .option('--names <NAMES>', 'with --add: name of each host, in the same order (default: unused ones)', text =>
      text.split(',').map(name => name.trim())
    )
    .option('--from <FOLDER>', 'with --add: the host’s folder to copy, or a copy of its /etc/carillon (default: one in DIR)')
    .option('--authority <FOLDER>', 'with --add: the folder with ca.pem and ca-key.pem (default: DIR/authority)')
    .option('--cluster <NAME>', 'the cluster’s name', clusterOf, 'carillon')
  for (const door of doors) {
    const [about, min, max] = portOptions[door]
    command.addOption(wholeOption(`--${door}-port <PORT>`, `${about} (default: ${usualPorts[door]})`, min, max))
  }
  const aboutOps = `port for probes, metrics and the console; 0 for none (default: ${opsPortOffset} above the HTTP port)`
  command
    .addOption(wholeOption('--ops-port <PORT>', aboutOps, 0, 65_535))
    .addOption(wholeOption('--days <N>', 'days until the certificates expire', 1, 3_650).default(365))
    .option('--json', 'print JSON')
    .action((directory: string, flags: Flags) => {
      const { hosts, add } = flags
      if (add !== undefined) {
        refuseUnused(command, foundingOptions, 'with --add, which copies the settings of an existing host')
        return addToCluster(terminal, directory, add, flags)
      }
      if (hosts === undefined) throw new UsageError('give --hosts to create a cluster, or --add to add hosts to one')
      refuseUnused(command, addingOptions, 'without --add')
      return createCluster(terminal, directory, hosts, flags)
    })
}

async function createCluster(terminal: Terminal, directory: string, hosts: readonly string[], flags: Flags): Promise<void> {
  const { zones, cluster, days, json } = flags
  checkHosts(hosts, flags)
  const ports = portsOf(flags)
  const opsPort = opsPortOf(ports, flags.opsPort)
  const made = await setUpCluster({ directory, cluster, hosts, zones, days, ports, opsPort }).catch(fail)
  if (json === true) return terminal.output.write(`${JSON.stringify(made)}\n`)
  if (terminal.output.columns === 0) await terminal.output.write(`${made.token}\n`)
  await terminal.errors.write(nextSteps(directory, made))
}

async function addToCluster(terminal: Terminal, directory: string, addresses: readonly string[], flags: Flags): Promise<void> {
  const { names, zones, replaces, from, authority, days, json } = flags
  checkHosts(addresses, flags)
  if (replaces !== undefined && addresses.length > 1)
    throw new UsageError('--replaces needs exactly one address in --add: run the command once for each dead host')
  const warn = (text: string): void => void terminal.errors.write(`warning: ${text}\n`)
  const describe = (access: ClusterAccess) => describeIfRunning(terminal, access, warn)
  const made = await addHosts({ directory, addresses, names, zones, replaces, from, authority, days, describe, warn }).catch(fail)
  if (json === true) return terminal.output.write(`${JSON.stringify({ hosts: made.hosts, from: made.from })}\n`)
  await terminal.output.write(made.hosts.map(({ folder }) => `${folder}\n`).join(''))
  await terminal.errors.write(stepsAfterAdding(made, replaces))
}

function fail(error: Error): never {
  throw new CommandFailure(error.message)
}

/** Hosts can be prepared while their cluster is down or out of reach. @throws {Error} it refuses the token */
async function describeIfRunning(
  terminal: Terminal,
  access: ClusterAccess,
  warn: (text: string) => void
): Promise<ClusterShown | undefined> {
  try {
    const cluster = await terminal.connect({ ...access, connectTimeoutMs: answerMsMax })
    try {
      return await describeCluster(cluster, answerMsMax)
    } finally {
      await cluster.close()
    }
  } catch (error) {
    const fault = faultOf(error)
    if (fault?.code === 'unauthorized')
      throw new Error(
        `the cluster refuses the credentials that the new host would get (${fault.detail}): fetch the folder of a running host, and name it with --from`,
        { cause: error }
      )
    warn(`the cluster did not answer, so only the files were checked for names and addresses in use: ${(error as Error).message}`)
    return undefined
  }
}

/** @throws {UsageError} an address is unusable or repeated, or a list does not have one entry for each host */
function checkHosts(addresses: readonly string[], { zones, names }: Flags): void {
  const pattern = addresses.find(address => address.startsWith('*'))
  if (pattern !== undefined) throw new UsageError(`${pattern} is a pattern: give the address of each host`)
  const withPort = addresses.find(address => address.includes(':') && isIP(address) === 0)
  if (withPort !== undefined) throw new UsageError(`${withPort} is not an address: give a name or an IP address, without a port`)
  const repeated = addresses.find((address, at) => addresses.map(plainAddress).indexOf(plainAddress(address)) < at)
  if (repeated !== undefined) throw new UsageError(`${repeated} is given twice: each host needs an address of its own`)
  const hosts = counted(addresses.length, 'host')
  if (zones !== undefined && zones.length !== addresses.length)
    throw new UsageError(`--zones names ${counted(zones.length, 'zone')} for ${hosts}: name one for each host; they may repeat`)
  if (names !== undefined && names.length !== addresses.length)
    throw new UsageError(`--names has ${counted(names.length, 'name')} for ${hosts}: give one for each host`)
}

function zonesOf(text: string): readonly string[] {
  const zones = text.split(',').map(zone => zone.trim())
  if (zones.every(zone => /^[\w.-]{1,64}$/.test(zone))) return zones
  throw new InvalidArgumentError('Expected names of 1 to 64 of A-Z a-z 0-9 _ . -, separated by commas.')
}

/** The ports that were given. @throws {UsageError} two would be the same */
function portsOf(flags: Flags): Ports {
  const portOf = (door: Door): number => flags[`${door}Port`] ?? usualPorts[door]
  for (const door of doors) {
    const first = doors.find(other => portOf(other) === portOf(door))
    if (first !== door) throw new UsageError(`--${first}-port and --${door}-port are both ${portOf(door)}: change one of them`)
  }
  return Object.fromEntries(doors.filter(door => flags[`${door}Port`] !== undefined).map(door => [door, portOf(door)]))
}

/**
 * The default follows the HTTP port, so that clusters that share machines get different ones, and skips ports that are in use.
 * @throws {UsageError} the given port is that of another door
 */
function opsPortOf(ports: Ports, given: number | undefined): number {
  const all = { ...usualPorts, ...ports }
  const isOfLinks = (port: number): boolean => port >= all.links && port < all.links + limits.dataThreadsMax
  if (given !== undefined) {
    const other = doors.find(door => given !== 0 && all[door] === given)
    if (other !== undefined) throw new UsageError(`--${other}-port and --ops-port are both ${given}: change one of them`)
    if (given !== 0 && isOfLinks(given))
      throw new UsageError(
        `--ops-port ${given} is among the ${limits.dataThreadsMax} ports from --links-port on: change one of them`
      )
    return given
  }
  const isTaken = (port: number): boolean => Object.values(all).includes(port) || isOfLinks(port)
  let port = all.http + opsPortOffset
  while (port > 65_535 || isTaken(port)) port = port > 65_535 ? usualPorts.http + opsPortOffset : port + 1
  return port
}

function nextSteps(directory: string, { hosts, authority }: ClusterSetUp): string {
  const inShell = (name: string): string => `'${resolve(directory, name).replaceAll("'", "'\\''")}'`
  const founder =
    hosts.length > 1
      ? `\n     ${hosts[0]!.name} founds the cluster because it has the file ${foundingPath}.\n     If you give it another data directory, move that file there.`
      : ''
  return `
The admin's token is in ${join(directory, adminTokenFile)}. Next:

  1. ${copyStep(hosts)}
  2. On each host, the first one first: install the folder for systemd, as docs/systemd.md describes, or run in it
     carillon host${founder}
  3. Move ${authority} to a safe place. Anyone who has its key can make certificates for hosts.
  4. Here:
     export $(cat ${inShell(clientFile)})
     export CARILLON_TLS_CA=${inShell('ca.pem')}
     export CARILLON_TOKEN_FILE=${inShell(adminTokenFile)}
     carillon status
  5. Give each application a user of its own, not this token:
     carillon user add NAME --role writer --grant BUCKET --out NAME.token
  6. Schedule backups, as docs/backup.md describes.
`
}

function stepsAfterAdding({ hosts, from, waits }: Addition, replaces: string | undefined): string {
  const names = hosts.map(({ name }) => name)
  const plan =
    waits && replaces === undefined
      ? `\n     The settings make new hosts wait for a plan, so first: ${names.map(name => `carillon join ${name} && `).join('')}carillon commit`
      : ''
  return `
The settings and secrets are those of ${from}. Next:

  1. ${copyStep(hosts)}
  2. On each new host: install the folder for systemd, as docs/systemd.md describes, or run in it
     carillon host
  3. Wait until carillon hosts shows ${listed(names)} as up${replaces === undefined ? '' : ` instead of ${replaces}. The replacement begins after a minute`}.${plan}
  4. Update the servers of your applications and load balancers. ${join(hosts[0]!.folder, clientFile)} has the new list.
`
}

function copyStep(hosts: readonly HostFolder[]): string {
  const folders = hosts.map(({ folder, address }) => `\n     ${folder}  →  ${address}`).join('')
  return `Copy each folder to its host, and delete its ${credentialFiles.tlsKey} here. Keep the rest, to add hosts later:${folders}`
}
