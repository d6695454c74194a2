import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { fits, rejectsWith } from '../../patterns.ts'

async function parcelRig(t: Test, requestsMax?: number) {
  const store = await testStore({ timeoutMs: 60_000, requestsMax })
  t.teardown(() => store.close())
  const parcels = store.withJobs('parcels')
  const set = (key: string, value: unknown = 'packed') => parcels.update(key, (_, jobs) => (jobs.set('ship', key), value))
  /** @returns a function that ends the job */
  const startJob = async (onError = (error: unknown) => void t.fail(String(error))): Promise<() => void> => {
    let end: (() => void) | undefined
    void parcels.work({ ship: () => new Promise<void>(resolve => (end = resolve)) }, { onError })
    await until('it runs', () => end !== undefined)
    return end!
  }
  return { store, parcels, plain: store.bucket('parcels'), set, startJob }
}

for (const compression of ['none', 'deflate'] as const)
  t.test(
    `jobs: plain writes with compression ${compression} → they change the value or are refused, and the job stays`,
    async t => {
      const { parcels, plain, set } = await parcelRig(t)
      await plain.configure({ compression })
      const label = 'this side up '.repeat(100)
      await set('p', label)
      const jobs = await parcels.jobsOf('p')
      for (const [at, write] of [
        (value: string) => plain.set('p', value),
        (value: string) => plain.put('p', value, { ttl: 'keep' }),
        (value: string) => plain.update('p', () => value),
        (value: string) => plain.batch([{ op: 'put', key: 'p', value }]),
        (value: string) => plain.set('p', Buffer.from(` "${value}"\n`))
      ].entries()) {
        await write(label + at)
        t.strictSame([(await parcels.get('p'))!.value, await parcels.jobsOf('p')], [label + at, jobs])
      }
      await plain.touch('p', 0)
      const { etag, value: envelope } = (await plain.get('p'))!
      for (const [write, message] of [
        [() => plain.touch('p', 30), /would expire/],
        [() => plain.set('p', 1, { ttl: 30 }), /would expire/],
        [() => plain.set('copy', envelope, { ttl: 30 }), /would expire/],
        [() => plain.set('p', Buffer.from('1,"jobs":[]')), /has to be JSON/],
        [() => plain.set('p', Buffer.from('['.repeat(500) + ']'.repeat(500))), /has to be JSON/],
        [() => plain.set('p', 'x'.repeat(10_000)), /the key's jobs need \d+ bytes/]
      ] as const)
        await rejectsWith(t, write(), { message, outcome: 'refused' })
      t.equal((await plain.get('p'))!.etag, etag)
    }
  )

for (const how of ['delete', 'clear', 'drop'] as const)
  t.test(`jobs: a ${how} while one runs → value and jobs go, and the lease ends with the job or the bucket`, async t => {
    const { store, plain, set, startJob } = await parcelRig(t)
    await set('p')
    const end = await startJob()
    if (how === 'drop') await store.dropBucket('parcels')
    else {
      if (how === 'clear') fits(t, await plain.clear(), { deleted: 1 })
      await plain.delete('p')
      fits(t, (await plain.get('p'))!.value, { jobs: [], lease: { job: 'ship' }, value: undefined })
      end()
      await store.advance(1_000)
    }
    t.equal(await plain.get('p'), undefined)
  })

t.test('jobs: a consistent bucket with data → only jobs=on alone gives it jobs, and its values stay as they are', async t => {
  const { store, parcels, plain, set } = await parcelRig(t)
  await plain.configure({ type: 'consistent' })
  await plain.set('bytes', new Uint8Array([255]))
  const { etag } = await plain.set('old', { grams: 20 }, { ttl: 3_600 })
  const { expiresMs } = (await plain.get('old'))!.siblings[0]!
  await rejectsWith(t, set('new'), { message: /run carillon bucket set parcels jobs=on/ })
  await plain.configure({ jobs: 'on' })
  const listed = []
  for await (const { key, value } of parcels.entries()) listed.push([key, value])
  t.strictSame(listed, [['old', { grams: 20 }]])
  await store.bucket('_jobs-parcels').set(pointerAt(store.wallMs(), 'dead'), { key: 'old', job: 'ship', etag })
  void parcels.work({ ship() {} })
  await until('a worker has fenced it', async () => (await store.advance(15_000), (await plain.get('old'))!.etag !== etag))
  fits(t, await plain.get('old'), { value: { grams: 20 }, siblings: [{ expiresMs }] })
  await parcels.update('old', (value, jobs) => (jobs.set('bill', null), value))
  await store.advance(7_200_000)
  fits(t, [await parcels.get('old'), await parcels.jobsOf('old')], [{ value: { grams: 20 } }, [{ name: 'bill' }]])
})

t.test('jobs: one ends while a burst fills the client → its outcome is stored without a wait', async t => {
  const { store, parcels, set, startJob } = await parcelRig(t, 4)
  await set('p')
  const end = await startJob()
  const flood = async (key: string): Promise<void> => {
    for (let left = 50; left > 0; left--) await store.bucket('other').put(key + left, 1)
  }
  const burst = Promise.all(['a', 'b', 'c', 'd'].map(flood))
  await rejectsWith(t, store.bucket('other').put('e', 1), { code: 'overloaded' })
  end()
  await burst
  t.strictSame(await parcels.jobsOf('p'), [])
})

t.test('jobs: a record has no room for a lease, as after a lowered size limit → its job runs', async t => {
  const { plain, set, startJob } = await parcelRig(t)
  await set('p', '')
  const envelope = (await plain.get('p'))!.value as object
  await plain.set('p', { ...envelope, value: 'x'.repeat(10_230 - JSON.stringify(envelope).length) })
  await startJob()
  t.ok(JSON.stringify((await plain.get('p'))!.value).length > 10_240)
})

t.test('jobs: the last worker has died with a lease → once that has run out, a delete or a clear leaves nothing', async t => {
  const { store, plain, set } = await parcelRig(t)
  await set('other')
  const lease = { job: 'ship', pointer: pointerAt(store.wallMs(), 'dead'), untilMs: store.wallMs() + 600_000 }
  for (const key of ['p', 'q']) await plain.set(key, { envelope: 1, jobs: [], lease, value: 1 })
  await plain.delete('q')
  t.ok(await plain.get('q'))
  await store.advance(601_000)
  await plain.delete('p')
  t.equal(await plain.get('p'), undefined)
  await plain.clear()
  t.equal(await plain.get('q'), undefined)
})

t.test('jobs: a plain update takes the envelope for the value → refused, with or without jobs in it', async t => {
  const { parcels, plain, set } = await parcelRig(t)
  await set('busy', { grams: 1 })
  await parcels.update('idle', () => ({ grams: 1 }))
  await plain.create('reserved', { envelope: 1, jobs: [] })
  for (const key of ['busy', 'idle', 'reserved']) {
    const { etag } = (await plain.get(key))!
    const weighed = plain.update(key, parcel => ({ ...(parcel as object), grams: 2 }))
    await rejectsWith(t, weighed, { code: 'bad_request', outcome: 'refused', message: /"grams".*withJobs/ })
    t.equal((await plain.get(key))!.etag, etag)
  }
  const earlier = { envelope: 1, jobs: [], value: 1, grams: 2 }
  for (const grams of [1, 2]) await plain.set('imported', { ...earlier, grams })
  t.strictSame((await plain.get('imported'))!.value, earlier)
})

for (const state of ['reserved', 'deleted while its job runs'])
  t.test(`jobs: a key is ${state} → conditions, touches and clears find no value, and a create keeps the lease`, async t => {
    const { store, parcels, plain } = await parcelRig(t)
    await plain.configure({ type: 'consistent', jobs: 'on' })
    const running = { job: 'ship', pointer: pointerAt(store.wallMs(), 'a'), untilMs: store.wallMs() + 600_000 }
    const lease = state === 'reserved' ? undefined : running
    const bare = { envelope: 1, jobs: [], ...(lease && { lease }) }
    for (const value of [{ grams: 5 }, { envelope: 1, jobs: [], value: { grams: 5 } }]) {
      await plain.set('p', bare)
      await rejectsWith(t, plain.put('p', value, { ifMatch: '*' }), { code: 'precondition_failed' })
      await rejectsWith(t, plain.delete('p', { ifMatch: '*' }), { code: 'precondition_failed' })
      await rejectsWith(t, plain.create('p', { envelope: 1, jobs: [] }), { code: 'key_exists' })
      t.notOk(await plain.touch('p', 0))
      await plain.create('p', value)
      t.strictSame((await parcels.get('p'))!.value, { grams: 5 })
      fits(t, (await plain.get('p'))!.value, { lease })
      await rejectsWith(t, plain.create('p', value), { code: 'key_exists' })
    }
    await plain.set('p', bare)
    fits(t, await plain.clear(), { deleted: 0 })
  })

t.test('jobs: a value with a JSON type of its own → an update and a worker keep that type', async t => {
  const { parcels, plain, set, startJob } = await parcelRig(t)
  const contentType = 'application/vnd.parcel+json'
  await set('p')
  await parcels.delete('p')
  await plain.setBytes('p', Buffer.from('"ordered"'), { contentType })
  await set('p')
  ;(await startJob())()
  await until('the job has ended', async () => (await parcels.jobsOf('p')).length === 0)
  fits(t, (await parcels.get('p'))?.siblings, [{ value: 'packed', contentType }])
})
