// test: seconds 240
import { randomInt } from 'node:crypto'
import t, { type Test } from 'tap'
import { connect } from '../../api/client/client.ts'
import type { Store } from '../../api/client/store.ts'
import { until } from '../../bench/targets/waiting.ts'
import { divideLists } from '../../deploy/disk/host-lists.ts'
import { HostTable } from '../../deploy/disk/host-table.ts'
import { openStore } from '../../deploy/embedded/open-store.ts'
import { type Host, startHost } from '../../deploy/host.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { identityIn, openIdentity } from '../../storage/directory/host-identity.ts'
import { pauseLoad, temporaryDirectory } from './cluster-rig.ts'

const common = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, partitions: 16, logLevel: 'error' } as const

async function start(t: Test, data: string, name: string, threads: number, seeds: string[] = []): Promise<Host> {
  const host = await startHost({ name, data, threads, seeds, ...common })
  t.teardown(() => host.stop())
  await until(`${name} is ready`, async () => (await fetch(`${host.http}/readyz`)).ok, 90_000)
  return host
}

/** A start that ends just before its threads would run. */
async function startHalfWay(directory: string, threads: number): Promise<void> {
  const { cluster, name } = identityIn(directory)!
  const identity = openIdentity(directory, { cluster, name, threads, randomUint32: () => randomInt(2 ** 32), wallMs: Date.now })
  const onDamage = { lost() {}, repaired() {}, recovered() {} }
  const table = await HostTable.open({
    settings: { data: directory, storageCompression: 'none', storageDivideBytes: 0, storageHighWater: 0 },
    generation: identity.generation,
    cipher: undefined,
    log: silentLog,
    metrics: new MetricRegistry(),
    onDamage,
    partLosses: { hasCopies: false, lost() {} },
    restateVersion: () => Promise.resolve()
  })
  await divideLists({ directory, identity, threads, table, recordKeys: [], log: silentLog })
  await table.close()
}

t.test('four threads a host, a second host joins under load → no request is refused, and no write is lost', async t => {
  const first = await start(t, temporaryDirectory(t), 'a', 4)
  const store = await connect({ servers: first.nats, timeoutMs: 30_000 })
  t.teardown(() => store.close())
  await store.bucket('votes').configure({ type: 'consistent' })
  const joined = new AbortController()
  const refusals: string[] = []
  const loads = ['votes', 'plain'].map(async name => {
    const bucket = store.bucket<number>(name)
    const written: number[] = []
    for (let turn = 0; !joined.signal.aborted; turn++, await pauseLoad())
      try {
        await bucket.set(`k${turn}`, turn)
        written.push(turn)
        await bucket.get(`k${turn}`)
      } catch (error) {
        // These two only say that the machine is busy.
        if (!['timeout', 'overloaded'].includes((error as { code: string }).code)) refusals.push(String(error))
      }
    t.ok(written.length > 0)
    t.same(await Promise.all(written.map(async turn => (await bucket.get(`k${turn}`))?.value)), written, name)
  })
  await start(t, temporaryDirectory(t), 'b', 4, [first.route]).finally(() => joined.abort())
  await Promise.all(loads)
  t.same(refusals, [])
})

t.test('a folder becomes a host with four threads, and a folder again → its group gets each change, and no gap', async t => {
  const data = temporaryDirectory(t)
  const open = () => openStore({ data, name: 'a', timeoutMs: 30_000 })
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`).sort()
  const follow = (store: Store) => store.bucket('parts').changes({ group: 'stock', onGap: () => t.fail('a gap') })
  async function expectAll(store: Store, op: 'put' | 'delete'): Promise<void> {
    const feed = follow(store)
    const got: string[] = []
    for await (const change of feed) {
      feed.confirm()
      if (got.push(`${change.op} ${change.key}`) === keys.length) break
    }
    t.same(
      got.sort(),
      keys.map(key => `${op} ${key}`)
    )
  }

  const first = await open()
  t.teardown(() => first.close())
  await first.bucket('parts').set('older than the group', 0)
  await follow(first).ready()
  for (const key of keys) await first.bucket('parts').set(key, 1)
  await first.close()

  await startHalfWay(data, 3)
  const host = await start(t, data, 'a', 4)
  const second = await host.store()
  await expectAll(second, 'put')
  for (const key of keys) await second.bucket('parts').delete(key)
  await t.test('a bucket’s bandwidth is used up on one thread → the others refuse, too', async t => {
    await second.bucket('slow').configure({ bandwidth: 10 })
    const statusOf = async (key: string) => (await fetch(`${host.http}/api/v1/buckets/slow/keys/${key}`)).status
    await until('the limit applies', async () => (await statusOf('x'.repeat(400))) === 429)
    t.same(
      await Promise.all(keys.map(statusOf)),
      keys.map(() => 429)
    )
  })
  await host.stop()

  const third = await open()
  t.teardown(() => third.close())
  await expectAll(third, 'delete')
})
