// test: seconds 180
import { randomBytes } from 'node:crypto'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import type { Host } from '../../../deploy/host.ts'
import { issue, type Issued, TlsFiles } from '../../deploy/certificate-files.ts'
import { freeBasePort, hostsUpIn } from '../cluster-rig.ts'
import { askTls, startHosts } from './secured-rig.ts'
import { serialAt, serialOf } from './shown-certificate.ts'

const timeoutMs = 30_000

interface Tree {
  readonly name: string
  readonly summary?: { readonly pid?: number }
  readonly children: readonly Tree[]
}

t.test(
  'two running hosts get certificates of another authority → every port shows the new ones, and all new connections work',
  async t => {
    const addresses = ['127.0.0.2', '127.0.0.3']
    const old = await issue(t, addresses[0]!)
    const before = [old, await issue(t, addresses[1]!, 60, old)]
    const fresh = await issue(t, addresses[0]!)
    const after = [fresh, await issue(t, addresses[1]!, 60, fresh)]
    const both = old.ca + fresh.ca
    const files = before.map(each => new TlsFiles(t, each))
    const [token, clusterSecret] = [randomBytes(24).toString('hex'), randomBytes(24).toString('hex')]
    const gatewayPort = (await freeBasePort()) + 1
    const httpThreadsPort = gatewayPort + 1
    const opsPort = gatewayPort + 2
    const hosts = await startHosts(
      t,
      addresses.map((bind, index) => ({
        bind,
        token,
        clusterSecret,
        gatewayPort,
        httpThreadsPort,
        opsPort,
        tlsClients: 'certificate' as const,
        ...files[index]!.settings
      }))
    )
    const shown = (host: Host, index: number, caller: Issued): Promise<string[]> => {
      const gateway = `${addresses[index]}:${gatewayPort}`
      return Promise.all([
        serialAt(host.http, false, caller),
        serialAt(`${addresses[index]}:${httpThreadsPort}`, false, caller),
        serialAt(`${addresses[index]}:${opsPort}`, false, caller),
        serialAt(host.nats, true, caller),
        serialAt(host.route, false, caller),
        serialAt(gateway, false, caller)
      ])
    }
    const renew = async (change: (files: TlsFiles, index: number) => void): Promise<void> => {
      files.forEach(change)
      await Promise.all(hosts.map(host => host.renewCertificate()))
    }
    const storeWith = (caller: Issued) =>
      connect({
        servers: hosts.map(host => host.nats),
        token,
        tls: { ca: caller.ca, cert: caller.cert, key: caller.key },
        timeoutMs,
        connectTimeoutMs: timeoutMs
      })
    const seesBoth = async (host: Host, caller: Issued): Promise<boolean> => {
      const { ca, cert, key } = caller
      const { body } = await askTls(`${host.http}/api/v1/cluster`, { ca, cert, key, token })
      return hostsUpIn(JSON.parse(body)) === 2
    }
    await until('both hosts are up', () => seesBoth(hosts[1]!, old), 60_000)
    for (const [index, host] of hosts.entries())
      t.same(new Set(await shown(host, index, old)), new Set([serialOf(before[index]!.cert)]), `${host.name} before`)

    await renew(each => each.replace('ca', both))
    for (const [index, host] of hosts.entries()) {
      t.same(
        new Set(await shown(host, index, old)),
        new Set([serialOf(before[index]!.cert)]),
        `${host.name} with both authorities`
      )
      t.equal((await shown(host, index, { ...fresh, ca: old.ca })).length, 6, 'callers of both authorities are accepted')
    }
    await renew((each, index) => each.replace('cert', after[index]!.cert))
    t.equal((await shown(hosts[0]!, 0, old))[0], serialOf(old.cert), 'a certificate without its key is not used')
    await renew((each, index) => each.replace('key', after[index]!.key))
    for (const [index, host] of hosts.entries())
      t.same(new Set(await shown(host, index, fresh)), new Set([serialOf(after[index]!.cert)]), `${host.name} after`)

    await renew(each => each.replace('ca', fresh.ca))
    await t.rejects(
      askTls(`${hosts[0]!.http}/healthz`, { ca: fresh.ca, cert: old.cert, key: old.key }),
      'the old authority is no longer accepted'
    )

    // The old certificates are no longer accepted, so every new connection has to show the new ones.
    const { ca, cert, key } = fresh
    for (const host of hosts) {
      const { body } = await askTls(`${host.http}/api/v1/actors`, { ca, cert, key, token })
      const server = (JSON.parse(body) as { tree: Tree }).tree.children.find(each => each.name === 'nats-server')
      const pid = server?.summary?.pid ?? 0
      t.ok(pid > 1)
      process.kill(pid, 'SIGKILL')
    }
    for (const [index, host] of hosts.entries()) {
      const isThere = (): Promise<boolean> => shown(host, index, fresh).then(Boolean, () => false)
      await until(`${host.name} has a nats-server again`, isThere, 60_000)
    }
    const store = await storeWith(fresh)
    t.teardown(() => store.close())
    await until(
      'both hosts accept a write',
      async () =>
        (await store
          .bucket('b')
          .put('k', 'v', { w: 2 })
          .catch(() => undefined)) !== undefined,
      60_000
    )
    for (const host of hosts) await until(`${host.name} sees both as up`, () => seesBoth(host, fresh), 60_000)
    for (const [index, host] of hosts.entries())
      t.same(
        new Set(await shown(host, index, fresh)),
        new Set([serialOf(after[index]!.cert)]),
        `${host.name} with a new nats-server`
      )
  }
)
