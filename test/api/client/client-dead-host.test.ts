import t from 'tap'
import { type Message, threadAddressOf } from '../../../bus/bus.ts'
import { HedgeDelay } from '../../../api/requests/retry-policy.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { acceptAll, Coordinators, got, putOf, rejection, ringOf, written } from './client-coordinators.ts'

const hosts = ['a', 'b', 'c']
const view = ringOf(hosts)
const key = keyOfText('default', 'alice')
const first = hosts[view.owners[partitionOf(positionOf(key), view.partitions)]![0]!]!
const minuteMs = 60_000
/** Creates go to the first owner. */
const create = { mode: 'create' } as const

/** All owners answer except the first. */
function rig() {
  const cluster = new Coordinators(hosts, (request, at) => (at.startsWith(`${first}.`) ? undefined : acceptAll(request)))
  const core = cluster.core({ view })
  const startedMs = cluster.clock.now()
  const tookMs = () => cluster.clock.now() - startedMs
  return { cluster, core, tookMs }
}

t.test(
  'dead host: a put that had arrived → indeterminate within two seconds, not sent again; one that had not → sent to another host',
  async t => {
    const { cluster, core, tookMs } = rig()
    const put = rejection(core.put(putOf(key, create), {}, minuteMs))
    cluster.clock.advance(20)
    cluster.kill(first)
    await cluster.settle(core.put(putOf(key, create), {}, minuteMs))
    fits(t, await cluster.settle(put), { code: 'unavailable', outcome: 'indeterminate' })
    t.ok(tookMs() < 2_000, `it took ${tookMs()} ms`)
    t.equal(cluster.requests.filter(each => each.at === first).length, 1)
    t.equal(cluster.requests.length, 2)
    fits(t, core.figures(), { lost: 1, timeouts: 0, waiting: 0 })
    await core.close()
  }
)

t.test('dead host: 16 puts wait for it, no other requests → they end within a second, and are not sent again', async t => {
  const { cluster, core, tookMs } = rig()
  const puts = Array.from({ length: 16 }, () => rejection(core.put(putOf(key, create), {}, 2_000)))
  cluster.clock.advance(20)
  cluster.kill(first)
  for (const each of puts) fits(t, await cluster.settle(each), { code: 'unavailable', outcome: 'indeterminate' })
  t.ok(tookMs() < 1_000, `it took ${tookMs()} ms`)
  t.equal(cluster.requests.length, puts.length)
  fits(t, core.figures(), { lost: puts.length, timeouts: 0, waiting: 0 })
  await core.close()
})

t.test('frozen host: the ring marks it as down, or no longer has it → a put that waits for it ends', async t => {
  for (const next of [ringOf(hosts, {}, { [first]: 'down' }), ringOf(hosts.filter(host => host !== first))]) {
    const { cluster, core, tookMs } = rig()
    const put = rejection(core.put(putOf(key, create), {}, minuteMs))
    cluster.clock.after(3_000, () => core.setView(next))
    fits(t, await cluster.settle(put), { code: 'unavailable', outcome: 'indeterminate' })
    t.ok(tookMs() >= 3_000 && tookMs() < 6_000, `it took ${tookMs()} ms`)
    await core.close()
  }
})

t.test('frozen host: a put with a timeout of a minute waits for it → other requests avoid it after half a second', async t => {
  const { cluster, core, tookMs } = rig()
  core.put(putOf(key, create), {}, minuteMs).catch(() => {})
  cluster.clock.advance(600)
  await cluster.settle(core.put(putOf(key, create), {}, minuteMs))
  t.ok(tookMs() < 700, `it took ${tookMs()} ms`)
  await core.close()
})

t.test('lost connection: a put in flight → ends within a second; a put sent afterwards → has its full timeout', async t => {
  const { cluster, core, tookMs } = rig()
  const put = rejection(core.put(putOf(key, create), {}, minuteMs))
  cluster.clock.advance(100)
  core.disconnected()
  cluster.clock.advance(1)
  const later = rejection(core.put(putOf(key, create), {}, 5_000))
  fits(t, await cluster.settle(put), { code: 'unavailable', outcome: 'indeterminate' })
  t.ok(tookMs() < 800, `it took ${tookMs()} ms`)
  fits(t, await cluster.settle(later), { code: 'timeout', outcome: 'indeterminate' })
  await core.close()
})

t.test(
  'host that shuts down: it announces its end → its last answer still counts, and further requests go to other hosts',
  async t => {
    const cluster = new Coordinators(hosts, acceptAll)
    const core = cluster.core({ view })
    const before = core.put(putOf(key, create), {}, minuteMs)
    core.endsSoon(threadAddressOf(first, 'data-0'))
    await cluster.settle(before)
    t.equal(cluster.requests.length, 1)
    for (let turn = 0; turn < 10; turn++) {
      await cluster.settle(core.put(putOf(key, create), {}, minuteMs))
      await cluster.settle(core.get(key, {}, minuteMs))
    }
    t.same(
      cluster.requests.slice(1).filter(each => each.at.startsWith(`${first}.`)),
      []
    )
    await core.close()
  }
)

t.test(
  'slow hosts: answers take ten seconds → a put is sent once, and a get is repeated after longer and longer pauses',
  async t => {
    const cluster: Coordinators = new Coordinators(hosts, (request, at) => {
      const reply = request.kind === 'get' ? got() : written
      cluster.clock.after(10_000, () => {
        cluster.reply(at.slice(0, at.indexOf('.')), request.replyTo, reply)
        cluster.flush()
      })
      return undefined
    })
    const core = cluster.core({ view })
    await cluster.settle(core.put(putOf(key), {}, minuteMs))
    t.equal(cluster.requests.length, 1)
    await cluster.settle(core.get(key, {}, minuteMs))
    const sentMs = cluster.requests.slice(1).map(({ nowMs }) => nowMs)
    t.ok(sentMs.length <= 5, `sent ${sentMs.length} times`)
    t.ok(sentMs.slice(2).every((atMs, index) => atMs - sentMs[index + 1]! > sentMs[index + 1]! - sentMs[index]!))
    await core.close()
  }
)

t.test('hedge delay: answers get slower, then quicker → it follows them, up to a quarter of the timeout', async t => {
  const delay = new HedgeDelay()
  t.same(
    [400, 2_000, 60_000].map(timeoutMs => delay.msFor(timeoutMs, 0)),
    [100, 500, 500]
  )
  t.equal(delay.msFor(60_000, 3), 4_000)
  for (let answers = 0; answers < 200; answers += 1) delay.answered(1_500)
  t.same(
    [400, 2_000, 60_000].map(timeoutMs => delay.msFor(timeoutMs, 0)),
    [100, 500, 2_000]
  )
  for (let answers = 0; answers < 2_000; answers += 1) delay.answered(3)
  t.equal(delay.msFor(60_000, 0), 500)
})

t.test(
  'create: sent again after its host died, and refused with key_exists → indeterminate, since its first attempt may have stored it',
  async t => {
    const cluster = new Coordinators(hosts, request =>
      request.kind === 'get'
        ? got()
        : { kind: 'refused', fault: fault('key_exists', 'no', { outcome: 'refused' }), epoch: view.epoch }
    )
    const core = cluster.core({ view })
    fits(t, await cluster.settle(rejection(core.put(putOf(key, create), {}, 1_000))), { code: 'key_exists', outcome: 'refused' })
    cluster.kill(first)
    fits(t, await cluster.settle(rejection(core.put(putOf(key, create), {}, 1_000))), {
      code: 'key_exists',
      outcome: 'indeterminate'
    })
    await core.close()
  }
)

t.test('slow put: the check of its host is refused or not delivered → indeterminate, and the put is not sent again', async t => {
  const why = fault('rate_limited', 'too many', { outcome: 'refused', retryAfterMs: 10 })
  for (const answer of [{ kind: 'refused', fault: why, epoch: '' }, undefined]) {
    const puts: Message[] = []
    const rig = new Coordinators(hosts, request => {
      if ((request as Message).kind === 'put') puts.push(request)
      if ((request as Message).kind !== 'host-check') return undefined
      return answer ?? rig.undelivered('overloaded')
    })
    const core = rig.core({ view: ringOf(hosts) })
    fits(t, await rejection(rig.settle(core.put(putOf(key), {}, 1_000))), { code: 'timeout', outcome: 'indeterminate' })
    t.equal(puts.length, 1)
    fits(t, core.figures(), { retries: 0, waiting: 0 })
  }
})

t.test(
  'client: a put is in flight when a read finds its host dead → the put may have arrived, and is not sent again',
  async t => {
    const rig = new Coordinators(hosts, () => undefined)
    const core = rig.core({ view: ringOf(hosts), asksOwners: true })
    const put = core.put(putOf(key), {}, 1_000)
    put.catch(() => {})
    rig.clock.run(rig.clock.now() + 10)
    t.equal(rig.requests.length, 1)
    for (const host of hosts) rig.kill(host)
    core.get(key, { replicas: 3 }, 1_000).catch(() => {})
    fits(t, await rejection(rig.settle(put)), { outcome: 'indeterminate' })
    fits(t, core.figures(), { waiting: 0 })
  }
)
