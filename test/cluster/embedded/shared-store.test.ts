// test: seconds 240, own process
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs, { closeSync, mkdirSync, readdirSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { openSettings } from '../../../deploy/embedded/open-options.ts'
import { packetBytes } from '../../../deploy/embedded/packets.ts'
import { continuedOpening, electHolder, prepareFolder, restrictSocket } from '../../../deploy/embedded/shared-folder.ts'
import { openShared } from '../../../deploy/embedded/shared-store.ts'
import { runHost } from '../../../deploy/host.ts'
import { version } from '../../../deploy/version.ts'
import { type OpenOptions, openStore, type Store, type StoreError } from '../../../index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { PortExchange } from '../../../runtime/threads/port-bus.ts'
import { rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

const index = new URL('../../../index.js', import.meta.url).href
const timeoutMs = 60_000

async function open(t: Test, data: string, more: Partial<OpenOptions> = {}): Promise<Store> {
  const store = await openStore({ data, shared: true, timeoutMs, ...more })
  t.teardown(() => store.close())
  return store
}

/** Starts a process that holds the directory. Its main thread is blocked until its input ends, and then it exits. */
async function blockedHolder(t: Test, data: string) {
  const text = `import { readFileSync, writeSync } from 'node:fs'
    import { openStore } from '${index}'
    await openStore({ data: ${JSON.stringify(data)}, shared: true })
    writeSync(1, 'open')
    readFileSync(0)
    process.exit()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', text], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  return child
}

/** Each store creates keys, increments a counter, reads and lists, until `stop` checks what the store holds. */
async function startLoad(t: Test, stores: readonly Store[]) {
  await stores[0]!.admin('bucket-set', { bucket: 'counts', properties: { type: 'counter' } })
  const keys: string[] = []
  const failures: string[] = []
  const stopped = new AbortController()
  let [counted, number] = [0, 0]
  const calls: Record<string, (store: Store) => Promise<unknown>> = {
    create: (store, key = `k${number++}`) =>
      store
        .bucket('b')
        .create(key, key)
        .then(() => keys.push(key)),
    increment: store =>
      store
        .bucket('counts')
        .apply('n', { increment: 1 })
        .then(() => counted++),
    get: store => store.bucket('b').get('k0'),
    admin: store => store.admin('bucket-get', { bucket: 'counts' })
  }
  const loops = stores.flatMap(store =>
    Object.entries(calls).map(async ([name, call]) => {
      while (!stopped.signal.aborted && failures.length < 100)
        await call(store).catch((error: StoreError) => failures.push(`${name} ${error.outcome ?? error.message}`))
    })
  )
  return {
    keys,
    advance: (goal = keys.length + 40) => until('more writes are acknowledged', () => keys.length >= goal, timeoutMs),
    async stop(): Promise<string[]> {
      stopped.abort()
      await Promise.all(loops)
      const found = await stores[0]!.bucket('b').getMany(keys)
      t.same(
        found.filter(each => !each.ok || each.found?.value !== each.key),
        [],
        'no acknowledged write is lost'
      )
      const extra = (await stores[0]!.bucket<number>('counts').get('n'))!.value - counted
      t.ok(extra >= 0 && extra <= failures.filter(each => each === 'increment indeterminate').length, 'increments count once')
      return failures
    }
  }
}

/** The keys and gaps that feeds or watches report. */
function follower() {
  const seen = {
    keys: new Set<unknown>(),
    gaps: 0,
    onGap: (): void => void seen.gaps++,
    async follow(events: AsyncIterable<{ readonly key: unknown }>): Promise<void> {
      for await (const { key } of events) seen.keys.add(key)
    }
  }
  return seen
}

for (const end of ['is killed', 'exits']) {
  t.test(`shared store, long path: a blocked holder serves, then ${end} under load → writes, locks and feeds last`, async t => {
    const data = join(temporaryDirectory(t), 'long'.repeat(30))
    const holder = await blockedHolder(t, data)
    const stores = await Promise.all([open(t, data), open(t, data)])
    const [one, other] = stores
    const lock = await one.lock('job', { ttl: 600 })
    const opening = continuedOpening(data)
    const [feed, group, watch] = [follower(), follower(), follower()]
    for (const [store, seen, name] of [
      [one, feed],
      [one, group, 'g'],
      [other, group, 'g']
    ] as const) {
      const changes = store.bucket('b').changes({ group: name, onGap: seen.onGap })
      await changes.ready()
      void seen.follow(changes)
    }
    await new Promise<void>(onReady => void watch.follow(other.bucket('b').watch({ onReady, onGap: watch.onGap })))

    const load = await startLoad(t, stores)
    await load.advance()
    if (end === 'exits') holder.stdin.end()
    else holder.kill('SIGKILL')
    await once(holder, 'exit')
    await load.advance()
    const allowed = end === 'exits' ? [] : ['create indeterminate', 'increment indeterminate']
    t.same(
      (await load.stop()).filter(failure => !allowed.includes(failure)),
      []
    )

    for (const seen of [feed, group]) await until('every key has arrived', () => load.keys.every(key => seen.keys.has(key)))
    t.same([feed.gaps, group.gaps], [0, 0])
    await until('the watch reports its gap', () => watch.gaps > 0)
    await one.bucket('b').set('after', 1)
    await until('the watch continues', () => watch.keys.has('after'))

    await rejectsWith(t, other.lock('job', { waitMs: 0 }), { code: 'timeout' })
    t.notOk(lock.signal.aborted)
    await lock.release()
    t.ok((await other.lock('job')).fence > lock.fence)
    const { ports } = await openShared(openSettings({ data, shared: true }))
    t.equal(ports.opening, opening ?? 'an opening', 'the new holder does not take the holders of locks for dead')
    await Promise.all([ports, ...stores].map(each => each.close()))
    t.same(readdirSync(join(data, 'shared')), ['holder'], 'neither the socket nor a record is left')
  })
}

t.test(
  'shared store: opened twice at once → a private socket, agreed options, admin requests, and no harm by bad packets',
  async t => {
    const data = temporaryDirectory(t)
    mkdirSync(join(data, 'shared'), { mode: 0o755 })
    const options = { pairBytesMax: 400_000, storageKeys: Buffer.alloc(32, 1).toString('base64') }
    const [one, other] = await Promise.all([open(t, data, options), open(t, data, options)])
    t.equal(statSync(join(data, 'shared')).mode & 0o777, 0o700)
    await rejectsWith(t, open(t, data), {
      name: 'ConfigurationError',
      message: /pairBytesMax is 10240.*400000.*\nstorageKeys is not set/
    })
    await t.rejects(open(t, data, { ...options, storageKeys: Buffer.alloc(32, 2).toString('base64') }), /another value/)
    const byCommand = (key: string) => open(t, data, { pairBytesMax: 400_000, storageKeysCommand: `echo ${key}` })
    await t.rejects(byCommand(Buffer.alloc(32, 2).toString('base64')), /storageKeysCommand cannot open/)
    await (await byCommand(options.storageKeys)).close()
    await t.rejects(open(t, data, { ...options, name: 'shop' }), /name is shop/)
    const command = await openShared(openSettings({ data, shared: true }, 'command'))
    t.equal(command.client.pairBytesMax, 400_000)
    await command.ports.close()

    const hello = packetBytes({ kind: 'hello', guest: 'guest-test', version, isHolder: false })
    const frames = ['data-0', 'main'].map(name =>
      packetBytes({ kind: 'frame', flush: 1, thread: threadAddressOf('carillon', name), bytes: Buffer.from([9, 1]) })
    )
    for (const bytes of [Buffer.from('hello\n'), frames[0]!, ...frames.map(frame => Buffer.concat([hello, frame]))]) {
      const socket = createConnection(join(data, 'shared', 'socket')).resume()
      socket.write(bytes)
      await once(socket, 'close')
    }
    t.match(await one.admin('metrics'), /carillon_shared_failures_total\S* 4\n/)

    const value = 'v'.repeat(399_000)
    await one.bucket('b').set('large', value)
    t.ok((await other.bucket('b').get('large'))?.value === value)
    t.same(await other.bucket('b').clear(), { deleted: 1 })
    await other.admin('bucket-set', { bucket: 'seats', properties: { type: 'consistent' } })
    await until('the audit has the request', async () => /"bucket-set".*"program"/.test(JSON.stringify(await one.admin('audit'))))
    await Promise.all([one.close(), other.close()])
  }
)

t.test(
  'shared store: the holder is silent for longer than a step of an admin request waits → the request is repeated',
  async t => {
    const data = temporaryDirectory(t)
    const holder = await blockedHolder(t, data)
    const store = await open(t, data)
    holder.kill('SIGSTOP')
    const resumed = until('a step times out', () => store.figures().timeouts > 0, timeoutMs).then(() => holder.kill('SIGCONT'))
    await t.resolves(Promise.all([store.admin('backup-begin', {}, timeoutMs), resumed]))
    await store.close()
    holder.stdin.end()
    await once(holder, 'exit')
  }
)

t.test('I59: a set times out at the frozen holder of a shared store → it is not carried out afterwards', async t => {
  const data = temporaryDirectory(t)
  const holder = await blockedHolder(t, data)
  const store = await open(t, data)
  const bucket = store.bucket('b')
  await bucket.set('k', 'kept')
  holder.kill('SIGSTOP')
  await until(
    'the holder is frozen',
    () =>
      bucket.get('other', { timeoutMs: 200 }).then(
        () => false,
        () => true
      ),
    timeoutMs
  )
  await rejectsWith(t, bucket.set('k', 'late', { timeoutMs: 500 }), { code: 'timeout' })
  await rejectsWith(t, bucket.get('other', { timeoutMs: 200 }), { code: 'timeout' })
  holder.kill('SIGCONT')
  await bucket.set('other', 1)
  t.equal((await bucket.get('k'))?.value, 'kept')
  await store.close()
  holder.stdin.end()
  await once(holder, 'exit')
})

t.test('shared store: deleted and reopened before its old holder closes → the new holder keeps its socket', async t => {
  const data = join(temporaryDirectory(t), 'store')
  const old = await open(t, data)
  rmSync(data, { recursive: true, maxRetries: 5 })
  const store = await open(t, data)
  await old.close()
  t.ok(statSync(join(data, 'shared', 'socket')).isSocket())
  await store.close()
})

t.test('shared store: its data thread crashes → it serves again; no holder → a write times out without effect', async t => {
  process.env['CARILLON_FAULTS'] = 'on'
  const data = temporaryDirectory(t)
  prepareFolder(data)
  const election = electHolder(data)!
  const host = await runHost(openSettings({ data }).host, silentLog, 'name', {
    exchange: new PortExchange(),
    readCache: undefined,
    warn() {}
  })
  t.teardown(() => host.stop())
  await host.share()
  const store = await open(t, data)
  const bucket = store.bucket('b')
  await bucket.set('kept', 1)
  await new Promise(onGap => bucket.watch({ onGap, onReady: () => host.inject({ thread: 'data-0', fault: { kind: 'exit' } }) }))
  t.ok(await bucket.has('kept'))

  await host.stop()
  await rejectsWith(t, bucket.set('late', 1, { timeoutMs: 50 }), { code: 'timeout', outcome: 'refused' })
  await rejectsWith(t, store.admin('buckets', {}, 50), { code: 'timeout', message: /no process holds the store/ })
  closeSync(election)
  t.same([await bucket.has('kept'), await bucket.has('late')], [true, false])
  await store.close()
})

t.test('shared store: the mode of a socket cannot be set → accepted only in a private folder', async t => {
  const folder = temporaryDirectory(t)
  const { chmodSync } = fs
  const replace = (by: typeof chmodSync): void => (Object.assign(fs, { chmodSync: by }), syncBuiltinESMExports())
  t.teardown(() => replace(chmodSync))
  replace(() => {
    throw new Error('EINVAL')
  })
  chmodSync(folder, 0o700)
  t.doesNotThrow(() => restrictSocket(join(folder, 'socket')))
  chmodSync(folder, 0o755)
  t.throws(() => restrictSocket(join(folder, 'socket')), /EINVAL/)
})

t.test('shared store: locks do not exclude, and two stores win the election → the second joins the first', async t => {
  const data = temporaryDirectory(t)
  await (await open(t, data)).bucket('b').set('k', 1)
  const [election, socket] = [join(data, 'shared/holder'), join(data, 'shared/socket')]
  for (const path of [election, join(data, 'lock.held')]) rmSync(path)
  renameSync(socket, `${socket}-hidden`)
  process.once('worker', () => renameSync(`${socket}-hidden`, socket))
  t.equal((await (await open(t, data)).bucket('b').get('k'))?.value, 1)
})

t.test('shared store: its last holder cannot be looked up, and stays silent → the open waits, and succeeds', async t => {
  const data = temporaryDirectory(t)
  const touched = new Date(Date.now() - 16_000)
  writeFileSync(join(data, 'lock'), JSON.stringify({ pid: 1, started: '1', boot: 'earlier', namespace: 'other' }))
  utimesSync(join(data, 'lock'), touched, touched)
  await open(t, data)
  t.ok(Date.now() - touched.getTime() >= 20_000)
})

await t.test('shared: the directory is swapped, and its holder closes → a guest waits until its own is back', async t => {
  const folder = temporaryDirectory(t)
  const [data, away] = [join(folder, 'data'), join(folder, 'away')]
  const warnings: string[] = []
  const holder = await open(t, data)
  const guest = await open(t, data, { log: { ...silentLog, warn: (_, text) => warnings.push(text) } })
  await guest.bucket('b').set('k', 'own')
  renameSync(data, away)
  mkdirSync(data)
  await holder.close().catch(() => {})
  await until('the guest warns', () => warnings.some(text => text.includes('was replaced while in use')))
  t.strictSame(readdirSync(data), [])
  renameSync(away, data)
  t.equal((await guest.bucket('b').get('k'))?.value, 'own')
})
