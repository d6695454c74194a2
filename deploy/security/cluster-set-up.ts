import { randomBytes } from 'node:crypto'
import { copyFile, mkdir, readdir, rename, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { isToken } from '../../bus/bus.ts'
import { hostPort } from '../../bus/nats/nats-tls.ts'
import { makeCertificates } from './certificates.ts'

/** The ports that a new cluster can be given, each for the setting `NAME.port`, with what a host uses beyond loopback otherwise. */
export const usualPorts = Object.freeze({ http: 7070, nats: 7420, links: 7520, route: 7620, monitor: 7820 })
export type Ports = Readonly<Partial<Record<keyof typeof usualPorts, number>>>

export interface ClusterOrder {
  /** The directory must be empty or not exist yet. It is created with access for this user only. */
  readonly directory: string
  readonly cluster: string
  /** Addresses at which the hosts are reached. */
  readonly hosts: readonly string[]
  /** The zone of each host, in the same order. */
  readonly zones?: readonly string[] | undefined
  readonly days: number
  /** The same for all hosts. */
  readonly ports: Ports
  /** The setting `http.opsPort`. */
  readonly opsPort: number
}

export interface HostFolder {
  readonly name: string
  readonly address: string
  readonly folder: string
}

export interface ClusterSetUp {
  /** The admin's token. */
  readonly token: string
  readonly hosts: readonly HostFolder[]
  /** Directory that holds the certificate authority's key. */
  readonly authority: string
}

/** Private file in the directory that holds the admin's token. */
export const adminTokenFile = 'admin.token'
/** Variables that lead commands to the cluster, for a shell or a systemd unit. The directory and each host's folder have it. */
export const clientFile = 'client.env'

/** 256 bits. */
const secretBytes = 32

/**
 * Creates everything that the hosts of a new cluster need, in one folder per host: configuration, certificate and secrets. Git
 * and npm ignore the directory.
 * @throws {Error} with a message for the user
 */
export async function setUpCluster({
  directory,
  cluster,
  hosts,
  zones,
  days,
  ports,
  opsPort
}: ClusterOrder): Promise<ClusterSetUp> {
  const present = await readdir(directory).catch(() => [])
  if (present.length > 0)
    throw new Error(
      `${directory} is not empty: choose another directory. For another host of the same cluster, run carillon certificates ${join(directory, 'authority')}`
    )
  await mkdir(directory, { recursive: true, mode: 0o700 })
  await writeSecret(join(directory, '.gitignore'), '*\n')
  const authority = join(directory, 'authority')
  await makeCertificates({ directory: authority, hosts, names: [], days })
  await copyFile(join(authority, 'ca.pem'), join(directory, 'ca.pem'))
  const [token, clusterSecret] = [secretText(), secretText()]
  const { nats, route } = { ...usualPorts, ...ports }
  const client = `CARILLON_SERVERS=${hosts.map(each => `tls://${hostPort(each, nats)}`).join()}\nCARILLON_CLUSTER=${cluster}\n`
  await writeSecret(join(directory, adminTokenFile), `${token}\n`)
  await writeFile(join(directory, clientFile), client)
  const names = namesOf(hosts)
  const folders = hosts.map((address, index) => ({ address, name: names[index]!, folder: join(directory, names[index]!) }))
  for (const [index, { address, name, folder }] of folders.entries()) {
    await mkdir(folder, { mode: 0o700 })
    const made = join(authority, address.replaceAll(':', '_'))
    await rename(`${made}.pem`, join(folder, 'host.pem'))
    await rename(`${made}-key.pem`, join(folder, 'host-key.pem'))
    await copyFile(join(authority, 'ca.pem'), join(folder, 'ca.pem'))
    await writeSecret(join(folder, 'token'), `${token}\n`)
    await writeSecret(join(folder, 'cluster-secret'), `${clusterSecret}\n`)
    await writeFile(join(folder, clientFile), client)
    const others = hosts.filter(each => each !== address).map(each => hostPort(each, route))
    await writeSecret(
      join(folder, 'carillon.yaml'),
      settingsText({
        cluster,
        name,
        address,
        zone: zones?.[index],
        ports,
        opsPort,
        others,
        isFirst: index === 0
      })
    )
  }
  return { token, hosts: folders, authority }
}

function secretText(): string {
  return randomBytes(secretBytes).toString('base64url')
}

function writeSecret(path: string, text: string): Promise<void> {
  return writeFile(path, text, { mode: 0o600, flag: 'wx' })
}

/** Names each host after the first label of its address. If any label is invalid, reserved or repeated, numbers them instead. */
function namesOf(hosts: readonly string[]): readonly string[] {
  const labels = hosts.map(host => (isIP(host) === 0 ? host.split('.', 1)[0]! : ''))
  const areUsable = new Set(labels).size === hosts.length && labels.every(label => isToken(label) && !reservedNames.has(label))
  return areUsable ? labels : hosts.map((_, index) => `host-${index + 1}`)
}

/** Names that a host may not have, or that another folder uses. */
const reservedNames: ReadonlySet<string> = new Set(['client', 'all', 'authority', 'localhost'])

interface HostSettingsText {
  readonly cluster: string
  readonly name: string
  readonly address: string
  readonly others: readonly string[]
  readonly isFirst: boolean
  readonly zone: string | undefined
  readonly ports: Ports
  readonly opsPort: number
}

function settingsText({ cluster, name, address, zone, ports, opsPort, others, isFirst }: HostSettingsText): string {
  const { http, ...otherPorts } = ports
  const list = `join: [${others.map(each => JSON.stringify(each)).join(', ')}]`
  const joins = isFirst ? `# This host founds the cluster. Remove the # below once all hosts run.\n# ${list}` : list
  const place = [
    ...(zone === undefined ? [] : [`zone: ${JSON.stringify(zone)}\n`]),
    ...Object.entries(otherPorts).map(([door, port]) => `${door}: { port: ${port} }\n`)
  ]
  return `# Start the host in this folder: carillon host
name: ${name}
cluster: ${cluster}
bind: ${JSON.stringify(isIP(address) === 0 ? '0.0.0.0' : address)}
advertise: ${JSON.stringify(address)}
${place.join('')}${others.length === 0 ? '' : `${joins}\nfoundingHosts: ${others.length + 1}\n`}data: data
http:
  port: ${http ?? usualPorts.http}
  # For probes, metrics and the console. It still answers when applications overload the port above.
  opsPort: ${opsPort}
  # A stopping host fails its readiness probes for this long, so that a load balancer can turn away first.
  drainMs: 7000
# A host that is down for 30 minutes is replaced, or its partitions are copied to the others.
healAfterMs: 1800000
# Nothing is erased while a host is down. If that would fill the disks, three hosts go on as two. The price: writes with w=1
# that only the absent host has are lost, and until a third host has joined, another failure needs an operator.
healToTwo: true
tokenFile: token
clusterSecretFile: cluster-secret
tls:
  ca: ca.pem
  cert: host.pem
  key: host-key.pem
`
}
