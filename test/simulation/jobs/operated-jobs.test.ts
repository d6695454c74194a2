// test: slow
import t from 'tap'
import { together } from '../../../api/client/calls/batch.ts'
import { askAdmin } from '../../../cli/connection/cluster-shapes.ts'
import { accessOf } from '../../../model/access/access.ts'
import { CutRequests } from '../../../ops/backup/cut-requests.ts'
import type { JobsShown } from '../../../ops/jobs/job-words.ts'
import { wireRange } from '../../../model/wire-version.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { JobRig, signal } from './operated-jobs-rig.ts'

const both = (...keys: string[]) => ({ records: keys, pointed: keys })
const names = (count: number) => Array.from({ length: count }, (_, at) => `k${at}`)
const rigWithJobs = async (...terms: ConstructorParameters<typeof JobRig>) =>
  (await new JobRig(...terms).setUp()).add('late', 'parked', 'waiting')
const all = both('late', 'parked', 'waiting')

t.test('jobs in each state, stale pointers and no worker → counted, listed and changed within the grants', async t => {
  const rig = await (await rigWithJobs(1)).add('abandoned', 'due', 'running')
  await rig.point('gone', rig.record('late'))
  await rig.point('waiting', rig.record('parked'))
  const listed = async (line: string, access?: ReturnType<typeof accessOf>) => {
    const { buckets, jobs } = JSON.parse((await rig.carillon(`${line} --json`, access)).out) as JobsShown
    return [
      buckets.flatMap(({ running, due, late, parked }) => [running, due, late, parked]),
      jobs.map(({ key }) => key).join(' ')
    ]
  }
  t.same(await listed('jobs'), [[1, 3, 2, 1], 'parked late abandoned due running'])
  t.same(await listed('jobs --limit 1'), [[1, 3, 2, 1], 'parked late due running'])
  t.match((await rig.carillon('jobs')).out, /parked +mail +orders +parked .* 5 +no such mailbox/)
  const grants = [{ bucket: 'orders', prefix: 'la' }]
  const [writer, operator, stranger] = [
    accessOf('w', 'writer', grants),
    accessOf('o', 'operator', grants),
    accessOf('s', 'reader', [])
  ]
  t.same(await listed('jobs', writer), [[0, 1, 1, 0], 'late'])
  t.same(await listed('jobs', operator), [[1, 3, 2, 1], 'late'])
  t.same(await listed('jobs', stranger), [[], ''])
  t.same(await rig.metrics(), ['late{bucket="orders"} 2', 'parked{bucket="orders"} 1', 'unmeasured{bucket="orders"} 0'])
  t.same(await rig.metrics(stranger), [
    'late{bucket="_others"} 2',
    'parked{bucket="_others"} 1',
    'unmeasured{bucket="_others"} 0'
  ])

  for (const [line, err, access] of [
    ['jobs retry parked mail', /may not write/, operator],
    ['jobs cancel parked mail', /may not write/, operator],
    ['jobs repair', /may not write/, writer],
    ['jobs retry running mail', /is running/],
    ['jobs retry waiting mail', /has not failed/],
    ['jobs cancel late other', /never existed/],
    ['jobs -b other', /no bucket other with jobs/]
  ] as const)
    fits(t, await rig.carillon(line, access), { status: 1, err }, line)
  await rejectsWith(t, rig.admin('h1', 'job-cancel', { key: 'late', name: 'mail', id: 'earlier' }), { code: 'not_found' })
  await rejectsWith(t, rig.admin('h1', 'jobs-repair', { cursor: '3.1.' }), { code: 'bad_request' })
  fits(t, await rig.carillon('jobs cancel late mail', operator), { status: 0 })
  fits(t, await rig.carillon('jobs retry parked mail'), { status: 0, out: 'the job mail of parked in orders is due now\n' })
  t.same(await listed('jobs'), [[1, 3, 1, 0], 'abandoned due parked running'])
  fits(t, await rig.during(rig.store.withJobs('orders').jobsOf('parked')), [{ id: 'j1', attempt: 0 }])

  rig.bucket = 'second'
  await rig.setUp()
  fits(t, await rig.carillon('jobs cancel due mail'), { status: 1, err: /several buckets/ })
  rig.host = 'h2'
  t.same(await rig.metrics(), [], 'only one host reports')
  for (const name of ['h1', 'h3']) rig.cluster.kill(name, false)
  fits(t, await rig.carillon('jobs -b orders'), { status: 1, out: /orders +\? .*could not be counted/s })
  rig.wait(20_000)
  t.match((await rig.carillon('jobs -b orders')).out, /too few hosts are answering/)
  const unknownAt = (wire: number) => {
    const admin = async (name: string) => (name === 'cluster' ? { hosts: [], wire } : rig.admin('h2', 'unknown' as 'jobs', {}))
    return askAdmin({ admin } as never, 'jobs', {}, 1_000, 'jobs')
  }
  await rejectsWith(t, unknownAt(wireRange.most - 1), { code: 'not_found', message: /upgrade all hosts/ })
  await rejectsWith(t, unknownAt(wireRange.most), { code: 'not_found', message: /^(?!.*upgrade)/ })
})

t.test('repair and drop: more than a page of jobs without pointers, behind more stale pointers than a count follows', async t => {
  const rig = await new JobRig(2, { hosts: 1 }).setUp()
  await together(names(1_010), 64, key => rig.point(key, rig.record('late')))
  await together(names(300), 64, key => rig.put(key, rig.record('due')))
  await rig.put('empty')
  const { etag } = (await rig.during(rig.store.bucket('orders').get('k0')))!
  await rig.point('k0', rig.record('due'), etag.replaceAll('"', ''))
  t.same(await rig.metrics(), ['unmeasured{bucket="orders"} 1'])
  const { out } = await rig.carillon('jobs repair --json')
  t.same(JSON.parse(out), { buckets: [{ bucket: 'orders', pointers: 300, empty: 1, stale: 1_010 }] })
  t.same(await rig.stored(), { records: names(300).sort(), pointed: ['k0', ...names(300)].sort() }, 'a slow writer keeps its own')

  let step = await rig.admin('h1', 'bucket-drop', { bucket: 'orders', cursor: '' })
  const goOn = async () => (step = await rig.admin('h1', 'bucket-drop', { bucket: 'orders', cursor: step.cursor! }))
  while (!step.cursor!.startsWith('orders.')) await goOn()
  await (await rig.setUp()).add('waiting')
  fits(t, await goOn(), { deleted: 300, cursor: null })
  t.same(await rig.stored(), both('waiting'), 'a job that is set before the drop has ended keeps its pointer')
  await rig.admin('h1', 'bucket-drop', { bucket: 'orders' })
  t.same(await rig.stored(), both())
})

t.test('a backup with jobs and an empty record', async t => {
  const source = await rigWithJobs(3)
  await source.put('empty')
  const backup = await source.backUp(t)

  await t.test('another cluster, whose bucket is new or empty → it has jobs, and each has its pointer', async t => {
    for (const [properties, options] of [
      [undefined, {}],
      [{ rate: 1_000 }, { bucket: 'orders' }],
      [{ type: 'consistent' }, { asNew: true }]
    ] as const) {
      const rig = new JobRig(4, { hosts: 1 })
      if (properties !== undefined) await rig.setUp(properties)
      await rig.restore(backup, options)
      t.same(await rig.stored(), all)
      fits(t, (await rig.admin('h1', 'jobs', {})).buckets, [{ late: 1, parked: 1 }])
    }
  })

  await t.test(
    'another cluster has an empty record, which may hide a delete → restored only as new, and real values stay',
    async t => {
      const rig = await new JobRig(5).setUp()
      await rig.put('late')
      for (const key of ['empty', 'parked']) await rig.put(key, { value: '2', jobs: [], lease: undefined })
      fits(t, await rig.restore(backup, { isDry: true }), { minted: 1, doubtful: 3 })
      t.same((await rig.stored()).pointed, [])
      fits(t, await rig.restore(backup, { asNew: true }), { minted: 2, kept: 2 })
      t.same(await rig.stored(), { records: ['empty', ...all.records], pointed: ['late', 'waiting'] })
      fits(t, await rig.restore(backup, { isMirror: true }), { removed: 1, replaced: 1 })
      t.same(await rig.stored(), all)
    }
  )

  await t.test('the bucket has other data → a restore refuses, and mirrors turn jobs on and off', async t => {
    const rig = await new JobRig(6, { hosts: 1 }).setUp({ type: 'consistent' })
    await rig.during(rig.store.bucket('orders').set('other', 1))
    const plain = await rig.backUp(t)
    await rejectsWith(t, rig.restore(backup), { message: /already contains data/ })
    await rig.restore(backup, { isMirror: true })
    t.same(await rig.stored(), all)
    await rig.restore(plain, { isMirror: true })
    t.same(await rig.stored(), { records: ['other'], pointed: [] })
  })

  await t.test('the quorum is lost before the pointers → the restore fails; a second run or a close writes them', async t => {
    for (const closes of [false, true]) {
      const rig = new JobRig(7)
      const admin = (name: string, request: object) => {
        if (name === 'job-buckets') for (const host of ['h2', 'h3']) rig.cluster.kill(host, false)
        return rig.admin('h1', name as 'jobs', request)
      }
      const failing = rig.restorer(backup, {}, new CutRequests({ admin })).run(backup.cut, signal)
      await rejectsWith(t, failing, { message: /carillon jobs repair --bucket orders/ })
      for (const host of ['h2', 'h3']) rig.cluster.start(host)
      rig.wait(10_000)
      await (closes ? rig.restorer(backup).close(backup.cut) : rig.restore(backup))
      t.same(await rig.stored(), all)
    }
  })

  await t.test(
    'the same cluster: a key was deleted and then reserved, or the bucket dropped → as new, the jobs return',
    async t => {
      await source.during(source.store.withJobs('orders').delete('late'))
      await source.put('late')
      fits(t, await source.restore(backup, { isDry: true }), { deleted: 1 })
      fits(t, await source.restore(backup, { asNew: true }), { minted: 1 })
      t.same(await source.stored(), all)
      await source.admin('h1', 'bucket-drop', { bucket: 'orders' })
      await source.restore(backup)
      t.same(await source.stored(), both())
      await source.restore(backup, { asNew: true })
      t.same(await source.stored(), all)
    }
  )
})

t.test('a key is deleted while its job runs → restores take it for deleted, in the cluster and in a backup', async t => {
  const [source, target] = [await new JobRig(21, { hosts: 1 }).setUp(), new JobRig(22, { hosts: 1 })]
  const record = source.record('late')
  await source.put('k', record)
  const earlier = await source.backUp(t)
  const lease = { job: 'mail', pointer: record.jobs[0]!.pointer, token: 't', untilMs: 4e12, isLast: false }
  await source.put('k', { value: undefined, jobs: [], lease })
  const later = await source.backUp(t)
  fits(t, await source.restore(earlier), { deleted: 1 })
  fits(t, await source.restore(earlier, { asNew: true }), { minted: 1 })
  fits(t, await target.restore(earlier), { minted: 1 })
  fits(t, await target.restore(later), { doubtful: 1 })
  fits(t, await target.restore(later, { isMirror: true }), { removed: 1 })
  fits(t, await target.restore(later, { asNew: true }), { known: 1 })
  t.same((await target.stored()).records, [])
})

t.test('import into a bucket with the longest name, and then one host grows into three → each job has its pointer', async t => {
  const rig = await rigWithJobs(8, { hosts: 1 })
  const key = 'z'.repeat(512)
  await rig.put(key, rig.record('parked'))
  const { out } = await rig.carillon('export -b orders')
  fits(t, await rig.carillon('import - --into plain', undefined, out), { status: 0, err: /plain is not set up for jobs/ })
  rig.bucket = 'b'.repeat(64)
  await rig.setUp()
  fits(t, await rig.carillon(`import - --into ${rig.bucket}`, undefined, out), { status: 0, err: /4 pointers written/ })
  for (const _ of [2, 3]) rig.cluster.start(rig.cluster.add({ asksFirst: false }).name)
  rig.untilUp()
  rig.cluster.kill('h1', false)
  rig.wait(20_000)
  rig.host = 'h2'
  fits(t, await rig.carillon(`jobs retry ${key} mail -b ${rig.bucket}`), { status: 0 })
  t.same(await rig.stored(), both(...all.records, key))
})

t.test('another datacenter decides → no figures here, and a restore says where to repair; its removal repairs', async t => {
  const rig = await rigWithJobs(9, { hosts: 1, datacenters: 2 })
  await rig.put('without', rig.record('late'))
  rig.wait(5_000)
  rig.host = 'h2'
  t.same(await rig.admin('h2', 'jobs', {}), { buckets: [{ bucket: 'orders', other_datacenter: 'dc1' }], jobs: [] })
  t.same(await rig.metrics(), [])
  await rejectsWith(t, rig.restore(await rig.backUp(t)), { message: /jobs repair --bucket orders.*datacenter dc1/ })
  rig.cluster.kill('h1', false)
  rig.wait(60_000)
  fits(t, await rig.carillon('remove --datacenter dc1'), { status: 0, err: /4 pointers written/ })
  t.same(await rig.stored(), both(...all.records, 'without'))
})

t.test('two of three hosts are removed with a loss → the command names the repair, or with --wait makes it', async t => {
  const rig = await new JobRig(10).setUp()
  await rig.put('without', rig.record('late'))
  rig.wait(1_000)
  for (const host of ['h2', 'h3']) rig.cluster.kill(host, false)
  rig.wait(60_000)
  fits(t, await rig.carillon('remove h2 --accept-loss'), { status: 0, err: /run carillon jobs repair/ })
  fits(t, await rig.carillon('remove h3 --accept-loss --wait'), { status: 0, err: /1 pointer written/ })
  t.same(await rig.stored(), both('without'))
})

t.test('jobs in a bucket with rate=1 → counted and repaired, and the next request of a client is served at once', async t => {
  const rig = await new JobRig(41).setUp()
  for (const key of names(30)) {
    const record = rig.record('late')
    await rig.point(key, record)
    await rig.put(key, record)
  }
  await rig.setUp({ rate: 1 })
  t.same(await rig.metrics(), ['late{bucket="orders"} 30', 'parked{bucket="orders"} 0', 'unmeasured{bucket="orders"} 0'])
  t.equal((await rig.carillon('jobs repair')).status, 0)
  await t.resolves(rig.during(rig.store.bucket('orders').get('k0', { timeoutMs: 100 })))
})

t.test('more than a page of parked jobs → status reports them, and one command changes all, within the grants', async t => {
  const rig = await (await new JobRig(42, { hosts: 1 }).setUp()).add('waiting', 'due')
  await together([...names(260), 'eu-1', 'eu-2'], 64, async key => {
    const record = rig.record('parked')
    await rig.point(key, record)
    await rig.put(key, record)
  })
  const grants = [{ bucket: 'orders', prefix: 'eu-' }]
  const found = async (access: ReturnType<typeof accessOf>) =>
    (await rig.carillon('status --json', access)).out.match(/\d+ jobs of orders are parked[^"]*/)?.[0]
  t.equal(await found(accessOf('r', 'reader', grants)), '2 jobs of orders are parked: the job mail failed with “no such mailbox”')
  t.equal(await found(accessOf('o', 'operator', [])), '262 jobs of orders are parked')
  t.notMatch((await rig.carillon('status', accessOf('s', 'reader', []))).out, /orders|mailbox/)
  t.match((await rig.carillon('status')).out, /problem +262 jobs of orders are parked/)
  const { out } = await rig.carillon('jobs')
  t.match(out, /mail +orders +262 +0 +262 × no such mailbox.*scheduled for later.*21 of 263 jobs/s)
  t.notMatch(out, /grants/)
  t.match(
    (await rig.carillon('jobs', accessOf('o', 'operator', grants))).out,
    /mail +orders +2 .*do not include 260 jobs.*261 jobs outside/s
  )
  t.notMatch((await rig.carillon('jobs --json', accessOf('r', 'reader', grants))).out, /unreadable|"parked":26/)

  for (const words of ['retry', 'retry k0', 'retry k0 --all', 'cancel k0 mail --name mail'])
    fits(t, await rig.carillon(`jobs ${words}`), { status: 2 }, words)
  fits(t, await rig.carillon('jobs cancel --all', undefined, 'n'), { status: 1, err: /no job was cancelled/ })
  fits(t, await rig.carillon('jobs retry --all --name ?'), { status: 1, err: /name of a job/ })
  fits(t, await rig.carillon('jobs retry --all --name other'), { status: 0, out: '0 jobs retried\n' })
  const operator = accessOf('o', 'operator', grants)
  fits(t, await rig.carillon('jobs cancel --all --yes', operator), { status: 1, out: /^2 jobs cancelled; 260 jobs skipped/ })
  fits(t, await rig.carillon('jobs retry --all --name mail', operator), { out: '0 jobs retried\n' })
  fits(t, await rig.carillon('jobs retry --all --name mail'), { status: 0, out: '260 jobs retried\n' })
  fits(t, (await rig.admin('h1', 'jobs', {})).buckets, [{ due: 261, parked: 0, failing: 0 }])

  const moved = rig.record('waiting')
  await rig.put('moved', { ...moved, jobs: [{ ...moved.jobs[0]!, attempt: 2, failedMs: 1 }] })
  for (const state of ['due', 'late'] as const) await rig.point('moved', rig.record(state))
  fits(t, (await rig.admin('h1', 'jobs', {})).buckets, [{ due: 261, failing: 1 }], 'found once by its former pointers')
  await rig.add('parked')
  t.equal((await rig.admin('h1', 'jobs-cancel', { error: '', cursor: `1.${Math.floor(rig.clock.wallMs())}.` })).changed, 0)
})
