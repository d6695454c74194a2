import { limits } from '../../model/limits.ts'
import type { ActorCell } from './actor-cell.ts'
import type { Clock } from '../time/clock.ts'

/** Number of messages handled between two readings of the clock. */
const messagesPerClockRead = 8
/** Turns in a row that may begin at once. Actors that wake each other through promises would otherwise starve the event loop. */
const hurriedTurnsMax = 16
/**
 * Short turns in a row after which a thread counts as quiet. One is no sign: a turn that begins at once sees the input of only one
 * connection, so with many connections a busy thread would go on making short turns, each with its own output.
 */
const quietTurnsMin = 8

/** What happens to the outgoing messages at the end of a turn. */
type Output =
  /** They are sent, unless the turn was long enough to begin gathering. */
  | 'sending'
  /** They are held until pending input has been read. */
  | 'gathering'
  /** That input has woken actors. They are sent after this one more turn, however long it is. */
  | 'gathered'

/** How a thread trades delay for larger batches. */
export interface TurnOptions {
  /** After this many milliseconds, a turn ends although actors still have mail. Default: 5. */
  readonly turnMsMax?: number
  /** After a turn of at least this many messages, output waits until new arrivals are handled. Default: never. */
  readonly gatherFrom?: number
  /** After several turns of fewer messages, the next one begins without waiting for further input. Default: never. */
  readonly hurryBelow?: number
}

/**
 * Schedules the actors of a thread. One turn of the thread runs each actor with mail, in order, for at most `turnMsMax`.
 * Then outgoing messages are flushed, and the event loop continues.
 *
 * A quiet thread *hurries*: its next turn begins as soon as the present input is handled, so a lone request waits for nothing. A
 * busy thread *defers* it until all connections have been read, so that its batches grow.
 */
export class RunQueue {
  /** The actor that is handling messages now. */
  running: ActorCell | undefined = undefined
  /** The latest reading of the clock. */
  turnNow = 0
  /** Turns so far, and their messages. Those of background work are left out. */
  readonly foreground = { turns: 0, messages: 0 }
  readonly #clock: Clock
  readonly #turnEnded: () => void
  readonly #turnMsMax: number
  readonly #gatherFrom: number
  readonly #hurryBelow: number
  /** How many more turns may begin at once. */
  #hurriesLeft = 0
  /** How many more short turns it takes until the thread is quiet. */
  #turnsToQuiet = 0
  readonly #turn = (): void => {
    this.#scheduled = false
    this.#run()
  }
  readonly #gathered = (): void => this.#endGathering()
  #first: ActorCell | undefined = undefined
  #last: ActorCell | undefined = undefined
  #soon: (() => void)[] = []
  readonly #draining = new Set<ActorCell>()
  /** When the present turn has to end. */
  #turnEndsMs = 0
  /** Number of messages handled so far. */
  #handled = 0
  #inTurn = false
  /** Whether the clock will begin a turn. `runNow` may run another before that, so this is independent of `#inTurn`. */
  #scheduled = false
  #output: Output = 'sending'

  /** @param turnEnded sends the queued messages */
  constructor(clock: Clock, turnEnded: () => void, options: TurnOptions = {}) {
    this.#clock = clock
    this.#turnEnded = turnEnded
    this.#turnMsMax = options.turnMsMax ?? limits.schedulerTurnMsMax
    if (!Number.isFinite(this.#turnMsMax) || this.#turnMsMax <= 0)
      throw new RangeError(`turnMsMax is ${this.#turnMsMax}: use a finite number of milliseconds above 0`)
    this.#gatherFrom = options.gatherFrom ?? Number.POSITIVE_INFINITY
    this.#hurryBelow = options.hurryBelow ?? 0
  }

  /** The current time; within a turn, at most a few messages old. */
  now(): number {
    return this.#inTurn ? this.turnNow : this.#clock.now()
  }

  /** The running actor is queued only when it has finished, so all the actors that it has woken run before it does again. */
  push(cell: ActorCell): void {
    if (cell === this.running) return
    cell.queued = true
    if (this.#last === undefined) this.#first = cell
    else this.#last.nextReady = cell
    this.#last = cell
    if (!this.#inTurn && !this.#scheduled) this.wake()
  }

  /** Runs `job` before the next actor. */
  soon(job: () => void): void {
    this.#soon.push(job)
    this.wake()
  }

  watchDrain(cell: ActorCell, on: boolean): void {
    if (on) {
      this.#draining.add(cell)
      this.wake()
    } else if (this.#draining.size > 0) this.#draining.delete(cell)
  }

  wake(): void {
    if (this.#inTurn || this.#scheduled) return
    this.#scheduled = true
    const isQuiet = this.#turnsToQuiet === 0
    if (isQuiet && this.#hurriesLeft > 0 && this.#clock.hurry !== undefined) {
      this.#hurriesLeft -= 1
      this.#clock.hurry(this.#turn)
    } else {
      this.#hurriesLeft = hurriedTurnsMax
      this.#clock.defer(this.#turn)
    }
  }

  /** Counts a message. @returns whether the turn is over */
  tick(): boolean {
    this.#handled += 1
    if (this.#handled % messagesPerClockRead !== 0) return false
    this.turnNow = this.#clock.now()
    return this.turnNow > this.#turnEndsMs
  }

  get hasWork(): boolean {
    return this.#first !== undefined || this.#soon.length > 0
  }

  /**
   * Runs a turn at once. Not for use within a turn.
   * @param feed called first, and whenever no actor has mail, until it returns false
   */
  runNow(feed?: () => boolean): void {
    if (feed !== undefined) this.#soon.push(feed)
    this.#run(feed)
  }

  #run(feed?: () => boolean): void {
    this.#inTurn = true
    this.turnNow = this.#clock.now()
    this.#turnEndsMs = this.turnNow + this.#turnMsMax
    const handledBefore = this.#handled
    try {
      do {
        if (this.#soon.length > 0) this.#runSoon()
        const cell = this.#first
        if (cell === undefined) {
          if (this.#soon.length === 0 && feed?.() !== true) break
          this.turnNow = this.#clock.now()
          continue
        }
        this.#first = cell.nextReady
        if (this.#first === undefined) this.#last = undefined
        cell.nextReady = undefined
        cell.queued = false
        this.running = cell
        cell.run()
        this.running = undefined
        if (!cell.queued && cell.mailbox.length > 0) this.push(cell)
      } while (this.turnNow <= this.#turnEndsMs)
      if (this.#draining.size > 0) for (const cell of [...this.#draining]) cell.checkDrained()
    } finally {
      this.running = undefined
      this.#inTurn = false
      const handled = this.#handled - handledBefore
      if (feed === undefined) {
        this.foreground.turns += 1
        this.foreground.messages += handled
      }
      const isWorkLeft = this.hasWork
      if (isWorkLeft || handled >= this.#hurryBelow) this.#turnsToQuiet = quietTurnsMin
      else if (this.#turnsToQuiet > 0) this.#turnsToQuiet -= 1
      if (isWorkLeft) this.wake()
      this.#sendOrGather(handled)
    }
  }

  /** @param handled number of messages in the turn that ends */
  #sendOrGather(handled: number): void {
    if (this.#output === 'gathering') return
    if (this.#output === 'gathered' || handled < this.#gatherFrom) return this.#send()
    this.#output = 'gathering'
    this.#clock.defer(this.#gathered)
  }

  /** Runs once pending input has been read. */
  #endGathering(): void {
    if (this.#scheduled) this.#output = 'gathered'
    else this.#send()
  }

  #send(): void {
    this.#output = 'sending'
    this.#turnEnded()
  }

  #runSoon(): void {
    const jobs = this.#soon
    this.#soon = []
    for (const job of jobs) job()
  }
}
