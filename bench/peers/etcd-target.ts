import {
  isLeader,
  putCall,
  putRequest,
  rangeCall,
  rangeRequest,
  statusCall,
  statusRequest,
  valueOfRange
} from './etcd-messages.ts'
import { GrpcConnection } from './grpc-connection.ts'
import { HttpRequester } from './http-requester.ts'
import { type Door, OperationFailure, type Target, type TargetMode, type TargetProcess } from './target.ts'

const promise = 'put fsynced on a majority, linearizable get'

export interface EtcdTargetOptions {
  readonly version: string
  readonly doors: readonly Door[]
  /** Address of the leader. */
  readonly url: string
  processes(): readonly TargetProcess[]
  stop(): Promise<void>
}

/**
 * Connect to the member on this port if it is the leader.
 * @returns undefined if it is not
 * @throws {Error} it does not answer
 */
export async function connectIfLeader(port: number): Promise<GrpcConnection | undefined> {
  const connection = await GrpcConnection.connect(port)
  try {
    if (isLeader(await connection.call(statusCall, statusRequest))) return connection
  } catch (error) {
    await connection.close()
    throw error
  }
  await connection.close()
  return undefined
}

/** etcd over gRPC, and over its JSON gateway: puts and linearizable gets. They go straight to the leader, which saves a hop. */
export function etcdTarget(leader: GrpcConnection, options: EtcdTargetOptions): Target {
  const put = (key: string, value: Uint8Array) => leader.call(putCall, putRequest(key, value))
  const grpc = {
    name: '',
    promise,
    put,
    get: async (key: string) => valueOfRange(await leader.call(rangeCall, rangeRequest(key)))
  }
  const gateway = new HttpRequester(options.url, 'Content-Type: application/json\r\n')
  return {
    name: 'etcd',
    version: options.version,
    less: 'does more for each operation (total order of writes, fsync on a majority, linearizable gets), but scales less: one group holds all keys, 2 to 8 GB in total, and one member orders all writes; a minority that is cut off serves nothing; much of the client’s CPU is HTTP/2',
    modes: [
      ...(options.doors.some(door => door !== 'http') ? [grpc] : []),
      ...(options.doors.includes('http') ? [gatewayMode(gateway)] : [])
    ],
    prepare: put,
    processes: async () => options.processes(),
    async close() {
      gateway.close()
      await leader.close()
      await options.stop()
    }
  }
}

function gatewayMode(gateway: HttpRequester): TargetMode {
  const call = async (verb: string, body: string): Promise<string> => {
    const { status, data } = await gateway.request('POST', `/v3/kv/${verb}`, body)
    if (status !== 200) throw new OperationFailure(`status_${status}`, data.toString())
    return data.toString('latin1')
  }
  return {
    name: '',
    door: 'http',
    promise,
    put: (key, value) => call('put', `{"key":"${btoa(key)}","value":"${Buffer.from(value).toString('base64')}"}`),
    async get(key) {
      const { kvs } = JSON.parse(await call('range', `{"key":"${btoa(key)}"}`)) as { kvs?: readonly { value?: string }[] }
      return kvs === undefined ? undefined : Buffer.from(kvs[0]?.value ?? '', 'base64')
    }
  }
}
