// test: own process
import { cachedDataVersionTag } from 'node:v8'
import t from 'tap'
import { letHeapsDouble } from '../../deploy/threads/heap-growth.ts'

// The tag is a hash of V8's flags. It stays the same if V8 does not know a flag.
t.test('heap growth: Node was started with a growth of its own → no flag changes; without one → V8 accepts the flag', async t => {
  const before = cachedDataVersionTag()
  letHeapsDouble(['--heap-growing-percent=30'])
  letHeapsDouble(['--heap_growing_percent=30'])
  t.equal(cachedDataVersionTag(), before)
  letHeapsDouble(['--enable-source-maps'])
  t.not(cachedDataVersionTag(), before)
})
