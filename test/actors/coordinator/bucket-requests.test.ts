import t from 'tap'
import { BucketRequests } from '../../../actors/coordinator/tracing/bucket-requests.ts'
import { limits } from '../../../model/limits.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'

function rig() {
  const metrics = new MetricRegistry()
  const requests = new BucketRequests(metrics)
  const counts = () => new Map(metrics.snapshot()[0]!.series.map(({ labels, value }) => [labels['bucket'], value]))
  return { requests, counts }
}

t.test('buckets: 3 buckets → each has its own count', async t => {
  const { requests, counts } = rig()
  for (const bucket of ['a', 'b', 'a', 'c', 'a']) requests.count(bucket)
  t.same(
    [...counts()],
    [
      ['_others', 0],
      ['a', 3],
      ['b', 1],
      ['c', 1]
    ]
  )
})

t.test('buckets: thousands, one of them busy → the busy one gets its own count, the others stay together', async t => {
  const { requests, counts } = rig()
  let sent = 0
  const send = (bucket: string): void => {
    requests.count(bucket)
    sent++
  }
  for (let at = 0; at < 20_000; at++) {
    send(`bucket-${at}`)
    if (at > 100 && at % 5 === 0) send('busy')
  }
  const all = counts()
  t.equal(all.size, limits.bucketsCountedFirst + 2)
  t.ok(all.get('busy')! > 3_800, `${all.get('busy')} of 4000`)
  t.equal(
    [...all.values()].reduce((sum, count) => sum + count),
    sent,
    'every request is counted once'
  )
})

t.test('buckets: one after the other is busy → the number of counts stays within its limit', async t => {
  const { requests, counts } = rig()
  for (let bucket = 0; bucket < 300; bucket++) for (let at = 0; at < 500; at++) requests.count(`bucket-${bucket}`)
  t.equal(counts().size, limits.bucketsCountedMax + 1)
})
