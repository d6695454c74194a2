import t from 'tap'
import { embeddedHeapOf } from '../../deploy/threads/thread-heaps.ts'

const mb = 2 ** 20

t.test('embedded heaps: the old generation is limited, unless Node allows less anyway or the hot cache is large', async t => {
  const oldMbOf = (cacheMb: number, ownMb: number) => embeddedHeapOf('data', cacheMb * mb, ownMb * mb).maxOldGenerationSizeMb
  t.same([oldMbOf(16, 4_144), oldMbOf(16, 259), oldMbOf(4_096, 4_144)], [2_047, undefined, undefined])
})

t.test('embedded heaps: the store’s main thread, itself limited, starts a data thread → that gets the same limit', async t => {
  const { maxOldGenerationSizeMb: oldMb = 0, maxYoungGenerationSizeMb: youngMb = 0 } = embeddedHeapOf('main', 0, 4_144 * mb)
  t.equal(embeddedHeapOf('data', 0, (oldMb + youngMb) * mb).maxOldGenerationSizeMb, oldMb)
})
