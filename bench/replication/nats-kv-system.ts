import { NatsRequester } from '../peers/nats-requester.ts'
import { kvBucket } from '../peers/nats-kv-target.ts'
import { createBucketAndFindLeader, natsKvRecipe, natsServerPath, urlOf } from '../peers/nats-kv.ts'
import type { NatsKvName } from '../peers/peer-names.ts'
import { programVersion } from '../peers/program.ts'
import { startPeer } from '../peers/replicas.ts'
import { withTimeout, type ReplicatedSystem } from './system.ts'

const servers = 3
const errorPrefix = '{"error"'

export async function startNatsKvSystem(name: NatsKvName): Promise<ReplicatedSystem> {
  const path = await natsServerPath(name)
  return await startPeer(
    natsKvRecipe(name, path, async (ports, running) => {
      const leader = await createBucketAndFindLeader(ports, running)
      // Connect to a server that stays up, so that the gap does not include the time that a client takes to reconnect.
      const requester = await NatsRequester.connect({ servers: [urlOf(ports[(leader + 1) % servers]!)] })
      return {
        name: `${name} ${await programVersion(path)} (JetStream), single leader`,
        promise: `a majority, ${name === 'nats-kv-flushed' ? 'after' : 'before'} fsync`,
        async put(key, value) {
          const { data } = await withTimeout(requester.request(`$KV.${kvBucket}.${key}`, value))
          if (Buffer.from(data.subarray(0, errorPrefix.length)).toString() === errorPrefix)
            throw new Error('JetStream refused the put')
        },
        async kill() {
          process.kill(running.processes()[leader]!.pid, 'SIGKILL')
          return 'the stream’s leader'
        },
        adders: [],
        async close() {
          await requester.close()
          await running.stop()
        }
      }
    }),
    undefined
  )
}
