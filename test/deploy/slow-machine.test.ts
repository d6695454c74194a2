import t from 'tap'
import { parse } from 'yaml'
import { withGrace } from '../../cli/interruption.ts'
import { logStartProgress } from '../../deploy/start-progress.ts'
import { patience } from '../../model/patience.ts'
import { type Log, silentLog } from '../../runtime/log.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { stopHosts, TestCluster } from '../cli/test-cluster.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { read, type Tree } from './deployment-files.ts'

t.afterEach(stopHosts)

t.test('start: it takes 25 s → two lines say what it waits for, and none follows its end', async t => {
  const clock = new VirtualClock()
  const lines: unknown[] = []
  const log: Log = { ...silentLog, info: (fields, text) => void lines.push([fields, text]) }
  const progress = logStartProgress(clock, log, () => (clock.now() < 15_000 ? 'nats-server' : 'the thread api'))
  clock.run(25_000)
  progress.cancel()
  clock.run(100_000)
  t.same(lines, [
    [{ seconds: 10 }, 'startup is waiting for nats-server'],
    [{ seconds: 20 }, 'startup is waiting for the thread api']
  ])
})

t.test('start: a signal arrives → only a start that outlasts its grace is abandoned', async t => {
  const isAbandoned = async (signalMs: number, startMs: number): Promise<boolean> => {
    const [clock, stop] = [new VirtualClock(), new AbortController()]
    let hasExpired = false
    clock.after(signalMs, () => stop.abort())
    const start = new Promise<void>(resolve => clock.after(startMs, resolve))
    const started = withGrace(start, { signal: stop.signal, clock, ms: 10_000, expired: () => (hasExpired = true) })
    clock.run(startMs)
    await started
    clock.run(500_000)
    return hasExpired
  }
  t.equal(await isAbandoned(1_000, 60_000), true)
  t.equal(await isAbandoned(55_000, 60_000), false)
  t.equal(await isAbandoned(70_000, 60_000), false)
})

t.test('command line: it took long to load → the default timeout grows up to a minute, and a given one stays', async t => {
  const cluster = new TestCluster()
  const timeoutAfter = async (loadMs: number, ...flags: string[]) => {
    const terminal = Object.assign(new TestTerminal(cluster), { uptimeMs: () => loadMs })
    t.equal(await run(terminal, 'bucket', 'get', 'bells', ...flags), 0, terminal.err)
    return terminal.connections[0]?.connectTimeoutMs
  }
  t.equal(await timeoutAfter(300), 2_000)
  t.equal(await timeoutAfter(7_000.1), 21_000)
  t.equal(await timeoutAfter(90_000), 60_000)
  t.equal(await timeoutAfter(7_000, '--connect-timeout', '2000'), 2_000)
})

t.test('systemd and Compose → they wait as long as a host may take', async t => {
  const msOf = (seconds = ''): number => Number.parseInt(seconds, 10) * 1_000
  t.ok(msOf(/^TimeoutStopSec=(\d+)$/m.exec(read('systemd/carillon.service'))?.[1]) >= patience.stopMs)
  const { services } = parse(read('compose/compose.yaml'), { merge: true }) as Tree
  for (const service of Object.values<Tree>(services)) {
    t.ok(msOf(service['stop_grace_period']) >= patience.stopMs)
    t.ok(msOf(service['healthcheck'].start_period) >= patience.startMs)
  }
})
