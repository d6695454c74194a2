/** Why tombstones or expired values stay. Causes may be added. */
export type HoldCause =
  /** Records of a backup may still arrive. */
  | 'restore'
  /** A host is suspected or down. */
  | 'host_away'
  /** Partitions are moving, or a host is joining or leaving. */
  | 'ring_changing'
  /** A host runs a release that does not know erasure. */
  | 'old_release'
  /** A host keeps hints that it has not delivered. */
  | 'hints'
  /** A host keeps writes that another datacenter lacks. */
  | 'datacenter_behind'
  /** A host has records that it no longer owns. */
  | 'strays'
  /** An owner has damaged records. */
  | 'damage'
  /** The owners hold different records. */
  | 'replicas_differ'
  /** A wall clock is behind the others, or all have jumped. */
  | 'clock'
  /** A host counts as up, but does not answer. */
  | 'no_answer'
  /** A host refuses a step. */
  | 'refused'
  /** Rounds succeed, but their floors do not cover the tombstones. */
  | 'unproved'

/** What keeps the tombstones or the expired values of one partition. */
export interface Obstacle {
  readonly cause: HoldCause
  /** The host at which it lies, if that is known. */
  readonly host?: string | undefined
  /** The bucket of a restore; undefined if all are restored. */
  readonly bucket?: string | undefined
  /** The reason for a refusal, for people. */
  readonly detail?: string | undefined
}

/** The partitions in which one kind of work waits for one cause. The members of `Obstacle` are those of the longest wait. */
export interface DeletionHold extends Obstacle {
  /** Purging tombstones, or erasing expired values. */
  readonly work: 'purge' | 'expiry'
  readonly partitions: number
  /** The longest wait. It starts over when the host that leads the partition restarts. */
  readonly seconds: number
}

/** Shorter waits are usual under load, and while a host restarts. */
const reportedMsMin = 120_000
/** An open restore does not end by itself. A tombstone that holds ids of operations is kept for up to ten minutes. */
const reportedMsMinOf: Partial<Record<HoldCause, number>> = { restore: 0, unproved: 900_000 }

/** The partitions in which an actor's work waits, each with its latest obstacle. */
export class Holds {
  readonly #work: DeletionHold['work']
  readonly #held = new Map<number, { readonly obstacle: Obstacle; readonly sinceMs: number }>()

  constructor(work: DeletionHold['work']) {
    this.#work = work
  }

  /** @param obstacle undefined if the partition does not wait any more */
  note(partition: number, obstacle: Obstacle | undefined, nowMs: number): void {
    if (obstacle === undefined) this.#held.delete(partition)
    else this.#held.set(partition, { obstacle, sinceMs: this.#held.get(partition)?.sinceMs ?? nowMs })
  }

  causeOf(partition: number): HoldCause | undefined {
    return this.#held.get(partition)?.obstacle.cause
  }

  /** The waits that have lasted longer than usual. */
  reported(nowMs: number): DeletionHold[] {
    const long = [...this.#held.values()].filter(
      ({ obstacle, sinceMs }) => nowMs - sinceMs >= (reportedMsMinOf[obstacle.cause] ?? reportedMsMin)
    )
    return joinHolds(
      long.map(({ obstacle, sinceMs }) => ({
        work: this.#work,
        partitions: 1,
        seconds: Math.floor((nowMs - sinceMs) / 1_000),
        ...obstacle
      }))
    )
  }

  /** The longest of the reported waits; 0 if there is none. */
  seconds(nowMs: number): number {
    return this.reported(nowMs)[0]?.seconds ?? 0
  }
}

/** One hold for each work and cause, the longest first. */
export function joinHolds(holds: readonly DeletionHold[]): DeletionHold[] {
  const joined = new Map<string, DeletionHold>()
  for (const hold of holds.toSorted((a, b) => b.seconds - a.seconds)) {
    const name = `${hold.work} ${hold.cause}`
    const longest = joined.get(name)
    joined.set(name, longest === undefined ? hold : { ...longest, partitions: longest.partitions + hold.partitions })
  }
  return [...joined.values()]
}
