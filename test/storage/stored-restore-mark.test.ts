import t from 'tap'
import { openRestores } from '../../actors/vnode/moves/vnode-restore.ts'
import type { Key } from '../../model/key.ts'
import { put } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const stored = '0109010001010001000101000000000000000000125b226361727473222c226f7264657273225d'

t.test('the mark of an open restore, as it was first stored with its buckets → it holds up those buckets', async t => {
  const harness = new LmdbHarness()
  t.teardown(() => harness.end())
  const store = await harness.open()
  await put(store, 3, '\0r9e5397f8f0758cd8' as Key, Buffer.from(stored, 'hex'))
  t.strictSame(openRestores(store, 3), [
    { cause: 'restore', bucket: 'carts' },
    { cause: 'restore', bucket: 'orders' }
  ])
})
