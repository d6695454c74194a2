// test: quick
import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { crashesOf } from './exchange-cluster.ts'
import { HintsCluster } from './hints-cluster.ts'

const key = keyOfText('b', 'k')

t.test(
  'I13, I14: 5 hosts, N=3 W=3, one owner down → a write succeeds as sloppy, and its hint is delivered without requests',
  async t => {
    const world = new HintsCluster(key, { seed: 1 })
    const { cluster, client, owners } = world
    world.away(owners[1]!)
    const written = client.put(owners[0]!, key, 'v1', undefined, { replicas: 3, receipt: true })
    fits(t, written, { kind: 'written', strength: 'sloppy', answered: 3 })
    fits(t, written, { receipt: { acks: [{ role: 'primary' }, { role: 'primary' }, { role: 'fallback' }] } })
    t.equal(world.hintsOnDisks, 1)
    t.ok(world.isBalanced)
    const strict = client.put(owners[0]!, key, 'v2', undefined, { replicas: 3, sloppy: false })
    fits(t, strict, { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 3, answered: 0, outcome: 'refused' } })
    world.back(owners[1]!)
    t.ok(world.drained(), 'the hint is delivered')
    t.same(world.onDisk(owners[1]!), ['v1'])
    t.ok(world.isBalanced, 'created = delivered + superseded + pending')
    t.same(crashesOf(cluster), [])
  }
)

t.test('I10, I14: 5 hosts, N=3, two owners down → quorum requests succeed as sloppy, strict ones are refused', async t => {
  const world = new HintsCluster(key, { seed: 2 })
  const { cluster, client, owners } = world
  world.away(...owners.slice(1))
  fits(t, client.put(owners[0]!, key, 'v1'), { kind: 'written', strength: 'sloppy' })
  fits(t, client.get(owners[0]!, key), { kind: 'got', strength: 'sloppy' })
  t.same(client.values(owners[0]!, key), ['v1'])
  fits(t, client.get(owners[0]!, key, { sloppy: false }), { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2 } })
  fits(t, client.get(owners[0]!, key, { primaries: 2 }), { kind: 'refused' })
  fits(t, client.put(owners[0]!, key, 'v2', undefined, { primaries: 2 }), { kind: 'refused', fault: { outcome: 'refused' } })
  world.back(...owners.slice(1))
  t.ok(world.drained())
  for (const owner of owners) t.same(world.onDisk(owner), ['v1'], owner)
  t.ok(world.isBalanced)
  t.same(crashesOf(cluster), [])
})

t.test('I5, I13: 5 hosts, N=3, all owners of a key down → the other hosts serve puts and gets, and nothing is lost', async t => {
  const world = new HintsCluster(key, { seed: 3 })
  const { cluster, client, owners, others } = world
  fits(t, client.put(owners[0]!, key, 'before'), { kind: 'written' })
  cluster.clock.run(cluster.clock.now() + 1_000)
  world.away(...owners)
  fits(t, client.put(others[0]!, key, 'blind'), { kind: 'written', strength: 'sloppy' })
  fits(t, client.put(others[1]!, key, 'other'), { kind: 'written', strength: 'sloppy' })
  t.same(client.values(others[1]!, key), ['blind', 'other'])
  const read = client.get(others[0]!, key)
  const seen = read?.kind === 'got' ? decodeSiblings(read.siblings).context : undefined
  fits(t, client.put(others[1]!, key, 'merged', seen), { kind: 'written', strength: 'sloppy' })
  t.same(client.values(others[0]!, key), ['merged'])
  fits(t, client.put(others[0]!, key, 'strict', undefined, { sloppy: false }), {
    kind: 'refused',
    fault: { code: 'quorum_unavailable', needed: 2, answered: 0, outcome: 'refused' }
  })
  world.back(...owners)
  t.ok(world.drained())
  for (const owner of owners.slice(0, 2)) t.same(world.onDisk(owner), ['before', 'merged'], owner)
  t.same(client.values(owners[0]!, key, { level: 'all' }), ['before', 'merged'])
  t.ok(world.isBalanced)
  t.same(crashesOf(cluster), [])
})

t.test('I14: the host that keeps a hint restarts → the hint is delivered without requests', async t => {
  const world = new HintsCluster(key, { seed: 4 })
  const { cluster, client, owners, others } = world
  world.away(owners[2]!)
  fits(t, client.put(owners[0]!, key, 'v', undefined, { replicas: 3 }), { kind: 'written', strength: 'sloppy' })
  world.away(...others)
  t.equal(world.hintsOnDisks, 1)
  world.back(...others, owners[2]!)
  t.ok(world.drained())
  t.same(world.onDisk(owners[2]!), ['v'])
  t.ok(world.isBalanced)
  t.same(crashesOf(cluster), [])
})

t.test('hints: two of three owners have just lost power → no write times out', async t => {
  const world = new HintsCluster(key, { seed: 5 })
  const { cluster, client, owners } = world
  cluster.kill(owners[1]!, true)
  cluster.kill(owners[2]!, true)
  for (let index = 0; index < 20; index++) {
    fits(t, client.put(owners[0]!, key, `v${index}`, undefined, { replicas: 3 }), { kind: 'written', strength: 'sloppy' })
  }
  t.same(crashesOf(cluster), [])
})
