import { join, resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { limits } from '../../model/limits.ts'
import { counted } from '../../api/wording.ts'
import {
  adminTokenFile,
  clientFile,
  type ClusterSetUp,
  type Ports,
  setUpCluster,
  usualPorts
} from '../../deploy/security/cluster-set-up.ts'
import { clusterOf, wholeOption, addressesOf } from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'

type Door = keyof Ports

interface Flags extends Readonly<Partial<Record<`${Door}Port`, number>>> {
  readonly hosts: readonly string[]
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

export const notes = `
The admin’s token goes to DIR/${adminTokenFile}, and to standard output unless that is a terminal. The next steps go to standard
error. git and npm leave the directory out.

--json prints {token, hosts: [{address, name, folder}], authority}.`

/** `init [DIR]`: creates authority, certificates, secrets and settings for a new cluster. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('[DIR]', 'output directory; it must not exist, or be empty', directoryDefault)
    .description(
      'Create what the hosts of a new cluster need to run beyond this machine: a private authority, certificates, secrets and a configuration for each host. Needs openssl.'
    )
    .requiredOption('--hosts <NAMES>', 'addresses at which the hosts are reached, separated by commas', addressesOf)
    .option('--zones <NAMES>', 'zone of each host, such as its rack, in the same order; replicas are spread over zones', zonesOf)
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
    .action(async (directory: string, flags: Flags) => {
      const { hosts, zones, cluster, days, json } = flags
      if (zones !== undefined && zones.length !== hosts.length)
        throw new UsageError(
          `--zones names ${counted(zones.length, 'zone')} for ${counted(hosts.length, 'host')}: name one for each host; they may repeat`
        )
      const ports = portsOf(flags)
      const opsPort = opsPortOf(ports, flags.opsPort)
      const made = await setUpCluster({ directory, cluster, hosts, zones, days, ports, opsPort }).catch((error: Error) => {
        throw new CommandFailure(error.message)
      })
      if (json === true) return terminal.output.write(`${JSON.stringify(made)}\n`)
      if (terminal.output.columns === 0) await terminal.output.write(`${made.token}\n`)
      await terminal.errors.write(nextSteps(directory, made))
    })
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
  const folders = hosts.map(({ folder, address }) => `     ${folder}  →  ${address}`).join('\n')
  const inShell = (name: string): string => `'${resolve(directory, name).replaceAll("'", "'\\''")}'`
  const founder =
    hosts.length > 1 ? `\n     When all run, remove the # before join in the carillon.yaml of ${hosts[0]!.name}.` : ''
  return `
The admin's token is in ${join(directory, adminTokenFile)}. Next:

  1. Copy each folder to its host, and delete it here:
${folders}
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
