import { createHash } from 'node:crypto'
import { type CausalContext, withCounter } from '../../model/causal-context.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Sibling, Siblings } from '../../model/versions/siblings.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'

/*
 * A merge of replicas can leave more siblings than clients may write. A restore can bring those back only by another merge.
 */

/** Room for the context, and for the metadata of all versions. */
const metadataBytes = 64 * 1024

/** Whether hosts may refuse these siblings if they are written one by one, beside a tombstone. */
export function areExcess(values: readonly Sibling[]): boolean {
  const bytes = values.reduce((sum, { value }) => sum + value.length, metadataBytes)
  return values.length >= limits.siblingsMax || (values.length > 1 && bytes > limits.keyRecordBytesMax)
}

/**
 * A record in which the values replace all that `seen` covers. Their dots have an id that is used only once. Like the id of a host
 * of another cluster, it is unique by chance.
 * @param values the oldest first
 */
export function rewritten(key: Key, values: readonly Sibling[], seen: CausalContext, nowMs: number): Siblings {
  const dots = values.map(({ vnode, counter }) => [vnode, counter])
  const hash = createHash('sha256')
    .update(JSON.stringify([key, dots, seen, nowMs]))
    .digest()
  const vnode = vnodeIdOf(hash.readUInt32LE(0) || 1, hash.readUInt16LE(4))
  const versions = values.map((value, at) => ({ ...value, vnode, counter: at + 1, modifiedMs: Math.floor(nowMs) + at }))
  return { context: withCounter(seen, vnode, versions.length), versions }
}
