import { setTimeout as wait } from 'node:timers/promises'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { clearPauseMs, type ClearProgress, clearStep, isCleared, noProgress } from '../../actors/repair/clear-progress.ts'
import { clearPasses, type ClearReply, clearStepMsMax } from '../../actors/repair/clearer-protocol.ts'
import { entryOf, propertiesOf } from '../../actors/ring/bucket-table.ts'
import { awayOf } from '../../actors/ring/floor-owners.ts'
import type { Ref } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { ordinaryBucketFault, bucketOf, type Key, keyBase64Of, keyOf } from '../../model/key.ts'
import { isObject, isWhole } from '../../model/value-checks.ts'
import { badRequest, errorOf, StoreError } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { fieldsOf } from '../keys/keys.ts'
import { valid } from '../request-members.ts'

export interface ClearQuery {
  readonly bucket: string
  /** The keys' prefix; `drop` for all keys and the properties. */
  readonly prefix: Uint8Array | 'drop'
  /** If set, only one step is made: the first for '', otherwise the one after the reply that had this cursor. */
  readonly cursor: string | undefined
  /** Called before each step. If it returns false, the work stops. */
  readonly isAwaited?: (() => boolean) | undefined
}

export interface ClearShown {
  readonly bucket: string
  /** Number of keys that were deleted so far. It may be too low or too high if hosts failed meanwhile. */
  readonly deleted: number
  /** For the next request; null once the work is complete. */
  readonly cursor: string | null
}

interface Position {
  readonly progress: ClearProgress
  /** For a drop: the version of the properties at the last step. 0 if there are none to remove. */
  readonly version: number
}

const cursorCharactersMax = 64 * 1024

/** Deletes keys by their prefix, and drops buckets. Every method may reject with a `StoreError`. */
export class ClearAdmin {
  readonly #core: StoreCore
  readonly #describe: () => Promise<RingKeeperReply>
  readonly #removeProperties: (bucket: string) => Promise<void>

  constructor(core: StoreCore, describe: () => Promise<RingKeeperReply>, removeProperties: (bucket: string) => Promise<void>) {
    this.#core = core
    this.#describe = describe
    this.#removeProperties = removeProperties
  }

  async run({ bucket, prefix, cursor, isAwaited }: ClearQuery): Promise<ClearShown> {
    valid(ordinaryBucketFault(bucket))
    const isDrop = prefix === 'drop'
    const keys = keyOf(bucket, isDrop ? new Uint8Array(0) : prefix)
    const about = `${isDrop ? 'drop' : 'clear'} ${keyBase64Of(keys)}`
    let position = cursor === undefined || cursor === '' ? { progress: noProgress, version: 0 } : positionOf(cursor, about)
    for (;;) {
      if (this.#core.isClosed || isAwaited?.() === false)
        throw errorOf(
          fault('unavailable', 'the connection was closed, so keys may be left: try again', { outcome: 'indeterminate' })
        )
      const described = await this.#describe()
      const version = isDrop ? versionOf(described, bucket) : 0
      const progress = await this.#step(position, version, keys, described)
      position = { progress, version }
      if (isCleared(progress) && version === 0) return { bucket, deleted: progress.deleted, cursor: null }
      if (cursor === undefined) continue
      return {
        bucket,
        deleted: progress.deleted,
        cursor: Buffer.from(JSON.stringify([about, version, progress])).toString('base64url')
      }
    }
  }

  /**
   * A drop deletes the keys, removes the properties, and then clears what the bucket's type has left in the tombstones.
   * @param version as in `Position`, for this step
   */
  async #step(before: Position, version: number, keys: Key, { view, table, defaults }: RingKeeperReply): Promise<ClearProgress> {
    const { progress } = before
    const bucket = bucketOf(keys)
    const properties = propertiesOf(table, bucket, defaults)
    // A host that missed the drop would go on voting.
    const away = version !== 0 && properties.type === 'consistent' ? awayOf(view).map(({ name }) => name) : []
    if (away.length > 0) {
      const detail = `a consistent bucket can be dropped only while all hosts are up: wait for ${away.join(', ')}`
      throw errorOf(fault('unavailable', detail, { outcome: progress.starts === 0 ? 'refused' : 'indeterminate' }))
    }
    if (isCleared(progress)) {
      // If this step is late, the name may be in use again.
      if (version === before.version) await this.#removeProperties(bucket)
      return { ...noProgress, deleted: progress.deleted, starts: 1 }
    }
    if (progress.failures > 0) await wait(clearPauseMs)
    const step = valid(clearStep(progress, keys, view, properties))
    const replies = step.orders.map(({ to, order }) =>
      this.#core.ask<ClearReply>(to as Ref<never>, order, clearStepMsMax).catch(faultOf)
    )
    return valid(step.after(await Promise.all(replies)))
  }
}

function faultOf(error: unknown): Fault {
  if (error instanceof StoreError) return error.fault
  throw error
}

/** @returns 0 if the bucket has no properties of its own */
function versionOf({ table }: RingKeeperReply, bucket: string): number {
  const entry = entryOf(table, bucket)
  return entry === undefined || entry.removal !== undefined ? 0 : entry.version
}

/** @param about names the work, so that the cursor cannot continue another by mistake @throws {BadRequest} */
export function positionOf(cursor: string, about: string): Position {
  const [madeFor, version, progress] = cursor.length > cursorCharactersMax ? [] : fieldsOf(cursor)
  const { pass, terms, away, tickets, deleted, failures, starts } = isObject(progress)
    ? progress
    : ({} as Record<string, unknown>)
  const isCount = (value: unknown): boolean => isWhole(value, 0, Number.MAX_SAFE_INTEGER)
  const isValid =
    madeFor === about &&
    (version === 0 || about.startsWith('drop')) &&
    isWhole(pass, 0, clearPasses.length - (version === 0 ? 1 : 0)) &&
    typeof terms === 'string' &&
    Array.isArray(away) &&
    isObject(tickets) &&
    [version, deleted, failures, starts, ...(away as unknown[]), ...Object.values(tickets)].every(isCount)
  if (!isValid) throw badRequest('the cursor is not valid for this request: start again with an empty one')
  return { version, progress: { pass, terms, away, tickets, deleted, failures, starts } } as Position
}
