import t from 'tap'
import { encodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import type { VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { limits } from '../../../model/limits.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { CoordinatorRig, key } from '../coordinator/coordinator-rig.ts'
import { recordOf } from '../records.ts'

const siblings = recordOf(vnodeIdOf(9, 1), 1)
const replicate = { kind: 'replicate', key, siblings, resolver: 'siblings', durability: 'flushed' } as const
const messages = {
  'a hint': { ...replicate, work: 'handoff' },
  'a record of another datacenter': { ...replicate, isBulk: true },
  'a parcel of a restore': { kind: 'offer', frame: encodeParcel([{ key, siblings }]), isDry: false, work: 'backup' }
} as const

/** A thread whose disk hangs, with this share of its memory table in use. */
function lagging(share: number): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.disk.slowMs = Number.POSITIVE_INFINITY
  rig.store.write(1, key, new Uint8Array(share * limits.memoryTableBytesMax), 'flushed', { settled() {} })
  return rig
}

const isWritten = (rig: CoordinatorRig): boolean => rig.store.read(0, key) !== undefined

for (const [name, message] of Object.entries(messages)) {
  t.test(`bulk writes: ${name} finds the table behind → it waits, and is stored once there is room`, async t => {
    const rig = lagging(3 / 8)
    rig.sendToVnode(replyTo => ({ ...message, replyTo }))
    rig.run(1_500)
    t.same([isWritten(rig), rig.replies], [false, []])
    rig.disk.slowMs = 0
    rig.run(500)
    t.same([isWritten(rig), rig.replies.length, rig.shared.heldWrites.bytes], [true, 1, 0])
  })
}

t.test('bulk writes: no room within ten seconds → refused as overloaded, while a request is taken at once', async t => {
  const rig = lagging(3 / 8)
  rig.sendToVnode(replyTo => ({ ...messages['a hint'], replyTo }))
  rig.run(10_200)
  const codes = (rig.replies as unknown as VnodeReply[]).map(reply => reply.kind === 'failed' && reply.fault.code)
  t.same([isWritten(rig), codes], [false, ['overloaded']])
  rig.sendToVnode(replyTo => ({ ...replicate, replyTo }))
  rig.run()
  t.ok(isWritten(rig))
})

t.test('bulk writes: requests keep the table a little behind → a write goes on after a second', async t => {
  const rig = lagging(1 / 4)
  rig.sendToVnode(replyTo => ({ ...messages['a hint'], replyTo }))
  rig.run(900)
  t.notOk(isWritten(rig))
  rig.run(200)
  t.ok(isWritten(rig))
})

t.test('bulk writes: 32 MiB wait → further ones are refused, until a restart of the vnode frees that room', async t => {
  const rig = lagging(3 / 8)
  const large = { ...replicate, siblings: new Uint8Array(2 ** 20), isBulk: true } as const
  for (let count = 0; count < 34; count++) rig.sendToVnode(replyTo => ({ ...large, replyTo }))
  rig.run()
  t.equal(rig.replies.length, 2)
  rig.crashVnode()
  rig.run(100)
  t.equal(rig.shared.heldWrites.bytes, 0)
})
