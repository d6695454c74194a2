import type { Got, QuorumOptions, Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { fault } from '../../../model/fault.ts'
import type { AbortOptions } from '../../requests/abort.ts'
import { asRefusal, errorOf, KeyExists, PreconditionFailed, type StoreError } from '../../requests/errors.ts'
import { etagOf } from '../../reading.ts'
import type { Ttl } from '../operation-options.ts'
import { storedOf, type Reading, type Stored } from '../values/found.ts'

export interface UpdateOptions<T> extends AbortOptions {
  /**
   * Merges several concurrent values, newest first, into one. Called only if there are several. Default: the bucket's own merge
   * function. Without either, such a key is refused with `TooManySiblings`, because choosing one value would discard the others.
   */
  readonly merge?: ((values: readonly T[]) => T) | undefined
  /** Most attempts to read and write; default 64. */
  readonly attempts?: number | undefined
  /** Timeout of each read and each write, and of a wait behind calls that make no progress; default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** Default: the bucket's own, as for a put. `keep` leaves the expiry as it is. */
  readonly ttl?: Ttl | undefined
}

/** What `update` wrote. */
export interface Updated<T> extends Stored {
  readonly value: T
  readonly attempts: number
}

export const updateAttemptsDefault = 64
export const updateAttemptsMax = 1_000
const pauseMsMax = 2_000
/** Longest pause as a multiple of the time of an attempt. It is enough for a hundred clients that change one key continuously. */
const pauseFactorMax = 128

/** Access to the key for `update`. */
export interface UpdatedKey<T> {
  read(options: QuorumOptions): Promise<{ readonly got: Got; readonly reading: Reading }>
  /** Writes only if the key is unchanged since it was read: `ifMatch` is its ETag, or '' if there was no value. */
  write(value: T, read: Reading, ifMatch: string): Promise<Written>
  /** Whether the key has a delete that no update may undo. */
  staysDeleted?(got: Got): boolean
  /** A lower limit for pauses, as a multiple of the time of an attempt. */
  readonly pauseFactorMax?: number | undefined
  valuesOf(reading: Reading): readonly T[]
  /** The merge function that the bucket names, if this program has it. */
  merge(): Promise<((values: readonly T[]) => Promise<T>) | undefined>
  /** Runs functions of the program, which may make calls on the key. */
  callBack<R>(run: () => Promise<R>): Promise<R>
  nowMs(): number
  pause(ms: number): Promise<void>
  random(): number
}

export type Change<T> = (value: T | undefined) => T | undefined | Promise<T | undefined>

/** What `update` resolves to if its function returns an `R`. It is undefined only if that may be. */
export type UpdatedBy<T, R> = Updated<T> | (undefined extends R ? undefined : never)

/**
 * Asking for a receipt makes a coordinator handle the read. It merges the replicas, repairs stale ones, and applies the bucket's
 * resolver.
 */
export const byCoordinator: QuorumOptions = Object.freeze({ receipt: true })

/**
 * Reads, changes and writes a value, on condition that the key has not changed meanwhile. If it has, the update starts over.
 *
 * Every write is conditional and replaces exactly what was read, so an acknowledged change is never overwritten unseen. An
 * attempt is only repeated after a refusal that certainly stored nothing. If a write may have been stored, the update ends,
 * because its change could count twice.
 */
export async function update<T>(
  key: UpdatedKey<T>,
  change: Change<T>,
  merge: UpdateOptions<T>['merge'],
  attemptsMax: number
): Promise<Updated<T> | undefined> {
  for (let attempts = 1; ; attempts += 1) {
    const startedMs = key.nowMs()
    let { got, reading } = await key.read(attempts === 1 ? noOptions : byCoordinator).catch(asRefusal)
    if (reading.versions.length > 1 && attempts === 1) ({ got, reading } = await key.read(byCoordinator).catch(asRefusal))
    if (key.staysDeleted?.(got) === true) return undefined
    const isNew = reading.versions.length === 0
    const value = await key.callBack(async () => change(isNew ? undefined : await oneOf(key, reading, merge)))
    if (value === undefined) return undefined
    try {
      const written = await key.write(value, reading, isNew ? '' : etagOf(got.siblings))
      return Object.assign(storedOf(written), { value, attempts })
    } catch (error) {
      if (!hasChanged(error) || attempts >= attemptsMax) throw error
    }
    await key.pause(key.random() * pauseMsOf(attempts, key.nowMs() - startedMs, key.pauseFactorMax))
  }
}

/**
 * At first, each lost attempt doubles the longest pause, which adapts it to the number of writers. Later the pause shrinks again,
 * so that the writer that has lost most often gets its turn soonest.
 */
export function pauseMsOf(attempts: number, tookMs: number, factorMax = pauseFactorMax): number {
  return Math.min(tookMs * Math.min(2 ** attempts, pauseFactorMax / attempts, factorMax), pauseMsMax)
}

/**
 * Equal values are not merged silently: two writers that each changed 5 to 6 on two sides of a network split leave 6 and 6,
 * but the count is 7.
 * @throws {TooManySiblings}
 */
async function oneOf<T>(key: UpdatedKey<T>, reading: Reading, given: UpdateOptions<T>['merge']): Promise<T> {
  const values = key.valuesOf(reading)
  if (values.length === 1) return values[0]!
  const merge = given ?? (await key.merge().catch(asRefusal))
  if (merge !== undefined) return merge(values)
  const detail =
    `the key has ${values.length} concurrent values, and update() would keep only one of them: ` +
    'pass { merge } to combine them ({ merge: values => values[0] } keeps the newest and discards the others)'
  throw errorOf(fault('too_many_siblings', detail, { limit: 1, size: values.length, outcome: 'refused' }))
}

/** Whether the write was refused because the key has changed since the read, and is certainly not stored anywhere. */
export function hasChanged(error: unknown): error is StoreError {
  return (error instanceof PreconditionFailed || error instanceof KeyExists) && error.outcome !== 'indeterminate'
}
