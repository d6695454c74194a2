import t from 'tap'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { hostOf } from '../../../bus/bus.ts'
import { hexOf } from '../../../model/hex-word.ts'
import { keyOfText } from '../../../model/key.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { fits } from '../../patterns.ts'
import { racePeriods } from '../races/race-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const key = keyOfText('b', 'k')
const all = { level: 'all' } as const

function versionsIn(record: Uint8Array = new Uint8Array(0)): string[] {
  return decodeSiblingsOrEmpty(record).versions.map(({ tombstone, value }) =>
    tombstone ? 'deleted' : Buffer.from(value).toString()
  )
}

function recordIn(reply: StoreReply | undefined): Uint8Array {
  if (reply?.kind !== 'got') throw new Error('the read failed')
  return reply.siblings
}

/** Deletes the key. The hosts in `behind` miss its purge, and get no write while they are in `deaf`. No exchange is due. */
function halfPurged(behind: readonly string[], datacenters = 1) {
  const { cluster, client } = servingCluster({
    seed: 1,
    hosts: 3,
    datacenters,
    threads: 1,
    partitions: 1,
    isRepairing: true,
    periods: racePeriods
  })
  const deaf = new Set<string>()
  cluster.network.intercept((_, { to, message: { kind } }) =>
    kind === 'sweep' ? behind.includes(hostOf(to.address)) : deaf.has(hostOf(to.address)) && /^(replicate|adopt)/.test(kind)
  )
  const on = (host: string): string[] => versionsIn(cluster.machine(host).disk.pairs(0)?.get(key))
  const until = (holds: () => boolean): boolean => cluster.simulation.runUntil(holds, 10_000, 10)
  client.put('h3', key, 'old', undefined, all)
  client.delete('h3', key, all)
  if (!until(() => cluster.machines.every(({ name }) => on(name).join() === (behind.includes(name) ? 'deleted' : ''))))
    throw new Error('the purge did not go as planned')
  for (const host of behind) deaf.add(host)
  return { cluster, client, deaf, on, until }
}

t.test(
  'purge: an owner misses it and the next value → reads omit its tombstone, conditions hold, and it is repaired',
  async t => {
    const { client, deaf, on, until } = halfPurged(['h3'])
    client.put('h1', key, 'new')
    const read = recordIn(client.get('h1', key, all))
    t.strictSame([versionsIn(read), on('h3')], [['new'], ['deleted']])
    deaf.clear()
    t.strictSame(versionsIn(recordIn(client.get('h3', key, all))), ['new'])
    t.ok(until(() => on('h3').join() === 'new'))
    fits(t, client.put('h2', key, 'next', undefined, all, { ifMatch: hexOf(digestOf(read)) }), { kind: 'written' })
    t.strictSame(['h1', 'h2', 'h3'].map(on), [['next'], ['next'], ['next']])
  }
)

t.test('purge: two owners miss it, and get the next value → they do not keep the tombstone beside it', async t => {
  const { client, deaf, on } = halfPurged(['h2', 'h3'])
  deaf.clear()
  client.put('h1', key, 'new', undefined, all)
  t.strictSame(['h2', 'h3'].map(on), [['new'], ['new']])
})

t.test('purge: an owner misses it, and the next value is damaged on another → its repair omits the tombstone', async t => {
  const { cluster, client, deaf, until } = halfPurged(['h3'])
  client.put('h1', key, 'new')
  deaf.add('h2')
  cluster.machine('h2').disk.corrupt(0, key)
  const read = () => client.vnode('h2', key, replyTo => ({ kind: 'read', key, replyTo }))
  fits(t, read(), { kind: 'failed' })
  t.ok(until(() => read()?.kind === 'record'))
  const reply = read()
  t.strictSame(reply?.kind === 'record' && versionsIn(reply.siblings), ['new'])
})

t.test('purge: a datacenter misses it and the next value → a read of each quorum omits the tombstone', async t => {
  const { client, on } = halfPurged(['h4', 'h5', 'h6'], 2)
  client.put('h1', key, 'new')
  for (const host of ['h1', 'h4']) t.strictSame(versionsIn(recordIn(client.get(host, key, { level: 'each_quorum' }))), ['new'])
  t.strictSame(on('h4'), ['deleted'])
})

t.test('purge: an owner misses it, and deletes win → the client gets, lists and updates the next value', async t => {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 1, partitions: 1, periods: racePeriods }, 'b')
  const { cluster } = world
  const on = (host: string): string[] => versionsIn(cluster.machine(host).disk.pairs(0)?.get(key))
  let lost = /^sweep$/
  cluster.network.intercept((_, { to, message }) => hostOf(to.address) === 'h3' && lost.test(message.kind))
  const script = async (): Promise<void> => {
    for (const host of world.hosts) cluster.start(host)
    await world.pause(8_000)
    const { store } = new ClientProcess(world, 'app')
    const bucket = store.bucket<number>('b').withWinningDeletes('all')
    await world.insist('a set', () => bucket.set('k', 1))
    await bucket.delete('k')
    t.ok(await world.until(() => on('h1').length + on('h2').length === 0, 60_000))
    // Vnodes get new ids at a restart, so the next value does not follow the tombstone by its dot.
    for (const host of world.hosts) cluster.kill(host, false)
    for (const host of ['h1', 'h2']) cluster.start(host)
    await world.insist('a set', () => bucket.set('k', 2))
    lost = /^(sweep|replicate|records-|strip|exchange)/
    cluster.kill('h2', false)
    cluster.start('h3')
    await world.pause(8_000)
    t.strictSame(on('h3'), ['deleted'])
    const listed: number[] = []
    for await (const { value } of bucket.entries()) listed.push(value)
    t.strictSame(listed, [2])
    lost = /^sweep$/
    await bucket.update('k', value => value && value + 1)
    t.equal((await bucket.get('k'))?.value, 3)
  }
  await world.run(script())
})
