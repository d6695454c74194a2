import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import type { ProfileShown } from '../../ops/profile/profile.ts'
import { connectCluster } from '../../cli/connection/nats-cluster.ts'
import { connect } from '../../api/client/client.ts'
import type { CpuProfile } from '../../runtime/inspection/cpu-profile.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { fits } from '../patterns.ts'
import { temporaryDirectory } from './cluster-rig.ts'

export async function profiledHost(t: Test, cluster: DevCluster): Promise<void> {
  const [host] = cluster.hosts
  const at = `http://127.0.0.1:${host!.httpPort}/api/v1/profile`
  const servers = `nats://127.0.0.1:${host!.natsPort}`
  const shown = async (): Promise<ProfileShown> => (await fetch(at)).json() as Promise<ProfileShown>
  await until('ready', async () => (await fetch(`http://127.0.0.1:${host!.httpPort}/readyz`)).ok)

  await t.test('no profile yet → 404; an unknown thread → 404 with a list of threads', async t => {
    t.equal((await fetch(at)).status, 404)
    const unknown = await fetch(`${at}?thread=data-9`, { method: 'POST' })
    t.equal(unknown.status, 404)
    t.match(await unknown.text(), /main, system, data-0, api/)
  })

  await t.test('a profile over HTTP while a client writes → a second one is refused; table and file agree', async t => {
    const store = await connect({ servers })
    const started = await fetch(`${at}?thread=data-0&seconds=4`, { method: 'POST' })
    t.equal(started.status, 202)
    const refused = await fetch(`${at}?thread=main&seconds=1`, { method: 'POST' })
    t.equal(refused.status, 409)
    fits(t, await refused.json(), { code: 'already_running', detail: /data-0/ })
    let profile = await shown()
    for (let number = 0; profile.state === 'running'; number++) {
      await store.bucket('b').put(`key-${number}`, { number })
      if (number % 32 === 0) profile = await shown()
    }
    await store.close()
    fits(t, profile, { host: host!.name, thread: 'data-0', state: 'done', error: '' })
    const { table, id, file_bytes: size } = profile
    t.ok(table!.functions.length > 5)
    t.ok(table!.functions.length <= 30)
    const file = await fetch(`${at}/${id}`)
    t.match(file.headers.get('content-disposition'), `${id}.cpuprofile`)
    const text = await file.text()
    t.equal(Buffer.byteLength(text), size)
    const recorded = JSON.parse(text) as CpuProfile
    t.equal(recorded.samples?.length, table!.samples)
    t.ok(recorded.nodes.some(({ callFrame: { url } }) => url.endsWith('/actors/coordinator/coordinator.js')))
  })

  for (const thread of ['main', 'system', 'api']) {
    await t.test(`carillon profile --thread ${thread} → a table, and a file for DevTools`, async t => {
      const connection = await connectCluster({ servers: [servers], token: '', cluster: 'carillon', connectTimeoutMs: 5_000 })
      const terminal = new TestTerminal(connection)
      const out = join(temporaryDirectory(t), 'x.cpuprofile')
      t.equal(await run(terminal, 'profile', '--thread', thread, '--seconds', '1', '--top', '5', '--out', out), 0, terminal.err)
      t.match(terminal.out, new RegExp(`^${thread} of ${host!.name}: .* idle\nbusy .*garbage collection\n`))
      const { nodes, samples, timeDeltas } = JSON.parse(readFileSync(out, 'utf8')) as CpuProfile
      t.ok(nodes.length > 0)
      t.equal(samples?.length, timeDeltas?.length)
    })
  }

  await t.test('carillon profile, unknown thread → exit status 1, and a list of threads', async t => {
    const connection = await connectCluster({ servers: [servers], token: '', cluster: 'carillon', connectTimeoutMs: 5_000 })
    const terminal = new TestTerminal(connection)
    t.equal(await run(terminal, 'profile', '--thread', 'nope', '--seconds', '1'), 1)
    t.match(terminal.err, /main, system, data-0, api.*not_found/)
  })
}
