import { assert } from '../../../model/assertion.ts'
import type { Key } from '../../../model/key.ts'
import type { Change, ChangesPulled } from '../feed-protocol.ts'
import { HandledChanges } from './handled-changes.ts'

/** Most changes that the position waits for, and their bytes. At either limit, the group stops reading. */
const unconfirmedMax = 10_000
const unconfirmedBytesMax = 16 * 1024 * 1024

/** Changes that the feed handed to the group in one reply. */
export interface Part {
  readonly number: number
  readonly position: string
  /** Number of its changes that the position waits for. */
  left: number
  /** The mean size of its changes. */
  readonly bytesEach: number
  /** The start and the end of a snapshot. */
  readonly gap: Notice | undefined
  readonly current: Notice | undefined
}

/** Members get a notice when they ask, and the position waits until one has confirmed it. */
export interface Notice {
  readonly text: string
  state: 'new' | 'announced' | 'confirmed'
}

export type Notices = { -readonly [K in 'gap' | 'current']?: Notice | undefined }

/** The position of a group. It passes a reply of the feed once all its changes and notices are settled, and all earlier ones. */
export class GroupProgress {
  readonly #handled: HandledChanges
  #parts: Part[] = []
  #lastNumber = 0
  #position: string
  #unconfirmed = 0
  #unconfirmedBytes = 0

  /**
   * @param since '' if the group begins where its feed does
   * @param handled what `handled` returned at that position
   */
  constructor(since: string, handled: readonly string[]) {
    this.#handled = new HandledChanges(handled)
    this.#position = since
  }

  /** In a group that begins now, it is '' until the feed has begun. */
  get position(): string {
    return this.#position
  }

  /** Whether the position has passed all that the group has taken. */
  get isConfirmed(): boolean {
    return this.#parts.length === 0
  }

  get isFull(): boolean {
    return this.#unconfirmed >= unconfirmedMax || this.#unconfirmedBytes >= unconfirmedBytesMax
  }

  /** The notices that a new member needs. */
  get announced(): Notices {
    return { gap: ifAnnounced(this.#parts[0]?.gap), current: ifAnnounced(this.#parts[0]?.current) }
  }

  /** Fingerprints of the confirmed changes after the position. @param unconfirmed keys with a later change */
  handled(unconfirmed: { has(key: Key): boolean }): readonly string[] {
    return this.#handled.fingerprints(unconfirmed)
  }

  /** Whether an earlier run of the group has confirmed this change. */
  recognize(change: Change): boolean {
    return this.#handled.recognize(change)
  }

  /** Each change of the reply has to be settled once. */
  add({ gap, changes, isCurrent, position }: ChangesPulled): Part {
    // Other changes that come with the first position were written before the group began.
    this.#position ||= position
    if (gap !== undefined) this.#handled.forgetStored()
    // While one change holds the position up, a settled part matters only if it is the last before an unsettled one.
    if (this.#parts.length > 4 * this.#unconfirmed + 64)
      this.#parts = this.#parts.filter((part, at, all) => !(isSettled(part) && isSettled(all[at + 1])))
    const part: Part = {
      number: ++this.#lastNumber,
      position,
      left: changes.length,
      bytesEach: Math.ceil(changes.reduce((sum, { siblings }) => sum + siblings.length, 0) / Math.max(1, changes.length)),
      gap: gap === undefined ? undefined : { text: gap, state: 'announced' },
      current: isCurrent ? { text: '', state: 'new' } : undefined
    }
    this.#parts.push(part)
    this.#unconfirmed += changes.length
    this.#unconfirmedBytes += changes.length * part.bytesEach
    return part
  }

  /** The position no longer waits for one change of this part. @param handled that change, if it needs no repetition */
  settle(part: Part, handled?: Change): void {
    assert(part.left > 0, 'a change is settled only once')
    part.left--
    this.#unconfirmed--
    this.#unconfirmedBytes -= part.bytesEach
    if (handled !== undefined) this.#handled.add(handled, part.number)
  }

  /** Moves the position as far as it can go. @returns the end of a snapshot, if that has to be announced now */
  advance(): Notice | undefined {
    let passed: Part | undefined
    let announced: Notice | undefined
    while (this.#parts[0]?.left === 0) {
      const { gap, current } = this.#parts[0]
      // A snapshot ends only when all its keys are settled, since those of one member may still go to another.
      if (current?.state === 'new') {
        current.state = 'announced'
        announced = current
      }
      if ((ifAnnounced(gap) ?? ifAnnounced(current)) !== undefined) break
      passed = this.#parts.shift()
    }
    if (passed !== undefined) {
      this.#handled.passed(passed.number)
      this.#position = passed.position
    }
    return announced
  }
}

function isSettled(part: Part | undefined): boolean {
  return part?.left === 0 && part.gap === undefined && part.current === undefined
}

function ifAnnounced(notice: Notice | undefined): Notice | undefined {
  return notice?.state === 'announced' ? notice : undefined
}
