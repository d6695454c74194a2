import { fault, type Fault } from './fault.ts'

export type Verdict = 'waiting' | 'met' | 'unmet'

export interface QuorumTerms {
  /** N: number of replicas of the key. */
  readonly n: number
  /** R or W: number of acknowledgements needed. */
  readonly needed: number
  /** PR or PW: how many of these must come from hosts of the preference list. */
  readonly primariesNeeded: number
  /** DW: how many of these must come from replicas that have flushed the write. */
  readonly durableNeeded: number
  /** Replicas that were asked. Each one answers or fails once. */
  readonly asked: number
  /** Primaries among them; default: all. */
  readonly primariesAsked?: number
}

/**
 * Counts the answers to one request. It is pure and allocates only on construction, so that the coordinator makes no quorum
 * decisions of its own. `unmet` is returned at the first answer after which the quorum can no longer be met, without waiting for
 * the deadline.
 * @see Basho, riak_kv_put_core and riak_kv_get_core: a pure quorum core beside the state machine that does the I/O
 */
export class Quorum {
  readonly n: number
  readonly needed: number
  readonly primariesNeeded: number
  readonly durableNeeded: number
  #acknowledged = 0
  #primaries = 0
  #durable = 0
  #outstanding: number
  #primariesOutstanding: number

  /** @throws {RangeError} if the terms contradict each other or can never be met */
  constructor(terms: QuorumTerms) {
    const { n, needed, primariesNeeded, durableNeeded, asked } = terms
    const primariesAsked = terms.primariesAsked ?? asked
    for (const count of [n, needed, primariesNeeded, durableNeeded, asked, primariesAsked]) {
      if (!Number.isInteger(count) || count < 0)
        throw new RangeError(`a quorum has a count of ${count}: use a whole number of 0 or more`)
    }
    if (needed < 1 || needed > n || primariesNeeded > n || durableNeeded > n) {
      throw new RangeError(
        `a quorum of ${needed} (${primariesNeeded} primary, ${durableNeeded} durable) is not valid for n = ${n}`
      )
    }
    if (primariesAsked > asked)
      throw new RangeError(
        `the number of primaries asked (${primariesAsked}) exceeds the total number of replicas asked (${asked})`
      )
    this.n = n
    this.needed = needed
    this.primariesNeeded = primariesNeeded
    this.durableNeeded = durableNeeded
    this.#outstanding = asked
    this.#primariesOutstanding = primariesAsked
  }

  get verdict(): Verdict {
    const missing = this.needed - this.#acknowledged
    const primariesMissing = this.primariesNeeded - this.#primaries
    const durableMissing = this.durableNeeded - this.#durable
    if (missing <= 0 && primariesMissing <= 0 && durableMissing <= 0) return 'met'
    const outstanding = this.#outstanding
    if (missing > outstanding || durableMissing > outstanding || primariesMissing > this.#primariesOutstanding) return 'unmet'
    return 'waiting'
  }

  /** Number of replicas that acknowledged. */
  get acknowledgements(): number {
    return this.#acknowledged
  }

  get primaries(): number {
    return this.#primaries
  }

  get durable(): number {
    return this.#durable
  }

  /** Replicas that were asked and have not answered yet. */
  get outstanding(): number {
    return this.#outstanding
  }

  /** @throws {RangeError} if there are more answers than requests: the caller counted a replica twice */
  acknowledged(primary: boolean, durable: boolean): Verdict {
    this.#settle(primary)
    this.#acknowledged++
    if (primary) this.#primaries++
    if (durable) this.#durable++
    return this.verdict
  }

  /** A replica acknowledged a copy that is counted already: a late primary after its fallback, or the reverse. */
  repeated(primary: boolean): Verdict {
    this.#settle(primary)
    if (primary) this.#primaries++
    return this.verdict
  }

  /** @param primary whether the replica that failed is in the preference list */
  failed(primary = true): Verdict {
    this.#settle(primary)
    return this.verdict
  }

  /** Another replica was asked: a hedge, or a fallback for one that failed. The verdict may return from `unmet` to `waiting`. */
  askedAnother(primary: boolean): Verdict {
    this.#outstanding++
    if (primary) this.#primariesOutstanding++
    return this.verdict
  }

  #settle(primary: boolean): void {
    if (this.#outstanding === 0 || (primary && this.#primariesOutstanding === 0)) {
      throw new RangeError(`a ${primary ? 'primary' : 'fallback'} answered without being asked`)
    }
    this.#outstanding--
    if (primary) this.#primariesOutstanding--
    else if (this.#primariesOutstanding > this.#outstanding)
      throw new RangeError('a fallback answered, but only primaries were outstanding')
  }
}

export const consistencyLevels = Object.freeze(['one', 'quorum', 'all', 'local_quorum', 'each_quorum'] as const)
export type ConsistencyLevel = (typeof consistencyLevels)[number]

/** What a request specifies. Undefined and 0 mean unspecified. A number takes precedence over a level. */
export interface QuorumAsked {
  readonly level?: ConsistencyLevel | undefined
  /** r or w */
  readonly replicas?: number | undefined
  /** pr or pw */
  readonly primaries?: number | undefined
  /** dw */
  readonly durable?: number | undefined
}

export interface QuorumNeeds {
  readonly needed: number
  readonly primaries: number
  readonly durable: number
}

/** The smallest majority. */
export function quorumOf(n: number): number {
  return Math.floor(n / 2) + 1
}

/**
 * How many acknowledgements a request needs.
 * @param usual the bucket's own r or w; 0: a majority
 * @returns needed ≥ primaries and needed ≥ durable, since both are among the acknowledgements
 */
export function resolveQuorum(asked: QuorumAsked, n: number, kind: 'read' | 'write', usual = 0): QuorumNeeds | Fault {
  const { level, replicas = 0, primaries = 0, durable = 0 } = asked
  const letter = kind === 'read' ? 'r' : 'w'
  if (kind === 'read' && durable !== 0)
    return fault('bad_request', `dw is ${durable}: it has no effect on a read, so leave it out`)
  const bad =
    badCount(letter, replicas, n) ??
    badCount(`p${letter}`, primaries, n) ??
    badCount('dw', durable, n) ??
    badCount(letter, usual, n)
  if (bad !== undefined) return bad
  let needed = replicas
  if (needed === 0 && level !== undefined) {
    if (!consistencyLevels.includes(level)) {
      return fault('bad_request', `consistency is ${JSON.stringify(level)}: expected one of ${consistencyLevels.join(', ')}`)
    }
    // Within one datacenter, `local_quorum` and `each_quorum` are both a plain quorum.
    needed = level === 'one' ? 1 : level === 'all' ? n : quorumOf(n)
  }
  if (needed === 0) needed = usual === 0 ? quorumOf(n) : usual
  return { needed: Math.max(needed, primaries, durable), primaries, durable }
}

function badCount(name: string, value: number, n: number): Fault | undefined {
  if (value === 0 || (Number.isInteger(value) && value >= 1 && value <= n)) return undefined
  return fault('bad_request', `${name} is ${value}: use a whole number from 1 to n = ${n}`, { limit: n, size: value })
}

/**
 * The guarantee of reads and writes with these counts. `strong`: every read reaches a replica with the latest acknowledged write.
 * `sloppy`: that would hold, but fallbacks answered for owners. `weak`: neither.
 * @see DeCandia et al., Dynamo (SOSP 2007), sections 4.5 and 4.6; Gifford, Weighted Voting (SOSP 1979)
 */
export function strength(r: number, w: number, n: number, sloppy: boolean): 'strong' | 'sloppy' | 'weak' {
  if (r + w <= n) return 'weak'
  return sloppy ? 'sloppy' : 'strong'
}

/** The guarantee of a request with two steps. */
export function weakerOf(a: ReturnType<typeof strength>, b: ReturnType<typeof strength>): ReturnType<typeof strength> {
  return a === 'strong' || b === 'weak' ? b : a
}
