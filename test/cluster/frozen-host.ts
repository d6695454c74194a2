import type { Test } from 'tap'
import type { DevCluster } from '../../deploy/dev.ts'
import { connect } from '../../api/client/client.ts'
import { pauseLoad } from './cluster-rig.ts'
import { freeze } from './doors/plain-load.ts'

/** It takes two seconds on a quiet machine, as does a write to the frozen host. Detection by unanswered pings takes 15 s. */
const boundMs = 9_000
/** Too few for the client to open a connection to each host. */
const requestsBefore = 3
const requestsAfter = 10
const endMs = 40_000

export async function frozenHost(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'one of 3 hosts freezes with its nats-server → mostly idle clients that are connected to it continue within seconds',
    async t => {
      const frozen = cluster.hosts[1]!
      const [healthyUrl, frozenUrl] = [cluster.servers[0]!, cluster.servers[1]!]
      const clients = await Promise.all(
        [[frozenUrl], [frozenUrl], cluster.servers, cluster.servers, [healthyUrl]].map(async (servers, index) => {
          const store = await connect({ servers })
          t.teardown(() => store.close())
          const bucket = store.bucket<number>('quiet')
          const ask = (number: number): Promise<unknown> =>
            number % 2 === 0 ? bucket.put(`${index}-${number}`, number) : bucket.get(`${index}-${number - 1}`)
          for (let number = 0; number < requestsBefore; number++) await ask(number)
          return { servers, ask }
        })
      )
      const thaw = await freeze(t, frozen, cluster.processOf(frozen.name)!.pid!, true)
      await Promise.all(
        clients.map(async ({ servers, ask }) => {
          let lastMs = performance.now()
          let longestMs = 0
          for (let number = 0; number < requestsAfter; ) {
            const isAnswered = await ask(number).then(
              () => true,
              () => false
            )
            const nowMs = performance.now()
            longestMs = Math.max(longestMs, nowMs - lastMs)
            if (longestMs > endMs) break
            await pauseLoad()
            if (!isAnswered) continue
            number++
            lastMs = nowMs
          }
          t.ok(longestMs < boundMs, `given ${servers.length} servers: ${Math.round(longestMs)} ms without an answer`)
        })
      )
      thaw()
    }
  )
}
