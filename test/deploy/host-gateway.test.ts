import t from 'tap'
import { gatewayOf, requestPrefixOf } from '../../deploy/nats/host-gateway.ts'
import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'

const of = (given: Partial<HostSettings>): HostSettings =>
  ({ cluster: 'carillon', dc: 'eu.west', gatewayPort: 0, gatewayJoin: [], busServers: [], ...given }) as HostSettings

t.test(
  'request subjects: one datacenter → they start with the name of the cluster; several → also with that of the datacenter',
  async t => {
    t.equal(requestPrefixOf(of({})), 'carillon')
    t.equal(requestPrefixOf(of({ gatewayPort: 7970 })), 'carillon_eu-west')
    t.equal(requestPrefixOf(of({ gatewayJoin: ['dc2@b:7970'] })), 'carillon_eu-west')
    t.equal(
      requestPrefixOf(of({ gatewayPort: 7970, busServers: ['nats://b:4222'] })),
      'carillon',
      'external NATS servers: the name of the cluster alone'
    )
  }
)

t.test('gateway: addresses in other datacenters → grouped by datacenter; none → no gateway', async t => {
  t.equal(gatewayOf(of({})), undefined)
  t.same(gatewayOf(of({ gatewayJoin: ['dc2@b:7970', 'dc2@c:7970', 'dc3@d:7970'] })), {
    dc: 'eu.west',
    port: -1,
    remotes: new Map([
      ['dc2', ['b:7970', 'c:7970']],
      ['dc3', ['d:7970']]
    ])
  })
})
