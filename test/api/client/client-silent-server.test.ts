// test: gate
import type { Socket } from 'node:net'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { ClusterConnection } from '../../../api/client/connection/cluster-connection.ts'
import { natsServerFor } from '../../bus/nats-fixture.ts'
import { unsteadyFront } from '../../bus/unsteady-front.ts'
import { rejectsWith } from '../../patterns.ts'
import { natsRig } from '../nats/nats-rig.ts'

/** It takes two seconds on an idle machine. Without a probe, the client would notice after 15 s of unanswered pings. */
const boundMs = 9_000
const askMs = 300

t.test('client: its nats-server freezes → it gets the ring from another one within seconds', async t => {
  const rig = await natsRig(t)
  const own = await natsServerFor(t, { name: 'b', routes: [`127.0.0.1:${rig.server.ports.route}`] })
  const none = { user: undefined, password: undefined, tls: undefined }
  const connection = await ClusterConnection.connect({
    ...none,
    servers: [own.url],
    cluster: 'carillon',
    others: () => [rig.server.url]
  })
  t.teardown(() => connection.close())
  const hasRing = (): Promise<boolean> =>
    connection.ring(askMs).then(
      () => true,
      () => false
    )
  await until('the ring', hasRing)
  const { pid } = own
  process.kill(pid!, 'SIGSTOP')
  t.teardown(() => process.kill(pid!, 'SIGCONT'))
  const frozenMs = performance.now()
  await until('the ring from another server', hasRing)
  const tookMs = performance.now() - frozenMs
  t.ok(tookMs < boundMs, `${Math.round(tookMs)} ms`)
})

t.test('client: a server is silent at first → it connects once that answers; always → an error in time', async t => {
  const rig = await natsRig(t)
  const silent = (): void => {}
  const once = await unsteadyFront(t, rig.server.ports.client, [silent])
  const always = await unsteadyFront(t, 1, [silent, silent, silent, silent])
  const connects = async (): Promise<void> => (await connect({ servers: once, connectTimeoutMs: 60_000 })).close()
  const fails = rejectsWith(t, connect({ servers: always, connectTimeoutMs: 8_000 }), {
    code: 'unavailable',
    message: /^no server answers at .*: timeout$/
  })
  await Promise.all([connects(), fails])
})

t.test('client: a server does not serve yet → connect fails at once, but waits for it if connectTimeoutMs is given', async t => {
  const rig = await natsRig(t)
  const drops = Array.from({ length: 9 }, () => (socket: Socket) => void socket.destroy())
  const servers = await unsteadyFront(t, rig.server.ports.client, drops)
  await rejectsWith(t, connect({ servers }), { code: 'unavailable' })
  await t.resolves(connect({ servers, connectTimeoutMs: 60_000 }).then(store => store.close()))
})
