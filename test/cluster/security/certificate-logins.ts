import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import type { Host } from '../../../deploy/host.ts'
import { unsteadyFront } from '../../bus/unsteady-front.ts'
import { issueAll } from '../../deploy/certificate-files.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { askTls, type Secured } from './secured-rig.ts'

interface Place {
  readonly host: Host
  readonly secured: Secured
  readonly admin: { readonly ca: string; readonly cert: string; readonly key: string; readonly token: string }
}

const timeoutMs = 30_000
/** A stolen credential must end everywhere within this time. */
const revokedMsMax = 5_000

/** A user without a token at a host that requires client certificates. */
export async function certificateLogins(t: Test, { host, secured, admin }: Place): Promise<void> {
  const { directory, ca } = secured
  const send = async (method: string, path: string, body?: unknown): Promise<void> => {
    const text = body === undefined ? {} : { body: JSON.stringify(body) }
    const answer = await askTls(`${host.http}${path}`, { ...admin, method, ...text })
    t.ok(answer.status < 300, answer.body)
  }
  await send('POST', '/api/v1/users', { user: 'shop', role: 'writer', grants: ['mine'] })
  await issueAll({ directory, hosts: [], names: [], users: ['shop', 'nobody'], cluster: 'carillon', days: 2 })
  const tlsOf = (user: string) => {
    const file = (end: string): string => readFileSync(join(directory, `user-${user}${end}.pem`), 'utf8')
    return { ca, cert: file(''), key: file('-key') }
  }
  const [own, others] = [tlsOf('shop'), tlsOf('nobody')]
  const statusOf = async (path: string, tls = own): Promise<number> => (await askTls(host.http + path, tls)).status
  fits(t, JSON.parse((await askTls(`${host.http}/api/v1/access`, own)).body), { user: 'shop', role: 'writer', writes: ['mine'] })
  t.equal(await statusOf('/api/v1/buckets/mine/keys/k'), 404)
  t.equal(await statusOf('/api/v1/buckets/b/keys/k'), 403)
  t.equal(await statusOf('/api/v1/access', others), 401, 'a certificate for nobody')
  fits(t, JSON.parse((await askTls(`${host.http}/api/v1/access`, { ...own, token: admin.token })).body), { user: null })

  const options = { servers: host.nats, connectTimeoutMs: timeoutMs, timeoutMs }
  await rejectsWith(t, connect({ ...options, tls: others }), { code: 'unauthorized', message: /there is no user nobody/ })
  const silent = await unsteadyFront(
    t,
    1,
    Array(8).fill(() => {})
  )
  // Waiting for the silent address would take half of the time for connecting, which is longer than the signal allows.
  const besideSilent = { servers: [silent, host.nats], connectTimeoutMs: 600_000, signal: AbortSignal.timeout(timeoutMs) }
  await (await connect({ ...besideSilent, tls: own })).close()
  const store = await connect({ ...options, tls: own })
  t.teardown(() => store.close())
  const mine = store.bucket<number>('mine')
  // The first requests go through the nats-server, later ones directly to the threads.
  for (let turn = 0; turn < 40; turn++) await mine.put(`k${turn}`, turn)
  await rejectsWith(t, store.bucket('b').get('k'), { code: 'forbidden' })
  const command = await connectCluster({ ...options, servers: [host.nats], token: '', tls: own, cluster: 'carillon' })
  fits(t, await command.admin('cluster', {}, timeoutMs), { cluster: 'carillon' })
  await rejectsWith(t, command.admin('plan.commit', {}, timeoutMs), { code: 'forbidden' })
  await command.close()

  // The nats-server takes over each change, and may end connections that have just begun.
  const changes = Array.from({ length: 8 }, (_, index) => ({ user: `other${index}`, role: 'reader' }))
  const changing = changes.reduce((before, user) => before.then(() => send('POST', '/api/v1/users', user)), Promise.resolve())
  for (let turn = 0; turn < changes.length; turn++) await (await connect({ ...options, tls: own })).close()
  await changing

  const startedMs = performance.now()
  await send('DELETE', '/api/v1/users/shop')
  t.equal(await statusOf('/api/v1/access'), 401)
  const tookMs = performance.now() - startedMs
  await rejectsWith(t, connect({ ...options, tls: own }), { code: 'unauthorized' })
  await t.rejects(mine.get('k7', { timeoutMs: 500 }))
  t.ok(tookMs < revokedMsMax, `the certificate of a removed user was useless after ${Math.round(tookMs)} ms`)
}
