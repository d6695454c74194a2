// test: soak, alone, seconds 900
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import { connect, startHost } from '../../../index.ts'
import { hostsUpIn, temporaryDirectory } from '../cluster-rig.ts'
import { type CompanyServer, companyServers } from './company-nats.ts'

const outageMsMax = 30_000
/** Service has returned once each writer has had this many successes in a row. */
const streakMin = 60
const pauseMs = 30

/** Writes new keys, one after the other. */
class Writer {
  readonly acknowledged: string[] = []
  readonly done: Promise<void>
  streak = 0
  failures = 0
  /** When the first write after the latest failure was acknowledged, or a write that took over a second. */
  recoveredMs = 0
  isOver = false

  constructor(name: string, write: (key: string) => Promise<unknown>) {
    this.done = this.#run(name, write)
  }

  async #run(name: string, write: (key: string) => Promise<unknown>): Promise<void> {
    for (let count = 0, hasFailed = false; !this.isOver; count++, await wait(pauseMs)) {
      const [key, startedMs] = [`${name}-${count}`, performance.now()]
      try {
        await write(key)
        this.acknowledged.push(key)
        this.streak++
        if (hasFailed || performance.now() - startedMs > 1_000) this.recoveredMs = performance.now()
        hasFailed = false
      } catch {
        this.streak = 0
        this.failures++
        hasFailed = true
      }
    }
  }
}

t.test('three NATS servers under load, each stopped in order, killed and frozen → no write is lost, service returns', async t => {
  const folder = temporaryDirectory(t)
  const settings = 'ping_interval: "5s", ping_max: 2, lame_duck_grace_period: "5s", lame_duck_duration: "30s"'
  const servers = await companyServers(t, folder, 3, settings)
  const busServers = servers.map(({ url }) => url)
  for (const name of ['a', 'b', 'c']) {
    const small = { httpPort: 0, threads: 1, partitions: 8, logLevel: 'error' } as const
    const host = await startHost({ ...small, name, data: join(folder, name), busServers, join: name === 'a' ? [] : ['bus'] })
    t.teardown(() => host.stop())
  }
  // With a prefix of its own, a client sends every request through the servers.
  const stores = [await connect({ servers: busServers }), await connect({ servers: busServers, inboxPrefix: '_INBOX_shop' })]
  t.teardown(() => Promise.all(stores.map(store => store.close())))
  // While all three start in one process, a host may be too busy to describe the cluster.
  const hostsUp = () => stores[0]!.admin('cluster', {}, outageMsMax).then(hostsUpIn, () => 0)
  await until('three hosts are up', async () => (await hostsUp()) === 3, 120_000)

  // How a plain client changes its server is up to its library. So these requests go to a server that is well.
  const staying = { ignoreClusterUpdates: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 }
  const plain = await Promise.all(busServers.map(url => connectToNats({ servers: url, ...staying })))
  t.teardown(() => Promise.all(plain.map(each => each.close())))
  let well = 0
  const plainWrite = async (key: string): Promise<void> => {
    const { headers } = await plain[well]!.request(`carillon.kv.set.notes.${key}`, key, { timeout: 2_000 })
    if (headers?.has('Nats-Service-Error') === true) throw new Error('refused')
  }
  const writers = {
    plain: new Writer('plain', plainWrite),
    client: new Writer('client', key => stores[0]!.bucket('notes').set(key, key)),
    'client through NATS': new Writer('through', key => stores[1]!.bucket('notes').set(key, key))
  }
  const all = Object.values(writers)
  const stopWriting = (): Promise<unknown> => Promise.all(all.map(writer => Object.assign(writer, { isOver: true }).done))
  t.teardown(stopWriting)
  const untilServed = async (awaited = all): Promise<void> => {
    for (const writer of awaited) writer.streak = 0
    await until('service returns', () => awaited.every(({ streak }) => streak >= streakMin), 4 * outageMsMax)
  }

  // Earlier servers do not ping a peer while they send to it, so a frozen one keeps its share of the plain requests.
  const dropsFrozenPeers = plain[0]!.info!.version.localeCompare('2.9.16', 'en', { numeric: true }) >= 0
  if (!dropsFrozenPeers) t.comment('plain requests beside a frozen server are judged only from nats-server 2.9.16 on')
  const faults: Record<string, (server: CompanyServer) => unknown> = {
    'stopped in order': server => server.end('SIGUSR2'),
    killed: server => server.end('SIGKILL'),
    frozen: server => server.signal('SIGSTOP')
  }
  for (const [fault, cause] of Object.entries(faults)) {
    const judged = Object.entries(writers).filter(([name]) => dropsFrozenPeers || fault !== 'frozen' || name !== 'plain')
    for (const [at, server] of servers.entries()) {
      well = (at + 1) % servers.length
      await untilServed()
      t.ok(busServers[well]!.endsWith(plain[well]!.getServer()), 'the plain requests go to a server that stays')
      const [clients, sinceMs] = [await server.clients(), performance.now()]
      for (const writer of all) Object.assign(writer, { failures: 0, recoveredMs: sinceMs })
      await cause(server)
      await untilServed(judged.map(([, writer]) => writer))
      for (const [name, { failures, recoveredMs }] of judged) {
        const outageMs = Math.round(recoveredMs - sinceMs)
        const figures = `server ${at} with ${clients} connections ${fault}, ${name}: ${failures} failed, served after ${outageMs} ms`
        t.ok(fault === 'stopped in order' ? failures === 0 : outageMs < outageMsMax, figures)
      }
      if (fault === 'frozen') server.signal('SIGCONT')
      else await server.start()
    }
  }

  await untilServed()
  await stopWriting()
  const keys = all.flatMap(({ acknowledged }) => acknowledged)
  const stored = new Map<string, string>()
  for await (const { key, value } of stores[0]!.bucket<string>('notes').entries({ consistency: 'quorum' }))
    stored.set(key, Buffer.from(value).toString())
  t.same(
    keys.filter(key => stored.get(key) !== key),
    [],
    `none of ${keys.length} acknowledged writes is lost`
  )
})
