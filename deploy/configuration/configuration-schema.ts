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
      allowed: '1 to 64 characters from A-Z a-z 0-9 _ -, except "client" and "all"',
      defaultText: "the machine's hostname",
      onChange: refused('To rename a host, [replace it](growing.md#replace-a-host) with a new one.'),
      description:
        'Name of the host, which must be unique in its cluster. It is used in NATS subjects and in the default data directory. A directory created by `openStore` keeps the name stored in it.'
    }),
    cluster: Type.String({
      default: 'carillon',
      pattern: '^[A-Za-z0-9_-]{1,64}$',
      allowed: '1 to 64 characters from A-Z a-z 0-9 _ -',
      onChange: refused('To rename a cluster, restore a backup into a new one.'),
      description:
        'Name of the cluster, and the first token of every NATS subject. Hosts with a different cluster name are refused.'
    }),
    data: Type.String({
      minLength: 1,
      maxLength: 4096,
      allowed: 'the path of a directory',
      defaultText: './data/<name>',
      onChange: applies(
        'Move the directory while the host is stopped. With an empty directory, the host starts as if it had lost its disk.'
      ),
      description: 'Data directory of the host, created if missing. A relative path is resolved from the working directory.'
    }),
    bind: Type.String({
      default: '127.0.0.1',
      pattern: '^[0-9A-Za-z.:-]{1,253}$',
      allowed: 'an IP address or a host name',
      onChange: applies(),
      description:
        'Address on which the host listens, for every port except the monitoring port. Any address other than loopback requires TLS and credentials: see [Listen on a network address](configuration.md#listen-on-a-network-address).'
    }),
    advertise: Type.String({
      default: '',
      pattern: '^(?!(0\\.0\\.0\\.0|::)$)[0-9A-Za-z.:-]{0,253}$',
      allowed: 'an IP address or a host name at which others reach this host',
      onChange: applies(),
      description:
        'Address that other hosts and clients use to reach this host. The host’s certificate must be issued for it. If empty, `bind` is used. Required if `bind` is 0.0.0.0 or ::.'
    }),
    httpPort: Type.Integer({
      key: 'http.port',
      default: 7070,
      onChange: applies(),
      ...port('Port of the HTTP interface, which serves the API and the metrics.')
    }),
    ...httpDoorSettings,
    natsPort: Type.Integer({
      key: 'nats.port',
      default: 7420,
      onChange: applies(),
      ...port('Port of the NATS interface, for clients in any language.')
    }),
    routePort: Type.Integer({
      key: 'route.port',
      default: 7620,
      onChange: applies(),
      ...port('Port for NATS routes between the hosts of the cluster. Other hosts list this port in `join`.')
    }),
    monitorPort: Type.Integer({
      key: 'monitor.port',
      default: 7820,
      onChange: applies(),
      ...port('Monitoring port of the nats-server, which always listens on loopback. It requires the token, if one is set.')
    }),
    linksPort: Type.Integer({
      key: 'links.port',
      default: 0,
      minimum: 0,
      maximum: 65_535 - 64,
      allowed: 'a port from 1 to 65471, or 0',
      onChange: applies(),
      description:
        'First of the ports on which the data threads accept direct connections from other hosts, TypeScript clients and NATS clients. Data thread 0 listens on this port, thread 1 on the next, and so on. If one of these ports is in use, the host does not start. With 0, the host uses any free ports if `bind` is a loopback address, and otherwise 7520 and up. If the ports are unreachable, requests go through the NATS ports instead.'
    }),
    gatewayPort: Type.Integer({
      key: 'gateway.port',
      default: 0,
      minimum: 0,
      maximum: 65_535,
      allowed: 'a port from 1 to 65535, or 0 for none',
      onChange: applies('To add or remove the gateway, restart all hosts of the datacenter at once.'),
      description:
        'Port of the NATS gateway to other datacenters, whose hosts list it in `gateway.join`. With 0 there is no gateway, unless `gateway.join` is set, in which case any free port is used. Set it either on all hosts of a datacenter or on none.'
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
        allowed: 'a list of at most 64 HOST:ROUTEPORT entries, or [bus] if `bus.servers` is set',
        onChange: applies(
          'A host that belongs to a cluster stays in it. A standalone host that is configured to join another cluster exits with an error.'
        ),
        description:
          'Addresses and route ports of hosts in the cluster to join. Only one of them has to be up. With `bus.servers`, use the word `bus` instead, and the host joins the cluster that it finds on those servers. If empty, or if the data directory has the file `founds-cluster`, a new host starts a new cluster.'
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
        allowed: 'a list of at most 64 DC@HOST:GATEWAYPORT entries',
        onChange: applies('A standalone host that is configured to join another cluster exits with an error.'),
        description:
          'Hosts in the cluster’s other datacenters, each given by datacenter, address and gateway port. If this is set and `join` is not, this host is the first in its datacenter: it creates the datacenter’s ring and fetches all data.'
      }
    ),
    newcomers: Type.Unsafe<'join' | 'wait'>({
      type: 'string',
      enum: ['join', 'wait'],
      default: 'join',
      onChange: applies(),
      description:
        'Whether a new host joins the ring immediately, or waits until a plan that includes it is committed (`carillon join`, `carillon replace`). A new host waits if this setting is `wait` on that host or on any host in the cluster. It also waits if its zone looks like a mistake. A host that has lost its disk returns to its previous place regardless of this setting.'
    }),
    replaces: Type.String({
      default: '',
      pattern: '^[A-Za-z0-9_-]{0,64}$',
      allowed: 'the name of a host',
      onChange: applies('It has no effect on a host that has joined the ring, so it can stay in the settings.'),
      description:
        'The dead host whose place this new host takes. The replacement begins once this host has seen that host down for a minute. It does not take place if that host is seen running. If empty, this host joins as an additional host. See [Replace a host](recovery.md#replace-a-host).'
    }),
    healAfterMs: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.healAfterMsMax,
      onChange: applies(),
      description:
        'Time in milliseconds after which a host that is down is replaced by a waiting host, or its partitions are copied to the other hosts. 0 disables this healing. A lower value restores all replicas sooner, but may move data when a host is only rebooting. If hosts have different values, the highest applies, and 0 on any host disables healing.'
    }),
    healToTwo: Type.Boolean({
      default: false,
      allowed: 'true or false',
      onChange: applies(),
      description:
        'Whether a cluster of three hosts continues with two when one has been down for `healAfterMs` and waiting for it would fill the disks. It must be set on both remaining hosts. Writes with `w=1` that only the failed host holds are then lost, and until a third host has joined, recovering from another failure requires an operator. See [Three hosts](healing.md#three-hosts).'
    }),
    dc: Type.String({
      default: 'dc1',
      onChange: refused('Have the host leave the cluster, and then join the other datacenter with an empty data directory.'),
      ...placeName('Datacenter of the host.')
    }),
    zone: Type.String({
      default: defaultZone,
      onChange: stays(
        'The stored zone is kept even if the host has lost its disk. Two kinds of host do adopt a new zone, unless it is the default: the only host of a datacenter, and a new host that is waiting because of its zone. Any other spare host adopts the new zone if you empty its data directory. See [Add zones to an existing cluster](zones.md#add-zones-to-an-existing-cluster).'
      ),
      ...placeName('Zone of the host, such as a rack or an availability zone. Replicas of a key are spread over zones.')
    }),
    weight: Type.Number({
      default: 1,
      minimum: limits.weightMin,
      maximum: limits.weightMax,
      onChange: stays('The stored weight is kept even if the host has lost its disk. Change it with `carillon weight`.'),
      description:
        'Share of the ring that the host takes when it joins, relative to the other hosts’ weights. Change it later with `carillon weight`.'
    }),
    threads: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.dataThreadsMax,
      onChange: applies('Records stay where they are, and the [lists of changes](changes.md) are divided among the new threads.'),
      description:
        'Number of data threads, which read and write keys. Each thread serves some of the partitions. With 0, the host uses one thread fewer than it has cores, but no more than fit in memory.'
    }),
    partitions: Type.Integer({
      default: 256,
      minimum: limits.partitionsMin,
      maximum: limits.partitionsMax,
      allowed: `a power of two from ${limits.partitionsMin} to ${limits.partitionsMax}`,
      onChange: stays('To change the number, restore a backup into a new cluster.'),
      description:
        'Number of equal partitions into which the ring is divided. It is set when the cluster is created, is the same on every host, and cannot be changed.'
    }),
    replicas: Type.Integer({
      default: bucketDefaults.n,
      minimum: 1,
      maximum: limits.replicasMax,
      onChange: stays(
        'Repair and consistent buckets use the stored value. A host with a higher value also writes extra copies, and counts them in its quorums. [Change a bucket’s replication factor](growing.md#change-a-buckets-replication-factor) instead.'
      ),
      description:
        'Number of hosts that hold each key (N), unless the bucket overrides it. It is fixed when the cluster is created. A cluster with fewer hosts keeps one replica on each host.'
    }),
    placement: Type.Unsafe<Placement, SettingChange<'stays'>>({
      type: 'string',
      enum: [...placements],
      default: 'teams',
      onChange: stays('To change the placement, restore a backup into a new cluster. See [Teams](zones.md#teams).'),
      description:
        'How partitions are assigned to hosts. With `teams`, groups of N hosts hold the same partitions, so requests use less CPU and fewer combinations of failed hosts cause an outage or data loss. With `spread`, each host shares partitions with nearly all others, so the load of a failed host is spread over the whole cluster. It is fixed when the cluster is created.'
    }),
    foundingHosts: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.hostsMax,
      onChange: applies('It matters only while the first host is alone and still waiting for the others.'),
      description:
        'Number of hosts per datacenter that a new cluster starts with. Until that many have joined the ring, reads and writes require the quorum of the full cluster, so that no write is acknowledged with only one copy. A request can still ask for fewer replicas. Only the host that creates the cluster reads this setting. With 0 or 1, the first host serves requests on its own.'
    }),
    readQuorum: Type.Integer({
      default: bucketDefaults.r,
      minimum: 0,
      maximum: limits.replicasMax,
      allowed: 'a whole number from 1 to `replicas`, or 0 for a quorum',
      onChange: applies(
        'Before you lower it, run `carillon repair --wait`: earlier writes may not have reached every replica yet.'
      ),
      description:
        'Number of replicas that a read waits for (R), unless the bucket or the request overrides it. 0 means a quorum: N / 2 rounded down, plus 1.'
    }),
    writeQuorum: Type.Integer({
      default: bucketDefaults.w,
      minimum: 0,
      maximum: limits.replicasMax,
      allowed: 'a whole number from 1 to `replicas`, or 0 for a quorum',
      onChange: applies(),
      description:
        'Number of replicas that a write waits for (W), unless the bucket or the request overrides it. 0 means a quorum: N / 2 rounded down, plus 1.'
    }),
    durability: Type.Unsafe<BucketProperties['durability']>({
      type: 'string',
      enum: [...bucketSchema.durability.type.values],
      default: bucketDefaults.durability,
      onChange: applies(),
      description:
        'How durable a write must be before a replica acknowledges it, unless the bucket or the request overrides it. A `flushed` write survives power loss; a `committed` one survives a crash of the process.'
    }),
    resolver: Type.Unsafe<BucketProperties['resolver']>({
      type: 'string',
      enum: [...bucketSchema.resolver.type.values],
      default: bucketDefaults.resolver,
      onChange: applies(
        'With `last-write-wins`, the host also drops existing siblings when their keys are read, written or moved. Give all hosts the same value.'
      ),
      description:
        'How concurrent versions are resolved, unless the bucket overrides it. `siblings` keeps them until a client merges them; `last-write-wins` keeps the newest and drops the others.'
    }),
    pairBytesMax: Type.Integer({
      default: limits.pairBytesDefault,
      minimum: 1,
      maximum: limits.pairBytesCeiling,
      onChange: applies(
        'Existing pairs above the limit can still be read and deleted, but cannot be written again at that size.'
      ),
      description: 'Maximum combined size of a key and its value, in bytes. Larger writes are refused.'
    }),
    hotCacheBytes: Type.Integer({
      default: limits.hotCacheBytesDefault,
      minimum: 0,
      maximum: limits.hotCacheBytesMax,
      onChange: applies(),
      description: 'Memory that each data thread uses to cache frequently read records, in bytes. 0 disables the cache.'
    }),
    keyIndexBytes: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: limits.keyIndexBytesMax,
      onChange: applies(),
      description:
        'Memory that each data thread uses to index the keys of frequently listed buckets, in bytes. If a bucket’s keys do not fit, short listings of it are slower. With 0, the threads share 1/32 of the usable memory, and each gets between 16 and 512 MiB.'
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
        'If stored records need a key that is missing, the host does not start. This also applies to keys from a file or a command.'
      ),
      description:
        'Keys with which the host encrypts records on disk. The first key is used for encryption; the others are used only to decrypt older records. If empty, records are not encrypted. Generate a key with `openssl rand -base64 32`.'
    }),
    storageKeysFile: filePath(
      applies(),
      'File containing the encryption keys, as an alternative to `storage.keys`. The host picks up changes within ten seconds.',
      'storage.keysFile'
    ),
    storageKeysCommand: Type.String({
      key: 'storage.keysCommand',
      default: '',
      maxLength: 4096,
      allowed: 'a shell command',
      onChange: applies(),
      description:
        'Command that prints the encryption keys, as an alternative to `storage.keys`. For example, it can query a key management service. It runs at each start and on SIGHUP.'
    }),
    repairBytesPerSecond: Type.Integer({
      key: 'repair.bytesPerSecond',
      default: 16 * 1024 * 1024,
      minimum: 128 * 1024,
      maximum: 1024 * 1024 * 1024,
      onChange: applies(),
      description:
        'Maximum transfer rate of a repair exchange between two hosts, in bytes per second. Hosts reduce the rate while requests are slow.'
    }),
    requestTimeoutMs: Type.Integer({
      default: limits.requestTimeoutMsDefault,
      minimum: 1,
      maximum: limits.requestTimeoutMsMax,
      onChange: applies(),
      description: 'Default request timeout in milliseconds. A request can override it.'
    }),
    ...clientLimits,
    token: Type.String({
      default: '',
      pattern: '^([\\x21-\\x7e]{8,512})?$',
      allowed: '8 to 512 printable ASCII characters without spaces',
      secret: true,
      onChange: applies(),
      description:
        'The cluster’s token, which gives a client full access. Prefer a user’s token for applications. If empty, clients need no credentials, which is allowed only on loopback. Generate a token with `carillon token`.'
    }),
    tokenFile: filePath(applies(), 'File containing the cluster’s token, as an alternative to `token`.'),
    clusterSecret: Type.String({
      default: '',
      pattern: '^([\\x21-\\x7e]{16,512})?$',
      allowed: '16 to 512 printable ASCII characters without spaces',
      secret: true,
      onChange: applies(
        'Hosts with different secrets cannot connect to each other. See [security.md](security.md) for how to rotate the secret.'
      ),
      description:
        'Secret with which hosts authenticate to each other, in addition to their certificates. Use the same secret on every host, and do not give it to applications. It may be empty only on loopback.'
    }),
    clusterSecretFile: filePath(
      applies(),
      'File containing the cluster secret, as an alternative to `clusterSecret`. While you rotate the secret, put the previous one on a second line.'
    ),
    tlsCa: filePath(applies(), 'Certificates (PEM) of the authority that signed the hosts’ certificates.', 'tls.ca'),
    tlsCert: filePath(
      applies(),
      'Certificate (PEM) of this host, followed by any intermediate ones. It must cover the address at which others reach the host, and be valid for both server and client authentication.',
      'tls.cert'
    ),
    tlsKey: filePath(
      applies(),
      'Private key (PEM) of `tls.cert`. If `tls.ca`, `tls.cert` and `tls.key` are set, every port except the monitoring port accepts only TLS.',
      'tls.key'
    ),
    tlsClients: Type.Unsafe<'token' | 'certificate'>({
      key: 'tls.clients',
      type: 'string',
      enum: ['token', 'certificate'],
      default: 'token',
      onChange: applies(),
      description:
        'How clients authenticate. With `certificate`, they must present a certificate signed by the authority in addition to the token. A certificate issued for a user replaces the token. Hosts must always present a certificate.'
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
  return { minimum: 0, maximum: 65_535, allowed: 'a port from 1 to 65535, or 0 for any free port', description: what }
}

function placeName(what: string): { pattern: string; allowed: string; description: string } {
  return { pattern: '^[A-Za-z0-9_.-]{1,64}$', allowed: '1 to 64 characters from A-Z a-z 0-9 _ . -', description: what }
}
