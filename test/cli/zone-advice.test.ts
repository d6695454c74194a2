import t from 'tap'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import { zoneCostOf } from '../../ops/cluster/host-remedies.ts'
import { awayWays } from '../../ops/findings/host-ways.ts'
import { zoneFindings } from '../../ops/findings/zone-findings.ts'
import { remedyText } from '../../model/remedy.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** @param zones a letter for the zone of each host, from h1 on @param changes by the name of the host */
function clusterIn(zones: string, changes: Record<string, Partial<HostShown>> = {}, plan: object | null = null): ClusterShown {
  const host = { state: 'up', dc: 'dc1', weight: 1, partitions: 9, route: 'h1:7620' }
  const hosts = zones.split('').map((zone, at) => ({ name: `h${at + 1}`, zone, ...host, ...changes[`h${at + 1}`] }))
  const datacenters = [...new Set(hosts.map(({ dc }) => dc))]
  return { hosts, datacenters, plan, hosts_needed: 3, health: { healthy: true, reasons: [] } } as unknown as ClusterShown
}

const down = { state: 'down' }
const spare = { state: 'joining', waiting: true, partitions: 0 } as const
const ring: RingShown = { epoch: '1', partitions: 60, replicas: 3, owners: [['h1', 'h2', 'h3']] }

t.test('hosts go → the cost names a zone that is left without a host, or with only one', async t => {
  const [emptied, crowded] = [/^leaves zone b without a host, so keys can lose/, /^leaves all data of zone a on h4$/]
  const joinOfSpare = { changes: [{ change: 'join', host: 'h5' }] }
  const costs = [
    [clusterIn('abca'), ['h2'], emptied],
    [clusterIn('abca'), ['h1'], crowded],
    [clusterIn('abcab'), ['h2', 'h5'], emptied],
    [clusterIn('abcab', { h5: down }), ['h2'], emptied],
    [clusterIn('abcab', { h5: spare }), ['h2'], emptied],
    [clusterIn('abcab', { h5: { dc: 'dc2' } }), ['h2'], emptied],
    [clusterIn('abcab', { h5: spare }, joinOfSpare), ['h2'], /^leaves all data of zone b on h5$/],
    [clusterIn('abcab', { h5: spare }), ['h5'], undefined],
    [clusterIn('abcaa'), ['h1'], undefined],
    [clusterIn('abcd'), ['h2'], undefined],
    [clusterIn('aaaa'), ['h2'], undefined],
    [clusterIn('abca'), ['nobody'], undefined]
  ] as const
  for (const [cluster, names, cost] of costs) fits(t, { cost: zoneCostOf(cluster, names) }, { cost })
})

t.test('the last host of a zone is down → its removal is advised with that cost, also if it needs --accept-loss', async t => {
  for (const zones of ['abca', 'abc']) {
    const cluster = clusterIn(zones, { h2: down })
    t.match(remedyText(awayWays(cluster, cluster.hosts[1]!)), /leaves zone b without a host[^:]*: carillon remove h2/)
  }
})

t.test('the last host of a zone is removed or leaves → the command warns, except in JSON', async t => {
  const outputOf = async (...words: string[]): Promise<string> => {
    const reply = () => ({ host: 'h2', stands: 'leaving', waits_for: [] })
    const terminal = new TestTerminal(new TestCluster({ cluster: () => clusterIn('abca'), remove: reply, leave: reply }))
    t.equal(await run(terminal, ...words), 0)
    return terminal.out
  }
  t.match(await outputOf('remove', 'h2'), /^warning: this leaves zone b without a host/)
  t.match(await outputOf('leave', 'h2', '--now'), /^warning: this leaves zone b without a host/)
  t.notMatch(await outputOf('remove', 'h2', '--abort'), 'warning')
  t.notMatch(await outputOf('remove', 'h2', '--json'), 'warning')
})

t.test('zones of unequal size → a warning names each zone that needs a host', async t => {
  fits(t, zoneFindings(ring, clusterIn('abcab')), [
    {
      code: 'zones_uneven',
      detail: 'the zones are uneven: zone c has 1 host, but zone b has 2 hosts, so h3 holds 100 % of the keys',
      ways: [{ text: /add a host to zone c/, commands: [/--name h6 --zone c /] }]
    }
  ])
  fits(t, zoneFindings(ring, clusterIn('abca')), [{ ways: [{ commands: [/h5 --zone b /] }, { commands: [/h6 --zone c /] }] }])
  fits(t, zoneFindings(ring, clusterIn('abcabc', { h6: spare })), [
    { ways: [{ commands: ['carillon join h6', 'carillon commit --wait'] }] }
  ])
  fits(t, zoneFindings(ring, clusterIn('abcabc', { h6: { weight: 0.5 } })), [{ detail: /zone c has a weight of 1.5, but/ }])
  fits(t, zoneFindings(ring, clusterIn('abcdaa')), [{ detail: /zone d has 1 host, but zone a has 3 hosts, .* 67 %/ }])
})

t.test('zones are even, nearly even or about to change → no warning', async t => {
  const quiet = {
    even: clusterIn('abcabc'),
    'by weight': clusterIn('abcab', { h3: { weight: 2 } }),
    'nearly even': clusterIn(`${'abc'.repeat(8)}a`),
    'one zone': clusterIn('aaaaa'),
    'a host for each replica': clusterIn('abc', { h1: { weight: 2 } }),
    'enough zones to spread the data': clusterIn('abcdefa'),
    'a join': clusterIn('abcab', { h5: { state: 'joining' } }),
    'an outage': clusterIn('abcab', { h5: down }),
    'a plan': clusterIn('abcab', {}, { changes: [] })
  }
  for (const [name, cluster] of Object.entries(quiet)) t.same(zoneFindings(ring, cluster), [], name)
})
