import { randomBytes } from 'node:crypto'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { closedDetail, fault, isFault } from '../../model/fault.ts'
import { bucketFault, ordinaryBucketFault } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { Session as SeenSession } from '../../model/session/session.ts'
import { isSessionToken, sessionOf } from '../../model/session/session-token.ts'
import type { AdminName, AdminReply, AdminRequest } from '../../ops/operations.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { closeGraceMs } from '../jobs/job-attempt.ts'
import { JobBucket } from '../jobs/job-bucket.ts'
import { idSource } from '../jobs/job-records.ts'
import { type JobPorts, JobSite } from '../jobs/job-site.ts'
import { JobTurns } from '../jobs/job-turns.ts'
import { SessionStore } from '../session/session-store.ts'
import { abortable, type CallOptions, signalOf } from '../requests/abort.ts'
import { AdminWindow } from './admin/admin-window.ts'
import type { Backup, BackupOptions } from './admin/backup.ts'
import { Bucket } from './bucket.ts'
import type { BucketPorts, LocalPages } from './bucket-ports.ts'
import { type Cleared, clearKeys, dropBucket, type DropOptions } from './calls/clear.ts'
import { DoubtfulReads } from './calls/doubtful-reads.ts'
import { badRequest, errorOf } from '../requests/errors.ts'
import { KeyOrder } from './calls/key-order.ts'
import { type Lock, type LockOptions, Locks } from './locks/lock.ts'
import type { MergeSource } from './values/merge-function.ts'
import { bad, checkNames, flag, timeoutOf, wholeNumber } from './operation-options.ts'
import { type ResolverOptions, Resolvers } from './values/resolvers.ts'
import { SessionMemory, sessionKeysDefault, sessionKeysMax } from './calls/session-memory.ts'
import type { StoreCore, StoreCoreFigures } from '../requests/store-core.ts'
import type { StoreKey } from './values/store-key.ts'
import { anyValue, anyValueWithBigints, type ValueCodec } from './values/value-codec.ts'
import { watchEventsDefault, watchEventsMax, type StoreWatch, type WatchOptions } from './watches/watch.ts'
import { wholeList } from './admin/whole-list.ts'
import type { CachedReads } from './calls/cached-reads.ts'

export interface BucketOptions<T> {
  /** How values are converted to bytes. Default: bytes are stored unchanged, everything else as JSON. */
  readonly codec?: ValueCodec<T> | undefined
  /**
   * Whether integers beyond 2^53 are read as BigInt, and BigInt is stored as a JSON integer. Default false: they are read as the
   * nearest number.
   */
  readonly bigints?: boolean | undefined
}

/** How a store reaches the cluster. */
export interface StorePorts {
  /** Set for an embedded store that has a read cache. */
  readonly cached?: CachedReads | undefined
  readonly core: StoreCore
  readonly clock: Clock
  /** For the timeouts and retries of listings; default: `clock`. */
  readonly pageClock?: Clock
  /** Set for an embedded store: the id by which its host tells this program's locks from those of earlier ones. */
  readonly opening?: string
  /** The hosts' wall clock; default: that of `clock`. */
  wallMs?(): number
  readonly untilTimeKnown?: BucketPorts['untilTimeKnown']
  /** The hosts' limit on key and value together, which replaces that of the settings; undefined if there is none. */
  pairBytesMax?(): number | undefined
  /** See `BucketPorts`. Default: the limit on key and value. */
  readonly hostsPairBytesMax?: () => number
  random(): number
  /** What the ids of its jobs begin with: see `idSource`. Default: random. */
  readonly unique?: string
  /** Set if the timers of the store do not keep the process alive by themselves. */
  keepAlive?(work: Promise<void>): Promise<void>
  /** Waits before a retry; default: on `clock`. */
  pause?(ms: number): Promise<void>
  /** Sends an admin request. @returns the JSON of its reply */
  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number, signal?: AbortSignal): Promise<unknown>
  /** If set, listings use it instead of `admin`. */
  readonly localPages?: LocalPages | undefined
  watch(bucket: string, eventsMax: number, options: WatchOptions): StoreWatch & { endOn(signal: AbortSignal): void }
  /** Only a store in a directory has it. */
  backup?(directory: string, options: BackupOptions): Promise<Backup>
  /** Releases all resources. */
  close(): Promise<void>
}

export interface StoreSettings {
  readonly timeoutMs: number
  readonly pairBytesMax: number
  readonly inFlightMax: number
}

export interface SessionOptions {
  /** Number of keys that the session remembers; default 10,000. */
  readonly keysMax?: number | undefined
  /** Token of a session to continue. It may come from any client at any door. */
  readonly token?: string | undefined
}

export interface StoreFigures extends StoreCoreFigures {
  /** Calls that are waiting for earlier ones on their keys. */
  readonly queued: number
  /** Concurrent values that a merge function replaced by one. */
  readonly merged: number
  /** Calls of merge functions that failed, or whose result could not be stored. */
  readonly mergesFailed: number
}

export interface Session {
  bucket<T = unknown, K extends StoreKey = StoreKey>(name: string, options?: BucketOptions<T>): Bucket<T, K>
}

/** Buckets through which one client sees its own writes, and never older values than before. Created by `Store.session`. */
export interface ClientSession extends Session {
  /**
   * Summary of what the session has written and read, in at most 128 characters. Another client can continue the session with it.
   */
  readonly token: string
}

/** A cluster as an application sees it. Created by `connect`. */
export class Store implements Session {
  readonly #ports: StorePorts
  readonly #settings: StoreSettings
  readonly #forBuckets: BucketPorts
  readonly #resolvers: Resolvers
  readonly #locks: Locks
  readonly #order: KeyOrder
  readonly #adminWindow: AdminWindow
  readonly #forJobs: JobPorts
  readonly #jobBuckets = new Map<string, JobBucket>()
  /** Workers, and writes of late outcomes. */
  readonly #jobWork = new Set<Promise<void>>()
  readonly #closing = new AbortController()

  constructor(ports: StorePorts, settings: StoreSettings) {
    const { core, clock } = ports
    this.#ports = ports
    this.#settings = settings
    const pairBytesMax = (): number => ports.pairBytesMax?.() ?? settings.pairBytesMax
    this.#locks = new Locks(ports, settings.timeoutMs, pairBytesMax)
    this.#order = new KeyOrder(core, settings.timeoutMs)
    this.#adminWindow = new AdminWindow(core.clock)
    this.#resolvers = new Resolvers(
      bucket => this.#mergeOf(bucket),
      () => clock.now()
    )
    this.#forBuckets = {
      core,
      cached: ports.cached,
      feeds: core,
      groupMembers: new Set(),
      wallMs: () => this.wallMs(),
      untilTimeKnown: ports.untilTimeKnown,
      nowMs: () => clock.now(),
      random: () => ports.random(),
      pause: ms => ports.pause?.(ms) ?? pause(clock, ms),
      clear: (bucket, options) => clearKeys(this.#admin, bucket, options, this.#order),
      watch: (bucket, options) => this.#watch(bucket, options),
      admin: this.#admin,
      pages: {
        clock: ports.pageClock ?? clock,
        window: new AdminWindow(core.clock),
        local: ports.localPages,
        admin: (name, request, timeoutMs) => ports.admin(name, request, timeoutMs)
      },
      order: this.#order,
      window: undefined,
      doubtful: new DoubtfulReads(),
      resolvers: this.#resolvers,
      timeoutMs: settings.timeoutMs,
      pairBytesMax,
      hostsPairBytesMax: ports.hostsPairBytesMax ?? pairBytesMax,
      inFlightMax: settings.inFlightMax
    }
    this.#forJobs = {
      ...this.#forBuckets,
      clock: core.clock,
      dueClock: clock,
      newId: idSource(ports.unique ?? randomBytes(10).toString('hex')),
      turns: new JobTurns(core.clock),
      closed: this.#closing.signal,
      keepAlive: work => {
        this.#jobWork.add(work)
        return (ports.keepAlive?.(work) ?? work).finally(() => this.#jobWork.delete(work))
      }
    }
  }

  /** @throws {BadRequest} the name of the bucket is not valid */
  bucket<T = unknown, K extends StoreKey = StoreKey>(name: string, options: BucketOptions<T> = {}): Bucket<T, K> {
    return this.#bucket(name, options, this.#forBuckets, undefined)
  }

  /**
   * A bucket whose values have jobs, which are stored in the same write. The first write or worker sets the bucket up.
   * @typeParam Jobs maps the name of each job to the type of its data
   * @throws {BadRequest} the name of the bucket is not valid
   */
  withJobs<Value = unknown, Jobs = Record<string, unknown>>(name: string): JobBucket<Value, Jobs> {
    checkBucket(name, ordinaryBucketFault)
    if (!this.#jobBuckets.has(name)) this.#jobBuckets.set(name, new JobBucket(new JobSite(name, this.#forJobs)))
    return this.#jobBuckets.get(name) as JobBucket<Value, Jobs>
  }

  /**
   * Deletes all keys of a bucket and its properties. The name can then be used again, with any type.
   * @throws {StoreError} some keys may be left: call it again
   */
  dropBucket(name: string, options: DropOptions = {}): Promise<Cleared> {
    return dropBucket(this.#admin, name, options, this.#order)
  }

  /**
   * Buckets whose writes to a key follow the session's own earlier ones, even without a context. So a single writer creates no siblings
   * with itself. A read covers everything that the session has written and read before, or fails.
   * @throws {BadRequest} an option is not valid
   */
  session(options: SessionOptions = {}): ClientSession {
    checkNames(options, ['keysMax', 'token'])
    const keysMax =
      options.keysMax === undefined ? sessionKeysDefault : wholeNumber('keysMax', options.keysMax, 1, sessionKeysMax)
    const seen = sessionFromToken(options.token)
    const { nowMs, pause: pauseFor } = this.#forBuckets
    const store = new SessionStore(this.#ports.core, seen, { isCoordinated: false, keysMax, nowMs, pause: pauseFor })
    const ports = { ...this.#forBuckets, core: store, cached: undefined }
    const memory = new SessionMemory(keysMax)
    return {
      bucket: (name, bucketOptions = {}) => this.#bucket(name, bucketOptions, ports, memory),
      get token() {
        return store.token
      }
    }
  }

  /**
   * Registers a merge function. Reads in buckets whose property `merge` has this name then return its result instead of concurrent
   * values, and write it back.
   * @param merge gets the values, newest first, and returns one. It may also be the URL of a module whose default export is such
   * a function. The function then runs in its own thread, and is stopped if it takes too long
   * @throws {BadRequest} an argument or option is not valid
   */
  resolver<T>(name: string, merge: MergeSource<T>, options: ResolverOptions = {}): void {
    this.#resolvers.add(name, merge as MergeSource<never>, options)
  }

  /**
   * Waits until this caller alone holds the lock of that name. The lock renews itself until it is released.
   * @throws {Timeout} another caller still holds it after `waitMs`
   * @throws {StoreError} the cluster refuses the lock, or cannot decide it within `waitMs`
   */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#locks.take(name, options)
  }

  /** The ring as the client currently knows it. */
  get ring(): RingView | undefined {
    return this.#ports.core.view
  }

  /** The hosts' time, in milliseconds since 1970. A value's remaining time to live is its `expiresMs` minus this. */
  wallMs(): number {
    return this.#ports.wallMs?.() ?? this.#ports.clock.wallMs()
  }

  /**
   * For a store of `openStore`: adds a cut to the backup in a directory, as `carillon backup` does, while the store serves. The cut
   * holds every write that was acknowledged before this call. It is not encrypted. `carillon restore` reads it.
   * @param directory created if missing
   * @throws {BadRequest} the store is of another kind, an argument is not valid, or the directory holds a damaged cut
   * @throws {Unavailable} the store was closed, or a partition cannot be read
   * @throws {Error} of the file system, such as `ENOSPC`
   */
  async backup(directory: string, options: BackupOptions = {}): Promise<Backup> {
    if (this.#ports.backup === undefined)
      throw badRequest('only a store opened with openStore() can back itself up: for a cluster, run carillon backup')
    return await this.#ports.backup(directory, options)
  }

  /** Counts since the client connected. */
  figures(): StoreFigures {
    const { merged, failed } = this.#resolvers
    return { ...this.#ports.core.figures(), queued: this.#order.waiting, merged, mergesFailed: failed }
  }

  /**
   * Sends a request to `<cluster>.admin.<name>`. docs/admin.md lists the requests and their rights.
   * @param options a number is the timeout in milliseconds
   * @throws {StoreError}
   */
  admin<Name extends AdminName>(
    name: Name,
    request?: AdminRequest<Name>,
    options?: number | CallOptions
  ): Promise<AdminReply<Name>>
  /** For requests and members that this release does not know. */
  admin(name: string, request?: Readonly<Record<string, unknown>>, options?: number | CallOptions): Promise<unknown>
  async admin(name: string, request: Readonly<Record<string, unknown>> = {}, options?: number | CallOptions): Promise<unknown> {
    if (!/^[a-z][a-z0-9-]{0,63}(\.[a-z][a-z0-9-]{0,63})?$/.test(name))
      throw badRequest(`${JSON.stringify(name)} is not an admin request`)
    const call = typeof options === 'object' ? options : { timeoutMs: options }
    checkNames(call, ['timeoutMs', 'signal'])
    const timeoutMs = timeoutOf(call.timeoutMs, this.#settings.timeoutMs)
    const ask = (members: typeof request) => this.#admin(name, members, timeoutMs, call.signal)
    // The client does not know which requests only read.
    return await abortable(call, () => wholeList(name, request, ask), true)
  }

  /** Gives locks and jobs back, ends requests in flight with `Unavailable`, ends watches and workers, and disconnects. */
  async close(): Promise<void> {
    this.#closing.abort(errorOf(fault('unavailable', closedDetail)))
    const leaving = [...this.#forBuckets.groupMembers].map(feed => feed.return())
    const working = this.#jobWork.size > 0 ? [this.#workersEnded()] : []
    for (const ended of [...this.#locks.close(), ...leaving, ...working]) await ended
    this.#order.close()
    this.#adminWindow.close()
    this.#forBuckets.pages.window.close()
    await Promise.all([this.#ports.close(), this.#resolvers.calls.close()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** If the cluster does not answer in time, their leases run out. */
  #workersEnded(): Promise<void> {
    const waitMs = Math.min(closeGraceMs + this.#settings.timeoutMs, limits.jobLeaseMs)
    const ended = new AbortController()
    void Promise.allSettled(this.#jobWork).then(() => ended.abort())
    return pause(this.#forJobs.clock, waitMs, ended.signal)
  }

  /** A request is copied if it has to wait, since the program may reuse its objects. */
  readonly #admin: BucketPorts['admin'] = (name, request, timeoutMs, signal) => {
    const taken = this.#adminWindow.hasRoom ? request : (JSON.parse(JSON.stringify(request)) as typeof request)
    return this.#adminWindow.run(timeoutMs, signal, leftMs => this.#ports.admin(name, taken, leftMs, signal))
  }

  #bucket<T, K extends StoreKey>(
    name: string,
    options: BucketOptions<T>,
    ports: BucketPorts,
    memory: SessionMemory | undefined
  ): Bucket<T, K> {
    checkNames(options, ['codec', 'bigints'])
    if (flag('bigints', options.bigints) === true && options.codec !== undefined)
      throw badRequest('codec and bigints cannot be used together: pass only one')
    checkBucket(name, bucketFault)
    const json: ValueCodec<unknown> = options.bigints === true ? anyValueWithBigints : anyValue
    return new Bucket<T, K>(name, ports, options.codec ?? (json as ValueCodec<T>), memory)
  }

  /** The merge function that a bucket names; '' if it names none. */
  async #mergeOf(bucket: string): Promise<string> {
    const properties = (await this.#admin('bucket-get', { bucket }, this.#settings.timeoutMs)) as { merge?: unknown } | undefined
    return typeof properties?.merge === 'string' ? properties.merge : ''
  }

  #watch(bucket: string, options: WatchOptions): StoreWatch {
    checkNames(options, ['eventsMax', 'onReady', 'onGap', 'signal'])
    const signal = signalOf(options)
    for (const name of ['onReady', 'onGap'] as const)
      if (options[name] !== undefined && typeof options[name] !== 'function') throw badRequest(`${name} must be a function`)
    const eventsMax =
      options.eventsMax === undefined ? watchEventsDefault : wholeNumber('eventsMax', options.eventsMax, 1, watchEventsMax)
    const events = this.#ports.watch(bucket, eventsMax, { ...options })
    if (signal !== undefined) events.endOn(signal)
    return events
  }
}

function checkBucket(name: string, faultOf: typeof bucketFault): void {
  if (typeof name !== 'string') throw badRequest(`the name of a bucket must be a string, not ${typeof name}`)
  const wrong = faultOf(name)
  if (wrong !== undefined) throw errorOf(wrong)
}

function sessionFromToken(token: unknown): SeenSession {
  const session = new SeenSession(true)
  if (token === undefined) return session
  if (typeof token !== 'string' || !isSessionToken(token)) throw bad('token', token, 'the token of a session')
  const given = sessionOf(token)
  if (isFault(given)) throw errorOf(given)
  session.join(given)
  return session
}
