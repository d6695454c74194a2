import t, { type Test } from 'tap'
import { envelopeOf, recordIn } from '../../../model/jobs/envelope.ts'
import { claimed, emptyRecord, type JobRecord, renewed } from '../../../model/jobs/job-record.ts'
import { keyOfText } from '../../../model/key.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { JobRig } from './operated-jobs-rig.ts'

function rigOf(world: ProgramWorld) {
  const process = new ClientProcess(world, 'program')
  const { store, core } = process
  const [trips, plain] = [store.withJobs('trips'), store.bucket('trips')]
  const read = async (key: string) => {
    const found = await plain.get(key)
    return found && { etag: found.etag, record: recordIn(Buffer.from(JSON.stringify(found.value)))! }
  }
  const put = (key: string, record: JobRecord, ifMatch: string, isBookkeeping = true, bucket = 'trips') => {
    const terms = { contentType: 'application/json', context: undefined, mode: 'put', ttlSeconds: 0 } as const
    return core.put({ key: keyOfText(bucket, key), value: envelopeOf(record), ifMatch, isBookkeeping, ...terms }, {}, 5_000)
  }
  const set = (key: string, name = 'remind') => trips.update(key, (_, jobs) => (jobs.set(name, 1), 'booked'))
  const fillDisks = (): Promise<void> => {
    for (const { room } of world.cluster.machines) room.fullShare = 0.99
    return world.pause(6_000)
  }
  return { world, process, store, trips, plain, read, put, set, fillDisks }
}

function play(title: string, script: (t: Test, rig: ReturnType<typeof rigOf>) => Promise<void>): void {
  t.test(`bookkeeping: ${title}`, async t => {
    const world = new ProgramWorld({ seed: 3, hosts: 3, threads: 1 }, 'trips')
    const rig = rigOf(world)
    for (const host of world.hosts) world.cluster.start(host)
    const ready = settle(world, rig.process).then(() => world.insist('the first write', () => rig.set('t')))
    await world.run(ready.then(() => script(t, rig)))
  })
}

play('full disks → jobs delete their keys, and an operator retries and cancels; updates are refused', async (t, rig) => {
  const { world, store, trips, plain } = rig
  for (const key of ['a', 'b', 'c']) await rig.set(key, 'forget')
  const { record } = (await rig.read('t'))!
  await rig.put('t', { ...record, jobs: [{ ...record.jobs[0]!, attempt: 1, error: 'no' }] }, '')
  await rig.fillDisks()
  world.spawn(trips.work({ forget: ({ key }) => trips.delete(key) }, { onError: error => t.fail(String(error)) }))
  await world.pause(3_000)
  for (const key of ['a', 'b', 'c']) t.notOk(await plain.has(key))
  for (const name of ['job-retry', 'job-cancel'] as const) await store.admin(name, { key: 't', name: 'remind' })
  t.strictSame(await trips.jobsOf('t'), [])
  for (const write of [() => rig.set('t'), () => trips.update('t', value => value), () => plain.set('t', 1)])
    await rejectsWith(t, write(), { code: 'storage_full' })
})

play('a rate of 1 → 20 jobs run at once, and updates are limited', async (t, { world, trips, plain, set }) => {
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`)
  await Promise.all(keys.map(key => set(key, 'bill')))
  await plain.configure({ rate: 1 })
  await world.pause(3_000)
  let ran = 0
  world.spawn(trips.work({ bill: () => ran++ }, { onError: error => t.fail(String(error)) }))
  await world.pause(2_000)
  t.equal(ran, 20)
  await rejectsWith(t, Promise.all(keys.map(key => set(key))), { code: 'rate_limited' })
})

play("a program's write has the mark → it passes no limit", async (t, { process, read, put, fillDisks }) => {
  const { record, etag } = (await read('t'))!
  const job = record.jobs[0]!
  const large = { ...record, value: JSON.stringify('x'.repeat(20_000)) }
  await rejectsWith(t, put('t', large, '', true, 'other'), { code: 'too_large' })
  await fillDisks()
  await rejectsWith(t, put('t', record, '', true, 'other'), { code: 'storage_full' })
  const refused = { message: /flagged as job bookkeeping/ }
  const changes = [{ data: 2 }, { id: 'new' }, { name: 'other' }, { error: 'x'.repeat(2_000) }]
  for (const jobs of [[job, job], ...changes.map(change => [{ ...job, ...change }])])
    await rejectsWith(t, put('t', { ...record, jobs }, etag), refused)
  await rejectsWith(t, put('t', large, etag), refused)
  await rejectsWith(t, put('t', { ...record, foreign: new Map([['seat', '1']]) }, etag), refused)
  await rejectsWith(t, put('new', record, ''), refused)
  const removal = { key: keyOfText('trips', 't'), context: undefined, ifMatch: etag, isBookkeeping: true }
  await rejectsWith(t, process.core.delete(removal, {}, 5_000), refused)
  t.equal((await read('t'))!.etag, etag)
})

for (const isMarked of [true, false])
  play(`renewals ${isMarked ? 'with' : 'without'} the mark all through a clear → only the lease is left`, async (t, rig) => {
    let wallMs = Math.floor(rig.store.wallMs())
    const now = () => ({ wallMs: wallMs++, newId: () => 'id', random: () => 0 })
    const { record, etag } = (await rig.read('t'))!
    const leased = claimed(record, record.jobs[0]!, 'token', 3, now())
    let last = (await rig.put('t', leased, etag, isMarked)).digest
    const renew = async (): Promise<void> => {
      for (let left = 300; left > 0; left--)
        last = (await rig.put('t', renewed(leased, now()), last!.toString(16), isMarked)).digest
    }
    await Promise.all([rejectsWith(t, renew(), { code: 'precondition_failed' }), rig.plain.clear()])
    fits(t, (await rig.read('t'))!.record, { value: undefined, jobs: [], lease: { token: 'token' } })
  })

t.test('jobs: an import of plain values keeps them, and a mirror takes them and their leases away', async t => {
  const rig = await new JobRig(11, { hosts: 1 }).setUp()
  const plain = rig.store.bucket('orders')
  await rig.during(plain.set('due', 'plain'))
  const backup = await rig.backUp(t)
  await rig.add('due', 'running')
  fits(
    t,
    await rig.carillon('import - --bucket orders', undefined, '{"key":"due","value":7}\n{"key":"running","value":7,"ttl":5}\n'),
    {
      out: '1 stored, 1 refused\n'
    }
  )
  fits(t, await rig.during(plain.get('due')), { value: { value: 7, jobs: [{ name: 'mail' }] } })
  await rig.restore(backup, { isMirror: true })
  t.same([await rig.stored(), (await rig.during(plain.get('due')))!.value], [{ records: ['due'], pointed: [] }, 'plain'])
})

play('a slow writer has reserved a new key → a feed of values shows no delete before its value', async (t, rig) => {
  const feed = rig.trips.changes({ prefix: 'new' })
  await feed.ready()
  const next = feed.next()
  await rig.plain.create('new', { envelope: 1, jobs: [] })
  await rig.world.pause(400)
  await rig.set('new')
  fits(t, (await next).value, { op: 'put', value: 'booked' })
  await feed.return()
})

play('a rate refuses updates at any of their steps → none leaves its reservation', async (t, { world, plain, set }) => {
  await plain.configure({ rate: 5 })
  await world.pause(3_000)
  const keys = Array.from({ length: 60 }, (_, at) => `k${at}`)
  const results = await Promise.allSettled(keys.map((key, at) => world.pause(at * 50).then(() => set(key))))
  const refused = keys.filter((_, at) => results[at]!.status === 'rejected')
  await plain.configure({ rate: 0 })
  await world.pause(3_000)
  t.ok(refused.length > 10)
  for (const key of refused) t.notOk(await plain.has(key))
})

const members = { 'seat "a"': [12], note: 'aisle '.repeat(300) }
const foreign = new Map(Object.entries(members).map(([name, value]) => [name, JSON.stringify(value)]))

for (const value of ['"booked"', undefined])
  play(`foreign members beside the value ${value} → workers, a repair and updates keep them, until a delete`, async (t, rig) => {
    const { world, store, trips, plain, read, put } = rig
    const { record } = (await read('t'))!
    await plain.delete('t')
    await put('t', { ...record, value, foreign }, '', false)
    const remind = ({ attempt }: { attempt: number }): void => {
      if (attempt === 1) throw new Error('busy')
    }
    world.spawn(trips.work({ remind }, { onError() {} }))
    await world.pause(10_000)
    await store.admin('jobs-repair', { bucket: 'trips' })
    await world.pause(3_000)
    t.strictSame((await read('t'))?.record, { ...emptyRecord, value, foreign })
    await rejectsWith(t, plain.create('t', 1), { code: 'key_exists' })
    await rig.set('t', 'bill')
    await plain.set('t', 'paid')
    fits(t, (await plain.get('t'))!.value, { value: 'paid', jobs: [{ name: 'bill' }], ...members })
    await put('t', { ...emptyRecord, value, foreign }, '', false)
    await trips.delete('t')
    t.equal(await read('t'), undefined)
  })

play('a worker of 0.4.0 leaves foreign members out, or deletes their key as empty → the host keeps them', async (t, rig) => {
  const { process, read, put } = rig
  const { record } = (await read('t'))!
  await put('a', { ...record, foreign }, '', false)
  await put('a', { ...record, jobs: [] }, (await read('a'))!.etag)
  t.strictSame((await read('a'))?.record, { ...record, jobs: [], foreign })
  await put('b', { ...record, value: undefined, foreign }, '', false)
  const removal = { key: keyOfText('trips', 'b'), context: undefined, ifMatch: (await read('b'))!.etag, isBookkeeping: true }
  await process.core.delete(removal, {}, 5_000)
  t.strictSame((await read('b'))?.record, { ...emptyRecord, foreign })
})
