import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NatsRequester } from './nats-requester.ts'
import { createBucket, kvReplicas, natsKvTarget, streamState } from './nats-kv-target.ts'
import type { NatsKvName } from './peer-names.ts'
import { PeerMissing, type Target, type TargetSetting } from './target.ts'
import { findNatsServer } from '../../bus/server/nats-binary.ts'
import { programVersion } from './program.ts'
import { type PeerRecipe, replicaFolders, startPeer, type RunningPeer } from './replicas.ts'

/** Start three servers with JetStream in files, and connect to the leader of the bucket's stream. */
export async function startNatsKv(name: NatsKvName, { signal }: TargetSetting): Promise<Target> {
  const path = await natsServerPath(name)
  const version = await programVersion(path)
  return startPeer(
    natsKvRecipe(name, path, async (ports, running) => {
      const leader = await createBucketAndFindLeader(ports, running)
      const requester = await NatsRequester.connect({ servers: [urlOf(ports[leader]!)] })
      return natsKvTarget(requester, { name, version, processes: () => running.processes(), stop: () => running.stop() })
    }),
    signal
  )
}

/**
 * Path of the nats-server program, the same that this store's hosts use.
 * @throws {PeerMissing} it is not installed, or is too old for this peer
 */
export async function natsServerPath(name: NatsKvName = 'nats-kv'): Promise<string> {
  const { CARILLON_NATS_SERVER: named, PATH: path } = process.env
  const found = await findNatsServer(named, path).catch((error: Error) => {
    throw new PeerMissing(error.message)
  })
  // Older ones than 2.9 are not found at all.
  if (name === 'nats-kv-flushed' && found.version.startsWith('2.9.'))
    throw new PeerMissing(
      `${found.path} is nats-server ${found.version}, but flushing each write needs 2.10 or later: set CARILLON_NATS_SERVER to the path of one`
    )
  return found.path
}

/** @param open receives the ports: first those for clients, then those between servers */
export function natsKvRecipe<T>(
  name: NatsKvName,
  path: string,
  open: PeerRecipe<T>['open'],
  servers = kvReplicas
): PeerRecipe<T> {
  return {
    name,
    ports: servers * 2,
    async commands(ports, folder) {
      const folders = await replicaFolders(folder, servers)
      const routes = ports.slice(servers).map(port => `"nats-route://127.0.0.1:${port}"`)
      const files: string[] = []
      for (const [index, data] of folders.entries()) {
        const file = join(data, 'nats-server.conf')
        await writeFile(file, configOf(name, index, ports[index]!, ports[servers + index]!, data, routes))
        files.push(file)
      }
      return files.map(file => ({ path, args: ['-c', file] }))
    },
    open
  }
}

/** Create the bucket, and wait until three servers have it. @returns the index of the server that leads its stream */
export async function createBucketAndFindLeader(
  ports: readonly number[],
  running: RunningPeer,
  bucket?: string
): Promise<number> {
  const first = await running.wait('a NATS server', () => NatsRequester.connect({ servers: [urlOf(ports[0]!)] }))
  try {
    await running.wait('a JetStream bucket', async () => {
      await createBucket(first, bucket)
      return true
    })
    return await running.wait('replicas of the bucket on three servers', async () => {
      const { leader, followers } = await streamState(first, bucket)
      const index = ports.findIndex((_, at) => nameOf(at) === leader)
      return index >= 0 && followers === kvReplicas - 1 ? index : undefined
    })
  } finally {
    await first.close()
  }
}

function configOf(
  name: NatsKvName,
  index: number,
  port: number,
  routePort: number,
  data: string,
  routes: readonly string[]
): string {
  const flushes = name === 'nats-kv-flushed' ? ', sync_interval: always' : ''
  return `server_name: ${nameOf(index)}
host: 127.0.0.1
port: ${port}
jetstream { store_dir: ${JSON.stringify(join(data, 'jetstream'))}${flushes} }
cluster {
  name: bench
  host: 127.0.0.1
  port: ${routePort}
  routes: [ ${routes.join(', ')} ]
}
`
}

function nameOf(index: number): string {
  return `server-${index + 1}`
}

export function urlOf(port: number): string {
  return `nats://127.0.0.1:${port}`
}
