import type { Bucket } from '../../api/client/bucket.ts'
import { StoreError } from '../../api/requests/errors.ts'
import { answered } from '../../ops/host-questions.ts'
import { ClientProcess } from '../programs/client-process.ts'
import { type ConsumerWorld, followedBucket } from './consumer-world.ts'
import type { Value, Write, WriteLedger } from './write-ledger.ts'

export interface WriteShape {
  readonly bytes?: number
  readonly isPoison?: true
}

/** The bucket that no consumer follows. */
export const otherBucket = 'other'
export const ttlSecondsMax = 8
const inFlightMax = 20
const pauseMsMax = 400
/** The steady load writes these many keys often, and as many old ones now and then. */
const busyKeys = 25
const largeBytes = 9_000
const cureMsMax = 30_000
const poisonKey = 'poison'

export function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}

/** Calls `act` for all items, a few at a time. */
export async function inBatches<T>(items: readonly T[], act: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += inFlightMax) await Promise.all(items.slice(at, at + inFlightMax).map(act))
}

/** The program that writes the followed bucket, and another one. */
export class Writer {
  readonly process: ClientProcess
  readonly bucket: Bucket<Value>
  readonly #world: ConsumerWorld
  readonly #ledger: WriteLedger

  constructor(world: ConsumerWorld, ledger: WriteLedger) {
    this.#world = world
    this.#ledger = ledger
    this.process = new ClientProcess(world, 'writer')
    this.bucket = this.process.store.bucket<Value>(followedBucket)
  }

  /** Writes once, and notes the fate. It does nothing while the key has a write in flight. */
  async write(key: string, op: Write['op'], { bytes = 0, isPoison }: WriteShape = {}): Promise<void> {
    if (this.#ledger.last(key)?.fate === 'open') return
    const write = this.#ledger.begin(key, op)
    const value: Value = { version: write.version, padding: 'x'.repeat(bytes), ...(isPoison && { isPoison }) }
    const ttl = op === 'expiring' ? 1 + this.process.dice.below(ttlSecondsMax) : undefined
    try {
      const stored = await (op === 'delete' ? this.bucket.delete(key) : this.bucket.set(key, value, { ttl }))
      write.fate = stored.consistency === 'strong' ? 'strong' : 'weak'
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      write.fate = error.outcome === 'refused' ? 'refused' : 'indeterminate'
    }
    write.endedMs = this.#world.nowMs
    this.#world.say(`writer: ${op} ${key} ${write.version} is ${write.fate}`)
  }

  /** Sets, rewrites, deletes and expiring values, until the run ends. One value is poison for a while. */
  async keepWriting(): Promise<void> {
    const { dice } = this.process
    const world = this.#world
    await this.write(poisonKey, 'set', { isPoison: true })
    while (world.phase !== 'ending') {
      const key = `${dice.next() < 0.85 ? 'busy' : 'old'}-${dice.below(busyKeys)}`
      const op = dice.next() < 0.65 ? 'set' : dice.next() < 0.6 ? 'delete' : 'expiring'
      world.spawn(this.write(key, op, { bytes: dice.next() < 0.1 ? largeBytes : 0 }))
      await this.process.pause(dice.next() * pauseMsMax)
    }
  }

  /** Replaces the poison. */
  async cure(): Promise<void> {
    const isCured = async (): Promise<boolean> => {
      await this.write(poisonKey, 'set')
      return this.#ledger.isStrong(poisonKey, this.#ledger.keys.get(poisonKey)!.length)
    }
    await this.#world.until(isCured, cureMsMax)
  }

  /** Writes large values to the other bucket. */
  async flood(count: number): Promise<void> {
    const other = this.process.store.bucket(otherBucket)
    const { dice } = this.process
    // Random bytes, which compression does not shrink.
    const bytes = Uint8Array.from({ length: largeBytes }, () => dice.below(256))
    const keys = Array.from({ length: count }, (_, index) => `flood-${index % (2 * inFlightMax)}`)
    await inBatches(keys, key => answered(other.setBytes(key, bytes)))
  }
}
