// test: slow
import t from 'tap'
import { keyOfText, type Key } from '../../../model/key.ts'
import { resizingBuckets } from '../../../simulation/checks/replica-check.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { contentsOf, crashesOf, place, recordOf, sumOf } from '../repair/exchange-cluster.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const quick = { partitions: 8, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 5_000 } }
const keys = Array.from({ length: 24 }, (_, index) => keyOfText('resized', `k${index}`))
const strict = { sloppy: false }

/** The numbers of copies that the keys have, without duplicates. */
function copiesOf({ machines }: SimulatedCluster, some: readonly Key[] = keys): number[] {
  const contents = machines.map(contentsOf)
  return [...new Set(some.map(key => contents.filter(held => held.has(key)).length))]
}

/** Keys for which a strict read at some host does not return this value alone. */
function missing(client: SimulatedClient, hosts: readonly string[], value: string, some: readonly Key[] = keys): Key[] {
  return some.filter((key, at) => client.values(hosts[at % hosts.length]!, key, strict)?.join() !== value)
}

function settles(cluster: SimulatedCluster, copies: number, some: readonly Key[] = keys): boolean {
  const isSettled = () => resizingBuckets(cluster).length === 0 && copiesOf(cluster, some).join() === String(copies)
  return cluster.simulation.runUntil(isSettled, 240_000, 200)
}

t.test('I10: n goes from 1 to 3, 5, 2 and 1 → reads find every key at each step, and only its owners keep it', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 5, ...quick })
  const hosts = cluster.machines.map(({ name }) => name)
  client.setBucket('resized', { n: 1 })
  for (const key of keys) client.put('h1', key, 'x')
  t.same(copiesOf(cluster), [1])
  for (const n of [3, 5, 2, 1]) {
    client.setBucket('resized', { n }, 0)
    t.same(missing(client, hosts, 'x'), [], `while n becomes ${n}`)
    t.ok(settles(cluster, n), `${n} copies`)
    t.same(missing(client, hosts, 'x'), [], `once n is ${n}`)
  }
  t.same(crashesOf(cluster), [])
})

t.test('I10: n is lowered at a host that has just restarted → the former owners are still asked', async t => {
  const { cluster, client } = servingCluster({ seed: 7, hosts: 3, ...quick })
  cluster.kill('h1', false)
  for (const key of keys) t.equal(client.put('h2', key, 'x', undefined, strict)?.kind, 'written')
  // A host that starts waits for a verdict of each other host.
  cluster.kill('h2', false)
  cluster.start('h1')
  fits(t, client.setBucket('resized', { n: 1 }, 0), { kind: 'bucket-set' })
  cluster.clock.advance(15_000)
  t.same(resizingBuckets(cluster), ['resized'])
  cluster.start('h2')
  t.ok(settles(cluster, 1))
  t.same(missing(client, ['h1', 'h2', 'h3'], 'x'), [])
})

t.test('I10: n is set at a host that has not been let in yet → refused, since it knows no former n', async t => {
  const { cluster, client } = servingCluster({ seed: 8, hosts: 1, ...quick })
  cluster.kill('h1', true)
  const { name } = cluster.add()
  cluster.start(name)
  for (const n of [1, 3])
    fits(t, client.setBucket('resized', { n }, 0, name), { kind: 'refused', fault: { code: 'unavailable' } })
})

t.test('I10: n is raised while a host is down → the former owners are asked until it is back, and writes go on', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, ...quick })
  client.setBucket('resized', { n: 1 })
  for (const key of keys) client.put('h1', key, 'x')
  const away = keys.filter(key => contentsOf(cluster.machine('h3')).has(key))
  const here = keys.filter(key => !away.includes(key))
  cluster.kill('h3', false)
  client.setBucket('resized', { n: 3 })
  cluster.clock.advance(60_000)
  t.same(resizingBuckets(cluster), ['resized'])
  t.same(missing(client, ['h1', 'h2'], 'x', here), [])
  fits(t, client.get('h1', away[0]!, strict), { kind: 'refused', fault: { detail: /while the bucket's n changes/ } })
  fits(t, client.get('h1', away[0]!), { kind: 'got', strength: 'sloppy' })
  fits(t, client.put('h2', away[0]!, 'y'), { kind: 'written', strength: 'sloppy' })
  cluster.start('h3')
  t.ok(settles(cluster, 3))
  cluster.kill('h3', false)
  t.same(missing(client, ['h1', 'h2'], 'x', away.slice(1)), [])
  t.same(client.values('h1', away[0]!, strict), ['x', 'y'])
})

t.test('I5: the first owner has missed writes, and n is lowered to 1 → it has them before the others drop theirs', async t => {
  const { cluster, client } = servingCluster({ seed: 3, hosts: 3, ...quick })
  cluster.kill('h3', false)
  for (const key of keys) client.put('h1', key, 'x')
  client.setBucket('resized', { n: 1 })
  cluster.start('h3')
  t.ok(cluster.simulation.runUntil(() => client.get('h3', keys[0]!, { level: 'all' })?.kind === 'got', 30_000, 100))
  t.same(missing(client, ['h1', 'h2', 'h3'], 'x'), [])
  t.ok(settles(cluster, 1))
  t.same(missing(client, ['h1', 'h2', 'h3'], 'x'), [])
})

t.test(
  'I12: keys are deleted and purged at n = 3 and at n = 1, then n is raised → they stay gone, and the rest stays',
  async t => {
    const { cluster, client } = servingCluster({ seed: 4, hosts: 3, ...quick })
    const hosts = ['h1', 'h2', 'h3']
    const [early, late, kept] = [keys.slice(0, 8), keys.slice(8, 16), keys.slice(16)]
    const others = keys.map((_, index) => keyOfText('other', `k${index}`))
    for (const key of keys) client.put('h1', key, 'x')
    // These deletes leave a floor in each partition, which covers the versions that stay.
    for (const key of [...others, ...early]) {
      client.put('h1', key, 'x')
      client.delete('h1', key)
    }
    t.ok(settles(cluster, 0, [...others, ...early]))
    client.setBucket('resized', { n: 1 })
    for (const key of late) client.delete('h1', key)
    t.ok(settles(cluster, 0, late))
    t.ok(settles(cluster, 1, kept))
    client.setBucket('resized', { n: 3 })
    t.ok(settles(cluster, 3, kept))
    cluster.clock.advance(60_000)
    t.same(missing(client, hosts, 'x', kept), [])
    t.same(missing(client, hosts, '', [...early, ...late]), [])
    t.same(copiesOf(cluster, [...early, ...late]), [0])
  }
)

t.test(
  'I12: an earlier release left n = 1 in a consistent bucket → deletes are purged only once all voters have them',
  async t => {
    const { cluster, client } = servingCluster({ seed: 5, hosts: 3, ...quick })
    const hosts = ['h1', 'h2', 'h3']
    client.setBucket('resized', { type: 'consistent', n: 1 })
    for (const key of keys) client.put('h1', key, 'x')
    cluster.clock.advance(1_000)
    cluster.kill('h3', false)
    cluster.clock.advance(15_000)
    t.ok(keys.every(key => client.delete('h1', key)?.kind === 'written'))
    cluster.start('h3')
    t.ok(settles(cluster, 0))
    t.ok(sumOf(cluster, 'tombstones_purged_total') >= 3 * keys.length)
    t.same(missing(client, hosts, ''), [])
  }
)

t.test('I12: a surplus copy turns up after the clearing → the purge waits for it, and has it cleared at once', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 3, ...quick })
  const key = keys[0]!
  client.setBucket('resized', { n: 1 }, 90_000)
  client.put('h1', key, 'x')
  const other = cluster.machines.find(machine => !contentsOf(machine).has(key))!
  place(other, key, recordOf(7, 1), quick.partitions)
  client.delete('h1', key)
  t.ok(cluster.simulation.runUntil(() => !contentsOf(other).has(key), 20_000, 200))
  t.equal(client.values('h1', key)?.length, 1, 'the owner has got its value, which the delete had not seen')
})
