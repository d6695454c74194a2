import t from 'tap'
import type { GetRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { bucketOf } from '../../../model/key.ts'
import { ReadCacheWriter } from '../../../storage/read-cache.ts'
import { CoordinatorRig, key, self } from './coordinator-rig.ts'

/** What differs from a plain get of a flushed record at its only owner. */
interface Given {
  readonly isUnflushed?: true
  readonly order?: readonly string[]
  readonly properties?: Partial<BucketProperties>
  readonly options?: GetRequest['options']
  readonly changesRing?: true
}

const cases: Readonly<Record<string, readonly [Given, isCached: boolean]>> = {
  'a flushed record → cached': [{}, true],
  'its write may still fail → not cached': [{ isUnflushed: true }, false],
  'a second owner → not cached': [{ order: [self, 'h2'] }, false],
  'a get with options → not cached': [{ options: { receipt: true } }, false],
  'a limit on the rate → not cached': [{ properties: { rate: 1_000 } }, false],
  'a limit on the bandwidth → not cached': [{ properties: { bandwidth: 1_000_000 } }, false],
  'a limit on concurrency → not cached': [{ properties: { concurrency: 100 } }, false],
  'the ring changes afterwards → forgotten': [{ changesRing: true }, false]
}

for (const [name, [{ isUnflushed, order = [self], properties = {}, options, changesRing }, isCached]] of Object.entries(cases))
  t.test(`read cache: ${name}`, async t => {
    const readCache = new ReadCacheWriter(new SharedArrayBuffer(4_096))
    const rig = new CoordinatorRig({ order, flushMs: 100, readCache })
    rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties } })
    rig.put()
    if (!isUnflushed) rig.run(200)
    rig.gets(1, options)
    if (changesRing) rig.setRing({})
    rig.run()
    t.strictSame([readCache.read(key) !== undefined, rig.crashes], [isCached, []])
  })
