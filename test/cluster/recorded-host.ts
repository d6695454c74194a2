import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import { connect } from '../../api/client/client.ts'
import { connectCluster } from '../../cli/connection/nats-cluster.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { fits } from '../patterns.ts'
import { temporaryDirectory } from './cluster-rig.ts'

export async function recordedHost(t: Test, cluster: DevCluster): Promise<void> {
  const [host] = cluster.hosts
  const at = `http://127.0.0.1:${host!.httpPort}`
  const servers = `nats://127.0.0.1:${host!.natsPort}`
  await until('ready', async () => (await fetch(`${at}/readyz`)).ok)
  const carillon = async (...words: string[]) => {
    const terminal = new TestTerminal(
      await connectCluster({ servers: [servers], token: '', cluster: 'carillon', connectTimeoutMs: 5_000 })
    )
    return { status: await run(terminal, ...words), out: terminal.out, err: terminal.err }
  }

  await t.test('carillon record while a client works → a private file that replays as it was; no request fails', async t => {
    const output = join(temporaryDirectory(t), 'a.recording')
    writeFileSync(output, 'something else')
    const store = await connect({ servers })
    const watch = { isOver: false }
    const record = ['record', '--host', host!.name, '--minutes', '0.05', '--output', output]
    const recording = carillon(...record, '--actors', 'coordinator,vnode-*,gossip-agent')
    void recording.finally(() => (watch.isOver = true))
    for (let number = 0; !watch.isOver; number++) {
      await store.bucket('b').set(`key-${number % 50}`, { number })
      if (number % 3 === 0) await store.bucket('b').get(`key-${number % 50}`)
    }
    await store.close()
    fits(t, await recording, { status: 0, out: /the\s+time\s+limit\s+was\s+reached\.\s+Replay\s+it\s+with/ })
    t.equal(statSync(output).mode & 0o777, 0o600)
    const replay = new TestTerminal()
    t.equal(await run(replay, 'simulate', '--replay', output, '--json'), 0, replay.out)
    const { steps, differences, states } = JSON.parse(replay.out) as { steps: number; differences: number; states: object }
    t.ok(steps > 100, `${steps} steps`)
    t.equal(differences, 0)
    t.ok(Object.keys(states).includes('system.gossip-agent'))
    t.equal((await fetch(`${at}/api/v1/recording`)).status, 404, 'the host keeps nothing')
  })

  await t.test('recording what is not there, or acts by itself → refused, and nothing restarts', async t => {
    const refused = async (query: string) => (await fetch(`${at}/api/v1/recording?${query}`, { method: 'POST' })).json()
    fits(t, await refused('actors=vnode-999'), { code: 'not_found', detail: /no actor vnode-999/ })
    fits(t, await refused('actors=data-0.nats-door'), { code: 'bad_request', detail: /data-0\.nats-door cannot be recorded/ })
    fits(t, await refused('seconds=0'), { code: 'bad_request' })
    fits(t, await refused('megabytes=513'), { code: 'bad_request' })
  })
}
