import { StoreError } from '../../api/requests/errors.ts'
import { keyOfText } from '../../model/key.ts'
import { type HealthReason, servesAllKeys } from '../../ops/findings/health-table.ts'
import type { Operator } from './operator.ts'
import { insist } from './way-back.ts'

const bucket = 'probes'
const keysFirst = 16
/** Sets of each probe. Some partitions may have room, and others not. */
const setsPerProbe = 3
const strict = Object.freeze({ sloppy: false })

export interface Probed {
  readonly isWritable: boolean
  /** The cluster's health after the writes. */
  readonly reasons: readonly HealthReason[]
}

/** A client of a cluster that is short of room. It tries each call once, and compares the result with the cluster's health. */
export class RoomProbe {
  readonly #operator: Operator
  readonly #at: string
  /** The keys that have a value, oldest first. */
  readonly #names: string[] = []

  constructor(operator: Operator, at: string) {
    this.#operator = operator
    this.#at = at
  }

  /** Writes keys to delete later. */
  async begin(): Promise<void> {
    const operator = this.#operator
    while (this.#names.length < keysFirst) {
      const name = operator.event()
      await operator.writeKey(bucket, name, [name])
      this.#names.push(name)
    }
  }

  end(): Promise<void> {
    return this.#operator.discard(bucket)
  }

  /** A delete has to succeed. Sets may be refused for room, unless the cluster says that it serves all keys. */
  async probe(): Promise<Probed> {
    const { site, ports } = this.#operator
    const ask = () => insist(site, 'status', () => site.healthReasons(this.#at))
    const before = await ask()
    const refusals: StoreError[] = []
    for (let sets = 0; sets < setsPerProbe; sets++) refusals.push(...(await this.#set()))
    const reasons = await ask()
    // Refusals for room use up the client's retries, so its last attempt may meet a change of the ring, and report that.
    const lacksRoom = [...before, ...reasons].some(({ code }) => code === 'no_room')
    const other = refusals.find(
      ({ code, outcome }) => code !== 'storage_full' && !(lacksRoom && code === 'unavailable' && outcome === 'refused')
    )
    if (other !== undefined) ports.check.report('I57', undefined, `a set fails while disks are nearly full: ${other.message}`)
    const [refusal] = refusals
    if (refusal !== undefined && servesAllKeys([...before, ...reasons]))
      ports.check.report('I57', undefined, `health says that every key can be written, but a set is refused: ${refusal.message}`)
    await this.#delete()
    return { isWritable: refusal === undefined, reasons }
  }

  /** @returns its error, if it failed */
  async #set(): Promise<StoreError[]> {
    const operator = this.#operator
    const name = operator.event()
    const key = keyOfText(bucket, name)
    const error = await this.#failureOf(operator.site.store.bucket(bucket).set(name, name, strict))
    if (error?.outcome !== 'indeterminate') {
      operator.keys.add(key)
      operator.expected.set(key, error === undefined ? [name] : [])
    }
    if (error === undefined) this.#names.push(name)
    return error === undefined ? [] : [error]
  }

  async #delete(): Promise<void> {
    const operator = this.#operator
    const name = this.#names.shift() ?? operator.event()
    const key = keyOfText(bucket, name)
    const error = await this.#failureOf(operator.site.store.bucket(bucket).delete(name, strict))
    if (error === undefined) operator.expected.set(key, [], operator.event())
    else operator.ports.check.report('I57', key, `a delete fails while disks are nearly full: ${error.message}`)
  }

  async #failureOf(call: Promise<unknown>): Promise<StoreError | undefined> {
    return this.#operator.site.during(refusalOf(call))
  }
}

/** @returns undefined if the call succeeds */
export async function refusalOf(call: Promise<unknown>): Promise<StoreError | undefined> {
  try {
    await call
    return undefined
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return error
  }
}
