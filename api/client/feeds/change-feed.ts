import {
  type Change,
  type ChangeKind,
  type ChangesPulled,
  handlerTimeoutMsDefault,
  handlerTimeoutMsMax,
  positionsOf,
  sinceFirst
} from '../../../actors/feed/feed-protocol.ts'
import { isToken } from '../../../bus/bus.ts'
import { encodeContext } from '../../../model/causal-context.ts'
import { keyBytesOf } from '../../../model/key.ts'
import { contextForClient } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { positionCharactersMax } from '../../../model/feed-position.ts'
import { limits } from '../../../model/limits.ts'
import { textOfKey } from '../../key-text.ts'
import { abortable, type AbortOptions, checkAbort, onAbort, signalOf } from '../../requests/abort.ts'
import { badRequest } from '../../requests/errors.ts'
import { type FeedCore, FeedReader } from './feed-reader.ts'
import { readingOf, type Version, versionOf } from '../values/found.ts'
import { type LoanPorts, MemberLoan, noProgress } from './member-loan.ts'
import { bad, checkNames, wholeNumber } from '../operation-options.ts'
import type { StoreKey } from '../values/store-key.ts'
import type { ValueCodec } from '../values/value-codec.ts'

export interface ChangesOptions extends AbortOptions {
  /** Position to continue from; `first` for all keys and then their changes. Default: begin now. */
  readonly since?: string | undefined
  /** Only keys with this prefix, as text. */
  readonly prefix?: string | undefined
  /**
   * Name of a group of consumers that share the changes: each change goes to one member. The store keeps the group's position.
   * A change is confirmed when the loop asks for the next one, or by `confirm`. One that is not confirmed comes again, and holds
   * back only its key.
   */
  readonly group?: string | undefined
  /** Where a group begins if it is new: `now`, the default, or `first` for all existing keys. An existing group goes on. */
  readonly start?: 'now' | 'first' | undefined
  /** How long a consumer of a group may work on one change. After that the change counts as failed. Default: five minutes. */
  readonly handlerTimeoutMs?: number | undefined
  /**
   * Called if changes cannot be replayed. All existing keys are then delivered as changes, and `onCurrent` is called. Any key
   * that was not delivered by then no longer exists. If either callback returns a promise, the feed waits for it. Without
   * `onGap`, the first gap of a feed is a warning of the process, with the code `CARILLON_FEED_GAP`.
   */
  readonly onGap?: ((gap: ChangesGap) => unknown) | undefined
  /** Called once all existing keys have been delivered, after a gap or with `since: 'first'`. */
  readonly onCurrent?: (() => unknown) | undefined
}

export interface ChangesGap {
  readonly bucket: string
  readonly why: string
}

/** A change of a key. It is no union by `op`: the `default` of a `switch` over `change.op` could then not use `change`. */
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

/** Stands between a feed of bytes and its loop. */
export interface ChangeFilter<T, K extends StoreKey> {
  /** Sees the changes of a reply before the first of them is passed. It never rejects. */
  prepare(changes: readonly Change[]): Promise<void>
  /** @returns what the loop gets; undefined to leave the change out, which then counts as handled */
  pass(change: StoreChange<Uint8Array, K>): StoreChange<T, K> | undefined
  /** The changes that have passed may no longer be the last ones that were handled. */
  forget(): void
}

const waitMs = 5_000
/** Members of a group poll at least this often, to show that they are still alive. */
const waitMsOfMember = 3_000
/** A feed that has not begun gives up after this many attempts if a limit refuses it. It waits for the end of any outage. */
const initialFailuresMax = 4

/** The feeds that a store ends when it closes: members of groups, and other feeds while they wait for changes. */
export type GroupMembers = Set<{ return(): Promise<unknown> }>

/** What a feed needs from its store. */
export interface ChangeFeedPorts {
  readonly feeds: FeedCore
  readonly groupMembers: GroupMembers
  nowMs(): number
  random(): number
}

/** The changes of a bucket, for one loop. Created by `Bucket.changes`. */
export class ChangeFeed<T, K extends StoreKey = StoreKey> implements AsyncIterableIterator<StoreChange<T, K>> {
  readonly #reader: FeedReader
  readonly #options: ChangesOptions
  readonly #bucket: string
  readonly #codec: ValueCodec<unknown>
  readonly #filter: ChangeFilter<T, K> | undefined
  /** In a group: the number of the last reply. */
  #number: number | undefined = undefined
  readonly #waitMs: number
  readonly #ended = new AbortController()
  #pulled: ChangesPulled | undefined = undefined
  #positions: readonly string[] = []
  #index = 0
  /** Whether the loop has gone past the last reply, and its notices were handled. */
  #isAtEnd = false
  /** In a group: what the loop has done with the last reply. */
  #loan: MemberLoan | undefined = undefined
  readonly #loanPorts: LoanPorts
  readonly #members: GroupMembers
  #leaving: Promise<void> | undefined = undefined
  #position: string
  #hasStarted = false
  #hasWarned = false
  /** The request for changes that is in flight. The loop and `ready` share it. */
  #filling: Promise<void> | undefined = undefined
  #queueTail: Promise<unknown> = Promise.resolve()

  /** @internal */
  constructor(
    ports: ChangeFeedPorts,
    bucket: string,
    options: ChangesOptions,
    codec: ValueCodec<T> | ValueCodec<Uint8Array>,
    filter?: ChangeFilter<T, K>
  ) {
    checkOptions(options)
    const { since = '', prefix = '', group, start, handlerTimeoutMs = handlerTimeoutMsDefault } = options
    const terms = {
      bucket,
      prefix: Buffer.from(prefix, 'utf8').latin1Slice(),
      since,
      group,
      startsFirst: start === sinceFirst,
      outlastsOutages: true
    }
    const reader = new FeedReader(ports.feeds, () => ports.random(), terms)
    this.#reader = reader
    this.#loanPorts = {
      clock: ports.feeds.clock,
      nowMs: () => ports.nowMs(),
      handlerTimeoutMs,
      renew: progress => reader.renew(progress)
    }
    this.#waitMs = group === undefined ? waitMs : waitMsOfMember
    this.#options = { ...options }
    this.#bucket = bucket
    this.#codec = codec
    this.#filter = filter
    this.#members = ports.groupMembers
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
   * Resolves once the feed has begun: every later write will be delivered. It also resolves if the feed is closed first. During
   * an outage it waits, unless the feed's `signal` aborts.
   * @throws {StoreError} the feed cannot begin
   */
  async ready(): Promise<void> {
    while (!this.#hasStarted && !this.#ended.signal.aborted) await this.#fill()
  }

  next(): Promise<IteratorResult<StoreChange<T, K>, undefined>> {
    return this.#enqueue(async () => {
      if (this.#leaving !== undefined) await this.#reportLate()
      this.#loan?.confirm()
      while (!this.#ended.signal.aborted && this.#options.signal?.aborted !== true) {
        // A reply is not complete until `onGap` has returned.
        const pulled = this.#filling === undefined ? this.#pulled : undefined
        const change = pulled && this.#take(pulled)
        if (change !== undefined) return { value: change, done: false }
        if (pulled !== undefined) await this.#endReply(pulled)
        else await this.#fill()
      }
      void this.#end()
      checkAbort(this.#options.signal)
      return { value: undefined, done: true }
    })
  }

  /** In a group: marks the change in hand as handled. Call it before a `break`, which a feed cannot tell from an exception. */
  confirm(): void {
    if (this.#leaving === undefined) this.#loan?.confirm()
  }

  /** Ends the feed. In a group, a change in hand counts as failed, and the other consumers take over at once. */
  async return(): Promise<IteratorResult<StoreChange<T, K>, undefined>> {
    await (this.#leaving === undefined ? this.#end() : this.#reportLate())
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
    return (this.#leaving ??= this.#leave().then(() => void this.#members.delete(this)))
  }

  async #leave(): Promise<void> {
    // Later requests reach the host after this one, so there is no need to wait for a host that may be silent.
    if (this.#options.group === undefined) return void this.#reader.end()
    await this.#reader.end(this.#loan?.leave(this.#isAtEnd) ?? { leavesAfter: 0, ...noProgress })
  }

  /** If the feed was ended while the loop worked on a change, another consumer may have handled a newer one first. */
  async #reportLate(): Promise<void> {
    const progress = this.#loan?.isBusy === true ? this.#loan.lateReport() : undefined
    await this.#leaving
    if (progress !== undefined && this.#reader.lease.isRenewable) await this.#reader.end(progress)
  }

  /** Runs a callback of the program. If it throws, a member leaves, since its next request would confirm the notice. */
  async #notify(callback: () => unknown): Promise<void> {
    try {
      await callback()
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

  /** @returns undefined at the end of the reply */
  #take({ changes }: ChangesPulled): StoreChange<T, K> | undefined {
    for (;;) {
      const change = changes[this.#index]
      if (change === undefined || this.#loan?.begin() === false) return undefined
      this.#position = this.#positions[this.#index++]!
      try {
        const decoded = this.#toStoreChange(change)
        if (this.#filter === undefined) return decoded as StoreChange<T, K>
        const passed = this.#filter.pass(decoded as StoreChange<Uint8Array, K>)
        if (passed !== undefined) return passed
      } catch (error) {
        this.#loan?.markUnread()
        throw error
      }
      this.#loan?.confirm()
    }
  }

  async #endReply({ position, isCurrent }: ChangesPulled): Promise<void> {
    this.#pulled = undefined
    this.#position = position
    if (isCurrent) await this.#notify(() => this.#options.onCurrent?.())
    this.#isAtEnd = true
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
    const isMember = this.#options.group !== undefined
    this.#members.add(this)
    const pulled = await this.#reader
      .next(this.#waitMs, this.#hasStarted ? Infinity : initialFailuresMax, this.#ended.signal, this.#loan?.end())
      .catch((error: unknown) => {
        this.#members.delete(this)
        throw error
      })
    if (pulled !== undefined && this.#filter !== undefined) await this.#filter.prepare(pulled.changes)
    if (!isMember) this.#members.delete(this)
    // The caller exited the loop, or the store was closed.
    if (pulled === undefined || this.#ended.signal.aborted) return this.#ended.abort()
    this.#hasStarted = true
    this.#pulled = pulled
    this.#positions = positionsOf(pulled)
    this.#index = 0
    this.#isAtEnd = false
    const { asked, isRenewable } = this.#reader.lease
    if (isMember) this.#loan = new MemberLoan(pulled, asked, isRenewable ? this.#loanPorts : undefined)
    if (pulled.changes.length === 0) this.#position = pulled.position
    const { gap, number = 0 } = pulled
    if (gap !== undefined || (isMember && !(this.#number === number - 1 && this.#reader.showsOthers))) this.#filter?.forget()
    this.#number = number
    if (gap !== undefined) await this.#notify(() => this.#reportGap({ bucket: this.#bucket, why: gap }))
  }

  #reportGap(gap: ChangesGap): unknown {
    if (this.#options.onGap !== undefined || this.#hasWarned) return this.#options.onGap?.(gap)
    this.#hasWarned = true
    return process.emitWarning(`a feed of the bucket ${gap.bucket} has a gap, and may have missed deletes: ${gap.why}`, {
      code: 'CARILLON_FEED_GAP',
      detail: 'The feed now delivers all existing keys. Pass onGap to changes() to handle gaps.'
    })
  }

  #toStoreChange({ key, op, siblings, isRepeated, attempt = 1 }: Change): StoreChange<unknown, K> {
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
      attempt,
      position: this.#position
    }
  }
}

/** @throws {BadRequest} */
function checkOptions(options: ChangesOptions): void {
  checkNames(options, ['since', 'prefix', 'group', 'start', 'handlerTimeoutMs', 'onGap', 'onCurrent', 'signal'])
  signalOf(options)
  const { since = '', prefix = '', group, start, handlerTimeoutMs, onGap, onCurrent } = options
  if (typeof since !== 'string') throw badRequest('the "since" option is not a string: pass the position of a change, or "first"')
  if (since.length > positionCharactersMax)
    throw badRequest(
      `the "since" option has ${since.length} characters, over the limit of ${positionCharactersMax}: pass the position of a change`
    )
  if (typeof prefix !== 'string' || Buffer.byteLength(prefix) > limits.keyBytesMax)
    throw badRequest(`prefix must be a string of at most ${limits.keyBytesMax} bytes`)
  for (const callback of [onGap, onCurrent])
    if (callback !== undefined && typeof callback !== 'function') throw badRequest('onGap and onCurrent must be functions')
  if (group !== undefined && (typeof group !== 'string' || !isToken(group)))
    throw badRequest('group must be 1 to 64 characters from A-Z a-z 0-9 _ -')
  if (start !== undefined && start !== 'now' && start !== sinceFirst) throw bad('start', start, '"now" or "first"')
  if (handlerTimeoutMs !== undefined) wholeNumber('handlerTimeoutMs', handlerTimeoutMs, 1, handlerTimeoutMsMax)
  if (group === undefined && start !== undefined)
    throw badRequest('the "start" option applies only to a new group: set the "group" option, or use "since" instead')
  if (group === undefined && handlerTimeoutMs !== undefined)
    throw badRequest('handlerTimeoutMs applies only to a group: set the "group" option, or remove handlerTimeoutMs')
}
