import type { Sibling } from '../../model/versions/siblings.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'

/** An encoded record with a single version: the first write to its key. */
export function recordOf(vnode: number, counter: number, change: Partial<Sibling> = {}): Uint8Array {
  const version: Sibling = {
    vnode,
    counter,
    value: Buffer.from('v'),
    contentType: '',
    modifiedMs: counter,
    expiresMs: 0,
    tombstone: false,
    ...change
  }
  return encodeSiblings({ context: { vector: [vnode, counter], cloud: [] }, versions: [version] })
}
