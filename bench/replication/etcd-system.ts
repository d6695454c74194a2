import { putCall, putRequest, rangeCall, rangeRequest, valueOfRange } from '../peers/etcd-messages.ts'
import { GrpcConnection } from '../peers/grpc-connection.ts'
import { etcdLeader, etcdProgram, etcdRecipe } from '../peers/etcd.ts'
import { programPath, programVersion } from '../peers/program.ts'
import { startPeer } from '../peers/replicas.ts'
import { isSucceeded, replaceCall, replaceRequest } from './etcd-replace.ts'
import { bytesOf, withTimeout, linesOf, type ReplicatedSystem } from './system.ts'

const members = 3

export function startEtcdSystem(): Promise<ReplicatedSystem> {
  const path = programPath(etcdProgram)
  return startPeer(
    etcdRecipe(path, async (ports, running) => {
      const first = await running.wait('an etcd leader', () => etcdLeader(ports))
      await first.connection.close()
      const clients = new MemberConnections(ports.slice(0, members))
      const read = async (key: string) => valueOfRange(await clients.call(rangeCall, rangeRequest(key)))
      const readLines = async (key: string) => linesOf(await read(key))
      return {
        name: `etcd ${await programVersion(path)}, single leader`,
        promise: 'fsynced on a majority',
        put: (key, value) => clients.call(putCall, putRequest(key, value)),
        async kill() {
          const leader = await etcdLeader(ports)
          if (leader === undefined) throw new Error('etcd has no leader to kill')
          await leader.connection.close()
          process.kill(running.processes()[leader.index]!.pid, 'SIGKILL')
          return 'the leader'
        },
        adders: [
          {
            name: 'read, write: the last write wins',
            async add(key, element) {
              await clients.call(putCall, putRequest(key, bytesOf([...(await readLines(key)), element])))
              return { retries: 0, versions: 1 }
            },
            read: readLines
          },
          {
            name: 'read, compare and swap, retry',
            async add(key, element) {
              for (let retries = 0; ; retries++) {
                const before = await read(key)
                const after = bytesOf([...linesOf(before), element])
                if (isSucceeded(await clients.call(replaceCall, replaceRequest(key, before, after))))
                  return { retries, versions: 1 }
              }
            },
            read: readLines
          }
        ],
        async close() {
          await clients.close()
          await running.stop()
        }
      }
    }),
    undefined
  )
}

/** A connection to each member. After a call has failed, the next ones go to another member, as with etcd's own client. */
class MemberConnections {
  readonly #ports: readonly number[]
  readonly #connections = new Map<number, GrpcConnection>()
  #current = 0

  constructor(ports: readonly number[]) {
    this.#ports = ports
  }

  async call(path: string, frame: Uint8Array): Promise<Uint8Array> {
    const port = this.#ports[this.#current % this.#ports.length]!
    try {
      return await withTimeout((await this.#connection(port)).call(path, frame))
    } catch (error) {
      const failed = this.#connections.get(port)
      this.#connections.delete(port)
      this.#current++
      await failed?.close()
      throw error
    }
  }

  async #connection(port: number): Promise<GrpcConnection> {
    const existing = this.#connections.get(port)
    if (existing !== undefined) return existing
    const created = await GrpcConnection.connect(port)
    // Another call may have connected in the meantime.
    const other = this.#connections.get(port)
    if (other !== undefined) {
      await created.close()
      return other
    }
    this.#connections.set(port, created)
    return created
  }

  async close(): Promise<void> {
    for (const connection of this.#connections.values()) await connection.close()
  }
}
