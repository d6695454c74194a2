import type { Got } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Peeked } from '../../actors/vnode/peek-protocol.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { CoordinatorHandle } from './routes.ts'

/**
 * Result so far: more answers are needed; all agree; they differ, so a coordinator must merge and repair; or too few owners were
 * asked.
 */
type Outcome = 'waiting' | 'agreed' | 'differ' | 'too-few'

/** One get that the client sends to the owners itself. It asks the first owner for the record, and the others for its digest. */
export class DirectRead {
  readonly owners: CoordinatorHandle[]
  readonly epoch: string
  readonly startedMs: number
  /** Slots that have answered, one bit each. */
  #answered = 0
  #answers = 0
  #record: Peeked | undefined
  /** Digest on which all answers agree; undefined: none has arrived. */
  #digest: number | undefined

  constructor(owners: CoordinatorHandle[], epoch: string, startedMs: number) {
    this.owners = owners
    this.epoch = epoch
    this.startedMs = startedMs
  }

  answered(answer: Peeked): Outcome {
    const bit = 1 << answer.slot
    if (answer.slot >= this.owners.length || (this.#answered & bit) !== 0) return 'waiting'
    if (answer.needed > this.owners.length) return 'too-few'
    const { siblings } = answer
    const digest = siblings.length === 0 ? answer.digest : digestOf(siblings)
    this.#digest ??= digest
    if (digest !== this.#digest) return 'differ'
    this.#answered |= bit
    this.#answers++
    // An owner without the key has nothing more to send.
    if (siblings.length > 0 || digest === 0) this.#record ??= answer
    return this.#answers >= answer.needed && this.#record !== undefined ? 'agreed' : 'waiting'
  }

  /** Whether the record has arrived, so that only digests are missing. */
  get hasRecord(): boolean {
    return this.#record !== undefined
  }

  /** The owners that have not answered. */
  get awaited(): CoordinatorHandle[] {
    return this.owners.filter((_, slot) => (this.#answered & (1 << slot)) === 0)
  }

  /** The answer, once owners have agreed. */
  got(): Got {
    const { siblings, strength } = this.#record!
    return { kind: 'got', siblings, strength, answered: this.#answers, epoch: this.epoch, receipt: undefined }
  }
}
