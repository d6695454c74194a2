import type { BucketProperties } from '../../model/bucket-properties.ts'
import { bucketOf, type Key } from '../../model/key.ts'

/** What a read of a key has to show. Values are unique, and each element of a set counts as a value. */
export interface Entry {
  readonly must: readonly string[]
  /** Further values that it may show, where the manual promises neither. The next read decides. */
  readonly may: readonly string[] | 'any'
  /** Whether it has to show at least one value. */
  readonly hasValue: boolean
  /** All values and deletes that led to this state. */
  readonly seen: readonly string[]
  /** Whether values were written again under new versions, or two pasts were mixed. `seen` then no longer orders them. */
  readonly isRewritten: boolean
}

export type Properties = Partial<BucketProperties>

const absent: Entry = Object.freeze({ must: [], may: [], hasValue: false, seen: [], isRewritten: false })

/** The model of a cluster, a backup or a set of snapshots: plain maps, changed as the manual says. */
export class Expected {
  readonly keys: Map<Key, Entry>
  /** For each bucket, the sets of properties from which each of its properties may come. Usually there is one. */
  readonly buckets: Map<string, readonly Properties[]>

  constructor(copied?: Expected) {
    this.keys = new Map(copied?.keys)
    this.buckets = new Map(copied?.buckets)
  }

  entry(key: Key): Entry {
    return this.keys.get(key) ?? absent
  }

  properties(bucket: string): Properties {
    return this.buckets.get(bucket)?.[0] ?? {}
  }

  /** The key has exactly these values. @param event a unique name, if a delete caused that */
  set(key: Key, values: readonly string[], ...event: string[]): void {
    const { seen, isRewritten } = this.entry(key)
    this.keys.set(key, { ...absent, must: values, seen: union(seen, [...values, ...event]), isRewritten })
  }

  /** @returns what is wrong with the values of a read; undefined if nothing is */
  mismatch(key: Key, values: readonly string[]): string | undefined {
    const { must, may, hasValue } = this.entry(key)
    const missing = without(must, values)
    const extra = may === 'any' ? [] : without(values, union(must, may))
    if (missing.length > 0) return `lacks ${missing.join(', ')}, and shows ${values.join(', ') || 'nothing'}`
    if (extra.length > 0) return `shows ${extra.join(', ')}, but should show ${must.join(', ') || 'nothing'}`
    return hasValue && values.length === 0 ? 'has lost its value' : undefined
  }

  /** All copies of the key are gone. */
  lose(key: Key): void {
    const entry = this.entry(key)
    this.keys.set(key, { ...absent, may: entry.must, seen: entry.seen, isRewritten: true })
  }

  /** Each replica of the key may be as it is now, or as in `other`. */
  mix(key: Key, other: Expected): void {
    const [own, theirs] = [this.entry(key), other.entry(key)]
    const isSame = own.seen.length === theirs.seen.length && without(own.seen, theirs.seen).length === 0
    this.keys.set(key, {
      must: own.must.filter(value => theirs.must.includes(value)),
      may: union(own.must, theirs.must),
      hasValue: false,
      seen: union(own.seen, theirs.seen),
      isRewritten: own.isRewritten || theirs.isRewritten || !isSame
    })
  }

  /** After `restore --mirror`, the bucket's keys equal the backup's. */
  mirror(backup: Expected, bucket: string, event: string): void {
    for (const key of this.#keysWith(backup, bucket)) {
      const [own, { must, seen }] = [this.entry(key), backup.entry(key)]
      this.keys.set(key, { ...absent, must, seen: [...union(own.seen, seen), event], isRewritten: true })
    }
  }

  /**
   * A restore brings back what was lost, and nothing that was deleted or replaced.
   * @param deleted `as-new`: keys without a value get the backup's; `kept`: values that may have been deleted stay out
   */
  restore(backup: Expected, bucket: string, deleted?: 'as-new' | 'kept'): void {
    const { type = 'plain', resolver = 'siblings' } = this.properties(bucket)
    const keepsAll = type === 'set' || (type === 'plain' && resolver === 'siblings')
    for (const key of this.#keysWith(backup, bucket)) {
      const [own, theirs] = [this.entry(key), backup.entry(key)]
      const seen = union(own.seen, theirs.seen)
      const isRewritten = own.isRewritten || theirs.isRewritten
      const isKnown = seen.length === own.seen.length
      const lost = deleted === 'kept' ? [] : without(theirs.must, own.seen)
      const staying = isKnown && !isRewritten ? own.must : without(own.must, without(theirs.seen, theirs.must))
      const isOrdered = keepsAll || own.seen.length === 0 || (isKnown && !isRewritten)
      const isMinted = deleted === 'as-new' && own.must.length === 0 && theirs.must.length > 0
      const may = union(own.must, isRewritten || isMinted ? theirs.must : without(theirs.must, own.seen))
      const hasValue = isMinted || (!isOrdered && own.must.length > 0 && theirs.must.length > 0)
      // A backup lacks purged tombstones, so the cluster may not learn what had been deleted before it.
      const hasGaps = without(theirs.seen, union(own.seen, theirs.must)).length > 0
      const entry = { must: isOrdered ? union(staying, lost) : [], may, hasValue, seen }
      if (this.hasOtherType(backup, bucket)) this.keys.set(key, { ...absent, must: staying, may: 'any', seen, isRewritten: true })
      else this.keys.set(key, { ...entry, isRewritten: isRewritten || isMinted || hasGaps || !isOrdered || deleted === 'kept' })
    }
  }

  /**
   * A restore sets the properties of a bucket that never had any, and leaves others alone.
   * @param mayRevive whether a bucket without keys may get back properties that were removed
   */
  restoreProperties(backup: Expected, bucket: string, mayRevive: boolean): void {
    const [own, theirs] = [this.properties(bucket), backup.properties(bucket)]
    const isEmpty = this.#keysWith(backup, bucket).every(key => this.entry(key).must.length === 0)
    const revived = Object.keys(own).length === 0 ? theirs : { type: theirs.type ?? 'plain', ...own }
    if (!this.buckets.has(bucket)) this.buckets.set(bucket, [theirs])
    else if (mayRevive && isEmpty) this.buckets.set(bucket, [own, revived])
  }

  /** If so, a restore converts values, and fails for those that do not fit. */
  hasOtherType(backup: Expected, bucket: string): boolean {
    return this.buckets.has(bucket) && (this.properties(bucket).type ?? 'plain') !== (backup.properties(bucket).type ?? 'plain')
  }

  /** A key that the cluster never had is doubtful only if it needs a new version, in a bucket that may have had deletes. */
  mayDoubt(backup: Expected, key: Key, isForeign: boolean): boolean {
    if (this.keys.get(key)?.seen.length !== 0) return true
    const bucket = bucketOf(key)
    const isByValue = (isForeign && this.properties(bucket).type === 'consistent') || this.hasOtherType(backup, bucket)
    return isByValue && this.#keysWith(backup, bucket).some(each => this.entry(each).seen.length > 0)
  }

  #keysWith(other: Expected, bucket: string): Key[] {
    return union([...this.keys.keys()], [...other.keys.keys()]).filter(key => bucketOf(key) === bucket)
  }
}

export function union<T>(some: readonly T[], others: readonly T[]): T[] {
  return [...new Set([...some, ...others])]
}

export function without<T>(some: readonly T[], others: readonly T[]): T[] {
  return some.filter(each => !others.includes(each))
}
