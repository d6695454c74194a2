// test: gate, seconds 240
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect, KeyExists, openStore, type Store, startHost } from '../../../index.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, freeBasePort, hostsUpIn, temporaryDirectory } from '../cluster-rig.ts'
import { openPortsOf } from '../security/open-ports.ts'
import { hasProc } from '../processes.ts'
import { incompleteKeys } from '../replicas-of.ts'
import { program } from './store-program.ts'

async function keysOf(store: Store, bucket: string): Promise<string[]> {
  const keys: string[] = []
  for await (const key of store.bucket(bucket).keys()) keys.push(String(key))
  return keys
}

t.test(
  'openStore: two directories in one process → each has its own data, buckets of every type, watches, locks and feeds',
  async t => {
    const folder = temporaryDirectory(t)
    const data = join(folder, 'one')
    const [store, other] = await Promise.all([openStore({ data }), openStore({ data: join(folder, 'two'), name: 'second' })])
    t.teardown(() => Promise.all([store.close(), other.close()]))
    fits(t, [store.ring?.hosts, other.ring?.hosts], [[{ name: 'carillon' }], [{ name: 'second' }]])

    const users = store.bucket('users')
    const isReady = new Promise<AsyncIterator<unknown>>(resolve => {
      const events = users.watch({ onReady: () => resolve(events) })[Symbol.asyncIterator]()
    })
    const events = await isReady
    await users.set('ada', { born: 1815 })
    await users.set('bytes', Buffer.from([0, 255]))
    fits(t, (await events.next()).value, { bucket: 'users', key: 'ada', op: 'put' })
    t.same((await users.get('ada'))?.value, { born: 1815 })
    t.same([...((await users.get('bytes'))!.value as Uint8Array)], [0, 255])
    t.same([await keysOf(store, 'users'), await keysOf(other, 'users')], [['ada', 'bytes'], []])

    await store.admin('bucket-set', { bucket: 'seats', properties: { type: 'consistent' } })
    await store.bucket('seats').create('1a', 'ada')
    await t.rejects(store.bucket('seats').create('1a', 'bob'), KeyExists)
    await store.admin('bucket-set', { bucket: 'visits', properties: { type: 'counter' } })
    await Promise.all([2, 3].map(by => store.bucket('visits').apply('home', { increment: by })))
    t.equal((await store.bucket('visits').get('home'))?.value, 5)
    t.match(JSON.stringify(await store.admin('audit')), /"door":"program".*"act":"bucket-set"/)
    t.match(await store.admin('metrics'), /carillon_store_writes_total/)

    await store.admin('compact')
    await until('the compaction is done', async () => (await store.admin('compaction')).state === 'done')

    const lock = await store.lock('job')
    await t.rejects(store.lock('job', { waitMs: 0 }))
    await lock.release()
    t.same([await users.clear({ prefix: 'b' }), await keysOf(store, 'users')], [{ deleted: 1 }, ['ada']])

    const feed = users.changes()
    await feed.ready()
    await users.set('bob', 1)
    const { position } = (await feed.next()).value!
    await feed.return()
    await users.set('eve', 2)

    await rejectsWith(t, openStore({ data, shared: true }), {
      name: 'HostStartError',
      code: 'data_in_use',
      message: /the current process.*shared: true/
    })
    await rejectsWith(t, openStore({ data, shared: 'yes' } as never), { code: 'bad_request', message: /shared/ })
    await rejectsWith(t, openStore({ data, name: 'a b' }), { name: 'ConfigurationError', message: /name is "a b"/ })
    await rejectsWith(t, openStore({ data, port: 1 } as never), { code: 'bad_request', message: /port/ })
    await rejectsWith(t, openStore({} as never), { code: 'bad_request', message: /data/ })
    await store.close()
    await rejectsWith(t, users.get('ada'), { code: 'unavailable' })
    await rejectsWith(t, openStore({ data, name: 'b' }), { code: 'data_refused', message: /holds the data of host carillon/ })

    const again = await openStore({ data })
    t.teardown(() => again.close())
    const resumed = again.bucket('users').changes({ since: position, onGap: gap => t.fail(gap.why) })
    fits(t, (await resumed.next()).value, { key: 'eve', value: 2 }, 'a feed resumes after a close')
    await again.close()
  }
)

t.test(
  'openStore: kill -9 during writes → no acknowledged write is lost; exit with or without close → quiet and clean',
  async t => {
    const data = temporaryDirectory(t)
    const writes = `const write = async n => { await store.bucket('b').put('k' + n, n); console.log(n); write(n + 16) }
    for (let n = 0; n < 16; n++) write(n)`
    const killed = program(t, data, writes)
    await until('500 writes are acknowledged', () => killed.out.split('\n').length > 500 || killed.err !== '', 60_000)
    if (hasProc) {
      const { pid } = killed.child
      t.same([openPortsOf(pid!), readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')], [[], ''], 'no port, no process')
    }
    killed.child.kill('SIGKILL')
    await killed.ended
    const acknowledged = killed.out.split('\n').slice(0, -1)

    const listeners = `['SIGINT', 'SIGTERM', 'unhandledRejection', 'uncaughtException', 'exit'].map(name => process.listenerCount(name))`
    const reader = program(
      t,
      data,
      `for await (const key of store.bucket('b').keys()) console.log(key)\nawait store.close()\nconsole.log(String(${listeners}))`
    )
    t.same([await reader.ended, killed.err, reader.err], [[0, null], '', ''])
    const found = new Set(reader.out.split('\n'))
    t.same(
      acknowledged.filter(n => !found.has(`k${n}`)),
      []
    )
    t.match(reader.out, /\n0,0,0,0,\d\n$/, 'signals and errors are left to the program')

    const exiting = program(t, data, `await store.bucket('b').put('last', 1)\nprocess.exit(3)`)
    t.same([await exiting.ended, exiting.err], [[3, null], ''])
    fits(t, JSON.parse(readFileSync(join(data, 'identity.state'), 'utf8')), { clean: true })
  }
)

t.test(
  'openStore: its directory under carillon host, and two more hosts → all keys are on three; openStore then refuses it',
  async t => {
    const folder = temporaryDirectory(t)
    const data = join(folder, 'first')
    const keys = Array.from({ length: 300 }, (_, n) => `k${n}`)
    const embedded = await openStore({ data, name: 'shop' })
    t.teardown(() => embedded.close())
    await embedded.admin('bucket-set', { bucket: 'visits', properties: { type: 'counter' } })
    await embedded.bucket('visits').apply('home', { increment: 7 })
    await Promise.all(keys.map(key => embedded.bucket('b').put(key, key)))
    await embedded.close()

    const http = (await freeBasePort()) + 1
    const route = `127.0.0.1:${http + 550}`
    const ports = ['--http-port', http, '--route-port', http + 550, '--nats-port', 0, '--monitor-port', 0].map(String)
    const first = new CarillonProcess(t, ['host', '--data', data, ...ports])
    await first.says(/the host runs/)
    const any = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1, logLevel: 'error' } as const
    const hosts = await Promise.all(['b', 'c'].map(name => startHost({ ...any, name, data: join(folder, name), join: [route] })))
    try {
      await until('three hosts are up', async () => hostsUpIn(await ask(http, '/api/v1/cluster')) === 3, 120_000)
      t.same(await incompleteKeys(http, 'b', keys), [])
      t.same(await first.signal('SIGTERM'), { status: 0, signal: null })
      const store = await connect({ servers: hosts[0]!.nats, timeoutMs: 20_000 })
      t.teardown(() => store.close())
      fits(t, store.ring?.hosts.map(({ name }) => name).sort(), ['b', 'c', 'shop'])
      t.same(await Promise.all(keys.map(async key => (await store.bucket('b').get(key))?.value)), keys)
      t.equal((await store.bucket('visits').get('home'))?.value, 7)
      await store.close()
      await rejectsWith(t, openStore({ data }), { code: 'data_refused', message: /belongs to a cluster of 3 hosts/ })
    } finally {
      await Promise.all(hosts.map(host => host.stop()))
    }
  }
)

t.test(
  'openStore: a run is killed while it holds locks → the next gets an expired one at its first attempt, but no other',
  async t => {
    const data = temporaryDirectory(t)
    const takes = `await store.lock('long', { ttl: 3600 })\nawait store.lock('short', { ttl: 1 })`
    t.same(await program(t, data, `${takes}\nprocess.kill(process.pid, 'SIGKILL')`).ended, [null, 'SIGKILL'])
    const killedMs = Date.now()
    const store = await openStore({ data })
    t.teardown(() => store.close())
    await until('the ttl is over', () => Date.now() > killedMs + 1_100)
    await t.resolves(store.lock('short', { waitMs: 0 }))
    await rejectsWith(t, store.lock('long', { waitMs: 0 }), { code: 'timeout' })
    await store.close()
  }
)

t.test('openStore: one directory twice in a process, also by a link → one host, which runs until the last close', async t => {
  const folder = temporaryDirectory(t)
  const data = join(folder, 'data')
  symlinkSync(folder, join(folder, 'link'))
  const stores = await Promise.all([openStore({ data }), openStore({ data: join(folder, 'link', 'data') })])
  const [first, second] = stores
  t.teardown(() => Promise.all(stores.map(store => store.close())))
  await rejectsWith(t, openStore({ data, pairBytesMax: 20_000 }), {
    name: 'ConfigurationError',
    message: /is 20000, .* with 10240/
  })
  let ready = 0
  const watches = stores.map(store => store.bucket('b').watch({ onReady: () => ready++ }))
  await until('both stores watch', () => ready === 2)
  await first.bucket('b').set('k', 1)
  for (const events of watches) fits(t, (await events[Symbol.asyncIterator]().next()).value, { key: 'k' })
  await Promise.all([first.close(), first.close()])
  await rejectsWith(t, first.bucket('b').get('k'), { code: 'unavailable' })
  t.ok(await second.bucket('b').has('k'))
  const closing = second.close()
  await new Promise(setImmediate)
  const [third] = await Promise.all([openStore({ data }), closing])
  t.ok(await third.bucket('b').has('k'), 'an open waits for a close in progress')
  await third.close()
})
