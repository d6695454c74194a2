import t from 'tap'
import type { PlanOrder } from '../../../actors/membership/gossip-protocol.ts'
import { membersIn } from '../../../model/ring/datacenter.ts'
import type { Key } from '../../../model/key.ts'
import { owedEnd, owedStart } from '../../../model/repair/owed.ts'
import { type DatacentersRig, datacenters, keysNamed, owedOnDisk } from './datacenters-cluster.ts'
import { crashesOf, rowOf } from '../repair/exchange-cluster.ts'
import { Operator } from '../operator.ts'

const floors = { roundMs: 1_000, pauseMsMax: 5_000 }

/** Number of notes on the disks of a datacenter that say which writes it owes to others. */
function notesIn({ cluster, namesOf }: DatacentersRig, dc: string): number {
  const disks = namesOf(dc).map(name => cluster.machine(name).disk)
  const keys = disks.flatMap(disk => disk.partitions().flatMap(partition => [...(disk.pairs(partition)?.keys() ?? [])]))
  return keys.filter(key => key > owedStart && key < owedEnd).length
}

/** Two datacenters, and an operator who can remove one. */
class RemovalRig {
  readonly datacenters: DatacentersRig
  readonly #operator: Operator

  constructor(seed: number) {
    this.datacenters = datacenters({ seed, floors })
    this.#operator = new Operator(this.datacenters.cluster)
  }

  /** @returns '' if it was done, otherwise why it was refused */
  remove(host: string, dc: string): string {
    return this.#operator.say(host, replyTo => ({ kind: 'remove-datacenter', dc, replyTo }))
  }

  order(host: string, order: PlanOrder): string {
    return this.#operator.say(host, replyTo => ({ kind: 'plan', order, replyTo }))
  }

  /** States of a datacenter's hosts, as saved by `host`. */
  states(host: string, dc: string): string[] {
    return membersIn(this.datacenters.cluster.machine(host).saved!.members, dc).map(({ state }) => state)
  }

  /** A host's state in its own row. */
  own(name: string): string | undefined {
    return rowOf(this.datacenters.cluster.machine(name))?.state
  }

  held(key: Key, dc: string): boolean {
    return this.datacenters.namesOf(dc).some(name => this.datacenters.heldBy(name).has(key))
  }
}

t.test(
  'I12, I13: an unreachable datacenter is removed → nothing is owed to it, tombstones are purged, and its hosts are refused when they return',
  async t => {
    const removal = new RemovalRig(41)
    const { datacenters: rig } = removal
    const [kept, deleted, later, theirs] = [
      keysNamed(10, 'kept'),
      keysNamed(10, 'deleted'),
      keysNamed(10, 'later'),
      keysNamed(5, 'theirs')
    ]
    for (const key of [...kept, ...deleted]) rig.client.put('h1', key, 'old')
    t.ok(rig.until(() => owedOnDisk(rig).length === 0, 30_000))
    t.match(removal.remove('h1', 'dc1'), /h1 is in datacenter dc1 itself/)
    t.match(removal.remove('h1', 'dc9'), /there is no datacenter "dc9": the others are dc2/)
    t.match(removal.remove('h1', 'dc2'), /of datacenter dc2 is up: stop all its hosts first/)
    rig.cut()
    rig.run(20_000)
    for (const key of deleted) t.equal(rig.client.delete('h1', key)?.kind, 'written')
    for (const key of later) t.equal(rig.client.put('h2', key, 'new')?.kind, 'written')
    for (const key of theirs) t.equal(rig.client.put('h4', key, 'theirs')?.kind, 'written')
    t.not(rig.client.put('h1', later[0]!, 'new', undefined, { level: 'each_quorum' })?.kind, 'written')
    rig.run(30_000)
    t.ok(
      deleted.every(key => removal.held(key, 'dc1')),
      'nothing is purged while dc2 is a member'
    )
    t.equal(removal.order('h2', { what: 'stage', change: { kind: 'weight', host: 'h3', weight: 2 } }), '')
    t.match(removal.remove('h1', 'dc2'), /datacenter dc1 has a plan, managed by h2/)
    t.equal(removal.order('h2', { what: 'abort' }), '')
    t.equal(removal.remove('h1', 'dc2'), '')
    t.match(removal.remove('h1', 'dc2'), /there is no datacenter "dc2": there is no other/)
    const owed = () => notesIn(rig, 'dc1')
    t.ok(owed() > 0)
    t.ok(
      rig.until(() => owed() === 0, 120_000),
      'notes of writes owed to it are dropped'
    )
    t.ok(
      rig.until(() => deleted.every(key => !removal.held(key, 'dc1')), 180_000),
      'tombstones are purged without it'
    )
    t.equal(rig.client.put('h1', later[0]!, 'new', undefined, { level: 'each_quorum' })?.kind, 'written')
    rig.reconnect()
    t.ok(
      rig.until(() => rig.namesOf('dc2').every(name => removal.own(name) === 'removed'), 60_000),
      'its hosts know that they were removed'
    )
    rig.run(60_000)
    for (const key of [...deleted, ...theirs]) t.same(rig.client.values('h3', key), [], 'its writes and old values do not return')
    for (const key of kept) t.same(rig.client.values('h2', key, { level: 'all' }), ['old'])
    t.not(rig.client.put('h4', theirs[0]!, 'more')?.kind, 'written', 'it no longer serves requests')
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('a removed datacenter returns with empty disks → it joins as a new one and copies the data', async t => {
  const removal = new RemovalRig(42)
  const { datacenters: rig } = removal
  const keys = keysNamed(20)
  for (const key of keys) rig.client.put('h1', key, key)
  for (const name of rig.namesOf('dc2')) rig.cluster.kill(name, true)
  rig.run(20_000)
  for (const key of keys.slice(10)) rig.client.delete('h2', key)
  t.equal(removal.remove('h3', 'dc2'), '')
  rig.run(60_000)
  for (const name of rig.namesOf('dc2')) rig.cluster.wipe(name)
  for (const name of rig.namesOf('dc2')) rig.cluster.start(name)
  const areIn = () => removal.states('h1', 'dc2').filter(state => state === 'up').length === 3
  t.ok(rig.until(areIn, 90_000))
  for (const key of keys.slice(0, 10)) t.same(rig.client.values('h4', key, { level: 'each_quorum' }), [key])
  for (const key of keys.slice(10)) t.same(rig.client.values('h4', key, { level: 'each_quorum' }), [])
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'two datacenters remove each other while the link is cut → each continues alone, and they stop sending to each other',
  async t => {
    const removal = new RemovalRig(43)
    const { datacenters: rig } = removal
    rig.cut()
    rig.run(20_000)
    t.equal(removal.remove('h1', 'dc2'), '')
    t.equal(removal.remove('h4', 'dc1'), '')
    rig.reconnect()
    rig.run(5_000)
    let between = 0
    const here = new Set(rig.namesOf('dc1'))
    rig.cluster.simulation.watch(({ to, message, isArrival }) => {
      const { gist } = message as { readonly gist?: { readonly from: string } }
      if (isArrival && gist !== undefined && here.has(gist.from) !== here.has(to.address.split('.')[0] ?? '')) between++
    })
    rig.run(20_000)
    t.ok(between < 500, `${between} messages between them in 20 s`)
    for (const host of ['h1', 'h4']) {
      const [key] = keysNamed(1, host)
      t.equal(rig.client.put(host, key!, 'x')?.kind, 'written')
      t.same(rig.client.values(host, key!, { level: 'all' }), ['x'])
    }
    t.same(crashesOf(rig.cluster), [])
  }
)
