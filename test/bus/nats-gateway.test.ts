import t from 'tap'
import { natsConfigText } from '../../bus/server/nats-config.ts'

const credentials = (user: string) => ({ user, password: 'secret' })
const base = {
  version: '2.9.10',
  serverName: 'a',
  cluster: 'carillon',
  bindHost: '0.0.0.0',
  ports: { client: 7420, route: 7620, monitor: 7820 },
  portsFolder: '/nowhere',
  routes: [],
  routeSecrets: [],
  internal: credentials('internal'),
  door: credentials('door'),
  system: credentials('system'),
  application: undefined
}
const gatewayIn = (text: string): string => text.slice(text.indexOf('gateway {'))

t.test(
  'nats configuration: TLS and secrets → handshakes and logins get a minute, but a gateway soon tries the next server',
  async t => {
    const tls = { caFile: '/ca', certFile: '/cert', keyFile: '/key', asksClients: false }
    const gateway = { dc: 'dc1', port: 7970, remotes: new Map() }
    const text = natsConfigText({ ...base, tls, gateway, routeSecrets: ['secret'], leaf: credentials('leaf') })
    const timeouts = [...text.matchAll(/(tls|authorization) \{.*timeout: (\d+)/g)].map(
      ([, block, seconds]) => `${block} ${seconds}`
    )
    // Clients, leaf nodes, routes, gateways.
    t.same(timeouts, ['tls 60', 'authorization 60', 'tls 60', 'authorization 60', 'tls 5', 'authorization 60'])
  }
)

t.test('nats configuration: a gateway bound to all addresses → it announces the advertised one to other datacenters', async t => {
  const gateway = { dc: 'dc1', port: 7970, remotes: new Map([['dc2', ['b.example:7970']]]) }
  t.match(gatewayIn(natsConfigText({ ...base, gateway, advertise: 'a.example' })), /^ {2}advertise: "a\.example:7970"$/m)
  t.notMatch(
    gatewayIn(natsConfigText({ ...base, gateway })),
    /advertise/,
    'without an advertised address, nats-server announces the bound one'
  )
  const anyPort = { ...gateway, port: -1 }
  t.notMatch(
    gatewayIn(natsConfigText({ ...base, gateway: anyPort, advertise: 'a.example' })),
    /advertise/,
    'nats-server announces a port that it chose itself'
  )
})

t.test('nats configuration: TLS or a gateway → a write to a narrow link gets ten seconds', async t => {
  const tls = { caFile: '/ca', certFile: '/cert', keyFile: '/key', asksClients: false }
  const gateway = { dc: 'dc1', port: 7970, remotes: new Map() }
  const deadlines = [{}, { tls }, { gateway }].map(
    more => /write_deadline: "(.*)"/.exec(natsConfigText({ ...base, ...more }))?.[1]
  )
  t.same(deadlines, ['2s', '10s', '10s'])
})

t.test('nats configuration: only servers that know the setting are told not to stall senders', async t => {
  const versions = ['2.9.25', '2.10.25', '2.10.26', '2.11.0', '2.15.1', '3.0.0']
  t.strictSame(
    versions.filter(version => natsConfigText({ ...base, version }).includes('\nno_fast_producer_stall: true\n')),
    versions.slice(2)
  )
})

t.test('nats configuration: a server that drops messages at three quarters of its limit → that point is 64 MiB', async t => {
  const limitOf = (version: string): number => Number(/max_pending: (\d+)/.exec(natsConfigText({ ...base, version }))![1])
  t.strictSame([limitOf('2.9.10'), Math.floor(0.75 * limitOf('2.15.1'))], [2 ** 26, 2 ** 26])
})
