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
  links: ['first port for direct connections; each data thread uses one port', 1, 65_471],
  route: ['port for NATS routes between hosts', 1, 65_535],
  monitor: ['monitoring port, on loopback; use 0 for any free port if hosts share a machine', 0, 65_535]
}
const foundingOptions = ['--hosts', '--cluster', '--ops-port', ...doors.map(door => `--${door}-port`)]
const addingOptions = ['--names', '--replaces', '--from', '--authority']
/** How long --add waits for the cluster, before it relies on the files alone. */
const answerMsMax = 5_000

export const notes = `
The admin token is written to DIR/${adminTokenFile}, and also to standard output unless that is a terminal. The next steps are
printed to standard error. The directory contains a .gitignore file, so git and npm ignore it.

--add copies the settings and secrets from an existing host’s folder in DIR, and prints the paths of the new folders. It asks the
running cluster which names and addresses are in use. Existing files are never changed.

--json prints {token, hosts: [{address, name, folder}], authority}; with --add, {hosts: [{address, name, zone, folder}], from}.`

/** `init [DIR]`: creates authority, certificates, secrets and settings for a new cluster, or for further hosts of one. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('[DIR]', 'directory for the cluster’s files; without --add, it must be empty or not exist yet', directoryDefault)
    .description(
      'Create the files needed to run a new cluster on several machines: a private certificate authority, and a folder for each host with its certificate, secrets and configuration. With --add, prepare additional hosts for that cluster. Requires openssl.'
    )
    .option('--hosts <NAMES>', 'comma-separated addresses of the hosts of a new cluster', addressesOf)
    .option('--add <NAMES>', 'comma-separated addresses of hosts to add to the cluster in DIR', addressesOf)
    .option(
      '--zones <NAMES>',
      'zone of each host, such as its rack, in the same order as the addresses; replicas are spread over zones',
      zonesOf
    )
    .option('--replaces <NAME>', 'with --add: the dead host to replace; the new host takes over its place and zone')
    .option(
      '--names <NAMES>',
      'with --add: name of each host, in the same order as the addresses (default: unused names)',
      text => text.split(',').map(name => name.trim())
    )
    .option(
      '--from <FOLDER>',
      'with --add: host folder to copy the settings from, such as a copy of a host’s /etc/carillon (default: a folder in DIR)'
    )
    .option('--authority <FOLDER>', 'with --add: folder that contains ca.pem and ca-key.pem (default: DIR/authority)')
    .option('--cluster <NAME>', 'name of the cluster', clusterOf, 'carillon')
  for (const door of doors) {
    const [about, min, max] = portOptions[door]
    command.addOption(wholeOption(`--${door}-port <PORT>`, `${about} (default: ${usualPorts[door]})`, min, max))
  }
  const aboutOps = `port for probes, metrics and the console; 0 disables it (default: the HTTP port + ${opsPortOffset})`
  command
    .addOption(wholeOption('--ops-port <PORT>', aboutOps, 0, 65_535))
    .addOption(wholeOption('--days <N>', 'days until the certificates expire', 1, 3_650).default(365))
    .option('--json', 'print the output as JSON')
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
        `the cluster refuses the credentials that the new host would get (${fault.detail}): copy the folder of a running host to this machine, and specify it with --from`,
        { cause: error }
      )
    warn(`the cluster did not answer, so only the files were checked for names and addresses in use: ${(error as Error).message}`)
    return undefined
  }
}

/** @throws {UsageError} an address is unusable or repeated, or a list does not have one entry for each host */
function checkHosts(addresses: readonly string[], { zones, names }: Flags): void {
  const pattern = addresses.find(address => address.startsWith('*'))
  if (pattern !== undefined) throw new UsageError(`${pattern} is a wildcard: give the address of each host`)
  const withPort = addresses.find(address => address.includes(':') && isIP(address) === 0)
  if (withPort !== undefined) throw new UsageError(`${withPort} is not an address: give a name or an IP address, without a port`)
  const repeated = addresses.find((address, at) => addresses.map(plainAddress).indexOf(plainAddress(address)) < at)
  if (repeated !== undefined) throw new UsageError(`${repeated} is given twice: each host needs an address of its own`)
  const hosts = counted(addresses.length, 'host')
  if (zones !== undefined && zones.length !== addresses.length)
    throw new UsageError(
      `--zones names ${counted(zones.length, 'zone')} for ${hosts}: give one for each host; several hosts may have the same zone`
    )
  if (names !== undefined && names.length !== addresses.length)
    throw new UsageError(`--names has ${counted(names.length, 'name')} for ${hosts}: give one for each host`)
}

function zonesOf(text: string): readonly string[] {
  const zones = text.split(',').map(zone => zone.trim())
  if (zones.every(zone => /^[\w.-]{1,64}$/.test(zone))) return zones
  throw new InvalidArgumentError('Expected names of 1 to 64 characters from A-Z a-z 0-9 _ . -, separated by commas.')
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
        `--ops-port ${given} is within the range of ${limits.dataThreadsMax} ports that starts at --links-port: change one of them`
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
      ? `\n     ${hosts[0]!.name} creates the cluster because it has the file ${foundingPath}.\n     If you give it a different data directory, move that file there.`
      : ''
  return `
The admin token is in ${join(directory, adminTokenFile)}. Next steps:

  1. ${copyStep(hosts)}
  2. Start the hosts, beginning with the first. Install each folder for systemd (see docs/systemd.md), or run this in it:
     carillon host${founder}
  3. Move ${authority} to a safe place. Anyone who has its key can issue host certificates.
  4. On this machine, check the cluster:
     export $(cat ${inShell(clientFile)})
     export CARILLON_TLS_CA=${inShell('ca.pem')}
     export CARILLON_TOKEN_FILE=${inShell(adminTokenFile)}
     carillon status
  5. Give each application its own user instead of the admin token:
     carillon user add NAME --role writer --grant BUCKET --out NAME.token
  6. Schedule backups, as docs/backup.md describes.
`
}

function stepsAfterAdding({ hosts, from, waits }: Addition, replaces: string | undefined): string {
  const names = hosts.map(({ name }) => name)
  const plan =
    waits && replaces === undefined
      ? `\n     With these settings, new hosts wait for a plan, so first run: ${names.map(name => `carillon join ${name} && `).join('')}carillon commit`
      : ''
  return `
The settings and secrets were copied from ${from}. Next steps:

  1. ${copyStep(hosts)}
  2. Start each new host. Install its folder for systemd (see docs/systemd.md), or run this in it:
     carillon host
  3. Wait until carillon hosts shows ${listed(names)} as up${replaces === undefined ? '' : ` instead of ${replaces}. The replacement begins after a minute`}.${plan}
  4. Update the server lists in your applications and load balancers. ${join(hosts[0]!.folder, clientFile)} has the new list.
`
}

function copyStep(hosts: readonly HostFolder[]): string {
  const folders = hosts.map(({ folder, address }) => `\n     ${folder}  →  ${address}`).join('')
  return `Copy each folder to its host, then delete its ${credentialFiles.tlsKey} from this machine. Keep the other files for adding hosts later:${folders}`
}
