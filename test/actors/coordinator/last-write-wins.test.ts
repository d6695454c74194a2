import t from 'tap'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { type CausalContext, withDots } from '../../../model/causal-context.ts'
import { erasureOf } from '../../../model/deletes/erasure.ts'
import { limits } from '../../../model/limits.ts'
import { seenStampOf, withSeenStamp } from '../../../model/versions/seen-stamp.ts'
import {
  contextForClient,
  merge,
  newest,
  renewed,
  resolveLastWriteWins,
  type Sibling,
  type Siblings
} from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy } from './coordinator-rig.ts'

const hourMs = 3_600_000

function lastWriteWinsRig(): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { resolver: 'last-write-wins' } } })
  return rig
}

/** The record that is replicated to another owner. */
function recordIn(message: VnodeMessage): Siblings {
  if (message.kind !== 'replicate') throw new Error(`expected a replicate message, got ${message.kind}`)
  return decodeSiblings(message.siblings)
}

function versionIn(message: VnodeMessage): Sibling {
  return newest(recordIn(message))!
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

/** The record that a write with this context makes at an owner that holds nothing. */
function recordAfter(kind: 'put' | 'delete', context: CausalContext, rig = lastWriteWinsRig()): Siblings {
  rig[kind]({}, { context })
  return recordIn(rig.stores('h2'))
}

/** A value of another host, whose clock is ahead. */
function valueAhead(aheadMs: number): Siblings {
  const modifiedMs = new CoordinatorRig().clock.host('h1').wallMs() + aheadMs
  const { context, versions } = decodeSiblings(recordBy('h9', modifiedMs, 'older'))
  return { context: withSeenStamp(context, modifiedMs), versions }
}

for (const kind of ['put', 'delete'] as const)
  t.test(`last-write-wins: a ${kind} has read a value that no owner has → it wins against its touch and its erasure`, async t => {
    const value = valueAhead(hourMs)
    const written = recordAfter(kind, contextForClient(value))
    const touched = renewed(value, { vnode: newest(value)!.vnode, counter: 99, expiresMs: 1 }, 'last-write-wins', 0)!
    t.strictSame(resolveLastWriteWins(merge(touched, written)).versions, written.versions)
    t.ok(erasureOf(touched, 1)!.tombstone!.modifiedMs < newest(written)!.modifiedMs)
    t.equal(seenStampOf(written.context), newest(written)!.modifiedMs, 'the next reader learns the new stamp')
  })

t.test('last-write-wins: a context names a stamp beyond the limit → neither the version nor the record takes it', async t => {
  const written = recordAfter('put', valueAhead(limits.seenStampAheadMsMax + hourMs).context)
  t.ok(newest(written)!.modifiedMs < seenStampOf(valueAhead(hourMs).context))
  t.equal(seenStampOf(written.context), Math.ceil(newest(written)!.modifiedMs))
})

t.test(
  'bucket with siblings: a context has a stamp of the former resolver → the record keeps it, as other owners do',
  async t => {
    const { context } = valueAhead(hourMs)
    const written = recordAfter('put', context, new CoordinatorRig())
    t.ok(newest(written)!.modifiedMs < seenStampOf(context))
    t.equal(seenStampOf(written.context), seenStampOf(context))
  }
)

t.test('last-write-wins: a long context is cut for a client → it keeps its stamp', async t => {
  const { context, versions } = valueAhead(hourMs)
  const dots = Array.from({ length: 300 }, (_, at) => ({ vnode: vnodeIdOf(7, at), counter: 1 }))
  t.strictSame(contextForClient({ context: withDots(context, dots), versions }), context)
})
