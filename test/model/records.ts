import type { Sibling, Siblings } from '../../model/versions/siblings.ts'
import { covers, type VersionVector } from '../../model/versions/version-vector.ts'

/** A plain value that never expires. Its text is its dot. */
export function version(vnode: number, counter: number, more: Partial<Sibling> = {}): Sibling {
  const value = Buffer.from(`${vnode}:${counter}`)
  return { vnode, counter, value, contentType: '', modifiedMs: 0, expiresMs: 0, tombstone: false, ...more }
}

export function tombstone(vnode: number, counter: number, more: Partial<Sibling> = {}): Sibling {
  return version(vnode, counter, { value: Buffer.alloc(0), tombstone: true, ...more })
}

/** A record that has seen its versions and `vector`. @param versions in the order of their dots */
export function siblings(versions: readonly Sibling[], vector: VersionVector = []): Siblings {
  const cloud = versions
    .filter(({ vnode, counter }) => !covers(vector, vnode, counter))
    .flatMap(({ vnode, counter }) => [vnode, counter])
  return { context: { vector, cloud }, versions }
}
