import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { together } from '../../api/client/calls/batch.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { recordIn, targetOf } from '../../model/jobs/envelope.ts'
import type { JobRecords, KnownRecord } from '../../api/jobs/job-records.ts'
import { textOfKey } from '../../api/key-text.ts'
import { boundAfter } from '../../api/listing/cursor.ts'
import { listPage } from '../../api/listing/listing-page.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { parkedPrefix, type PointerTarget, pointersFrom } from '../../model/jobs/job-pointer.ts'
import { isEmpty, pointersOf, targetIn } from '../../model/jobs/job-record.ts'
import type { SpanPage } from '../../model/jobs/pointer-spans.ts'
import { keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { valuesOf } from '../backup/restore-as-new.ts'

/** Bounds of the keys of pointers. */
export interface PointerRange {
  readonly from?: Uint8Array
  readonly to?: Uint8Array
  /** Whether to pass over the pointers that are not marked as failing. */
  readonly onlyFailing?: true
  /** Ends a page early if it meets many tombstones: see `ListingQuery`. */
  readonly roundsMax?: number
}

export const parkedPointers: PointerRange = Object.freeze({ from: Buffer.from(parkedPrefix) })

export function pointersDueBy(wallMs: number): PointerRange {
  return { to: Buffer.from(pointersFrom(wallMs + 1)) }
}

/** The retries that are not due yet. No pause reaches further. */
export function retriesAfter(wallMs: number): PointerRange {
  return { from: Buffer.from(pointersFrom(wallMs + 1)), onlyFailing: true, ...pointersDueBy(wallMs + limits.jobPauseMsMax) }
}

interface Page<Row> {
  readonly rows: readonly Row[]
  /** Undefined after the last page. */
  readonly cursor: string | undefined
}

interface Listed {
  readonly name: string
  readonly value: Uint8Array
  readonly context: CausalContext
}

export interface ListedPointer extends PointerTarget {
  readonly pointer: string
  readonly context: CausalContext
}

/** A pointer with the record that was read after it. */
export interface FollowedPointer extends ListedPointer {
  readonly known: KnownRecord
}

export const jobRequestMs = 5_000
export const pageKeysMax = 250
const pageBytesMax = 256 * 1024
export const inFlightMax = 32

/** Works through the records or pointers of one bucket, a page at a time. Every method may reject with a `StoreError`. */
export class JobPages {
  readonly #core: StoreCore
  readonly #described: RingKeeperReply
  readonly #records: JobRecords

  constructor(core: StoreCore, described: RingKeeperReply, records: JobRecords) {
    this.#core = core
    this.#described = described
    this.#records = records
  }

  /** Leaves out entries that are no pointers. */
  async follow({ onlyFailing, ...range }: PointerRange, cursor: string): Promise<Page<FollowedPointer>> {
    const page = await this.#list(this.#records.pointerBucket, range, cursor)
    const listed = page.rows.flatMap(({ name, value, context }) => {
      const target = targetOf(name, value)
      return target === undefined || (onlyFailing && !target.failing) ? [] : { pointer: name, context, ...target }
    })
    return { rows: await this.withRecords(listed), cursor: page.cursor }
  }

  /** As `follow`, for a page between two keys. `next` is the first key after it; undefined if it has reached `to`. */
  async followSpan({ from, to, rounds }: SpanPage): Promise<{ rows: readonly FollowedPointer[]; next: string | undefined }> {
    const { rows, cursor } = await this.follow(
      { from: Buffer.from(from, 'latin1'), to: Buffer.from(to, 'latin1'), roundsMax: rounds },
      ''
    )
    return { rows, next: cursor && Buffer.from(boundAfter(cursor)).toString('latin1') }
  }

  withRecords(pointers: readonly ListedPointer[]): Promise<FollowedPointer[]> {
    return together(pointers, inFlightMax, async listed => ({ known: await this.#records.read(listed.key), ...listed }))
  }

  /** Deletes the pointers that no record names, or can come to name. */
  async dropStale(range: PointerRange, cursor: string): Promise<{ stale: number; cursor: string | undefined }> {
    const records = this.#records
    const page = await this.follow(range, cursor)
    const stale = page.rows.filter(({ pointer, etag, known }) => records.judge(pointer, etag, known) === 'obsolete')
    await together(stale, inFlightMax, ({ pointer, context }) => records.dropPointer(pointer, context))
    return { stale: stale.length, cursor: page.cursor }
  }

  /**
   * Writes the pointers that records name, and deletes empty records. A pointer that exists is written too: a worker that read the
   * key before its restore may be about to delete that version.
   */
  async repairRecords(cursor: string): Promise<{ pointers: number; empty: number; cursor: string | undefined }> {
    const records = this.#records
    const page = await this.#list(records.bucket, {}, cursor)
    const found = page.rows.flatMap(({ name, value }) => {
      const record = recordIn(value)
      return record === undefined ? [] : { key: name, record }
    })
    const named = found.flatMap(({ key, record }) =>
      [...pointersOf(record)].map(([pointer]) => ({ pointer, target: targetIn(record, pointer, key, '') }))
    )
    await together(named, inFlightMax, ({ pointer, target }) => records.writePointer(pointer, target))
    const empty = found.filter(({ record }) => isEmpty(record))
    // A writer that is still at work starts over.
    await together(empty, inFlightMax, async ({ key }) => {
      const known = await records.read(key)
      if (isEmpty(known.record)) await records.fence(key, known)
    })
    return { pointers: named.length, empty: empty.length, cursor: page.cursor }
  }

  async #list(bucket: string, range: PointerRange, cursor: string): Promise<Page<Listed>> {
    const query = {
      bucket,
      prefix: new Uint8Array(0),
      cursor,
      limit: pageKeysMax,
      bytesMax: pageBytesMax,
      content: 'values',
      level: 'quorum',
      strict: 'always',
      timeoutMs: jobRequestMs,
      ...range
    } as const
    const page = await listPage(this.#core, this.#described, query, this.#core.forHost())
    const rows = page.pairs.flatMap(pair => {
      const [name, siblings] = [textOfKey(keyBytesOf(pair.key)), decodeSiblings(pair.siblings)]
      const value = valuesOf(siblings, this.#core.wallMs()).at(-1)?.value
      return name === undefined || value === undefined ? [] : { name, value, context: siblings.context }
    })
    return { rows, cursor: page.cursor }
  }
}
