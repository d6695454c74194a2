import { connect } from '../../api/client/client.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { linkSubject, subjectScheme } from '../../bus/subjects/subject.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { flagValue } from '../flag-value.ts'
import { HttpRequester } from '../peers/http-requester.ts'
import { kvOperations } from '../peers/nats-kv-target.ts'
import { NatsRequester } from '../peers/nats-requester.ts'
import { type Reply, textOf } from '../peers/target.ts'
import { keysOf } from '../peers/workload.ts'

const bucket = 'bench'
const noPayload = new Uint8Array(0)
/** For each host. It is enough to fill the host's queue of connections, as a pool without a limit does. */
export const httpConnectionsMax = 2_000

/** The addresses of one host. The servers of NATS KV have only `nats`. */
export interface Door {
  readonly nats: string
  readonly http?: string
  /** For health checks. */
  readonly ops?: string
}

/** What callers need to know of a cluster. It is plain data, so that they can run in another process. */
export interface Site {
  readonly doors: readonly Door[]
  readonly threads: number
  readonly keys: number
  /** The buckets of NATS KV that share the keys; undefined for Carillon. */
  readonly kvBuckets?: readonly string[]
  readonly pids: readonly number[]
}

/** A get of a missing key succeeds, and a set replaces whatever the key holds. */
export interface Connection {
  get(key: string): Promise<unknown>
  set(key: string, value: Uint8Array): Promise<unknown>
  close(): Promise<unknown> | void
}

export interface Caller extends Connection {
  readonly inFlight: number
  /** It picks among these at random. */
  readonly keys: readonly string[]
}

/** One caller at each host, with 128 requests in flight for each data thread. */
const busy = (threads: number) => ({ count: 1, inFlight: 128 * threads })
/** Eight callers for each data thread, whose requests hardly ever share a batch. */
const light = (threads: number) => ({ count: 8 * threads, inFlight: 2 })

export const callerKinds = Object.freeze({
  owners: { name: 'NATS at an owner', open: openAtOwners, load: busy },
  client: { name: 'TypeScript client', open: openClient, load: busy },
  nats: { name: 'plain NATS', open: openNats, load: busy },
  http: { name: 'HTTP', open: openHttp, load: busy },
  'light-nats': { name: 'many light NATS callers', open: openNats, load: light },
  'light-clients': { name: 'many light TypeScript clients', open: openClient, load: light }
})

export type CallerKind = keyof typeof callerKinds

/** Reads `--callers`. The default is all kinds that the benchmark offers. */
export function chosenCallers(all: readonly string[] = Object.keys(callerKinds)): CallerKind[] {
  const words = flagValue('--callers')?.split(',') ?? all
  const unknown = words.find(word => !all.includes(word))
  if (unknown !== undefined) throw new RangeError(`--callers has "${unknown}": choose among ${all.join(', ')}`)
  return words as CallerKind[]
}

/** Connects the callers of each host, in the order of the hosts. Each of them uses all keys. */
export async function openCallers(site: Site, kind: CallerKind): Promise<Caller[]> {
  const { open, load } = callerKinds[kind]
  const { count, inFlight } = load(site.threads)
  const keys = keysOf(site.keys)
  const callers: Caller[] = []
  try {
    for (const door of site.doors)
      for (let index = 0; index < count; index++) callers.push({ ...(await open(door, site)), inFlight, keys })
    return callers
  } catch (error) {
    await closeAll(callers)
    throw error
  }
}

export async function closeAll(connections: readonly Pick<Connection, 'close'>[]): Promise<void> {
  await Promise.all(connections.map(async connection => connection.close()))
}

async function openNats({ nats }: Door, { kvBuckets }: Site): Promise<Connection> {
  const requester = await NatsRequester.connect({ servers: [nats] })
  const close = (): Promise<void> => requester.close()
  if (kvBuckets === undefined) return { ...natsRequests(() => requester), close }
  const buckets = kvBuckets.map(name => kvOperations(requester, name))
  const bucketOf = (key: string) => buckets[positionIn(key) % buckets.length]!
  return { get: key => bucketOf(key).get(key), set: (key, value) => bucketOf(key).put(key, value), close }
}

/** Follows docs/nats.md#send-requests-directly-to-a-keys-owner. */
async function openAtOwners({ nats }: Door): Promise<Connection> {
  const owners = await firstOwners(nats)
  const requesters = new Map<string, NatsRequester>()
  for (const { url } of owners) if (!requesters.has(url)) requesters.set(url, await NatsRequester.connect({ servers: [url] }))
  return { ...natsRequests(key => requesters.get(ownerOf(key, owners).url)!), close: () => closeAll([...requesters.values()]) }
}

interface Owner {
  readonly host: string
  /** Address of the data thread. */
  readonly url: string
}

/** The first owner of each partition. */
export async function firstOwners(server: string): Promise<Owner[]> {
  const requester = await NatsRequester.connect({ servers: [server] })
  const ask = async <T>(subject: string): Promise<T> =>
    JSON.parse(String((await requester.request(subject, noPayload)).data)) as T
  try {
    const { hosts, owners } = await ask<Pick<RingView, 'hosts' | 'owners'>>('carillon.ring')
    return await Promise.all(
      owners.map(async ([first], partition) => {
        const { name, threads } = hosts[first!]!
        const subject = linkSubject(subjectScheme('carillon', 'c'), threadAddressOf(name, `data-${partition % threads}`))
        return { host: name, url: (await ask<{ url: string }>(subject)).url }
      })
    )
  } finally {
    await requester.close()
  }
}

export function ownerOf(key: string, owners: readonly Owner[]): Owner {
  return owners[partitionOf(positionIn(key), owners.length)]!
}

function positionIn(key: string): number {
  return positionOf(keyOfText(bucket, key))
}

function natsRequests(requesterOf: (key: string) => NatsRequester): Omit<Connection, 'close'> {
  const check = ({ head }: Reply) => rejectFailure(Number(/^Nats-Service-Error-Code: *(\d+)/m.exec(head)?.[1] ?? 200))
  return {
    get: key => requesterOf(key).request(`carillon.kv.get.${bucket}.${key}`, noPayload).then(check),
    set: (key, value) => requesterOf(key).request(`carillon.kv.set.${bucket}.${key}`, value).then(check)
  }
}

async function openClient({ nats }: Door): Promise<Connection> {
  const store = await connect({ servers: nats })
  const values = store.bucket(bucket)
  return { get: key => values.get(key), set: (key, value) => values.set(key, value), close: () => store.close() }
}

function openHttp({ http }: Door): Promise<Connection> {
  const requester = new HttpRequester(http!, '', undefined, httpConnectionsMax)
  const path = `/api/v1/buckets/${bucket}/keys/`
  const check = ({ status }: { readonly status: number }) => rejectFailure(status)
  const type = 'Content-Type: application/octet-stream\r\n'
  return Promise.resolve({
    get: key => requester.request('GET', path + key).then(check),
    set: (key, value) => requester.request('PUT', `${path}${key}?replace=true`, textOf(value), type).then(check),
    close: () => requester.close()
  })
}

/** Rejects with a bare code: in overload, the stack traces of errors would slow the callers down. */
function rejectFailure(status: number): Promise<never> | undefined {
  return status < 400 || status === 404 ? undefined : Promise.reject({ code: `status_${status}` })
}
