import { connect, loggedIn } from '../../api/client/client.ts'
import { type Asked, clientSettings, type TlsOptions } from '../../api/client/client-options.ts'
import type { PutOptions, ReadOptions } from '../../api/client/operation-options.ts'
import type { Store } from '../../api/client/store.ts'
import { Contexts, type OpenDoor, openDoor } from './carillon-doors.ts'
import { allProcesses, withDescendants } from './process-cpu.ts'
import type { Door, Guarantees, Target, TargetMode, TargetProcess } from './target.ts'

export interface CarillonTargetOptions {
  readonly servers: readonly string[]
  readonly token?: string | undefined
  readonly tls?: TlsOptions | undefined
  readonly cluster?: string | undefined
  readonly connectTimeoutMs?: number | undefined
  /** Default: the client. */
  readonly doors?: readonly Door[] | undefined
  readonly bucket: string
  readonly keys: number
  readonly valueBytes: number
  readonly r?: number | undefined
  readonly w?: number | undefined
  readonly durability?: 'flushed' | 'committed' | undefined
  readonly readsFrom?: Asked | undefined
  /** Also measure puts with the other durability, and gets with R=1. */
  readonly hasVariants: boolean
  /** The cluster has just been started, so no key has a value yet. */
  readonly isEmpty?: boolean
  readonly version: string
}

const pairOverheadBytes = 64
const pairBytesMin = 10 * 1024

/** Connect to this store as applications do. Each put replaces the previous value of its key. */
export async function openCarillon(options: CarillonTargetOptions): Promise<Target> {
  const { servers, token, tls, cluster, connectTimeoutMs, readsFrom, doors = ['client'] } = options
  // High enough to leave the decision to the cluster's own limit.
  const pairBytesMax = Math.max(pairBytesMin, options.valueBytes + pairOverheadBytes)
  const store = await connect({ servers, token, tls, cluster, connectTimeoutMs, readsFrom, pairBytesMax })
  const opened: OpenDoor[] = []
  const close = async (): Promise<void> => {
    for (const door of opened) await door.close()
    await store.close()
  }
  try {
    const use = doors.every(door => door === 'client') ? await inSession(store, options) : await atDoors(store, options, opened)
    const processes = async () => hostProcesses(store.ring?.hosts ?? [])
    return { name: 'carillon', version: options.version, less: '', ...use, processes, close }
  } catch (error) {
    await close()
    throw error
  }
}

type Use = Required<Pick<Target, 'modes' | 'prepare'>>

/** The TypeScript client alone. Its session knows which value each put replaces. */
async function inSession(store: Store, options: CarillonTargetOptions): Promise<Use> {
  const bucket = store.session({ keysMax: options.keys }).bucket<Uint8Array>(options.bucket)
  const properties = await propertiesOf(store, options.bucket)
  const modeOf = (name: string, op: 'put' | 'get' | undefined, settings: OperationSettings): TargetMode => {
    const { reads, writes } = requestOptionsOf(settings)
    return {
      name,
      door: 'client',
      ...promiseOf(properties, settings),
      ...(op === 'get' ? {} : { put: (key: string, value: Uint8Array) => bucket.put(key, value, writes) }),
      ...(op === 'put' ? {} : { get: (key: string) => bucket.get(key, reads) })
    }
  }
  const { r, w, durability } = options
  const modes = [modeOf('', undefined, options)]
  if (options.hasVariants) {
    const otherDurability = (durability ?? properties?.durability ?? 'flushed') === 'flushed' ? 'committed' : 'flushed'
    modes.push(modeOf(otherDurability, 'put', { w, durability: otherDurability }))
    if ((r ?? modes[0]!.promised?.r) !== 1) modes.push(modeOf('R=1', 'get', { r: 1 }))
  }
  return {
    modes,
    async prepare(key, value) {
      const existing = options.isEmpty === true ? undefined : await bucket.get(key)
      await bucket.put(key, value, existing === undefined ? undefined : { context: existing.context })
    }
  }
}

/**
 * Any doors, all with the same requests. In a temporary cluster the last write wins, as at the peers, so puts need no context. The
 * bucket of a running cluster is left as it is.
 * @param opened receives the connections
 */
async function atDoors(store: Store, options: CarillonTargetOptions, opened: OpenDoor[]): Promise<Use> {
  const { servers, token, tls, cluster, connectTimeoutMs, doors = [], isEmpty = false } = options
  if (isEmpty) await store.admin('bucket-set', { bucket: options.bucket, properties: { resolver: 'last-write-wins' } })
  const bucket = store.bucket<Uint8Array>(options.bucket)
  const properties = await propertiesOf(store, options.bucket)
  const contexts = properties?.resolver === 'last-write-wins' || properties?.type === 'consistent' ? undefined : new Contexts()
  const { reads, writes } = requestOptionsOf(options)
  const put = async (key: string, value: Uint8Array, context = contexts?.of(key)): Promise<void> => {
    const stored = await bucket.put(key, value, context === undefined ? writes : { context, ...writes })
    contexts?.note(key, context, stored.context)
  }
  const login = await loggedIn(clientSettings({ servers, token, tls, cluster, connectTimeoutMs }))
  const hosts = (store.ring?.hosts ?? []).filter(({ state }) => state === 'up')
  const host = hosts.find(({ nats }) => nats === login.servers[0]) ?? hosts[0] ?? { name: 'any host', http: '' }
  const { promise, promised } = promiseOf(properties, options)
  const modes: TargetMode[] = []
  for (const door of doors) {
    if (door !== 'client') opened.push(await openDoor(door, { login, host, bucket: options.bucket, reads, writes, contexts }))
    const operations = door === 'client' ? { put, get: (key: string) => bucket.get(key, reads) } : opened.at(-1)!
    const how = contexts === undefined ? 'puts without a context' : 'puts with a context'
    modes.push({ name: '', door, promise: `${promise}, ${how}`, promised, put: operations.put, get: operations.get })
  }
  return { modes, prepare: async (key, value) => put(key, value, isEmpty ? undefined : (await bucket.get(key))?.context) }
}

function requestOptionsOf({ r, w, durability }: OperationSettings): {
  reads: ReadOptions | undefined
  writes: PutOptions | undefined
} {
  return { reads: r === undefined ? undefined : { r }, writes: (w ?? durability) === undefined ? undefined : { w, durability } }
}

/** Settings of an operation; the bucket's apply to those that are absent. */
interface OperationSettings {
  readonly r?: number | undefined
  readonly w?: number | undefined
  readonly durability?: 'flushed' | 'committed' | undefined
}

interface BucketProperties {
  readonly n: number
  readonly r: number
  readonly w: number
  readonly durability: 'flushed' | 'committed'
  readonly resolver: string
  readonly type?: string
}

/** @returns undefined if the settings of the bucket cannot be read, for example without permission */
function propertiesOf(store: Store, bucket: string): Promise<BucketProperties | undefined> {
  return (store.admin('bucket-get', { bucket }) as Promise<BucketProperties>).catch(() => undefined)
}

function promiseOf(bucket: BucketProperties | undefined, settings: OperationSettings): Pick<TargetMode, 'promise' | 'promised'> {
  if (bucket === undefined) {
    const { r = "the bucket's", w = "the bucket's", durability = "the bucket's durability" } = settings
    return { promise: `W=${w}, R=${r}, ${durability}` }
  }
  const quorum = Math.floor(bucket.n / 2) + 1
  const { r = bucket.r || quorum, w = bucket.w || quorum, durability = bucket.durability } = settings
  const promised: Guarantees = { replicas: bucket.n, r, w, durability }
  return { promise: `N=${bucket.n}, W=${w}, R=${r}, ${durability}`, promised }
}

/** Processes of the hosts on this machine. The pid of a host elsewhere may belong to another process here. */
function hostProcesses(
  hosts: readonly { readonly pid: number; readonly nats: string; readonly http: string }[]
): TargetProcess[] {
  const localHosts = hosts.filter(host => host.pid > 0 && isLoopback(host.nats !== '' ? host.nats : host.http))
  return withDescendants(
    localHosts.map(host => host.pid),
    allProcesses()
  )
}

export function isLoopback(url: string): boolean {
  const host = /^(?:[a-z]+:\/\/)?(?:\[([^\]]+)\]|([^:/]+))/i.exec(url)
  const name = host?.[1] ?? host?.[2] ?? ''
  return name === 'localhost' || name === '::1' || /^127\.\d+\.\d+\.\d+$/.test(name)
}
