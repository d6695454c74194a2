// test: own process, seconds 300
import t, { type Test } from 'tap'
import { JobRecords } from '../../../api/jobs/job-records.ts'
import { JobTurns } from '../../../api/jobs/job-turns.ts'
import { pointerAt } from '../../../model/jobs/job-pointer.ts'
import { type JobRecord, pointersOf } from '../../../model/jobs/job-record.ts'
import { runJobs } from '../../../simulation/jobs/job-run.ts'
import { drawJobScenario, type JobScenario } from '../../../simulation/jobs/job-scenario.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits } from '../../patterns.ts'

const records = JobRecords.prototype
const { judge, fence, reserve, commit } = Object.getOwnPropertyDescriptors(records)
/** Makes a run cheap. */
const small: Partial<JobScenario> = { hosts: 1, workers: 2, skewMs: 0, events: ['pause', 'loss'] }

/** Replaces methods until the test ends. */
function override<T extends object>(t: Test, prototype: T, methods: Partial<T> & ThisType<T>): void {
  const originals = Object.getOwnPropertyDescriptors(prototype)
  t.teardown(() => void Object.defineProperties(prototype, originals))
  Object.assign(prototype, methods)
}

/** Spoils each record before it is committed. */
function spoil(t: Test, change: (record: JobRecord, before: JobRecord) => JobRecord): void {
  override(t, records, {
    commit(key, edit, terms) {
      const spoiled = async (before: JobRecord, etag: string) => {
        const record = await edit(before, etag)
        return record && change(record, before)
      }
      return commit.value!.call(this, key, spoiled, terms)
    }
  })
}

async function breaks(t: Test, invariant: string, setting: Partial<JobScenario> = {}): Promise<void> {
  for (let seed = 1; seed <= 8; seed++) {
    const { violations } = await runJobs({ ...drawJobScenario(seed), ...setting })
    const found = violations.find(each => each.invariant === invariant)
    if (found !== undefined) return void t.pass(`seed ${seed}: ${found.text}`)
  }
  t.fail(`no seed has violated ${invariant}`)
}

t.test('I29, I47 to I53: carillon simulate --jobs --seeds 1..4 → no violations, and a seed repeats its history', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'simulate', '--jobs', '--seeds', '1..4', '--json'), 0)
  const lines = terminal.out.trim().split('\n')
  const reports = lines.map(line => JSON.parse(line))
  fits(
    t,
    reports,
    [1, 2, 3, 4].map(seed => ({ seed, violations: [] }))
  )
  t.ok(reports.every(({ writes, calls }) => writes > 10 && calls > 10))
  t.equal((await runJobs(drawJobScenario(1))).traceHash, reports[0].trace_hash)
})

t.test('carillon simulate --jobs --hosts 1 → one host, whatever the seed draws', async t => {
  const terminal = new TestTerminal()
  const seed = [1, 2, 3, 4].find(each => drawJobScenario(each).hosts > 1)
  t.equal(await run(terminal, 'simulate', '--jobs', '--seed', `${seed}`, '--hosts', '1'), 0)
  t.match(terminal.out, / hosts=1 /)
})

t.test('I52: without the fence, a pointer that is not named is deleted → a slow writer commits a job without one', async t => {
  override(t, records, { judge: (pointer, _, { record }) => (pointersOf(record).has(pointer) ? 'named' : 'obsolete') })
  await breaks(t, 'I52')
})

t.test('I52: without the reservation, a writer commits on "no record" → a delete undoes the fence', async t => {
  // The fence stays whole: "no record" counts as an ETag, and is fenced by creating one.
  override(t, records, {
    reserve: async () => '',
    judge(pointer, etag, known) {
      return etag === '' && known.etag === '' ? 'pending' : judge.value!.call(this, pointer, etag, known)
    },
    async fence(key, known) {
      await (known.etag === '' ? reserve.value!.call(this, key, 2_000) : fence.value!.call(this, key, known))
    }
  })
  await breaks(t, 'I52')
})

t.test('I47: a delete keeps the jobs → reported', async t => {
  spoil(t, (record, { jobs, value }) => (record.value === undefined && value !== undefined ? { ...record, jobs } : record))
  await breaks(t, 'I47', small)
})

t.test('I48: a job that fails is dropped → reported', async t => {
  spoil(t, record => ({ ...record, jobs: record.jobs.filter(({ error }) => error === undefined) }))
  await breaks(t, 'I48', small)
})

t.test('I49: delays are ignored → reported', async t => {
  spoil(t, record => ({
    ...record,
    jobs: record.jobs.map(job => (job.attempt === 0 ? { ...job, pointer: pointerAt(1, job.id) } : job))
  }))
  await breaks(t, 'I49', small)
})

t.test('I50: an update ends the lease → reported', async t => {
  spoil(t, (record, { value }) => (record.value === value ? record : { ...record, lease: undefined }))
  await breaks(t, 'I50', small)
})

t.test('I51: no job runs alone → reported', async t => {
  override(t, JobTurns.prototype, { run: (_, work) => work() })
  await breaks(t, 'I51', { ...small, workers: 1, hasKiller: true })
})

t.test('I53: pointers are never deleted → reported', async t => {
  override(t, records, { dropPointer: async () => {} })
  await breaks(t, 'I53', { ...small, events: [] })
})
