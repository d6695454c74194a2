import t from 'tap'
import type { StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import * as errors from '../../../api/requests/errors.ts'
import { type Address, refTo } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { actorNameOf, acceptAll, Coordinators, got, putOf, rejection, ringOf, written } from './client-coordinators.ts'

const hosts = ['a', 'b', 'c']
const view = ringOf(hosts)
const key = keyOfText('default', 'alice')
const partition = partitionOf(positionOf(key), view.partitions)
/** Preference list of `key`, by host name. */
const owners = view.owners[partition]!.map(index => hosts[index]!)

t.test(
  'store core: a put → sent to an owner’s coordinator with its options and deadline, and resolved with the answer',
  async t => {
    const cluster = new Coordinators(hosts, acceptAll)
    const core = cluster.core({ view })
    const reply = await cluster.settle(
      core.put(putOf(key, { ttlSeconds: 9, ifMatch: 'ab', context: written.context }), { replicas: 2 }, 500)
    )
    t.same(reply, written)
    const [seen] = cluster.requests
    t.ok(owners.includes(seen!.at))
    t.equal(actorNameOf(seen!.envelope), 'coordinator')
    t.ok(seen!.envelope.budgetMs > 0 && seen!.envelope.budgetMs <= 500)
    fits(t, seen!.request, {
      kind: 'put',
      key,
      hops: 0,
      ttlSeconds: 9,
      ifMatch: 'ab',
      context: written.context,
      options: { replicas: 2 }
    })
    await core.close()
  }
)

t.test('store core: 300 gets in one turn → one batch for each coordinator, and each get has its own reply', async t => {
  const cluster = new Coordinators(hosts, request =>
    request.kind === 'get' ? got({ siblings: Buffer.from(request.key) }) : written
  )
  const core = cluster.core({ view })
  const keys = Array.from({ length: 300 }, (_, index) => keyOfText('default', `key-${index}`))
  const replies = await cluster.settle(Promise.all(keys.map(each => core.get(each, {}, 1_000))))
  t.same(
    replies.map(reply => Buffer.from(reply.siblings).toString()),
    keys
  )
  t.equal(cluster.batches.length, 3)
  t.equal(core.figures().waiting, 0)
  await core.close()
})

t.test('store core: no coordinator answers a put → Timeout at its deadline, indeterminate, and it is sent once', async t => {
  const cluster = new Coordinators(hosts, () => undefined)
  const core = cluster.core({ view })
  const before = cluster.clock.now()
  const error = await cluster.settle(rejection(core.put(putOf(key), {}, 300)))
  const tookMs = cluster.clock.now() - before
  t.ok(error instanceof errors.Timeout)
  fits(t, error, { code: 'timeout', outcome: 'indeterminate' })
  t.ok(tookMs >= 300 && tookMs < 330, `it took ${tookMs} ms`)
  t.equal(cluster.requests.length, 1)
  fits(t, core.figures(), { waiting: 0, timeouts: 1, retries: 0 })
  await core.close()
})

t.test('store core: the coordinator does not answer a get → another one is asked after a quarter of the timeout', async t => {
  let silent: string | undefined
  const cluster = new Coordinators(hosts, (_, at) => {
    silent ??= at
    return at === silent ? undefined : got()
  })
  const core = cluster.core({ view })
  await cluster.settle(core.get(key, {}, 400))
  t.ok(cluster.clock.now() >= 100 && cluster.clock.now() < 200)
  t.equal(core.figures().hedges, 1)
  await core.close()
})

t.test('store core: a put is refused as overloaded → retried twice with pauses, then rejected with the figures', async t => {
  const cluster = new Coordinators(hosts, () => ({
    kind: 'refused',
    fault: fault('overloaded', 'too much', { limit: 5, size: 6, outcome: 'refused' }),
    epoch: view.epoch
  }))
  const core = cluster.core({ view })
  const error = await cluster.settle(rejection(core.put(putOf(key), {}, 1_000)))
  t.ok(error instanceof errors.Overloaded)
  fits(t, error, { limit: 5, size: 6, outcome: 'refused' })
  t.equal(cluster.requests.length, 3)
  t.ok(cluster.requests[1]!.nowMs - cluster.requests[0]!.nowMs >= 8)
  await core.close()
})

t.test('store core: no coordinator answers a get → sent four times to three hosts, then Timeout at its deadline', async t => {
  const cluster = new Coordinators(hosts, () => undefined)
  const core = cluster.core({ view })
  const error = await cluster.settle(rejection(core.get(key, {}, 400)))
  t.ok(error instanceof errors.Timeout)
  t.equal(error.outcome, undefined)
  t.equal(cluster.requests.length, 4)
  t.equal(new Set(cluster.requests.map(each => each.at)).size, 3)
  t.ok(cluster.clock.now() >= 400 && cluster.clock.now() < 420)
  await core.close()
})

t.test('store core: a put is returned undelivered → sent again; refused as indeterminate → not sent again', async t => {
  for (const reason of ['no-such-actor', 'overloaded'] as const) {
    let calls = 0
    const cluster = new Coordinators(hosts, () => (++calls === 1 ? cluster.undelivered(reason) : written))
    const core = cluster.core({ view })
    await cluster.settle(core.put(putOf(key), {}, 1_000))
    t.equal(calls, 2, reason)
    await core.close()
  }
  const cluster = new Coordinators(hosts, () => ({
    kind: 'refused',
    fault: fault('overloaded', 'too much', { outcome: 'indeterminate' }),
    epoch: view.epoch
  }))
  const core = cluster.core({ view })
  fits(t, await cluster.settle(rejection(core.put(putOf(key), {}, 1_000))), { code: 'overloaded', outcome: 'indeterminate' })
  t.equal(cluster.requests.length, 1)
  await core.close()
})

t.test('store core: an owner’s disk is full → the put goes to another owner; all are full → storage_full', async t => {
  const full = { kind: 'refused', fault: fault('storage_full', 'no room', { outcome: 'refused' }), epoch: view.epoch } as const
  let calls = 0
  const one = new Coordinators(hosts, () => (++calls === 1 ? full : written))
  const core = one.core({ view })
  await one.settle(core.put(putOf(key), {}, 1_000))
  t.equal(new Set(one.requests.map(each => each.at)).size, 2)
  await core.close()

  const all = new Coordinators(hosts, () => full)
  const other = all.core({ view })
  fits(t, await all.settle(rejection(other.put(putOf(key), {}, 1_000))), { code: 'storage_full', outcome: 'refused' })
  t.equal(new Set(all.requests.map(each => each.at)).size, 3)
  await other.close()
})

t.test('store core: two of three owners have no ring yet → after one refusal each, puts go to the third at once', async t => {
  const starting = { kind: 'refused', fault: fault('unavailable', 'no ring yet', { outcome: 'refused' }), epoch: '' } as const
  const cluster = new Coordinators(hosts, (_request, at) => (at.startsWith('c.') ? written : starting))
  const core = cluster.core({ view })
  for (let put = 0; put < 10; put++) await cluster.settle(core.put(putOf(key, { mode: 'create' }), {}, 1_000))
  t.ok(cluster.requests.length <= 12, `${cluster.requests.length} requests for 10 puts`)
  await core.close()
})

t.test('store core: a put expires before it is handled → timeout, refused', async t => {
  const cluster = new Coordinators(hosts, () => cluster.undelivered('expired'))
  const core = cluster.core({ view })
  fits(t, await cluster.settle(rejection(core.put(putOf(key), {}, 1_000))), { code: 'timeout', outcome: 'refused' })
  await core.close()
})

t.test('store core: puts are always undelivered, timeout of a minute → given up after five attempts', async t => {
  const cluster = new Coordinators(hosts, () => cluster.undelivered('no-such-actor'))
  const core = cluster.core({ view })
  const error = await cluster.settle(rejection(core.put(putOf(key), {}, 60_000)))
  fits(t, error, { code: 'unavailable', outcome: 'refused' })
  t.equal(cluster.requests.length, 5)
  t.ok(cluster.clock.now() < 1_000)
  await core.close()
})

t.test('store core: a coordinator refuses with a fault → rejected with its class, code and figures', async t => {
  for (const [code, of] of [
    ['key_exists', errors.KeyExists],
    ['quorum_unavailable', errors.QuorumUnavailable],
    ['too_large', errors.TooLarge],
    ['precondition_failed', errors.PreconditionFailed],
    ['corrupt_record', errors.CorruptRecord]
  ] as const) {
    const cluster = new Coordinators(hosts, () => ({
      kind: 'refused',
      fault: fault(code, 'why', { needed: 2, answered: 1, outcome: 'indeterminate' }),
      epoch: view.epoch
    }))
    const core = cluster.core({ view })
    const error = await cluster.settle(rejection(core.delete({ key, context: undefined, ifMatch: '' }, {}, 1_000)))
    t.ok(error instanceof of, code)
    t.equal(error.name, of.name)
    fits(t, error, { code, needed: 2, answered: 1, outcome: 'indeterminate', message: 'why' })
    await core.close()
  }
})

t.test('store core: 10 requests in flight, the limit → one more is refused with the figures', async t => {
  const cluster = new Coordinators(hosts, acceptAll)
  const core = cluster.core({ view, requestsMax: 10 })
  const ten = Array.from({ length: 10 }, () => core.get(key, {}, 1_000))
  const error = await cluster.settle(rejection(core.put(putOf(key), {}, 1_000)))
  t.ok(error instanceof errors.Overloaded)
  fits(t, error, { limit: 10, size: 10, outcome: 'refused' })
  await cluster.settle(Promise.all(ten))
  await cluster.settle(core.get(key, {}, 1_000))
  await core.close()
})

t.test('store core: replies that are late, repeated, or for another incarnation → dropped', async t => {
  const cluster = new Coordinators(hosts, () => undefined)
  const core = cluster.core({ view })
  const late = rejection(core.get(key, {}, 50))
  await cluster.settle(late)
  const { at, request } = cluster.requests[0]!
  cluster.reply(at, request.replyTo, got())
  cluster.answer = (next, host, envelope) => {
    const name = host.slice(0, host.indexOf('.'))
    const { replyTo } = envelope.message as StoreRequest
    cluster.reply(name, { ...replyTo, incarnation: replyTo.incarnation + 1 }, got({ answered: 9 }))
    cluster.reply(name, replyTo, got({ answered: 3 }))
    cluster.reply(name, replyTo, got({ answered: 4 }))
    return undefined
  }
  t.equal((await cluster.settle(core.get(key, {}, 1_000))).answered, 3)
  cluster.clock.advance(100)
  t.equal(core.figures().waiting, 0)
  await core.close()
})

t.test('store core: ask → one reply from any actor; listen → all messages to the listener, until unlisten', async t => {
  const cluster = new Coordinators(hosts, () => ({ kind: 'described', name: 'a' }) as never)
  const core = cluster.core({ view })
  const to = refTo('a.data-0.host' as Address) as never
  fits(t, await cluster.settle(core.ask(to, { kind: 'describe' }, 1_000)), { kind: 'described', name: 'a' })
  const received: string[] = []
  const ref = core.listen(message => void received.push(message.kind))
  const sendTwo = () => {
    cluster.reply('a', ref, { kind: 'ring' })
    cluster.reply('a', ref, { kind: 'buckets' })
    cluster.flush()
    cluster.clock.advance(10)
  }
  sendTwo()
  t.same(received, ['ring', 'buckets'])
  core.unlisten(ref)
  sendTwo()
  t.equal(received.length, 2)
  cluster.kill('a')
  fits(t, await cluster.settle(rejection(core.ask(to, { kind: 'describe' }, 1_000))), { code: 'unavailable' })
  cluster.answer = () => ({ kind: 'refused', fault: fault('forbidden', 'no'), epoch: '' })
  cluster.start('a')
  fits(t, await cluster.settle(rejection(core.ask(to, { kind: 'describe' }, 1_000))), { code: 'forbidden' })
  await core.close()
})

t.test('store core: closed with requests in flight → they are rejected, and no timer is left', async t => {
  const cluster = new Coordinators(hosts, () => undefined)
  const core = cluster.core({ view })
  const put = rejection(core.put(putOf(key), {}, 1_000))
  const get = rejection(core.get(key, {}, 1_000))
  await core.close()
  fits(t, await put, { code: 'unavailable', outcome: 'indeterminate' })
  fits(t, await get, { code: 'unavailable', outcome: undefined })
  fits(t, await rejection(core.get(key, {}, 1_000)), { code: 'unavailable' })
  cluster.clock.advance(5_000)
  t.equal(cluster.clock.waiting, 0)
})

t.test('store core: timeouts from 1 ms to 30 s → each ends at its deadline, at most 16 ms late', async t => {
  const cluster = new Coordinators(hosts, () => undefined)
  const core = cluster.core({ view })
  const timeouts = [1, 5, 8, 9, 100, 4_095, 4_096, 4_200, 9_000, 30_000]
  const ended: number[] = []
  const all = Promise.all(
    timeouts.map(timeoutMs =>
      core.put(putOf(key), {}, timeoutMs).catch(() => {
        ended.push(timeoutMs)
        t.ok(
          cluster.clock.now() >= timeoutMs && cluster.clock.now() <= timeoutMs + 16,
          `a timeout of ${timeoutMs} ms ended after ${cluster.clock.now()} ms`
        )
      })
    )
  )
  await cluster.settle(all, 40_000)
  t.same(
    ended.toSorted((a, b) => a - b),
    timeouts
  )
  await core.close()
})
