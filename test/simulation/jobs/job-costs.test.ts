// test: slow
import t from 'tap'
import { decodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import { inBatches, keysOf } from '../../../simulation/consumers/writer.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'

/** A healthy cluster, and workers whose requests are counted. */
async function costRig(hosts: number) {
  const world = new ProgramWorld({ seed: 1, hosts, threads: 1 }, 'orders')
  const writer = new ClientProcess(world, 'writer')
  const orders = writer.store.withJobs('orders')
  const ran: string[] = []
  let started = 0
  const play = (script: Promise<unknown>) => (world.reachedProgram(), world.run(script.then(() => {})))
  for (const host of world.hosts) world.cluster.start(host)
  await play(settle(world, writer).then(() => world.insist('the first write', () => orders.update('first', () => 1))))

  /** `scans` and `entries` are what the listings ask of the replicas and get from them, with tombstones. */
  function startWorker(cost = { requests: 0, scans: 0, entries: 0 }) {
    const process = new ClientProcess(world, `worker-${started++}`)
    for (const method of ['get', 'put', 'delete', 'ask'] as const) {
      const send = process.core[method].bind(process.core) as (...call: unknown[]) => Promise<any>
      process.core[method] = async (...call: unknown[]) => {
        if (method !== 'ask') cost.requests++
        const reply = await send(...call)
        if (reply.kind !== 'range-read') return reply
        cost.scans++
        cost.entries += decodeParcel(reply.frame)!.length
        return reply
      }
    }
    world.spawn(process.store.withJobs('orders').work({ mail: ({ key }) => ran.push(key) }))
    return { process, cost }
  }

  return {
    cluster: world.cluster,
    ran,
    startWorker,
    pass: (ms: number) => play(world.pause(ms)),
    untilRun: (count: number) => play(world.until(() => ran.length >= count, 60_000, 10)),
    set: (keys: string[], delay: number) =>
      play(inBatches(keys, key => orders.update(key, (_, jobs) => (jobs.set('mail', null, { delay }), 1))))
  }
}

t.test('jobs: 100 wait, and 100 have finished → a start and idle polls cost what they do without any', async t => {
  const { cluster, ran, startWorker, pass, untilRun, set } = await costRig(3)
  const measure = async () => {
    const { process, cost } = startWorker()
    await pass(400)
    const start = { ...cost }
    Object.assign(cost, { requests: 0, scans: 0, entries: 0 })
    await pass(5_000)
    process.kill()
    return { start, polls: cost }
  }
  const finish = async (keys: string[]) => {
    await set(keys, 0)
    const { process } = startWorker()
    await untilRun(ran.length + keys.length)
    await pass(3_000)
    process.kill()
  }
  const empty = await measure()
  t.ok(empty.start.scans > 0 && empty.polls.scans > 0)
  await set(keysOf('waiting', 100), 3_300)
  t.same(await measure(), empty, 'waiting jobs')
  await finish(keysOf('finished', 100))
  await pass(10_000)
  t.same(await measure(), empty, 'finished jobs')
  cluster.kill('h3', false)
  await pass(15_000)
  await finish(keysOf('later', 20))
  const { start, polls } = await measure()
  t.ok(start.entries >= 20, 'while a host is down, tombstones stay, and a sweep meets them')
  t.same([polls.requests, polls.entries], [0, 0], 'but polls do not')
})

for (const [workers, wastedMax] of [
  [1, 0.05],
  [2, 1.5],
  [8, 6]
] as const)
  t.test(`jobs: a backlog, workers=${workers} → each runs once, with at most ${wastedMax} wasted requests`, async t => {
    const { ran, startWorker, pass, untilRun, set } = await costRig(1)
    const keys = keysOf('due', 300)
    await set(keys, 0)
    await pass(5_000)
    const { cost } = startWorker()
    for (let count = 1; count < workers; count++) startWorker(cost)
    await untilRun(keys.length)
    // A worker looks again at a job that another had taken, when that lease would end.
    await pass(11_000)
    t.same(ran.sort(), keys.sort())
    // A job needs a read, a claim, a finish and the delete of its pointer.
    const wasted = cost.requests / keys.length - 4
    t.ok(wasted <= wastedMax, `${wasted.toFixed(2)} wasted requests and ${(cost.entries / keys.length).toFixed(1)} entries a job`)
  })
