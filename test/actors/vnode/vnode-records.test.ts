import t from 'tap'
import { encodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import type { Ref } from '../../../bus/bus.ts'
import { bucketOf } from '../../../model/key.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { CoordinatorRig, key } from '../coordinator/coordinator-rig.ts'
import { listContext } from '../feed/list-rig.ts'
import { recordOf } from '../records.ts'
import { fits } from '../../patterns.ts'

type Way = (siblings: Uint8Array, replyTo: Ref<VnodeReply>) => VnodeMessage

const classes = { replicas: 3, others: [] }
const page = { intake: 'i', after: undefined, upTo: undefined, resolvers: [], floors: [] }
const pairsOf = (siblings: Uint8Array) => [{ key, siblings, digest: undefined }]
const ways: Record<string, Way> = {
  'a replica': (siblings, replyTo) => ({
    kind: 'replicate',
    key,
    siblings,
    resolver: 'siblings',
    durability: 'flushed',
    replyTo
  }),
  'a restore': (siblings, replyTo) => ({
    kind: 'offer',
    frame: encodeParcel(pairsOf(siblings)),
    isDry: false,
    work: 'backup',
    replyTo
  }),
  'a repair': (siblings, replyTo) => ({ kind: 'repair-record', key, siblings, replyTo }),
  'a transfer': (siblings, replyTo) => ({ kind: 'take', ...page, pairs: pairsOf(siblings), replyTo })
}

function ask(rig: CoordinatorRig, message: (replyTo: Ref<VnodeReply>) => VnodeMessage): unknown {
  rig.sendToVnode(message)
  rig.run(20)
  return rig.replies.pop()
}

for (const [name, way] of Object.entries(ways)) {
  t.test(`commit: ${name} brings a value that expires → the tree, the expiry lists and the feeds know`, async t => {
    const rig = new CoordinatorRig()
    const { changes, erasable } = rig.shared
    const roots = (): unknown => ask(rig, replyTo => ({ kind: 'roots', classes, replyTo }))
    const context = listContext()
    const list = changes.follow(bucketOf(key), 0, context)
    ask(rig, replyTo => ({ kind: 'begin-expiries', byMs: 0, lists: 1, replyTo: replyTo as never }))
    fits(t, roots(), { trees: [{ keys: 0 }] })
    const from = list.end
    ask(rig, replyTo => way(recordOf(vnodeIdOf(9, 1), 1, { expiresMs: 4e12 }), replyTo))
    fits(t, roots(), { trees: [{ keys: 1 }] })
    t.same([changes.expiries.size, erasable.listOf(0)!.size], [1, 1])
    const noted = list.after(from, 10, context).notes.map(({ note }) => [note.key, note.expires])
    t.same(noted, name === 'a transfer' ? [] : [[key, true]])
  })

  t.test(`commit: ${name} brings a tombstone → the vnode wants a floor`, async t => {
    const rig = new CoordinatorRig()
    const wanted = (): unknown => ask(rig, replyTo => ({ kind: 'want-floor', classes, replyTo }))
    fits(t, wanted(), { tombstones: 0 })
    ask(rig, replyTo => way(recordOf(vnodeIdOf(9, 1), 1, { tombstone: true, value: Buffer.alloc(0) }), replyTo))
    fits(t, wanted(), { classes: [3], tombstones: 1 })
  })
}
