import t from 'tap'
import { type DatacentersRig, datacenters, keysNamed, owedOnDisk } from '../datacenters/datacenters-cluster.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'

const memoryTableBytesMax = 100_000
const value = 'v'.repeat(8_000)
const keys = keysNamed(120)

/** Two datacenters whose memory tables hold a dozen values. */
function cramped(seed: number) {
  const rig = datacenters({ seed, encode: true, memoryTableBytesMax })
  const figures = { overflows: 0 }
  rig.cluster.simulation.watch(({ message }) => {
    if ((message as { fault?: { limit?: number } }).fault?.limit === memoryTableBytesMax) figures.overflows++
  })
  return { ...rig, figures }
}

function write({ client }: DatacentersRig): void {
  for (const key of keys) client.put('h1', key, value)
}

function slow({ cluster }: DatacentersRig, ...hosts: string[]): void {
  for (const host of hosts) cluster.machine(host).disk.slowMs = 150
}

for (const hosts of [['h4', 'h5', 'h6'], ['h5']]) {
  t.test(`bulk writes: a backlog arrives, and the disks of ${hosts.join(', ')} lag → no memory table overflows`, async t => {
    const rig = cramped(1)
    rig.cut()
    rig.run(10_000)
    write(rig)
    slow(rig, ...hosts)
    rig.reconnect()
    t.ok(rig.until(() => owedOnDisk(rig).length < keys.length, 60_000))
    const replies = keysNamed(20, 'own').map(key => rig.client.put('h5', key, 'v')?.kind)
    t.same(new Set(replies), new Set(['written']))
    t.ok(rig.until(() => owedOnDisk(rig).length === 0 && rig.heldBy('h5').size === keys.length + 20, 120_000))
    t.same([rig.figures.overflows, crashesOf(rig.cluster)], [0, []])
  })
}

t.test(
  'bulk writes: new writes of another datacenter come faster than the disks take them → no memory table overflows',
  async t => {
    const rig = cramped(2)
    slow(rig, 'h4', 'h5', 'h6')
    write(rig)
    t.ok(rig.until(() => owedOnDisk(rig).length === 0, 60_000))
    t.equal(rig.figures.overflows, 0)
  }
)

for (const [what, hosts] of [
  ['exchanges', 3],
  ['hints', 4]
] as const) {
  t.test(`bulk writes: a host with a lagging disk catches up by ${what} → its memory table does not overflow`, async t => {
    const rig = datacenters({ seed: 3, hosts, datacenters: 1, partitions: 8, encode: true, memoryTableBytesMax })
    let [overflows, sent] = [0, 0]
    rig.cluster.simulation.watch(({ message }) => {
      const { fault, work } = message as { fault?: { limit?: number }; work?: string }
      if (fault?.limit === memoryTableBytesMax) overflows++
      if (message.kind === 'replicate' && work === (what === 'hints' ? 'handoff' : 'exchange')) sent++
    })
    rig.cluster.kill('h2', false)
    rig.run(10_000)
    write(rig)
    slow(rig, 'h2')
    rig.cluster.start('h2')
    const copies = (): number => rig.cluster.machines.reduce((sum, { name }) => sum + rig.heldBy(name).size, 0)
    t.ok(rig.until(() => copies() === 3 * keys.length, 120_000))
    t.ok(sent > keys.length / 2)
    t.equal(overflows, 0)
  })
}
