import { assert } from '../../model/assertion.ts'

/** The jobs of one name in a worker. */
interface Line<PlannedVisit> {
  /** Number of places that they have. */
  taken: number
  /** When one last got a place, as a count of all places given. */
  served: number
  /** Scans that wait for a place. They come first, since their jobs are usually older. */
  readonly scans: (() => void)[]
  /** Visits whose time has come, oldest first. */
  readonly ready: Set<PlannedVisit>
}

/** Shares a worker's places among the names of its jobs. A free place goes to the waiting name that has the fewest. */
export class JobPlaces<PlannedVisit> {
  readonly #lines = new Map<string, Line<PlannedVisit>>()
  readonly #begin: (planned: PlannedVisit) => void
  /** Negative for the moment in which a place passes from a visit to its overdue handler. */
  #free: number
  #given = 0

  /** @param begin removes the visit from `ready` */
  constructor(count: number, names: Iterable<string>, begin: (planned: PlannedVisit) => void) {
    this.#free = count
    this.#begin = begin
    for (const name of names) this.#lines.set(name, { taken: 0, served: 0, scans: [], ready: new Set() })
  }

  get hasRoom(): boolean {
    return this.#free > 0
  }

  lineOf(name: string): Pick<Line<PlannedVisit>, 'scans' | 'ready'> {
    return this.#lines.get(name)!
  }

  take(name: string): void {
    const line = this.#lines.get(name)!
    line.taken++
    line.served = ++this.#given
    this.#free--
  }

  release(name: string): void {
    const released = this.#lines.get(name)!
    assert(released.taken > 0, 'a place is released once')
    released.taken--
    this.#free++
    for (let line = this.#next(); line !== undefined && this.hasRoom; line = this.#next()) {
      if (line.scans.length > 0) line.scans.shift()!()
      else this.#begin(line.ready.values().next().value!)
    }
  }

  #next(): Line<PlannedVisit> | undefined {
    let next: Line<PlannedVisit> | undefined
    for (const line of this.#lines.values()) {
      if (line.scans.length + line.ready.size === 0) continue
      if (next === undefined || (line.taken - next.taken || line.served - next.served) < 0) next = line
    }
    return next
  }
}
