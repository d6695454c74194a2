// test: gate
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { silentLog as log, startSystem, type SystemOptions } from '../../runtime/index.ts'
import { builtInValues } from '../bus/built-in-values.ts'
import { natsServerFor } from '../bus/nats-fixture.ts'
import { fits, rejectsWith } from '../patterns.ts'
import type { Echo, Order } from './fixtures/system-thread.ts'

const module = new URL('./fixtures/system-thread.js', import.meta.url)
const timeoutMs = 60_000

t.test(
  'startSystem: a thread exits during an ask → unreachable, and its replacement answers; a function in a message → logged',
  async t => {
    const errors: string[] = []
    const system = await startSystem({
      log: { ...log, error: (_, text) => errors.push(text) },
      threads: { other: { module, args: 'given' } }
    })
    t.teardown(() => system.stop())
    const worker = system.ref<Order>('other.worker')
    await rejectsWith(t, system.ask(worker, { kind: 'exit' }, timeoutMs), { name: 'AskError', reason: 'unreachable' })
    const thread = system.threads.thread('other')!
    await until('the replacement runs', () => errors.length > 0 && thread.state === 'running', timeoutMs)
    fits(t, await system.ask(worker, { kind: 'args' }, timeoutMs), { args: 'given' })
    system.send(system.ref('other.worker'), { kind: 'args', callback() {} })
    await until('the message is logged', () => errors.some(text => text.endsWith('send only plain values')), timeoutMs)
  }
)

t.test('startSystem over NATS: a crash, no actor, no host, a value that cannot be sent → the ask is rejected', async t => {
  const { url, internal } = await natsServerFor(t)
  const nats = { servers: url, ...internal }
  const crashes: string[] = []
  const a = await startSystem({ host: 'a', nats, log, threads: { other: module }, onCrash: ({ actor }) => crashes.push(actor) })
  const b = await startSystem({ host: 'b', nats, log })
  const ask = (path: string, kind: Order['kind'], more = {}) => b.ask(b.ref<Order>(path), { kind, ...more }, timeoutMs)
  await rejectsWith(t, ask('a.other.worker', 'throw'), { reason: 'crashed', message: /broken/ })
  await rejectsWith(t, ask('a.main.worker', 'args'), { name: 'AskError', reason: 'no-such-actor' })
  await rejectsWith(t, ask('c.main.worker', 'args'), { name: 'AskError', reason: 'unreachable' })
  await t.rejects(ask('a.other.worker', 'args', { value: Symbol('x') }), /symbol/i)
  fits(t, await ask('a.other.worker', 'args'), { kind: 'args' })
  await Promise.all([a.stop(), b.stop()])
  t.same(crashes, ['worker'])
})

for (const bus of ['ports', 'NATS']) {
  t.test(`startSystem with a worker thread, over ${bus}`, async t => {
    const server = bus === 'NATS' ? await natsServerFor(t) : undefined
    const lines: unknown[] = []
    const note = (fields: unknown): void => void lines.push(fields)
    const system = await startSystem({
      host: 'a',
      log: { ...log, info: note, warn: note },
      threads: { other: module },
      ...(server && { nats: { servers: server.url, ...server.internal } })
    })
    t.teardown(() => system.stop())
    const nextLine = () => until('a line is logged', () => lines.length > 0, timeoutMs).then(() => lines.shift())

    await t.test('built-in types, in a list that both ends empty after sending → as sent; the log names the actor', async t => {
      const values = [...builtInValues]
      const reply = system.ask(system.ref<Echo>('other.mirror'), { kind: 'echo', values }, timeoutMs)
      values.length = 0
      t.ok(isDeepStrictEqual((await reply).values, builtInValues))
      t.strictSame(await nextLine(), { thread: 'other', actor: 'mirror' })
    })

    await t.test('a send to no actor, or to no thread → logged', async t => {
      system.send(system.ref('other.nobody'), { kind: 'note' })
      t.strictSame(await nextLine(), { thread: 'other', to: 'a.other.nobody', kind: 'note', reason: 'no-such-actor', count: 1 })
      system.send(system.ref('gone.nobody'), { kind: 'note' })
      t.strictSame(await nextLine(), { to: 'a.gone', reason: 'unreachable', count: 1 })
    })

    await t.test('an actor of each thread crashes → crashes() has both', async t => {
      await t.rejects(system.ask(system.ref<Order>('other.worker'), { kind: 'throw' }, timeoutMs))
      await until('the crash is known', () => system.crashes().length > 0, timeoutMs)
      const own = system.spawn<null, Order>('own', {
        kind: 'own',
        start: () => null,
        receive: () => Promise.reject(new Error('x'))
      })
      await t.rejects(system.ask(own, { kind: 'throw' }, timeoutMs))
      fits(t, system.crashes(), [
        { thread: 'a.other', actor: 'worker' },
        { thread: 'a.main', actor: 'own' }
      ])
    })
  })
}

t.test('startSystem: the root supervisor gives up → the threads stop, then onGiveUp is called', async t => {
  const errors: Error[] = []
  const system = await startSystem({ log, threads: { other: module }, onGiveUp: error => errors.push(error) })
  system.spawn('broken', { kind: 'broken', start: () => Promise.reject(new Error('down')), receive() {} })
  await until('it has given up', () => errors.length > 0, timeoutMs)
  fits(t, errors, [{ message: /supervisor root gave up/ }])
  t.equal(system.threads.thread('other')?.state, 'stopped')
})

t.test('startSystem: bad options, or a thread that fails to begin → an error that says why', async t => {
  const nats = { servers: [] }
  const cases: [unknown, RegExp][] = [
    [{ thread: {} }, /no option thread: use host, threads/],
    [{ nats }, /host is not/],
    [{ nats, host: 'client' }, /reserved/],
    [{ threads: { main: module } }, /main is the name of this thread/],
    [{ threads: { other: './other.js' } }, /is not a URL/],
    [{ threads: { other: { module, args: 'fail' } } }, /the thread other did not start/]
  ]
  for (const [options, text] of cases) await t.rejects(startSystem({ log, ...(options as SystemOptions) }), text)
})
