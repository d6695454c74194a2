import { SeededRandom } from '../../runtime/random.ts'
import { type Order, orderOf } from '../everyday/calls.ts'
import { OperationFailure } from '../peers/target.ts'
import { keysOf } from '../peers/workload.ts'
import type { Case, Load } from './plan.ts'

export type Value = Uint8Array | Order

export interface Connection {
  /** Replaces whatever the key holds. */
  put(key: string, value: Value): Promise<unknown>
  /** @returns the value or its bytes; undefined if the key has none */
  get(key: string): Promise<unknown>
}

/** `fill` writes the keys in their order. */
export interface Shape extends Pick<Load, 'burst'> {
  readonly kind: Load['kind'] | 'fill'
}

export interface Sent {
  readonly ms: number
  /** One for each request that failed, or whose reply was wrong. */
  readonly errors: readonly unknown[]
}

interface Call {
  readonly index: number
  /** Undefined for a get. */
  readonly value: Value | undefined
}

const equalBytes = 100
/** Revisions of a key that has no value, and of one whose last put may or may not have been stored. */
const [absent, unknown] = [0, -1]

/** Draws bursts, sends them, and checks the replies. Equal seeds and shapes give equal requests. */
export class Bursts {
  readonly #connection: Connection
  readonly #random: SeededRandom
  readonly #keys: readonly string[]
  /** The value of all keys; undefined if each put has another. */
  readonly #equal: Uint8Array | undefined
  /** For each key, the number of the burst that has last written it. */
  readonly #revisions: Int32Array
  #revision = 0
  #filled = 0

  constructor(connection: Connection, { keys, values }: Pick<Case, 'keys' | 'values'>, seed: number) {
    this.#connection = connection
    this.#random = new SeededRandom(seed)
    this.#keys = keysOf(keys)
    this.#equal = values === 'equal' ? Uint8Array.from({ length: equalBytes }, () => this.#random.below(256)) : undefined
    this.#revisions = new Int32Array(keys)
  }

  /** Drawing and checking are not part of the time. */
  async send(shape: Shape): Promise<Sent> {
    const revision = ++this.#revision
    const calls = this.#draw(shape, revision)
    const startMs = performance.now()
    const replies = await Promise.allSettled(
      calls.map(({ index, value }) =>
        value === undefined ? this.#connection.get(this.#keys[index]!) : this.#connection.put(this.#keys[index]!, value)
      )
    )
    const ms = performance.now() - startMs
    const errors: unknown[] = []
    for (const [at, reply] of replies.entries()) {
      const { index, value } = calls[at]!
      if (value !== undefined) this.#revisions[index] = reply.status === 'fulfilled' ? revision : unknown
      if (reply.status === 'rejected') errors.push(reply.reason)
      else if (value === undefined && !this.#isLastWritten(index, reply.value))
        errors.push(new OperationFailure('wrong_result', `${this.#keys[index]} does not have its last value`))
    }
    return { ms, errors }
  }

  /** No key is in a burst twice, so each get has one right reply. */
  #draw({ kind, burst }: Shape, revision: number): Call[] {
    const { length } = this.#keys
    const indexes = new Set<number>()
    if (kind === 'fill') while (indexes.size < burst && this.#filled < length) indexes.add(this.#filled++)
    else while (indexes.size < Math.min(burst, length)) indexes.add(this.#random.below(length))
    return [...indexes].map(index => {
      const isGet = kind === 'get' || (kind === 'mixed' && this.#random.next() < 0.5)
      return { index, value: isGet ? undefined : this.#valueOf(index, revision) }
    })
  }

  #valueOf(index: number, revision: number): Value {
    return this.#equal ?? orderOf(this.#keys[index]!, revision)
  }

  #isLastWritten(index: number, found: unknown): boolean {
    const revision = this.#revisions[index]!
    if (revision === unknown) return true
    if (revision === absent || found === undefined) return revision === absent && found === undefined
    return Buffer.compare(bytesOf(found), bytesOf(this.#valueOf(index, revision))) === 0
  }
}

export function bytesOf(value: unknown): Uint8Array {
  return value instanceof Uint8Array ? value : Buffer.from(JSON.stringify(value))
}
