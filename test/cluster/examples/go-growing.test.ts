// test: soak, alone, seconds 1200
import t from 'tap'
import { devHosts } from '../../../deploy/dev.ts'
import { endProcess, launchHost } from '../../../deploy/host-process.ts'
import { freeBasePort, startPatientCluster, temporaryDirectory } from '../cluster-rig.ts'
import { buildGoExample, lacksGo, startGoWriters, token } from './go-writers.ts'
import { processesWith } from '../processes.ts'

const hosts = 6
const threads = 2
const partitions = 64

t.test(
  'examples/go: three writers in step, the cluster grows to six → nothing is lost, and new hosts get their share',
  { skip: lacksGo },
  async t => {
    const program = await buildGoExample(t)
    const site = { data: temporaryDirectory(t), basePort: await freeBasePort() }
    const cluster = await startPatientCluster(t, { token, threads, settings: { partitions }, ...site })
    const writers = await startGoWriters(t, program, cluster, [{ askOwners: true }, { askOwners: true }, { askOwners: true }])
    await writers.interrupt('host-1', 'SIGTERM')
    await writers.interrupt('host-2', 'SIGKILL')
    // The host hangs together with its nats-server, so no connection breaks.
    const frozen = processesWith(cluster.hosts[0]!.data)
    for (const { pid } of frozen) process.kill(pid, 'SIGSTOP')
    await writers.untilEachAdds(24)
    for (const { pid } of frozen) process.kill(pid, 'SIGCONT')
    await writers.untilServing(3)

    const added = devHosts({ hosts, ...site }).slice(3)
    for (const host of added) {
      const child = launchHost(host, {
        join: cluster.hosts.map(({ routePort }) => `127.0.0.1:${routePort}`),
        flags: { threads, partitions, 'log-level': 'error' },
        environment: { ...process.env, CARILLON_TOKEN: token }
      })
      t.teardown(() => endProcess(child))
    }
    await writers.untilServing(hosts)
    // These rounds take longer than the clients need to request the ring again.
    await writers.untilEachAdds(60)
    const before = await writers.getsByThread(hosts * threads)
    await writers.untilEachAdds(600)
    const after = Object.entries(await writers.getsByThread(hosts * threads))
    const getsAt = (prefix: string) =>
      after.reduce((sum, [thread, gets]) => sum + (thread.startsWith(prefix) ? gets - before[thread]! : 0), 0)
    for (const { name } of added)
      t.ok(
        getsAt(name) > getsAt('') / hosts / 3,
        `${name} has ${getsAt(name)} of ${getsAt('')} gets: over a third of an even share`
      )
    const share = added.reduce((sum, { name }) => sum + getsAt(name), 0) / getsAt('')
    t.ok(Math.abs(share - 0.5) < 0.15, `the new hosts have about half of the gets: ${share.toFixed(2)}`)
    await writers.stopAndCheck()
  }
)
