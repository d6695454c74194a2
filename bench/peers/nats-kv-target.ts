import type { NatsRequester } from './nats-requester.ts'
import type { NatsKvName } from './peer-names.ts'
import { OperationFailure, type Target, type TargetProcess } from './target.ts'

export const kvBucket = 'bench'
export const kvReplicas = 3
const notFound = 404
const errorPrefix = Buffer.from('{"error"')
const noPayload = new Uint8Array(0)

export interface NatsKvOptions {
  readonly name: NatsKvName
  readonly version: string
  processes(): readonly TargetProcess[]
  stop(): Promise<void>
}

/** State of the stream that holds a bucket. */
export interface StreamState {
  /** Name of the server that leads the stream; '' if there is none. */
  readonly leader: string
  /** Number of followers that have caught up. */
  readonly followers: number
}

/**
 * Create the bucket as NATS's own clients do: a stream that keeps the last message of each subject, on three servers, in files.
 * @throws {OperationFailure} the servers have not elected a leader yet
 * @see https://github.com/nats-io/nats-architecture-and-design/blob/main/adr/ADR-8.md
 */
export async function createBucket(requester: NatsRequester, bucket = kvBucket): Promise<void> {
  await administer(requester, bucket, 'CREATE', {
    name: `KV_${bucket}`,
    subjects: [`$KV.${bucket}.>`],
    storage: 'file',
    num_replicas: kvReplicas,
    max_msgs_per_subject: 1,
    max_msgs: -1,
    max_bytes: -1,
    max_age: 0,
    max_consumers: -1,
    retention: 'limits',
    discard: 'new',
    deny_delete: true,
    allow_rollup_hdrs: true,
    allow_direct: true
  })
}

/** @throws {OperationFailure} the stream has no leader that answers */
export async function streamState(requester: NatsRequester, bucket = kvBucket): Promise<StreamState> {
  const { cluster } = (await administer(requester, bucket, 'INFO', undefined)) as {
    cluster?: { leader?: string; replicas?: { current?: boolean }[] }
  }
  return { leader: cluster?.leader ?? '', followers: (cluster?.replicas ?? []).filter(each => each.current === true).length }
}

/** The put and the direct get of a bucket. Both throw an `OperationFailure` if they are refused. */
export function kvOperations(requester: NatsRequester, bucket: string) {
  const [putAt, getAt] = [`$KV.${bucket}.`, `$JS.API.DIRECT.GET.KV_${bucket}.$KV.${bucket}.`]
  return {
    async put(key: string, value: Uint8Array): Promise<void> {
      const { data } = await requester.request(putAt + key, value)
      if (isError(data)) throw errorOf(data)
    },
    async get(key: string): Promise<Uint8Array | undefined> {
      const message = await requester.request(getAt + key, noPayload)
      if (message.data.length > 0) return message.data
      const status = Number(/^NATS\/1.0 (\d+)/.exec(message.head)?.[1] ?? 0)
      if (status === notFound) return undefined
      if (status !== 0) throw new OperationFailure(`jetstream_${status}`, message.head.trim())
      return message.data
    }
  }
}

/** JetStream key-value: a majority acknowledges a put, one replica answers a get. */
export function natsKvTarget(requester: NatsRequester, options: NatsKvOptions): Target {
  const { put, get } = kvOperations(requester, kvBucket)
  const isFlushed = options.name === 'nats-kv-flushed'
  const unsynced = isFlushed ? '' : 'acknowledges a put before any server has synced it to disk (by default every two minutes); '
  return {
    name: options.name,
    version: options.version,
    less: `${unsynced}asks one replica for a get, which may be behind; one server orders all writes of a bucket; no versions, the last write wins`,
    modes: [
      {
        name: '',
        promise: `R3, file; put acknowledged by a majority ${isFlushed ? 'after' : 'before'} fsync, direct get of one replica`,
        put,
        get
      }
    ],
    prepare: put,
    processes: async () => options.processes(),
    async close() {
      await requester.close()
      await options.stop()
    }
  }
}

async function administer(
  requester: NatsRequester,
  bucket: string,
  verb: 'CREATE' | 'INFO',
  request: object | undefined
): Promise<unknown> {
  const payload = request === undefined ? noPayload : Buffer.from(JSON.stringify(request))
  const { data } = await requester.request(`$JS.API.STREAM.${verb}.KV_${bucket}`, payload)
  const reply = JSON.parse(Buffer.from(data).toString('utf8')) as { error?: { code?: number; description?: string } }
  if (reply.error !== undefined)
    throw new OperationFailure(`jetstream_${reply.error.code ?? 0}`, reply.error.description ?? 'JetStream refused the request')
  return reply
}

/** Acknowledgements are JSON as well. Only replies that start like an error need to be parsed. */
function isError(data: Uint8Array): boolean {
  return data.length > errorPrefix.length && errorPrefix.equals(data.subarray(0, errorPrefix.length))
}

function errorOf(data: Uint8Array): OperationFailure {
  const { error } = JSON.parse(Buffer.from(data).toString('utf8')) as { error: { code?: number; description?: string } }
  return new OperationFailure(`jetstream_${error.code ?? 0}`, error.description ?? 'JetStream refused the put')
}
