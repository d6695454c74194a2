import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { flagValue } from './flag-value.ts'
import { etcdLeader, etcdProgram, etcdRecipe } from './peers/etcd.ts'
import { createBucketAndFindLeader, natsKvRecipe, natsServerPath } from './peers/nats-kv.ts'
import type { NatsKvName } from './peers/peer-names.ts'
import { programPath, programVersion } from './peers/program.ts'
import { redisCommand, redisProgram, withConnection } from './peers/redis.ts'
import { type PeerRecipe, startPeer } from './peers/replicas.ts'
import { PeerMissing } from './peers/target.ts'
import type { Bench } from './question.ts'

/* For benchmarks that use peers through their usual Node clients: those clients, and servers to connect them to. */

/** Registers a function to run when the measurement ends. The last one registered runs first. */
export type AtEnd = (end: () => Promise<void>) => void

export interface PeerServer {
  /** Port on 127.0.0.1; that of the leader, if there is one. */
  readonly port: number
  readonly version: string
}

/** Loads a package from the folder in `--clients`, since the peers' clients are no dependencies. @throws {PeerMissing} */
export function peerClient(name: string): { readonly library: unknown; readonly version: string } {
  // Scripts for 0.3.0 name the folder with `--bullmq`.
  const manifest = resolve(flagValue('--clients') ?? flagValue('--bullmq') ?? '.', 'node_modules', name, 'package.json')
  if (!existsSync(manifest))
    throw new PeerMissing(`${name} is not installed: run "npm install --prefix FOLDER ${name}", and pass --clients FOLDER`)
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
  return { library: createRequire(manifest)(name), version: `${name} ${version}` }
}

/** Starts each system, and adds a row with its version. A peer that is not installed is left out, and its row says what it needs. */
export async function startInstalled<System extends { readonly version: string }>(
  bench: Bench,
  starts: Readonly<Record<string, () => Promise<System>>>
): Promise<(System & { readonly name: string })[]> {
  const systems = []
  for (const [name, start] of Object.entries(starts)) {
    try {
      const system = await start()
      bench.row({ what: name, version: system.version })
      systems.push({ name, ...system })
    } catch (error) {
      if (!(error instanceof PeerMissing)) throw error
      bench.row({ what: name, skipped: error.message })
    }
  }
  return systems
}

/** One Redis that flushes each write. */
export function serveRedis(atEnd: AtEnd): Promise<PeerServer> {
  const path = programPath(redisProgram)
  return serve(path, atEnd, {
    name: 'redis',
    ports: 1,
    commands: async ([port = 0], folder) => [redisCommand(path, port, folder, '--appendonly', 'yes', '--appendfsync', 'always')],
    async open([port = 0], running) {
      await running.wait('Redis', () => withConnection(port, each => each.call('PING')))
      return port
    }
  })
}

/** Three nats-servers, each with a replica of `kvBucket`. */
export async function serveNatsKv(name: NatsKvName, atEnd: AtEnd): Promise<PeerServer> {
  const path = await natsServerPath(name)
  const recipe = natsKvRecipe(name, path, async (ports, running) => ports[await createBucketAndFindLeader(ports, running)]!)
  return serve(path, atEnd, recipe)
}

/** Three members of etcd. */
export function serveEtcd(atEnd: AtEnd): Promise<PeerServer> {
  const path = programPath(etcdProgram)
  const recipe = etcdRecipe(path, async (ports, running) => {
    const { index, connection } = await running.wait('an etcd leader', () => etcdLeader(ports))
    await connection.close()
    return ports[index]!
  })
  return serve(path, atEnd, recipe)
}

async function serve(path: string, atEnd: AtEnd, recipe: PeerRecipe<number>): Promise<PeerServer> {
  const open: typeof recipe.open = (ports, running) => {
    atEnd(() => running.stop())
    return recipe.open(ports, running)
  }
  return { port: await startPeer({ ...recipe, open }, undefined), version: await programVersion(path) }
}
