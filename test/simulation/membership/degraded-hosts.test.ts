// test: slow
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import t from 'tap'
import { isServingThread } from '../../../actors/feed/groups/group-relays.ts'
import { withDegradations } from '../../../actors/membership/degraded-hosts.ts'
import { saveMsMax } from '../../../actors/membership/gossip-file.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { clusterHealthOf } from '../../../ops/cluster/cluster-health.ts'
import { fits } from '../../patterns.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

const hangs = Number.POSITIVE_INFINITY
const keys = Array.from({ length: 24 }, (_, at) => `k${at}`)

function setDisks(rig: JobRig, slowMs: number, ...hosts: string[]): void {
  for (const host of hosts) rig.cluster.machine(host).disk.slowMs = slowMs
}

async function writeFor(rig: JobRig, ms: number): Promise<void> {
  for (const untilMs = rig.clock.now() + ms; rig.clock.now() < untilMs; rig.wait(200))
    await rig.during(Promise.allSettled([rig.store.bucket('load').set('k', 1)]))
}

async function degradationsOf(rig: JobRig): Promise<string[]> {
  const { view } = await rig.describe('h1')
  return view.hosts.flatMap(({ name, degraded, isBypassed }) =>
    degraded === undefined ? [] : `${name} ${degraded.cause}${degraded.isFull ? ' full' : ''}${isBypassed ? ' bypassed' : ''}`
  )
}

function forAll<T>(rig: JobRig, call: (key: string) => Promise<T>): Promise<T[]> {
  return rig.during(Promise.all(keys.map(call)))
}

for (const [cause, slowMs] of [
  ['disk_hangs', hangs],
  ['disk_slow', 500]
] as const)
  t.test(`degraded: ${cause} at one of three hosts → votes, locks and clears bypass it until it is calm`, async t => {
    const rig = await new JobRig(1, { threads: 2 }).setUp({ type: 'consistent' })
    const orders = rig.store.bucket('orders')
    const locks = await forAll(rig, key => rig.store.lock(key))
    setDisks(rig, slowMs, 'h3')
    await writeFor(rig, 5_000)
    t.same(await degradationsOf(rig), [`h3 ${cause} bypassed`])
    t.ok(isServingThread(threadAddressOf('h3', 'data-0'), (await rig.describe('h1')).view), 'it keeps its groups')
    await forAll(rig, key => orders.set(key, 1, { timeoutMs: 400 }))
    t.same(await rig.during(orders.clear()), { deleted: keys.length })
    t.same(await rig.during(rig.store.bucket('load').clear()), { deleted: 1 })
    await writeFor(rig, 10_000)
    t.equal(locks.filter(({ signal }) => signal.aborted).length, 0)
    await rig.during(Promise.all(locks.map(({ release }) => release())))
    setDisks(rig, 0, 'h3')
    rig.wait(20_000)
    t.same(await degradationsOf(rig), [])
  })

t.test('degraded: the memory of a host with a hanging disk fills up → only then do others decide its conditions', async t => {
  const rig = await new JobRig(2, { memoryTableBytesMax: 200_000 }).setUp()
  const plain = rig.store.bucket('plain')
  const deciders = async (prefix: string): Promise<string[]> => {
    const written = await forAll(rig, key => plain.create(prefix + key, 1, { receipt: true }))
    return [...new Set(written.map(({ receipt }) => receipt!.coordinator.slice(0, 2)))].sort()
  }
  setDisks(rig, hangs, 'h3')
  await writeFor(rig, 5_000)
  t.same(await deciders('a'), ['h1', 'h2', 'h3'])
  for (let at = 0; at < 40; at++, rig.wait(50)) await rig.during(plain.set(`large${at}`, randomBytes(8_000)))
  t.same(await degradationsOf(rig), ['h3 disk_hangs full bypassed'])
  t.same(await deciders('b'), ['h1', 'h2'])
  const detail = 'h3 is degraded: its disk hangs, and writes have piled up in its memory'
  fits(t, (await rig.admin('h1', 'cluster', {})).health.reasons[0], {
    code: 'host_degraded',
    host: 'h3',
    detail,
    severity: 'problem',
    cause: /^disk_/
  })
  setDisks(rig, 0, 'h3')
  rig.wait(20_000)
  t.same(await degradationsOf(rig), [])
  t.ok((await rig.describe('h1')).view.hosts[2]!.isBack, 'reads include it, since it lacks writes')
})

t.test('degraded: most disks are slow, or a host knows no marks → they are reported, and no host is bypassed', async t => {
  const rig = new JobRig(3)
  const { view } = await rig.describe('h1')
  const hosts = view.hosts.map(host => (host.name === 'h2' ? { ...host, version: '0.1.0' } : host))
  const degradation = { cause: 'disk_slow', isFull: false } as const
  t.same(withDegradations({ ...view, hosts }, [{ uid: hosts[2]!.uid, degradation }]).hosts[2], {
    ...hosts[2],
    degraded: degradation
  })
  setDisks(rig, 900, 'h2', 'h3')
  await writeFor(rig, 8_000)
  t.same(await degradationsOf(rig), ['h2 disk_slow', 'h3 disk_slow'])
})

t.test('degraded: a host with a slow disk is told to leave → it does', async t => {
  const rig = new JobRig(4, { hosts: 4 })
  await rig.setUp({ type: 'consistent' })
  setDisks(rig, 500, 'h4')
  for (let turn = 0; turn < 20; turn++, rig.wait(250)) await forAll(rig, key => rig.store.bucket('load').set(key, turn))
  t.same(await degradationsOf(rig), ['h4 disk_slow bypassed'])
  await rig.admin('h1', 'leave', { host: 'h4' })
  rig.wait(60_000)
  t.same(
    (await rig.describe('h1')).view.hosts.map(({ name }) => name),
    ['h1', 'h2', 'h3']
  )
})

t.test('degraded: a bucket is followed, and each flush of a host takes 3 s → it leaves with its list of changes', async t => {
  const rig = new JobRig(4, { hosts: 4 })
  await rig.setUp({ type: 'consistent' })
  const feed = rig.store.bucket('load').changes()
  await rig.during(feed.ready())
  await forAll(rig, key => rig.store.bucket('load').set(key, 1))
  setDisks(rig, 3_000, 'h4')
  await rig.admin('h1', 'plan.stage', { change: 'leave', host: 'h4' })
  await rig.admin('h1', 'plan.commit', {})
  const hosts = async () => (await rig.describe('h1')).view.hosts.map(({ name }) => name)
  for (let turn = 0; turn < 30 && (await hosts()).length > 3; turn++) rig.wait(5_000)
  t.same(await hosts(), ['h1', 'h2', 'h3'])
})

async function listedIn(rig: JobRig, bucket: string): Promise<number> {
  return (await rig.during(Readable.from(rig.store.bucket(bucket).keys()).toArray())).length
}

t.test('degraded: a clear bypasses a host → it still gets the deletes, so no key is listed once it is calm', async t => {
  const rig = await new JobRig(5, { workBehaviours: {} }).setUp()
  const plain = rig.store.bucket('plain')
  await forAll(rig, key => plain.set(key, 1))
  setDisks(rig, 500, 'h3')
  await writeFor(rig, 5_000)
  t.same(await degradationsOf(rig), ['h3 disk_slow bypassed'])
  t.same(await rig.during(plain.clear()), { deleted: keys.length })
  setDisks(rig, 0, 'h3')
  rig.wait(20_000)
  t.same([await degradationsOf(rig), await listedIn(rig, 'plain')], [[], 0])
})

t.test('degraded: one host has refused writes, and another is late → a listing does not rely on the first', async t => {
  const rig = await new JobRig(7, { memoryTableBytesMax: 200_000 }).setUp({ n: 2, w: 1 })
  rig.wait(20_000)
  setDisks(rig, hangs, 'h3')
  await writeFor(rig, 5_000)
  for (let at = 0; at < 40; at++, rig.wait(50)) await rig.during(rig.store.bucket('load').set(`k${at}`, randomBytes(8_000)))
  t.same(await degradationsOf(rig), ['h3 disk_hangs full bypassed'])
  await forAll(rig, key => rig.store.bucket('orders').set(key, 1))
  rig.wait(5_000)
  rig.cluster.network.setLate('h2', 200)
  t.equal(await listedIn(rig, 'orders'), keys.length)
})

t.test('degraded: votes wait for a disk when its mark comes → the next owner decides them, each once', async t => {
  const rig = await new JobRig(8, { threads: 2 }).setUp({ type: 'consistent' })
  setDisks(rig, hangs, 'h3')
  const written = await forAll(rig, key => rig.store.bucket('orders').create(key, 1, { timeoutMs: 4_000, receipt: true }))
  t.same(new Set(written.map(({ receipt }) => receipt!.coordinator.slice(0, 2))), new Set(['h1', 'h2']))
})

t.test('degraded: one disk hangs, and the others are slow → the first is bypassed, and no lock is lost', async t => {
  const rig = await new JobRig(9).setUp()
  const locks = await forAll(rig, key => rig.store.lock(key))
  setDisks(rig, 400, 'h1', 'h2')
  await writeFor(rig, 10_000)
  setDisks(rig, hangs, 'h3')
  await writeFor(rig, 20_000)
  t.same(await degradationsOf(rig), ['h1 disk_slow', 'h2 disk_slow', 'h3 disk_hangs bypassed'])
  t.equal(locks.filter(({ signal }) => signal.aborted).length, 0)
})

for (const remedy of ['removed', 'replaced'])
  t.test(`degraded: gossip hangs in a save → the host is down, its disk is still named, and it can be ${remedy}`, async t => {
    const rig = await new JobRig(10, { hosts: 4 }).setUp({ type: 'consistent' })
    await forAll(rig, key => rig.store.bucket('orders').set(key, 1))
    setDisks(rig, hangs, 'h4')
    await forAll(rig, key => rig.store.bucket('load').set(key, 1))
    await rig.admin('h1', 'bucket-set', { bucket: 'other', properties: { ttl: 60 } })
    rig.wait(saveMsMax + 10_000)
    const reasons = async () => clusterHealthOf((await rig.describe('h1')).view).reasons.map(({ detail }) => detail)
    t.same(await reasons(), ['h4 is down', 'h4 is degraded: its disk hangs'])
    if (remedy === 'removed') await rig.admin('h1', 'remove', { host: 'h4' })
    else {
      rig.cluster.start(rig.cluster.add({ asksFirst: true }).name)
      rig.wait(5_000)
      await rig.admin('h1', 'plan.stage', { change: 'replace', host: 'h5', replaces: 'h4' })
      await rig.admin('h1', 'plan.commit', {})
    }
    rig.wait(40_000)
    t.same([await reasons(), await listedIn(rig, 'orders')], [[], keys.length])
  })

t.test('degraded: the store of a host refuses writes, and it is not bypassed → its groups store their positions', async t => {
  const rig = await new JobRig(11).setUp()
  const plain = rig.store.bucket('plain')
  const writers = () =>
    rig.records().flatMap(
      ([, record]) =>
        Buffer.from(record)
          .toString()
          .match(/"writer":"h\d/g) ?? []
    )
  rig.cluster.machine('h3').disk.full = true
  const feeds = keys.slice(0, 8).map(group => plain.changes({ group }))
  await rig.during(Promise.all(feeds.map(feed => feed.ready())))
  t.ok(writers().includes('"writer":"h3'))
})

t.test('late host: locks are listed → a majority names them, without a wait for that host', async t => {
  const rig = await new JobRig(12).setUp()
  await forAll(rig, key => rig.store.lock(key))
  for (const late of ['h2', 'h3']) {
    rig.cluster.network.setLate(late, 200)
    const beganMs = rig.clock.now()
    await rig.admin('h1', 'locks', { prefix: 'free' })
    t.ok(rig.clock.now() - beganMs < 100, `${rig.clock.now() - beganMs} ms`)
    t.equal((await rig.admin('h1', 'locks', {})).locks.length, keys.length)
    rig.cluster.network.setLate(late, 0)
  }
})
