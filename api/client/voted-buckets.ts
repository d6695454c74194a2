import type { StoreRequest, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { stampsId } from '../../model/consistent/shown-value.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import type { Request } from './request.ts'

/** Maximum number of buckets to remember. */
const bucketsMax = 1024

/**
 * The buckets that replies have shown to be consistent. In such a bucket the first owner of a key decides, so requests go
 * directly to it and no other owner is queried.
 */
export class VotedBuckets {
  readonly #names = new Set<string>()

  has({ message, to }: Request): boolean {
    return this.#names.size > 0 && to === undefined && this.#names.has(bucketOf((message as StoreRequest).key))
  }

  /** Called when a write is acknowledged. A special vnode id in its context shows that the bucket is consistent. */
  written({ message }: Request, { context }: Written): void {
    if (context.vector[0] === stampsId) this.add((message as StoreRequest).key)
  }

  add(key: Key): void {
    const bucket = bucketOf(key)
    if (this.#names.has(bucket)) return
    if (this.#names.size >= bucketsMax) this.#names.clear()
    this.#names.add(bucket)
  }
}
