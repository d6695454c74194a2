import t from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { servingCluster } from '../serving-cluster.ts'

const operations = 30
const idleSeconds = 20

for (const hosts of [3, 7]) {
  t.test(
    `${hosts} hosts, N=3 → a request reaches only its owners, and each host sends 4 probes and answers a second`,
    async t => {
      const { cluster, client } = servingCluster({ seed: 7, hosts, partitions: 16, threads: 1 })
      /** Counts the messages between hosts by kind, with those that follow within a second. */
      const during = (work: () => void): ((kind: RegExp) => number) => {
        const kinds: string[] = []
        cluster.simulation.watch(({ from, to, message, isArrival }) => {
          if (!isArrival && from !== undefined && hostOf(from) !== hostOf(to.address)) kinds.push(message.kind)
        })
        work()
        cluster.clock.advance(1_000)
        cluster.simulation.watch(undefined)
        return kind => kinds.filter(each => kind.test(each)).length
      }
      const keys = Array.from({ length: operations }, (_, index) => keyOfText('b', `k${index}`))
      const puts = during(() => keys.forEach(key => t.equal(client.put('h1', key, 'v')?.kind, 'written')))
      t.equal(puts(/^replicate/), 2 * operations, 'one copy for each other owner')
      t.ok(puts(/^(?!gossip-)/) <= 7 * operations, '2 N messages, and one more if the put is forwarded')
      const gets = during(() => keys.forEach(key => t.same(client.values('h1', key), ['v'])))
      t.ok(gets(/^compare/) >= operations && gets(/^compare/) <= 2 * operations, 'R - 1 or all other owners are asked')
      t.ok(gets(/^(?!gossip-)/) <= 7 * operations)
      const idle = during(() => cluster.clock.advance((idleSeconds - 1) * 1_000))
      t.equal(Math.round(idle(/^gossip-(probe|ack)/) / hosts / idleSeconds), 4)
    }
  )
}
