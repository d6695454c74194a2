import type { Context } from '../../../runtime/actor.ts'
import { gossipAgentOf } from '../../membership/gossip-protocol.ts'
import { type BucketTable, resizesOf } from '../../ring/bucket-table.ts'
import { isStable } from '../../ring/floor-owners.ts'
import { progressOf, ringNameOf } from '../../ring/resize.ts'
import type { RingView } from '../../ring/ring-view.ts'
import { isSettled } from '../../ring/stray-partitions.ts'
import { type KeptItem, requestRun } from './work-item.ts'

type FillContext = Pick<Context, 'now' | 'signal' | 'host'>

interface Fill {
  readonly resizes: string
  readonly ring: string
  readonly begunMs: number
  /** Exchanges that have yet to cover all that was written before then. */
  readonly left: Set<string>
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
      this.#fill = { resizes, ring, begunMs: context.now(), left: new Set(exchanges.map(({ job }) => job)), isComplete: false }
      for (const item of exchanges) requestRun(item, context.now())
    }
    this.#fill.isComplete = progress.every(({ unfilled }) => unfilled.length === 0)
    this.report(context)
  }

  /** @param coveredMs the work has covered all that was written before this time */
  completed(job: string, coveredMs: number, context: FillContext): void {
    if (this.#fill !== undefined && coveredMs >= this.#fill.begunMs && this.#fill.left.delete(job)) this.report(context)
  }

  /** Call repeatedly: the gossip agent may have restarted. */
  report(context: FillContext): void {
    if (this.#fill === undefined) return
    const { resizes, ring, left, isComplete } = this.#fill
    if (left.size === 0 || isComplete) context.signal(gossipAgentOf(context.host), { kind: 'filled', resizes, ring, isComplete })
  }
}
