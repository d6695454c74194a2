import { existsSync, readdirSync } from 'node:fs'
import { isIP } from 'node:net'
import { join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { isMap, parseDocument, type YAMLMap } from 'yaml'
import { listed } from '../../api/wording.ts'
import { hostPort } from '../../bus/nats/nats-tls.ts'
import { defaultZone } from '../../model/ring/teams.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { isPresent } from '../../ops/cluster/host-states.ts'
import { defaultConfigurationPath } from '../configuration/configuration-file.ts'
import { type HostSettings, hostSettingsSchema, settings } from '../configuration/configuration-schema.ts'
import { addressOfHost, isWildcard } from '../configuration/configuration-security.ts'
import { isAuthorityAmong, type IssuedCertificate, issueCertificates } from './certificates.ts'
import { bindOf, clientText, type HostFolder, startComment } from './cluster-set-up.ts'
import {
  clientFile,
  createFolders,
  credentialFiles,
  type Files,
  type Inheritance,
  inheritanceOf,
  ownSettings,
  readFolder,
  settingNamed,
  settingsIn,
  type StoredFolder
} from './host-folder.ts'
import { textOfFile } from './host-secrets.ts'
import {
  checkAddresses,
  deadHost,
  foundingNames,
  type KnownHost,
  type KnownHosts,
  newNames,
  newZones,
  plainAddress
} from './known-hosts.ts'

export interface AdditionOrder {
  /** A directory of `setUpCluster`, of this release or an earlier one. */
  readonly directory: string
  readonly addresses: readonly string[]
  /** In the order of `addresses`, like `zones`. */
  readonly names?: readonly string[] | undefined
  readonly zones?: readonly string[] | undefined
  /** Name of the dead host whose place the only new host takes. */
  readonly replaces?: string | undefined
  /** The folder whose settings and secrets are copied. By default, the folders in the directory, which have to agree. */
  readonly from?: string | undefined
  /** The folder with the authority's key; by default the one in the directory. It is only read. */
  readonly authority?: string | undefined
  readonly days: number
  /** Asks the running cluster for its hosts. @returns undefined if none answers */
  describe(access: ClusterAccess): Promise<ClusterShown | undefined>
  warn(text: string): void
}

export interface ClusterAccess {
  readonly servers: readonly string[]
  readonly cluster: string
  readonly token: string
  readonly tls: { readonly ca: string } & Partial<IssuedCertificate>
}

export interface Addition {
  readonly hosts: readonly (HostFolder & { readonly zone: string })[]
  /** The folder whose settings were copied. */
  readonly from: string
  /** Whether the new hosts wait for a plan. */
  readonly waits: boolean
}

/** The folder of an existing host, from which new ones are derived. */
type Template = StoredFolder & Inheritance

/** The limit of `join`, and of a client's servers. */
const addressesMax = hostSettingsSchema.properties.join.maxItems!

/**
 * Creates a folder for each further host of a cluster. It changes no existing file, and creates nothing if it fails.
 * @throws {Error} with a message for the user
 */
export async function addHosts(order: AdditionOrder): Promise<Addition> {
  const { directory, addresses, replaces, warn } = order
  const folders = foldersOf(order)
  const template = templateOf(folders, order)
  const { cluster, dc, natsPort, tlsClients, busServers } = template.settings
  const certificates = await certificatesFor(template, order)
  const recorded = recordedHosts(directory, folders, template.settings)
  const servers = distinct(recorded.map(host => host.nats))
  const tls = { ca: template.ca, ...(tlsClients === 'certificate' && certificates[0]) }
  // The operator's own NATS servers have logins of their own.
  const shown = busServers.length > 0 ? undefined : await order.describe({ servers, cluster, token: template.token, tls })
  const known = knownHosts(directory, folders, recorded, shown, template.settings)

  const dead = replaces === undefined ? undefined : deadHost(known, replaces)
  if (dead !== undefined) checkSuccession(dead, folders, template)
  checkAddresses(known, addresses, dead)
  const names = newNames(known, addresses, order.names)
  const inDatacenter = known.current.filter(host => (host.dc ?? dc) === dc)
  const zones = newZones(inDatacenter, order.zones, dead)
  const peers = inDatacenter.filter(host => dead === undefined || host.name !== dead.name)
  // The list is never empty, so the host cannot found a cluster.
  const seeds = busServers.length > 0 ? ['bus'] : distinct(peers.map(host => host.route))
  if (peers.length === 0)
    throw new Error('the cluster has no other host to join: rebuild it from a backup, as docs/recovery.md describes')
  const ownServers = addresses.map(address => `tls://${hostPort(address, natsPort)}`)
  const client = clientText(
    cluster,
    busServers.length > 0 ? busServers : distinct([...peers.map(host => host.nats), ...ownServers])
  )

  const hosts = addresses.map((address, at) => ({
    name: names[at]!,
    address,
    zone: zones?.[at] ?? defaultZone,
    folder: join(directory, names[at]!)
  }))
  const contents = hosts.map(({ name, address, zone, folder }, at): [string, Files] => {
    const text = derivedSettings(template, {
      name,
      bind: keepsBind(template.settings) ? template.settings.bind : bindOf(address),
      advertise: address,
      ...(zone !== defaultZone && { zone }),
      join: seeds,
      ...(replaces !== undefined && { replaces })
    })
    settingsIn(folder, text)
    const { cert, key } = certificates[at]!
    const own = { [credentialFiles.tlsCert]: cert, [credentialFiles.tlsKey]: key }
    return [folder, { ...template.files, ...own, [clientFile]: client, [defaultConfigurationPath]: text }]
  })
  await createFolders(new Map(contents))

  for (const zone of new Set(dead === undefined ? zones : []))
    if (shown !== undefined && !inDatacenter.some(host => host.zone === zone))
      warn(`no host is in the zone ${zone} yet: if the zone name is wrong, delete the new folders and run this command again`)
  if (template.otherPaths.length > 0)
    warn(
      `the settings refer to ${listed(template.otherPaths)}, which the new folders do not contain: provide the missing files on each machine`
    )
  return { hosts, from: template.path, waits: template.settings.newcomers === 'wait' }
}

function distinct(addresses: readonly string[]): string[] {
  return [...new Set(addresses)].slice(0, addressesMax)
}

/** The folders of hosts in the directory, after the one that the order names. */
function foldersOf({ directory, from }: AdditionOrder): StoredFolder[] {
  const isFolder = (path: string): boolean => existsSync(join(path, defaultConfigurationPath))
  const paths = existsSync(directory)
    ? readdirSync(directory)
        .sort()
        .map(name => join(directory, name))
        .filter(isFolder)
    : []
  if (isFolder(directory) || (paths.length === 0 && !existsSync(join(directory, clientFile))))
    throw new Error(
      `${directory} was not created by carillon init: specify the directory that contains ${clientFile} and admin.token`
    )
  return (from === undefined ? paths : [from, ...paths.filter(path => resolve(path) !== resolve(from))]).map(readFolder)
}

function templateOf(folders: readonly StoredFolder[], { directory, from }: AdditionOrder): Template {
  if (from !== undefined) return { ...folders[0]!, ...inheritanceOf(folders[0]!) }
  const templates: Template[] = []
  let problem = `${directory} contains no host folder`
  for (const folder of folders.filter(each => successorOf(each.settings.name, folders) === undefined)) {
    try {
      templates.push({ ...folder, ...inheritanceOf(folder) })
    } catch (error) {
      problem = (error as Error).message
    }
  }
  const [first, ...others] = templates
  if (first === undefined)
    throw new Error(
      `${problem}. The new host needs the settings and secrets of a running one: copy them to this machine, for example with scp -r root@HOST:/etc/carillon ${join(directory, 'NAME')}, or specify their folder with --from`
    )
  for (const other of others) {
    const differing = differences(first, other)
    if (differing.length > 0)
      throw new Error(`${first.path} and ${other.path} differ in ${listed(differing)}: choose the folder to copy with --from`)
  }
  return first
}

/** The settings and files in which a new host would differ, depending on its template. */
function differences(one: Template, other: Template): string[] {
  const differing = settings.filter(({ name, default: usual }) => {
    return !ownSettings.includes(name) && !isDeepStrictEqual(one.written.get(name) ?? usual, other.written.get(name) ?? usual)
  })
  const files = Object.keys({ ...one.files, ...other.files }).filter(name => one.files[name] !== other.files[name])
  return [...differing.map(({ key }) => key), ...files.map(name => `the file ${name}`)]
}

function successorOf(name: string | undefined, folders: readonly StoredFolder[]): StoredFolder | undefined {
  return folders.find(folder => folder.settings.replaces === name)
}

function checkSuccession({ name, dc }: KnownHost, folders: readonly StoredFolder[], template: Template): void {
  const successor = successorOf(name, folders)
  if (successor !== undefined)
    throw new Error(
      `${successor.path} is already set up to replace ${name}: start that host if it is not running yet, or delete its folder if you do not plan to start it`
    )
  if (dc !== undefined && dc !== template.settings.dc)
    throw new Error(
      `${name} belongs to datacenter ${dc}, but ${template.path} belongs to ${template.settings.dc}: use --from to choose the folder of a host in ${dc}`
    )
}

async function certificatesFor(template: Template, order: AdditionOrder): Promise<IssuedCertificate[]> {
  const { directory, authority = join(directory, 'authority'), addresses, days, warn } = order
  const missing = ['ca.pem', 'ca-key.pem'].map(name => join(authority, name)).find(path => !existsSync(path))
  if (missing !== undefined)
    throw new Error(
      `${missing} is missing, and is needed to sign certificates: use --authority to specify the folder that contains ca.pem and ca-key.pem`
    )
  if (!isAuthorityAmong(authority, template.ca))
    throw new Error(
      `the host configured in ${template.path} does not trust the certificate authority in ${authority}: specify the current authority with --authority, or an up-to-date host folder with --from`
    )
  return await issueCertificates(authority, { hosts: addresses, days, warn })
}

function addressOfUrl(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : ''
}

/** The addresses in a folder's list of servers. */
function serversIn(folder: string): { readonly address: string; readonly nats: string; readonly source: string }[] {
  const source = join(folder, clientFile)
  const list = existsSync(source) ? /^CARILLON_SERVERS=["']?([^\s"']*)/m.exec(textOfFile(source, 'DIR'))?.[1] : undefined
  return (list ?? '')
    .split(',')
    .map(nats => ({ address: addressOfUrl(nats), nats, source }))
    .filter(({ address }) => address !== '')
}

/** The hosts that have a folder, followed by those that only a list of servers mentions. */
function recordedHosts(
  directory: string,
  folders: readonly StoredFolder[],
  { routePort, busServers }: HostSettings
): KnownHost[] {
  const hosts: KnownHost[] = folders.map(({ path, settings: host }) => {
    const address = addressOfHost(host)
    const ports = { route: hostPort(address, host.routePort), nats: `tls://${hostPort(address, host.natsPort)}` }
    return { name: host.name, address, zone: host.zone, dc: host.dc, source: path, ...ports }
  })
  if (busServers.length > 0) return hosts
  const founders = serversIn(directory)
  const names = foundingNames(founders.map(({ address }) => address))
  for (const [at, server] of [...founders, ...folders.flatMap(({ path }) => serversIn(path))].entries()) {
    if (hosts.some(host => plainAddress(host.address) === plainAddress(server.address))) continue
    hosts.push({ name: names[at], route: hostPort(server.address, routePort), ...server })
  }
  return hosts
}

/** The cluster knows best. If it answers, the directory only adds the hosts that are prepared, and names that were used. */
function knownHosts(
  directory: string,
  folders: readonly StoredFolder[],
  recorded: readonly KnownHost[],
  shown: ClusterShown | undefined,
  { routePort }: HostSettings
): KnownHosts {
  const members = (shown?.hosts ?? [])
    .filter(host => isPresent(host) && host.successor === undefined)
    .map(({ name, state, zone, dc, http, nats, route }): KnownHost => {
      const address = addressOfUrl(http)
      return { name, state, zone, dc, address, nats, route: route ?? hostPort(address, routePort) }
    })
    .sort((a, b) => Number(b.state === 'up') - Number(a.state === 'up'))
  const pastNames = [
    ...(shown?.hosts ?? []).map(host => host.name),
    ...(shown?.removed ?? []),
    ...folders.map(folder => folder.settings.replaces)
  ]
  const others = recorded
    .filter(host => !members.some(({ name }) => name === host.name))
    .filter(host => shown === undefined || folders.some(({ path }) => path === host.source))
  const former = others.filter(host => host.name !== undefined && pastNames.includes(host.name))
  return {
    current: [...members, ...others.filter(host => !former.includes(host))],
    former,
    names: [
      ...pastNames,
      ...recorded.flatMap(host => host.name ?? []),
      ...foundingNames(serversIn(directory).map(({ address }) => address)),
      ...readdirSync(directory)
    ]
  }
}

/** Whether the operator has chosen to listen on all addresses, as behind NAT. */
function keepsBind(host: HostSettings): boolean {
  return isWildcard(host.bind) && (host.bind === '::' || isIP(host.advertise) !== 0)
}

/** The template's carillon.yaml with the new host's own settings. The operator's other settings and comments stay. */
function derivedSettings(template: Template, own: Partial<HostSettings>): string {
  const document = parseDocument(template.text.replaceAll(/^# *(?:join:|This host founds|Start the host in).*\n/gm, ''))
  const top = document.contents as YAMLMap
  top.flow = false
  removeOwnSettings(top, '')
  top.items.unshift(...Object.entries(own).map(([key, value]) => document.createPair(key, value, { flow: true })))
  for (const { name, key } of settings) {
    const file = (credentialFiles as Readonly<Record<string, string>>)[name]
    if (file !== undefined && (name !== 'clusterSecretFile' || file in template.files)) document.setIn(key.split('.'), file)
  }
  return `${startComment}\n${document.toString({ lineWidth: 0, flowCollectionPadding: false })}`
}

function removeOwnSettings(group: YAMLMap, prefix: string): void {
  group.items = group.items.filter(({ key, value }) => {
    const path = `${prefix}${String(key)}`
    if (!isMap(value)) return !ownSettings.includes(settingNamed(path)!)
    removeOwnSettings(value, `${path}.`)
    return value.items.length > 0
  })
}
