import { connect } from '../../api/client/client.ts'
import type { Asked, TlsOptions } from '../../api/client/client-options.ts'
import type { PutOptions, ReadOptions } from '../../api/client/operation-options.ts'
import type { Store } from '../../api/client/store.ts'
import { allProcesses, withDescendants } from './process-cpu.ts'
import type { Guarantees, Target, TargetMode, TargetProcess } from './target.ts'

export interface CarillonTargetOptions {
  readonly servers: readonly string[]
  readonly token?: string | undefined
  readonly tls?: TlsOptions | undefined
  readonly cluster?: string | undefined
  readonly connectTimeoutMs?: number | undefined
  readonly bucket: string
  readonly keys: number
  readonly valueBytes: number
  readonly r?: number | undefined
  readonly w?: number | undefined
  readonly durability?: 'flushed' | 'committed' | undefined
  readonly readsFrom?: Asked | undefined
  readonly acksFrom?: Asked | undefined
  /** Also measure puts with the other durability, and gets with R=1. */
  readonly hasVariants: boolean
  /** The cluster has just been started, so no key has a value yet. */
  readonly isEmpty?: boolean
  readonly version: string
}

const pairOverheadBytes = 64
const pairBytesMin = 10 * 1024

/**
 * Connect to this store with its TypeScript client, as an application does.
 * The client uses a session, so that each put replaces the previous value of its key.
 */
export async function openCarillon(options: CarillonTargetOptions): Promise<Target> {
  const store = await connect({
    servers: options.servers,
    token: options.token,
    tls: options.tls,
    cluster: options.cluster,
    connectTimeoutMs: options.connectTimeoutMs,
    readsFrom: options.readsFrom,
    acksFrom: options.acksFrom,
    // High enough to leave the decision to the cluster's own limit.
    pairBytesMax: Math.max(pairBytesMin, options.valueBytes + pairOverheadBytes)
  })
  const bucket = store.session({ keysMax: options.keys }).bucket<Uint8Array>(options.bucket)
  const bucketDefaults = await guaranteesOfBucket(store, options.bucket)
  const { r, w, durability } = options
  const modes: TargetMode[] = []
  const addMode = (name: string, op: 'put' | 'get' | undefined, settings: OperationSettings) => {
    const reads: ReadOptions | undefined = settings.r === undefined ? undefined : { r: settings.r }
    const writes: PutOptions | undefined =
      settings.w === undefined && settings.durability === undefined
        ? undefined
        : { w: settings.w, durability: settings.durability }
    const promised = bucketDefaults === undefined ? undefined : guaranteesWith(bucketDefaults, settings)
    modes.push({
      name,
      promise: promiseText(promised, settings),
      promised,
      ...(op === 'get' ? {} : { put: (key: string, value: Uint8Array) => bucket.put(key, value, writes) }),
      ...(op === 'put' ? {} : { get: (key: string) => bucket.get(key, reads) })
    })
  }
  addMode('', undefined, { r, w, durability })
  if (options.hasVariants) {
    const otherDurability = (durability ?? bucketDefaults?.durability ?? 'flushed') === 'flushed' ? 'committed' : 'flushed'
    addMode(otherDurability, 'put', { w, durability: otherDurability })
    if ((r ?? bucketDefaults?.r) !== 1) addMode('R=1', 'get', { r: 1 })
  }
  return {
    name: 'carillon',
    version: options.version,
    less: '',
    modes,
    async prepare(key, value) {
      const existing = options.isEmpty === true ? undefined : await bucket.get(key)
      await bucket.put(key, value, existing === undefined ? undefined : { context: existing.context })
    },
    processes: async () => hostProcesses(store.ring?.hosts ?? []),
    close: () => store.close()
  }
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
}

/** @returns undefined if the settings of the bucket cannot be read, for example without permission */
async function guaranteesOfBucket(store: Store, bucket: string): Promise<Guarantees | undefined> {
  try {
    const { n, r, w, durability } = (await store.admin('bucket-get', { bucket })) as BucketProperties
    const quorum = Math.floor(n / 2) + 1
    return { replicas: n, r: r === 0 ? quorum : r, w: w === 0 ? quorum : w, durability }
  } catch {
    return undefined
  }
}

function guaranteesWith(bucketDefaults: Guarantees, settings: OperationSettings): Guarantees {
  return {
    replicas: bucketDefaults.replicas,
    r: settings.r ?? bucketDefaults.r,
    w: settings.w ?? bucketDefaults.w,
    durability: settings.durability ?? bucketDefaults.durability
  }
}

function promiseText(promised: Guarantees | undefined, settings: OperationSettings): string {
  if (promised !== undefined) return `N=${promised.replicas}, W=${promised.w}, R=${promised.r}, ${promised.durability}`
  const { r = "the bucket's", w = "the bucket's", durability = "the bucket's durability" } = settings
  return `W=${w}, R=${r}, ${durability}`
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
