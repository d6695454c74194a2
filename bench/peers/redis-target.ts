import { RespClients } from './resp-clients.ts'
import { RespConnection } from './resp-connection.ts'
import { RespError, type RespReply } from './resp.ts'
import { OperationFailure, type Target, type TargetMode, type TargetProcess } from './target.ts'

/** Names of the modes. The rules in `targets.ts` select rows by mode name. */
export const perClient = 'connection per client'
export const shared = 'shared connection'

const replicasToWaitFor = '1'
const waitMs = '5000'

export interface RespTargetOptions {
  readonly version: string
  processes(): readonly TargetProcess[]
  /** Stop what was started. */
  stop(): Promise<void>
}

/** Redis with one primary and its replicas: SET and WAIT 1, GET from the primary. */
export async function openRedis(port: number, options: RespTargetOptions): Promise<Target> {
  const writes = await RespConnection.connect(port)
  // On the same connection, a GET would be delayed by the WAIT before it.
  const reads = await RespConnection.connect(port)
  const grouped = new GroupedWrites(writes)
  const clients = new RespClients([port])
  const modes: TargetMode[] = [
    {
      name: shared,
      promise: 'SETs of a turn, then one WAIT 1; GET from the primary',
      put: (key, value) => grouped.put(key, value),
      get: key => reads.call('GET', key)
    },
    {
      name: perClient,
      promise: 'SET + WAIT 1; GET from the primary',
      put: (key, value) => clients.use(connection => setAndWait(connection, key, value)),
      get: key => clients.use(connection => connection.call('GET', key))
    }
  ]
  return {
    name: 'redis',
    version: options.version,
    less: 'keeps pairs only in memory (no log, no fsync); WAIT 1 counts one replica that has the write in memory, and a failover may lose it; GET reads one node; no versions, the last write wins; all keys on one primary',
    modes,
    prepare: (key, value) => grouped.put(key, value),
    processes: async () => options.processes(),
    async close() {
      writes.close()
      reads.close()
      clients.close()
      await options.stop()
    }
  }
}

/** Dynomite with a rack for each replica: SET and GET with the quorum of its configuration. */
export async function openDynomite(ports: readonly number[], options: RespTargetOptions): Promise<Target> {
  const connections = await Promise.all(ports.map(port => RespConnection.connect(port)))
  const clients = new RespClients(ports)
  let calls = 0
  const next = () => connections[calls++ % connections.length]!
  const put = (key: string, value: Uint8Array) => next().call('SET', key, value)
  return {
    name: 'dynomite',
    version: options.version,
    less: 'keeps pairs only in memory (in Redis without a log); no versions: checksums show which replicas differ, and the last write wins; no failure detection of its own, no hints, no anti-entropy',
    modes: [
      { name: shared, promise: 'DC_QUORUM, a connection to each node', put, get: key => next().call('GET', key) },
      {
        name: perClient,
        promise: 'DC_QUORUM',
        put: (key, value) => clients.use(connection => connection.call('SET', key, value)),
        get: key => clients.use(connection => connection.call('GET', key))
      }
    ],
    prepare: put,
    processes: async () => options.processes(),
    async close() {
      for (const connection of connections) connection.close()
      clients.close()
      await options.stop()
    }
  }
}

/** Send both commands at once, without waiting for the reply to the first. */
function setAndWait(connection: RespConnection, key: string, value: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    let failure: Error | undefined
    connection.send(
      reply => {
        failure = failureOf(reply)
      },
      'SET',
      key,
      value
    )
    connection.send(
      reply => {
        failure ??= waitFailureOf(reply)
        if (failure === undefined) resolve()
        else reject(failure)
      },
      'WAIT',
      replicasToWaitFor,
      waitMs
    )
  })
}

/** A put whose group has not been acknowledged yet. */
interface PendingPut {
  failure: Error | undefined
  resolve(): void
  reject(error: Error): void
}

/** Lets many clients share a connection. All SETs of one turn of the event loop are followed by a single WAIT. */
class GroupedWrites {
  readonly #connection: RespConnection
  #group: PendingPut[] = []

  constructor(connection: RespConnection) {
    this.#connection = connection
  }

  put(key: string, value: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      // This runs before the flush that the connection schedules below, so the WAIT is sent together with the SETs.
      if (this.#group.length === 0) process.nextTick(this.#wait)
      const pending: PendingPut = { failure: undefined, resolve, reject }
      this.#group.push(pending)
      this.#connection.send(
        reply => {
          pending.failure = failureOf(reply)
        },
        'SET',
        key,
        value
      )
    })
  }

  readonly #wait = (): void => {
    const group = this.#group
    this.#group = []
    this.#connection.send(
      reply => {
        const failure = waitFailureOf(reply)
        for (const pending of group) {
          const cause = pending.failure ?? failure
          if (cause === undefined) pending.resolve()
          else pending.reject(cause)
        }
      },
      'WAIT',
      replicasToWaitFor,
      waitMs
    )
  }
}

function failureOf(reply: RespReply | OperationFailure): Error | undefined {
  return reply instanceof RespError || reply instanceof OperationFailure ? reply : undefined
}

function waitFailureOf(reply: RespReply | OperationFailure): Error | undefined {
  return (
    failureOf(reply) ??
    (typeof reply === 'number' && reply >= Number(replicasToWaitFor)
      ? undefined
      : new OperationFailure('not_replicated', `no replica had the write within ${waitMs} ms`))
  )
}
