import type { Got, QuorumOptions, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { keepTtl, noOptions } from '../../actors/coordinator/option-table.ts'
import { hostsOfAll } from '../../actors/ring/ring-view.ts'
import { type BucketProperties, hasProperties, type PropertyChanges } from '../../model/bucket-properties.ts'
import { decodeContext, join, type CausalContext } from '../../model/causal-context.ts'
import { isFault } from '../../model/fault.ts'
import { type Key, pairTooLarge } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { live } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { wireOfAll, wireOfSetsAndLocks } from '../../model/wire-version.ts'
import { ttlPropertyOf } from '../../model/unix-time.ts'
import type { AdminReply } from '../../ops/operations.ts'
import { bytesType } from '../json-value.ts'
import { abortable, type AbortOptions, type CallOptions, checkAbort, signalOf } from '../requests/abort.ts'
import { abortableWrite } from './calls/abortable-write.ts'
import { type AppliedValue, applyOperation, type ApplyOptions, type ValueOperation } from './calls/apply-operation.ts'
import { BatchWindow } from './calls/batch-window.ts'
import {
  type BatchOptions,
  carryOut,
  checkBatch,
  type KeyOutcome,
  type Operation,
  type Outcome,
  together
} from './calls/batch.ts'
import type { BucketPorts, KeysOptions } from './bucket-ports.ts'
import { ChangeFeed, type ChangesOptions } from './feeds/change-feed.ts'
import type { Cleared, ClearOptions } from './calls/clear.ts'
import { increment, type Incremented, type IncrementOptions } from './calls/increment.ts'
import { take, type TakeOptions } from './calls/take.ts'
import { badRequest, errorOf, Forbidden, type StoreError } from '../requests/errors.ts'
import {
  foundOf,
  mayExpire,
  readingOf,
  storedOf,
  versionOf,
  type Found,
  type Reading,
  type Stored,
  type Version
} from './values/found.ts'
import { withKeptType } from './values/kept-type.ts'
import type { CallKind, KeyLine } from './calls/key-line.ts'
import {
  checkedListing,
  type Entry,
  type EntryPage,
  type EntryReader,
  firstEntries,
  listedEntries,
  listedKeys
} from './calls/listed-keys.ts'
import { checkSource, type MergeSource, mergeTimeoutMsDefault, mergeTimeoutMsMax } from './values/merge-function.ts'
import { type MergeTrial, pagesOf, type TrialOptions, trialOf, trialPageKeys } from './values/merge-trial.ts'
import { mergedTtl } from './values/merged-expiry.ts'
import {
  bad,
  checkNames,
  flag,
  ifMatchOf,
  optionNames,
  readOrderOf,
  readQuorum,
  timeoutOf,
  traceparentOf,
  ttlOf,
  wholeNumber,
  writeQuorum,
  type PutBytesOptions,
  type PutOptions,
  type ReadOptions,
  type SetBytesOptions,
  type SetOptions,
  type TouchOptions,
  type WriteOptions
} from './operation-options.ts'
import { FailingFast } from './calls/failing-fast.ts'
import { isObject } from '../../model/value-checks.ts'
import type { SessionMemory } from './calls/session-memory.ts'
import { StoreCore, touchOf } from '../requests/store-core.ts'
import { copyOfKey, keyIn, type StoreKey } from './values/store-key.ts'
import {
  update,
  updateAttemptsDefault,
  updateAttemptsMax,
  type Change,
  type Updated,
  type UpdatedBy,
  type UpdatedKey,
  type UpdateOptions
} from './calls/update.ts'
import { JsonCodec, ownBytesOf, type EncodedValue, type ValueCodec } from './values/value-codec.ts'
import { type DeletesHide, deletesIn, leavingTombstone, withoutDeleted } from './values/winning-deletes.ts'
import type { StoreWatch, WatchOptions } from './watches/watch.ts'
import { checkSeconds } from './duration-warnings.ts'

/** A host waits up to this long for the others to learn of a new type or n, before it answers. */
export const spreadMs = 4_000

/** The properties of a bucket: its own, and otherwise the cluster's defaults. docs/configuration.md explains them. */
export interface Properties extends Omit<BucketProperties, 'home'> {
  /** Only while `n` changes. */
  readonly resizing?: AdminReply<'bucket-get'>['resizing']
}

/**
 * The keys and values of one bucket.
 * @typeParam T type of its values; default `unknown`
 * @typeParam K type of the keys in results: `string` if all its keys are text
 */
export class Bucket<T = unknown, K extends StoreKey = StoreKey> {
  readonly name: string
  readonly #ports: BucketPorts
  readonly #codec: ValueCodec<T>
  readonly #session: SessionMemory | undefined

  /** @internal created by `Store.bucket` */
  constructor(name: string, ports: BucketPorts, codec: ValueCodec<T>, session: SessionMemory | undefined) {
    this.name = name
    this.#ports = ports
    this.#codec = codec
    this.#session = session
  }

  /**
   * @internal A twin of this bucket for the adapters. Its deletes always leave a tombstone, which hides concurrent values from
   * `get`, `getMany` and `entries`. If it hides `all`, an `update` of a deleted key writes nothing.
   */
  withWinningDeletes(deletesHide: DeletesHide): Bucket<T, K> {
    return new Bucket(this.name, { ...this.#ports, deletesHide }, this.#codec, this.#session)
  }

  /** @internal A twin of this bucket whose `update` pauses for at most this multiple of the time of a lost attempt. */
  withShortPauses(pauseFactorMax: number): Bucket<T, K> {
    return new Bucket(this.name, { ...this.#ports, pauseFactorMax }, this.#codec, this.#session)
  }

  /** @internal A twin of this bucket for the adapters: see `FailingFast`. */
  failingFast(): Bucket<T, K> {
    const { core, timeoutMs } = this.#ports
    if (!(core instanceof StoreCore)) return this
    const fast = new FailingFast(core, timeoutMs)
    const ports: BucketPorts = {
      ...this.#ports,
      core: fast,
      clear: (...call) => fast.refusal() ?? this.#ports.clear(...call)
    }
    return new Bucket(this.name, ports, this.#codec, this.#session)
  }

  /**
   * @returns undefined if the key has no value, or it was deleted or has expired
   * @throws {StoreError}
   */
  async get(key: StoreKey, options?: ReadOptions): Promise<Found<T> | undefined> {
    const name = keyIn(this.name, key)
    if (this.#ports.resolvers.isAny) return this.#getMerged(name, copyOfKey(key), options)
    // The usual read awaits a single promise.
    const got = await (options === undefined ? this.#askPlainly(name) : this.#ask(name, options))
    const reading = this.#reading(got, options)
    return this.#found(name, got, 'versions' in reading ? reading : await reading)
  }

  /** Whether the key has a value. It costs as much as `get`, but decodes nothing. @throws {StoreError} */
  async has(key: StoreKey, options?: ReadOptions): Promise<boolean> {
    const got = await this.#ask(keyIn(this.name, key), options)
    return (await this.#reading(got, options)).versions.length > 0
  }

  /** The value's bytes as stored, regardless of the bucket's codec. @throws {StoreError} */
  async getBytes(key: StoreKey, options?: ReadOptions): Promise<Found<Uint8Array> | undefined> {
    const got = await this.#ask(keyIn(this.name, key), options)
    return foundOf(got, await this.#reading(got, options), rawBytes)
  }

  /**
   * Stores the value in place of all that the key holds. Only writes at the same time can leave siblings.
   * @param value any value that has a JSON form, or `Uint8Array`, unless the bucket has its own codec
   * @throws {StoreError} its `outcome` is `indeterminate` if the value may have been stored despite the error
   */
  async set(key: StoreKey, value: T, options?: SetOptions): Promise<Stored> {
    const name = keyIn(this.name, key)
    return storedOf(await this.#write(name, this.#encoded(name, value, options), options, optionNames.set, 'set'))
  }

  /** As `set`, for bytes that are stored unchanged, with a content type. @throws {StoreError} */
  async setBytes(key: StoreKey, bytes: Uint8Array, options?: SetBytesOptions): Promise<Stored> {
    return storedOf(await this.#write(keyIn(this.name, key), typed(bytes, options), options, optionNames.setBytes, 'set'))
  }

  /**
   * Gives the key's value a new time to live, from now. It never undoes a write or a delete, even one at the same time.
   * @param seconds 0: the value never expires
   * @returns false if the key has no value
   * @throws {StoreError}
   */
  async touch(key: StoreKey, seconds: number, options?: TouchOptions): Promise<boolean> {
    if (options?.signal !== undefined) return this.#abortably(options, (bucket, rest) => bucket.touch(key, seconds, rest))
    const name = keyIn(this.name, key)
    const quorum = writeQuorum(options, optionNames.touch)
    const timeoutMs = timeoutOf(options?.timeoutMs, this.#ports.timeoutMs)
    if (seconds === undefined) throw bad('ttl', seconds, 'a number of seconds; 0 for no expiry')
    const touch = touchOf(name, ttlOf(seconds, this.name), ifMatchOf(options?.ifMatch))
    const traceparent = traceparentOf(options)
    const send = () => this.#ports.core.put(touch, quorum, timeoutMs, traceparent)
    const kind: CallKind = touch.ifMatch === '' ? `shared touch ${touch.ttlSeconds}` : 'alone'
    // A session does not remember the context of the reply, which covers values that it has not seen.
    return (await this.#inTurn(name, kind, timeoutMs, send)).digest !== undefined
  }

  /**
   * Stores the value in place of those that `context` has seen. All others stay beside it, as siblings.
   * @param value as for `set`
   * @throws {StoreError} its `outcome` is `indeterminate` if the value may have been stored despite the error
   */
  async put(key: StoreKey, value: T, options?: PutOptions): Promise<Stored> {
    const name = keyIn(this.name, key)
    const encoded = this.#encoded(name, value, options)
    return storedOf(await this.#write(name, encoded, options, optionNames.put, modeOf(options)))
  }

  /** Stores the value only if the key has none. @throws {KeyExists} */
  async create(key: StoreKey, value: T, options?: PutOptions): Promise<Stored> {
    if (options?.create === false)
      throw badRequest('create() does not accept { create: false }: leave the option out, or use put()')
    const written = await this.#write(keyIn(this.name, key), ownBytesOf(this.#codec, value), options, optionNames.put, 'create')
    return storedOf(written)
  }

  /** Stores bytes unchanged, with a content type. @throws {StoreError} */
  async putBytes(key: StoreKey, bytes: Uint8Array, options?: PutBytesOptions): Promise<Stored> {
    const encoded = typed(bytes, options)
    return storedOf(await this.#write(keyIn(this.name, key), encoded, options, optionNames.putBytes, modeOf(options)))
  }

  /**
   * Succeeds even if the key has no value. Without a context, it deletes the versions that a quorum holds now.
   * @throws {StoreError}
   */
  async delete(key: StoreKey, options?: WriteOptions): Promise<Stored> {
    if (options?.signal !== undefined) return this.#abortably(options, (bucket, rest) => bucket.delete(key, rest))
    const name = keyIn(this.name, key)
    const quorum = writeQuorum(options, optionNames.delete)
    const timeoutMs = timeoutOf(options?.timeoutMs, this.#ports.timeoutMs)
    const given = contextOf(options?.context)
    const ifMatch = ifMatchOf(options?.ifMatch)
    const traceparent = traceparentOf(options)
    const { core, deletesHide } = this.#ports
    const send = () => {
      const deleting = core.delete({ key: name, context: given, ifMatch }, quorum, timeoutMs, traceparent)
      if (deletesHide === undefined) return deleting
      return leavingTombstone(
        deleting,
        async () => this.#reading(await core.get(name, noOptions, timeoutMs, traceparent), { timeoutMs }),
        context => core.delete({ key: name, context, ifMatch: '' }, quorum, timeoutMs, traceparent)
      )
    }
    const session = this.#session
    const kind = given === undefined && ifMatch === '' ? 'shared delete' : 'alone'
    if (session === undefined) return storedOf(await this.#inTurn(name, kind, timeoutMs, send))
    return this.#inTurn(name, 'alone', timeoutMs, async () => {
      const written = await send()
      session.remember(name, written.context)
      return storedOf(written)
    })
  }

  /**
   * Reads, changes and writes a value, on condition that the key has not changed meanwhile. If it has, the update starts over.
   * @param change gets undefined if there is no value; if it returns undefined, nothing is written. It may be called several
   * times
   * @returns what was written; undefined if `change` returned undefined
   * @throws {TooManySiblings} there are concurrent values and no `merge`
   * @throws {PreconditionFailed} the key changed during each of the `attempts`
   * @throws {StoreError} `outcome` is `indeterminate` if the change may have been stored; it is not repeated then
   */
  update<R extends T>(
    key: StoreKey,
    change: (value: T | undefined) => R | Promise<R>,
    options?: UpdateOptions<T>
  ): Promise<UpdatedBy<T, R>>
  /** If `change` returns undefined, nothing is written, and the result is undefined. */
  // With the same type parameter as above, a wrapper or a test double still gets the types of its parameters.
  update<R extends T>(
    key: StoreKey,
    change: (value: T | undefined) => R | T | undefined | Promise<R | T | undefined>,
    options?: UpdateOptions<T>
  ): Promise<Updated<T> | undefined>
  update(key: StoreKey, change: Change<T>, options: UpdateOptions<T> = {}): Promise<Updated<T> | undefined> {
    try {
      checkNames(options, ['merge', 'attempts', 'timeoutMs', 'ttl', 'signal'])
      if (options.signal !== undefined) return this.#abortably(options, (bucket, rest) => bucket.update(key, change, rest))
      if (options.merge !== undefined && typeof options.merge !== 'function')
        throw badRequest('merge is not a function: pass one, or leave it out to use the merge function of the bucket')
      const attemptsMax =
        options.attempts === undefined ? updateAttemptsDefault : wholeNumber('attempts', options.attempts, 1, updateAttemptsMax)
      const name = keyIn(this.name, key)
      const timeoutMs = timeoutOf(options.timeoutMs, this.#ports.timeoutMs)
      const ttlSeconds = ttlOf(options.ttl, this.name)
      const { merge } = options
      return this.#inTurn(name, 'update', timeoutMs, line =>
        update(this.#updated(line, timeoutMs, ttlSeconds), change, merge, attemptsMax)
      )
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * Adds to a whole number at the key's first owner. A key without a value counts as 0. In a consistent bucket the call is
   * linearizable. In a plain bucket, a network partition can lose increments, or give two callers the same number.
   * @throws {BadRequest} the value is not a whole number, or the result would not be a safe integer
   * @throws {StoreError} `outcome` is `indeterminate` if the amount may have been added; it is not repeated then
   */
  async increment(key: StoreKey, options?: IncrementOptions): Promise<Incremented> {
    if (options?.signal !== undefined) return this.#abortably(options, (bucket, rest) => bucket.increment(key, rest))
    return increment(this.#ports, keyIn(this.name, key), options, this.#session)
  }

  /**
   * Deletes the key's value and returns it. In a consistent bucket, at most one caller gets it. In a plain bucket, callers on both
   * sides of a network partition can get it.
   * @returns what `get` would have returned; undefined if the key has no value
   * @throws {PreconditionFailed} the key changed during each of 64 attempts
   * @throws {StoreError} `outcome` is `indeterminate` if the value may have been deleted
   */
  async take(key: StoreKey, options?: TakeOptions): Promise<Found<T> | undefined> {
    if (options?.signal !== undefined) return this.#abortably(options, (bucket, rest) => bucket.take(key, rest))
    const name = keyIn(this.name, key)
    const quorum = writeQuorum(options, optionNames.take)
    const timeoutMs = timeoutOf(options?.timeoutMs, this.#ports.timeoutMs)
    const traceparent = traceparentOf(options)
    const { core, cached, order, resolvers, pause, random, nowMs } = this.#ports
    const ownKey = copyOfKey(key)
    let receipt: Found<T>['receipt']
    const remove = async (ifMatch: string): Promise<void> => {
      const written = await core.delete({ key: name, context: undefined, ifMatch }, quorum, timeoutMs, traceparent)
      this.#session?.remember(name, written.context)
      receipt = written.receipt
    }
    const taken = await this.#inTurn(name, 'alone', timeoutMs, line => {
      const read = async (asked: QuorumOptions): Promise<Found<T> | undefined> => {
        const got = await ((asked === noOptions ? cached?.get(name) : undefined) ?? core.get(name, asked, timeoutMs, traceparent))
        const found = this.#found(name, got, await this.#reading(got, { timeoutMs }))
        if (found === undefined || found.siblings.length < 2 || !resolvers.isAny) return found
        return order.callBack(line, () => this.#merged(ownKey, got, found, { timeoutMs }))
      }
      return take({ read, delete: remove, pause, random, nowMs }, quorum)
    })
    return taken && { ...taken, receipt }
  }

  /**
   * Changes a counter, set, map, register or flag, without reading it first and without conflicts with other writers.
   * @returns the new value
   * @throws {StoreError} `outcome` is `indeterminate` if the change may have been made: apply it again with the same `id`
   */
  async apply(key: StoreKey, operation: ValueOperation, options?: ApplyOptions): Promise<T> {
    return (await this.#apply(key, operation, options)).value as T
  }

  /**
   * Reads many keys at once: each host is asked for all of its keys together.
   * @returns one outcome for each key, in the order of `keys`
   * @throws {BadRequest} an option is not valid
   */
  async getMany(keys: readonly K[], options?: ReadOptions): Promise<KeyOutcome<T, K>[]> {
    if (!Array.isArray(keys)) throw badRequest('the "keys" argument is not an array: use get for a single key')
    readQuorum(options)
    const bucket = this.#forBatch()
    const outcomeOf = async (key: K): Promise<KeyOutcome<T, K>> => {
      try {
        return { key, ok: true, found: await bucket.get(key, options) }
      } catch (error) {
        return { key, ok: false, error: error as StoreError }
      }
    }
    return abortable(options ?? {}, () => Promise.all(Array.from(keys as readonly K[], outcomeOf)))
  }

  /**
   * Runs many operations at once; those on one key run in order. It is not a transaction: a failure is reported in the
   * operation's outcome and does not stop the others. So is an abort after the batch has begun.
   * @returns one outcome for each operation, in the order of `operations`
   * @throws {BadRequest} `operations` is not an array of objects, or one of `options` is unknown
   */
  async batch(operations: readonly Operation<T>[], options?: BatchOptions): Promise<Outcome<T>[]> {
    checkBatch(operations, options)
    checkAbort(signalOf(options ?? {}), 'refused')
    const bucket = this.#forBatch()
    return Promise.all(operations.map(operation => carryOut(bucket, bucket.#apply, operation, options)))
  }

  /**
   * Shows what a merge function would make of the concurrent values in this bucket, and writes nothing. The function is called
   * several times for each key, to detect results that vary. Needs admin rights.
   * @param merge a function, or the URL of a module whose default export is one
   * @returns the keys with concurrent values
   * @throws {StoreError}
   */
  async *tryMerge(merge: MergeSource<T>, options: TrialOptions = {}): AsyncGenerator<MergeTrial<T>> {
    checkSource(merge)
    checkNames(options, ['prefix', 'timeoutMs', 'signal'])
    const { prefix = '', timeoutMs = mergeTimeoutMsDefault, signal } = options
    wholeNumber('timeoutMs', timeoutMs, 1, mergeTimeoutMsMax)
    const { resolvers, inFlightMax } = this.#ports
    const bytesOf = (key: StoreKey, found: Found<T>) => (value: T) => {
      const { bytes } = this.#inTypeOf(found.siblings, value, this.#codec.encode(value))
      this.#checkSize(keyIn(this.name, key), bytes)
      return bytes
    }
    for await (const keys of pagesOf(this.keys({ prefix, signal }), trialPageKeys)) {
      const all = await together(keys, inFlightMax, async key => ({ key, ...(await this.#siblings(key, { signal })) }))
      for (const { key, found } of all) {
        if (found === undefined || found.siblings.length < 2) continue
        checkAbort(signal)
        const values = found.siblings.map(({ value }) => value)
        yield await trialOf(resolvers.calls, merge as MergeSource<never>, key, values, timeoutMs, bytesOf(key, found))
      }
    }
  }

  /**
   * The keys of the bucket, in the order of their bytes. Keys that are not UTF-8 are returned as bytes.
   * @throws {StoreError}
   */
  keys(options: KeysOptions & { readonly keysAs: 'bytes' }): AsyncIterable<Uint8Array>
  keys(options: KeysOptions & { readonly keysAs: 'text' }): AsyncIterable<string>
  keys(options?: KeysOptions & { readonly keysAs?: undefined }): AsyncIterable<K>
  keys(options?: KeysOptions): AsyncIterable<StoreKey>
  keys(options: KeysOptions = {}): AsyncIterable<StoreKey> {
    return listedKeys(this.#ports, this.name, checkedListing(options))
  }

  /**
   * The keys of the bucket in the order of their bytes, each with what `get` returns for it.
   * @throws {StoreError}
   */
  entries(options: KeysOptions & { readonly keysAs: 'bytes' }): AsyncIterable<Entry<T, Uint8Array>>
  entries(options?: KeysOptions & { readonly keysAs?: 'text' | undefined }): AsyncIterable<Entry<T>>
  entries(options?: KeysOptions): AsyncIterable<Entry<T, StoreKey>>
  entries(options: KeysOptions = {}): AsyncIterable<Entry<T, StoreKey>> {
    return listedEntries(this.#ports, this.name, checkedListing(options), this.#entryReader())
  }

  /** @internal For the workers of jobs: see `firstEntries`. */
  firstEntries(options: KeysOptions, rounds: number): Promise<EntryPage<T>> {
    return firstEntries(this.#ports, this.name, options, this.#entryReader(), rounds)
  }

  #entryReader(): EntryReader<T> {
    return {
      get: (key, read) => this.get(key, read),
      // A session has to see each read, and a merge function has to write its result back.
      takes: ({ versions }) => this.#session === undefined && (versions.length < 2 || !this.#ports.resolvers.isAny),
      found: (key, got, reading) => this.#found(key, got, reading)
    }
  }

  /** @throws {StoreError} */
  properties(options: CallOptions = {}): Promise<Properties> {
    return this.#properties('bucket-get', {}, options)
  }

  /**
   * Changes the given properties, and keeps the others. Needs the rights of an operator, unless nothing changes.
   * @returns all properties after the change
   * @throws {StoreError}
   */
  async configure(properties: PropertyChanges, options: CallOptions = {}): Promise<Properties> {
    // As JSON it would be null, which resets the property.
    for (const [name, value] of Object.entries(properties ?? {}))
      if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
        throw badRequest(`bucket property ${name} is ${value}: expected a finite number`)
    checkSeconds(properties?.ttl, ttlPropertyOf, this.name)
    try {
      return await this.#properties('bucket-set', { properties }, options)
    } catch (error) {
      if (!(error instanceof Forbidden)) throw error
      // Programs configure their buckets at each start, also where an operator has done that for them.
      const present = await this.properties(options).catch((why: unknown) => {
        throw why instanceof Forbidden ? error : why
      })
      const { resizing: _, ...wanted } = JSON.parse(JSON.stringify(properties ?? {})) as Record<string, unknown>
      if (isObject(properties) && hasProperties(present, wanted)) return present
      throw error
    }
  }

  /**
   * Deletes all keys with a prefix, or all keys. The hosts do the work, and this client's later calls on these keys wait for it.
   * @throws {StoreError} some keys may be left: call it again
   */
  clear(options: ClearOptions = {}): Promise<Cleared> {
    return this.#ports.clear(this.name, options)
  }

  /**
   * Accepted writes from now on, until the loop is left. Delivery is at most once: `onGap` reports each interruption in which
   * some may have been missed.
   * @throws {Overloaded} from the loop, if the reader falls too far behind
   */
  watch(options: WatchOptions = {}): StoreWatch<K> {
    return this.#ports.watch(this.name, options) as StoreWatch<K>
  }

  /**
   * Changes with their values, from now or from a position, until the loop is left. Whichever host fails, no acknowledged write
   * is missed; see docs/changes.md.
   */
  changes(options: ChangesOptions = {}): ChangeFeed<T, K> {
    return new ChangeFeed(this.#ports, this.name, options, this.#codec)
  }

  readonly #apply = (key: StoreKey, operation: ValueOperation, options: ApplyOptions | undefined): Promise<AppliedValue> =>
    options?.signal === undefined
      ? applyOperation(this.#ports, keyIn(this.name, key), operation, options)
      : this.#abortably(options, (bucket, rest) => bucket.#apply(key, operation, rest))

  #inTurn<R>(key: Key, kind: CallKind, timeoutMs: number, work: (line: KeyLine) => Promise<R>, bytes = 0): Promise<R> {
    return this.#ports.order.run(key, kind, timeoutMs, work, this.#ports.window, bytes)
  }

  /** A twin of this bucket that has at most `inFlightMax` calls in flight. */
  #forBatch(): Bucket<T> {
    const window = new BatchWindow(this.#ports.inFlightMax, this.#ports.nowMs)
    return new Bucket(this.name, { ...this.#ports, window }, this.#codec, this.#session)
  }

  /** Runs a write that has a signal. @param write gets a twin of this bucket that obeys the signal, and the other options */
  #abortably<O extends AbortOptions, R>(options: O, write: (bucket: Bucket<T>, rest: O) => Promise<R>): Promise<R> {
    return abortableWrite(options.signal!, this.#ports.core, core =>
      write(new Bucket(this.name, { ...this.#ports, core, cached: undefined }, this.#codec, this.#session), {
        ...options,
        signal: undefined
      })
    )
  }

  async #properties(name: 'bucket-get' | 'bucket-set', request: object, options: CallOptions): Promise<Properties> {
    checkNames(options, ['timeoutMs', 'signal'])
    const timeoutMs = timeoutOf(options.timeoutMs, this.#ports.timeoutMs + (name === 'bucket-set' ? spreadMs : 0))
    const ask = () => this.#ports.admin(name, { bucket: this.name, ...request }, timeoutMs, options.signal)
    const { bucket: _, ...properties } = (await abortable(options, ask, name === 'bucket-set')) as AdminReply<'bucket-get'>
    return properties
  }

  /** What a reply shows now. If that depends on the time and the machine has slept, a host has to tell the time first. */
  #reading(got: Got, options: CallOptions | undefined): Reading | Promise<Reading> {
    const ports = this.#ports
    const reading = readingOf(got, ports.wallMs())
    if (!mayExpire(reading)) return reading
    const known = ports.untilTimeKnown?.(options?.timeoutMs ?? ports.timeoutMs, options?.signal)
    return known?.then(() => readingOf(got, ports.wallMs())) ?? reading
  }

  #found(key: Key, got: Got, reading: Reading): Found<T> | undefined {
    const doubtful: string[] = []
    const found = foundOf(got, withoutDeleted(reading, got, this.#ports.deletesHide), this.#codec, doubtful)
    if (found !== undefined && this.#codec instanceof JsonCodec && doubtful.length > 0)
      for (const token of [found.context, found.etag]) this.#ports.doubtful.remember(key, token, this.#codec, doubtful)
    return found
  }

  /** @throws {BadRequest} the read that this write is based on rounded a number, so the write would change that number */
  #encoded(key: Key, value: T, options: PutOptions | undefined): EncodedValue {
    const encoded = ownBytesOf(this.#codec, value)
    const { doubtful } = this.#ports
    // Options that are no object are refused later.
    if (options && this.#codec instanceof JsonCodec) {
      doubtful.check(key, options.context, encoded)
      doubtful.check(key, ifMatchOf(options.ifMatch), encoded)
    }
    return encoded
  }

  /** Gives a value the content type of those that it was made from. A program's own codec chooses the type itself. */
  #inTypeOf(read: readonly Version<T>[], value: T, encoded: EncodedValue): EncodedValue {
    return this.#codec instanceof JsonCodec ? withKeptType(value, encoded, read) : encoded
  }

  /** A read from the cache takes effect at once, so it needs no place in the line of an idle key. */
  #askPlainly(name: Key): Promise<Got> {
    const { cached, order, core, timeoutMs } = this.#ports
    if (cached === undefined || !order.isIdle(name)) return this.#ask(name, undefined)
    return cached.get(name) ?? this.#inTurn(name, 'shared read', timeoutMs, () => core.get(name, noOptions, timeoutMs))
  }

  /** @param finish runs before later writes of the key */
  #ask<R = Got>(name: Key, options: ReadOptions | undefined, finish?: (got: Got, line: KeyLine) => R | Promise<R>): Promise<R> {
    const quorum = readQuorum(options)
    const timeoutMs = timeoutOf(options?.timeoutMs, this.#ports.timeoutMs)
    const traceparent = traceparentOf(options)
    const signal = options?.signal
    const read = (line: KeyLine): Promise<R> => {
      checkAbort(signal)
      const cached = quorum === noOptions && traceparent === undefined ? this.#ports.cached?.get(name) : undefined
      const asked = cached ?? this.#ports.core.get(name, quorum, timeoutMs, traceparent, signal && { signal, request: undefined })
      return finish === undefined ? (asked as Promise<R>) : asked.then(got => finish(got, line))
    }
    const { order, window } = this.#ports
    if (signal === undefined) return order.read(name, readOrderOf(options), timeoutMs, read, window)
    return abortable({ signal }, () => order.read(name, readOrderOf(options), timeoutMs, read, window))
  }

  #getMerged(name: Key, key: StoreKey, options: ReadOptions | undefined): Promise<Found<T> | undefined> {
    const taken = options && { ...options }
    return this.#ask(name, options, async (got, line) => {
      const found = this.#found(name, got, await this.#reading(got, taken))
      if (found === undefined || found.siblings.length < 2) return found
      checkAbort(taken?.signal)
      return this.#ports.order.callBack(line, () => this.#merged(key, got, found, taken))
    })
  }

  /** Reads concurrent values without resolving them. A coordinator merges the replicas, so that the ETag covers all of them. */
  async #siblings(key: StoreKey, options?: ReadOptions): Promise<{ got: Got; found: Found<T> | undefined }> {
    const name = keyIn(this.name, key)
    const got = await this.#ask(name, { ...options, receipt: true })
    const receipt = options?.receipt === true ? got.receipt : undefined
    return { got, found: this.#found(name, { ...got, receipt }, await this.#reading(got, options)) }
  }

  #merged(key: StoreKey, got: Got, found: Found<T>, options: ReadOptions | undefined): Promise<Found<T> | undefined> {
    const { timeoutMs } = options ?? {}
    let record = got.siblings
    const write = async (value: T, { context, etag, siblings }: Found<T>) => {
      const ttl = mergedTtl(siblings, live(decodeSiblings(record)), this.#ports.wallMs())
      const { view } = this.#ports.core
      const knowsKeep = view === undefined || wireOfAll(hostsOfAll(view)) >= wireOfSetsAndLocks
      if (ttl === undefined || (ttl !== 0 && !knowsKeep)) return false
      const [name, terms] = [keyIn(this.name, key), { context, ifMatch: etag, ttl, timeoutMs }]
      await this.#write(name, this.#inTypeOf(siblings, value, this.#encoded(name, value, terms)), terms, optionNames.put, 'put')
      return true
    }
    const read = async () => {
      const again = await this.#siblings(key, { ...options, signal: undefined })
      record = again.got.siblings
      return again.found
    }
    return this.#ports.resolvers.merge({ bucket: this.name, key, write, read }, found)
  }

  #write(
    key: Key,
    { bytes, contentType }: EncodedValue,
    options: PutOptions | undefined,
    names: readonly string[],
    mode: 'put' | 'create' | 'set'
  ): Promise<Written> {
    if (options?.signal !== undefined)
      return this.#abortably(options, (bucket, rest) => bucket.#write(key, { bytes, contentType }, rest, names, mode))
    const quorum = writeQuorum(options, names)
    this.#checkSize(key, bytes)
    if (options !== undefined) flag('create', options.create)
    const timeoutMs = timeoutOf(options?.timeoutMs, this.#ports.timeoutMs)
    const ttlSeconds = ttlOf(options?.ttl, this.name)
    const ifMatch = ifMatchOf(options?.ifMatch)
    const given = contextOf(options?.context)
    const traceparent = traceparentOf(options)
    if (mode === 'create' && ifMatch !== '')
      throw badRequest('the "create" and "ifMatch" options cannot be used together: pass only one')
    const session = this.#session
    const { core } = this.#ports
    const put = { key, value: bytes, contentType, context: given, mode, ifMatch, ttlSeconds } as const
    // A burst relies on its last writes to replace the others. One with a signal has a core of its own, and may never be sent.
    const isBlind = mode !== 'create' && ifMatch === '' && given === undefined && ttlSeconds !== keepTtl
    const kind = isBlind && (core instanceof StoreCore || core instanceof FailingFast) ? mode : 'alone'
    const send = (line: KeyLine) => core.put(put, quorum, timeoutMs, traceparent, line.first?.kind === mode)
    if (session === undefined) return this.#inTurn(key, kind, timeoutMs, send, bytes.length)
    const sendInSession = async () => {
      const own = session.recall(key)
      const context = own === undefined ? given : given === undefined ? own : join(given, own)
      const written = await core.put({ isContextImplied: given === undefined, ...put, context }, quorum, timeoutMs, traceparent)
      session.remember(key, written.context)
      return written
    }
    return this.#inTurn(key, 'alone', timeoutMs, sendInSession, bytes.length)
  }

  #updated(line: KeyLine, timeoutMs: number, ttlSeconds: number): UpdatedKey<T> {
    const { key } = line
    const { core, cached, pause, random, nowMs, resolvers } = this.#ports
    const codec = this.#codec
    let doubtful: string[] = []
    let shown: readonly Version<T>[] = []
    return {
      read: async options => {
        doubtful = []
        shown = []
        const got = await ((options === noOptions ? cached?.get(key) : undefined) ?? core.get(key, options, timeoutMs))
        // The program's function may ask for the time too, even if the value does not expire.
        await this.#ports.untilTimeKnown?.(timeoutMs)
        return { got, reading: readingOf(got, this.#ports.wallMs()) }
      },
      staysDeleted: got => this.#ports.deletesHide === 'all' && deletesIn(got).length > 0,
      pauseFactorMax: this.#ports.pauseFactorMax,
      merge: async () => {
        const resolver = await resolvers.forBucket(this.name)
        if (resolver === undefined) return undefined
        return async values => (await resolvers.calls.call(resolver.source, values, resolver.timeoutMs)) as T
      },
      valuesOf: ({ versions }) => {
        shown = versions.map(version => versionOf(version, codec, doubtful))
        return shown.map(({ value }) => value)
      },
      write: async (value, { context }, ifMatch) => {
        const encoded = ownBytesOf(codec, value)
        if (codec instanceof JsonCodec) codec.checkNumbers(encoded, doubtful)
        const { bytes, contentType } = this.#inTypeOf(shown, value, encoded)
        this.#checkSize(key, bytes)
        const mode = ifMatch === '' ? 'create' : 'put'
        const written = await core.put(
          { key, value: bytes, contentType, context, mode, ifMatch, ttlSeconds },
          noOptions,
          timeoutMs
        )
        this.#session?.remember(key, written.context)
        return written
      },
      callBack: run => this.#ports.order.callBack(line, run),
      pause,
      random,
      nowMs
    }
  }

  #checkSize(key: Key, bytes: Uint8Array): void {
    const size = key.length - this.name.length - 1 + bytes.length
    const limit = this.#ports.pairBytesMax()
    if (size > limit) throw errorOf(pairTooLarge(size, limit))
  }
}

/** Leaves values as they are stored. */
export const rawBytes: ValueCodec<Uint8Array> = Object.freeze({
  encode: (bytes: Uint8Array) => ({ bytes, contentType: bytesType }),
  decode: (bytes: Uint8Array) => new Uint8Array(bytes)
})

function modeOf(options: PutOptions | undefined): 'put' | 'create' {
  return options?.create === true ? 'create' : 'put'
}

function typed(bytes: Uint8Array, options: SetBytesOptions | undefined): EncodedValue {
  if (!(bytes instanceof Uint8Array)) throw badRequest('the value is not a Uint8Array: use set or put for other values')
  const contentType = options?.contentType ?? bytesType
  const max = limits.contentTypeCharactersMax
  if (typeof contentType !== 'string' || contentType.length > max || !/^[\x20-\x7e]*$/.test(contentType))
    throw badRequest(`contentType must be printable ASCII of at most ${max} characters`)
  return { bytes: Buffer.from(bytes), contentType }
}

function contextOf(token: string | undefined): CausalContext | undefined {
  if (token === undefined) return undefined
  if (typeof token !== 'string') throw badRequest('context is not a string: pass the context that a read or write returned')
  const context = decodeContext(token)
  if (isFault(context)) throw errorOf(context)
  return context
}
