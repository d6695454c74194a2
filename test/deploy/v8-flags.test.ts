// test: own process
import { spawnSync } from 'node:child_process'
import { cachedDataVersionTag } from 'node:v8'
import t from 'tap'
import { tuneV8 } from '../../deploy/threads/v8-flags.ts'

// The tag is a hash of V8's flags. It stays the same if V8 does not know a flag, and leaves out that for parallel scavenges.
t.test('flags of V8: Node was started with its own → they stay; without them → V8 accepts each', async t => {
  const own = ['--heap-growing-percent=30', '--allocation_site_pretenuring']
  if (Number.parseInt(process.versions.v8, 10) === 13) own.push('--scavenger-max-new-space-capacity-mb=16')
  let before = cachedDataVersionTag()
  tuneV8(own)
  t.equal(cachedDataVersionTag(), before)
  while (own.length > 0) {
    const flag = own.pop()!
    tuneV8([...own, '--enable-source-maps'])
    t.not(cachedDataVersionTag(), before, flag)
    before = cachedDataVersionTag()
  }
})

t.test('flags of V8: set in this version of Node → nothing is printed', async t => {
  const script = `import('${new URL('../../deploy/threads/v8-flags.js', import.meta.url).href}').then(({ tuneV8 }) => tuneV8([]))`
  const { status, stdout, stderr } = spawnSync(process.execPath, ['--eval', script], { encoding: 'utf8' })
  t.strictSame([status, stdout, stderr], [0, '', ''])
})
