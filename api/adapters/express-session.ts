// oxlint-disable typescript/no-misused-promises -- express-session passes callbacks, and then no promise rejects
import session, { type SessionData } from 'express-session'
import { queueMicrotask } from '../../bus/real-time.ts'
import type { Bucket } from '../client/bucket.ts'
import { bad, yieldingRead } from '../client/operation-options.ts'
import type { Found, Version } from '../client/values/found.ts'
import { anyValue } from '../client/values/value-codec.ts'
import { type AdaptedStore, bucketOf, deleteValues, secondsOf, withDefaults } from './adapted-bucket.ts'
import { ttlIn } from '../../model/unix-time.ts'
import { checkMilliseconds } from '../client/duration-warnings.ts'

export interface CarillonStoreOptions {
  readonly store: AdaptedStore
  /** Default: `sessions`. */
  readonly bucket?: string | undefined
  /** Put before each session id; default `sess:`. */
  readonly prefix?: string | undefined
  /** Seconds to live if the cookie does not expire; default one day. */
  readonly ttl?: number | undefined
  /** Whether only saves renew a session; default false. */
  readonly disableTouch?: boolean | undefined
}

type Callback<T = void> = (error: unknown, result?: T) => void

const metadataKey = '__fastifySessionMetadata'

/**
 * A session of @fastify/session. Its `regenerate` keeps the key, and only changes the `generation` that cookies have to name.
 * The adapter adds the number of such changes, which the framework ignores.
 */
interface FastifySession extends SessionData {
  [metadataKey]?: { readonly generation?: string; readonly regenerations?: number }
}

const defaults = { bucket: 'sessions', prefix: 'sess:', ttl: 86_400, disableTouch: false }

/** Cookies expire in whole seconds, so a smaller difference is no renewal. */
const renewalMsMin = 1_000

/** The shortest time to live, in seconds. */
const ttlMin = 0.001

/**
 * A store for express-session and @fastify/session; see docs/adapters.md. Each method takes a callback, or else returns a promise.
 */
export class CarillonStore extends session.Store {
  readonly #store: AdaptedStore
  readonly #bucket: Bucket<SessionData>
  readonly #settings: typeof defaults
  /** Whether a request's session has ever been in the store. It is a promise once the request has begun to save it. */
  readonly #wasStored = new WeakMap<SessionData, true | Promise<boolean>>()

  /** @throws {BadRequest} */
  constructor(options: CarillonStoreOptions) {
    super()
    const bucket = bucketOf<SessionData>(options?.store, options?.bucket ?? defaults.bucket, 'new CarillonStore({ store })')
    // A save may be later than a logout that it has not seen, so clocks cannot decide.
    this.#bucket = bucket.withWinningDeletes('all')
    this.#settings = withDefaults(options, defaults)
    this.#store = options.store
    if (!(this.#settings.ttl > 0)) throw bad('ttl', options.ttl, 'a number of seconds above 0')
  }

  override createSession(...[request, data]: Parameters<session.Store['createSession']>): session.Session & SessionData {
    const created = super.createSession(request, data)
    this.#wasStored.set(created, true)
    return created
  }

  get(id: string, callback?: Callback<SessionData | null>): Promise<SessionData | null> {
    return answer(callback, async () => {
      const found = await this.#bucket.get(this.#settings.prefix + id, yieldingRead)
      return found === undefined ? null : this.#renewed(shownOf(found))
    })
  }

  set(id: string, data: SessionData, callback?: Callback): Promise<void> {
    return answer(callback, async () => {
      const key = this.#settings.prefix + id
      const ttl = this.#ttlOf(data)
      if (ttl <= 0) await deleteValues(this.#bucket, [key])
      else if (isOfRequest(data, id)) await this.#save(key, data, ttl)
      else await this.#bucket.set(key, data, { ttl })
    })
  }

  /**
   * Saves a session of @fastify/session, unless it has been destroyed or regenerated, or has expired. In those cases the error
   * has the code `ENOENT`.
   */
  compareAndSet(id: string, generation: string, data: SessionData, callback?: Callback): Promise<void> {
    return answer(callback, async () => {
      const key = this.#settings.prefix + id
      const ttl = this.#ttlOf(data)
      const copy = copyOf(data)
      const change = (stored: FastifySession | undefined): FastifySession | undefined => {
        if (stored === undefined || generationOf(stored, id) !== generation) return undefined
        const next = generationOf(copy, id)
        const regenerations = regenerationsOf(stored) + (next === generation ? 0 : 1)
        return { ...copy, [metadataKey]: { ...copy[metadataKey], generation: next, regenerations } }
      }
      const saved = await this.#bucket.update(key, change, { ttl: Math.max(ttl, ttlMin), merge: currentOf })
      if (saved === undefined) throw Object.assign(new Error('the session has ended or was regenerated'), { code: 'ENOENT' })
      // An expired cookie is a logout, and only a tombstone hides late saves.
      if (ttl <= 0) await deleteValues(this.#bucket, [key])
    })
  }

  override touch(id: string, data: SessionData, callback?: Callback): Promise<void> {
    return answer(callback, async () => {
      if (this.#settings.disableTouch) return
      const key = this.#settings.prefix + id
      const ttl = this.#ttlOf(data)
      await (ttl <= 0 ? deleteValues(this.#bucket, [key]) : this.#bucket.touch(key, ttl))
    })
  }

  destroy(id: string, callback?: Callback): Promise<void> {
    return answer(callback, async () => void (await deleteValues(this.#bucket, [this.#settings.prefix + id])))
  }

  /** All sessions, each with its `id`. */
  override all(callback?: Callback<(SessionData & { id: string })[]>): Promise<(SessionData & { id: string })[]> {
    return answer(callback, async () => {
      const { prefix } = this.#settings
      const all = []
      for await (const entry of this.#bucket.entries({ prefix }))
        all.push({ ...shownOf(entry).value, id: entry.key.slice(prefix.length) })
      return all
    })
  }

  override length(callback?: Callback<number>): Promise<number> {
    return answer(callback, async () => {
      let count = 0
      // Unlike `keys`, this leaves out a session whose logout has not reached every replica yet.
      for await (const _ of this.#bucket.entries({ prefix: this.#settings.prefix })) count++
      return count
    })
  }

  override clear(callback?: Callback): Promise<void> {
    return answer(callback, async () => {
      const { prefix } = this.#settings
      await this.#bucket.clear({ prefix })
      // A clear spares what is written while it runs. Only a plain bucket keeps a tombstone beside such a save.
      for await (const { key } of this.#bucket.entries({ prefix })) await deleteValues(this.#bucket, [key])
    })
  }

  /** A request creates its session at most once. So if it is still running after a logout, it does not bring the session back. */
  #save(key: string, data: SessionData, ttl: number): Promise<unknown> {
    const wasStored = this.#wasStored.get(data)
    const copy = copyOf(data)
    const change = async (stored: SessionData | undefined) => (stored === undefined && (await wasStored) ? undefined : copy)
    const saved: Promise<unknown> =
      wasStored === undefined ? this.#bucket.set(key, copy, { ttl }) : this.#bucket.update(key, change, { ttl, merge: currentOf })
    this.#wasStored.set(
      data,
      saved.then(
        () => true,
        () => wasStored ?? false
      )
    )
    return saved
  }

  #ttlOf({ cookie }: SessionData): number {
    // A cookie does not tell which of the two the program has set.
    const what = 'the cookie lifetime set by maxAge or expires'
    checkMilliseconds(cookie?.originalMaxAge, what, ttlIn(this.#bucket.name))
    return cookie?.expires ? secondsOf(new Date(cookie.expires).getTime() - Date.now()) : this.#settings.ttl
  }

  /** A touch leaves the stored cookie as it is. If that kept its old expiry, the next `save()` could end a live session. */
  #renewed({ value: data, expiresMs }: Version<SessionData>): SessionData {
    if (!data.cookie?.expires || expiresMs === undefined) return data
    const expires = new Date(Date.now() + expiresMs - this.#store.wallMs())
    if (expires.getTime() - new Date(data.cookie.expires).getTime() >= renewalMsMin)
      Object.assign(data.cookie, { expires: expires.toISOString() })
    return data
  }
}

export default CarillonStore

/** Whether this is a `request.session` under its own id, rather than data that the program stores by itself. */
function isOfRequest(data: SessionData & Partial<session.Session>, id: string): boolean {
  return typeof data.save === 'function' && data.id === id
}

/** The request may change its session before an update has read the stored one. */
function copyOf(data: SessionData): FastifySession {
  const { bytes, contentType } = anyValue.encode(data)
  return anyValue.decode(bytes, contentType) as SessionData
}

/** Before 11.2, @fastify/session stored no generation. */
function generationOf(data: FastifySession, id: string): string {
  return data[metadataKey]?.generation ?? id
}

function regenerationsOf(data: FastifySession): number {
  return data[metadataKey]?.regenerations ?? 0
}

/**
 * Chooses among concurrent saves. A save may be later than a `regenerate` that it has not seen, so clocks decide only between
 * those with the most regenerations.
 * @param saves newest first
 */
function currentOf(saves: readonly SessionData[]): SessionData {
  return saves.reduce((current, save) => (regenerationsOf(save) > regenerationsOf(current) ? save : current))
}

function shownOf({ siblings }: Pick<Found<SessionData>, 'siblings'>): Version<SessionData> {
  const current = currentOf(siblings.map(({ value }) => value))
  return siblings.find(({ value }) => value === current)!
}

/** With a callback, the promise never rejects. The callback runs outside of it, so that what it throws is not swallowed. */
function answer<T>(callback: Callback<T> | undefined, work: () => Promise<T>): Promise<T> {
  if (callback === undefined) return work()
  const callLater: Callback<T> = (...outcome) => queueMicrotask(() => callback(...outcome))
  const answered = work().then(
    result => {
      callLater(null, result)
      return result
    },
    error => callLater(error) as T
  )
  // Programs may await this too, but `util.promisify` warns about a function that returns a native promise.
  // oxlint-disable-next-line unicorn/no-thenable
  return Object.create(Promise.prototype, { then: { value: answered.then.bind(answered) } }) as Promise<T>
}
