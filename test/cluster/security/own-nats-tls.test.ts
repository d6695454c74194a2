// test: seconds 300
import { copyFileSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, connect as connectByTcp, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { createServer as createTlsServer } from 'node:tls'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { HostSettings } from '../../../deploy/configuration/configuration-schema.ts'
import { busTlsOf } from '../../../deploy/nats/bus-tls.ts'
import { connect, startHost } from '../../../index.ts'
import { issueAll } from '../../deploy/certificate-files.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { startServer } from './company-nats.ts'
import { run } from '../examples/document-examples.ts'

const small = { name: 'a', httpPort: 0, threads: 1, partitions: 8, logLevel: 'error', requestTimeoutMs: 20_000 } as const
const program = fileURLToPath(new URL('../../../deploy/carillon.js', import.meta.url))

async function authorityIn(directory: string) {
  await issueAll({ directory, hosts: ['a'], names: [], days: 90 })
  const files = { ca: join(directory, 'ca.pem'), cert: join(directory, 'a.pem'), key: join(directory, 'a-key.pem') }
  const text = (path: string): string => readFileSync(path, 'utf8')
  return { ...files, texts: { ca: text(files.ca), cert: text(files.cert), key: text(files.key) } }
}

async function urlOf(t: Test, server: Server): Promise<string> {
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => void server.close())
  return `tls://127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('tls:// in bus.servers, and a server without TLS → the host refuses to start, and has sent nothing', async t => {
  let received = ''
  const plain = createServer(socket => {
    socket.on('error', () => {}).on('data', chunk => void (received += String(chunk)))
    socket.write('INFO {"server_id":"a","version":"2.9.10","proto":1,"auth_required":true}\r\n')
  })
  const bus = { busServers: [await urlOf(t, plain)], busUser: 'host', busPassword: 'secret' }
  await rejectsWith(t, startHost({ ...small, data: temporaryDirectory(t), ...bus }), { message: /do not offer TLS/ })
  t.equal(received, '')
})

t.test('bus.tls: only the authority is set, and files are renewed → the cluster’s certificate, and the latest texts', async t => {
  const folder = t.testdir({ ca: 'first', next: 'second' })
  const cluster = { ca: 'of the cluster', cert: 'old', key: 'key', names: ['a'] }
  const host = { busTlsCa: join(folder, 'ca'), busTlsCert: '', busTlsKey: '', busTlsHandshakeFirst: false } as HostSettings
  const tls = busTlsOf(host, cluster)
  rmSync(host.busTlsCa)
  fits(t, { ...tls }, { ca: 'first', cert: 'old', names: undefined })
  copyFileSync(join(folder, 'next'), host.busTlsCa)
  cluster.cert = 'renewed'
  fits(t, { ...tls }, { ca: 'second', cert: 'renewed' })
})

t.test(
  'servers of another authority that want a certificate and the handshake first → hosts, clients and commands work',
  async t => {
    const folder = temporaryDirectory(t)
    const [company, cluster] = [await authorityIn(join(folder, 'company')), await authorityIn(join(folder, 'cluster'))]
    // nats-server has `handshake_first` only from 2.10.4 on, so a proxy does the handshake.
    const offer = `allow_non_tls: true, tls { cert_file: "${company.cert}", key_file: "${company.key}" }`
    const server = await startServer(folder, 'behind', `listen: "127.0.0.1:0", ${offer}`)
    t.teardown(() => server.stop())
    const front = createTlsServer({ ...company.texts, requestCert: true }, near => {
      const far = connectByTcp(Number(new URL(server.url).port), '127.0.0.1')
      near.on('error', () => far.destroy()).pipe(far)
      far.on('error', () => near.destroy()).pipe(near)
    })
    const url = await urlOf(t, front)
    const own = { ...small, data: join(folder, 'a'), tlsCa: cluster.ca, tlsCert: cluster.cert, tlsKey: cluster.key }
    const bus = {
      busServers: [url],
      busTlsCa: company.ca,
      busTlsCert: company.cert,
      busTlsKey: company.key,
      busTlsHandshakeFirst: true
    }
    for (const [wrong, message] of [
      [{ busTlsCa: '' }, /failed the TLS handshake .* bus.tls.ca/],
      [{ busTlsCa: company.key }, /bus.tls.ca names .* no certificate/],
      [{ busTlsKey: cluster.key }, /bus.tls.cert names .* does not match the key/],
      [{ busTlsKey: '' }, /must be used together/],
      [{ busServers: [] }, /has no effect without/]
    ] as const)
      await rejectsWith(t, startHost({ ...own, ...bus, ...wrong }), { message })

    const host = await startHost({ ...own, ...bus })
    t.teardown(() => host.stop())
    const inside = await host.store()
    await inside.bucket('bells').set('tower', 'ding')
    const links = async (): Promise<number> =>
      Number(/^carillon_bus_direct_links\S* (\d+)/m.exec(String(await inside.admin('metrics')))?.[1])
    const tls = { ...company.texts, ca: company.texts.ca + cluster.texts.ca, handshakeFirst: true }
    const outside = await connect({ servers: url, tls, timeoutMs: 20_000, connectTimeoutMs: 60_000 })
    t.teardown(() => outside.close())
    const areLinked = async (): Promise<boolean> => {
      for (let at = 0; at < 20; at++) await Promise.all([inside, outside].map(store => store.bucket('bells').get('tower')))
      return (await links()) >= 2
    }
    await until('both stores have a direct link, with the cluster’s TLS', areLinked, 60_000)
    const flags = ['--tls-ca', company.ca, '--tls-cert', company.cert, '--tls-key', company.key, '--tls-handshake-first']
    const words = ['get', 'tower', '--bucket', 'bells', '--servers', url, '--connect-timeout', '60000', ...flags]
    fits(t, await run(process.execPath, [program, ...words]), /ding/)
  }
)
