import { type Fault, fault } from '../../../model/fault.ts'
import type { Acknowledgement, QuorumOptions, Receipt } from '../coordinator-protocol.ts'
import type { CoordinatorState } from '../coordinator-state.ts'
import { isReachable } from '../../ring/ring-view.ts'
import type { WriteWatcher } from './sender.ts'
import type { RequestSpan } from '../tracing/slow-protocol.ts'

/** @returns undefined unless the write has to wait for other datacenters */
export function eachDatacenterOf(
  { senders: { others } }: CoordinatorState,
  { level }: QuorumOptions
): EachDatacenter | undefined {
  return level === 'each_quorum' && others.length > 0 ? new EachDatacenter(others.map(({ dc }) => dc)) : undefined
}

/** The fault for the first datacenter that cannot be reached; undefined if there is none, or the level is not `each_quorum`. */
export function missingDatacenter(state: CoordinatorState, options: QuorumOptions): Fault | undefined {
  if (options.level !== 'each_quorum') return undefined
  const away = state.senders.others.find(({ hosts }) => !hosts.some(isReachable))
  return away === undefined ? undefined : missingFault(away.dc, 'none of its hosts can be reached')
}

export function missingFault(dc: string, why: string): Fault {
  return fault(
    'quorum_unavailable',
    `each_quorum needs a quorum in every datacenter, but did not get one in ${dc} (${why}): use local_quorum, or try again when that datacenter is available`
  )
}

/** Adds the acknowledgements from other datacenters to the receipt. */
export function withOtherDatacenters(receipt: Receipt, others: EachDatacenter | undefined): Receipt {
  const acks = others?.acks ?? []
  return acks.length === 0 ? receipt : { ...receipt, acks: [...receipt.acks, ...acks] }
}

/** A quorum of another datacenter, as a step of a request. @param ms undefined if there was no answer so far */
export function datacenterSpan(dc: string, startMs: number, ms: number | undefined, trouble: string): RequestSpan {
  return { step: 'datacenter', host: dc, role: null, startMs, ms: ms ?? null, isHedge: false, trouble }
}

/** Tracks which datacenters a write at `each_quorum` still waits for. */
export class EachDatacenter {
  readonly acks: Acknowledgement[] = []
  readonly #waiting: Set<string>
  readonly #names: readonly string[]
  /** When each datacenter stored the write, or failed to. */
  readonly #endedMs = new Map<string, number>()
  #missing: Fault | undefined

  constructor(names: readonly string[]) {
    this.#names = names
    this.#waiting = new Set(names)
  }

  /** @param proceed called on each change */
  watched(deadlineMs: number, proceed: () => void, now: () => number): WriteWatcher {
    return {
      deadlineMs,
      adopted: (dc, acks) => {
        this.#endedMs.set(dc, now())
        if (this.#waiting.delete(dc)) this.acks.push(...acks)
        proceed()
      },
      withheld: (dc, why) => {
        this.#endedMs.set(dc, now())
        if (this.#waiting.has(dc)) this.#missing ??= missingFault(dc, why)
        proceed()
      }
    }
  }

  /** What each datacenter did so far. @param sentMs when the write was sent to them @param begunMs start of the request */
  spans(sentMs: number, begunMs: number): RequestSpan[] {
    return this.#names.map(dc => {
      const endedMs = this.#endedMs.get(dc)
      const trouble = endedMs !== undefined && this.#waiting.has(dc) ? (this.#missing?.detail ?? 'failed') : ''
      return datacenterSpan(dc, sentMs - begunMs, endedMs === undefined ? undefined : endedMs - sentMs, trouble)
    })
  }

  get verdict(): 'waiting' | 'met' | 'unmet' {
    if (this.#missing !== undefined) return 'unmet'
    return this.#waiting.size === 0 ? 'met' : 'waiting'
  }

  /** Why the quorum cannot be met; undefined as long as it can. */
  get missing(): Fault | undefined {
    return this.#missing
  }

  /** The fault for a request that has timed out. */
  get late(): Fault | undefined {
    const [dc] = this.#waiting
    return dc === undefined ? undefined : (this.#missing ?? missingFault(dc, 'it did not answer in time'))
  }
}
