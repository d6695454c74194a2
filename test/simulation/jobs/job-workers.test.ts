// test: slow
import t from 'tap'
import type { Job, JobHandlers, WorkOptions } from '../../../api/client/index.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { inBatches, keysOf } from '../../../simulation/consumers/writer.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'
import { fits } from '../../patterns.ts'

const forEver = () => new Promise(() => {})

function setJob({ store }: ClientProcess, key: string, name: string, delay = 0) {
  return store.withJobs('films').update(key, (_, jobs) => (jobs.set(name, null, { delay }), 1))
}

/** A handler that takes this long, unless its signal aborts. */
function lasting({ clock }: ClientProcess, ms: number, { signal }: Job): Promise<void> {
  return pause(clock, ms, signal).then(() => signal.throwIfAborted())
}

/** One host, a writer, and a process for each worker. */
async function workerRig() {
  const world = new ProgramWorld({ seed: 2, hosts: 1, threads: 1 }, 'films')
  const writer = new ClientProcess(world, 'writer')
  const films = writer.store.withJobs('films')
  let started = 0
  const play = <T>(script: Promise<T>) => (world.reachedProgram(), world.run(script.then(() => {})).then(() => script))
  world.cluster.start('h1')
  await play(settle(world, writer).then(() => world.insist('the first write', () => films.update('first', () => 1))))
  return {
    world,
    play,
    pass: (ms: number) => play(world.pause(ms)),
    jobsOf: (key: string) => play(films.jobsOf(key)),
    set: (keys: string[], name: string, delay = 0) => play(inBatches(keys, key => setJob(writer, key, name, delay))),
    start(handlersOf: (process: ClientProcess) => JobHandlers<Record<string, unknown>>, options: WorkOptions = {}) {
      const process = new ClientProcess(world, `worker-${started++}`)
      world.spawn(process.store.withJobs('films').work(handlersOf(process), { onError() {}, ...options }))
      return process
    }
  }
}

t.test('workers: four closes cut long jobs short, attempts=2 → each next worker runs all of them at once', async t => {
  const { play, pass, set, start, jobsOf } = await workerRig()
  await set(keysOf('film', 5), 'encode')
  for (let attempt = 1; attempt <= 4; attempt++) {
    let begun = 0
    const worker = start(own => ({ encode: job => (begun++, lasting(own, 40_000, job)) }), { attempts: 2 })
    await pass(1_000)
    await play(worker.store.close())
    t.equal(begun, 5)
    fits(t, await jobsOf(keysOf('film', 1)[0]!), [{ state: 'due', attempt, error: undefined }])
  }
})

t.test(
  'workers: a close, and a handler ignores it → its job waits for the lease; without a host, the close still ends',
  async t => {
    const { world, play, pass, set, start, jobsOf } = await workerRig()
    await set(['a'], 'encode')
    const first = start(() => ({ encode: forEver }))
    await pass(1_000)
    await play(first.store.close())
    const second = start(() => ({ encode: forEver }))
    await pass(5_000)
    fits(t, await jobsOf('a'), [{ state: 'waiting', attempt: 1, error: undefined }])
    await pass(5_000)
    fits(t, await jobsOf('a'), [{ state: 'running', attempt: 2 }])
    world.cluster.host('h1').pause()
    const startedMs = world.nowMs
    await play(second.store.close())
    t.ok(world.nowMs - startedMs < 10_000)
  }
)

t.test('workers: 24 handlers block their process for 1.2 s each, beside another worker → each job runs once', async t => {
  const { world, pass, set, start } = await workerRig()
  const [keys, ran] = [keysOf('film', 24), [] as string[]]
  await set(keys, 'encode')
  const blocked = (own: ClientProcess) => ({
    encode: ({ key }: Job) => (ran.push(own.isFrozen ? 'in the same turn' : key), own.freeze(() => world.pause(1_200)))
  })
  start(blocked, { concurrency: 24 })
  await pass(4_000)
  start(() => ({ encode: ({ key }) => ran.push(key) }))
  await pass(45_000)
  t.same(ran.sort(), keys.sort())
})

t.test(
  'workers: the machine sleeps for longer than a lease → signals abort at once if they are read, or within a second',
  async t => {
    const { pass, set, start } = await workerRig()
    const jobs: Job[] = []
    let sleptMs = 0
    Object.assign(start(() => ({ encode: job => (jobs.push(job), forEver()) })).clock, { sleptMs: () => sleptMs })
    await set(['a', 'b'], 'encode')
    await pass(3_500)
    const { signal } = jobs[1]!
    sleptMs += 20_000
    t.same([jobs[0]!.signal.aborted, signal.aborted], [true, false])
    await pass(1_010)
    t.ok(signal.aborted)
  }
)

for (const finder of ['polls', 'sweeps'])
  t.test(
    `workers: ${finder} find over a page of slow jobs → a job of another name gets the next place, and all run once`,
    async t => {
      const { pass, set, start } = await workerRig()
      const [keys, ran] = [keysOf('film', 280), [] as string[]]
      let encodeMs = 4_000
      const handlersOf = (own: ClientProcess) => ({
        encode: (job: Job) => (ran.push(job.key), lasting(own, encodeMs, job)),
        notify: ({ key }: Job) => ran.push(key)
      })
      if (finder === 'polls') start(handlersOf, { concurrency: 3 })
      await set(keys, 'encode')
      await set(['viewer'], 'notify', 2)
      await pass(5_000)
      if (finder === 'sweeps') start(handlersOf, { concurrency: 3 })
      await pass(5_000)
      t.ok(ran.includes('viewer'))
      encodeMs = 0
      await pass(10_000)
      t.same(ran.sort(), [...keys, 'viewer'].sort())
    }
  )

t.test(
  "workers: a job sets itself again without a pause → it goes on beside an older one, until that one's worker comes",
  async t => {
    const { pass, set, start, jobsOf } = await workerRig()
    let parts = 0
    await set(['a'], 'notify')
    await set(['a'], 'encode', 0.1)
    start(own => ({ encode: () => (parts++, own.pause(700).then(() => setJob(own, 'a', 'encode'))) }))
    await pass(22_000)
    t.ok(parts >= 15, `${parts} parts`)
    start(() => ({ notify() {} }))
    await pass(15_000)
    fits(t, await jobsOf('a'), [{ name: 'encode' }])
  }
)

for (const [workers, requestsMax, lateMsMax] of [
  [1, 4.5, 50],
  [6, 7, 2_050]
] as const)
  t.test(`workers: delayed jobs, workers=${workers} → each takes at most ${requestsMax} requests`, async t => {
    const { world, pass, set, start } = await workerRig()
    const [dueMs, lateMs] = [new Map<string, number>(), [] as number[]]
    let requests = 0
    for (let count = 0; count < workers; count++) {
      const { core } = start(own => ({ notify: ({ key }) => (lateMs.push(world.nowMs - dueMs.get(key)!), own.pause(30)) }))
      for (const method of ['get', 'put', 'delete'] as const) {
        const send = core[method].bind(core) as (...call: unknown[]) => Promise<never>
        core[method] = (...call: unknown[]) => (requests++, send(...call))
      }
    }
    for (const key of keysOf('viewer', 80)) {
      dueMs.set(key, world.nowMs + 2_000)
      await set([key], 'notify', 2)
      await pass(150)
    }
    await pass(14_000)
    t.equal(lateMs.length, 80)
    t.ok(requests / 80 <= requestsMax, `${requests / 80} requests`)
    t.ok(Math.max(...lateMs) <= lateMsMax, `${Math.max(...lateMs)} ms late`)
  })

t.test('workers: handlers return during a close → a job is done only if its handler cannot have given up', async t => {
  const { play, pass, set, start, jobsOf } = await workerRig()
  await set(['heeds', 'finishes'], 'encode')
  const finish = new AbortController()
  const { store } = start(({ clock }) => ({ encode: job => pause(clock, 40_000, (job.key === 'heeds' ? job : finish).signal) }))
  await pass(1_000)
  const closing = store.close()
  finish.abort()
  await play(closing)
  fits(t, await jobsOf('heeds'), [{ state: 'due', error: undefined }])
  t.same(await jobsOf('finishes'), [])
})
