import type { Cancellable, Clock } from '../../runtime/time/clock.ts'

/** Width of a slot in milliseconds, which is how late a deadline may fire. */
const slotMs = 8
/** A power of two. Deadlines beyond the last slot wait for another turn of the wheel. */
const slots = 512

/** Base class of entries in a wheel. The wheel manages its fields. */
export abstract class Waiting {
  dueMs = 0
  slot = -1
  previous: Waiting | undefined = undefined
  next: Waiting | undefined = undefined
}

/**
 * Deadlines of many requests on a single timer. Adding and removing allocate nothing, and removed entries are released at once.
 * An entry is due at `dueMs` or up to two slots later, never earlier. If the timer is later than that, the thread was blocked,
 * and the wheel first lets it read the input that has arrived meanwhile.
 * @see Varghese, Lauck: Hashed and Hierarchical Timing Wheels (SOSP 1987), scheme 6
 */
export class TimeoutWheel<E extends Waiting> {
  readonly #clock: Clock
  readonly #onDue: (entry: E) => void
  readonly #onLate: ((lateMs: number) => void) | undefined
  readonly #heads: (Waiting | undefined)[] = new Array<Waiting | undefined>(slots).fill(undefined)
  #count = 0
  /** Number of the last slot that was processed. */
  #passed: number
  /** Number of the slot that the timer waits for. */
  #armedFor = Number.POSITIVE_INFINITY
  #wakeMs = Number.POSITIVE_INFINITY
  #timer: Cancellable | undefined = undefined

  /** @param onLate called with the delay of a late timer, before any entry is due */
  constructor(clock: Clock, onDue: (entry: E) => void, onLate?: (lateMs: number) => void) {
    this.#onLate = onLate
    this.#clock = clock
    this.#onDue = onDue
    this.#passed = Math.floor(clock.now() / slotMs)
  }

  /** Number of waiting entries. */
  get size(): number {
    return this.#count
  }

  /** When the timer should fire. If that is long past, the thread was blocked, and `onLate` is about to be called. */
  get wakeMs(): number {
    return this.#wakeMs
  }

  /** @param entry an entry that is not in any wheel */
  add(entry: E, dueMs: number): void {
    // A slot that was already processed is not visited again until the wheel has turned once.
    const number = Math.max(Math.ceil(dueMs / slotMs), this.#passed + 1)
    const slot = number & (slots - 1)
    const head = this.#heads[slot]
    entry.dueMs = dueMs
    entry.slot = slot
    entry.next = head
    if (head !== undefined) head.previous = entry
    this.#heads[slot] = entry
    if (++this.#count === 1) this.#timer?.keepAlive?.(true)
    if (number < this.#armedFor) this.#arm(number)
  }

  /** Has no effect if the entry is not waiting. */
  remove(entry: E): void {
    if (entry.slot < 0) return
    const { previous, next } = entry
    if (previous === undefined) this.#heads[entry.slot] = next
    else previous.next = next
    if (next !== undefined) next.previous = previous
    entry.slot = -1
    entry.previous = undefined
    entry.next = undefined
    // The timer stays set, which is cheaper, but an idle program must not wait for it.
    if (--this.#count === 0) this.#timer?.keepAlive?.(false)
  }

  /** Cancels the timer. No entry becomes due any more. */
  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    // No slot is earlier, so nothing arms the timer again.
    this.#armedFor = Number.NEGATIVE_INFINITY
  }

  #arm(number: number): void {
    this.#timer?.cancel()
    this.#armedFor = number
    this.#wakeMs = number * slotMs
    this.#timer = this.#clock.after(number * slotMs - this.#clock.now(), () => this.#wake(number * slotMs, true))
  }

  /** @param mayWait false after one wait, so that entries become due on a thread that is always late, too */
  #wake(expectedMs: number, mayWait: boolean): void {
    const nowMs = this.#clock.now()
    this.#wakeMs = Number.POSITIVE_INFINITY
    if (nowMs - expectedMs <= 2 * slotMs) return this.#turn()
    this.#onLate?.(nowMs - expectedMs)
    if (!mayWait) return this.#turn()
    this.#timer = this.#clock.after(slotMs, () => this.#wake(nowMs + slotMs, false))
  }

  #turn(): void {
    const nowMs = this.#clock.now()
    const number = Math.floor(nowMs / slotMs)
    const due: E[] = []
    for (let each = Math.max(this.#passed + 1, number - slots + 1); each <= number; each += 1) {
      for (let entry = this.#heads[each & (slots - 1)]; entry !== undefined; ) {
        const { next } = entry
        if (entry.dueMs <= nowMs) {
          this.remove(entry as E)
          due.push(entry as E)
        }
        entry = next
      }
    }
    this.#passed = number
    this.#armedFor = Number.POSITIVE_INFINITY
    this.#timer = undefined
    // Entries that a callback has added again are skipped.
    for (const entry of due) if (entry.slot < 0) this.#onDue(entry)
    if (this.#count === 0) return
    for (let each = number + 1; each <= number + slots; each += 1) {
      if (this.#heads[each & (slots - 1)] === undefined) continue
      if (each < this.#armedFor) this.#arm(each)
      return
    }
  }
}
