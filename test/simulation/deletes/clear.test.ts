import t from 'tap'
import type { ClearOrder } from '../../../actors/repair/erasure/clearer-protocol.ts'
import type { Message } from '../../../bus/bus.ts'
import { descends } from '../../../model/causal-context.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { clearing, type Script, scripted } from '../../../simulation/clients/clear-crew.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { fits } from '../../patterns.ts'
import { areEqual } from '../repair/exchange-cluster.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const partitions = 8
const all = { level: 'all' } as const
const keysOf = (bucket: string, count: number): Key[] => Array.from({ length: count }, (_, at) => keyOfText(bucket, `a:${at}`))
let scripts = 0

function play<Result>(cluster: SimulatedCluster, script: Script<Result>): Result {
  const results: Result[] = []
  const whole = function* (): Script {
    results.push(yield* script)
  }
  cluster.simulation.host(`script${++scripts}`).thread('client', { tree: treeOf(scripted, whole) })
  cluster.simulation.runUntil(() => results.length > 0, 120_000, 10)
  return results[0]!
}

function clear(cluster: SimulatedCluster, bucket: string, host = 'h1', isDrop = false): number | string {
  return play(
    cluster,
    clearing(keyOfText(bucket, isDrop ? '' : 'a:'), isDrop, () => host)
  )
}

function wait({ clock }: SimulatedCluster, ms: number): void {
  clock.run(clock.now() + ms)
}

function shown(client: SimulatedClient, key: Key): string {
  const read = client.get('h3', key, all)
  if (read?.kind !== 'got') throw new Error('the read failed')
  return shownVersions(decodeSiblingsOrEmpty(read.siblings), 0)
    .map(({ value }) => Buffer.from(value).toString())
    .join()
}

function* once(step: Exclude<ReturnType<Script['next']>, { done: true }>['value']): Script<readonly (Message | undefined)[]> {
  return yield step
}

t.test('I34: keys are touched or counted at all hosts between the steps of a clear or drop → nothing old stays', async t => {
  const { cluster, client } = servingCluster({ seed: 4, hosts: 3, threads: 1, partitions })
  const touch = ['', { mode: 'touch', ttlSeconds: 900 }] as const
  const operation = (text: string) => [text, { contentType: mutationType }] as const
  const kinds = {
    plain: [{}, '7000', () => touch],
    latest: [{ resolver: 'last-write-wins' }, '7000', () => touch],
    votes: [{ type: 'consistent' }, '7000', () => touch],
    sets: [{ type: 'set' }, '[7000]', () => operation('{"add":[1]}')],
    registers: [{ type: 'register' }, '7000', () => touch],
    counts: [{ type: 'counter' }, '7000', () => operation('{"increment":1}')],
    ids: [{ type: 'counter' }, '7000', () => operation(`{"id":"c:${++scripts}","increment":1}`)]
  } as const
  for (const isDrop of [false, true])
    for (const [bucket, [properties, old, use]] of Object.entries(kinds)) {
      client.setBucket(bucket, properties)
      const key = keyOfText(bucket, 'a:busy')
      client.put('h1', key, old, undefined, all)
      if (bucket === 'counts' || bucket === 'ids')
        for (const { name } of cluster.machines) client.put(name, key, '{"increment":7000}', undefined, all, use()[1])
      const script = clearing(keyOfText(bucket, ''), isDrop, () => 'h1')
      let step = script.next([])
      for (; step.done !== true; step = script.next(play(cluster, once(step.value))))
        // 512 touches move a stamp by a millisecond.
        for (let count = bucket === 'latest' && !isDrop ? 520 : 3; count > 0; count--) {
          const [value, terms] = use()
          const reply = client.put(`h${1 + (count % 3)}`, key, value, undefined, all, terms)
          if (reply?.kind === 'written' && reply.digest === undefined) break
        }
      t.type(step.value, 'number')
      t.notMatch(shown(client, key), isDrop ? /./ : /\d{4}/, bucket)
    }
  t.same(cluster.crashes, [])
})

t.test('clear: the records are on the disk → each page that it reads was prefetched', async t => {
  const stores = new Set<MemoryStore>()
  const scan = Reflect.get(MemoryStore.prototype, 'scan')
  const scans = t.capture(MemoryStore.prototype, 'scan', function (this: MemoryStore, ...terms: Parameters<typeof scan>) {
    stores.add(this)
    return scan.apply(this, terms)
  })
  const { cluster, client } = servingCluster({ seed: 5, hosts: 1, threads: 1, partitions, isCold: true })
  for (const key of keysOf('cold', 60)) client.put('h1', key, 'old')
  const { prefetcher } = [...stores][0]!
  const fetches = t.capture(prefetcher, 'fetchRanges', Reflect.get(prefetcher, 'fetchRanges'))
  t.equal(clear(cluster, 'cold'), 60)
  const read = scans()
    .filter(({ args }) => String(args[1]).startsWith('cold\0a'))
    .map(({ args }) => args.slice(0, 2))
  t.ok(read.length > partitions)
  t.same(
    fetches().flatMap(({ args: [fetched, { after }] }) => fetched.map(partition => [partition, after])),
    read
  )
})

t.test('I34: a host dies, unnoticed at first → the clear succeeds, and the host brings no key back', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions, isRepairing: true })
  client.setBucket('single', { n: 1 })
  client.setBucket('votes', { type: 'consistent' })
  const keys = [...keysOf('b', 30), ...keysOf('votes', 5)]
  for (const key of keys) client.put('h1', key, 'old', undefined, all)
  cluster.kill('h3', false)
  t.type(clear(cluster, 'b'), 'number')
  t.equal(clear(cluster, 'votes'), 5)
  t.match(clear(cluster, 'single'), /only on hosts that are down \(h3\)/)
  t.match(clear(cluster, 'votes', 'h1', true), /only while all hosts are up: wait for h3/)
  client.put('h2', keys[0]!, 'new')
  cluster.start('h3')
  t.ok(cluster.simulation.runUntil(() => areEqual(cluster.machines), 120_000, 1_000))
  t.same(
    keys.flatMap(key => client.values('h3', key, all)),
    ['new']
  )
  t.same(cluster.crashes, [])
})

t.test('I34: values that only hints hold → they are cleared too', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 5, partitions })
  const [key] = keysOf('b', 1) as [Key]
  const partition = partitionOf(positionOf(key), partitions)
  client.put('h1', key, 'old', undefined, all)
  const owners = cluster.machines.filter(({ disk }) => new Map(disk.pairs(partition)).has(key)).map(({ name }) => name)
  const { name: other } = cluster.machines.find(({ name }) => !owners.includes(name))!
  for (const owner of owners) cluster.network.isolate(owner)
  wait(cluster, 20_000)
  const hinted = client.put(other, key, 'hinted')
  fits(t, hinted, { kind: 'written', strength: 'sloppy' })
  cluster.network.heal()
  wait(cluster, 20_000)
  t.same(client.values(owners[0]!, key, all), ['old'], 'no handoff runs')
  t.equal(clear(cluster, 'b'), 1)
  const reply = client.get(owners[0]!, key, all)
  const { context, versions } = decodeSiblingsOrEmpty(reply?.kind === 'got' ? reply.siblings : new Uint8Array(0))
  fits(t, versions, [{ tombstone: true }])
  t.ok(hinted?.kind === 'written' && descends(context, hinted.context), 'the hint cannot bring its value back')
})

/** Five hosts without repair, and those that do and do not own a key. */
function aroundKey() {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 5, threads: 1, partitions })
  const [key] = keysOf('b', 1) as [Key]
  const partition = partitionOf(positionOf(key), partitions)
  client.put('h1', key, 'old', undefined, all)
  const recordOn = (host: string) =>
    decodeSiblingsOrEmpty(cluster.machine(host).disk.pairs(partition)?.get(key) ?? new Uint8Array(0))
  const names = cluster.machines.map(({ name }) => name)
  const owners = names.filter(name => recordOn(name).versions.length > 0) as [string, string, string]
  const others = names.filter(name => !owners.includes(name)) as [string, string]
  const part = (one: string, other: string): void => {
    cluster.network.cut(one, other)
    cluster.network.cut(other, one)
  }
  return { cluster, client, key, owners, others, recordOn, part }
}

for (const reach of ['no owner', 'only an owner that takes no part'])
  t.test(`I34: a fallback with a hint reaches ${reach} → the clear fails until it reaches another`, async t => {
    const { cluster, client, key, owners, others, recordOn, part } = aroundKey()
    const [fallback, driver] = others
    cluster.network.partition([owners, others])
    wait(cluster, 12_000)
    const hinted = client.put(fallback, key, 'hinted')
    fits(t, hinted, { kind: 'written', strength: 'sloppy' })
    cluster.network.heal()
    for (const owner of owners) part(owner, owner === owners[0] && reach !== 'no owner' ? driver : fallback)
    wait(cluster, 12_000)
    t.match(String(clear(cluster, 'b', driver)), `${fallback} could not finish its part of the clear`)
    cluster.network.mend(fallback, owners[1])
    cluster.network.mend(owners[1], fallback)
    wait(cluster, 12_000)
    t.equal(clear(cluster, 'b', driver), 1)
    const { context, versions } = recordOn(owners[1])
    fits(t, versions, [{ tombstone: true }])
    t.ok(hinted?.kind === 'written' && descends(context, hinted.context))
  })

t.test('I34: an owner is away, and the only one with a tombstone does not reach the third → the clear fails', async t => {
  const { cluster, client, key, owners, others, part } = aroundKey()
  cluster.kill(owners[0], false)
  part(owners[1], owners[2])
  wait(cluster, 12_000)
  fits(t, client.delete(owners[1], key), { kind: 'written' })
  t.match(String(clear(cluster, 'b', others[0])), 'could not finish its part of the clear')
})

t.test('I34: the orders of an abandoned clear arrive after another has answered → later writes stay', async t => {
  const { cluster, client } = servingCluster({ seed: 3, hosts: 3, threads: 1, partitions })
  const buckets = {
    plain: {},
    latest: { resolver: 'last-write-wins' },
    votes: { type: 'consistent' },
    counts: { type: 'counter' }
  } as const
  for (const [bucket, properties] of Object.entries(buckets)) {
    client.setBucket(bucket, properties)
    const keys = keysOf(bucket, 8)
    // The later writes have the same values as the cleared ones.
    const write = (key: Key): void => {
      for (const { name } of cluster.machines)
        for (const by of [0, 1])
          if (bucket === 'counts') client.put(name, key, `{"increment":${by}}`, undefined, all, { contentType: mutationType })
      if (bucket !== 'counts') client.put('h1', key, '3', undefined, all)
    }
    keys.forEach(write)
    const abandoned = clearing(keyOfText(bucket, 'a:'), false, () => 'h1')
    const late = play(
      cluster,
      (function* () {
        for (let replies: readonly (Message | undefined)[] = []; ; ) {
          const { value } = abandoned.next(replies)
          if (typeof value !== 'object') throw new Error(`the clear has ended: ${value}`)
          if (value.some(([, order]) => (order(undefined as never) as ClearOrder).ticket > 0)) return value
          replies = yield value
        }
      })()
    )
    t.equal(clear(cluster, bucket), 8)
    keys.forEach(write)
    wait(cluster, 100)
    const replies = play(
      cluster,
      (function* () {
        return [...(yield late), ...(yield late)]
      })()
    )
    t.ok(replies.every(reply => reply?.kind === 'clear-stepped'))
    t.same(
      keys.map(key => shown(client, key)),
      keys.map(() => '3'),
      bucket
    )
  }
})

t.test('I34: orders that miss the prefix, or reach beyond it → the simulator reports it', async t => {
  const scenario = { ...drawScenario({ seed: 1, hosts: 3, minutes: 0.1, clients: 1, faults: [] }), hasClears: true }
  for (const [wrong, report] of [
    [(keys: string) => `${keys}~`, /is back/],
    [(keys: string) => keys.replace(/:$/, ''), /is lost/]
  ] as const) {
    const { violations } = runScenario(scenario, {
      onMessage({ message, isArrival }) {
        if (isArrival && message.kind === 'clear-step') Object.assign(message, { keys: wrong((message as ClearOrder).keys) })
      }
    })
    fits(t, violations[0], { invariant: 'I34', text: report })
  }
})

for (const properties of [{ n: 1 }, { w: 1 }])
  t.test(
    `clear: a degraded host may have the only copy at ${JSON.stringify(properties)} → it takes part, unless its disk hangs`,
    async t => {
      const rig = await new JobRig(8).setUp(properties)
      const orders = rig.store.bucket('orders')
      const keys = Array.from({ length: 24 }, (_, at) => `k${at}`)
      const degrade = async (slowMs: number): Promise<void> => {
        rig.cluster.machine('h3').disk.slowMs = slowMs
        for (let turn = 0; turn < 30; turn++, rig.wait(200)) await rig.during(rig.store.bucket('load').set('k', turn))
        t.ok((await rig.describe('h1')).view.hosts[2]!.isBypassed)
      }
      rig.wait(20_000)
      await rig.during(Promise.all(keys.map(key => orders.set(key, 1))))
      await degrade(500)
      t.same(await rig.during(orders.clear()), { deleted: keys.length })
      t.same((await rig.during(Promise.all(keys.map(key => orders.get(key, { consistency: 'all' }))))).filter(Boolean), [])
      await degrade(Number.POSITIVE_INFINITY)
      await t.rejects(rig.during(orders.clear()), /have an unresponsive disk \(h3\): try again/)
    }
  )

t.test('I34: a clear leaves a bypassed host out, and an increment still arrives there → the old total is gone', async t => {
  const { cluster, client } = servingCluster({ seed: 9, hosts: 3, threads: 1, partitions })
  const [key, terms] = [keyOfText('counts', 'a:busy'), { contentType: mutationType }]
  client.setBucket('counts', { type: 'counter' })
  client.put('h3', key, '{"increment":7000}', undefined, all, terms)
  cluster.machine('h3').disk.slowMs = Number.POSITIVE_INFINITY
  client.put('h1', keyOfText('load', 'k'), 'v')
  wait(cluster, 5_000)
  // A total that h3 continued would reach the others only after their last pass.
  for (const to of ['h1', 'h2']) cluster.network.setLinkWeather('h3', to, { delayMinMs: 150, delayMaxMs: 150 })
  const replies = client.startPut('h3', key, '{"increment":1}', 0, terms)
  wait(cluster, 170)
  t.type(clear(cluster, 'counts'), 'number')
  wait(cluster, 1_000)
  t.equal(replies[0]?.kind, 'written')
  t.notMatch(shown(client, key), /\d{4}/)
})

t.test('I34: one copy of a write is damaged, and the host with the other is down → the clear fails until it is back', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, threads: 1, partitions, isRepairing: true })
  const [key, other] = keysOf('b', 2) as [Key, Key]
  cluster.kill('h2', false)
  wait(cluster, 15_000)
  for (const each of [key, other]) fits(t, client.put('h1', each, 'old'), { kind: 'written' })
  wait(cluster, 500)
  cluster.kill('h3', false)
  cluster.machine('h1').disk.corrupt(partitionOf(positionOf(key), partitions), key)
  cluster.start('h2')
  wait(cluster, 15_000)
  t.match(String(clear(cluster, 'b')), 'it has a damaged record')
  t.same(client.values('h2', other), [])
  cluster.start('h3')
  wait(cluster, 15_000)
  t.equal(clear(cluster, 'b'), 1)
  wait(cluster, 60_000)
  t.same([shown(client, key), cluster.crashes], ['', []])
})

t.test('I34: a write is only on a host that is down, and in a damaged hint → the clear fails until the host is back', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 4, threads: 1, partitions, isRepairing: true })
  const key = keysOf('b', 1)[0]!
  const partition = partitionOf(positionOf(key), partitions)
  fits(t, client.put('h1', key, 'older'), { kind: 'written' })
  wait(cluster, 500)
  const holds = ({ disk }: SimulatedCluster['machines'][number]): boolean => disk.sortedKeys(partition).includes(key)
  const [owner, ...others] = cluster.machines.filter(holds).map(({ name }) => name) as [string, string, string]
  const { disk } = cluster.machines.find(machine => !holds(machine))!
  for (const host of others) cluster.kill(host, false)
  wait(cluster, 15_000)
  fits(t, client.put(owner, key, 'old'), { kind: 'written' })
  wait(cluster, 500)
  cluster.kill(owner, false)
  for (const hint of disk.sortedKeys(partition).filter(each => each.endsWith(key))) disk.corrupt(partition, hint)
  for (const host of others) cluster.start(host)
  wait(cluster, 15_000)
  t.match(String(clear(cluster, 'b', others[0])), 'it has a damaged record')
  cluster.start(owner)
  wait(cluster, 15_000)
  t.type(clear(cluster, 'b'), 'number')
  wait(cluster, 60_000)
  t.same([shown(client, key), cluster.crashes], ['', []])
})
