import t from 'tap'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { newest, type Sibling } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy } from './coordinator-rig.ts'

const hourMs = 3_600_000

function lastWriteWinsRig(): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { resolver: 'last-write-wins' } } })
  return rig
}

/** The version that is replicated to another owner. */
function versionIn(message: VnodeMessage): Sibling {
  if (message.kind !== 'replicate') throw new Error(`expected a replicate message, got ${message.kind}`)
  return newest(decodeSiblings(message.siblings))!
}

t.test(
  'last-write-wins: the stored version has a timestamp one hour ahead → a later put still wins, and so does a delete',
  async t => {
    const rig = lastWriteWinsRig()
    const aheadMs = rig.clock.host('h1').wallMs() + hourMs
    const siblings = recordBy('h9', aheadMs, 'older')
    rig.sendToVnode(replyTo => ({
      kind: 'replicate',
      key,
      siblings,
      resolver: 'last-write-wins',
      durability: 'flushed',
      replyTo
    }))
    rig.run()
    rig.replies.length = 0
    rig.put({}, { value: Buffer.from('newer') })
    const put = versionIn(rig.stores('h2'))
    t.equal(Buffer.from(put.value).toString(), 'newer')
    t.ok(put.modifiedMs > aheadMs)
    rig.stores('h3')
    rig.delete({}, { context: { vector: [], cloud: [] } })
    const deleted = versionIn(rig.stores('h2'))
    t.ok(deleted.tombstone)
    t.ok(deleted.modifiedMs > put.modifiedMs)
    fits(t, rig.replies, [{ kind: 'written' }, { kind: 'written' }])
  }
)

t.test(
  'last-write-wins: another owner reports a newer version before W is met → the write is repeated with a later timestamp',
  async t => {
    const rig = lastWriteWinsRig()
    const newerMs = rig.clock.host('h1').wallMs() + hourMs
    rig.put()
    const first = versionIn(rig.answer('h2', { kind: 'stored', durability: 'flushed', newerMs }))
    t.same(rig.replies, [], 'not acknowledged yet')
    rig.stores('h3')
    t.same(rig.replies, [], 'acknowledgements of the first version no longer count')
    const second = versionIn(rig.stores('h2'))
    t.ok(second.modifiedMs > newerMs)
    t.not(second.counter, first.counter)
    fits(t, rig.replies, [{ kind: 'written', strength: 'strong' }])
    rig.stores('h3')
    t.equal(rig.replies.length, 1)
    t.equal(rig.inFlight, 0)
    t.same(rig.crashes, [])
  }
)

t.test('last-write-wins: an owner reports a newer version each time → the write ends, acknowledged once', async t => {
  const rig = lastWriteWinsRig()
  let newerMs = rig.clock.host('h1').wallMs()
  rig.put()
  for (let turn = 0; turn < 10 && rig.replies.length === 0; turn++) {
    newerMs += hourMs
    rig.answer('h2', { kind: 'stored', durability: 'flushed', newerMs })
  }
  fits(t, rig.replies, [{ kind: 'written' }])
})

t.test('bucket with siblings: an owner reports a newer version → the write keeps its timestamp', async t => {
  const rig = new CoordinatorRig()
  const nowMs = rig.clock.host('h1').wallMs()
  rig.put()
  const { modifiedMs } = versionIn(rig.answer('h2', { kind: 'stored', durability: 'flushed', newerMs: nowMs + hourMs }))
  t.ok(modifiedMs < nowMs + hourMs)
  fits(t, rig.replies, [{ kind: 'written' }])
})
