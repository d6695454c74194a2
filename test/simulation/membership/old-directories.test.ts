import t, { type Test } from 'tap'
import { entriesOf } from '../../../model/causal-context.ts'
import { keyOfText } from '../../../model/key.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { MachineSnapshot } from '../../../simulation/cluster/simulated-cluster.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const keys = Array.from({ length: 6 }, (_, index) => keyOfText('b', `k${index}`))
const key = keys[0]!
const all = { level: 'all' } as const

/** Three hosts without background repair, so that only the return of a host can fill its gaps. */
class Rig {
  readonly #serving = servingCluster({ seed: 5, hosts: 3, partitions: 4, threads: 1 })
  readonly cluster = this.#serving.cluster
  readonly client: SimulatedClient = this.#serving.client
  readonly #firstUids = this.cluster.machines.map(({ uid }) => uid)

  /** Hosts that have taken a new identity. */
  get renewed(): string[] {
    return this.cluster.machines.filter(({ uid }, index) => uid !== this.#firstUids[index]).map(({ name }) => name)
  }

  run(ms: number): void {
    this.cluster.simulation.run(this.cluster.clock.now() + ms)
  }

  /** Waits until every host knows three members, all up, and all three answer. */
  settle(t: Test): void {
    const isWhole = (): boolean =>
      this.cluster.machines.every(({ name, saved }) => {
        const members = saved?.members.filter(({ state }) => !isGone(state)) ?? []
        if (members.length !== 3 || members.some(({ standing }) => standing !== 'up')) return false
        return this.client.get(name, keyOfText('b', 'none'), all)?.kind === 'got'
      })
    this.run(4_000)
    t.ok(this.cluster.simulation.runUntil(isWhole, 60_000, 500), 'the cluster is whole')
    t.same(this.cluster.crashes, [])
  }

  copyStopped(host: string): MachineSnapshot {
    this.cluster.stop(host)
    const copy = this.cluster.backUp(host)
    this.cluster.start(host)
    this.run(3_000)
    return copy
  }

  putBack(copies: Readonly<Record<string, MachineSnapshot>>): void {
    for (const [host, copy] of Object.entries(copies)) {
      this.cluster.kill(host, true)
      this.cluster.restore(host, copy)
    }
    for (const host of Object.keys(copies)) this.cluster.start(host)
  }

  write(t: Test, host: string, value: string): void {
    t.ok(
      keys.every(each => this.client.put(host, each, value)?.kind === 'written'),
      `${value} is acknowledged`
    )
  }

  expect(t: Test, values: readonly string[]): void {
    for (const each of keys) t.same(this.client.values('h1', each, all), values)
  }
}

for (const isStopped of [true, false]) {
  t.test(`I5: the copy of a ${isStopped ? 'stopped' : 'running'} host is put back twice → no write is lost`, async t => {
    const rig = new Rig()
    const h2 = isStopped ? rig.copyStopped('h2') : rig.cluster.backUp('h2')
    rig.write(t, 'h2', 'a')
    rig.run(6_000)
    for (const value of ['b', 'c']) {
      const { uid } = rig.cluster.machine('h2')
      rig.putBack({ h2 })
      rig.settle(t)
      t.ok(rig.cluster.machine('h2').uid > uid, 'the host has a new identity')
      rig.write(t, 'h2', value)
    }
    rig.expect(t, ['a', 'b', 'c'])
  })
}

t.test('old directory: writes reached only it and one other host → no read of a quorum misses them', async t => {
  const rig = new Rig()
  const { cluster, client } = rig
  cluster.kill('h3', false)
  rig.write(t, 'h2', 'before the copy')
  const h2 = rig.copyStopped('h2')
  rig.run(3_000)
  rig.write(t, 'h2', 'after the copy')
  rig.putBack({ h2 })
  cluster.start('h3')
  const seen = new Set<number>()
  for (const untilMs = cluster.clock.now() + 8_000; cluster.clock.now() < untilMs; rig.run(20))
    for (const each of keys) seen.add(client.values('h2', each, { level: 'quorum' })?.length ?? 2)
  t.same([...seen], [2])
  rig.settle(t)
  t.same(rig.renewed, ['h2'])
})

t.test('I5: an old directory starts while the others are away → it serves, and its writes replace none of theirs', async t => {
  const rig = new Rig()
  const h2 = rig.copyStopped('h2')
  rig.write(t, 'h2', 'a')
  for (const host of ['h1', 'h3']) rig.cluster.kill(host, false)
  rig.putBack({ h2 })
  rig.run(5_000)
  for (const each of keys) t.equal(rig.client.put('h2', each, 'b', undefined, { level: 'one' })?.kind, 'written')
  for (const host of ['h1', 'h3']) rig.cluster.start(host)
  rig.settle(t)
  t.same(rig.renewed, ['h2'])
  rig.expect(t, ['a', 'b'])
})

t.test('old directories: all hosts are put back to copies made one after the other → they form their cluster again', async t => {
  const rig = new Rig()
  rig.write(t, 'h1', 'a')
  const copies = { h1: rig.copyStopped('h1'), h2: rig.copyStopped('h2'), h3: rig.copyStopped('h3') }
  rig.write(t, 'h1', 'in no copy')
  rig.putBack(copies)
  rig.settle(t)
  t.same(rig.renewed, ['h1', 'h2'], 'the last copy knows later runs of both')
  rig.write(t, 'h1', 'b')
  rig.expect(t, ['a', 'b'])
})

t.test('restarts: crashes of hosts and threads, alone and together → no host takes a new identity', async t => {
  const rig = new Rig()
  const { cluster } = rig
  for (let round = 0; round < 12; round++) {
    const hosts = round % 3 === 0 ? ['h1', 'h2', 'h3'] : ['h2']
    for (const host of hosts) cluster.kill(host, true)
    for (const host of hosts) cluster.start(host)
    rig.run(2 ** round)
    cluster.restartThread('h2', 'system')
  }
  rig.settle(t)
  t.same(rig.renewed, [])
})

t.test('restarts: hosts stop cleanly 12 times, in turn or all at once → a context does not grow', async t => {
  const rig = new Rig()
  const { cluster, client } = rig
  const hosts = ['h1', 'h2', 'h3']
  const contextNow = () => {
    const reply = client.get('h1', key, all)
    return reply?.kind === 'got' && reply.siblings.length > 0 ? decodeSiblings(reply.siblings).context : undefined
  }
  for (let round = 0; round < 12; round++) {
    for (const host of round % 4 === 3 ? hosts : [hosts[round % 4]!]) cluster.stop(host)
    for (const host of hosts) {
      cluster.start(host)
      rig.run(round % 4 === 3 ? 4_000 : 1_000)
    }
    for (const host of hosts) t.equal(client.put(host, key, `${round}`, contextNow(), all)?.kind, 'written')
  }
  t.equal(entriesOf(contextNow()!), hosts.length)
  t.same(client.values('h1', key, all), ['11'])
})
