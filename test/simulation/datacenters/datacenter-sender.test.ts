// test: slow
import { createHash } from 'node:crypto'
import t from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { areAllEqual, datacenters, keysNamed, owedOnDisk } from './datacenters-cluster.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'

const valueBytes = 8_000
const bytesPerSecond = 250_000
const noise = (seed: string): Buffer => createHash('shake256', { outputLength: valueBytes }).update(seed).digest()

/** Two datacenters, 80 ms apart. The line from one to the other carries 2 Mbit/s. */
function distant(seed: number, from: string, to: string, isRepairing = true) {
  const rig = datacenters({ seed, encode: true, isRepairing })
  const { network } = rig.cluster
  const [near, far] = [rig.namesOf(from), rig.namesOf(to)]
  for (const one of near) {
    for (const other of far) {
      network.setLinkWeather(one, other, { delayMinMs: 40, delayMaxMs: 40 })
      network.setLinkWeather(other, one, { delayMinMs: 40, delayMaxMs: 40 })
    }
  }
  const line = network.narrow(near, far, bytesPerSecond)
  const write = (count: number, prefix: string, make: (key: string) => Buffer | string = noise): void =>
    keysNamed(count, prefix).forEach((key, at) => rig.client.startPut(near[at % near.length]!, key, make(key)))
  return { ...rig, line, write, owed: () => owedOnDisk(rig).length, queueMs: () => line.freeAtMs - rig.cluster.clock.now() }
}

for (const [from, to] of [
  ['dc1', 'dc2'],
  ['dc2', 'dc1']
] as const) {
  t.test(
    `sender: ${to} catches up over a narrow line → the line is full of confirmed writes, and its queue is short`,
    async t => {
      const rig = distant(21, from, to)
      rig.cut()
      rig.run(10_000)
      rig.write(750, 'key')
      rig.run(2_000)
      t.equal(rig.owed(), 750)
      rig.reconnect()
      t.ok(rig.until(() => rig.owed() < 750, 60_000))
      const before = rig.line.bytes
      let queueMs = 0
      const isDone = (): boolean => {
        queueMs = Math.max(queueMs, rig.queueMs())
        return rig.owed() === 0
      }
      t.ok(rig.until(isDone, 32_000), 'the values alone take 24 s')
      const share = (750 * valueBytes) / (rig.line.bytes - before)
      t.ok(share > 0.9 && queueMs < 1_000, `share ${share}, queue ${queueMs} ms`)
      t.ok(rig.until(() => areAllEqual(rig), 200))
      t.same(crashesOf(rig.cluster), [])
    }
  )
}

t.test('sender: twice as many writes as the line carries → each crosses once, and each_quorum goes first', async t => {
  const rig = distant(22, 'dc1', 'dc2')
  const before = rig.line.bytes
  for (const key of keysNamed(20, 'each')) {
    const endMs = rig.cluster.clock.now() + 1_000
    rig.write(63, `${endMs}`)
    t.equal(rig.client.put('h1', key, 'v', undefined, { level: 'each_quorum' })?.kind, 'written')
    rig.cluster.clock.run(endMs)
  }
  const confirmed = (20 * 63 - rig.owed()) * valueBytes
  const share = confirmed / (rig.line.bytes - before)
  t.ok(share > 0.85 && confirmed > 0.75 * 20 * bytesPerSecond, `share ${share} of ${confirmed} bytes`)
  t.same(crashesOf(rig.cluster), [])
})

t.test('sender: a burst of text overflows the queues, and nothing repairs → all arrives, compressed', async t => {
  const rig = distant(23, 'dc1', 'dc2', false)
  const keys = keysNamed(900)
  for (const key of keys) rig.client.startPut('h1', key, key.padEnd(valueBytes, 'text '))
  rig.run(500)
  t.ok(rig.until(() => rig.owed() === 0, 10_000))
  t.equal(rig.heldBy('h5').size, keys.length)
  t.ok(rig.line.bytes < (keys.length * valueBytes) / 10)
})

t.test('sender: the other side has a quorum for some keys of a page → only their notes are erased', async t => {
  const rig = distant(24, 'dc1', 'dc2', false)
  rig.client.setBucket('b', { n: 1 }, 10_000)
  rig.cluster.kill('h5', false)
  rig.run(10_000)
  rig.write(90, 'key', key => key)
  rig.run(5_000)
  const arrived = [...rig.heldBy('h4').keys(), ...rig.heldBy('h6').keys()]
  t.ok(arrived.length > 0 && rig.owed() > 0)
  t.same([...arrived, ...owedOnDisk(rig)].sort(), keysNamed(90).sort())
  rig.cluster.start('h5')
  t.ok(rig.until(() => rig.owed() === 0, 20_000))
})

t.test('sender: a host of the other side knows no pages → records travel singly, as they are', async t => {
  const rig = distant(25, 'dc1', 'dc2', false)
  rig.cluster.kill('h5', false)
  rig.cluster.machine('h5').version = versionWithRange('0.5.0', { least: 3, most: 18 })
  rig.cluster.start('h5')
  rig.run(5_000)
  rig.write(60, 'key', key => key.padEnd(valueBytes, 'text '))
  rig.run(5_000)
  t.same([rig.owed(), rig.heldBy('h5').size], [0, 60])
  t.ok(rig.line.bytes > 60 * valueBytes)
})

t.test('sender: a host of the other side is degraded → it gets no pages, and all writes arrive', async t => {
  const rig = distant(26, 'dc1', 'dc2', false)
  rig.cluster.machine('h5').disk.slowMs = Number.POSITIVE_INFINITY
  rig.client.put('h4', keysNamed(1, 'local')[0]!, 'v')
  rig.run(4_000)
  const receivers = new Set<string>()
  rig.cluster.simulation.watch(({ to, message }) => {
    if (message.kind === 'adopt-page') receivers.add(hostOf(to.address))
  })
  for (let turn = 0; turn < 6; turn++, rig.run(200)) rig.write(3, `${turn}`, key => key)
  rig.run(1_000)
  t.same([[...receivers].sort(), rig.owed()], [['h4', 'h6'], 0])
})

type Rig = ReturnType<typeof distant>

const obstacles: Record<string, (rig: Rig, isOn: boolean) => void> = {
  'two of its three hosts are down': ({ cluster }, isOn) => {
    for (const name of ['h5', 'h6']) {
      if (isOn) cluster.kill(name, false)
      else cluster.start(name)
    }
  },
  'its disks are full': ({ cluster }, isOn) => {
    for (const name of ['h4', 'h5', 'h6']) cluster.machine(name).disk.full = isOn
  }
}

for (const [what, obstruct] of Object.entries(obstacles)) {
  t.test(`sender: the other side stores nothing, as ${what} → only trials cross, and all arrives soon afterwards`, async t => {
    const rig = distant(27, 'dc1', 'dc2', false)
    obstruct(rig, true)
    rig.run(10_000)
    rig.write(200, 'key')
    rig.run(10_000)
    const before = rig.line.bytes
    rig.write(100, 'later')
    rig.run(30_000)
    const share = (rig.line.bytes - before) / (30 * bytesPerSecond)
    t.ok(share < 0.15, `${share} of the line was used`)
    t.equal(rig.owed(), 300)
    obstruct(rig, false)
    t.ok(
      rig.until(() => rig.owed() === 0, 20_000),
      'the values alone take 10 s'
    )
    t.same(crashesOf(rig.cluster), [])
  })
}

t.test('sender: one bucket has no quorum in some partitions → it is skipped there, and holds up no other bucket', async t => {
  const rig = distant(28, 'dc1', 'dc2', false)
  rig.client.setBucket('b', { n: 1 }, 10_000)
  rig.cluster.kill('h5', false)
  rig.run(10_000)
  rig.write(300, 'key')
  rig.run(20_000)
  const [refused, before] = [rig.owed(), rig.line.bytes]
  t.ok(refused > 50 && refused < 150)
  // More than the queues hold, so that scans have to find the rest behind the refused keys.
  const others = Array.from({ length: 400 }, (_, at) => keyOfText('c', `${at}`))
  for (const key of others) rig.client.startPut('h1', key, noise(key))
  rig.run(22_000)
  t.equal(rig.owed(), refused)
  const share = (others.length * valueBytes) / (rig.line.bytes - before)
  t.ok(share > 0.7, `share ${share}`)
})

t.test('sender: the disks of the other side are full → comparisons of trees do not flood the line either', async t => {
  const rig = distant(29, 'dc1', 'dc2')
  obstacles['its disks are full']!(rig, true)
  rig.write(400, 'key')
  rig.run(15_000)
  const before = rig.line.bytes
  rig.run(60_000)
  const share = (rig.line.bytes - before) / (60 * bytesPerSecond)
  t.ok(share < 0.25, `${share} of the line was used`)
})
