// test: soak, seconds 400
import t from 'tap'
import { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { devHosts } from '../../../deploy/dev.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { freeBasePort, hostsUpIn, temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, unlessInHistory } from './earlier-build.ts'

/** The last release that sends each write to other datacenters in a message of its own. */
const beforePages = '06064cdf'
const keys = 20
const waitMsMax = 90_000

const pathsOf = (prefix: string): string[] => Array.from({ length: keys }, (_, at) => `/api/v1/buckets/b/keys/${prefix}-${at}`)

/** A host that has just started on a busy machine can miss the default timeout. */
const patient = '?timeout=15000'

t.test(
  'two datacenters are upgraded from 0.5.0 in turn → new writes and stored backlogs arrive in both directions',
  { skip: await unlessInHistory(beforePages) },
  async t => {
    const program = await buildOf(beforePages)
    const places = devHosts({ hosts: 1, datacenters: 2, data: temporaryDirectory(t), basePort: await freeBasePort() })
    const hosts = places.map(place => {
      const environment = {
        CARILLON_PARTITIONS: '8',
        CARILLON_DC: place.dc,
        CARILLON_GATEWAY_PORT: String(place.gatewayPort),
        ...(place.dc === 'dc2' && { CARILLON_GATEWAY_JOIN: `dc1@127.0.0.1:${places[0]!.gatewayPort}` })
      }
      return Object.assign(new TargetHost(place, []), { program, environment })
    })
    t.teardown(() => Promise.all(hosts.map(host => host.stop('SIGKILL'))))
    const [first, second] = [hosts[0]!, hosts[1]!]

    async function start(...starting: TargetHost[]): Promise<void> {
      for (const host of starting) host.start()
      for (const host of starting) await host.ready()
    }
    async function meet(): Promise<void> {
      for (const host of hosts) await until('both hosts are up', async () => hostsUpIn(await host.cluster()) === 2, waitMsMax)
    }
    async function write(host: TargetHost, prefix: string): Promise<void> {
      for (const path of pathsOf(prefix)) {
        const response = await host.ask(path + patient, { method: 'PUT', body: path, headers: { 'content-type': 'text/plain' } })
        t.ok(response.ok, `${path}: ${await response.text()}`)
      }
    }
    /** A comparison would bring the values too, but only a delivery erases their notes. */
    async function expectDelivery(from: TargetHost, to: TargetHost, prefix: string, total: number): Promise<void> {
      const isDelivered = async () =>
        (await from.metric('owed_delivered_total')) >= total && (await from.metric('owed_keys')) === 0
      await until(`${prefix} is delivered`, isDelivered, waitMsMax)
      for (const path of pathsOf(prefix)) t.equal(await (await to.ask(path + patient)).text(), path)
    }
    async function expectBothWays(prefix: string): Promise<void> {
      await meet()
      for (const [from, to] of [
        [first, second],
        [second, first]
      ] as const) {
        const before = await from.metric('owed_delivered_total')
        await write(from, `${prefix}-${from.name}`)
        await expectDelivery(from, to, `${prefix}-${from.name}`, before + keys)
      }
    }
    /** The host stores a backlog under 0.5.0, and has to deliver it under this build. */
    async function upgrade(host: TargetHost, other: TargetHost): Promise<void> {
      await other.stop()
      await write(host, `backlog-${host.name}`)
      await host.stop()
      host.program = carillonPath
      await start(host, other)
      await expectDelivery(host, other, `backlog-${host.name}`, keys)
    }

    await start(first, second)
    await meet()
    await upgrade(first, second)
    await expectBothWays('mixed')
    await upgrade(second, first)
    await expectBothWays('upgraded')
  }
)
