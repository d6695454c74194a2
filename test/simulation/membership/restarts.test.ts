// test: slow
import t from 'tap'
import { readingOf } from '../../../api/reading.ts'
import { type CausalContext, decodeContext, entriesOf } from '../../../model/causal-context.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { servingCluster } from '../serving-cluster.ts'

const key = keyOfText('b', 'k')

function restartedCluster(seed: number, isRepairing = false) {
  const { cluster, client } = servingCluster({ seed, hosts: 3, partitions: 4, isRepairing })
  const crash = (name: string): void => {
    cluster.kill(name, true)
    cluster.start(name)
    cluster.clock.run(cluster.clock.now() + 4_000)
  }
  const read = (key: Key) => {
    const got = client.get('h2', key, { level: 'all' })
    if (got?.kind !== 'got') throw new Error(`the read failed: ${JSON.stringify(got)}`)
    const { versions, context } = readingOf(got, 0)
    const seen = context === undefined ? undefined : (decodeContext(context) as CausalContext)
    return { values: versions.map(({ value }) => Buffer.from(value).toString()).sort(), seen }
  }
  const stored = (key: Key) => {
    const reply = client.vnode('h2', key, replyTo => ({ kind: 'read', key, replyTo }))
    return decodeSiblings(reply?.kind === 'record' ? reply.siblings : new Uint8Array())
  }
  return { cluster, client, crash, read, stored }
}

t.test('age: 3 hosts lose power in turn, 48 times → records of all types stop growing, and hold every write', async t => {
  const { cluster, client, crash, read, stored } = restartedCluster(1)
  const [counter, set, consistent] = (['counter', 'set', 'consistent'] as const).map(type => {
    client.setBucket(type, { type })
    return keyOfText(type, 'k')
  }) as [Key, Key, Key]
  const keys = [key, counter, set, consistent]
  const sizes = () => keys.map(stored).map(({ context, versions }) => [entriesOf(context), versions.length])
  let halfway: number[][] = []
  for (let run = 1; run <= 48; run++) {
    const host = `h${1 + (run % 3)}`
    crash(host)
    client.put(host, key, String(run), read(key).seen)
    client.put(host, consistent, String(run))
    client.put(host, counter, `{"increment":1,"id":"a:${run}"}`, undefined, {}, { contentType: mutationType })
    client.put(host, set, `{"add":[${run % 2}],"id":"a:${run}"}`, undefined, {}, { contentType: mutationType })
    cluster.clock.run(cluster.clock.now() + 100)
    if (run === 24) halfway = sizes()
  }
  t.same(sizes(), halfway)
  t.same(
    keys.flatMap(key => read(key).values),
    ['48', '48', '[0,1]', '48']
  )
  t.same(cluster.crashes, [])
})

t.test('I5: a host lacks a write of its own, and crashes often → that epoch rests until the write is repaired', async t => {
  const { cluster, client, crash, read } = restartedCluster(2)
  const machine = cluster.machine('h1')
  const isSettled = () => machine.identity?.kept?.some(({ isSettled }) => isSettled)
  machine.disk.failing = true
  t.equal(client.put('h1', key, 'lost here')?.kind, 'written')
  machine.disk.failing = false
  for (let run = 0; run < 6; run++) {
    crash('h1')
    t.notOk(isSettled())
    client.put('h1', key, String(run))
  }
  t.same(read(key).values, ['0', '1', '2', '3', '4', '5', 'lost here'])
  t.ok(cluster.simulation.runUntil(() => isSettled() === true, 30_000, 500))
})

t.test('age: a context is longer than clients may send → they get a short one, which replaces what they read', async t => {
  const { client, read, stored } = restartedCluster(3)
  const vector = Array.from({ length: 2_000 }, (_, epoch) => [2 ** 45 + epoch, 7]).flat()
  const written = client.put('h1', key, 'one', { vector, cloud: [] }, { level: 'all' })
  t.equal(written?.kind === 'written' && entriesOf(written.context), 1)
  client.put('h2', key, 'two')
  const { seen } = read(key)
  t.equal(entriesOf(seen!), 2)
  client.put('h1', key, 'unseen')
  client.put('h3', key, 'merged', seen)
  t.same(read(key).values, ['merged', 'unseen'])
  t.ok(entriesOf(stored(key).context) > 2_000, 'replicas still know all that was replaced')
})

t.test('I39: a host lacks a write, and always crashes before its exchanges are due → its records still stop growing', async t => {
  const { cluster, client, stored } = restartedCluster(4, true)
  // The host with the highest uid leads no exchange.
  const { name } = cluster.machines.reduce((a, b) => (a.uid > b.uid ? a : b))
  cluster.kill(name, true)
  t.equal(client.put(name === 'h1' ? 'h2' : 'h1', keyOfText('b', 'missed'), 'x')?.kind, 'written')
  const entries = Array.from({ length: 14 }, () => {
    cluster.start(name)
    cluster.clock.advance(2_500)
    client.put(name, key, 'x', undefined, { level: 'all' }, { mode: 'set' })
    const { context } = stored(key)
    cluster.kill(name, true)
    return entriesOf(context)
  })
  t.equal(entries.at(-1), entries[7], entries.join())
})
