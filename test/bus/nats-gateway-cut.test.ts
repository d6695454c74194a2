// test: gate
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { freeBasePort } from '../cluster/cluster-rig.ts'
import { proxyTo } from './proxies.ts'
import { natsServerFor } from './nats-fixture.ts'

/** A server gives up after 1 s on a datacenter that it learned of from others. The cut lasts longer. */
const cutMs = 4_000

/** The datacenters that the server is connected to. */
async function reached({ ports }: NatsServer): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${ports.monitor}/gatewayz`)
  const { outbound_gateways: outbound = {} } = (await answer.json()) as { outbound_gateways?: object }
  return Object.keys(outbound).sort().join()
}

t.test(
  'datacenters: the link between two that met through a third is cut for 4 s → they reconnect',
  { skip: process.platform !== 'linux' && 'only Linux has all of 127.0.0.0/8 on loopback' },
  async t => {
    const base = await freeBasePort()
    const [port1, port2, port3] = [base + 1, base + 2, base + 3]
    const proxies = [await proxyTo(t, '127.0.0.14', port2), await proxyTo(t, '127.0.0.15', port3)]
    await natsServerFor(t, { name: 'a', gateway: { dc: 'dc1', port: port1, remotes: new Map() } })
    const remotes = new Map([['dc1', [`127.0.0.1:${port1}`]]])
    const second = await natsServerFor(t, { name: 'b', advertise: '127.0.0.14', gateway: { dc: 'dc2', port: port2, remotes } })
    const third = await natsServerFor(t, { name: 'c', advertise: '127.0.0.15', gateway: { dc: 'dc3', port: port3, remotes } })
    const both = async (): Promise<string> => `${await reached(second)} ${await reached(third)}`
    const allConnected = 'carillon_dc1,carillon_dc3 carillon_dc1,carillon_dc2'
    await until('connections between all three', async () => (await both()) === allConnected)
    for (const proxy of proxies) await proxy.cut()
    await until('the loss of the link', async () => (await both()) === 'carillon_dc1 carillon_dc1')
    const sinceMs = performance.now()
    await until('the end of the cut', () => performance.now() - sinceMs > cutMs)
    for (const proxy of proxies) await proxy.restore()
    await until('connections between all three again', async () => (await both()) === allConnected)
  }
)
