import t from 'tap'
import RateLimitStore from '../../../api/adapters/rate-limit.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'

const windowMs = 600_000
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1)

/** Counts a hit of the one client. @returns its number */
type Server = () => Promise<number>

function inCluster(script: (world: ProgramWorld) => Promise<void>): Promise<void> {
  const world = new ProgramWorld({ seed: 7, hosts: 3, threads: 1 }, 'limiters')
  for (const host of world.hosts) world.cluster.start(host)
  return world.run(world.pause(8_000).then(() => script(world)))
}

function serverIn(world: ProgramWorld, name: string): Server {
  const limiter = new RateLimitStore({ store: new ClientProcess(world, name).store })
  limiter.init({ windowMs, limit: 100 })
  return async () => (await limiter.increment('client')).totalHits
}

/** Writes what the adapter of 0.9.0 does, with the usual pauses of `update`. */
function earlierServerIn(world: ProgramWorld, name: string): Server {
  const { store } = new ClientProcess(world, name)
  const bucket = store.bucket<{ hits: number; endMs: number; limiter: string }>('rate-limits')
  return async () => {
    const first = { hits: 0, endMs: store.wallMs() + windowMs, limiter: `100/${windowMs}` }
    return (await bucket.update('rl:client', (window = first) => ({ ...window, hits: window.hits + 1 }))).value.hits
  }
}

/** Gives the servers a hit in turn, without waiting for the answers. @returns numbers and latencies, both in ascending order */
async function hit(world: ProgramWorld, servers: readonly Server[], count: number, everyMs: number) {
  await world.pause(1_000)
  const latenciesMs: number[] = []
  const hits = []
  for (const turn of upTo(count)) {
    const startMs = world.nowMs
    hits.push(servers[turn % servers.length]!().finally(() => latenciesMs.push(world.nowMs - startMs)))
    await world.pause(everyMs)
  }
  const numbers = await Promise.all(hits)
  return { numbers: numbers.sort((a, b) => a - b), latenciesMs: latenciesMs.sort((a, b) => a - b) }
}

t.test('rate limit: five servers get 125 hits a second of one client → each hit has its own number, and p99 is under 200 ms', t =>
  inCluster(async world => {
    const servers = upTo(5).map(at => serverIn(world, `app${at}`))
    const { numbers, latenciesMs } = await hit(world, servers, 500, 8)
    t.strictSame(numbers, upTo(500))
    t.ok(latenciesMs[494]! < 200, `${latenciesMs[494]} ms`)
  })
)

t.test('rate limit: a server of an earlier release among five others → they count together, and none of its hits fails', t =>
  inCluster(async world => {
    const servers = [earlierServerIn(world, 'earlier'), ...upTo(5).map(at => serverIn(world, `app${at}`))]
    t.strictSame((await hit(world, servers, 240, 10)).numbers, upTo(240))
  })
)

t.test(
  'rate limit: hits while no host answers → each fails, also those that waited for another; afterwards the count continues',
  t =>
    inCluster(async world => {
      const server = serverIn(world, 'app')
      await hit(world, [server], 3, 50)
      for (const host of world.hosts) world.cluster.kill(host, false)
      const failing = () => server().catch(() => 0)
      t.strictSame(new Set((await hit(world, [failing], 30, 200)).numbers), new Set([0]))
      for (const host of world.hosts) world.cluster.start(host)
      await world.pause(15_000)
      t.equal(await server(), 4)
    })
)
