/**
 * An operation on one key, as its client saw it. Values are unique, so they identify versions. null means the key has no value.
 *
 * | kind | takes effect if | afterwards |
 * |---|---|---|
 * | `read` | the value is `value` | unchanged |
 * | `write` | always | `value` |
 * | `swap` | the value is `expected` | `value` |
 * | `add` | always | the number plus `by` |
 * | `touch` | there is a value | unchanged, with another expiry and ETag |
 * | `refused` | the value is not `expected`, or was touched | unchanged |
 */
export interface KeyOperation {
  readonly kind: 'read' | 'write' | 'swap' | 'add' | 'touch' | 'refused'
  readonly expected?: string | null
  readonly value: string | null
  /**
   * Set for a count, which keeps an expiry that the key has. It is an `add` if its outcome is unknown, and otherwise a `swap`. The
   * amounts and written values of a key are different powers of two, with the same sign.
   */
  readonly by?: number
  readonly calledMs: number
  /** Infinity if the outcome is unknown: the operation may take effect at any later time, or never. */
  readonly returnedMs: number
  /** The value that the operation leaves becomes null at some time between these two. Default: it never does. */
  readonly expires?: readonly [earliestMs: number, latestMs: number]
}

export interface Verdict {
  /** `undecided` means that the search gave up. */
  readonly result: 'linearizable' | 'violated' | 'undecided'
  /** For a violation, the operations that cannot be ordered after all earlier ones. */
  readonly stuckAt: readonly KeyOperation[]
}

/** What a key holds. */
interface Content extends Pick<KeyOperation, 'value'> {
  readonly expires: KeyOperation['expires']
  readonly isTouched: boolean
}

const absent: Content = Object.freeze({ value: null, expires: undefined, isTouched: false })

/** A point in the search: the operations that have taken effect in some order, and the resulting value. */
interface Point {
  /** All known operations before this index have taken effect. */
  readonly base: number
  /** Indexes of later known operations that have taken effect, ascending. */
  readonly beyond: readonly number[]
  /** Indexes of operations with an unknown outcome that have taken effect, ascending. */
  readonly unknown: readonly number[]
  readonly content: Content
}

const pointsMaxDefault = 1_000_000
const never = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY] as const

/**
 * Checks whether the operations can be put in a sequence that explains the result that each client got. Each operation must take
 * effect between its call and its return. The search is depth-first, and never visits a point twice.
 * @see Wing, Gong: Testing and Verifying Concurrent Objects (1993); Lowe: Testing for Linearizability (2017)
 */
export function linearizability(operations: readonly KeyOperation[], pointsMax = pointsMaxDefault): Verdict {
  const sorted = withInferredOutcomes(withoutLateExpiries(operations)).sort((a, b) => a.calledMs - b.calledMs)
  const known = sorted.filter(({ returnedMs }) => returnedMs !== Number.POSITIVE_INFINITY)
  const unknown = sorted.filter(({ returnedMs }) => returnedMs === Number.POSITIVE_INFINITY)
  const search = new Search(known, unknown)
  let furthest: Point = { base: 0, beyond: [], unknown: [], content: absent }
  const stack: Point[] = [furthest]
  /** For the rest of a point, the sets of unknown operations with which it was visited. */
  const visited = new Map<string, (readonly number[])[]>()
  let points = 0
  while (stack.length > 0) {
    const point = stack.pop()!
    if (point.base === known.length) return { result: 'linearizable', stuckAt: [] }
    const { value, expires, isTouched } = point.content
    const id = `${point.base};${point.beyond.join()};${value};${expires?.join()};${isTouched}`
    const earlier = visited.get(id) ?? []
    // A point that has used up fewer of the unknown operations can do all that this one can.
    if (earlier.some(used => used.every(index => point.unknown.includes(index)))) continue
    earlier.push(point.unknown)
    visited.set(id, earlier)
    if (++points > pointsMax) return { result: 'undecided', stuckAt: [] }
    if (point.base > furthest.base) furthest = point
    stack.push(...search.after(point))
  }
  return { result: 'violated', stuckAt: search.next(furthest).map(index => known[index]!) }
}

/** Whether a sum of different powers of two includes all those of another. */
export function includesAmounts(sum: string, part: string): boolean {
  const [all, some] = [sum, part].map(text => BigInt(Math.abs(Number(text))))
  return (all! & some!) === some
}

function hasCounts(operations: readonly KeyOperation[]): boolean {
  return operations.some(({ by }) => by !== undefined)
}

/**
 * An expiry after the last answer would only keep operations from being interchangeable. It explains nothing, unless it keeps a count
 * from setting an earlier one. Any late expiry does that, so with counts they all become the same.
 */
function withoutLateExpiries(operations: readonly KeyOperation[]): readonly KeyOperation[] {
  const late = hasCounts(operations) ? { expires: never } : {}
  const lastMs = operations.reduce((last, { returnedMs }) => (Number.isFinite(returnedMs) ? Math.max(last, returnedMs) : last), 0)
  return operations.map(({ expires, ...rest }) =>
    expires === undefined ? rest : { ...rest, ...(expires[0] > lastMs ? late : { expires }) }
  )
}

/**
 * If another operation saw the value of an operation with an unknown outcome, that one must already have taken effect. Its
 * outcome is then known after all, which spares the search most of its choices.
 */
function withInferredOutcomes(operations: readonly KeyOperation[]): KeyOperation[] {
  const observedMs = new Map<string, number>()
  const noteObserved = (value: string | null | undefined, ms: number): void => {
    if (typeof value === 'string' && ms < (observedMs.get(value) ?? Number.POSITIVE_INFINITY)) observedMs.set(value, ms)
  }
  const all = [...operations]
  for (const { kind, expected, value, returnedMs } of all) {
    if (kind === 'read') noteObserved(value, returnedMs)
    else if (kind === 'swap') noteObserved(expected, returnedMs)
  }
  for (let isSettled = false; !isSettled; ) {
    isSettled = true
    for (const [index, operation] of all.entries()) {
      const returnedMs = operation.value === null ? undefined : observedMs.get(operation.value)
      if (!isChange(operation) || returnedMs === undefined || returnedMs >= operation.returnedMs) continue
      all[index] = { ...operation, returnedMs }
      // The value that the swap replaced must have been there by then too.
      if (operation.kind === 'swap') noteObserved(operation.expected, returnedMs)
      isSettled = false
    }
  }
  return all
}

class Search {
  readonly #known: readonly KeyOperation[]
  readonly #unknown: readonly KeyOperation[]
  /** Values that some operation has observed. */
  readonly #observed: ReadonlySet<string | null | undefined>
  /** Those values, if counts may have added to them. */
  readonly #sums: readonly string[]
  /** Whether a count of unknown outcome has a time to live. */
  readonly #mayCountSetExpiry: boolean
  /** For each value, the known operations that observed it. */
  readonly #observers = new Map<string, number[]>()

  constructor(known: readonly KeyOperation[], unknown: readonly KeyOperation[]) {
    this.#known = known
    this.#unknown = unknown
    this.#observed = new Set([...known, ...unknown].map(({ kind, expected, value }) => (kind === 'read' ? value : expected)))
    this.#sums = hasCounts([...known, ...unknown]) ? [...this.#observed].filter(value => typeof value === 'string') : []
    this.#mayCountSetExpiry = unknown.some(({ by, expires }) => by !== undefined && expires !== undefined)
    for (const [index, { kind, expected, value }] of known.entries()) {
      const observed = kind === 'read' ? value : kind === 'swap' ? expected : undefined
      if (typeof observed === 'string') this.#observers.set(observed, [...(this.#observers.get(observed) ?? []), index])
    }
  }

  /** The known operations that can take effect next: those called before any other remaining operation returned. */
  next({ base, beyond }: Point): readonly number[] {
    const next: number[] = []
    let returnedMs = Number.POSITIVE_INFINITY
    for (let index = base; index < this.#known.length; index++) {
      const operation = this.#known[index]!
      if (operation.calledMs > returnedMs) break
      if (beyond.includes(index)) continue
      next.push(index)
      returnedMs = Math.min(returnedMs, operation.returnedMs)
    }
    return next.filter(index => this.#known[index]!.calledMs <= returnedMs)
  }

  /** The points that may follow. Those with known operations come last, so that they are visited first. */
  after(point: Point): Point[] {
    const { content } = point
    const next = this.next(point)
    // An operation that changes nothing can take effect at once: doing so does not rule out any later order.
    const readOnly = next.find(index => !isChange(this.#known[index]!) && takesEffect(this.#known[index]!, content))
    if (readOnly !== undefined) return [this.#done(point, readOnly)]
    // A value never comes back. So all operations that observed it must take effect before it is replaced, although the last of
    // them may be the one that replaces it.
    const left = this.#observersLeft(point)
    const mayCome = (operation: KeyOperation): boolean =>
      takesEffect(operation, content) &&
      (left.length === 0 || operation.kind === 'touch' || (left.length === 1 && operation === this.#known[left[0]!]))
    const untilMs = Math.min(...next.map(index => this.#known[index]!.returnedMs))
    const points: Point[] = []
    const tried = new Set<string>()
    for (const [index, operation] of this.#unknown.entries()) {
      if (operation.calledMs > untilMs) break
      if (point.unknown.includes(index) || !mayCome(operation)) continue
      const after = contentAfter(operation, content)
      const isObserved = this.#observed.has(after.value) || this.#isInSum(after.value)
      // The operation matters only if its value was observed or may expire, or makes one of the next operations possible. If it
      // removes an expiry, a count may then set an earlier one.
      const isUseful =
        isObserved ||
        (after.expires !== content.expires && (after.expires !== undefined || this.#mayCountSetExpiry)) ||
        next.some(each => takesEffect(this.#known[each]!, after) && !takesEffect(this.#known[each]!, content))
      // Operations that leave the same behind are interchangeable, so only the first is tried.
      const result = `${operation.kind} ${operation.expected} ${after.value === null || isObserved ? after.value : ''} ${after.expires?.join()}`
      if (!isUseful || tried.has(result)) continue
      tried.add(result)
      points.push({ ...point, unknown: withNumber(point.unknown, index), content: after })
    }
    if (left.length === 0 && content.expires !== undefined && content.expires[0] <= untilMs)
      points.push({ ...point, content: absent })
    for (const index of next.toReversed()) if (mayCome(this.#known[index]!)) points.push(this.#done(point, index))
    return points
  }

  /** Whether counts may lead from this value to one that was observed. They also add to a key without a value. */
  #isInSum(value: string | null): boolean {
    return this.#sums.some(sum => includesAmounts(sum, value ?? '0'))
  }

  #observersLeft({ content: { value }, base, beyond }: Point): readonly number[] {
    const observers = value === null ? undefined : this.#observers.get(value)
    return observers?.filter(index => index >= base && !beyond.includes(index)) ?? []
  }

  #done({ base, beyond, unknown, content }: Point, index: number): Point {
    const later = withNumber(beyond, index)
    let next = base
    while (later[next - base] === next) next++
    return { base: next, beyond: later.slice(next - base), unknown, content: contentAfter(this.#known[index]!, content) }
  }
}

function isChange({ kind }: KeyOperation): boolean {
  return kind === 'write' || kind === 'swap' || kind === 'add' || kind === 'touch'
}

function takesEffect({ kind, expected, value, calledMs }: KeyOperation, content: Content): boolean {
  if (kind === 'write') return true
  // The value has to expire first.
  if (content.expires !== undefined && calledMs > content.expires[1]) return false
  if (kind === 'add') return true
  if (kind === 'read') return value === content.value
  if (kind === 'touch') return content.value !== null
  return kind === 'swap' ? expected === content.value : expected !== content.value || (content.isTouched && expected !== null)
}

function contentAfter(operation: KeyOperation, content: Content): Content {
  if (!isChange(operation)) return content
  if (operation.by !== undefined)
    return { value: `${Number(content.value) + operation.by}`, expires: content.expires ?? operation.expires, isTouched: false }
  const isTouched = operation.kind === 'touch'
  const value = isTouched ? content.value : operation.value
  return value === null ? absent : { value, expires: operation.expires, isTouched }
}

function withNumber(numbers: readonly number[], added: number): readonly number[] {
  return [...numbers, added].sort((a, b) => a - b)
}
