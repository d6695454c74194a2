import { createHash } from 'node:crypto'
import { isEmpty, type JobRecord } from '../../model/jobs/job-record.ts'
import type { ChangeFilter, StoreChange } from '../client/feeds/change-feed.ts'

/** Most keys whose last value a feed remembers. For others, a worker's write repeats the value. */
const rememberedKeysMax = 10_000
const noValue = ''

/**
 * Turns the changes of records into changes of their values. A feed skips writes, so a worker's write may be the only one that
 * carries a new value. Only a comparison with the last value shows that a change can be left out.
 */
export class ValueFilter<Value> implements ChangeFilter<Value, string> {
  readonly #recordOf: (change: StoreChange<Uint8Array, string>) => JobRecord
  /** Digests of the values that the loop got last, the oldest first. */
  readonly #digests = new Map<string, string>()

  constructor(recordOf: (change: StoreChange<Uint8Array, string>) => JobRecord) {
    this.#recordOf = recordOf
  }

  pass(change: StoreChange<Uint8Array, string>): StoreChange<Value, string> | undefined {
    const { key, op, attempt, siblings } = change
    const last = this.#digests.get(key)
    this.#digests.delete(key)
    const record = this.#recordOf(change)
    const isReservation = op === 'put' && isEmpty(record)
    if (isReservation && last === undefined && attempt === 1) return undefined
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
}
