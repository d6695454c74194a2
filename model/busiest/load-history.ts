import { type Load, LoadCount, loadOf } from './load-counts.ts'

/** One name with its load, as hosts report it. */
export interface BusyName {
  readonly name: string
  /** Where its recent requests came from; empty if that is clear from the name. */
  readonly places: readonly string[]
  readonly minute: Load
  readonly hour: Load
  /** Requests in each minute of the last hour, oldest first. The latest minute may be incomplete. */
  readonly per_minute: readonly number[]
}

/** The busiest names of the last minute and of the last hour, and the load of all names together. */
export interface BusyNames {
  readonly names: readonly BusyName[]
  readonly minute: Load
  readonly hour: Load
}

export interface NamedLoad extends Load {
  readonly name: string
  /** Where the load came from; empty if that is clear from the name. */
  readonly places: readonly string[]
}

const minutes = 60
const placesMax = 4

/** A ring buffer with the load of each recent period. */
class Periods {
  readonly #requests: Float64Array
  readonly #bytes: Float64Array
  readonly #errors: Float64Array

  constructor(count: number) {
    this.#requests = new Float64Array(count)
    this.#bytes = new Float64Array(count)
    this.#errors = new Float64Array(count)
  }

  begin(at: number): void {
    this.#requests[at] = this.#bytes[at] = this.#errors[at] = 0
  }

  add(at: number, { requests, bytes, errors }: Load): void {
    this.#requests[at]! += requests
    this.#bytes[at]! += bytes
    this.#errors[at]! += errors
  }

  addAll(other: Periods): void {
    for (let at = 0; at < this.#requests.length; at++) this.add(at, other.#at(at))
  }

  sum(): Load {
    const sum = new LoadCount()
    for (let at = 0; at < this.#requests.length; at++) {
      sum.add(this.#requests[at]!, this.#bytes[at]!)
      sum.errors += this.#errors[at]!
    }
    const { requests, bytes, errors } = sum
    return { requests, bytes, errors }
  }

  /** @param latest the period that ends the list */
  requestsUntil(latest: number): number[] {
    const { length } = this.#requests
    return Array.from({ length }, (_, index) => this.#requests[(latest + 1 + index) % length]!)
  }

  #at(at: number): Load {
    return { requests: this.#requests[at]!, bytes: this.#bytes[at]!, errors: this.#errors[at]! }
  }
}

class Row {
  readonly minute: Periods
  readonly hour = new Periods(minutes)
  places: readonly string[] = []

  constructor(intervalsPerMinute: number) {
    this.minute = new Periods(intervalsPerMinute)
  }
}

/** Load by name over the last minute and the last hour, for the busiest names of each. All other names share one total. */
export class LoadHistory {
  readonly #namesMax: number
  readonly #intervalsPerMinute: number
  readonly #rows = new Map<string, Row>()
  readonly #others: Row
  /** Total number of intervals added so far. */
  #added = 0

  /**
   * @param namesMax maximum number of names kept for each of the two periods
   * @param intervalMs length of the interval that each call to `add` covers
   */
  constructor(namesMax: number, intervalMs: number) {
    this.#namesMax = namesMax
    this.#intervalsPerMinute = Math.round(60_000 / intervalMs)
    this.#others = new Row(this.#intervalsPerMinute)
  }

  /** @param others load of all names that are not listed */
  add(loads: readonly NamedLoad[], others: Load): void {
    const interval = this.#added % this.#intervalsPerMinute
    const minute = this.#minuteOf(this.#added)
    for (const row of [this.#others, ...this.#rows.values()]) {
      row.minute.begin(interval)
      if (interval === 0) row.hour.begin(minute)
    }
    const note = (row: Row, load: Load): void => {
      row.minute.add(interval, load)
      row.hour.add(minute, load)
    }
    note(this.#others, others)
    const busiest = new Set(loads.toSorted((one, other) => loadOf(other) - loadOf(one)).slice(0, this.#namesMax))
    for (const load of loads) {
      let row = this.#rows.get(load.name)
      // A new name that is not among the busiest of this interval would be pruned immediately.
      if (row === undefined && busiest.has(load)) this.#rows.set(load.name, (row = new Row(this.#intervalsPerMinute)))
      note(row ?? this.#others, load)
      if (row !== undefined && load.places.length > 0) row.places = placesWith(row.places, load.places)
    }
    this.#added++
    this.#prune()
  }

  shown(): BusyNames {
    const latest = this.#minuteOf(Math.max(0, this.#added - 1))
    const names = [...this.#rows].map(([name, { minute, hour, places }]) => ({
      name,
      places,
      minute: minute.sum(),
      hour: hour.sum(),
      per_minute: hour.requestsUntil(latest)
    }))
    return { names, minute: total(names, 'minute', this.#others.minute), hour: total(names, 'hour', this.#others.hour) }
  }

  #minuteOf(interval: number): number {
    return Math.floor(interval / this.#intervalsPerMinute) % minutes
  }

  /** Keeps the busiest names of the minute and those of the hour. */
  #prune(): void {
    const rows = [...this.#rows].map(([name, row]) => ({ name, row, minute: row.minute.sum(), hour: row.hour.sum() }))
    const kept = busiestOf(rows, this.#namesMax)
    for (const each of rows) {
      if (kept.has(each)) continue
      this.#rows.delete(each.name)
      this.#others.minute.addAll(each.row.minute)
      this.#others.hour.addAll(each.row.hour)
    }
  }
}

/** The busiest names of the last minute, and those of the last hour. Names without any load are left out. */
export function busiestOf<T extends { readonly minute: Load; readonly hour: Load }>(
  names: readonly T[],
  namesMax: number
): ReadonlySet<T> {
  const by = (period: 'minute' | 'hour'): readonly T[] =>
    names
      .filter(each => loadOf(each[period]) > 0)
      .sort((one, other) => loadOf(other[period]) - loadOf(one[period]))
      .slice(0, namesMax)
  return new Set([...by('minute'), ...by('hour')])
}

/** Merges lists of the same kind, such as those of several hosts. Loads with the same name are added up. */
export function joinedNames(lists: readonly BusyNames[], namesMax: number): BusyNames {
  const joined = new Map<string, BusyName>()
  for (const each of lists.flatMap(({ names }) => names)) {
    const before = joined.get(each.name)
    joined.set(each.name, before === undefined ? each : combined(before, each))
  }
  return {
    names: [...busiestOf([...joined.values()], namesMax)],
    minute: lists.map(({ minute }) => minute).reduce(sumOf, noLoad),
    hour: lists.map(({ hour }) => hour).reduce(sumOf, noLoad)
  }
}

export const noLoad: Load = Object.freeze({ requests: 0, bytes: 0, errors: 0 })

function combined(one: BusyName, other: BusyName): BusyName {
  return {
    name: one.name,
    places: placesWith(one.places, other.places),
    minute: sumOf(one.minute, other.minute),
    hour: sumOf(one.hour, other.hour),
    per_minute: one.per_minute.map((requests, at) => requests + (other.per_minute[at] ?? 0))
  }
}

export function sumOf(one: Load, other: Load): Load {
  return { requests: one.requests + other.requests, bytes: one.bytes + other.bytes, errors: one.errors + other.errors }
}

function total(names: readonly BusyName[], period: 'minute' | 'hour', others: Periods): Load {
  return names.map(each => each[period]).reduce(sumOf, others.sum())
}

/** The latest places come last; the oldest are forgotten. */
export function placesWith(places: readonly string[], more: readonly string[]): readonly string[] {
  return [...new Set([...places.filter(place => !more.includes(place)), ...more])].slice(-placesMax)
}
