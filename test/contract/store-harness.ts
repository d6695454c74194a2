import type { Fault } from '../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { Summary } from '../../model/repair/summary.ts'
import type { Completion, Durability, RecordStore, Recount } from '../../storage/record-store.ts'

/** What the contract suite needs of a store adapter: one disk, on which it opens one store after another. */
export interface StoreHarness {
  /** Opens a store on the disk, after the previous one was closed or killed. */
  open(): Promise<RecordStore>
  /** Kills the store's process. Nothing of it continues, and everything committed survives. */
  kill(): Promise<void>
  /** Makes the disk refuse writes, or accept them again. */
  setFull(full: boolean): void
  /** Waits until the store has moved its records from memory to their final place. */
  settled(store: RecordStore): Promise<void>
  /** Flips a bit of the stored record. Call `settled` first. */
  corrupt(partition: number, key: Key): Promise<void>
  end(): Promise<void>
}

/** Records how one write ended. */
export class Outcome implements Completion {
  fault: Fault | undefined
  calls = 0
  readonly #settle: (outcome: Outcome) => void
  readonly done: Promise<Outcome>

  constructor() {
    let settle: (outcome: Outcome) => void = () => {}
    this.done = new Promise(resolve => (settle = resolve))
    this.#settle = settle
  }

  settled(fault: Fault | undefined): void {
    this.calls++
    this.fault = fault
    this.#settle(this)
  }
}

export async function put(
  store: RecordStore,
  partition: number,
  key: Key,
  record: Uint8Array,
  durability: Durability = 'committed'
): Promise<Fault | undefined> {
  const outcome = new Outcome()
  store.write(partition, key, record, durability, outcome)
  return (await outcome.done).fault
}

export async function drop(store: RecordStore, partition: number, key: Key): Promise<Fault | undefined> {
  const outcome = new Outcome()
  store.erase(partition, key, outcome)
  return (await outcome.done).fault
}

/** Reads a whole partition, in pages of `pairsMax`. */
export function scanAll(store: RecordStore, partition: number, pairsMax: number): [Key, string][] {
  const pairs: [Key, string][] = []
  let after: Key | undefined
  for (;;) {
    const page = store.scan(partition, after, pairsMax)
    for (const pair of page.pairs) pairs.push([pair.key, Buffer.from(pair.record).toString('latin1')])
    if (page.next === undefined) return pairs
    after = page.next
  }
}

/** Whether the store has a summary of the partition, and a scan agrees with it. */
export function isSummaryRight(store: RecordStore, partition: number): boolean {
  const counted = new Summary()
  for (let after: Key | undefined = systemKeysEnd; after !== undefined; ) {
    const page = store.scan(partition, after, 10_000)
    for (const { key, record } of page.pairs) counted.change(key, undefined, record)
    counted.damaged += page.corrupt.length
    after = page.next
  }
  return store.summary(partition)?.agreesWith(counted) === true
}

/** Takes all steps of a recount. @returns the outcome of the last */
export async function recounted(store: RecordStore, partition: number): Promise<Recount> {
  for (;;) {
    const outcome = await new Promise<Recount>(resolve => store.recount(partition, resolve))
    if (outcome !== 'more') return outcome
  }
}
