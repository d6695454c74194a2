import { schedule } from '../../../model/repair/lease.ts'
import type { Context } from '../../../runtime/actor.ts'
import { gossipAgentOf } from '../../membership/gossip-protocol.ts'
import { type BucketTable, resizesOf } from '../../ring/bucket-table.ts'
import { isStable } from '../../ring/floor-owners.ts'
import { progressOf, ringNameOf } from '../../ring/resize.ts'
import type { RingView } from '../../ring/ring-view.ts'
import { isSettled } from '../../ring/stray-partitions.ts'
import type { KeptItem } from './work-item.ts'

type FillContext = Pick<Context, 'now' | 'signal' | 'host'>

interface Fill {
  readonly resizes: string
  readonly ring: string
  /** Exchanges that have yet to complete, each with its fence when the fill began. Only later runs count. */
  readonly left: Map<string, number>
  /** Whether all hosts are filled. */
  isComplete: boolean
}

/**
 * The work keeper's part in changes of n. Once every host writes to the former and the new owners, one complete exchange between
 * each two of them leaves every earlier write on all. This has the exchanges that this host leads run, and reports their end.
 */
export class ResizeFill {
  #fill: Fill | undefined

  follow(view: RingView, table: BucketTable, items: readonly KeptItem[], context: FillContext): void {
    const progress = Object.values(table).flatMap(({ resize }) => (resize === undefined ? [] : progressOf(resize, view)))
    const isCalm = isSettled(view) && isStable(view)
    if (progress.length === 0 || !isCalm || progress.some(({ unaware }) => unaware.length > 0)) {
      this.#fill = undefined
      return
    }
    const [resizes, ring] = [resizesOf(table), ringNameOf(view)]
    if (this.#fill?.resizes !== resizes || this.#fill.ring !== ring) {
      const exchanges = items.filter(({ kind }) => kind === 'exchange')
      this.#fill = { resizes, ring, left: new Map(exchanges.map(({ job, fence }) => [job, fence])), isComplete: false }
      for (const item of exchanges) {
        item.afterReturn = false
        schedule(item, context.now())
      }
    }
    this.#fill.isComplete = progress.every(({ unfilled }) => unfilled.length === 0)
    this.report(context)
  }

  /** A run has left nothing to do. */
  completed(job: string, fence: number, context: FillContext): void {
    if (fence <= (this.#fill?.left.get(job) ?? fence)) return
    this.#fill?.left.delete(job)
    this.report(context)
  }

  /** Call repeatedly: the gossip agent may have restarted. */
  report(context: FillContext): void {
    if (this.#fill === undefined) return
    const { resizes, ring, left, isComplete } = this.#fill
    if (left.size === 0 || isComplete) context.signal(gossipAgentOf(context.host), { kind: 'filled', resizes, ring, isComplete })
  }
}
