import type { Static, TSchema } from '@sinclair/typebox'
import { bucketDefaults, type BucketProperties, bucketSchema } from '../../model/bucket-properties.ts'
import type { KeptSettings } from '../../model/kept-settings.ts'
import { limits } from '../../model/limits.ts'
import { autoscaleSettings } from './configuration-autoscale.ts'
import { busSettings } from './configuration-bus.ts'
import { httpDoorSettings } from './configuration-http.ts'
import { clientLimits } from './configuration-limits.ts'
import { logSettings } from './configuration-log.ts'
import { storageSettings } from './configuration-storage.ts'
import { traceSettings } from './configuration-traces.ts'
import { applies, type Declarations, type Declared, refused, type SettingChange, stays } from './setting-change.ts'
import { filePath, Type } from './setting-types.ts'
import { defaultZone, type Placement, placements } from '../../model/ring/teams.ts'

/**
 * Every setting of a host, defined once: type, bounds, default, description, and what a change means for a host with data.
 * File keys, environment names, flags, validation, `config print` and docs/configuration.md are derived from it.
 *
 * A property's name is the field of `HostSettings`. `key` is its spelling in the file if it belongs to a group (`http.port`).
 */
export const hostSettingsSchema = Type.Object(
  {
    name: Type.String({
      pattern: '^(?!(client|all)$)[A-Za-z0-9_-]{1,64}$',
      allowed: '1 to 64 of A-Z a-z 0-9 _ -, except "client" and "all"',
      defaultText: "the machine's hostname",
      onChange: refused('To rename a host, [replace it](growing.md#replace-a-host) by a new one.'),
      description:
        'Name of the host, unique in its cluster. It is part of bus subjects and of the default data directory. A directory of `openStore` keeps its name.'
    }),
    cluster: Type.String({
      default: 'carillon',
      pattern: '^[A-Za-z0-9_-]{1,64}$',
      allowed: '1 to 64 of A-Z a-z 0-9 _ -',
      onChange: refused('To rename a cluster, restore a backup into a new one.'),
      description: 'Name of the cluster, and the first token of every NATS subject. Hosts of another cluster are refused.'
    }),
    data: Type.String({
      minLength: 1,
      maxLength: 4096,
      allowed: 'a directory’s path',
      defaultText: './data/<name>',
      onChange: applies(
        'Move the directory while the host is stopped. With an empty one, it starts as a host that has lost its disk.'
      ),
      description: 'Data directory of the host, created if missing. A relative path starts at the working directory.'
    }),
    bind: Type.String({
      default: '127.0.0.1',
      pattern: '^[0-9A-Za-z.:-]{1,253}$',
      allowed: 'an IP address or a host name',
      onChange: applies(),
      description:
        'Address on which every port except the monitor’s listens. An address beyond loopback needs TLS and credentials: see “Beyond loopback”.'
    }),
    advertise: Type.String({
      default: '',
      pattern: '^(?!(0\\.0\\.0\\.0|::)$)[0-9A-Za-z.:-]{0,253}$',
      allowed: 'an IP address or a host name at which others reach this host',
      onChange: applies(),
      description:
        'Address given to other hosts and clients, for which this host’s certificate is issued. Empty: `bind`. Required if `bind` is 0.0.0.0 or ::.'
    }),
    httpPort: Type.Integer({ key: 'http.port', default: 7070, onChange: applies(), ...port('HTTP interface: API and metrics.') }),
    ...httpDoorSettings,
    natsPort: Type.Integer({
      key: 'nats.port',
      default: 7420,
      onChange: applies(),
      ...port('NATS interface: clients in any language.')
    }),
    routePort: Type.Integer({
      key: 'route.port',
      default: 7620,
      onChange: applies(),
      ...port('NATS routes between the hosts of the cluster. `join` lists this port of other hosts.')
    }),
    monitorPort: Type.Integer({
      key: 'monitor.port',
      default: 7820,
      onChange: applies(),
      ...port('Monitoring of the nats-server, always on loopback. It requires the token, if there is one.')
    }),
    linksPort: Type.Integer({
      key: 'links.port',
      default: 0,
      minimum: 0,
      maximum: 65_535 - 64,
      allowed: 'a port from 1 to 65471, or 0',
      onChange: applies(),
      description:
        'First port of the data threads, for other hosts’ threads, TypeScript clients and NATS clients. Data thread 0 listens on it, thread 1 on the next port, and so on. If one of them is taken, the host does not start. 0: any free ports if `bind` is on loopback, otherwise 7520 and up. If they cannot be reached, requests go through the NATS ports.'
    }),
    gatewayPort: Type.Integer({
      key: 'gateway.port',
      default: 0,
      minimum: 0,
      maximum: 65_535,
      allowed: 'a port from 1 to 65535, or 0 for none',
      onChange: applies('To add or remove the gateway, restart all hosts of the datacenter at once.'),
      description:
        'NATS gateway to hosts of other datacenters, which list it in `gateway.join`. 0: no gateway, or any free port if `gateway.join` is set. Set it on all hosts of a datacenter or on none.'
    }),
    natsServer: Type.String({
      key: 'nats.server',
      default: '',
      maxLength: 4096,
      allowed: 'the path of a nats-server program',
      onChange: applies(),
      description:
        'The nats-server program to run. If empty, the host searches PATH, /usr/sbin, /usr/local/sbin, /usr/local/bin and /opt/homebrew/bin. It then searches the folders that `carillon setup` installs into: ~/.local/share/carillon/bin (or carillon/bin in `XDG_DATA_HOME`), /usr/local/share/carillon/bin, and .setup/bin in a checkout. It uses the first program that is recent enough, and prefers one without known security flaws.'
    }),
    ...busSettings,
    join: Type.Array(
      Type.String({ pattern: '^(bus|(\\[[0-9A-Fa-f:.]+\\]|[0-9A-Za-z._-]+):[0-9]{1,5})$', allowed: 'HOST:ROUTEPORT' }),
      {
        default: [],
        maxItems: 64,
        allowed: 'a list of at most 64 of HOST:ROUTEPORT, or [bus] if `bus.servers` is set',
        onChange: applies('A member stays in its cluster. A lone host that is told to join another cluster ends with an error.'),
        description:
          'Hosts of the cluster to join, by address and route port. One that is up is enough. With `bus.servers`, give the word `bus` instead: the host joins the cluster that it finds there. Empty: this host starts a new cluster.'
      }
    ),
    gatewayJoin: Type.Array(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]{1,64}@(\\[[0-9A-Fa-f:.]+\\]|[0-9A-Za-z._-]+):[0-9]{1,5}$',
        allowed: 'DC@HOST:GATEWAYPORT'
      }),
      {
        key: 'gateway.join',
        default: [],
        maxItems: 64,
        allowed: 'a list of at most 64 of DC@HOST:GATEWAYPORT',
        onChange: applies('A lone host that is told to join another cluster ends with an error.'),
        description:
          'Hosts of other datacenters of the cluster, by datacenter, address and gateway port. If it is set and `join` is not, this host is the first of its datacenter: it creates the datacenter’s ring and fetches all data.'
      }
    ),
    newcomers: Type.Unsafe<'join' | 'wait'>({
      type: 'string',
      enum: ['join', 'wait'],
      default: 'join',
      onChange: applies(),
      description:
        'What a new host does: join the ring at once, or wait until a plan that includes it is committed (`carillon join`, `carillon replace`). A new host waits if its own setting or that of any host in the cluster is `wait`, and if its zone looks like a mistake. A host that lost its disk takes its own place again in either case.'
    }),
    replaces: Type.String({
      default: '',
      pattern: '^[A-Za-z0-9_-]{0,64}$',
      allowed: 'the name of a host',
      onChange: applies('It has no effect on a host that has joined the ring, so it can stay in the settings.'),
      description:
        'The dead host whose place this new host takes. The replacement begins once that host has been down for a minute since this one started, and never if that host is seen running. Empty: this host joins as an additional host. See [Replace a host](recovery.md#replace-a-host).'
    }),
    healAfterMs: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.healAfterMsMax,
      onChange: applies(),
      description:
        'A host that has been down for this many milliseconds is replaced by a newcomer, or its partitions are copied to the other hosts; 0: never. A lower value restores all replicas sooner, but moves data after a mere reboot. If hosts differ, the highest value applies, and 0 on any host turns healing off.'
    }),
    healToTwo: Type.Boolean({
      default: false,
      allowed: 'true or false',
      onChange: applies(),
      description:
        'Whether a cluster of three continues with two hosts, if one has been down for `healAfterMs` and waiting for it would fill the disks. Both other hosts need the setting. The price: writes with `w=1` that only the absent host has are lost, and until a third host has joined, another failure needs an operator. See [Three hosts](healing.md#three-hosts).'
    }),
    dc: Type.String({
      default: 'dc1',
      onChange: refused('Let the host leave, and join the other datacenter with an empty directory.'),
      ...placeName('Datacenter of the host.')
    }),
    zone: Type.String({
      default: defaultZone,
      onChange: stays(
        'It also stays if the host has lost its disk. There are two exceptions: the only host of a datacenter, and a new host that is waiting because of its zone, adopt any new zone other than the default. Any other spare adopts the new zone if you empty its directory. See [Give a cluster zones](zones.md#give-a-cluster-zones).'
      ),
      ...placeName('Zone of the host, such as a rack or an availability zone. Replicas of a key are spread over zones.')
    }),
    weight: Type.Number({
      default: 1,
      minimum: limits.weightMin,
      maximum: limits.weightMax,
      onChange: stays('It also stays if the host has lost its disk. Change it with `carillon weight`.'),
      description:
        'Share of the ring that the host takes when it joins, relative to the other hosts’ weights. Change it later with `carillon weight`.'
    }),
    threads: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.dataThreadsMax,
      onChange: applies('Records stay where they are, and the [lists of changes](changes.md) are divided among the new threads.'),
      description:
        'Data threads, which read and write keys. Each serves some of the partitions. 0: one less than the number of cores, or as many as fit in memory.'
    }),
    partitions: Type.Integer({
      default: 256,
      minimum: limits.partitionsMin,
      maximum: limits.partitionsMax,
      allowed: `a power of two from ${limits.partitionsMin} to ${limits.partitionsMax}`,
      onChange: stays('For another number, restore a backup into a new cluster.'),
      description: 'Equal parts of the ring. Set when a cluster is created, the same on every host, and never changed.'
    }),
    replicas: Type.Integer({
      default: bucketDefaults.n,
      minimum: 1,
      maximum: limits.replicasMax,
      onChange: stays(
        'Repair and consistent buckets use the stored value. A host with a higher one also writes extra copies, and counts them in its quorums. [Change the n of a bucket](growing.md#change-the-n-of-a-bucket) instead.'
      ),
      description:
        'N: hosts that hold each key, unless the bucket sets it. It is fixed when the cluster is founded. A cluster with fewer hosts keeps one replica on each.'
    }),
    placement: Type.Unsafe<Placement, SettingChange<'stays'>>({
      type: 'string',
      enum: [...placements],
      default: 'teams',
      onChange: stays('For another placement, restore a backup into a new cluster. See [Teams](zones.md#teams).'),
      description:
        'Which hosts share partitions. `teams`: groups of N hosts, so requests cost less CPU, and fewer combinations of failed hosts cause an outage or data loss. `spread`: nearly all, so all hosts share the load of a dead one. It is fixed when the cluster is founded.'
    }),
    foundingHosts: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.hostsMax,
      onChange: applies('It matters only while the founder is alone and still waits for others.'),
      description:
        'Number of hosts, in each datacenter, that a new cluster starts with. Until the ring has had that many, reads and writes need the quorum of the full cluster, so that no write is acknowledged with a single copy. A request can ask for fewer replicas. Only the host that creates the cluster reads this setting. 0 or 1: the first host serves alone.'
    }),
    readQuorum: Type.Integer({
      default: bucketDefaults.r,
      minimum: 0,
      maximum: limits.replicasMax,
      allowed: 'a whole number from 1 to `replicas`, or 0 for a quorum',
      onChange: applies(
        'Before you lower it, run `carillon repair --wait`: earlier writes may have reached only their own quorum.'
      ),
      description:
        'R: replicas that a read waits for, unless the bucket or the request sets it. 0: a quorum, N / 2 rounded down, plus 1.'
    }),
    writeQuorum: Type.Integer({
      default: bucketDefaults.w,
      minimum: 0,
      maximum: limits.replicasMax,
      allowed: 'a whole number from 1 to `replicas`, or 0 for a quorum',
      onChange: applies(),
      description:
        'W: replicas that a write waits for, unless the bucket or the request sets it. 0: a quorum, N / 2 rounded down, plus 1.'
    }),
    durability: Type.Unsafe<BucketProperties['durability']>({
      type: 'string',
      enum: [...bucketSchema.durability.type.values],
      default: bucketDefaults.durability,
      onChange: applies(),
      description:
        'What a replica does before it acknowledges a write, unless the bucket or the request sets it. A `flushed` write survives power loss; a `committed` one survives a crash of the process.'
    }),
    resolver: Type.Unsafe<BucketProperties['resolver']>({
      type: 'string',
      enum: [...bucketSchema.resolver.type.values],
      default: bucketDefaults.resolver,
      onChange: applies(
        'With `last-write-wins`, the host also drops siblings that are stored already, as their keys are read, written or moved. Give all hosts the same value.'
      ),
      description:
        'How concurrent versions are resolved, unless the bucket sets it. `siblings` keeps them until a client merges them; `last-write-wins` keeps the newest and drops the others.'
    }),
    pairBytesMax: Type.Integer({
      default: limits.pairBytesDefault,
      minimum: 1,
      maximum: limits.pairBytesCeiling,
      onChange: applies('Larger pairs that are stored can still be read and deleted, but not written again at that size.'),
      description: 'Largest size of key and value together, in bytes. Larger pairs are refused.'
    }),
    hotCacheBytes: Type.Integer({
      default: limits.hotCacheBytesDefault,
      minimum: 0,
      maximum: limits.hotCacheBytesMax,
      onChange: applies(),
      description: 'Memory of each data thread for records that are read often. 0: no cache.'
    }),
    keyIndexBytes: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.keyIndexBytesMax,
      onChange: applies(),
      description:
        'Memory of each data thread for the keys of buckets that are listed often. Short listings of a bucket whose keys do not fit are slower. 0: the threads share 1/32 of the usable memory, and each gets from 16 to 512 MiB.'
    }),
    ...storageSettings,
    storageKeys: Type.String({
      key: 'storage.keys',
      default: '',
      maxLength: 1024,
      pattern: '^[A-Za-z0-9+/=,\\s]*$',
      allowed: 'keys of 32 bytes in base64, separated by commas',
      secret: true,
      onChange: applies(
        'If stored records need a key that is missing, the host does not start. The same holds for keys from a file or a command.'
      ),
      description:
        'Keys under which the host encrypts records on disk. The first one encrypts; further ones only decrypt what was written before. Empty: records are not encrypted. `openssl rand -base64 32` makes one.'
    }),
    storageKeysFile: filePath(
      applies(),
      'File that holds the keys, instead of `storage.keys`. The host notices changes within ten seconds.',
      'storage.keysFile'
    ),
    storageKeysCommand: Type.String({
      key: 'storage.keysCommand',
      default: '',
      maxLength: 4096,
      allowed: 'a command for sh',
      onChange: applies(),
      description:
        'Command that prints the keys, instead of `storage.keys`, for example one that asks a key management service. It runs at each start, and on SIGHUP.'
    }),
    repairBytesPerSecond: Type.Integer({
      key: 'repair.bytesPerSecond',
      default: 16 * 1024 * 1024,
      minimum: 128 * 1024,
      maximum: 1024 * 1024 * 1024,
      onChange: applies(),
      description:
        'Maximum bytes per second that a repair exchange between two hosts may transfer. Hosts use less while requests are slow.'
    }),
    requestTimeoutMs: Type.Integer({
      default: limits.requestTimeoutMsDefault,
      minimum: 1,
      maximum: limits.requestTimeoutMsMax,
      onChange: applies(),
      description: 'Timeout of a request in milliseconds, unless the request sets it.'
    }),
    ...clientLimits,
    token: Type.String({
      default: '',
      pattern: '^([\\x21-\\x7e]{8,512})?$',
      allowed: '8 to 512 printable ASCII characters without spaces',
      secret: true,
      onChange: applies(),
      description: 'Token that every client has to send. Empty: no credentials, on loopback only. `carillon token` generates one.'
    }),
    tokenFile: filePath(applies(), 'File that holds the token, instead of `token`.'),
    clusterSecret: Type.String({
      default: '',
      pattern: '^([\\x21-\\x7e]{16,512})?$',
      allowed: '16 to 512 printable ASCII characters without spaces',
      secret: true,
      onChange: applies(
        'Hosts with different secrets do not reach each other: see [security.md](security.md) for how to replace it.'
      ),
      description:
        'Secret that hosts send to each other in addition to their certificates. Set the same one on every host, and keep it from applications. Empty: no secret, on loopback only.'
    }),
    clusterSecretFile: filePath(
      applies(),
      'File that holds the secret, instead of `clusterSecret`. While you rotate the secret, keep the old one on a second line.'
    ),
    tlsCa: filePath(applies(), 'Certificates (PEM) of the authority that signed the hosts’ certificates.', 'tls.ca'),
    tlsCert: filePath(
      applies(),
      'Certificate (PEM) of this host, followed by any intermediate ones. It has to cover the address at which others reach the host, for use as both server and client.',
      'tls.cert'
    ),
    tlsKey: filePath(
      applies(),
      'Private key (PEM) of `tls.cert`. If `tls.ca`, `tls.cert` and `tls.key` are set, every port except the monitor’s accepts only TLS.',
      'tls.key'
    ),
    tlsClients: Type.Unsafe<'token' | 'certificate'>({
      key: 'tls.clients',
      type: 'string',
      enum: ['token', 'certificate'],
      default: 'token',
      onChange: applies(),
      description:
        '`certificate`: clients have to present a certificate of the authority in addition to the token. A certificate that names a user replaces the token. Hosts always have to present a certificate.'
    }),
    ...autoscaleSettings,
    ...traceSettings,
    ...logSettings
  },
  { additionalProperties: false }
)

/** All settings of a host, checked and frozen; none is optional. Port 0 means any free port. */
export type HostSettings = Frozen<Static<typeof hostSettingsSchema>>
type Frozen<T> = { readonly [P in keyof T]: T[P] extends readonly (infer E)[] ? readonly E[] : T[P] }

export type SettingName = keyof HostSettings

/** A setting with its three spellings. */
export interface Setting {
  readonly name: SettingName
  /** Spelling in carillon.yaml, with a dot between group and name. */
  readonly key: string
  readonly variable: string
  readonly flag: string
  readonly type: 'string' | 'integer' | 'number' | 'boolean' | 'array'
  readonly description: string
  /** What is allowed, as the end of an error sentence. */
  readonly allowed: string
  /** Undefined if it is computed: see `defaultText`. */
  readonly default: unknown
  readonly defaultText: string
  readonly isSecret: boolean
  readonly onChange: SettingChange
  /** Environment variables of other standards. If the setting has no value, the first of them that is set applies. */
  readonly standard: readonly string[]
  /** Pattern that a text has to match; undefined if only other bounds apply. */
  readonly pattern: string | undefined
}

/** All settings, in the schema's order. */
export const settings: readonly Setting[] = Object.freeze(
  Object.entries(hostSettingsSchema.properties satisfies Declarations<HostSettings>).map(([name, schema]) =>
    settingOf(name as SettingName, schema)
  )
)

/**
 * The settings whose stored values stay. Defaults are left out, since a host may leave such settings to its cluster. That of
 * `replicas` is not: above the ring's, it makes buckets show more copies than repair keeps.
 */
export function chosenKeptSettings(host: HostSettings): Partial<KeptSettings> {
  const chosen = settings.filter(each => each.onChange.effect === 'stays' && host[each.name] !== each.default)
  return { replicas: host.replicas, ...Object.fromEntries(chosen.map(({ name }) => [name, host[name]])) }
}

function settingOf(name: SettingName, schema: TSchema & Declared): Setting {
  const words = name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)
  return Object.freeze({
    name,
    key: schema['key'] ?? name,
    variable: `CARILLON_${words.replaceAll('-', '_').toUpperCase()}`,
    flag: `--${words}`,
    type: schema['type'],
    description: schema.description!,
    allowed: schema['allowed'] ?? allowedBy(schema),
    default: schema.default,
    defaultText: schema['defaultText'] ?? textOf(schema.default),
    isSecret: schema['secret'] === true,
    onChange: schema.onChange,
    standard: schema['standard'] ?? [],
    pattern: schema['pattern']
  })
}

function allowedBy(schema: TSchema): string {
  if (Array.isArray(schema['enum'])) return schema['enum'].join(schema['enum'].length > 2 ? ', ' : ' or ')
  const kind = schema['type'] === 'integer' ? 'a whole number' : 'a number'
  return `${kind} from ${schema['minimum']} to ${schema['maximum']}`
}

/** A value as a person would write it in the environment or after a flag. */
export function textOf(value: unknown): string {
  return Array.isArray(value) ? value.join(',') : String(value)
}

function port(what: string): { minimum: number; maximum: number; allowed: string; description: string } {
  return { minimum: 0, maximum: 65_535, allowed: 'a port from 1 to 65535, or 0 for any that is free', description: what }
}

function placeName(what: string): { pattern: string; allowed: string; description: string } {
  return { pattern: '^[A-Za-z0-9_.-]{1,64}$', allowed: '1 to 64 of A-Z a-z 0-9 _ . -', description: what }
}
