import t from 'tap'
import { scrubAgent } from '../../../actors/repair/scrub/scrub-agent.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import type { WorkKeeperArguments } from '../../../actors/repair/work/work-keeper.ts'
import { recordOf } from '../../actors/records.ts'
import { servingCluster } from '../serving-cluster.ts'
import { areEqual, sumOf } from './exchange-cluster.ts'

const partitions = 8
const behaviours: WorkKeeperArguments['behaviours'] = { scrub: scrubAgent }

t.test('I4: scrub: damaged records that are never read → all are found, and each is repaired and counted once', async t => {
  const { cluster, client } = servingCluster({ seed: 31, hosts: 3, partitions, workBehaviours: behaviours })
  const keys = Array.from({ length: 300 }, (_, index) => keyOfText('b', `k${index}`))
  for (const key of keys) client.put('h1', key, 'x'.repeat(200), undefined, { level: 'all' })
  const damaged = keys.filter((_, index) => index % 7 === 0)
  for (const key of damaged) cluster.machine('h2').disk.corrupt(partitionOf(positionOf(key), partitions), key)
  const { disk } = cluster.machine('h3')
  const miscounted = partitionOf(positionOf(keyOfText('c', 'k')), partitions)
  disk.summary(miscounted)!.change(keyOfText('c', 'k'), undefined, recordOf(2 ** 20 + 1, 1))
  t.equal(sumOf(cluster, 'corrupt_records_total'), 0)
  const reply = client.work('h2', replyTo => ({ kind: 'run', kinds: ['scrub'], replyTo }))
  t.equal(reply?.kind, 'work')
  const isDone = () => sumOf(cluster, 'repaired_records_total') === damaged.length
  t.ok(cluster.simulation.runUntil(isDone, 120_000, 100), `${sumOf(cluster, 'repaired_records_total')} of ${damaged.length}`)
  t.equal(sumOf(cluster, 'corrupt_records_total'), damaged.length)
  t.ok(sumOf(cluster, 'scrub_bytes_total') >= (keys.length - damaged.length) * 200)
  t.ok(areEqual(cluster.machines))
  client.work('h3', replyTo => ({ kind: 'run', kinds: ['scrub'], replyTo }))
  const isCounted = () => disk.summary(miscounted)?.buckets.has('c') === false
  t.ok(cluster.simulation.runUntil(isCounted, 10_000, 100), 'a summary that counts a record too many is replaced')
  const after = client.work('h2', replyTo => ({ kind: 'describe-work', replyTo }))
  const scrubs = after?.kind === 'work' ? after.items.filter(item => item.kind === 'scrub') : []
  t.equal(scrubs.length, cluster.threads)
  t.same(cluster.crashes, [])
})

t.test(
  'scrub: a host restarts during a pass, after it, and two days later → it continues, waits, and begins the next',
  async t => {
    const { cluster, client } = servingCluster({ seed: 32, hosts: 1, threads: 1, partitions, workBehaviours: behaviours })
    const record = recordOf(2 ** 20 + 1, 1, { value: Buffer.alloc(10_000) })
    const keys = Array.from({ length: 8_000 }, (_, index) => keyOfText('b', `k${index}`))
    const { disk } = cluster.machine('h1')
    disk.write(keys.map(key => ({ partition: partitionOf(positionOf(key), partitions), key, record })))
    disk.flush()
    const total = keys.length * record.length
    const shareRead = (): number => sumOf(cluster, 'scrub_bytes_total') / total
    const shareAfterRestart = (skewMs: number): number => {
      cluster.kill('h1', true)
      cluster.host('h1').skew(skewMs)
      cluster.start('h1')
      cluster.clock.run(cluster.clock.now() + 770_000)
      return shareRead()
    }
    client.work('h1', replyTo => ({ kind: 'run', kinds: ['scrub'], replyTo }))
    t.ok(cluster.simulation.runUntil(() => shareRead() > 0.8, 60_000))
    const rest = shareAfterRestart(0)
    t.ok(rest > 0.15 && rest < 0.6, `it read ${rest} of the records`)
    t.equal(shareAfterRestart(0), 0)
    t.ok(shareAfterRestart(2 * 86_400_000) >= 1)
    t.same(cluster.crashes, [])
  }
)

t.test('scrub: the worker crashes within a large partition → its successor continues there', async t => {
  let isDoomed = false
  const scrub: typeof scrubAgent = {
    ...scrubAgent,
    receive(state, message, context) {
      if (!isDoomed) return scrubAgent.receive(state, message, context)
      isDoomed = false
      throw new Error('planted')
    }
  }
  const { cluster, client } = servingCluster({ seed: 33, hosts: 1, threads: 1, partitions, workBehaviours: { scrub } })
  const record = recordOf(2 ** 20 + 1, 1, { value: Buffer.alloc(100_000) })
  const pairs = Array.from({ length: 800 }, (_, index) => ({ partition: 0, key: keyOfText('b', `k${index}`), record }))
  cluster.machine('h1').disk.write(pairs)
  const shareRead = (): number => sumOf(cluster, 'scrub_bytes_total') / (pairs.length * record.length)
  client.work('h1', replyTo => ({ kind: 'run', kinds: ['scrub'], replyTo }))
  t.ok(cluster.simulation.runUntil(() => shareRead() > 0.7, 60_000))
  isDoomed = true
  cluster.clock.run(cluster.clock.now() + 30_000)
  t.equal(cluster.crashes.length, 1)
  t.ok(shareRead() >= 1 && shareRead() < 1.4, `it read ${shareRead()} of the records`)
})
