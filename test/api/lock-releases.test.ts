import t from 'tap'
import { ClusterConnection } from '../../api/client/connection/cluster-connection.ts'
import { ReleaseWatches, watchedLocksMax } from '../../api/client/locks/release-watches.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import { EventQueue } from '../../api/client/watches/event-queue.ts'
import type { StoreEvent, WatchTerms } from '../../api/client/watches/watch.ts'
import { until } from '../../bench/targets/waiting.ts'
import { releaseSubject } from '../../bus/subjects/subject.ts'
import { covers } from '../../bus/subjects/subject-pattern.ts'
import { userPermissions } from '../../bus/subjects/user-permissions.ts'
import { testStore } from '../../deploy/testing/test-store.ts'
import { keyBytesOf, keyOfText, lockBucket } from '../../model/key.ts'
import { ringOf } from './client/client-coordinators.ts'
import { natsRig } from './nats/nats-rig.ts'
import { header } from './nats/raw-nats-client.ts'

const names = ['shop.a', 'shop.a.b', 'shop.two words', 'shop.größe', 'shop.*', 'shop.>', 'shop..', `shop.${'long.'.repeat(90)}`]
const keyOf = (name: string) => keyOfText(lockBucket, name)

t.test(
  'locks over NATS: names of any kind are released → each waiter hears its own, and a watch of all hears each once',
  async t => {
    const { server, client } = await natsRig(t)
    const login = { user: undefined, password: undefined, tls: undefined }
    const connection = await ClusterConnection.connect({ servers: [server.url], cluster: 'carillon', others: () => [], ...login })
    t.teardown(() => connection.close())
    const released = async (lock: string | undefined): Promise<unknown[]> => {
      const keys: unknown[] = []
      await new Promise<void>(resolve => {
        const terms: WatchTerms = { lock, onReady: resolve, onGap: () => keys.push('gap') }
        void (async () => {
          for await (const { op, key } of connection.watch(lockBucket, 100, terms)) if (op === 'delete') keys.push(key)
        })()
      })
      return keys
    }
    const [all, ...heard] = await Promise.all([undefined, ...names].map(released))
    for (const name of names) {
      const key = { 'Carillon-Key': Buffer.from(name).toString('base64url') }
      const taken = await client.request('carillon.kv.create._locks', {
        payload: 'me',
        headers: { 'Carillon-TTL': '60', ...key }
      })
      await client.request('carillon.kv.delete._locks', {
        headers: { 'Carillon-If-Match': header(taken, 'Carillon-ETag'), ...key }
      })
    }
    await until('the last release is heard', () => heard.at(-1)!.length > 0 && all!.length >= names.length)
    t.same([all, heard], [names, names.map(name => [name])])
  }
)

t.test('locks: a grant for a prefix that ends with a dot → covers the release of each such name, and of no other', async t => {
  const { subscribe } = userPermissions({ name: 'u', role: 'writer', grants: [{ bucket: lockBucket, prefix: 'shop.' }] }, 'c')
  const mayHear = (name: string) => subscribe.some(pattern => covers(pattern.split('.'), releaseSubject('c', name)))
  t.same([...names, 'shop', 'shop two.x', 'other.größe'].filter(mayHear), names)
})

t.test('locks in an embedded store: one is awaited while others are used → only its events reach the store', async t => {
  await using store = await testStore()
  const first = await store.lock('größe', { ttl: 600 })
  const puts = t.capture(StoreCore.prototype, 'put', Reflect.get(StoreCore.prototype, 'put'))
  const second = store.lock('größe')
  let attempts = 0
  await until('it has tried again with a watch', () => (attempts += puts().length) >= 2)
  const delivered = t.capture(StoreCore.prototype, 'deliver', Reflect.get(StoreCore.prototype, 'deliver'))
  for (const name of names) await (await store.lock(name)).release()
  await first.release()
  await second
  const events = delivered().flatMap(({ args: [{ message }] }) =>
    message.kind === 'relayed' ? [Reflect.get(message, 'key')] : []
  )
  t.same(new Set(events), new Set([keyOf('größe')]))
})

function scripted(wireMost: number) {
  const ring = ringOf(['a'])
  const view = { ...ring, hosts: ring.hosts.map(host => ({ ...host, version: `0.8.0+wire.3-${wireMost}` })) }
  const open = new Map<string | undefined, EventQueue<StoreEvent>>()
  const woken: string[] = []
  const watch = (_bucket: string, eventsMax: number, { lock, onReady }: WatchTerms) => {
    open.set(lock, new EventQueue(eventsMax, () => open.delete(lock)))
    onReady!()
    return open.get(lock)!
  }
  return { open, woken, releases: new ReleaseWatches({ core: { view }, watch }, key => woken.push(keyBytesOf(key).toString())) }
}

t.test('locks: a host does not publish the release of a name that is no subject → its waiters do not rely on events', async t => {
  for (const wireMost of [22, 23]) {
    const { releases, woken } = scripted(wireMost)
    const keys = ['plain', 'two words'].map(keyOf)
    for (const key of keys) releases.add(key)
    await until('both watches are ready', () => woken.length === 2)
    t.same(
      keys.map(key => releases.hears(key)),
      [true, wireMost === 23]
    )
  }
})

t.test('locks: more are awaited than have watches of their own → the others share one, which ends with them', async t => {
  const { releases, woken, open } = scripted(23)
  const keys = Array.from({ length: watchedLocksMax + 2 }, (_, at) => keyOf(`${at}`))
  for (const key of keys) releases.add(key)
  await until('all watches are ready', () => woken.length === keys.length)
  t.equal(open.size, watchedLocksMax + 1)
  open.get(undefined)!.push({ op: 'delete', key: `${watchedLocksMax + 1}` } as StoreEvent)
  await until('the last lock is woken again', () => woken.length > keys.length)
  for (const key of keys) releases.remove(key)
  t.equal(open.size, 0)
})
