import { createHash } from 'node:crypto'
import type { Change } from '../../actors/feed/feed-protocol.ts'
import { envelopeOf } from '../../model/jobs/envelope.ts'
import { emptyRecord, isEmpty, type JobRecord } from '../../model/jobs/job-record.ts'
import { keyBytesOf } from '../../model/key.ts'
import { decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import type { ChangeFilter, StoreChange } from '../client/feeds/change-feed.ts'
import type { JobSite } from './job-site.ts'

/** Most keys whose last value a feed remembers. For others, a worker's write repeats the value. */
const rememberedKeysMax = 10_000
const noValue = ''
const reservation = envelopeOf(emptyRecord)
/** How long a feed waits for the value of a reserved key, and its first pause. */
const reservedMsMax = 1_000
const pauseMsFirst = 4

/**
 * Turns the changes of records into changes of their values. A feed skips writes, so a worker's write may be the only one that
 * carries a new value. Only a comparison with the last value shows that a change can be left out.
 *
 * An envelope without a value is a delete, since it may have replaced one that the feed has skipped. But every new key begins as
 * a reservation. That is left out once a read has found the value, whose change is still to come.
 */
export class ValueFilter<Value> implements ChangeFilter<Value, string> {
  readonly #site: JobSite
  readonly #recordOf: (change: StoreChange<Uint8Array, string>) => JobRecord
  /** Digests of the values that the loop got last, the oldest first. */
  readonly #digests = new Map<string, string>()
  /** Keys that are only reserved in the present reply, and have got a value since. */
  readonly #filled = new Set<string>()

  constructor(site: JobSite, recordOf: (change: StoreChange<Uint8Array, string>) => JobRecord) {
    this.#site = site
    this.#recordOf = recordOf
  }

  async prepare(changes: readonly Change[]): Promise<void> {
    this.#filled.clear()
    await Promise.allSettled(changes.map(change => this.#awaitValue(change)))
  }

  pass(change: StoreChange<Uint8Array, string>): StoreChange<Value, string> | undefined {
    const { key, op, attempt, siblings } = change
    const last = this.#digests.get(key)
    this.#digests.delete(key)
    const record = this.#recordOf(change)
    const isReservation = op === 'put' && isEmpty(record)
    if (isReservation && last === undefined && attempt === 1 && this.#filled.has(key)) return undefined
    const digest = record.value === undefined ? noValue : createHash('sha256').update(record.value).digest('base64')
    this.#digests.set(key, digest)
    if (this.#digests.size > rememberedKeysMax) this.#digests.delete(this.#digests.keys().next().value!)
    if (digest === last && attempt === 1) return undefined
    if (record.value === undefined) return { ...change, op: op === 'put' ? 'delete' : op, value: undefined, siblings: [] }
    const value = JSON.parse(record.value) as Value
    return { ...change, value, siblings: [{ ...siblings[0]!, value }] }
  }

  forget(): void {
    this.#digests.clear()
  }

  async #awaitValue(change: Change): Promise<void> {
    const reserved = decodeSiblingsOrEmpty(change.siblings).versions.find(({ value }) => Buffer.compare(value, reservation) === 0)
    if (reserved === undefined) return
    const { ports, updates } = this.#site
    const key = keyBytesOf(change.key).toString()
    const endMs = ports.nowMs() + reservedMsMax - Math.max(0, ports.wallMs() - reserved.modifiedMs)
    for (let pauseMs = pauseMsFirst; ; pauseMs *= 2) {
      const { record, etag } = await updates.read(key, reservedMsMax)
      if (record.value !== undefined) return void this.#filled.add(key)
      if (etag === '' || ports.nowMs() >= endMs || pauseMs > reservedMsMax) return
      await ports.pause(pauseMs)
    }
  }
}
