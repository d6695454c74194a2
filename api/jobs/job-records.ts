import type { QuorumOptions, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { keepTtl, noOptions } from '../../actors/coordinator/option-table.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { serialIn } from '../../model/consistent/shown-value.ts'
import { fault } from '../../model/fault.ts'
import { hexOf } from '../../model/hex-word.ts'
import { isBookkeeping } from '../../model/jobs/bookkeeping.ts'
import { envelopeOf, recordOrValueIn } from '../../model/jobs/envelope.ts'
import type { PointerTarget } from '../../model/jobs/job-pointer.ts'
import { emptyRecord, hasWork, isEmpty, type JobRecord, type Moment, pointersOf, targetIn } from '../../model/jobs/job-record.ts'
import { keyOfText, pointerBucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { TypedValue } from '../../model/versions/value-coding.ts'
import type { BucketPorts } from '../client/bucket-ports.ts'
import { asRefusal, badRequest, StorageFull, StoreError, Unavailable } from '../requests/errors.ts'
import { readingOf } from '../client/values/found.ts'
import { keptJsonType } from '../client/values/kept-type.ts'
import type { PutOf } from '../requests/store-core.ts'
import { hasChanged, pauseMsOf, updateAttemptsDefault } from '../client/calls/update.ts'
import { jsonType } from '../json-value.ts'
import { etagOf } from '../reading.ts'

export interface RecordPorts
  extends Pick<BucketPorts, 'core' | 'wallMs' | 'untilTimeKnown' | 'nowMs' | 'random' | 'pause' | 'timeoutMs'> {
  /** See `idSource`. */
  newId(): string
}

/** A record as it was read or written. */
export interface KnownRecord {
  readonly record: JobRecord
  /** '' if the key has no record. */
  readonly etag: string
  /** Why the record must not be written: the key has a value that is not JSON, or its bucket is not consistent. */
  readonly misfit?: 'value' | 'bucket'
  /** The content type that its next version gets. Default: plain JSON. */
  readonly contentType?: string | undefined
  /** Set if it was read, and has no jobs. It may then lack the envelope. */
  readonly stored?: TypedValue
}

/** Runs again for each try. @returns undefined to write nothing */
export type Edit = (record: JobRecord, etag: string) => JobRecord | undefined | Promise<JobRecord | undefined>

export interface CommitTerms {
  /** Saves the first read. */
  readonly known?: KnownRecord | undefined
  /** A pointer that the caller deletes by itself, if the commit displaces it. */
  readonly ownPointer?: string
  readonly attemptsMax?: number
  readonly timeoutMs?: number
  /** Called just before the write that commits. If it throws, that is not sent. */
  readonly onSend?: () => void
  /** The timeout of that write, if it is less than `timeoutMs`. It may throw too. */
  readonly leftMs?: () => number
}

export interface Committed extends KnownRecord {
  /** Undefined if the edit wrote nothing. */
  readonly written: Written | undefined
  readonly attempts: number
}

/** Whatever the hosts' defaults, a listing by quorum finds such a write. */
const strictly: QuorumOptions = Object.freeze({ level: 'quorum', sloppy: false, durability: 'flushed' })

/** After this many new keys in a row, the next one is expected to be new too. */
const newKeysMin = 3

/** Ids that sort in the order in which they were made. @param unique 20 digits or small letters that no other source has */
export function idSource(unique: string): () => string {
  let count = 0
  return () => unique + (count++).toString(36).padStart(8, '0')
}

/** The bucket is not consistent, although it had been set up. */
export class NotSetUp extends Unavailable {}

export function misfitError(bucket: string, key: string, misfit: NonNullable<KnownRecord['misfit']>): StoreError {
  const remedy = `read or delete it through store.bucket('${bucket}')`
  if (misfit === 'value')
    return badRequest(`the key ${JSON.stringify(key)} has a value that is not JSON, so it cannot have jobs: ${remedy}`)
  const detail = `the bucket ${bucket} was dropped, or is still being set up for jobs: try again`
  return new NotSetUp(fault('unavailable', detail, { outcome: 'refused' }))
}

/**
 * The records of one bucket with jobs, and their pointers. Every pointer that a record names exists: it is written first, and is
 * deleted only once no commit can name it any more. Every method may reject with a `StoreError`.
 * @see docs/decisions/0057-jobs.md
 */
export class JobRecords {
  readonly bucket: string
  readonly pointerBucket: string
  /** Called after each acknowledged commit. */
  onCommit: (key: string, after: KnownRecord, displaced: readonly string[]) => void = () => {}
  readonly #ports: RecordPorts
  readonly #isBookkeeping: boolean
  /** Number of updates in a row that created a key with jobs. */
  #newKeys = 0

  /** @param use `bookkeeping` is for workers and operators, whose requests wait behind no burst, limit or full disk */
  constructor(bucket: string, ports: RecordPorts, use: 'updates' | 'bookkeeping' = 'updates') {
    this.#isBookkeeping = use === 'bookkeeping'
    this.bucket = bucket
    this.pointerBucket = pointerBucketOf(bucket)
    this.#ports = ports
  }

  now(): Moment {
    const { wallMs, newId, random } = this.#ports
    return { wallMs: Math.floor(wallMs()), newId, random }
  }

  async read(key: string, timeoutMs = this.#ports.timeoutMs): Promise<KnownRecord> {
    const got = await this.#ports.core.get(
      keyOfText(this.bucket, key),
      noOptions,
      timeoutMs,
      undefined,
      undefined,
      this.#isBookkeeping
    )
    await this.#ports.untilTimeKnown?.(timeoutMs)
    const { versions, context } = readingOf(got, this.#ports.wallMs())
    if (versions.length === 0) return { record: emptyRecord, etag: '' }
    const [record, etag] = [recordOrValueIn(versions[0]!.value), etagOf(got.siblings)]
    if (record === undefined) return { record: emptyRecord, etag, misfit: 'value' }
    if (!isDecided(context!)) return { record, etag, misfit: 'bucket' }
    const contentType = keptJsonType(versions[0]!.contentType)
    return hasWork(record) ? { record, etag, contentType } : { record, etag, contentType, stored: versions[0]! }
  }

  /** As `commit`. A key that is likely to be new is reserved without a read, since a reservation shows that it was. */
  async update(key: string, edit: Edit, terms: CommitTerms & { readonly timeoutMs: number }): Promise<Committed> {
    const unlessTaken = (error: unknown): string => {
      this.#newKeys = 0
      // A delete needs no room.
      return hasChanged(error) || error instanceof StorageFull ? '' : asRefusal(error)
    }
    const etag = this.#newKeys < newKeysMin ? '' : await this.reserve(key, terms.timeoutMs).catch(unlessTaken)
    const known = etag === '' ? await this.read(key, terms.timeoutMs).catch(asRefusal) : { record: emptyRecord, etag }
    let committed: Committed | undefined
    try {
      return (committed = await this.commit(key, edit, { known, ...terms }))
    } finally {
      this.#newKeys = isEmpty(known.record) && (committed?.record.jobs.length ?? 0) > 0 ? this.#newKeys + 1 : 0
      if (etag !== '' && committed?.written === undefined) await this.#release(key, etag)
    }
  }

  /** Changes a record, and starts over if another writer came first. Only a failure of the last write can be `indeterminate`. */
  async commit(key: string, edit: Edit, terms: CommitTerms = {}): Promise<Committed> {
    const { attemptsMax = updateAttemptsDefault, timeoutMs = this.#ports.timeoutMs } = terms
    let known = terms.known ?? (await this.read(key, timeoutMs).catch(asRefusal))
    for (let attempts = 1; ; attempts++) {
      if (known.misfit !== undefined) asRefusal(misfitError(this.bucket, key, known.misfit))
      await this.#ports.untilTimeKnown?.(timeoutMs)
      const record = await edit(known.record, known.etag)
      if (record === undefined) return { ...known, written: undefined, attempts }
      const startedMs = this.#ports.nowMs()
      const [before, after] = [pointersOf(known.record), pointersOf(record)]
      const added = [...after].filter(([pointer]) => !before.has(pointer))
      let { etag } = known
      try {
        if (added.length > 0) {
          if (etag === '') etag = await this.reserve(key, timeoutMs).catch(asRefusal)
          const writes = added.map(([pointer]) => this.writePointer(pointer, targetIn(record, pointer, key, etag), timeoutMs))
          await Promise.all(writes).catch(asRefusal)
        }
        terms.onSend?.()
        const contentType = record.value === undefined ? undefined : known.contentType
        const written = await this.#swap(key, known.record, { record, contentType }, etag, terms.leftMs?.() ?? timeoutMs)
        const committed = { record, etag: isEmpty(record) ? '' : hexOf(written.digest!), contentType, written, attempts }
        const displaced = [...before.keys()].filter(pointer => !after.has(pointer))
        this.onCommit(key, committed, displaced)
        const dropped = displaced.filter(pointer => pointer !== terms.ownPointer)
        if (dropped.length > 0) await this.#dropAll(dropped)
        return committed
      } catch (error) {
        const isOpen = error instanceof StoreError && error.outcome === 'indeterminate'
        if (etag !== known.etag && !hasChanged(error) && !isOpen) await this.#release(key, etag)
        if (!hasChanged(error) || attempts >= attemptsMax) throw error
      }
      if (attempts > 1) await this.#ports.pause(this.#ports.random() * pauseMsOf(attempts, this.#ports.nowMs() - startedMs))
      known = await this.read(key, timeoutMs).catch(asRefusal)
      // The next try should follow its read at once.
      void this.#dropAll(added.map(([pointer]) => pointer).filter(pointer => this.judge(pointer, etag, known) === 'obsolete'))
    }
  }

  /**
   * What a read says about a pointer that existed before it. `pending`: its writer may still commit.
   * @param etag that of the pointer
   */
  judge(pointer: string, etag: string, known: KnownRecord): 'named' | 'pending' | 'obsolete' {
    if (pointersOf(known.record).has(pointer)) return 'named'
    return known.misfit === 'bucket' || (etag !== '' && known.etag === etag) ? 'pending' : 'obsolete'
  }

  /** Makes every commit on this ETag fail. An empty record is deleted. A value without jobs keeps its form and expiry. */
  async fence(key: string, known: KnownRecord): Promise<void> {
    const { record, etag, misfit } = known
    if (misfit !== undefined || etag === '') return
    await this.#swap(key, record, known, etag, this.#ports.timeoutMs).catch((error: unknown) => {
      if (!hasChanged(error)) throw error
    })
  }

  /** Creates an empty record. Without one there is no ETag, so a later delete would undo a fence. @returns its ETag */
  async reserve(key: string, timeoutMs: number): Promise<string> {
    return hexOf((await this.#create(key, emptyRecord, timeoutMs)).digest!)
  }

  /** Idempotent. */
  writePointer(pointer: string, target: PointerTarget, timeoutMs = this.#ports.timeoutMs): Promise<unknown> {
    return this.#ports.core.put(
      putOf(this.pointerBucket, pointer, Buffer.from(JSON.stringify(target)), 'set', '', this.#isBookkeeping),
      strictly,
      timeoutMs
    )
  }

  /** Only for a pointer that is `obsolete`. @param context of its listing, so that it stays if a restore has written it again */
  dropPointer(pointer: string, context: CausalContext | undefined): Promise<unknown> {
    const { core, timeoutMs } = this.#ports
    return core.delete(
      { key: keyOfText(this.pointerBucket, pointer), context, ifMatch: '', isBookkeeping: this.#isBookkeeping },
      strictly,
      timeoutMs
    )
  }

  /** Removes the reservation of an update that has failed. If this fails too, it stays until the key is written or repaired. */
  #release(key: string, etag: string): Promise<void> {
    return this.fence(key, { record: emptyRecord, etag }).catch(() => {})
  }

  /** If the new version has `stored`, that is written instead of the envelope of its record. */
  #swap(
    key: string,
    before: JobRecord,
    { record, contentType = jsonType, stored }: Omit<KnownRecord, 'etag'>,
    etag: string,
    timeoutMs: number
  ): Promise<Written> {
    const { core } = this.#ports
    if (etag === '') return this.#create(key, record, timeoutMs)
    const value = stored?.value ?? envelopeOf(record)
    // The limit that has refused an update must not keep its reservation in place.
    const isMarked = (this.#isBookkeeping || isEmpty(before)) && isBookkeeping(before, record, value.length)
    if (isEmpty(record))
      return core.delete(
        { key: keyOfText(this.bucket, key), context: undefined, ifMatch: etag, isBookkeeping: isMarked },
        noOptions,
        timeoutMs
      )
    const put = putOf(this.bucket, key, value, 'put', etag, isMarked)
    return core.put(
      stored ? { ...put, contentType: stored.contentType, ttlSeconds: keepTtl } : { ...put, contentType },
      noOptions,
      timeoutMs
    )
  }

  /** A read of a missing key does not show that its bucket was dropped, but this write does. */
  async #create(key: string, record: JobRecord, timeoutMs: number): Promise<Written> {
    const { core } = this.#ports
    const create = putOf(this.bucket, key, envelopeOf(record), 'create')
    const written = await core.put(create, noOptions, timeoutMs)
    if (isDecided(written.context)) return written
    await core.delete({ key: create.key, context: written.context, ifMatch: '' }, { level: 'all' }, timeoutMs)
    throw misfitError(this.bucket, key, 'bucket')
  }

  /** A pointer that stays is dropped by a worker when it is due. */
  #dropAll(pointers: readonly string[]): Promise<unknown> {
    return Promise.allSettled(pointers.map(each => this.dropPointer(each, undefined)))
  }
}

function isDecided(context: CausalContext): boolean {
  return serialIn(context) !== 0
}

function putOf(bucket: string, key: string, value: Uint8Array, mode: PutOf['mode'], ifMatch = '', isMarked = false): PutOf {
  const ttlSeconds = limits.ttlSecondsMax
  return {
    key: keyOfText(bucket, key),
    value,
    contentType: jsonType,
    context: undefined,
    mode,
    ifMatch,
    ttlSeconds,
    isBookkeeping: isMarked
  }
}
