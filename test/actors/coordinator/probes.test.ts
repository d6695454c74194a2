import t from 'tap'
import { addressOf, threadAddressOf } from '../../../bus/bus.ts'
import { type Key, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { isProbeKey, probeKeyOf } from '../../../model/probe-key.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy } from './coordinator-rig.ts'

const probe = probeKeyOf('put', 0, 4)

t.test('probe keys: 1, 16 and 512 partitions → one in each partition, among the system keys', async t => {
  for (const partitions of [1, 16, 512]) {
    for (const operation of ['get', 'put'] as const) {
      const keys = Array.from({ length: partitions }, (_, partition) => probeKeyOf(operation, partition, partitions))
      t.ok(keys.every((each, partition) => partitionOf(positionOf(each), partitions) === partition))
      t.ok(keys.every(each => isProbeKey(each) && each < systemKeysEnd))
    }
  }
  t.notOk(isProbeKey(key))
  for (const other of ['\0h00000001b\0k', '\0f1', '\0o1', '\0r1', 't\0t1', 'x'])
    t.notOk(isProbeKey(other as Key), JSON.stringify(other))
})

t.test('probe put: N=3, one owner down → the other two answer, and no fallback gets a hint', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({}, { key: probe })
  t.same(rig.waiting, ['h2 replicate'])
  rig.stores('h2')
  fits(t, rig.replies, [{ kind: 'written', answered: 2 }])
  t.same(rig.crashes, [])
})

t.test('probe put: N=3, two owners down, two fallbacks up → refused, although a user’s put succeeds', async t => {
  const rig = new CoordinatorRig({ states: { h2: 'down', h3: 'down' } })
  rig.put({}, { key: probe })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', outcome: 'refused' } }])
  rig.put()
  rig.stores('h4')
  fits(t, rig.replies[1], { kind: 'written', strength: 'sloppy' })
})

t.test('probe puts from 40 epochs → one record that does not grow, and that scans skip', async t => {
  const rig = new CoordinatorRig()
  const size = () => rig.disk.pairs(0)?.get(probe)?.length ?? 0
  rig.put({}, { key: probe })
  const first = size()
  t.ok(first > 0)
  for (let epoch = 1; epoch <= 40; epoch++) {
    const siblings = recordBy(`h${1 + epoch}`, epoch)
    const write = { kind: 'replicate', key: probe, siblings, resolver: 'last-write-wins', durability: 'flushed' } as const
    rig.sendToVnode(replyTo => ({ ...write, replyTo }))
    rig.run()
    rig.put({}, { key: probe })
    rig.answerAll({ kind: 'stored', durability: 'flushed' })
  }
  t.equal(size(), first)
  t.equal(rig.disk.pairs(0)?.size, 1)
  const before = rig.replies.length
  rig.sendToVnode(replyTo => ({ kind: 'scan', after: undefined, pairsMax: 10, keysOnly: false, replyTo }) as never)
  rig.run()
  fits(t, rig.replies[before], { kind: 'page', pairs: [] })
  t.same(rig.crashes, [])
})

t.test('probe get: after a probe put → the owners are asked as usual, but the answer has no value', async t => {
  const rig = new CoordinatorRig()
  rig.put({}, { key: probe })
  rig.answerAll({ kind: 'stored', durability: 'flushed' })
  const client = { address: addressOf(threadAddressOf('client', 't'), 'door'), correlation: 900, incarnation: 1 }
  rig.send({ kind: 'get', key: probe, options: {}, hops: 0, replyTo: client })
  t.equal(rig.vnodeRequests.length, 1)
  rig.answerAll({ kind: 'same' })
  const got = rig.replies.at(-1)
  fits(t, got, { kind: 'got', answered: 2 })
  t.equal((got as { siblings: Uint8Array }).siblings.length, 0)
})
