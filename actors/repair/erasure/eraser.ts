import type { Behaviour } from '../../../runtime/actor.ts'
import { untilNextMs } from '../../../runtime/time/clock.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import type { EraserResources } from '../../vnode/shared/store-resources.ts'
import type { Steps } from '../steps.ts'
import { type EraserContext, type EraserMessage, EraserMessenger } from './eraser-messenger.ts'
import { periodsOf } from '../../ring/periods.ts'
import { ErasurePass, hasWork, ownVnode, usableRing } from './erasure-pass.ts'

/**
 * Erases expired values in the partitions of its thread that this host owns first. There is one per data thread.
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export const eraser: Behaviour<Eraser, EraserMessage, undefined, EraserResources> = {
  kind: 'eraser',

  start: (_, context) => new Eraser(context),

  receive(state, message, context) {
    if (message.kind === 'look') state.look(context)
    else if (message.kind === 'step') state.messenger.step(message)
    else state.messenger.replied(message)
  },

  undelivered: state => state.messenger.replied(undefined),

  summary: state => state.summary()
}

function planLook(context: EraserContext): void {
  context.after(untilNextMs(context.now(), periodsOf(context.resources.settings).eraserMs), { kind: 'look' })
}

class Eraser {
  readonly messenger: EraserMessenger
  readonly #erased: Counter
  readonly #postponed: Counter
  readonly #lists: EraserResources['shared']['erasable']
  /** The partitions whose first owner in its datacenter is this host; undefined until the first look at a usable ring. */
  #partitions: readonly number[] | undefined
  #isPostponed = false

  constructor(context: EraserContext) {
    const { metrics, resources } = context
    this.messenger = new EraserMessenger(context)
    this.#erased = metrics.counter('expired_erased_total', 'Keys whose expired values were erased')
    this.#postponed = metrics.counter('erasures_postponed_total', 'Times that expired values stayed because a host did not agree')
    this.#lists = resources.shared.erasable
    resources.shared.clock.read(context.wallMs(), context.now())
    planLook(context)
  }

  summary(): Record<string, number> {
    const sizes = (this.#partitions ?? []).map(partition => this.#lists.listOf(partition)?.size ?? 0)
    return { led: sizes.length, expiring: sizes.reduce((sum, size) => sum + size, 0) }
  }

  look(context: EraserContext): void {
    planLook(context)
    context.resources.shared.clock.read(context.wallMs(), context.now())
    this.#planTurns(context)
  }

  #planTurns(context: EraserContext): void {
    const ring = usableRing(context)
    if (ring === undefined || this.messenger.isBusy) return
    const { hosts, owners } = ring.view
    const all = [...context.resources.shared.partitions]
    const partitions = all.filter(partition => hosts[owners[partition]?.[0] ?? -1]?.name === context.host)
    // The lists share one limit, so all of them start over if their number may have changed.
    const startsOver = partitions.join() !== this.#partitions?.join()
    for (const partition of startsOver ? all : [])
      if (this.#lists.listOf(partition) !== undefined) context.send(ownVnode(partition, context), { kind: 'drop-expiries' })
    this.#partitions = partitions
    const turns = partitions.filter(partition => startsOver || hasWork(partition, context))
    if (turns.length > 0) this.messenger.carryOut(this.#steps(turns, partitions.length, context))
  }

  /** Gives each partition its pass. @param lists number of lists that share the thread's budget */
  *#steps(turns: readonly number[], lists: number, context: EraserContext): Steps {
    for (const partition of turns) {
      const ring = usableRing(context)
      if (ring === undefined) return
      const outcome = yield* new ErasurePass({ messenger: this.messenger, partition, ring, erased: this.#erased }).steps(lists)
      if (outcome === 'agreed') this.#isPostponed = false
      else if (outcome === 'postponed') {
        this.#notePostponed(context)
        // The other partitions would wait for the same host.
        return
      }
    }
  }

  #notePostponed(context: EraserContext): void {
    if (!this.#isPostponed) context.log.info({}, 'expired values are kept until all hosts answer and see the same members')
    this.#isPostponed = true
    this.#postponed.add()
  }
}
