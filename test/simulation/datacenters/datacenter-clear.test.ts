import { createHash } from 'node:crypto'
import t from 'tap'
import { ExpediteWindow } from '../../../actors/repair/erasure/expedite-window.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { owedKeyOf, owedTagOf } from '../../../model/repair/owed.ts'
import { clearing, type Script, scripted } from '../../../simulation/clients/clear-crew.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { fits } from '../../patterns.ts'
import { type DatacentersRig, datacenters, keysNamed, owedOnDisk, partitions } from './datacenters-cluster.ts'

let scripts = 0

/** @returns a list that gets the outcome */
function startClear({ cluster }: DatacentersRig): (number | string)[] {
  const outcomes: (number | string)[] = []
  const script = function* (): Script {
    outcomes.push(yield* clearing(keyOfText('b', ''), false, () => 'h1'))
  }
  cluster.simulation.host(`script${++scripts}`).thread('client', { tree: treeOf(scripted, script) })
  return outcomes
}

function clear(rig: DatacentersRig): number | string | undefined {
  const outcomes = startClear(rig)
  rig.until(() => outcomes.length > 0, 120_000)
  return outcomes[0]
}

/** Holds back the messages of these kinds. @returns functions that deliver them, in order */
function hold({ cluster }: DatacentersRig, ...kinds: string[]): (() => void)[] {
  const held: (() => void)[] = []
  cluster.network.intercept((_from, { message }, deliver) => {
    if (kinds.includes(message.kind)) held.push(deliver)
    return kinds.includes(message.kind)
  })
  return held
}

/** Two datacenters of one host each, 40 ms apart. */
function distant(seed: number): DatacentersRig {
  const rig = datacenters({ seed, hosts: 1, threads: 1, isRepairing: false })
  const weather = { delayMinMs: 20, delayMaxMs: 20 }
  rig.cluster.network.setLinkWeather('h1', 'h2', weather)
  rig.cluster.network.setLinkWeather('h2', 'h1', weather)
  return rig
}

function fill(rig: DatacentersRig, keys: readonly Key[]): void {
  for (const [at, key] of keys.entries()) {
    rig.client.startPut('h1', key, 'old')
    if (at % 100 === 0) rig.run(20)
  }
  rig.run(200)
}

function noise(bytes: number, seed: string): Buffer {
  return createHash('shake256', { outputLength: bytes }).update(seed).digest()
}

/** More than one step of a clear finds, so that its scan continues later. */
const manyKeys = 5_000
const all = { level: 'all' } as const

for (const [writer, reader] of [
  ['h2', 'h5'],
  ['h5', 'h2']
] as const)
  for (const isDeleted of [false, true])
    t.test(
      `I34: ${writer} writes${isDeleted ? ' and deletes' : ''} keys, whose pages arrive after a clear → none returns`,
      async t => {
        const rig = datacenters({ seed: 1, isRepairing: false })
        const keys = keysNamed(40)
        const held = hold(rig, 'adopt-page')
        for (const key of keys) rig.client.startPut(writer, key, 'old')
        rig.run(200)
        const withValues = held.splice(0)
        t.ok(withValues.length > 0)
        if (isDeleted) for (const key of keys) fits(t, rig.client.delete(writer, key), { kind: 'written' })
        t.type(clear(rig), 'number')
        for (const deliver of withValues) deliver()
        rig.run(200)
        t.same(
          keys.flatMap(key => rig.client.values(reader, key, all)),
          []
        )
        t.same(rig.cluster.crashes, [])
      }
    )

t.test('I34: the deletes of a clear do not reach the other datacenter → it fails, and succeeds once they do', async t => {
  const rig = datacenters({ seed: 2, isRepairing: false })
  hold(rig, 'adopt-page', 'adopt')
  for (const key of keysNamed(3)) rig.client.put('h1', key, 'old')
  t.match(String(clear(rig)), 'datacenter dc2 has not confirmed the deletes')
  hold(rig, 'adopt-page')
  t.type(clear(rig), 'number')
  rig.run(200)
  t.same(owedOnDisk(rig), [])
})

for (const [what, ttl] of [
  ['new keys', undefined],
  ['new keys that soon expire', 1]
] as const)
  t.test(`clear: other keys are owed, and ${what} keep coming → it sends neither ahead, and ends`, async t => {
    const rig = distant(3)
    hold(rig, 'adopt-page')
    const other = keyOfText('other', 'k')
    fill(rig, [other, ...keysNamed(manyKeys)])
    const outcomes = startClear(rig)
    const later: Key[] = []
    for (let turn = 1_000; outcomes.length === 0 && turn < 1_600; turn++, rig.run(50))
      for (const key of keysNamed(20, `later-${turn}`)) {
        later.push(key)
        rig.client.startPut('h1', key, 'new', ttl)
      }
    t.type(outcomes[0], 'number')
    const owed = owedOnDisk(rig)
    // Those that were written during the deletes may have been sent.
    t.ok(later.slice(later.length / 2).every(key => owed.includes(key)))
    t.ok(owed.includes(other))
    t.same(
      owed.filter(key => key.startsWith(keyOfText('b', 'key'))),
      []
    )
  })

t.test('I34: old values are confirmed while a clear sends its deletes → it still sends the deletes of those keys', async t => {
  const rig = distant(4)
  const held = hold(rig, 'adopt-page')
  fill(rig, keysNamed(manyKeys))
  rig.run(6_000)
  const withValues = held.splice(0)
  const outcomes = startClear(rig)
  rig.run(2_000)
  for (const deliver of withValues) deliver()
  t.ok(rig.until(() => outcomes.length > 0, 120_000))
  rig.run(200)
  t.same([outcomes, owedOnDisk(rig)], [[manyKeys], []])
})

t.test('clear: one of two owners in the other datacenter is down → it succeeds, and the other has the deletes', async t => {
  const rig = datacenters({ seed: 5, hosts: 2, isRepairing: false })
  const keys = keysNamed(10)
  const held = hold(rig, 'adopt-page')
  fill(rig, keys)
  const withValues = held.splice(0)
  rig.cluster.kill('h4', false)
  rig.run(15_000)
  t.equal(clear(rig), keys.length)
  for (const deliver of withValues) deliver()
  rig.run(200)
  t.same(
    keys.flatMap(key => rig.client.values('h3', key, { level: 'one' })),
    []
  )
})

t.test('I34: a host of this datacenter is down, and the other one refuses the deletes → the clear fails', async t => {
  const rig = datacenters({ seed: 6, threads: 1, isRepairing: false })
  rig.cluster.kill('h3', false)
  rig.run(15_000)
  hold(rig, 'adopt-page')
  fill(rig, keysNamed(3))
  for (const host of rig.namesOf('dc2')) rig.cluster.machine(host).disk.isBusy = true
  t.match(String(clear(rig)), 'datacenter dc2 has not confirmed the deletes')
})

t.test('I34: a clock is set back between the writes and a clear → it still sends the deletes', async t => {
  const rig = distant(7)
  hold(rig, 'adopt-page')
  rig.cluster.host('h1').skew(2_000)
  fill(rig, keysNamed(30))
  rig.cluster.host('h1').skew(0)
  t.equal(clear(rig), 30)
  rig.run(200)
  t.same(owedOnDisk(rig), [])
})

for (const damaged of [['tombstone'], ['note'], ['tombstone', 'note']] as const)
  t.test(
    `I34: an owed delete has a damaged ${damaged.join(' and ')} → a clear still gets the delete to the other datacenter`,
    async t => {
      const rig = datacenters({ seed: 8, threads: 1 })
      const key = keyOfText('b', 'k')
      const held = hold(rig, 'adopt-page')
      fill(rig, [key])
      const withValue = held.splice(0)
      rig.client.delete('h1', key)
      rig.run(200)
      const stored = { tombstone: key, note: owedKeyOf(owedTagOf('dc2'), key) }
      for (const what of damaged) rig.cluster.machine('h1').disk.corrupt(partitionOf(positionOf(key), partitions), stored[what])
      t.equal(clear(rig), 0)
      for (const deliver of withValue) deliver()
      rig.run(200)
      t.same([rig.client.values('h5', key, all), rig.cluster.crashes], [[], []])
    }
  )

t.test('clear: keys get large values again and again, and the link is full → it does not wait for them', async t => {
  const rig = distant(6)
  rig.cluster.network.narrow(['h1'], ['h2'], 64_000)
  const keys = keysNamed(100)
  const write = (): void => keys.forEach(key => rig.client.startPut('h1', key, noise(8_000, key)))
  write()
  const outcomes = startClear(rig)
  for (let turn = 0; turn < 40 && outcomes.length === 0; turn++, rig.run(100)) write()
  t.type(outcomes[0], 'number')
})

t.test('clear: new values keep coming and expire, and the disk of the other datacenter is full → it succeeds', async t => {
  const rig = datacenters({ seed: 1, hosts: 1, threads: 1, diskHighWater: 0.9 })
  rig.run(2_000)
  const weather = { delayMinMs: 40, delayMaxMs: 40 }
  rig.cluster.network.setLinkWeather('h1', 'h2', weather)
  rig.cluster.network.setLinkWeather('h2', 'h1', weather)
  rig.cluster.resize('h2', 1e9)
  rig.run(3_000)
  rig.cluster.machine('h2').disk.otherBytes = 0.98e9
  rig.run(20_000)
  let written = 0
  const write = (): void => {
    rig.client.startPut('h1', keyOfText('b', noise(8, `k${written}`).toString('hex')), noise(100, `v${written++}`), 1)
    rig.run(10)
  }
  for (let left = 1_500; left > 0; left--) write()
  rig.run(50)
  for (let clears = 0; clears < 4; clears++) {
    const outcomes = startClear(rig)
    for (let left = 6_000; left > 0 && outcomes.length === 0; left--) write()
    t.type(outcomes[0], 'number')
  }
})

t.test('the window of a clear: confirmations are quick, then queue, then fail → it grows to its limit, and halves', async t => {
  const window = new ExpediteWindow()
  const keysAfter = (count: number, tookMs: number): number => {
    for (let left = count; left > 0; left--) window.answered(tookMs)
    return window.keys
  }
  t.same([keysAfter(0, 0), keysAfter(40, 600), keysAfter(1, 1_500), keysAfter(9, Number.POSITIVE_INFINITY)], [1, 16, 8, 1])
})
