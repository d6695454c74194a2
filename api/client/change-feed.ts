import { type Change, type ChangeKind, type ChangesPulled, sinceFirst, wholeReply } from '../../actors/feed/feed-protocol.ts'
import { isToken } from '../../bus/bus.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { keyBytesOf } from '../../model/key.ts'
import { contextForClient } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import { limits } from '../../model/limits.ts'
import { textOfKey } from '../key-text.ts'
import { abortable, type AbortOptions, checkAbort, onAbort, signalOf } from './abort.ts'
import { badRequest } from './errors.ts'
import { type FeedCore, FeedReader } from './feed-reader.ts'
import { readingOf, type Version, versionOf } from './found.ts'
import { checkNames } from './operation-options.ts'
import type { StoreKey } from './store-key.ts'
import type { ValueCodec } from './value-codec.ts'

export interface ChangesOptions extends AbortOptions {
  /** Position to continue from; `first` for all keys and then their changes. Default: begin now. */
  readonly since?: string | undefined
  /** Only keys with this prefix, as text. */
  readonly prefix?: string | undefined
  /**
   * Name of a group of consumers that share the changes: each change goes to one member. The store keeps the group's position.
   * A change is confirmed when the loop asks for the next one, or by `confirm`. The others take over when a loop ends, or does not
   * ask for 10 seconds.
   */
  readonly group?: string | undefined
  /** Where a group begins if it is new: `now`, the default, or `first` for all existing keys. An existing group goes on. */
  readonly start?: 'now' | 'first' | undefined
  /** How long a consumer of a group may work on one change. After that the change counts as failed. Default: five minutes. */
  readonly handlerTimeoutMs?: number | undefined
  /**
   * Called if changes cannot be replayed. All existing keys are then delivered as changes, and `onCurrent` is called. Any key
   * that was not delivered by then no longer exists.
   */
  readonly onGap?: ((gap: ChangesGap) => void) | undefined
  /** Called once all existing keys have been delivered, after a gap or with `since: 'first'`. */
  readonly onCurrent?: (() => void) | undefined
}

export interface ChangesGap {
  readonly bucket: string
  readonly why: string
}

/** A change of a key. */
export interface StoreChange<T, K extends StoreKey = StoreKey> {
  readonly key: K
  readonly op: ChangeKind
  /** The newest value; undefined after a delete or an expiry. */
  readonly value: T | undefined
  /** All concurrent values, newest first. */
  readonly siblings: readonly Version<T>[]
  /** Pass it to the next write of the key, which then replaces this value. */
  readonly context: string
  /** Whether this change may have been delivered before. */
  readonly repeated: boolean
  /** How often the group has begun this change, from 1. Without a group it is always 1. */
  readonly attempt: number
  /** Pass it as `since` to get everything after this change. */
  readonly position: string
}

const waitMs = 5_000
/** Members of a group poll at least this often, to show that they are still alive. */
const waitMsOfMember = 3_000
/** The first request fails once this many hosts have failed. Later requests are retried until the caller exits the loop. */
const initialFailuresMax = 4

/** The members of groups that a store has started. They leave their groups when it closes. */
export type GroupMembers = Set<{ return(): Promise<unknown> }>

/** What a feed needs from its store. */
export interface ChangeFeedPorts {
  readonly feeds: FeedCore
  readonly groupMembers: GroupMembers
  random(): number
}

/** The changes of a bucket, for one loop. Created by `Bucket.changes`. */
export class ChangeFeed<T, K extends StoreKey = StoreKey> implements AsyncIterableIterator<StoreChange<T, K>> {
  readonly #reader: FeedReader
  readonly #options: ChangesOptions
  readonly #bucket: string
  readonly #codec: ValueCodec<T>
  readonly #waitMs: number
  readonly #ended = new AbortController()
  #pulled: ChangesPulled | undefined = undefined
  #index = 0
  /** Number of the last reply, and how much of it the loop has handled: see `FeedShare`. */
  #seen = 0
  #handled = 0
  readonly #members: GroupMembers | undefined
  #leaving: Promise<void> | undefined = undefined
  #position: string
  #hasStarted = false
  /** The request for changes that is in flight. The loop and `ready` share it. */
  #filling: Promise<void> | undefined = undefined
  #queueTail: Promise<unknown> = Promise.resolve()

  /** @internal */
  constructor(ports: ChangeFeedPorts, bucket: string, options: ChangesOptions, codec: ValueCodec<T>) {
    checkNames(options, ['since', 'prefix', 'group', 'start', 'handlerTimeoutMs', 'onGap', 'onCurrent', 'signal'])
    signalOf(options)
    const { since = '', prefix = '', group, onGap, onCurrent } = options
    if (typeof since !== 'string') throw badRequest('since is not a string: pass the position of a change, or first')
    if (typeof prefix !== 'string' || Buffer.byteLength(prefix) > limits.keyBytesMax)
      throw badRequest(`prefix has to be a text of at most ${limits.keyBytesMax} bytes`)
    for (const callback of [onGap, onCurrent])
      if (callback !== undefined && typeof callback !== 'function') throw badRequest('onGap and onCurrent have to be functions')
    if (group !== undefined && (typeof group !== 'string' || !isToken(group)))
      throw badRequest('group has to be 1 to 64 of A-Z a-z 0-9 _ -')
    const random = (): number => ports.random()
    const share = group === undefined ? undefined : { group, member: randomName(random) }
    this.#reader = new FeedReader(ports.feeds, random, {
      bucket,
      prefix: Buffer.from(prefix, 'utf8').latin1Slice(),
      since,
      share
    })
    this.#waitMs = group === undefined ? waitMs : waitMsOfMember
    this.#options = { ...options }
    this.#bucket = bucket
    this.#codec = codec
    this.#members = group === undefined ? undefined : ports.groupMembers
    this.#position = since === sinceFirst ? '' : since
  }

  /**
   * Pass it as `since` to get everything that the loop has not received yet; '' until the feed has started. It advances even if
   * there are no changes.
   */
  get position(): string {
    return this.#position
  }

  /**
   * Resolves once the feed has begun: every later write will be delivered. It also resolves if the feed is closed first.
   * @throws {StoreError} the feed cannot begin
   */
  async ready(): Promise<void> {
    while (!this.#hasStarted && !this.#ended.signal.aborted) await this.#fill()
  }

  next(): Promise<IteratorResult<StoreChange<T, K>, undefined>> {
    return this.#enqueue(async () => {
      this.confirm()
      while (!this.#ended.signal.aborted && this.#options.signal?.aborted !== true) {
        const change = this.#take()
        if (change !== undefined) return { value: change, done: false }
        await this.#fill()
      }
      void this.#end()
      checkAbort(this.#options.signal)
      return { value: undefined, done: true }
    })
  }

  /** In a group: marks the change in hand as handled. Call it before a `break`, which a feed cannot tell from an exception. */
  confirm(): void {
    this.#handled = Math.max(this.#handled, this.#index)
  }

  /** Ends the feed. In a group, all changes that are not confirmed go to the other consumers at once. */
  async return(): Promise<IteratorResult<StoreChange<T, K>, undefined>> {
    await this.#end()
    return { value: undefined, done: true }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #end(): Promise<void> {
    this.#ended.abort()
    return (this.#leaving ??= this.#reader
      .leave({ seen: this.#seen, leavesAfter: this.#handled })
      .then(() => void this.#members?.delete(this)))
  }

  /** Runs a callback of the program. If it throws, a member leaves, since its next request would confirm the notice. */
  #notify(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      if (this.#options.group !== undefined) void this.#end()
      throw error
    }
  }

  #enqueue<R>(run: () => Promise<R>): Promise<R> {
    const result = this.#queueTail.then(run)
    this.#queueTail = result.catch(() => {})
    return result
  }

  #take(): StoreChange<T, K> | undefined {
    const pulled = this.#pulled
    if (pulled === undefined) return undefined
    const change = pulled.changes[this.#index]
    if (change === undefined) {
      this.#pulled = undefined
      this.#position = pulled.position
      if (pulled.isCurrent) this.#notify(() => this.#options.onCurrent?.())
      this.#handled = wholeReply
      return undefined
    }
    this.#index++
    this.#position = this.#index === pulled.changes.length ? pulled.position : pulled.positionWithin
    return this.#toStoreChange(change)
  }

  /** Waits for the next reply, or until the feed is closed. @throws {AbortError} */
  #fill(): Promise<void> {
    return (this.#filling ??= abortable(this.#options, () => this.#pullUnlessClosed()).finally(() => {
      this.#filling = undefined
      // Otherwise the reader would go on trying hosts.
      if (this.#options.signal?.aborted === true) void this.#end()
    }))
  }

  #pullUnlessClosed(): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(this.#ended.signal, resolve)
      this.#pull().finally(stopListening).then(resolve, reject)
    })
  }

  async #pull(): Promise<void> {
    if (this.#pulled !== undefined || this.#ended.signal.aborted) return
    this.#members?.add(this)
    const pulled = await this.#reader
      .next(this.#waitMs, this.#hasStarted ? Infinity : initialFailuresMax, this.#ended.signal)
      .catch((error: unknown) => {
        this.#members?.delete(this)
        throw error
      })
    // The caller exited the loop, or the store was closed.
    if (pulled === undefined || this.#ended.signal.aborted) return this.#ended.abort()
    this.#hasStarted = true
    this.#pulled = pulled
    this.#index = this.#handled = 0
    this.#seen = pulled.number ?? 0
    if (pulled.changes.length === 0) this.#position = pulled.position
    const { gap } = pulled
    if (gap !== undefined) this.#notify(() => this.#options.onGap?.({ bucket: this.#bucket, why: gap }))
  }

  #toStoreChange({ key, op, siblings, isRepeated }: Change): StoreChange<T, K> {
    const bytes = keyBytesOf(key)
    const got = { siblings, kind: 'got', strength: 'weak', answered: 0, epoch: '', receipt: undefined } as const
    const { versions } = op === 'put' ? readingOf(got, 0) : { versions: [] }
    const shown = versions.map(version => versionOf(version, this.#codec, undefined))
    const context = encodeContext(contextForClient(decodeSiblingsOrEmpty(siblings)))
    return {
      key: (textOfKey(bytes) ?? new Uint8Array(bytes)) as K,
      op,
      value: shown[0]?.value,
      siblings: shown,
      context,
      repeated: isRepeated,
      attempt: 1,
      position: this.#position
    }
  }
}

function randomName(random: () => number): string {
  return Array.from({ length: 3 }, () => Math.floor(random() * 2 ** 32).toString(36)).join('-')
}
