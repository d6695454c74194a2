import type { FaultCode } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'

/** Outcome of a write as its client knows it: `open` until the reply, `indeterminate` if it may have taken effect. */
export type Fate = 'open' | 'acknowledged' | 'refused' | 'indeterminate'

/** One write of a client. Its value identifies it: no two writes have the same value. */
export interface WriteEvent {
  readonly id: number
  /** What violations call it. */
  readonly name: string
  /** Its position among the writes to its key. */
  readonly index: number
  readonly key: Key
  readonly kind: 'put' | 'delete'
  /** Set of indices: all writes that its writer had seen, directly or indirectly. */
  readonly ancestors: bigint
  /** Whether it is a delete without a context, which may have seen everything written before it ended. */
  readonly isBlindDelete: boolean
  readonly element: string
  /** Required ETag of the key; '' if there had to be no value, undefined if the write was unconditional. */
  readonly etag: string | undefined
  readonly begunMs: number
  /** No host mints it after this time; Infinity unless its client sets it with each attempt. */
  deadlineMs: number
  /** Infinity while the client waits for a reply. */
  endedMs: number
  /** Code of the refusal. */
  code: FaultCode | undefined
  fate: Fate
  /** Set of indices: everything that had been written when a blind delete ended. */
  mayHaveSeen: bigint
}

/** The writes to one key, in the order in which they started. */
export interface KeyHistory {
  readonly key: Key
  readonly events: WriteEvent[]
  readonly deletes: WriteEvent[]
  /** Set of indices: the acknowledged writes. */
  acknowledged: bigint
}

export interface WriteDetails {
  /** Default: its id. */
  readonly name?: string
  readonly element?: string
  readonly etag?: string | undefined
}

/**
 * The history of all client operations, kept outside the store: the causal order of writes as their writers know it.
 * @see the set workload of Jepsen's Riak and Cassandra analyses
 */
export class WriteHistory {
  readonly keys = new Map<Key, KeyHistory>()
  readonly #byId: WriteEvent[] = []
  readonly #now: () => number
  acknowledged = 0
  refused = 0
  indeterminate = 0

  constructor(now: () => number = () => 0) {
    this.#now = now
  }

  of(key: Key): KeyHistory {
    let history = this.keys.get(key)
    if (history === undefined) this.keys.set(key, (history = { key, events: [], deletes: [], acknowledged: 0n }))
    return history
  }

  event(id: number): WriteEvent | undefined {
    return this.#byId[id]
  }

  get attempts(): number {
    return this.#byId.length
  }

  /** @param seen ids of the writes whose values its writer had read or written before */
  begin(
    key: Key,
    kind: WriteEvent['kind'],
    seen: readonly number[],
    isBlindDelete: boolean,
    details: WriteDetails = {}
  ): WriteEvent {
    const history = this.of(key)
    let ancestors = 0n
    for (const id of seen) {
      const event = this.#byId[id]
      if (event?.key === key) ancestors |= event.ancestors | bitOf(event)
    }
    const event: WriteEvent = {
      id: this.#byId.length,
      name: details.name ?? String(this.#byId.length),
      index: history.events.length,
      key,
      kind,
      ancestors,
      isBlindDelete,
      element: details.element ?? '',
      etag: details.etag,
      begunMs: this.#now(),
      deadlineMs: Number.POSITIVE_INFINITY,
      endedMs: Number.POSITIVE_INFINITY,
      code: undefined,
      fate: 'open',
      mayHaveSeen: 0n
    }
    this.#byId.push(event)
    history.events.push(event)
    if (kind === 'delete') history.deletes.push(event)
    return event
  }

  settle(event: WriteEvent, fate: 'acknowledged' | 'refused' | 'indeterminate', code?: FaultCode): void {
    if (event.fate !== 'open') return
    event.fate = fate
    event.endedMs = this.#now()
    event.code = code
    this[fate]++
    const history = this.of(event.key)
    if (fate === 'acknowledged') history.acknowledged |= bitOf(event)
    if (event.isBlindDelete) event.mayHaveSeen = (1n << BigInt(history.events.length)) - 1n
  }
}

export function bitOf(event: WriteEvent): bigint {
  return 1n << BigInt(event.index)
}

const codeOfDigitOne = 49

/** Indices in a set. */
export function indicesOf(set: bigint): number[] {
  const indices: number[] = []
  const digits = set === 0n ? '' : set.toString(2)
  for (let index = 0; index < digits.length; index++)
    if (digits.charCodeAt(digits.length - 1 - index) === codeOfDigitOne) indices.push(index)
  return indices
}
