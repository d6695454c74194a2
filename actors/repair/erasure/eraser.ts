import { Holds } from '../../../model/deletes/hold.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { untilNextMs } from '../../../runtime/time/clock.ts'
import type { Counter, Gauge } from '../../../runtime/metrics/metrics.ts'
import type { RingView } from '../../ring/ring-view.ts'
import type { EraserResources } from '../../vnode/shared/store-resources.ts'
import { heldSecondsGauge } from '../hold-protocol.ts'
import { type Steps, Task, Waiter } from '../waiter.ts'
import type { EraserContext, EraserMessage, EraserReply } from './eraser-protocol.ts'
import { periodsOf } from '../../ring/periods.ts'
import { ErasurePass, hasWork, mayHaveExpired, ownVnode, ringObstacleOf, usableRing } from './erasure-pass.ts'

/**
 * Erases expired values in the partitions of its thread that this host owns first. There is one per data thread.
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export const eraser: Behaviour<Eraser, EraserMessage, undefined, EraserResources> = {
  kind: 'eraser',

  start: (_, context) => new Eraser(context),

  receive(state, message, context) {
    if (message.kind === 'look') state.look(context)
    else if (message.kind === 'list-holds')
      context.send(message.replyTo, { kind: 'holds-listed', holds: state.holds.reported(context.now()) })
    else state.waiter.receive(message)
  },

  undelivered: (state, reason) => state.waiter.undelivered(reason),

  summary: state => state.summary()
}

function planLook(context: EraserContext): void {
  context.after(untilNextMs(context.now(), periodsOf(context.resources.settings).eraserMs), { kind: 'look' })
}

function leads({ hosts, owners }: RingView, partition: number, { host }: EraserContext): boolean {
  return hosts[owners[partition]?.[0] ?? -1]?.name === host
}

class Eraser {
  readonly waiter: Waiter<EraserReply>
  readonly holds = new Holds('expiry')
  readonly #task: Task<EraserReply>
  readonly #heldSeconds: Gauge
  readonly #erased: Counter
  readonly #postponed: Counter
  readonly #lists: EraserResources['shared']['erasable']
  /** The partitions whose first owner in its datacenter is this host; undefined until the first look at a usable ring. */
  #partitions: readonly number[] | undefined
  #isPostponed = false

  constructor(context: EraserContext) {
    const { metrics, resources } = context
    this.waiter = new Waiter(context)
    this.#task = new Task(this.waiter)
    this.#erased = metrics.counter('expired_erased_total', 'Keys whose expired values were erased')
    this.#postponed = metrics.counter(
      'erasures_postponed_total',
      'Times that erasing expired values was postponed because a host did not agree'
    )
    this.#heldSeconds = heldSecondsGauge(metrics, 'expiry')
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
    this.#heldSeconds.set(this.holds.seconds(context.now()))
  }

  /** No pass runs under this ring, so all partitions with expired values wait for it. */
  #holdAll(view: RingView, context: EraserContext): void {
    const obstacle = ringObstacleOf(view)
    for (const partition of context.resources.shared.partitions) {
      const isHeld =
        leads(view, partition, context) &&
        (this.holds.causeOf(partition) === obstacle.cause || mayHaveExpired(partition, context))
      this.holds.note(partition, isHeld ? obstacle : undefined, context.now())
    }
  }

  #planTurns(context: EraserContext): void {
    const ring = usableRing(context)
    const { news } = context.resources.shared.ring
    if (ring === undefined) return news && this.#holdAll(news.view, context)
    if (this.#task.isRunning) return
    const all = [...context.resources.shared.partitions]
    const partitions = all.filter(partition => leads(ring.view, partition, context))
    // The lists share one limit, so all of them start over if their number may have changed.
    const startsOver = partitions.join() !== this.#partitions?.join()
    for (const partition of startsOver ? all : [])
      if (this.#lists.listOf(partition) !== undefined) context.send(ownVnode(partition, context), { kind: 'drop-expiries' })
    this.#partitions = partitions
    const turns = partitions.filter(partition => startsOver || hasWork(partition, context))
    const led = new Set(partitions)
    for (const partition of all)
      if (this.holds.causeOf(partition) !== undefined && !(led.has(partition) && mayHaveExpired(partition, context)))
        this.holds.note(partition, undefined, context.now())
    if (turns.length > 0) this.#task.run(this.#steps(turns, partitions.length, context))
  }

  /** Gives each partition its pass. @param lists number of lists that share the thread's budget */
  *#steps(turns: readonly number[], lists: number, context: EraserContext): Steps {
    yield* this.#task.awaitBudget('expiry')
    for (const [at, partition] of turns.entries()) {
      const ring = usableRing(context)
      if (ring === undefined) return
      const pass = new ErasurePass({ task: this.#task, context, partition, ring }, this.#erased)
      const outcome = yield* pass.steps(lists)
      this.holds.note(partition, pass.obstacle, context.now())
      if (outcome === 'agreed') this.#isPostponed = false
      else if (outcome === 'postponed') {
        this.#notePostponed(context)
        // The other partitions would wait for the same host.
        for (const other of turns.slice(at + 1))
          if (mayHaveExpired(other, context)) this.holds.note(other, pass.obstacle, context.now())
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
