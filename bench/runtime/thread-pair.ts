import { setTimeout as wait } from 'node:timers/promises'
import type { BusFigures } from '../../bus/bus.ts'
import { silentLog } from '../../runtime/log.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { incarnationsFrom, ThreadGroup } from '../../runtime/threads/thread-group.ts'
import type { ThreadConfig, ThreadSpec } from '../../runtime/threads/worker-host.ts'
import { type Bench, cpuNs } from '../question.ts'
import { cpuUs } from '../targets/processes.ts'

const module = new URL('./pair-thread.js', import.meta.url)
const warmUpMs = 700
const secondsDefault = 2

/**
 * Measures two threads that send pings to each other over the bus. Adds one row: CPU of both threads per message, from sending to
 * handling, and CPU of the nats-servers.
 * @param inFlight number of pings that go back and forth
 * @param configure configures the threads `one` and `two`
 * @param servers process ids of the nats-servers
 */
export async function measureThreadPair(
  bench: Bench,
  what: string,
  inFlight: number,
  configure: (thread: string) => ThreadConfig,
  servers: readonly (number | undefined)[] = []
): Promise<void> {
  const thread = (name: string): ThreadSpec => ({ name, module, configure: () => configure(name) })
  const threads = new ThreadGroup(
    { name: 'pair', strategy: 'one-for-one', intensity: 0, periodMs: 1_000, threads: [thread('one'), thread('two')] },
    { host: 'bench', clock: systemClock, log: silentLog, incarnationBase: incarnationsFrom(systemClock) }
  )
  await threads.start()
  const first = threads.thread('one')!
  const sent = async (): Promise<{ messages: number; batches: number }> => {
    const all = (await Promise.all(threads.threads().map(one => one.command('figures', undefined)))) as BusFigures[]
    const sum = (of: (one: BusFigures) => number): number => all.reduce((total, one) => total + of(one), 0)
    return { messages: sum(one => one.messagesOut), batches: sum(one => one.batchesOut) }
  }
  await first.command('serve', inFlight)
  await wait(warmUpMs)
  const serversNs = (): number => cpuUs(servers.filter(pid => pid !== undefined)) * 1_000
  const before = await sent()
  const [used, serversUsed, since] = [cpuNs(), serversNs(), performance.now()]
  await wait(bench.option('seconds', secondsDefault) * 1_000)
  const after = await sent()
  const operations = after.messages - before.messages
  // Messages are delivered at most once. If all pings were lost, there is nothing to measure.
  if (operations === 0) throw new Error(`${what}: no message arrived`)
  bench.row({
    what: `${what}, ${inFlight} in flight`,
    cpu_ns: (cpuNs() - used) / operations,
    operations,
    ...(servers.length === 0 ? {} : { servers_cpu_ns: (serversNs() - serversUsed) / operations }),
    per_batch: operations / Math.max(1, after.batches - before.batches),
    per_second: (operations / (performance.now() - since)) * 1_000
  })
  await threads.stop()
}
