// test: own process
import fs from 'node:fs'
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import t from 'tap'

// The platform is read once, when this module loads. LMDB has to see the real one.
const { platform } = process
Object.defineProperty(process, 'platform', { value: 'darwin' })
await import('../../storage/file-operations.ts')
Object.defineProperty(process, 'platform', { value: platform })
const { keyOfText } = await import('../../model/key.ts')
const { put } = await import('../contract/store-harness.ts')
const { LmdbHarness } = await import('./lmdb-harness.ts')

const valueBytes = 1_500

t.test('macOS: writes, while segments fill and are reused → each step waits for a full flush of what it depends on', async t => {
  /** What was written to each descriptor since its last flush. A segment may be sealed, and the next one opened, while a write is acknowledged. */
  const unflushed = new Map<unknown, 'header' | 'batch'>()
  const has = (what: 'header' | 'batch'): boolean => [...unflushed.values()].includes(what)
  const steps: string[] = []
  t.capture(
    fs,
    'write',
    noting(fs.write, ([fd, , , length, position]) => {
      if (position === 0) unflushed.set(fd, 'header')
      else if (Number(length) > valueBytes) unflushed.set(fd, 'batch')
    })
  )
  t.capture(
    fs,
    'fdatasync',
    noting(fs.fdatasync, ([fd]) => unflushed.delete(fd))
  )
  t.capture(
    fs,
    'rename',
    noting(fs.rename, () => steps.push(has('header') ? 'reused before a flush' : 'reused'))
  )
  const { open } = promises
  t.capture(promises, 'open', async (path: string, flags: string) => {
    const file = await open(path, flags)
    file.datasync = noting(file.datasync.bind(file), () => steps.push(`flushed ${basename(path)}`))
    return file
  })
  for (const name of ['rename', 'unlink'] as const)
    t.capture(
      promises,
      name,
      noting(promises[name], ([path]) => steps.push(String(path).endsWith('.log') ? 'retired' : 'marked'))
    )
  syncBuiltinESMExports()

  const harness = new LmdbHarness({ segmentBytes: 2_000, sealAfterMs: 5 })
  t.teardown(() => harness.end())
  const store = await harness.open()
  for (let number = 0; number < 4; number++) {
    t.equal(await put(store, 1, keyOfText('b', `k${number}`), Buffer.alloc(valueBytes), 'flushed'), undefined)
    t.equal(has('batch'), false, 'a write is acknowledged after its flush')
    await harness.settled(store)
  }
  t.strictSame(new Set(steps), new Set(['flushed data.mdb', 'marked', 'retired', 'reused']))
  t.match(steps.filter(step => step !== 'reused').join(), /^((flushed data\.mdb,){3,4}marked,retired,?)+$/)
})

function noting<F extends (...words: never[]) => unknown>(call: F, note: (words: readonly unknown[]) => unknown): F {
  return ((...words: never[]) => {
    note(words)
    return call(...words)
  }) as F
}
