// node build/chaos/feeds.js --minutes 10: kills the hosts of a local cluster in turn, while a consumer follows its changes.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { connect } from '../api/client/client.ts'
import { DevCluster } from '../deploy/dev.ts'
import { followThroughFaults } from './feed-consumer.ts'

/** Time between two kills, during which the killed host restarts. */
const killMs = 8_000

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '1' }, 'base-port': { type: 'string', default: '9300' } }
})
const untilMs = performance.now() + Number(values.minutes) * 60_000
const data = mkdtempSync(join(tmpdir(), 'carillon-feeds-'))
const say = (line: string): void => void process.stdout.write(`${line}\n`)
const cluster = new DevCluster({
  hosts: 3,
  data,
  basePort: Number(values['base-port']),
  threads: 1,
  token: '',
  logLevel: 'error',
  say
})
try {
  await cluster.start()
  let kills = 0
  const outcome = await followThroughFaults(
    () => connect({ servers: cluster.servers }),
    async () => {
      while (performance.now() < untilMs) {
        await wait(killMs)
        cluster.processOf(cluster.hosts[kills++ % cluster.hosts.length]!.name)?.kill('SIGKILL')
      }
      await wait(killMs)
    }
  )
  say(JSON.stringify({ kills, ...outcome, missed: outcome.missed.slice(0, 20), missed_count: outcome.missed.length }))
  process.exitCode = outcome.missed.length + outcome.disordered.length === 0 ? 0 : 1
} finally {
  await cluster.stop()
  rmSync(data, { recursive: true, force: true })
}
