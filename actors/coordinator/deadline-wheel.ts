/**
 * A timing wheel of request ids. Adding an id is a push. A request that ends early is not removed: the caller skips ids that no
 * longer exist.
 * @see Varghese, Lauck: Hashed and hierarchical timing wheels (SOSP 1987)
 */
export class DeadlineWheel {
  readonly slotMs: number
  /** Slots are created when first used. */
  readonly #slots: (number[] | undefined)[]
  #lastSlot = -1
  /** Ids whose time lies beyond the last slot, as it may while ticks are late. They get their slot once the wheel has turned. */
  readonly #beyond: (readonly [id: number, atMs: number])[] = []

  /**
   * @param slotMs resolution of the wheel
   * @param spanMs furthest deadline that gets its slot at once
   */
  constructor(slotMs: number, spanMs: number) {
    this.slotMs = slotMs
    this.#slots = new Array<number[] | undefined>(Math.ceil(spanMs / slotMs) + 2).fill(undefined)
  }

  add(id: number, atMs: number, nowMs: number): void {
    const now = Math.floor(nowMs / this.slotMs)
    if (this.#lastSlot < 0) this.#lastSlot = now - 1
    const wanted = Math.ceil(atMs / this.slotMs)
    if (wanted >= this.#lastSlot + this.#slots.length) return void this.#beyond.push([id, atMs])
    const slot = Math.max(wanted, this.#lastSlot + 1) % this.#slots.length
    const waiting = this.#slots[slot]
    if (waiting === undefined) this.#slots[slot] = [id]
    else waiting.push(id)
  }

  /** Ids that are due; an id that was added twice comes up twice. */
  due(nowMs: number): readonly number[] {
    const now = Math.floor(nowMs / this.slotMs)
    if (this.#lastSlot < 0 || now <= this.#lastSlot) return none
    const due: number[] = []
    const slots = Math.min(now - this.#lastSlot, this.#slots.length)
    for (let step = 1; step <= slots; step++) {
      const slot = this.#slots[(this.#lastSlot + step) % this.#slots.length]
      if (slot === undefined || slot.length === 0) continue
      for (const id of slot) due.push(id)
      slot.length = 0
    }
    this.#lastSlot = now
    if (this.#beyond.length > 0) for (const [id, atMs] of this.#beyond.splice(0)) this.add(id, atMs, nowMs)
    return due
  }
}

const none: readonly number[] = Object.freeze([])
