// test: slow
import t from 'tap'
import { gossipAgentOf } from '../../../actors/membership/gossip-protocol.ts'
import { vnodeNameOf } from '../../../actors/ring/ring-view.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { withValue } from '../../../model/consistent/held.ts'
import { type Key, keyInPartition, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { nodeAt, treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { Admin } from '../../../ops/admin.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { BackupOperator } from '../backup/backup-rig.ts'
import { datacenters, owedOnDisk, partitions } from './datacenters-cluster.ts'
import { place, recordOf } from '../repair/exchange-cluster.ts'

const seats = Array.from({ length: 12 }, (_, at) => keyOfText('seats', `row-${at}`))
const seat = seats[0]!
const plain = keyOfText('notes', 'one')
const closed = { fault: { code: 'unavailable', detail: /dc1 is being removed/, outcome: 'refused' } }

/** dc1 decides the bucket `seats`. The operator talks to the last host. */
async function site(options: Parameters<typeof datacenters>[0]) {
  const rig = datacenters({ threads: 1, ...options })
  const operator = new BackupOperator(rig.cluster)
  await operator.setBucket('seats', { type: 'consistent' })
  rig.run(16_000)
  const admin = new Admin({ core: operator.core, host: rig.cluster.machines.at(-1)!.name })
  const step = (cursor = '', dc = 'dc1') => operator.during(admin.datacenters.handOver(dc, cursor))
  const ask = <M extends { kind: string }>(to: Parameters<typeof operator.core.ask>[0], message: M) =>
    operator.during(operator.core.ask(to, message, 2_000))
  return {
    ...rig,
    step,
    ask,
    pairs: async () => (await operator.during(admin.replication())).pairs,
    reasons: async () => (await operator.during(admin.cluster())).health.reasons.map(({ code }) => code),
    reopen: () => operator.during(admin.datacenters.reopen('dc1')),
    remove: (acceptsLoss = false, cursor = '') => operator.during(admin.datacenters.remove('dc1', acceptsLoss, cursor)),
    clear: (cursor?: string) => operator.during(admin.clears.run({ bucket: 'seats', prefix: new Uint8Array(0), cursor })),
    async handOver(meanwhile = () => {}): Promise<string> {
      let shown = await step()
      for (let steps = 0; shown.cursor !== null && steps < 200; steps++) {
        meanwhile()
        rig.run(100)
        shown = await step(shown.cursor)
      }
      return shown.stands
    },
    stopFirst(): void {
      for (const name of rig.namesOf('dc1')) rig.cluster.kill(name, true)
      rig.run(20_000)
    },
    /** Puts a value on one replica, without a note. */
    plant(host: string, key: Key, text: string, round: number) {
      const value = {
        vnode: 2 ** 40,
        counter: 1,
        value: Buffer.from(text),
        contentType: '',
        modifiedMs: 1,
        expiresMs: 0,
        tombstone: false
      }
      const siblings = encodeSiblings(withValue(emptySiblings, round, value, true))
      const vnode = addressOf(threadAddressOf(host, 'data-0'), vnodeNameOf(partitionOf(positionOf(key), partitions)))
      return ask(refTo(vnode), { kind: 'replicate', key, siblings, resolver: 'siblings', durability: 'flushed' })
    }
  }
}

t.test('replication: consistent writes → they are sent at once, or counted; a record without a note leaves a doubt', async t => {
  const rig = await site({ seed: 51, hosts: 1 })
  for (const key of seats) rig.client.put('h1', key, 'free')
  rig.run(500)
  t.same([rig.heldBy('h2').size, owedOnDisk(rig)], [seats.length, []])
  rig.cut()
  for (const key of seats.slice(1, 5)) rig.client.put('h1', key, 'sold')
  rig.client.delete('h1', seat)
  const counts = async () => (await rig.pairs()).map(({ keys, doubt }) => doubt ?? keys)
  t.equal((await counts())[0], 5)
  rig.reconnect()
  t.ok(rig.until(() => owedOnDisk(rig).length === 0, 30_000))
  t.same(await counts(), [0, 0])
  await rig.plant('h1', keyOfText('seats', 'unnoted'), 'x', 1)
  t.equal((await counts())[0], '1 of 16 partitions differ, or could not be compared')
  rig.cluster.kill('h1', true)
  t.equal((await counts())[0], 'there is no answer from h1')
  await rejectsWith(t, rig.step(), { message: /cannot hand over its data yet: wait for h1/ })
})

t.test('handover: owed writes, records without notes, writes at both sides → the datacenter that stays has them all', async t => {
  const rig = await site({ seed: 52 })
  rig.cut()
  for (const key of seats) t.equal(rig.client.put('h1', key, 'sold')?.kind, 'written')
  rig.reconnect()
  const written = [...seats]
  const unnoted = seats.map(key => `${key}-unnoted` as Key)
  for (const key of unnoted) await rig.plant('h3', key, 'sold', 1)
  const write = (): void => {
    for (const host of ['h2', 'h5']) {
      const key = keyOfText('notes', `${host}-${written.length}`)
      if (rig.client.put(host, key, 'sold')?.kind === 'written') written.push(key)
    }
  }
  t.equal(await rig.handOver(write), 'handed over')
  for (const host of rig.namesOf('dc2'))
    t.same(
      unnoted.filter(key => !rig.heldBy(host).has(key)),
      []
    )
  fits(t, [rig.client.put('h1', plain, 'late'), rig.client.get('h2', seat)], [closed, closed])
  fits(t, rig.client.get('h4', seat), { fault: { code: 'bad_request' } }, 'dc2 does not decide yet')
  rig.stopFirst()
  t.same(await rig.remove(), { datacenter: 'dc1', removed: ['h1', 'h2', 'h3'], heir: 'dc2' })
  rig.run(2_000)
  for (const key of [...written, ...unnoted]) t.same(rig.client.values('h4', key), ['sold'])
  t.equal(rig.client.put('h5', seat, 'returned')?.kind, 'written')
  await rig.plant('h4', seat, 'old', 900)
  rig.run(30_000)
  t.same(rig.client.values('h4', seat), ['returned'], 'a value of dc1 that turns up late replaces no newer one')
  t.same(rig.cluster.crashes, [])
})

t.test('handover: a restart, a cancellation, hosts that stop early → closed until cancelled, and no silent loss', async t => {
  const rig = await site({ seed: 53, hosts: 1 })
  await rejectsWith(t, rig.step('', 'dc2'), { message: /is in datacenter dc2 itself/ })
  await rejectsWith(t, rig.step('', 'dc7'), { code: 'not_found' })
  for (const cursor of ['x', '1.2', '1.4.1', '1.-1.1']) await rejectsWith(t, rig.step(cursor), { message: /cursor is not valid/ })
  const { cursor } = await rig.step()
  t.equal(await rig.handOver(), 'handed over')
  rig.cluster.kill('h1', true)
  rig.cluster.start('h1')
  rig.run(10_000)
  fits(t, rig.client.put('h1', plain, 'a'), closed)
  t.ok((await rig.reasons()).includes('datacenter_leaving'))
  await rig.reopen()
  rig.run(1_000)
  t.equal(rig.client.put('h1', seat, 'a')?.kind, 'written')
  await rejectsWith(t, rig.step(cursor!), { message: /cancelled/ })
  t.equal((await rig.step()).stands, 'handing over', 'the earlier handover does not count')
  rig.stopFirst()
  await rejectsWith(t, rig.remove(), { message: /has not handed over all of its data/ })
  fits(t, await rig.remove(true), { removed: ['h1'] })
})

t.test('removal: three datacenters, the buckets were left without a home → a repetition gives them exactly one', async t => {
  const rig = await site({ seed: 54, hosts: 1, datacenters: 3 })
  for (const key of seats) rig.client.put('h1', key, 'sold')
  rig.run(500)
  rig.stopFirst()
  await rig.ask(gossipAgentOf('h3'), { kind: 'remove-datacenter', dc: 'dc1' })
  rig.run(2_000)
  const remedy = /run carillon remove --datacenter dc1 again/
  fits(t, rig.client.get('h2', seat), { fault: { detail: remedy } })
  await rejectsWith(t, rig.clear(), { message: remedy })
  t.same(await rig.remove(), { datacenter: 'dc1', removed: [], heir: 'dc2' })
  await rejectsWith(t, rig.remove(), { code: 'not_found' })
  rig.run(1_000)
  t.same(rig.client.values('h2', seat), ['sold'])
  fits(t, rig.client.put('h3', seat, 'twice'), { fault: { detail: /managed by the hosts of datacenter dc2/ } })
  let cleared = await rig.clear()
  while (cleared.cursor !== null) cleared = await rig.clear(cleared.cursor)
  fits(t, cleared, { deleted: seats.length })
  t.same(rig.client.values('h2', seat), [])
})

for (const acceptsLoss of [false, true])
  t.test(
    `removal: the heir is down and behind → it decides ${acceptsLoss ? 'if a loss is accepted' : 'once it has caught up'}`,
    async t => {
      const rig = await site({ seed: 55, hosts: 1, datacenters: 3 })
      rig.cluster.stop('h2')
      for (const key of seats) rig.client.put('h1', key, 'sold')
      rig.run(3_000)
      rig.stopFirst()
      fits(t, await rig.remove(), { removed: ['h1'], warning: /without a complete handover/, waits_for: [/^h2/] })
      t.ok((await rig.reasons()).includes('datacenter_leaving'))
      if (acceptsLoss) {
        t.equal((await rig.remove(true)).heir, 'dc2')
        return
      }
      rig.cluster.start('h2')
      let shown = await rig.remove()
      for (let steps = 0; shown.heir === undefined && steps < 200; steps++) {
        rig.run(100)
        rig.client.put('h3', keyOfText('notes', `${steps}`), 'busy')
        shown = await rig.remove(false, shown.cursor)
      }
      t.same(
        seats.filter(key => !rig.heldBy('h2').has(key)),
        []
      )
      rig.run(2_000)
      t.same(rig.client.values('h2', seat), ['sold'])
    }
  )

t.test(
  'handover: all hosts start again from their files → the datacenter stays closed, and its removal needs no flag',
  async t => {
    const rig = await site({ seed: 59, hosts: 1 })
    rig.client.put('h1', seat, 'sold')
    await rig.handOver()
    rig.run(2_000)
    const folder = t.testdir()
    for (const machine of rig.cluster.machines) {
      rig.cluster.kill(machine.name, false)
      clusterFileIn(folder).save(machine.saved!)
      machine.saved = clusterFileIn(folder).load()
    }
    for (const { name } of rig.cluster.machines) rig.cluster.start(name)
    rig.run(10_000)
    fits(t, rig.client.put('h1', plain, 'late'), closed)
    rig.stopFirst()
    fits(t, await rig.remove(), { warning: undefined })
    rig.run(2_000)
    t.same(rig.client.values('h2', seat), ['sold'])
  }
)

t.test('handover: large partitions always differ, so each run of the bridge leaves a pass → it completes', async t => {
  const rig = await site({ seed: 59, hosts: 1, scanRecordMs: 2, weather: { delayMinMs: 40, delayMaxMs: 50 } })
  const { cluster } = rig
  // Too large to take their passes together.
  const large = [1, 2].map(partition =>
    Array.from({ length: 16_400 }, (_, at) => keyInPartition(`b\0${at}-`, partition, partitions))
  )
  const record = recordOf(7, 1, 1)
  for (const machine of cluster.machines) {
    cluster.stop(machine.name)
    for (const key of large.flat()) place(machine, key, record, partitions)
    cluster.start(machine.name)
  }
  // Writes at the datacenter that stays, whose replication lags behind.
  const busy = large.map(keys => keys.filter(key => nodeAt(1, treeHashOf(key)) === 1).slice(0, 64))
  const writer = cluster.client('writer', undefined)
  const terms = {
    kind: 'replicate',
    resolver: 'siblings',
    durability: 'flushed',
    replyTo: refTo(addressOf(writer.thread, 'none'))
  }
  const write = (turn: number): void => {
    for (const [at, keys] of busy.entries()) {
      const message = { key: keys[turn % keys.length]!, siblings: recordOf(8, turn, 1), ...terms }
      writer.send(refTo<typeof message>(addressOf(threadAddressOf('h2', 'data-0'), vnodeNameOf(at + 1))), message)
    }
    cluster.simulation.at(cluster.clock.now() + 40, () => write(turn + 1))
  }
  write(1)
  rig.run(10_000)
  t.equal(await rig.handOver(() => rig.run(2_000)), 'handed over')
})
