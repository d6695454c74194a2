import t from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { keyOfText, lockBucket } from '../../../model/key.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { DeadlineWatch } from '../../../simulation/checks/deadline-watch.ts'
import { WatchedSystem } from '../../../simulation/cluster/watched-system.ts'
import { runDense } from '../../../simulation/dense/dense-run.ts'
import { denseSeedsOf, drawDenseScenario } from '../../../simulation/dense/dense-scenario.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { settle } from '../../../simulation/programs/settling.ts'

/** Each begins to hold up the program's requests to a host, and returns what ends that. */
const holdUps: Record<string, (world: ProgramWorld, host: string) => () => void> = {
  'a frozen host': ({ cluster }, host) => {
    cluster.host(host).pause()
    return () => cluster.host(host).resume()
  },
  "a cut of the client's link": ({ cluster }, host) => cluster.network.hold('program', host)
}

/** @param script its first write is held up until it calls `letThrough` */
async function play(
  holdUp: (typeof holdUps)[string],
  script: (program: ClientProcess, letThrough: () => Promise<void>) => Promise<void>
): Promise<readonly string[]> {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 1, partitions: 1 }, 'counts')
  const { cluster } = world
  const deadlines = new DeadlineWatch(true, (_key, text) => world.report('I59', undefined, text))
  let end: (() => void) | undefined
  cluster.simulation.watch(seen => deadlines.see(seen))
  cluster.network.intercept((from, envelope) => {
    if (hostOf(from) !== 'program') return false
    deadlines.see({ ...envelope, from: undefined, atMs: world.nowMs, isArrival: false })
    if (['put', 'delete'].includes(envelope.message.kind)) end ??= holdUp(world, hostOf(envelope.to.address))
    return false
  })
  for (const { name } of cluster.machines) cluster.start(name)
  const run = async (): Promise<void> => {
    await settle(world, new ClientProcess(world, 'operator'))
    const program = new ClientProcess(world, 'program')
    await program.core.ready()
    await script(program, () => (end!(), world.pause(2_000)))
  }
  await world.judge(run())
  return world.violations.map(({ text }) => text)
}

for (const [name, holdUp] of Object.entries(holdUps)) {
  t.test(`I59: the client retries an increment past ${name}, and the key forgets its id → it counts once`, async t => {
    const violations = await play(holdUp, async (program, letThrough) => {
      const counts = program.store.bucket('counts')
      await counts.configure({ type: 'counter' })
      await program.pause(2_000)
      for (let at = 0; at < 300; at++) await counts.apply('k', { increment: 1, id: `order-${at}` }, { timeoutMs: 300 })
      await letThrough()
      t.equal((await counts.get('k'))?.value, 300)
    })
    t.strictSame(violations, [])
  })

  t.test(`I59: the client takes a long lock past ${name}, and releases it → it stays free`, async t => {
    const violations = await play(holdUp, async ({ store, core }, letThrough) => {
      const lock = await store.lock('long', { ttl: 3_600, waitMs: 60_000 })
      await lock.release()
      await letThrough()
      const { siblings } = await core.get(keyOfText(lockBucket, 'long'), {}, 5_000)
      t.equal(live(decodeSiblingsOrEmpty(siblings)).length, 0)
    })
    t.strictSame(violations, [])
  })
}

t.test('I59: a dense run holds up requests → no violation, unless hosts ignore their age', async t => {
  const scenario = [...denseSeedsOf(['plain'], 1, 1_000)]
    .map(({ seed, kind }) => drawDenseScenario(seed, kind))
    .find(({ shape, creditBytesMax, requestMs }) => shape === 'three' && creditBytesMax !== undefined && requestMs === 50)!
  t.strictSame(runDense(scenario).violations, [])
  const { deliver } = WatchedSystem.prototype
  t.teardown(() => void (WatchedSystem.prototype.deliver = deliver))
  WatchedSystem.prototype.deliver = function ({ to, lane, budgetMs, traceparent, message }) {
    deliver.call(this, { to, lane, budgetMs, traceparent, message })
  }
  t.ok(runDense(scenario).violations.some(({ invariant }) => invariant === 'I59'))
})
