// test: slow, seconds 240
import t from 'tap'
import type { SimulationOptions } from '../../simulation/cluster/simulated-cluster.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { JobRig } from './jobs/operated-jobs-rig.ts'

const keys = Array.from({ length: 60 }, (_, at) => `k${100 + at}`)

async function started(seed: number, options: Partial<SimulationOptions>): Promise<JobRig> {
  const rig = new JobRig(seed, options)
  await rig.admin('h1', 'bucket-get', { bucket: 'b' })
  return rig
}

async function filled(rig: JobRig, value: string, names = keys): Promise<JobRig> {
  await rig.during(Promise.all(names.map(key => rig.store.bucket('b').set(key, value))))
  return rig
}

async function storedKeys(rig: JobRig): Promise<string[]> {
  return (await rig.carillon('keys -b b')).out.split('\n').filter(line => line !== '')
}

t.test('commands: a bucket allows 3 requests a second → export, keys, clear and import leave out no key', async t => {
  const rig = await filled(await started(1, { hosts: 1 }), 'x')
  await rig.admin('h1', 'bucket-set', { bucket: 'b', properties: { rate: 3 } })
  const exported = await rig.carillon('export -b b')
  t.strictSame([exported.status, exported.out], [0, keys.map(key => `{"bucket":"b","key":"${key}","value":"x"}\n`).join('')])
  t.strictSame(await storedKeys(rig), keys)
  fits(t, await rig.carillon('clear -b b -p k'), { status: 0, out: '60 keys deleted\n' })
  fits(t, await rig.carillon('import - -b b', undefined, exported.out), { status: 0 })
  t.strictSame(await storedKeys(rig), keys)
})

t.test('keys: a quorum listing has to read each key, at one request a second → complete', async t => {
  const rig = await started(2, { hosts: 2, replicas: 2, workBehaviours: {} })
  await filled(rig, 'x')
  const { disk } = rig.cluster.machine('h2')
  disk.full = true
  await rig.during(Promise.allSettled(keys.map(key => rig.store.bucket('b').set(key, 'y', { consistency: 'one' }))))
  rig.wait(10_000)
  disk.full = false
  await rig.admin('h1', 'bucket-set', { bucket: 'b', properties: { rate: 1 } })
  const beganMs = rig.clock.now()
  const listed = await rig.carillon('keys -b b --consistency quorum')
  t.strictSame([listed.status, listed.out], [0, keys.map(key => `${key}\n`).join('')])
  t.ok(rig.clock.now() - beganMs > 20_000, 'the limit applied')
})

t.test('restore: keys with three values, at one request a second → --as-new and a mirror bring all back', async t => {
  const rig = await started(3, { hosts: 1, partitions: 1 })
  const [bucket, some] = [rig.store.bucket<number>('b'), keys.slice(0, 12)]
  for (const value of [1, 2, 3]) await rig.during(Promise.all(some.map(key => bucket.put(key, value))))
  await rig.admin('h1', 'bucket-set', { bucket: 'b', properties: { rate: 1 } })
  const backup = await rig.backUp(t)
  for (const way of [{ asNew: true }, { isMirror: true }]) {
    await rig.carillon('clear -b b -p k')
    fits(t, await rig.restore(backup, way), { failed: 0, records: some.length })
    const { out } = await rig.carillon('export -b b --siblings')
    const counts = out
      .trimEnd()
      .split('\n')
      .map(line => (JSON.parse(line) as { siblings?: unknown[] }).siblings?.length)
    t.strictSame(
      counts,
      some.map(() => 3)
    )
  }
})

t.test('restore: the disks reach their mark → it stops, deletes work, and it goes on once there is room', async t => {
  const many = Array.from({ length: 200 }, (_, at) => `k${100 + at}`)
  const source = await filled(await started(4, { hosts: 1, partitions: 32 }), 'x'.repeat(1_000), many)
  const backup = await source.backUp(t)
  const rig = await started(5, { diskHighWater: 0.8 })
  for (const host of rig.hosts) rig.cluster.resize(host, host === 'h2' ? 120_000 : 1_000_000)
  rig.wait(20_000)
  const why = /^the restore has stopped, because the high-water mark .* on the disk of h2 \(8\d % full\)\. Free up space/
  await rejectsWith(t, rig.restore(backup), { code: 'storage_full', message: why })
  const [first, ...rest] = await storedKeys(rig)
  t.ok(rest.length > 50 && rest.length < 120, `${rest.length} keys`)
  await rig.during(rig.store.bucket('b').delete(first!, { consistency: 'all' }))
  rig.cluster.resize('h2', 1_000_000)
  rig.wait(2_000)
  fits(t, await rig.restore(backup), { failed: 0, known: rest.length, deleted: 1, new: many.length - 1 - rest.length })
})

t.test('mirror: keys that the backup lacks fill the disk → it deletes them, and the next run completes', async t => {
  const rig = await filled(await started(6, { hosts: 1, diskHighWater: 0.8 }), 'x', ['kept', 'overwritten'])
  const backup = await rig.backUp(t)
  await filled(rig, 'x'.repeat(1_000), ['overwritten', ...keys])
  rig.wait(1_000)
  rig.cluster.resize('h1', Math.round(rig.cluster.machine('h1').disk.dataBytes / 0.85))
  rig.wait(20_000)
  await rejectsWith(t, rig.restore(backup, { isMirror: true }), { code: 'storage_full' })
  t.strictSame(await storedKeys(rig), ['kept', 'overwritten'])
  rig.wait(2_000)
  fits(t, await rig.restore(backup, { isMirror: true }), { failed: 0, known: 1, replaced: 1 })
})
