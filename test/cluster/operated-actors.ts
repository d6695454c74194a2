import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import { connectCluster } from '../../cli/connection/nats-cluster.ts'
import { connect } from '../../api/client/client.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { fits } from '../patterns.ts'

export async function operatedActors(t: Test, cluster: DevCluster): Promise<void> {
  const [host] = cluster.hosts
  const at = `http://127.0.0.1:${host!.httpPort}`
  const servers = `nats://127.0.0.1:${host!.natsPort}`
  await until('ready', async () => (await fetch(`${at}/readyz`)).ok)
  const carillon = async (...words: string[]): Promise<TestTerminal & { readonly status: number }> => {
    const connection = await connectCluster({ servers: [servers], token: '', cluster: 'carillon', connectTimeoutMs: 5_000 })
    const terminal = new TestTerminal(connection)
    return Object.assign(terminal, { status: await run(terminal, 'actors', ...words) })
  }

  await t.test('one actor of each thread → its state; an unknown one → 404', async t => {
    for (const [actor, kind] of [
      ['vnode-0', 'vnode'],
      ['data-0.coordinator', 'coordinator'],
      ['gossip-agent', 'gossip-agent'],
      ['main.host', 'host-inspector']
    ] as const) {
      const reply = await fetch(`${at}/api/v1/actors/${actor}`)
      fits(t, await reply.json(), { host: host!.name, kind, state: 'running', crashes: [] }, actor)
    }
    const unknown = await fetch(`${at}/api/v1/actors/vnode-999`)
    t.equal(unknown.status, 404)
    fits(t, await unknown.json(), { detail: /carillon actors --all/ })
    fits(t, await carillon('show', 'api.http-door'), { status: 1, err: /expected one of main, system, data-0/ })
  })

  await t.test('an actor is restarted by hand → it runs again; the one that carries this out is not restarted', async t => {
    const place = ['--host', host!.name]
    const restarted = await carillon('restart', 'vnode-1', ...place)
    fits(t, restarted, { status: 0, out: /^data-0\.vnode-1 of \S+ was restarted\n$/ })
    await until('it runs', async () => {
      const shown = (await (await fetch(`${at}/api/v1/actors/vnode-1`)).json()) as { state: string; restarts: number }
      return shown.state === 'running' && shown.restarts === 1
    })
    fits(t, await carillon('restart', 'main.host', ...place), { status: 1, err: /restart the host instead/ })
    fits(t, await carillon('suspend', 'gossip-agent', '--force', ...place), { status: 1, err: /cannot be suspended/ })
  })

  await t.test('suspensions → of a vnode only by force, of others also without, and until they are resumed', async t => {
    const path = `${at}/api/v1/actors/record-repairer/suspension`
    fits(t, await carillon('suspend', 'vnode-1', '--host', host!.name), { status: 1, err: /vnode-1 is suspended, writes/ })
    fits(t, await (await fetch(`${path}?seconds=60`, { method: 'POST' })).json(), { state: 'suspended', restarted: [] })
    fits(t, await (await fetch(path, { method: 'DELETE' })).json(), { state: 'running', suspended_ms: 0 })
    t.equal((await fetch(`${path}?seconds=301`, { method: 'POST' })).status, 400)
  })

  await t.test('carillon actors watch while a client writes → its puts by kind, and no value', async t => {
    const store = await connect({ servers })
    const watching = carillon('watch', 'coordinator', '--seconds', '1', '--messages', '20')
    const watch = { isOver: false }
    void watching.finally(() => (watch.isOver = true))
    for (let number = 0; !watch.isOver; number++) await store.bucket('b').put(`key-${number}`, { secret: 'hunter2' })
    await store.close()
    const { status, out, err } = await watching
    t.equal(status, 0, err)
    t.match(out, /^put +\d+ +\d+ +\d+\.\d+/m)
    t.notMatch(out, /hunter2/)
  })
}
