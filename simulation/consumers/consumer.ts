import type { ChangeFeed, ChangesOptions } from '../../api/client/feeds/change-feed.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { Random } from '../../runtime/random.ts'
import { type CallCheck, callText } from './call-check.ts'
import { ClientProcess } from '../programs/client-process.ts'
import type { Habit } from './consumer-scenario.ts'
import { type ConsumerWorld, followedBucket, promised } from './consumer-world.ts'
import type { Call, Change, Follower } from './follower.ts'
import type { ProgressCheck } from './progress-check.ts'
import type { Value } from './write-ledger.ts'

export interface FollowerChecks {
  readonly calls: CallCheck
  readonly progress: ProgressCheck
}

class HandlerFailure extends Error {}

const lifeMsMax = 60_000
const awayMsMax = 15_000
const retryMsMax = 1_000
const slowMs = 400
const hangMsMax = 40_000
/** Longest time between two throws or breaks of a consumer with that habit. Hangs are rarer. */
const mishapMs = 20_000
/** Each run starts a feed, which is costly. Later runs are long. */
const shortRunsMax = 40

/** One consumer, in one process after another. Each runs the client's own loop, as the manual shows it. */
export class Consumer {
  readonly #world: ConsumerWorld
  readonly #follower: Follower
  readonly #checks: FollowerChecks
  readonly #name: string
  readonly #habits: readonly Habit[]
  readonly #dice: Random
  /** When each habit shows next. */
  readonly #dueMs = new Map<Habit, number>()
  #shortRuns = 0
  /** The feed of the running loop. */
  #feed: ChangeFeed<Value, string> | undefined
  /** The process that has been told to end in order. */
  #leaving: ClientProcess | undefined

  constructor(world: ConsumerWorld, follower: Follower, checks: FollowerChecks, index: number) {
    this.#world = world
    this.#follower = follower
    this.#checks = checks
    this.#name = `${follower.plan.name}-${index + 1}`
    this.#habits = follower.plan.consumers[index]!
    this.#dice = world.cluster.random.fork(`consumer/${this.#name}`)
  }

  /** Starts a process, ends it as the habits and the run ask, and starts the next. It never resolves. */
  async live(): Promise<void> {
    const world = this.#world
    const ends = this.#habits.filter(habit => habit === 'dies' || habit === 'leaves')
    for (let life = 1; ; life++) {
      const process = new ClientProcess(world, `${this.#name}-${life}`)
      this.#follower.processes.set(process, [])
      world.say(`${process.name} starts`)
      const work = this.#work(process)
      world.spawn(work)
      const endMs = ends.length === 0 ? Number.POSITIVE_INFINITY : world.nowMs + this.#dice.next() * lifeMsMax
      const isDue = (): boolean => world.phase === 'away' || (world.allowsHabits && world.nowMs > endMs)
      await world.until(() => this.#follower.hasBegun && isDue(), Number.POSITIVE_INFINITY)
      const mayDie = world.phase !== 'away' || this.#dice.next() < 0.3
      if (mayDie && ends[this.#dice.below(2) % ends.length] === 'dies') this.#die(process)
      else await this.#leave(process, work)
      this.#follower.processes.delete(process)
      await world.pause(this.#dice.next() ** 2 * awayMsMax)
      await world.until(() => world.phase !== 'away', Number.POSITIVE_INFINITY)
    }
  }

  #die(process: ClientProcess): void {
    const follower = this.#follower
    this.#world.say(`${process.name} dies`)
    process.kill()
    follower.deaths++
    follower.interruptedMs = this.#world.nowMs
    for (const call of follower.processes.get(process)!) if (call.end === undefined) follower.end(call, 'died')
  }

  /** Like a program on SIGTERM: it finishes the change in hand, ends the loop, and closes the store. */
  async #leave(process: ClientProcess, work: Promise<void>): Promise<void> {
    this.#world.say(`${process.name} leaves`)
    this.#leaving = process
    const last = this.#follower.processes.get(process)!.at(-1)
    if (last === undefined || last.end !== undefined) await this.#feed?.return()
    await work
    await process.store.close()
    process.kill()
  }

  /** Runs the loop again whenever it ends, until the process does. */
  async #work(process: ClientProcess): Promise<void> {
    await process.core.ready()
    while (this.#leaving !== process) {
      try {
        await this.#loop(process)
      } catch (error) {
        if (!(error instanceof HandlerFailure || error instanceof StoreError)) throw error
        this.#world.say(`${process.name} ends its loop: ${error.message}`)
        if (error instanceof StoreError && error.code === 'bad_request')
          this.#world.report(promised.copy, undefined, `the feed of ${process.name} was refused: ${error.message}`)
      }
      await process.pause(this.#dice.next() * retryMsMax)
    }
  }

  async #loop(process: ClientProcess): Promise<void> {
    const follower = this.#follower
    const { isGroup, hasShortRuns, start } = follower.plan
    const feed = (this.#feed = process.store.bucket<Value, string>(followedBucket).changes(this.#options(process)))
    let left = hasShortRuns && this.#shortRuns++ < shortRunsMax ? 1 + this.#dice.below(5) : Number.POSITIVE_INFINITY
    if (!follower.hasBegun) {
      await feed.ready()
      follower.position = start === 'first' ? 'first' : feed.position
      follower.hasBegun = true
    }
    for await (const change of feed) {
      await this.#call(process, change)
      if (!isGroup) follower.position = change.position
      if (--left > 0 && this.#leaving !== process && !this.#shows('breaks')) continue
      if (left === 0) follower.interruptedMs = this.#world.nowMs
      feed.confirm()
      break
    }
  }

  #options(process: ClientProcess): ChangesOptions {
    const follower = this.#follower
    const { isGroup, name, start, handlerTimeoutMs } = follower.plan
    const onGap = ({ why }: { readonly why: string }): void => {
      this.#world.say(`${process.name} gets a gap: ${why}`)
      this.#checks.progress.gap(why)
      follower.gap()
    }
    const onCurrent = (): void => {
      this.#world.say(`${process.name} is current`)
      follower.current()
    }
    const since = follower.hasBegun ? follower.position : start === 'first' ? 'first' : undefined
    return { onGap, onCurrent, ...(isGroup ? { group: name, start, handlerTimeoutMs } : { since }) }
  }

  /** @throws {HandlerFailure} */
  async #call(process: ClientProcess, change: Change): Promise<void> {
    const world = this.#world
    const follower = this.#follower
    const call = follower.begin(process, change)
    world.say(`${callText(call)}${change.repeated ? ', repeated' : ''}, attempt ${change.attempt}`)
    this.#checks.calls.begun(call)
    await process.pause(this.#durationMs())
    while (world.phase === 'stalled') await process.pause(500)
    const fails = this.#fails(call)
    follower.end(call, fails ? 'threw' : 'handled')
    if (fails) throw new HandlerFailure(`the handler threw for ${change.key}`)
    if (world.nowMs - call.begunMs > 1_000) world.say(`${process.name} has finished ${change.key}`)
  }

  #durationMs(): number {
    if (this.#shows('hangs')) return this.#dice.next() ** 2 * hangMsMax
    const { phase } = this.#world
    if (!this.#habits.includes('slow') || phase === 'quick' || !this.#world.allowsHabits) return 2 * this.#dice.next()
    return phase === 'rush' ? slowMs : this.#dice.next() ** 8 * slowMs
  }

  #fails({ change }: Call): boolean {
    return (this.#follower.plan.failsOnPoison && change.value?.isPoison === true) || this.#shows('throws')
  }

  /** Whether the habit shows in this call. */
  #shows(habit: Habit): boolean {
    const { nowMs, phase } = this.#world
    // In a rush, a slow consumer stays with its changes.
    if (!this.#habits.includes(habit) || !this.#world.allowsHabits || phase === 'rush') return false
    const dueMs = this.#dueMs.get(habit)
    if (dueMs !== undefined && nowMs < dueMs) return false
    this.#dueMs.set(habit, nowMs + (habit === 'hangs' ? 4 : 1) * this.#dice.next() * mishapMs)
    return dueMs !== undefined
  }
}
