import t, { type Test } from 'tap'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { programFindings } from '../../../ops/findings/program-findings.ts'
import { changeSteps } from '../../../ops/jobs/job-words.ts'
import { fits } from '../../patterns.ts'

async function invoicesOf(t: Test) {
  const store = await testStore()
  t.teardown(() => store.close())
  const invoices = store.withJobs('invoices')
  const set = (key: string, delay = 0) => invoices.update(key, (_, jobs) => (jobs.set('print', null, { delay }), 1))
  return { store, invoices, set, counts: async () => (await store.admin('jobs')).buckets[0]! }
}

const patient = { attempts: 99, onError() {} }

t.test('jobs fail for minutes, and one is set again → failing since the first attempt; a retry runs none early', async t => {
  const { store, invoices, set, counts } = await invoicesOf(t)
  let isJammed = true
  void invoices.work({ print: () => (isJammed ? Promise.reject(new Error('paper jam')) : undefined) }, patient)
  for (const key of ['a', 'b']) await set(key)
  await set('timer', 1_800)
  await store.advance(180_000)
  await set('b', 600)
  await store.admin('jobs-repair')
  const { jobs, causes } = await store.admin('jobs')
  t.same(
    jobs.map(job => job.failing_ms! > 150_000),
    [true, true]
  )
  fits(t, causes, [{ name: 'print', error: 'paper jam', failing: 2, parked: 0 }])
  const found = async () => (await store.admin('findings')).findings.filter(({ code }) => code.startsWith('jobs'))
  fits(t, await found(), [{ severity: 'problem', code: 'jobs_failing', detail: /^2 jobs of invoices .*paper jam/ }])
  isJammed = false
  for await (const { changed } of changeSteps(cursor => store.admin('jobs-retry', { cursor }))) t.equal(changed, 1)
  await store.advance(20_000)
  fits(t, await counts(), { failing: 1, total: 1 })
  await store.advance(600_000)
  t.same(await found(), [])
})

t.test('most parked jobs have errors of their own → their name comes first, and the rest is counted', async t => {
  const { store, invoices } = await invoicesOf(t)
  for (const [name, count] of Object.entries({ fax: 3, print: 25, sign: 2, file: 1 }))
    for (let at = 0; at < count; at++) await invoices.update(`${name}-${at}`, (_, jobs) => (jobs.set(name, null), 1))
  let sheets = 0
  const print = () => Promise.reject(new Error(`sheet ${sheets++} is stuck`))
  const busy = () => Promise.reject(new Error('busy'))
  void invoices.work({ print, fax: busy, sign: busy, file: busy }, { ...patient, attempts: 1 })
  await store.advance(20_000)
  const { failures, ...earlier } = await store.admin('jobs')
  t.same(
    failures!.map(({ name, parked, errors }) => `${name} ${parked} ${errors.length}`),
    ['print 25 3', 'fax 3 1', 'sign 2 1', 'file 1 1']
  )
  const { detail } = (await store.admin('findings')).findings.find(({ code }) => code === 'jobs_parked')!
  t.match(detail, /: 25 named print, 3 named fax, 2 named sign, and 1 more; the job print failed with “sheet .*”, among other/)
  t.match(programFindings({ jobs: earlier })[0]!.detail, /: at least 1[78] named print,/, 'from a host that sends only causes')
})

t.test('an error has two lines, and is cut within a character → its finding has one line, and a URL can name it', async t => {
  const { store, invoices, set, counts } = await invoicesOf(t)
  void invoices.work({ print: () => Promise.reject(new Error('jam\n  in tray \ud83d')) }, { ...patient, attempts: 1 })
  await set('a')
  await store.advance(20_000)
  t.match(programFindings({ jobs: await store.admin('jobs') })[0]!.detail, 'jam in tray')
  const error = 'jam\n  in tray \ufffd'
  for await (const { forbidden } of changeSteps(cursor => store.admin('jobs-cancel', { cursor, error }))) t.equal(forbidden, 0)
  fits(t, await counts(), { total: 0 })
})

t.test('a job is replaced during each attempt → its successor is failing until an attempt succeeds', async t => {
  const { store, invoices, set, counts } = await invoicesOf(t)
  let runs = 0
  const print = async (): Promise<void> => {
    await set('a', 100)
    if (++runs === 1) throw new Error('no toner')
  }
  void invoices.work({ print }, patient)
  await set('a')
  await store.advance(50_000)
  fits(t, await invoices.jobsOf('a'), [{ error: 'no toner' }])
  await store.advance(100_000)
  t.same([runs, (await invoices.jobsOf('a'))[0]!.error, (await counts()).failing], [2, undefined, 0])
})

t.test('a consumer fails on a key → a finding names its group', async t => {
  const { store } = await invoicesOf(t)
  const feed = store.bucket('notes').changes({ group: 'index' })
  await feed.ready()
  await store.bucket('notes').set('n', 1)
  await feed.next()
  await feed.return()
  await store.advance(180_000)
  const findings = (await store.admin('findings')).findings.filter(({ code }) => code.startsWith('group'))
  fits(t, findings, [{ severity: 'problem', detail: 'the group index of notes is failing on 1 key' }])
})

t.test('a periodic job succeeds after its time limit → its next turn is not failing, and outlasts a cancel of all', async t => {
  const { store, invoices, set, counts } = await invoicesOf(t)
  let end!: (value?: unknown) => void
  const print = () => new Promise(resolve => (end = resolve)).then(() => set('a', 900))
  void invoices.work({ print }, { attempts: 1, handlerTimeoutMs: 1_000, onError() {} })
  await set('a')
  await store.advance(3_000)
  end()
  await store.advance(3_000)
  fits(t, await counts(), { total: 0 })
  for await (const { changed } of changeSteps(cursor => store.admin('jobs-cancel', { cursor }))) t.equal(changed, 0)
  fits(t, await invoices.jobsOf('a'), [{ state: 'waiting', error: undefined }])
})
