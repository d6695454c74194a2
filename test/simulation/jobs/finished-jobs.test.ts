// test: slow, seconds 240
import t from 'tap'
import { decodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import type { RangeRead } from '../../../actors/vnode/scans/range-protocol.ts'
import { errorOf } from '../../../api/requests/errors.ts'
import { fault } from '../../../model/fault.ts'
import { envelopeOf } from '../../../model/jobs/envelope.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { fullAccess } from '../../../model/access/access.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { Admin } from '../../../ops/admin.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'

const partitions = 2
const finished = 30_000
const dayMs = 86_400_000

/** One of three hosts is down, and the two others have the tombstones of jobs that finished during the last day. */
async function outageRig() {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 1, partitions, workBehaviours: {} }, 'orders')
  const { cluster } = world
  const writer = new ClientProcess(world, 'writer')
  const play = (script: Promise<unknown>) => (world.reachedProgram(), world.run(script.then(() => {})))
  for (const host of world.hosts) cluster.start(host)
  await play(
    settle(world, writer).then(() => world.insist('a write', () => writer.store.withJobs('orders').update('a', () => 1)))
  )
  const vnode = vnodeIdOf(7, 900)
  const tombstone = { vnode, value: new Uint8Array(0), contentType: '', modifiedMs: 1, expiresMs: 0, tombstone: true }
  const writes = Array.from({ length: finished }, (_, at) => {
    const key = keyOfText('_jobs-orders', pointerAt(world.clock.wallMs() - (at * dayMs) / finished, `f${at}`))
    const record = encodeSiblings({
      context: { vector: [vnode, at + 1], cloud: [] },
      versions: [{ counter: at + 1, ...tombstone }]
    })
    return { partition: partitionOf(positionOf(key), partitions), key, record }
  })
  for (const host of world.hosts) cluster.kill(host, false)
  for (const host of ['h1', 'h2']) {
    cluster.machine(host).disk.write(writes)
    cluster.machine(host).disk.flush()
    cluster.start(host)
  }
  await play(world.pause(30_000))
  const cost = { listed: 0 }
  cluster.simulation.watch(({ message, isArrival }) => {
    if (message.kind === 'range-read' && !isArrival) cost.listed += decodeParcel((message as RangeRead).frame)!.length / 2
  })
  /** Writes a job and its pointer as a restore does. */
  async function addJob(key: string, ageMs: number): Promise<void> {
    const pointer = pointerAt(world.clock.wallMs() - ageMs, key)
    const record = { value: '1', jobs: [{ name: 'mail', data: null, id: key, pointer, attempt: 0 }], lease: undefined }
    const envelope: unknown = JSON.parse(Buffer.from(envelopeOf(record)).toString())
    await play(world.insist('a record', () => writer.store.bucket('orders').set(key, envelope)))
    await play(writer.store.bucket('_jobs-orders').set(pointer, { key, job: 'mail', etag: '' }))
  }
  return { world, writer, play, cost, addJob }
}

t.test(
  'jobs: 30,000 have finished while a host is down → a new worker begins recent jobs first, and all others later',
  async t => {
    const { world, play, cost, addJob } = await outageRig()
    await addJob('recent', 40_000)
    await addJob('old', dayMs / 2)
    const listedBefore = new Map<string, number>()
    const worker = new ClientProcess(world, 'worker')
    let failures = 0
    const ask = worker.core.ask.bind(worker.core)
    // No pass could complete if a failure made it start over.
    worker.core.ask = (to, message, timeoutMs) =>
      message.kind === 'describe-cluster' && cost.listed > 10_000 * (failures + 1) && ++failures > 0
        ? Promise.reject(errorOf(fault('internal', 'a listing fails')))
        : ask(to, message, timeoutMs)
    const errors: unknown[] = []
    const mail = ({ key }: { key: string }) => void listedBefore.set(key, cost.listed)
    world.spawn(worker.store.withJobs('orders').work({ mail }, { onError: error => void errors.push(error) }))
    await play(world.pause(10_000))
    t.ok(listedBefore.get('recent')! < 1_500, `${listedBefore.get('recent')} pointers were listed before the recent job`)
    t.ok(listedBefore.has('old') && errors.length > 0)
    t.ok(cost.listed < 1.2 * finished, `${cost.listed} in the first pass, despite ${errors.length} failures`)

    worker.core.ask = ask
    cost.listed = 0
    await addJob('late', 10_000)
    await addJob('restored', dayMs / 3)
    await play(world.pause(60_000))
    t.ok(listedBefore.has('late'))
    t.ok(cost.listed < 500, `${cost.listed} in the next minute`)
    await play(world.until(() => listedBefore.has('restored'), 120_000))
    t.ok(listedBefore.has('restored'))
  }
)

t.test('jobs: 30,000 have finished while a host is down → later counts skip few of them, and find restored jobs', async t => {
  const { world, writer, play, cost, addJob } = await outageRig()
  await addJob('recent', 20_000)
  await addJob('old', dayMs / 2)
  const admin = new Admin({ core: writer.core, host: 'h1' })
  const count = async () => {
    cost.listed = 0
    const shown = admin.jobs.list(fullAccess, 'orders', 10)
    await play(shown)
    const { buckets, jobs } = await shown
    return { keys: jobs.map(({ key }) => key).sort(), more: buckets[0]!.more }
  }
  // Each listing takes so long that one count cannot skip all tombstones.
  world.cluster.network.setWeather({ delayMinMs: 150, delayMaxMs: 150 })
  t.same(await count(), { keys: ['recent'], more: true })
  world.cluster.network.setWeather({ delayMinMs: 700, delayMaxMs: 700 })
  t.same(await count(), { keys: ['recent'], more: true }, 'it is remembered, although no time is left for the newest times')
  world.cluster.network.setWeather({ delayMinMs: 0.2, delayMaxMs: 2 })
  await count()
  t.same(await count(), { keys: ['old', 'recent'], more: false })
  t.ok(cost.listed < 12_000, `${cost.listed} pointers were listed`)

  await addJob('restored', dayMs / 3)
  await play(admin.jobs.cancel(fullAccess, { bucket: 'orders', key: 'old', name: 'mail', id: undefined }))
  t.notOk((await count()).keys.includes('old'))
  for (let more = 0; more < 3; more++) await count()
  t.same(await count(), { keys: ['recent', 'restored'], more: false })
})
