import { existsSync } from 'node:fs'
import type { MessagePort } from 'node:worker_threads'
import type { StoreSettings } from '../../actors/vnode/shared/store-resources.ts'
import type { LeafPort } from '../../bus/nats/interest.ts'
import type { Credentials } from '../../bus/server/nats-config.ts'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import type { User } from '../../model/access/user-table.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import type { PortExchange } from '../../runtime/threads/port-bus.ts'
import type { Epoch } from '../../storage/dot-clock.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import type { HostUse } from './host-use.ts'

/** What connects an embedded host to its program. */
export interface Embedding {
  /** The bus between the threads. */
  readonly exchange: PortExchange
  /** Emits a process warning on the program's thread. */
  warn(code: string, text: string): void
  /** The memory of a `ReadCache`, which the host's only data thread writes; undefined if there is none. */
  readonly readCache: SharedArrayBuffer | undefined
}

/** Settings that every thread of a host needs. Plain values, because they are sent to threads. */
export interface CommonSettings {
  readonly host: HostSettings
  /** Servers to which the threads connect: this host's own nats-server, or the external ones. */
  readonly natsServers: readonly string[]
  /** Undefined if no credentials are needed. */
  readonly internal: Credentials | undefined
  readonly door: Credentials | undefined
  /** Users that may log in, besides holders of the token. */
  readonly users: readonly User[]
  /** Source of the current event subscriptions; undefined if there is none, and then all events are published. */
  readonly leaf: LeafPort | undefined
  /** Undefined: unencrypted. `renewTls` replaces its contents. */
  readonly tls: TlsMaterial | undefined
  /** Whether clients have to present a certificate, too. */
  readonly asksClients: boolean
  readonly version: string
  readonly pid: number
  /** Whether tests may inject faults into the host's threads. */
  readonly takesFaults: boolean
  /** Tests shorten the intervals of repair, floors and eviction by this factor. Probes keep theirs. */
  readonly haste: number
  /** Number of data threads. */
  readonly threads: number
  /** In an embedded host, which has no NATS: the thread's port to the bus. */
  readonly busPort?: MessagePort | undefined
}

/** New connections use the renewed certificate and trust the new authorities. Existing ones continue. */
export function renewTls({ tls }: Pick<CommonSettings, 'tls'>, renewed: TlsMaterial): void {
  if (tls !== undefined) Object.assign(tls, renewed)
}

export interface DataThreadSettings extends CommonSettings {
  readonly index: number
  /** Number of times that the host was started. It orders its log segments. */
  readonly generation: number
  /** See `HostIdentity.isContinued`. */
  readonly isContinued: boolean
  /** See `HostIdentity.listEra`. */
  readonly listEra: number
  readonly epoch: Epoch
  /** Port to the table writer. */
  readonly storage: MessagePort
  /** The memory of the host's `DiskBudget`. */
  readonly diskBudget: SharedArrayBuffer
  /** Port for requesting another epoch: see `epoch-port.ts`. */
  readonly epochs: MessagePort
  readonly store: StoreSettings
  readonly use: HostUse
  readonly readCache: Embedding['readCache']
  /** The current encryption key for records, then those that only decrypt; empty: records are not encrypted. */
  readonly recordKeys: readonly Uint8Array[]
}

export interface SystemThreadSettings extends CommonSettings {
  readonly uid: number
  /** Id of this run of the host: see `HostRun`. */
  readonly runId: string
  /** See `HostIdentity.unsettled`. */
  readonly unsettled: readonly number[]
  /** See `HostView.isAside`. */
  readonly isAside: boolean
  /** URL at which application clients reach this host. */
  readonly natsUrl: string
  readonly httpUrl: string
  readonly route: string
}

export interface ApiThreadSettings extends CommonSettings {
  readonly httpPort: number
}

/** Defaults for buckets that do not set these properties. */
export function bucketDefaultsOf(host: HostSettings) {
  const { replicas, readQuorum, writeQuorum, resolver, durability } = host
  return { ...bucketDefaults, n: replicas, r: readQuorum, w: writeQuorum, resolver, durability }
}

/** The thread's bundle, if the build made one: see scripts/bundle.mjs. */
export function moduleOf(thread: string): URL {
  const bundle = new URL(`../bundles/${thread}.js`, import.meta.url)
  return existsSync(bundle) ? bundle : new URL(`../${thread}.js`, import.meta.url)
}
