// test: gate
import t from 'tap'
import type { Key } from '../../model/key.ts'
import { BucketSamples } from '../../storage/packing/bucket-samples.ts'

t.test('samples: more buckets than are counted, written in turn → nearly all get one, also those that came last', async t => {
  const samples = new BucketSamples()
  const buckets = Array.from({ length: 1_100 }, (_, index) => `tenant-${index}`)
  const payload = new Uint8Array(0)
  for (let round = 0; round < 1_300; round++) for (const bucket of buckets) samples.note(bucket, 0, `k${round}` as Key, payload)
  t.ok(samples.complete.size > 1_000, `${samples.complete.size} samples`)
  t.ok(buckets.slice(1_024).some(bucket => samples.complete.has(bucket)))
})
