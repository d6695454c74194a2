// test: gate
import t from 'tap'
import type { Job } from '../../../api/client/index.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'

const jobCount = 12

/** Runs a script beside a worker whose handler always fails, in the process that also sets the jobs. */
async function withBrokenWorker(seed: number, script: (rig: ReturnType<typeof rigOf>) => Promise<void>): Promise<void> {
  const rig = rigOf(seed)
  const { world, broken } = rig
  world.cluster.start('h1')
  await world.run(
    settle(world, broken).then(async () => {
      await world.insist('the first write', () => broken.store.withJobs('bills').update('first', () => 1))
      rig.work(broken, 'print', true)
      await script(rig)
    })
  )
}

function rigOf(seed: number) {
  const world = new ProgramWorld({ seed, hosts: 1, threads: 1 }, 'bills')
  const broken = new ClientProcess(world, 'broken')
  const done = new Set<string>()
  const failuresMs = new Map<string, number[]>()
  const work = (process: ClientProcess, name: string, fails = false): void => {
    const handler = async ({ key }: Job): Promise<void> => {
      if (!fails) return process.pause(50).then(() => void done.add(key))
      failuresMs.set(key, [...(failuresMs.get(key) ?? []), world.nowMs])
      throw new Error('the printer is offline')
    }
    world.spawn(process.store.withJobs('bills').work({ [name]: handler }, { attempts: 6, onError() {} }))
  }
  const set = (key: string, name = 'print') => broken.store.withJobs('bills').update(key, (_, jobs) => (jobs.set(name, null), 1))
  /** The pauses before the retries of a job that exceed the usual backoff. */
  const longPauses = (key: string): number[] =>
    failuresMs
      .get(key)!
      .flatMap((ms, at, all) => (at > 0 && ms - all[at - 1]! > 1_000 * 2 ** (at - 1) + 200 ? ms - all[at - 1]! : []))
  return { world, broken, done, failuresMs, work, set, longPauses }
}

for (const [seed, where] of [
  [1, 'another process'],
  [2, 'another process'],
  [3, 'the same store']
] as const)
  t.test(`broken worker: it sets all jobs, and a healthy one runs in ${where}, seed ${seed} → no job is parked`, t =>
    withBrokenWorker(seed, async ({ world, broken, done, work, set }) => {
      work(where === 'the same store' ? broken : new ClientProcess(world, 'healthy'), 'print')
      for (let at = 0; at < jobCount; at++) await set(`bill-${at}`).then(() => world.pause(300))
      await world.until(() => done.size === jobCount, 90_000)
      t.equal(done.size, jobCount)
    })
  )

t.test('broken worker: the only other one handles other jobs → its retries keep their times', t =>
  withBrokenWorker(4, async ({ world, failuresMs, work, set, longPauses }) => {
    work(new ClientProcess(world, 'other'), 'mail')
    await Promise.all([set('bill'), set('letter', 'mail')])
    await world.pause(40_000)
    t.same([failuresMs.get('bill')!.length, longPauses('bill')], [6, []])
  })
)

t.test('broken worker: the healthy one has ended → after three retries it stops waiting for that', t =>
  withBrokenWorker(5, async ({ world, done, work, set, longPauses }) => {
    const healthy = new ClientProcess(world, 'healthy')
    work(healthy, 'print')
    for (let at = 0; at < jobCount; at++) await set(`bill-${at}`).then(() => world.pause(300))
    await world.until(() => done.size === jobCount, 90_000)
    await healthy.store.close()
    for (const key of ['next', 'last']) await set(key).then(() => world.pause(50_000))
    t.same([longPauses('next').length, longPauses('last')], [3, []])
  })
)
