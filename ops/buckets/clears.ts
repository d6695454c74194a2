import { type BucketDropped, listerOn } from '../../actors/feed/list-protocol.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { clearPauseMs, type ClearProgress, clearStep, isCleared, noProgress } from '../../actors/repair/erasure/clear-progress.ts'
import { clearPasses, type ClearReply, clearStepMsMax } from '../../actors/repair/erasure/clearer-protocol.ts'
import { dataThreadOf, hostsOfAll, isReachable } from '../../actors/ring/ring-view.ts'
import { type Ref, threadAddressOf } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { keyBase64Of, keyOf, ordinaryBucketFault } from '../../model/key.ts'
import { isObject, isWholeNumber } from '../../model/value-checks.ts'
import { badRequest, errorOf, StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { fieldsOf } from '../../api/listing/cursor.ts'
import { type Members, valid } from '../../api/request-members.ts'

export interface ClearQuery {
  readonly bucket: string
  /** The keys' prefix; `drop` for all keys and the properties. */
  readonly prefix: Uint8Array | 'drop'
  /** If set, only one step that deletes is made: the first for '', otherwise the one after the reply that had this cursor. */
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

/** Within this time, a request with a cursor also begins the next pass. That only finds keys, so a late request does no harm. */
const furtherStepsMs = 100
const cursorCharactersMax = 64 * 1024
/** The cursor of a drop that has only pointers left: the bucket, its deleted keys, and the cursor of the pointers' listing. */
const pointersCursor = /^([\w-]+)\.(\d{1,15})\.(.+)$/
const abandoned = fault(
  'unavailable',
  'the connection was closed or the host was paused, so some keys may not have been deleted: try again',
  {
    outcome: 'indeterminate'
  }
)

/** Deletes keys by their prefix, and drops buckets. */
export class ClearAdmin {
  readonly #core: StoreCore
  readonly #describe: (mayBeKnown: boolean) => Promise<RingKeeperReply>
  readonly #removeProperties: (bucket: string, version: number) => Promise<void>
  readonly #forgetSizes: () => void
  readonly #dropPointers: (bucket: string, cursor: string) => Promise<string | undefined>

  constructor(
    core: StoreCore,
    describe: (mayBeKnown: boolean) => Promise<RingKeeperReply>,
    removeProperties: (bucket: string, version: number) => Promise<void>,
    forgetSizes: () => void,
    dropPointers: (bucket: string, cursor: string) => Promise<string | undefined>
  ) {
    this.#dropPointers = dropPointers
    this.#forgetSizes = forgetSizes
    this.#core = core
    this.#describe = describe
    this.#removeProperties = removeProperties
  }

  /** @throws {StoreError} */
  async run(query: ClearQuery): Promise<ClearShown> {
    const { bucket, prefix, cursor, isAwaited } = query
    valid(ordinaryBucketFault(bucket))
    const isDrop = prefix === 'drop'
    const [, dropped, deleted, listed] = pointersCursor.exec(cursor ?? '') ?? []
    if (isDrop && dropped === bucket) return this.#endDrop(query, Number(deleted), listed!)
    const keys = keyOf(bucket, isDrop ? new Uint8Array(0) : prefix)
    const about = `${isDrop ? 'drop' : 'clear'} ${keyBase64Of(keys)}`
    let progress = cursor === undefined || cursor === '' ? noProgress : progressOf(cursor, about)
    const untilMs = this.#core.now() + furtherStepsMs
    for (;;) {
      if (progress.failures > 0) await this.#core.pause(clearPauseMs)
      // The threads refuse a step whose terms are outdated.
      const mayBeKnown = !isDrop && progress.starts > 0 && progress.failures === 0
      const step = valid(clearStep(progress, { keys, isDrop }, await this.#describe(mayBeKnown)))
      if (this.#core.isClosed || isAwaited?.() === false) throw errorOf(abandoned)
      if (step.removesProperties === true) await this.#removeProperties(bucket, progress.version)
      const replies = step.orders.map(({ to, order }) =>
        this.#core.ask<ClearReply>(to as Ref<never>, order, clearStepMsMax).catch(faultOf)
      )
      progress = valid(step.after(await Promise.all(replies)))
      if (isCleared(progress)) {
        this.#forgetSizes()
        if (isDrop) this.#tellListers({ kind: 'bucket-dropped', bucket })
        return isDrop ? this.#endDrop(query, progress.deleted, '') : { bucket, deleted: progress.deleted, cursor: null }
      }
      if (cursor !== undefined && (isDrop || !isBetweenPasses(progress) || this.#core.now() > untilMs)) break
    }
    return { bucket, deleted: progress.deleted, cursor: Buffer.from(JSON.stringify([about, progress])).toString('base64url') }
  }

  #tellListers(dropped: BucketDropped): void {
    const { view } = this.#core
    for (const host of view === undefined ? [] : hostsOfAll(view).filter(isReachable))
      for (let index = 0; index < host.threads; index++)
        this.#core.tell(listerOn(threadAddressOf(host.name, dataThreadOf(host, index))), dropped)
  }

  /** The pointers of jobs go last, so that no job is left without one. Every drop looks for them: it may repeat one that failed. */
  async #endDrop({ bucket, cursor, isAwaited }: ClearQuery, deleted: number, listed: string): Promise<ClearShown> {
    let next: string | undefined = listed
    do {
      if (this.#core.isClosed || isAwaited?.() === false) throw errorOf(abandoned)
      next = await this.#dropPointers(bucket, next).catch((error: unknown) => {
        const { code, detail } = faultOf(error)
        const text = `the bucket was dropped, but some of its job pointers may remain: drop it again. Deleting them failed because ${detail}`
        throw errorOf(fault(code, text, { outcome: 'indeterminate' }))
      })
      if (next !== undefined && cursor !== undefined) return { bucket, deleted, cursor: `${bucket}.${deleted}.${next}` }
    } while (next !== undefined)
    return { bucket, deleted, cursor: null }
  }
}

function isBetweenPasses({ tickets }: ClearProgress): boolean {
  return Object.keys(tickets).length === 0
}

function faultOf(error: unknown): Fault {
  if (error instanceof StoreError) return error.fault
  throw error
}

/** @param about names the work, so that the cursor cannot continue another by mistake @throws {BadRequest} */
export function progressOf(cursor: string, about: string): ClearProgress {
  const [madeFor, given] = cursor.length > cursorCharactersMax ? [] : fieldsOf(cursor)
  const members: Members = isObject(given) ? given : {}
  const { pass, terms, away, tickets, deleted, failures, starts, version, needsAll } = members
  const isValid =
    madeFor === about &&
    // Only a drop may come to the step that removes the properties.
    (version === 0 || about.startsWith('drop')) &&
    isWholeNumber(pass, 0, clearPasses.length - (version === 0 ? 1 : 0)) &&
    typeof terms === 'string' &&
    typeof needsAll === 'boolean' &&
    Array.isArray(away) &&
    isObject(tickets) &&
    [version, deleted, failures, starts, ...(away as unknown[]), ...Object.values(tickets)].every(count =>
      isWholeNumber(count, 0, Number.MAX_SAFE_INTEGER)
    )
  if (!isValid) throw badRequest('the cursor is not valid for this request: start again with an empty one')
  return { pass, terms, away, tickets, deleted, failures, starts, version, needsAll } as ClearProgress
}
