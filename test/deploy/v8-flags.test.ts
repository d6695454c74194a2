// test: own process
import { cachedDataVersionTag } from 'node:v8'
import t from 'tap'
import { tuneV8 } from '../../deploy/threads/v8-flags.ts'

// The tag is a hash of V8's flags. It stays the same if V8 does not know a flag.
t.test('flags of V8: Node was started with its own → they stay; without them → V8 accepts each', async t => {
  const [growth, inlining] = ['--heap-growing-percent=30', '--max_inlined_bytecode_size_cumulative=900']
  const before = cachedDataVersionTag()
  tuneV8([growth, inlining])
  t.equal(cachedDataVersionTag(), before)
  tuneV8([inlining])
  const withGrowth = cachedDataVersionTag()
  t.not(withGrowth, before)
  tuneV8(['--enable-source-maps'])
  t.not(cachedDataVersionTag(), withGrowth)
})
