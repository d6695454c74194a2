import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { askHost } from '../../../ops/host-questions.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'

const hosts = ['h1', 'h2', 'h3']
const value = 'x'.repeat(1_000)
const keyAt = (index: number) => keyOfText('b', `k${index}`)
/** By then, every host has heard of a full disk, or has forgotten it. */
const heardMs = 6_000

t.test(
  'sized disks: clients fill 3 disks of 50,000 bytes → refused at the mark, also after a restart; deletes make room',
  async t => {
    const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8, diskHighWater: 0.8 })
    for (const host of hosts) cluster.resize(host, 50_000)
    let count = 0
    for (; count < 60 && client.put('h1', keyAt(count), value)?.kind === 'written'; count++) cluster.clock.advance(1_000)
    const { disk } = cluster.machine('h1')
    t.ok(disk.dataBytes > 40_000 && disk.dataBytes < 45_000, `${disk.dataBytes} bytes`)
    cluster.kill('h1', true)
    cluster.start('h1')
    cluster.clock.advance(heardMs)
    fits(t, client.put('h1', keyAt(count), value), { kind: 'refused', fault: { code: 'storage_full', answered: 0 } })

    const bus = cluster.network.bus(threadAddressOf('asker', 'api'))
    const core = new StoreCore({ bus, clock: cluster.clock.host('asker'), random: () => 0 })
    const { machine } = await cluster.clock.until(askHost(core, 'h1', { kind: 'describe-machine' }, 'host-machine', 1_000))
    fits(t, machine.disk, { bytes: 50_000, used_bytes: disk.dataBytes, data_bytes: disk.dataBytes, refuses_writes: true })

    for (let index = 0; index < 10; index++) fits(t, client.delete('h1', keyAt(index)), { kind: 'written' })
    cluster.clock.advance(heardMs)
    fits(t, client.put('h1', keyAt(count), value), { kind: 'written' })
    t.same(cluster.crashes, [])
  }
)

t.test('I3: 3 disks shrink to what they hold → deletes fail too, reads work, and larger disks need no restart', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, partitions: 8, diskHighWater: 0 })
  fits(t, client.put('h1', keyAt(0), value, undefined, { replicas: 3 }), { kind: 'written' })
  for (const host of hosts) cluster.resize(host, cluster.machine(host).disk.dataBytes)
  fits(t, client.delete('h1', keyAt(0)), { kind: 'refused', fault: { code: 'storage_full' } })
  t.same(client.values('h1', keyAt(0)), [value])
  for (const host of hosts) cluster.resize(host, 50_000)
  cluster.clock.advance(heardMs)
  fits(t, client.put('h1', keyAt(1), value), { kind: 'written' })
  t.same(cluster.crashes, [])
})
