import t from 'tap'
import type { PutRequest, QuorumOptions, StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { keepTtl } from '../../../actors/coordinator/option-table.ts'
import { emptyContext } from '../../../model/causal-context.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { contextOfBytes, decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { type SetEvent, setFaults } from '../../../simulation/clients/set-crew.ts'
import { fits } from '../../patterns.ts'
import { sumOf } from '../repair/exchange-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const all = { level: 'all' } as const
const buckets = {
  plain: [{}, '1', '2'],
  latest: [{ resolver: 'last-write-wins' }, '1', '2'],
  locks: [{ type: 'consistent' }, '1', '2'],
  counts: [{ type: 'counter' }, '1', '2'],
  sets: [{ type: 'set' }, '[1]', '[2]'],
  maps: [{ type: 'map' }, '{"a":1}', '{"b":2}']
} as const

function rig(options: Omit<Parameters<typeof servingCluster>[0], 'partitions'>) {
  const { cluster, client } = servingCluster({ partitions: 8, ...options })
  const shown = (key: Key, asked: QuorumOptions) => {
    const reply = client.get('h1', key, asked)
    if (reply?.kind !== 'got') throw new Error(`the read failed: ${JSON.stringify(reply)}`)
    return shownVersions(decodeSiblingsOrEmpty(reply.siblings), cluster.clock.wallMs())
  }
  const write = (host: string, key: Key, value: string, terms: Partial<PutRequest>) =>
    client.put(host, key, value, terms.context, terms.options, terms)
  return {
    cluster,
    client,
    write,
    wait: (ms: number) => cluster.clock.run(cluster.clock.now() + ms),
    set: (host: string, key: Key, value: string, ttlSeconds = 0) => write(host, key, value, { mode: 'set', ttlSeconds }),
    touch: (host: string, key: Key, ttlSeconds: number, options: QuorumOptions = {}) =>
      existed(write(host, key, '', { mode: 'touch', ttlSeconds, options })),
    values: (key: Key, asked: QuorumOptions = all) => shown(key, asked).map(({ value }) => Buffer.from(value).toString()),
    expiries: (key: Key) => shown(key, all).map(({ expiresMs }) => expiresMs),
    /** Runs requests that reach only the replica of `host`. */
    alone(host: string, requests: () => void): void {
      const others = cluster.machines.map(({ name }) => name).filter(name => name !== host)
      cluster.network.partition([[host], others])
      requests()
      cluster.network.heal()
      cluster.clock.run(cluster.clock.now() + 20_000)
    }
  }
}

function existed(reply: StoreReply | undefined): boolean {
  if (reply?.kind !== 'written') throw new Error(`the touch failed: ${JSON.stringify(reply)}`)
  return reply.digest !== undefined
}

t.test('set: in turn at each host → one value, without a read; also with a host down, or back with old data', async t => {
  for (const hosts of [3, 5]) {
    const { cluster, set, values, wait } = rig({ seed: hosts, hosts })
    const names = cluster.machines.map(({ name }) => name)
    const keys = Array.from({ length: 6 }, (_, index) => keyOfText('b', `k${index}`))
    const round = (at: readonly string[], label: string): void => {
      const seen = keys.flatMap(key => at.map(host => [set(host, key, label + host)?.kind, ...values(key, {})]))
      t.same(
        seen,
        keys.flatMap(() => at.map(host => ['written', label + host])),
        `${hosts} hosts, ${label}`
      )
    }
    round(names, 'all up')
    t.equal(sumOf(cluster, 'sets_repeated_total'), 0)
    cluster.kill('h3', false)
    wait(15_000)
    round(
      names.filter(name => name !== 'h3'),
      'one down'
    )
    cluster.start('h3')
    wait(15_000)
    round(['h3', 'h2'], 'one back')
    t.ok(sumOf(cluster, 'sets_repeated_total') > 0)
    t.same(cluster.crashes, [])
  }
})

t.test('set: a key with 64 siblings, w=1, or a bucket with writes=replace → one value', async t => {
  const { client, write, set, values } = rig({ seed: 1, hosts: 3 })
  const key = keyOfText('b', 'full')
  for (let count = 0; count < limits.siblingsMax; count++) client.put(`h${1 + (count % 3)}`, key, `v${count}`, undefined, all)
  fits(t, client.put('h1', key, 'more'), { fault: { code: 'too_many_siblings' } })
  set('h2', key, 'healed')
  t.same(values(key), ['healed'])
  write('h3', key, 'fast', { mode: 'set', options: { replicas: 1 } })
  t.same(values(key), ['fast'])
  fits(t, write('h1', key, 'x', { mode: 'set', context: emptyContext }), { fault: { code: 'bad_request' } })

  client.setBucket('r', { writes: 'replace' })
  const replaced = keyOfText('r', 'k')
  for (const host of ['h1', 'h2', 'h3']) client.put(host, replaced, host)
  t.same(values(replaced), ['h3'])
  client.put('h1', replaced, 'unaware', emptyContext)
  t.same(values(replaced).sort(), ['h3', 'unaware'], 'a put with a context replaces only what that has seen')
})

t.test('expiry: every kind of bucket → fractions, keep and touch; a key without a value stays so', async t => {
  const { cluster, client, write, set, touch, values, expiries, wait } = rig({ seed: 2, hosts: 3 })
  for (const [bucket, [properties, first, second]] of Object.entries(buckets)) {
    client.setBucket(bucket, { ...properties, ttl: 1_000 })
    const key = keyOfText(bucket, 'k')
    t.equal(touch('h1', key, 60), false, bucket)
    set('h1', key, first, 0.25)
    const before = expiries(key)
    set('h2', key, second, keepTtl)
    t.same([values(key), expiries(key)], [[second], before])
    t.equal(touch('h3', key, 60), true)
    wait(1_000)
    t.same(values(key), [second])
    t.equal(touch('h1', key, limits.ttlSecondsMax), true)
    set('h3', key, first, keepTtl)
    t.same(expiries(key), [0])
    t.equal(touch('h2', key, 0.25), true)
    wait(300)
    t.same([touch('h1', key, 60), values(key)], [false, []], 'expired')
    set('h1', key, second, keepTtl)
    t.equal(Math.round((expiries(key)[0]! - cluster.clock.wallMs()) / 1_000), 1_000, 'with nothing to keep, the bucket decides')
    client.delete('h2', key)
    t.same([touch('h3', key, 60), values(key)], [false, []], 'deleted')
  }
  const counter = keyOfText('counts', 'window')
  const increment = (host: string, ttlSeconds: number) =>
    write(host, counter, '{"increment":1}', { contentType: mutationType, ttlSeconds })
  increment('h1', 5)
  const window = expiries(counter)
  for (const host of ['h2', 'h3', 'h1']) increment(host, keepTtl)
  t.same([values(counter), expiries(counter)], [['4'], window])
  const last = increment('h2', 0.001)
  t.equal(last?.kind === 'written' && Buffer.from(last.value!).toString(), '5', 'the value expires before the reply')
  t.same(cluster.crashes, [])
})

t.test('touch: concurrent with a set or a delete that it cannot see → the write stands alone', async t => {
  const { client, set, touch, values, alone } = rig({ seed: 3, hosts: 3 })
  const kinds = Object.entries(buckets).filter(([bucket]) => bucket !== 'locks')
  for (const [bucket, [properties, first]] of kinds) {
    client.setBucket(bucket, properties)
    for (const name of ['saved', 'deleted']) client.put('h1', keyOfText(bucket, name), first, undefined, all)
  }
  alone('h3', () => {
    for (const [bucket, [, , second]] of kinds) {
      set('h1', keyOfText(bucket, 'saved'), second)
      client.delete('h2', keyOfText(bucket, 'deleted'))
      for (const name of ['saved', 'deleted']) t.equal(touch('h3', keyOfText(bucket, name), 600, { level: 'one' }), true)
    }
  })
  for (const [bucket, [, , second]] of kinds)
    t.same([values(keyOfText(bucket, 'saved')), values(keyOfText(bucket, 'deleted'))], [[second], []], bucket)
})

t.test('touch: siblings → all are renewed, and a context from before still replaces them', async t => {
  const { client, touch, values, expiries, wait } = rig({ seed: 4, hosts: 3 })
  const key = keyOfText('b', 'k')
  for (const host of ['h1', 'h2']) client.put(host, key, host, undefined, all, { ttlSeconds: 1 })
  const read = client.get('h1', key)
  touch('h3', key, 60)
  wait(2_000)
  t.same([values(key).sort(), new Set(expiries(key)).size], [['h1', 'h2'], 1])
  client.put('h2', key, 'merged', read?.kind === 'got' ? contextOfBytes(read.siblings) : undefined)
  t.same(values(key), ['merged'])
})

t.test('keep: the value expires after it was read, in every kind of bucket → refused, also once it is erased', async t => {
  const { cluster, client, write, set, values, wait } = rig({ seed: 5, hosts: 3 })
  const keep = (key: Key, value: string) => {
    const read = client.get('h1', key)
    const context = read?.kind === 'got' && read.siblings.length > 0 ? contextOfBytes(read.siblings) : undefined
    return () => write('h2', key, value, { context, ttlSeconds: keepTtl })
  }
  for (const [bucket, [properties, first, second]] of Object.entries(buckets)) {
    client.setBucket(bucket, properties)
    const key = keyOfText(bucket, 'k')
    set('h1', key, first, 1)
    const late = keep(key, second)
    for (const ms of [1_100, 15_000]) {
      wait(ms)
      fits(t, late(), { fault: { code: 'precondition_failed', outcome: 'refused' } }, `${bucket}, after ${ms} ms`)
      t.same(values(key), [])
    }
    fits(t, keep(key, second)(), { kind: 'written' }, 'a client that has seen the key absent writes a new value')
  }
  t.equal(sumOf(cluster, 'expired_erased_total'), Object.keys(buckets).length)
})

t.test('replies: writes that read first → no stronger than their read, and refused if it cannot know the key', async t => {
  const { cluster, client, write, wait } = rig({ seed: 6, hosts: 5 })
  client.setBucket('fast', { r: 1, w: 1 })
  client.setBucket('sets', { type: 'set' })
  const fast = keyOfText('fast', 'k')
  const options = { replicas: 3 }
  fits(t, client.delete('h1', fast), { strength: 'weak' }, 'nothing to delete')
  for (const terms of [{ mode: 'create' }, { ifMatch: '*' }, { mode: 'touch', ttlSeconds: 9 }, { ttlSeconds: keepTtl }] as const)
    fits(t, write('h1', fast, '', { options, ...terms }), { strength: 'weak' }, JSON.stringify(terms))
  fits(t, client.delete('h1', fast, options), { strength: 'weak' })
  fits(t, client.delete('h1', fast, all), { strength: 'strong' })

  const refused = { fault: { code: 'quorum_unavailable', outcome: 'refused' } }
  for (const bucket of ['plain', 'sets']) {
    const key = keyOfText(bucket, 'k')
    const read = client.get('h1', key, { receipt: true, ...all })
    const owners = read?.kind === 'got' ? read.receipt!.acks.map(({ host }) => host) : []
    const other = cluster.machines.find(({ name }) => !owners.includes(name))!.name
    for (const owner of owners.slice(1)) cluster.network.isolate(owner)
    wait(20_000)
    fits(t, client.delete(other, key), { strength: 'sloppy' })
    fits(t, write(other, key, '', { mode: 'touch', ttlSeconds: 9 }), { strength: 'sloppy' })
    fits(t, client.delete(other, key, { primaries: 2 }), refused)
    cluster.network.isolate(owners[0]!)
    wait(20_000)
    fits(t, client.delete(other, key), refused)
    fits(t, write(other, key, '', { mode: 'touch', ttlSeconds: 9 }), refused)
    if (bucket === 'sets') fits(t, write(other, key, '{"id":"x","remove":[1]}', { contentType: mutationType }), refused)
    fits(t, write(other, key, '[1]', { mode: 'set' }), { strength: 'sloppy' })
    fits(t, client.delete(other, key), { strength: 'sloppy' }, 'fallbacks delete what they hold')
    cluster.network.heal()
    wait(20_000)
  }
  t.same(cluster.crashes, [])
})

t.test('expiry: puts of a key whose values have expired, while nothing is erased → all are stored', async t => {
  const { cluster, write, values, wait } = rig({ seed: 7, hosts: 3 })
  const refusals = (name: string, value: string, options: QuorumOptions = {}) =>
    Array.from({ length: limits.siblingsMax + 10 }, () => {
      wait(30)
      return write('h1', keyOfText('b', name), value, { ttlSeconds: 0.02, options })
    }).filter(reply => reply?.kind !== 'written')
  write('h1', keyOfText('b', 'large'), 'stays', {})
  cluster.kill('h3', false)
  wait(15_000)
  t.same(refusals('large', 'x'.repeat(10_000)), [])
  wait(30)
  t.same(values(keyOfText('b', 'large'), {}), ['stays'])
  cluster.kill('h2', false)
  wait(15_000)
  const dropped = sumOf(cluster, 'expired_dropped_total')
  t.same(refusals('small', 'x', { replicas: 1 }), [])
  t.equal(sumOf(cluster, 'expired_dropped_total'), dropped, 'one clock drops nothing')
  t.same(cluster.crashes, [])
})

t.test('I11: a put to a full key at a host that has missed a touch, or whose clock is ahead → no value is lost', async t => {
  const { cluster, client, write, touch, values, alone } = rig({ seed: 8, hosts: 3 })
  for (const isAhead of [false, true]) {
    const key = keyOfText('b', `ahead-${isAhead}`)
    for (let count = 0; count < limits.siblingsMax; count++)
      write('h1', key, 'old', { ttlSeconds: isAhead ? 600 : 5, options: all })
    const read = client.get('h1', key, { receipt: true, ...all })
    const [first, second] = (read?.kind === 'got' ? read.receipt!.acks.map(({ host }) => host) : []) as [string, string]
    if (isAhead) cluster.simulation.host(first).skew(3_600_000)
    else alone(first, () => touch(second, key, 600))
    t.ok(write(first, key, 'new', {}))
    t.equal(values(key).filter(value => value === 'old').length, limits.siblingsMax)
  }
  t.same(cluster.crashes, [])
})

t.test('I35: the check of sets → a value that a later strong set or a delete has left is reported, and no other', async t => {
  const key = keyOfText('b', 'k')
  const event = (kind: SetEvent['kind'], value: string, startedMs: number, atMs: number, isStrong = true): SetEvent => ({
    kind,
    key,
    value,
    startedMs,
    acknowledged: { atMs, isStrong, context: emptyContext }
  })
  const faults = (second: SetEvent, readMs = 50) => setFaults([event('set', 'a', 0, 10), second], ['a'], readMs).length
  t.same([faults(event('set', 'b', 20, 30)), faults(event('delete', 'a', 20, 30))], [1, 1])
  t.same(
    [event('set', 'b', 5, 30), event('set', 'b', 20, 30, false), event('set', 'b', 20, 60)].map(each => faults(each)),
    [0, 0, 0]
  )
  fits(t, setFaults([], [''], 0), [/never set/])
})
