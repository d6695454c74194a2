import { StoreError } from '../../api/requests/errors.ts'
import { answered } from '../../ops/host-questions.ts'
import { pick } from '../operator/act.ts'
import { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'

export const sessionBucket = 'sessions'
export const sessionBytes = 6_000
const sessionSeconds = 3
const sessionPauseMs = 500
const keyPauseMs = 400
const keysOfBucket = 10
const keptBuckets = { plain: {}, latest: { resolver: 'last-write-wins' }, voted: { type: 'consistent' } } as const
/** A call that takes longer may have been tried twice, and its first attempt may still spread. */
const singleAttemptMsMax = 100
/** Longer than any run. */
const touchSeconds = 3_600

/** What a read of one key may return. Each value is written once, and `undefined` stands for a delete. */
interface KeptKey {
  readonly bucket: string
  readonly name: string
  acknowledged: number | undefined
  readonly doubtful: Set<number | undefined>
}

/** A program that writes sessions which expire, and that sets, deletes and checks a few other keys, one call at a time. */
export class OutageLoad {
  readonly program: ClientProcess
  calls = 0
  writes = 0
  /** Sessions that were stored. */
  sessions = 0
  /** Writes that were refused for lack of room. */
  refused = 0
  readonly #world: ProgramWorld
  readonly #keys: readonly KeptKey[] = Object.keys(keptBuckets).flatMap(bucket =>
    Array.from({ length: keysOfBucket }, (_, at) => ({ bucket, name: `k${at}`, acknowledged: undefined, doubtful: new Set() }))
  )
  #isEnding = false

  constructor(world: ProgramWorld) {
    this.#world = world
    this.program = new ClientProcess(world, 'program')
  }

  async prepare(): Promise<void> {
    for (const [bucket, properties] of Object.entries(keptBuckets))
      if (bucket !== 'plain')
        await this.#world.insist('bucket set', () => this.program.store.bucket(bucket).configure(properties))
    await this.#world.pause(1_000)
    for (const key of this.#keys) await this.#write(key, this.calls)
  }

  /** Resolves after `end`. */
  async keepWriting(): Promise<void> {
    await Promise.all([this.#repeat(sessionPauseMs, () => this.#addSession()), this.#repeat(keyPauseMs, () => this.#useKey())])
  }

  /**
   * Makes the absent host act on its outdated records, while it is cut off and as it returns. Neither a read nor a touch may bring a
   * deleted value back.
   */
  async keepTouching({ store, dice }: ClientProcess): Promise<void> {
    await this.#repeat(2 * keyPauseMs, async () => {
      const key = pick(this.#keys, dice)
      const bucket = store.bucket(key.bucket)
      await answered<unknown>(this.#staysDeleted(key) ? bucket.touch(key.name, touchSeconds) : bucket.get(key.name))
    })
  }

  end(): void {
    this.#isEnding = true
  }

  /** @throws {DeadEnd} */
  async checkAll(): Promise<void> {
    for (const key of this.#keys) await this.#world.insist(`get ${key.name}`, () => this.#check(key))
  }

  async #repeat(pauseMs: number, act: () => Promise<unknown>): Promise<void> {
    for (; !this.#isEnding; await this.#world.pause(2 * pauseMs * this.program.dice.next())) await act()
  }

  async #addSession(): Promise<void> {
    const { store, dice } = this.program
    const bytes = new Uint8Array(sessionBytes).fill(dice.below(256))
    const failure = await this.#call(store.bucket(sessionBucket).setBytes(`s${this.calls}`, bytes, { ttl: sessionSeconds }))
    if (failure === undefined) this.sessions++
  }

  /** Half of the keys stay deleted once they are, so that their tombstones are purged. */
  #staysDeleted(key: KeptKey): boolean {
    return key.acknowledged === undefined && this.#keys.indexOf(key) % 2 === 0
  }

  async #useKey(): Promise<void> {
    const { dice } = this.program
    const key = pick(this.#keys, dice)
    if (this.#staysDeleted(key) || dice.next() < 0.5) await answered(this.#check(key))
    else await this.#write(key, dice.next() < 0.4 ? undefined : this.calls)
  }

  async #write(key: KeptKey, value: number | undefined): Promise<void> {
    const bucket = this.program.store.bucket(key.bucket)
    const begunMs = this.#world.nowMs
    const failure = await this.#call(value === undefined ? bucket.delete(key.name) : bucket.set(key.name, value))
    if (failure === undefined) key.acknowledged = value
    const isQuick = this.#world.nowMs - begunMs <= singleAttemptMsMax
    if (!isQuick || (failure !== undefined && failure.outcome !== 'refused')) key.doubtful.add(value)
  }

  /** @returns why the write failed */
  async #call(write: Promise<unknown>): Promise<StoreError | undefined> {
    this.calls++
    try {
      await write
      this.writes++
      return undefined
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (error.code === 'storage_full') this.refused++
      return error
    }
  }

  /** @throws {StoreError} */
  async #check({ bucket, name, acknowledged, doubtful }: KeptKey): Promise<void> {
    this.calls++
    const value = (await this.program.store.bucket<number>(bucket).get(name))?.value
    if (value === acknowledged || doubtful.has(value)) return
    const text = `${bucket}/${name} reads as ${value ?? 'missing'}, but was ${acknowledged === undefined ? 'deleted' : `set to ${acknowledged}`}`
    this.#world.report(acknowledged === undefined ? 'I12' : 'I10', undefined, text)
  }
}
