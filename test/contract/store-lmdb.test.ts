// test: gate, own process
import t from 'tap'
import { LmdbHarness } from '../storage/lmdb-harness.ts'
import { storeContract } from './record-store-contract.ts'

void t.test('LMDB store, segments of 4 KB, sealed after 15 ms: records pass through log, memory table and LMDB', async t => {
  storeContract(t, async () => new LmdbHarness({ segmentBytes: 4_096, batchBytesMax: 2_048, sealAfterMs: 15, lazyFlushMs: 10 }))
})

void t.test('LMDB store, segments of the default size, sealed after 100 ms', async t => {
  storeContract(t, async () => new LmdbHarness({ sealAfterMs: 100 }))
})

void t.test('LMDB store, a hot cache of 4 KB, segments sealed after 15 ms', async t => {
  storeContract(t, async () => new LmdbHarness({ hotCacheBytes: 4_000, segmentBytes: 4_096, sealAfterMs: 15, lazyFlushMs: 10 }))
})

void t.test('LMDB store, a table in four parts, segments of 4 KB, sealed after 15 ms', async t => {
  const options = { segmentBytes: 4_096, batchBytesMax: 2_048, sealAfterMs: 15, lazyFlushMs: 10 }
  storeContract(t, async () => Object.assign(new LmdbHarness(options), { dividesFor: 4 }))
})
