import { createHash } from 'node:crypto'
import t from 'tap'
import { limits } from '../../../model/limits.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { datacenters, keysNamed, owedOnDisk } from './datacenters-cluster.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'

const valueBytes = limits.pairBytesCeiling - 32
const noise = (seed: string): Buffer => createHash('shake256', { outputLength: valueBytes }).update(seed).digest()

/** Two datacenters, 80 ms apart, with twelve senders on a line of 2 Mbit/s. */
function distant(seed: number) {
  const rig = datacenters({ seed, encode: true, isRepairing: false, threads: 4, pairBytesMax: limits.pairBytesCeiling })
  const { network, simulation } = rig.cluster
  const [near, far] = [rig.namesOf('dc1'), rig.namesOf('dc2')]
  const weather = { delayMinMs: 40, delayMaxMs: 45 }
  for (const one of near) {
    for (const other of far) {
      network.setLinkWeather(one, other, weather)
      network.setLinkWeather(other, one, weather)
    }
  }
  const line = network.narrow(near, far, 250_000)
  const kinds = new Set<string>()
  simulation.watch(({ message: { kind } }) => void (kind.startsWith('adopt-') && kinds.add(kind)))
  const write = (count: number): void => {
    keysNamed(count).forEach((key, at) => rig.client.startPut(near[at % near.length]!, key, noise(key)))
    rig.run(200)
  }
  return { ...rig, line, kinds, write, hasArrived: () => owedOnDisk(rig).length === 0 }
}

t.test('large records: a burst on a narrow line → they cross once, in pieces, and the queue stays short', async t => {
  const rig = distant(1)
  rig.write(16)
  let queueMs = 0
  const isDone = (): boolean => {
    queueMs = Math.max(queueMs, rig.line.freeAtMs - rig.cluster.clock.now())
    return rig.hasArrived()
  }
  t.ok(rig.until(isDone, 45_000), 'the values alone take 34 s')
  const share = (16 * valueBytes) / rig.line.bytes
  t.ok(share > 0.9 && queueMs < 1_000, `share ${share}, queue ${queueMs} ms`)
  t.ok(rig.heldBy('h1').size === 16 && [...rig.heldBy('h1')].every(([key, record]) => rig.heldBy('h5').get(key) === record))
  t.same(crashesOf(rig.cluster), [])
})

t.test('large records: the link is cut, and a receiver restarts, between two pieces → they are sent again', async t => {
  const rig = distant(2)
  rig.write(4)
  rig.run(2_000)
  rig.cut()
  rig.run(500)
  rig.reconnect()
  rig.run(4_000)
  rig.cluster.kill('h4', false)
  rig.cluster.start('h4')
  t.ok(rig.until(rig.hasArrived, 40_000))
  t.same([rig.heldBy('h5').size, crashesOf(rig.cluster)], [4, []])
})

t.test('large records: one at each_quorum → it crosses in pieces, and the receipt names both datacenters', async t => {
  const rig = distant(3)
  const value = noise('value').toString('base64').slice(0, 100_000)
  const reply = rig.client.put('h1', keysNamed(1)[0]!, value, undefined, { level: 'each_quorum', receipt: true })
  t.same(reply?.kind === 'written' && new Set(reply.receipt?.acks.map(({ dc }) => dc)), new Set(['dc1', 'dc2']))
  t.same([...rig.kinds], ['adopt-piece'])
})

t.test('large records: a host of the other side knows no pieces → they travel whole', async t => {
  const rig = distant(4)
  rig.cluster.kill('h5', false)
  rig.cluster.machine('h5').version = versionWithRange('0.6.0', { least: 3, most: 19 })
  rig.cluster.start('h5')
  rig.run(5_000)
  rig.write(1)
  t.ok(rig.until(rig.hasArrived, 10_000))
  t.same([rig.heldBy('h5').size, [...rig.kinds]], [1, ['adopt-page']])
})
