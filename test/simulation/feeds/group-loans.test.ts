import t from 'tap'
import { feedServerOf } from '../../../actors/feed/feed-protocol.ts'
import type { GroupsListed, GroupStatus } from '../../../actors/feed/groups/group-protocol.ts'
import type { ChangesOptions } from '../../../api/client/feeds/change-feed.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { Store } from '../../../api/client/store.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { meetingPlace } from '../../../api/feed-place.ts'
import { refTo, threadAddressOf } from '../../../bus/bus.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { watchRing } from '../repair/exchange-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const name = { bucket: 'b', prefix: '', group: 'g' }
const stepMs = 20

/** Three hosts, and consumers that run the client's loop. `calls` has the start and the end of each call of a handler. */
async function rig(seed: number) {
  const { cluster } = servingCluster({ seed, hosts: 3, partitions: 8, isRepairing: true })
  const { clock, network, simulation } = cluster
  const views = watchRing(cluster)
  simulation.runUntil(() => views.size === 3, 10_000, 100)
  const host = meetingPlace(views.get('h1')!.hosts, 'g')!.name
  const witness = host === 'h1' ? 'h2' : 'h1'
  const calls: string[] = []
  const unmarkedRepeats: string[] = []

  const until = async (holds: () => boolean, limitMs = 60_000): Promise<void> => {
    for (const endMs = clock.now() + limitMs; !holds(); simulation.run(clock.now() + stepMs)) {
      if (clock.now() >= endMs) throw new Error(`waited in vain for ${holds}; the calls were ${calls.join(', ')}`)
      await new Promise(resolve => setImmediate(resolve))
    }
  }
  const run = async <T>(work: Promise<T>): Promise<T> => {
    let isOver = false
    void Promise.allSettled([work]).then(() => (isOver = true))
    await until(() => isOver)
    return await work
  }
  /** @param hidden a host that this program takes for down */
  const connect = (program: string, hidden = '') => {
    const random = (): number => simulation.random.next()
    const core = new StoreCore({ bus: network.bus(threadAddressOf(program, 'app')), clock, random })
    const learn = (): void => {
      const view = views.get(witness)!
      core.setView({ ...view, hosts: view.hosts.map(each => (each.name === hidden ? { ...each, state: 'down' } : each)) })
      clock.after(500, learn)
    }
    learn()
    const admin = () => Promise.reject(new Error('consumers need no administration'))
    const ports = { core, clock, random, admin, watch: () => new EventQueue<never>(1, () => {}), close: () => core.close() }
    return {
      core,
      bucket: new Store(ports, { timeoutMs: 10_000, pairBytesMax: 10_240, inFlightMax: 16 }).bucket<number, string>('b')
    }
  }
  const operator = connect('operator')
  const order = <R extends GroupsListed>(message: { kind: string; key?: string }): Promise<R> =>
    run(operator.core.ask<R>(refTo(feedServerOf(threadAddressOf(witness, 'data-0'))), { ...name, ...message }, 20_000))
  const status = async (): Promise<GroupStatus> => (await order({ kind: 'list-groups' })).groups[0]!

  /** Starts a consumer, whose loop starts again after a throw. @param handle gives the time that a call takes, or throws */
  const consume = async (program: string, handle: (call: string) => number, options: ChangesOptions = {}, hidden = '') => {
    const { bucket } = connect(program, hidden)
    let feed = bucket.changes({ group: 'g', ...options })
    await run(feed.ready())
    let isStopped = false
    const loop = async (): Promise<void> => {
      for await (const { key, value, attempt, repeated } of feed) {
        const call = `${key}${value}${attempt === 1 ? '' : `#${attempt}`}`
        if (!repeated && calls.includes(`(${call}`)) unmarkedRepeats.push(call)
        calls.push(`(${call}`)
        await pause(clock, handle(call))
        calls.push(`${call})`)
      }
    }
    const again = (): void => {
      if (isStopped) return
      feed = bucket.changes({ group: 'g', ...options })
      loop().catch(again)
    }
    loop().catch(again)
    return () => {
      isStopped = true
      return run(feed.return())
    }
  }
  const set = (key: string, value: number) => run(operator.bucket.set(key, value))
  const wait = (ms: number) => run(pause(clock, ms))
  return { cluster, host, witness, calls, unmarkedRepeats, until, run, connect, wait, set, order, status, consume }
}

/** The first call of all takes this long, and later ones no time. */
function slowOnce(ms: number): () => number {
  const times = [ms]
  return () => times.pop() ?? 0
}

t.test('loans: the host of a group stops or dies during a long call, and returns → the key stays with its consumer', async t => {
  for (const [seed, ends] of (['stop', 'kill'] as const).entries()) {
    const { cluster, host, calls, until, wait, set, consume } = await rig(seed + 1)
    const handle = slowOnce(60_000)
    for (const program of ['one', 'other']) await consume(program, handle)
    await set('a', 1)
    await until(() => calls.length > 0)
    await set('a', 2)
    if (ends === 'stop') cluster.stop(host)
    else cluster.kill(host, false)
    await wait(5_000)
    await set('b', 1)
    await until(() => calls.includes('b1)'), 10_000)
    cluster.start(host)
    await wait(20_000)
    await consume('third', handle)
    await until(() => calls.includes('a2)'))
    t.same(
      calls.filter(call => call.includes('a')),
      ['(a1', 'a1)', '(a2', 'a2)'],
      ends
    )
  }
})

t.test('loans: the host of a group freezes, and another serves meanwhile → the first repeats nothing after the thaw', async t => {
  const { cluster, host, calls, unmarkedRepeats, until, wait, set, consume } = await rig(8)
  const stop = await consume('one', slowOnce(3_400))
  await set('a', 1)
  await until(() => calls.length > 0)
  await set('b', 1)
  await wait(500)
  cluster.host(host).pause()
  await until(() => calls.includes('b1)'))
  await stop()
  cluster.host(host).resume()
  await consume('next', () => 0)
  await set('c', 1)
  await wait(15_000)
  t.same([calls.slice(calls.indexOf('b1)') + 1), unmarkedRepeats], [['(c1', 'c1)'], []])
})

t.test('loans: a host is cut off with a backlog and a consumer, and restarts → no old value follows a new one', async t => {
  const { cluster, host, calls, until, wait, set, consume } = await rig(9)
  const keys = Array.from({ length: 60 }, (_, at) => `k${at}-`)
  await consume('inside', () => 1_000)
  for (const key of keys) await set(key, 1)
  cluster.network.partition([
    [host, 'inside'],
    [...['h1', 'h2', 'h3'].filter(each => each !== host), 'outside', 'operator']
  ])
  await wait(8_000)
  for (const key of keys) await set(key, 2)
  await consume('outside', () => 0)
  await until(() => keys.every(key => calls.includes(`${key}2)`)))
  await wait(30_000)
  cluster.stop(host)
  cluster.network.heal()
  cluster.start(host)
  await wait(20_000)
  t.same(
    keys.filter(key => calls.findLast(call => call.startsWith(key)) !== `${key}2)`),
    []
  )
})

t.test('loans: two hosts cannot reach each other, and each has a consumer → one of them keeps the group', async t => {
  const { cluster, host, witness, calls, wait, set, consume } = await rig(10)
  const other = ['h1', 'h2', 'h3'].find(each => each !== host && each !== witness)!
  await consume('one', () => 0)
  await consume('other', () => 0, {}, witness)
  cluster.network.partition([
    [host, 'one'],
    [other, 'other']
  ])
  await wait(30_000)
  await set('a', 1)
  await wait(10_000)
  t.same(calls, ['(a1', 'a1)'])
})

t.test('loans: a consumer finishes too late, and its loop ends while it is cut off → it reports that afterwards', async t => {
  const { cluster, calls, until, wait, set, connect, consume, run } = await rig(11)
  const feed = connect('slow').bucket.changes({ group: 'g' })
  await run(feed.ready())
  await set('a', 1)
  await run(feed.next())
  await consume('other', () => 0)
  cluster.network.partition([['slow'], ['h1', 'h2', 'h3', 'other', 'operator']])
  await set('a', 2)
  await until(() => calls.includes('a2)'))
  feed.confirm()
  await run(feed.return())
  await wait(20_000)
  cluster.network.heal()
  await wait(10_000)
  t.same(calls, ['(a2', 'a2)', '(a2', 'a2)'])
})

t.test('loans: consumers disagree on the host of their group → one host serves both, and each change comes once', async t => {
  const { host, calls, until, wait, set, status, consume } = await rig(3)
  await consume('one', () => 300)
  await consume('other', () => 300, {}, host)
  for (const key of 'abcdefgh') await set(key, 1)
  await until(() => calls.length === 16, 2_000)
  await wait(15_000)
  t.equal(calls.length, 16)
  fits(t, await status(), { members: 2, host, behind: 0 })
})

t.test('loans: a consumer is cut off during a call that ends late → the newer value is handled once more', async t => {
  const { cluster, calls, until, wait, set, consume } = await rig(4)
  await consume('slow', slowOnce(20_000))
  await set('a', 1)
  await until(() => calls.length > 0)
  await consume('other', () => 0)
  cluster.network.partition([['slow'], ['h1', 'h2', 'h3', 'other', 'operator']])
  await set('a', 2)
  await until(() => calls.includes('a1)'))
  cluster.network.heal()
  await wait(15_000)
  t.same(calls, ['(a1', '(a2', 'a2)', 'a1)', '(a2', 'a2)'])
})

t.test('loans: a call exceeds handlerTimeoutMs → another consumer gets the change as a second attempt', async t => {
  const { calls, until, set, consume } = await rig(5)
  const handle = slowOnce(1_000_000)
  for (const program of ['one', 'other']) await consume(program, handle, { handlerTimeoutMs: 3_000 })
  await set('a', 1)
  await until(() => calls.length === 3, 3_500)
  t.same(calls, ['(a1', '(a1#2', 'a1#2)'])
})

t.test('loans: a change always throws → it is named, outlasts its host, and ends when it is skipped', async t => {
  for (const isServed of [true, false]) {
    const { cluster, host, calls, until, wait, set, order, status, consume } = await rig(6)
    const handle = (call: string): number => {
      if (call.startsWith('a1')) throw new Error('a bad value')
      return 0
    }
    const stop = await consume('one', handle)
    await set('a', 1)
    await set('b', 1)
    await until(() => calls.includes('(a1#4'))
    await wait(1_500)
    fits(t, await status(), { behind: 1, failingCount: 1, failing: [{ key: 'a', attempts: 4 }] })
    if (!isServed) await stop()
    await rejectsWith(t, order({ kind: 'remove-group' }), { code: 'bad_request' })
    cluster.stop(host)
    if (isServed) await until(() => calls.includes('(a1#5'))
    await wait(1_000)
    await rejectsWith(t, order({ kind: 'skip-group-key', key: 'b' }), { code: 'not_found' })
    await order({ kind: 'skip-group-key', key: 'a' })
    const before = calls.length
    if (!isServed) await consume('next', handle)
    await wait(30_000)
    fits(t, await status(), { behind: 0, failingCount: 0 })
    await set('a', 2)
    await until(() => calls.includes('a2)'))
    t.same(calls.slice(before), ['(a2', 'a2)'])
  }
})

t.test('loans: a host is cut off with a consumer, which works on an older value → the newer one is handled last', async t => {
  const { cluster, host, calls, until, wait, set, consume } = await rig(7)
  await consume('inside', slowOnce(30_000))
  await set('a', 1)
  await until(() => calls.length > 0)
  await consume('outside', () => 0)
  cluster.network.partition([
    [host, 'inside'],
    [...['h1', 'h2', 'h3'].filter(each => each !== host), 'outside', 'operator']
  ])
  await wait(15_000)
  await set('a', 2)
  await until(() => calls.includes('a2)') && calls.at(-1) === 'a1)')
  await wait(5_000)
  cluster.network.heal()
  await wait(30_000)
  t.equal(calls.at(-1), 'a2)')
})
