import t from 'tap'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { limits } from '../../../model/limits.ts'
import type { Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { deflated } from '../../../model/versions/value-coding.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key } from './coordinator-rig.ts'

/** Puts without a context, one after the other, until one is refused. */
function fill(rig: CoordinatorRig, valueBytes: number): { readonly puts: number; readonly recordBytes: number } {
  let recordBytes = 0
  for (let puts = 0; ; puts++) {
    rig.put({}, { value: Buffer.alloc(valueBytes, puts) })
    const requests = rig.vnodeRequests.splice(0)
    if (requests.length === 0) return { puts, recordBytes }
    for (const { message } of requests) if (message.kind === 'replicate') recordBytes = message.siblings.length
    rig.replies.length = 0
  }
}

/** A record of concurrent versions, as it results from merging the replicas of hosts that were cut off from each other. */
function mergedRecord(versions: number, valueBytes: number, isDeflated = false): Uint8Array {
  const vnode = vnodeIdOf(9, 900)
  const record: Siblings = {
    context: { vector: [vnode, versions], cloud: [] },
    versions: Array.from({ length: versions }, (_, index) => {
      const plain = { value: Buffer.alloc(valueBytes, index), contentType: '' }
      const stored = isDeflated ? deflated(plain)! : plain
      return { vnode, counter: index + 1, ...stored, modifiedMs: index, expiresMs: 0, tombstone: false }
    })
  }
  return encodeSiblings(record)
}

/** Replicates a record to this host. */
function replicate(rig: CoordinatorRig, siblings: Uint8Array): void {
  rig.sendToVnode(replyTo => ({ kind: 'replicate', key, siblings, resolver: 'siblings', durability: 'flushed', replyTo }))
  rig.run()
  rig.replies.length = 0
}

function readHere(rig: CoordinatorRig): Siblings {
  rig.get({ replicas: 1 })
  const got = rig.replies.pop()
  if (got?.kind !== 'got') throw new Error(`the key could not be read: ${JSON.stringify(got)}`)
  return decodeSiblings(got.siblings)
}

for (const [valueBytes, puts] of [
  [10_000, limits.siblingsMax],
  [30_000, 22],
  [400_000, 1]
] as const) {
  t.test(`key room: puts of ${valueBytes} bytes without a context → ${puts} are stored, the next is refused`, async t => {
    const rig = new CoordinatorRig({ pairBytesMax: limits.pairBytesCeiling })
    const filled = fill(rig, valueBytes)
    t.equal(filled.puts, puts)
    fits(t, rig.replies, [
      { kind: 'refused', fault: { code: 'too_many_siblings', outcome: 'refused', detail: /read it and write/ } }
    ])
    t.ok(filled.recordBytes <= limits.keyRecordBytesMax)
    t.same(rig.crashes, [])
  })
}

t.test('key room: compressed values → they count with their plain size', async t => {
  for (const [versions, code] of [
    [10, undefined],
    [12, 'too_many_siblings']
  ] as const) {
    const rig = new CoordinatorRig()
    const record = mergedRecord(versions, 60_000, true)
    t.ok(record.length < 10_000)
    replicate(rig, record)
    rig.put({ replicas: 1 }, { value: Buffer.from('one more') })
    const reply = rig.replies.pop()
    t.equal(reply?.kind === 'refused' ? reply.fault.code : undefined, code)
    t.equal(rig.vnodeRequests.length > 0, code === undefined, 'sent to the other replicas only if accepted')
  }
})

t.test('key room: merged replicas exceed the limit → the key can be read, overwritten with its context, and deleted', async t => {
  for (const write of ['put', 'delete', 'delete without a context'] as const) {
    const rig = new CoordinatorRig()
    replicate(rig, mergedRecord(150, 10_000))
    const { context, versions } = readHere(rig)
    t.equal(versions.length, 150)
    rig.put({ replicas: 1 }, { value: Buffer.from('one more') })
    fits(t, rig.replies.pop(), { kind: 'refused', fault: { code: 'too_many_siblings' } })
    if (write === 'put') rig.put({ replicas: 1 }, { context })
    else rig.delete({ replicas: 1 }, write === 'delete' ? { context } : { context: undefined })
    for (let turn = 0; turn < 4; turn++)
      for (const { host, message } of [...rig.vnodeRequests]) {
        if (message.kind === 'compare') rig.answer(host, { kind: 'same' })
        else rig.stores(host)
      }
    fits(t, rig.replies, [{ kind: 'written' }], write)
  }
})

t.test(
  'key room: this host is the second owner, the key has eight siblings → further puts are passed on to the first owner',
  async t => {
    const rig = new CoordinatorRig({ order: ['h2', 'h1', 'h3', 'h4'] })
    const requests: VnodeMessage[] = []
    for (let puts = 0; puts < 20; puts++) {
      rig.put()
      requests.push(...rig.vnodeRequests.splice(0).map(({ message }) => message))
    }
    t.equal(requests.length, 2 * (limits.siblingsMax / 8))
    t.equal(rig.passedTo.length, 20 - limits.siblingsMax / 8)
    t.ok(rig.passedTo.every(host => host === 'h2'))
    rig.replies.length = 0
    rig.put({}, { hops: 2 })
    t.equal(rig.vnodeRequests.splice(0).length, 2, 'a write that was passed on twice is accepted here')
    t.equal(rig.passedOn[0]?.hops, 1)
    rig.put({}, { context: readHere(rig).context })
    t.equal(rig.vnodeRequests.length, 2, 'so is a write that replaces all siblings')
  }
)
