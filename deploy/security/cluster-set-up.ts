import { randomBytes } from 'node:crypto'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { hostPort } from '../../bus/nats/nats-tls.ts'
import { defaultConfigurationPath } from '../configuration/configuration-file.ts'
import { foundingFile } from '../disk/cluster-file.ts'
import { issueCertificates, makeCertificates } from './certificates.ts'
import { clientFile, createFolders, credentialFiles, type Files, settingsIn } from './host-folder.ts'
import { foundingNames } from './known-hosts.ts'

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
/** First line of each carillon.yaml. */
export const startComment = '# Start the host in this folder: carillon host'

/** Path of `foundingFile` in the first host's folder. */
export const foundingPath = `data/${foundingFile}`
const foundingNote = 'This file tells the host to create a new cluster when it first starts. The host then deletes the file.\n'

/** 256 bits. */
const secretBytes = 32

/**
 * Creates everything that the hosts of a new cluster need, in one folder per host: configuration, certificate and secrets. Git
 * and npm ignore the directory. If it fails, the directory is left empty or removed.
 * @throws {Error} with a message for the user
 */
export async function setUpCluster(order: ClusterOrder): Promise<ClusterSetUp> {
  const { directory } = order
  const present = await readdir(directory).catch(() => [])
  if (present.length > 0)
    throw new Error(
      `${directory} is not empty: choose another directory. To add a host to an existing cluster, use --add instead of --hosts`
    )
  const created = await mkdir(directory, { recursive: true, mode: 0o700 })
  // This fails if another process has begun to fill the directory, so whatever is in it afterwards is ours.
  await writeSecret(join(directory, '.gitignore'), '*\n')
  try {
    return await fillDirectory(order)
  } catch (error) {
    const own = created === undefined ? (await readdir(directory)).map(name => join(directory, name)) : [directory]
    for (const path of own) await rm(path, { recursive: true, force: true })
    throw error
  }
}

async function fillDirectory({ directory, cluster, hosts, zones, days, ports, opsPort }: ClusterOrder): Promise<ClusterSetUp> {
  const authority = join(directory, 'authority')
  await makeCertificates({ directory: authority, hosts: [], names: [], days })
  const certificates = await issueCertificates(authority, { hosts, days })
  const ca = await readFile(join(authority, 'ca.pem'), 'utf8')
  const [token, clusterSecret] = [secretText(), secretText()]
  const { nats, route } = { ...usualPorts, ...ports }
  const client = clientText(
    cluster,
    hosts.map(each => `tls://${hostPort(each, nats)}`)
  )
  await writeFile(join(directory, 'ca.pem'), ca)
  await writeSecret(join(directory, adminTokenFile), `${token}\n`)
  await writeFile(join(directory, clientFile), client)
  const names = foundingNames(hosts)
  const folders = hosts.map((address, index) => ({ address, name: names[index]!, folder: join(directory, names[index]!) }))
  const contents = folders.map(({ address, name, folder }, index): [string, Files] => {
    const others = hosts.filter(each => each !== address).map(each => hostPort(each, route))
    const text = settingsText({ cluster, name, address, zone: zones?.[index], ports, opsPort, others })
    settingsIn(folder, text)
    const files = {
      [credentialFiles.tlsCert]: certificates[index]!.cert,
      [credentialFiles.tlsKey]: certificates[index]!.key,
      [credentialFiles.tlsCa]: ca,
      [credentialFiles.tokenFile]: `${token}\n`,
      [credentialFiles.clusterSecretFile]: `${clusterSecret}\n`,
      [clientFile]: client,
      ...(index === 0 && others.length > 0 && { [foundingPath]: foundingNote }),
      [defaultConfigurationPath]: text
    }
    return [folder, files]
  })
  await createFolders(new Map(contents))
  return { token, hosts: folders, authority }
}

/** The content of `clientFile`. */
export function clientText(cluster: string, servers: readonly string[]): string {
  return `CARILLON_SERVERS=${servers.join()}\nCARILLON_CLUSTER=${cluster}\n`
}

/** A name may stand for an address that the machine itself does not have. */
export function bindOf(address: string): string {
  return isIP(address) === 0 ? '0.0.0.0' : address
}

function secretText(): string {
  return randomBytes(secretBytes).toString('base64url')
}

function writeSecret(path: string, text: string): Promise<void> {
  return writeFile(path, text, { mode: 0o600, flag: 'wx' })
}

interface HostSettingsText {
  readonly cluster: string
  readonly name: string
  readonly address: string
  readonly others: readonly string[]
  readonly zone: string | undefined
  readonly ports: Ports
  readonly opsPort: number
}

function settingsText({ cluster, name, address, zone, ports, opsPort, others }: HostSettingsText): string {
  const { http, ...otherPorts } = ports
  const joins = `join: [${others.map(each => JSON.stringify(each)).join(', ')}]`
  const place = [
    ...(zone === undefined ? [] : [`zone: ${JSON.stringify(zone)}\n`]),
    ...Object.entries(otherPorts).map(([door, port]) => `${door}: { port: ${port} }\n`)
  ]
  return `${startComment}
${stringify({ name, cluster })}bind: ${JSON.stringify(bindOf(address))}
advertise: ${JSON.stringify(address)}
${place.join('')}${others.length === 0 ? '' : `${joins}\nfoundingHosts: ${others.length + 1}\n`}data: data
http:
  port: ${http ?? usualPorts.http}
  # Port for probes, metrics and the console. It stays responsive when applications overload the port above.
  opsPort: ${opsPort}
  # A stopping host fails its readiness probes for this long, so that load balancers can stop sending it requests.
  drainMs: 7000
# A host that is down for 30 minutes is replaced by a spare, or its partitions are copied to the other hosts.
healAfterMs: 1800000
# Deleted and expired data is not erased while a host is down. If that would fill the disks, a cluster of three hosts
# continues with two. Writes with w=1 that only the failed host holds are then lost, and until a third host has joined,
# recovering from another failure requires an operator.
healToTwo: true
tokenFile: token
clusterSecretFile: cluster-secret
tls:
  ca: ca.pem
  cert: host.pem
  key: host-key.pem
`
}
