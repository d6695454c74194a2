import { resolverNameFault } from '../../../model/bucket-properties.ts'
import { errorOf, type StoreError } from '../../requests/errors.ts'
import type { Found } from './found.ts'
import { checkSource, MergeCalls, type MergeSource, mergeTimeoutMsDefault, mergeTimeoutMsMax } from './merge-function.ts'
import { mergedVersion } from './merged-expiry.ts'
import { bad, checkNames, wholeNumber } from '../operation-options.ts'
import type { StoreKey } from './store-key.ts'

export interface ResolverOptions {
  /** Time limit for one call, in milliseconds; default 1,000. */
  readonly timeoutMs?: number | undefined
  /** Called if the function failed, or its result cannot be stored. The read then returns the concurrent values. */
  readonly onFailure?: ((failure: MergeFailure) => void) | undefined
}

export interface MergeFailure {
  readonly resolver: string
  readonly bucket: string
  readonly key: StoreKey
  readonly error: Error
}

/** How long a client caches the `merge` property of a bucket. */
const keptMs = 10_000
const bucketsMax = 1_024
/** Maximum number of merge-and-write rounds for one read, if other clients keep writing. */
const roundsMax = 3

/** A registered merge function. */
export interface Resolver {
  readonly name: string
  readonly timeoutMs: number
  readonly source: MergeSource<never>
  readonly onFailure: ResolverOptions['onFailure']
}

/** A key to merge, with the bucket operations that the merge needs. */
export interface MergedKey<T> {
  readonly bucket: string
  readonly key: StoreKey
  /** Replaces exactly what was last read. @returns false if that would change an expiry, so nothing was written */
  write(value: T, found: Found<T>): Promise<boolean>
  read(): Promise<Found<T> | undefined>
}

/** The merge functions of a program, by name. A bucket selects one with its `merge` property. */
export class Resolvers {
  readonly calls = new MergeCalls()
  merged = 0
  failed = 0
  readonly #byName = new Map<string, Resolver>()
  readonly #ofBuckets = new Map<string, { readonly name: Promise<string>; readonly untilMs: number }>()
  readonly #mergeOf: (bucket: string) => Promise<string>
  readonly #nowMs: () => number

  /** @param mergeOf asks the cluster for a bucket's `merge` property; returns '' if it is not set */
  constructor(mergeOf: (bucket: string) => Promise<string>, nowMs: () => number) {
    this.#mergeOf = mergeOf
    this.#nowMs = nowMs
  }

  /** Whether any merge function is registered. If none is, reads need not fetch the properties of their bucket. */
  get isAny(): boolean {
    return this.#byName.size > 0
  }

  /** @throws {BadRequest} */
  add(name: string, source: MergeSource<never>, options: ResolverOptions): void {
    const wrong = resolverNameFault(name)
    if (wrong !== undefined) throw errorOf(wrong)
    checkSource(source)
    checkNames(options, ['timeoutMs', 'onFailure'])
    const { timeoutMs = mergeTimeoutMsDefault, onFailure } = options
    if (onFailure !== undefined && typeof onFailure !== 'function') throw bad('onFailure', onFailure, 'a function')
    this.#byName.set(name, { name, source, timeoutMs: wholeNumber('timeoutMs', timeoutMs, 1, mergeTimeoutMsMax), onFailure })
  }

  /** The merge function for a bucket; undefined if the bucket names none, or names one that this program has not registered. */
  async forBucket(bucket: string): Promise<Resolver | undefined> {
    if (!this.isAny) return undefined
    let known = this.#ofBuckets.get(bucket)
    if (known === undefined || known.untilMs <= this.#nowMs()) {
      if (this.#ofBuckets.size >= bucketsMax) this.#ofBuckets.clear()
      // If the program may not read the bucket's properties, it gets the concurrent values.
      known = { name: this.#mergeOf(bucket).catch(() => ''), untilMs: this.#nowMs() + keptMs }
      this.#ofBuckets.set(bucket, known)
    }
    return this.#byName.get(await known.name)
  }

  /** Merges concurrent values and writes the result back. @returns what the key holds afterwards */
  async merge<T>(target: MergedKey<T>, first: Found<T>): Promise<Found<T> | undefined> {
    const resolver = await this.forBucket(target.bucket)
    if (resolver === undefined) return first
    let found: Found<T> | undefined = first
    for (let round = 0; found !== undefined && found.siblings.length > 1 && round < roundsMax; round++) {
      const values = found.siblings.map(({ value }) => value)
      try {
        const value = (await this.calls.call(resolver.source, values, resolver.timeoutMs)) as T
        const isWritten = await this.#write(target, value, found)
        // The next read merges again.
        if (!isWritten) return { ...found, value, siblings: [mergedVersion(value, found.siblings)] }
      } catch (error) {
        this.failed++
        resolver.onFailure?.({ resolver: resolver.name, bucket: target.bucket, key: target.key, error: error as Error })
        return found
      }
      found = await target.read()
    }
    return found
  }

  /** @returns false if the values stay apart for now @throws {StoreError} the value cannot be stored */
  async #write<T>(target: MergedKey<T>, value: T, found: Found<T>): Promise<boolean> {
    try {
      if (!(await target.write(value, found))) return false
      this.merged++
      return true
    } catch (error) {
      const { code } = error as StoreError
      // Another client was faster.
      if (code === 'precondition_failed') return true
      if (code === 'bad_request' || code === 'too_large' || code === undefined) throw error
      return false
    }
  }
}
