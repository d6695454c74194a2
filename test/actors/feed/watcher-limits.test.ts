import t from 'tap'
import { WatcherLimits } from '../../../actors/feed/feed-server.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import type { Message } from '../../../bus/bus.ts'
import { codecRegistry, Reader, Writer } from '../../../bus/codec.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { fits } from '../../patterns.ts'

t.test('requests for changes with their client → decoded with it; without one, they are as in earlier releases', async t => {
  const codec = codecRegistry(wireCodecs)
  const bytesOf = (message: object): Buffer => {
    const writer = new Writer()
    codec.write(message as Message, writer)
    return Buffer.from(writer.view())
  }
  const plain = { kind: 'pull-changes', bucket: 'b', prefix: 'p', since: '', waitMs: 5 }
  const shared = { ...plain, share: { group: 'g', member: 'm', seen: 3 } }
  for (const message of [plain, shared]) {
    const bytes = bytesOf({ ...message, client: 'user shop' })
    fits(t, codec.read(new Reader().open(bytes)), { share: undefined, ...message, client: 'user shop' })
    fits(t, codec.read(new Reader().open(bytesOf(message))), { share: undefined, ...message, client: undefined })
    t.same(bytes.subarray(0, bytesOf(message).length), bytesOf(message))
  }
  const earlier = { ...plain, share: { workMs: 500, ...shared.share } }
  const caller = { user: 'shop', isProven: true, mayReset: false }
  const named = bytesOf({ ...plain, share: { caller, ...earlier.share } })
  fits(t, codec.read(new Reader().open(named)), { share: { caller, ...earlier.share } })
  t.same(named.subarray(0, bytesOf(earlier).length), bytesOf(earlier))
})

t.test('watchers: limits of a bucket and of a client → refused with the limit and its place, and counted', async t => {
  const metrics = new MetricRegistry()
  const limits = new WatcherLimits({ metrics, log: silentLog })
  const open = [
    { prefix: 'orders\0', client: 'user shop' },
    { prefix: 'orders\0eu-', client: 'client.x' },
    { prefix: 'orders-old\0', client: 'user shop' }
  ]
  const excess = (bucket: string, client: string | undefined, ofBucket: number, ofClient: number) =>
    limits.enforce({ bucket, client }, { ofBucket, ofClient }, open, 0)
  t.equal(excess('orders', 'user shop', 3, 3), undefined)
  t.equal(excess('orders', undefined, 0, 1), undefined, 'the door has counted it')
  fits(t, excess('orders', 'user shop', 2, 0), {
    code: 'rate_limited',
    limit: 2,
    detail: /^bucket orders is limited to 2 open feeds/
  })
  fits(t, excess('x', 'user shop', 2, 2), { code: 'rate_limited', limit: 2, detail: /^the user shop .*\(limits\.watchers\)/ })
  fits(t, excess('x', 'client.x', 2, 1), { detail: /^one connection is limited to 1 open feed at/ })
  const counted = metrics.snapshot().find(({ name }) => name === 'limits_exceeded_total')
  fits(
    t,
    counted?.series.map(({ labels, value }) => [labels['scope'], value]),
    [
      ['bucket', 1],
      ['client', 2]
    ]
  )
})
