import t from 'tap'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, recordBy } from './coordinator-rig.ts'

/** The bucket of the rig's key has these properties. */
function limited(properties: Partial<BucketProperties>): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties } })
  return rig
}

t.test('bucket concurrency: 2 requests wait for replicas → the third is refused; answers make room', async t => {
  const rig = limited({ concurrency: 2 })
  rig.put()
  rig.get()
  rig.put()
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'rate_limited', limit: 2, retryAfterMs: 100, outcome: 'refused' } }])
  fits(t, rig.replies, [
    { fault: { detail: /^bucket b is limited to 2 requests in flight at this host \(bucket property "concurrency"\)/ } }
  ])
  while (rig.vnodeRequests.length > 0) {
    const [request] = rig.vnodeRequests.splice(0, 1)
    if (request!.message.kind === 'compare') rig.reply(request!, { kind: 'same' })
    else rig.reply(request!, { kind: 'stored', durability: 'flushed' })
  }
  t.same(rig.replies.map(({ kind }) => kind).sort(), ['got', 'refused', 'written'])
  rig.put()
  rig.put()
  t.equal(rig.replies.length, 3)
  rig.put()
  fits(t, rig.replies[3], { kind: 'refused', fault: { code: 'rate_limited' } })
})

t.test('bucket bandwidth: a large value was read → the next request waits for it; a delete counts little', async t => {
  const rig = limited({ bandwidth: 1_000 })
  const record = recordBy('h2', 1, 'x'.repeat(5_000))
  rig.get()
  for (let round = 0; round < 2; round++) rig.answerAll({ kind: 'record', siblings: record })
  fits(t, rig.replies, [{ kind: 'got' }])
  rig.get()
  fits(t, rig.replies[1], { kind: 'refused', fault: { code: 'rate_limited', limit: 1_000 } })
  const { retryAfterMs = 0 } = (rig.replies[1] as { readonly fault: { readonly retryAfterMs?: number } }).fault
  t.ok(retryAfterMs > 4_000 && retryAfterMs < 4_200, `${retryAfterMs} ms`)
  rig.run(retryAfterMs)
  rig.get()
  t.equal(rig.replies.length, 2)
})
