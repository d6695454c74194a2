import { connectIfLeader, etcdTarget } from './etcd-target.ts'
import type { GrpcConnection } from './grpc-connection.ts'
import type { OpenTarget } from './target.ts'
import { debianProgram, programPath, programVersion } from './program.ts'
import { type PeerRecipe, replicaFolders, startPeer } from './replicas.ts'

const members = 3
/** A long benchmark creates many revisions, and by default etcd refuses writes beyond 2 GB. */
const quotaBytes = 8 * 1024 ** 3

export const etcdProgram = debianProgram('etcd', 'etcd-server')

/** Start three members with etcd's default settings, except for the quota. */
export const startEtcd: OpenTarget = async ({ signal, doors = ['client'] }) => {
  const path = programPath(etcdProgram)
  const version = await programVersion(path)
  return startPeer(
    etcdRecipe(path, async (ports, running) => {
      const { index, connection } = await running.wait('an etcd leader', () => etcdLeader(ports))
      return etcdTarget(connection, {
        version,
        doors,
        url: urlOf(ports[index]!),
        processes: () => running.processes(),
        stop: () => running.stop()
      })
    }),
    signal
  )
}

/** @param open receives the ports: first those for clients, then those between members */
export function etcdRecipe<T>(path: string, open: PeerRecipe<T>['open']): PeerRecipe<T> {
  return {
    name: 'etcd',
    ports: members * 2,
    async commands(ports, folder) {
      const folders = await replicaFolders(folder, members)
      const clientUrls = ports.slice(0, members).map(urlOf)
      const memberUrls = ports.slice(members).map(urlOf)
      const cluster = memberUrls.map((url, index) => `member-${index + 1}=${url}`).join(',')
      return folders.map((data, index) => {
        const flags = {
          name: `member-${index + 1}`,
          'data-dir': data,
          'listen-client-urls': clientUrls[index]!,
          'advertise-client-urls': clientUrls[index]!,
          'listen-peer-urls': memberUrls[index]!,
          'initial-advertise-peer-urls': memberUrls[index]!,
          'initial-cluster': cluster,
          'initial-cluster-token': 'carillon-bench',
          'initial-cluster-state': 'new',
          'quota-backend-bytes': String(quotaBytes),
          logger: 'zap',
          'log-level': 'error'
        }
        return { path, args: Object.entries(flags).map(([name, value]) => `--${name}=${value}`) }
      })
    },
    open
  }
}

/**
 * Find the leader.
 * @returns its index and a connection to it; undefined if there is none yet
 * @throws {Error} a member does not answer
 */
export async function etcdLeader(
  ports: readonly number[]
): Promise<{ readonly index: number; readonly connection: GrpcConnection } | undefined> {
  for (const [index, port] of ports.slice(0, members).entries()) {
    const connection = await connectIfLeader(port)
    if (connection !== undefined) return { index, connection }
  }
  return undefined
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`
}
