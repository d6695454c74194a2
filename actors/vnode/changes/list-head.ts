import type { ReadonlyMarks } from '../../../model/feed-marks.ts'

/**
 * What is stored about a list besides its notes, as JSON. This is a stored format. Notes have rising numbers, and a consumer's
 * place in a list is the number up to which it has them.
 */
export interface ListHead {
  /** Drawn when the list begins. A mark of a position names the list by it. */
  readonly id: number
  /** See `HostIdentity.listEra`. A list of another era may lack changes, and is dropped. */
  readonly era: number
  /** The horizon: the list has a note of every change above this number. */
  readonly from: number
  /** Whether the horizon has moved since the list began. */
  readonly isTrimmed: boolean
  /** The first and the last number that each run of the thread has given out, oldest first. Never empty. */
  readonly runs: readonly (readonly [first: number, last: number])[]
  readonly intakes: readonly Intake[]
  /** Set if the list continues one of an earlier release. */
  readonly spans: readonly Span[]
  /** The list's clock, which stands still while the thread is stopped, and its time when a feed last asked. */
  readonly clockMs: number
  readonly askedMs: number
  /** All values that expired up to this time are listed, in milliseconds since 1970. */
  readonly expiredToMs: number
  /** About how much room the notes take, now and after the last compaction. */
  readonly bytes: number
  readonly compactedBytes: number
  /** Whether the bucket was dropped, and has not changed since. Earlier releases pass it on, but never set or clear it. */
  readonly isDropped?: boolean
  /** The lists that the host had on other numbers of threads, until this one is trimmed. Release 0.4.0 only passes them on. */
  readonly formers?: readonly ListRuns[] | undefined
}

/** Lists that have every change of some partitions, each above a number. */
export interface Coverage {
  readonly partitions: readonly number[]
  readonly lists: readonly (readonly [id: number, from: number])[]
}

/**
 * Records of the partitions have arrived without notes of this list, which so has their changes only above `number`. The notes
 * that `lists` had of them follow that number, unless this list had them before. So a consumer that has a place in any of those
 * misses nothing.
 */
export interface Intake extends Coverage {
  readonly number: number
  /**
   * Set if this list had some of those notes before, the first with the number `first`. A trim may take them while the intake stays.
   * A consumer has them all if it has a place in one of these `lists`. Releases up to 0.5.0 only pass this on.
   */
  readonly reused?: { readonly first: number; readonly lists: Coverage['lists'] }
}

/** The numbers that an earlier release gave out under a vnode id. */
export interface Span {
  readonly vnode: number
  readonly from: number
  readonly to: number
  /** What to add to one of these numbers to get the present one. */
  readonly shift: number
}

/** The partitions whose changes a list may lack for a consumer. */
export interface Lack {
  /** If set, it lacks all partitions but those that are named. */
  readonly isAll: boolean
  readonly partitions: readonly number[]
  /** The consumer has the changes of all partitions up to this number. See also `undonePlace`. */
  readonly has: number
  /** Rises if the list comes to lack later changes. */
  readonly upTo: number
  /** With `undonePlace`: see `lostFormersOf`. Left out if there are none, and by release 0.4.0. */
  readonly lostFormers?: readonly number[]
}

/** Where a consumer continues in a list. */
export interface ListPlace {
  readonly after: number
  readonly lack: Lack | undefined
}

type Lineage = Pick<ListHead, 'id' | 'from' | 'isTrimmed' | 'runs' | 'intakes' | 'spans' | 'formers'>

/** Older runs are joined, and an old copy of the directory may then go unnoticed for positions of that time. */
const runsMax = 64
/** A partition that has moved more often names only its oldest and its latest lists. */
const ancestorsMax = 6
/**
 * As `Lack.has`, and so in a mark: the consumer has notes that the list has lost. It is below every horizon, so it claims no change,
 * and earlier releases treat it like 0.
 */
export const undonePlace = 1

export function isLacking({ isAll, partitions }: Lack, partition: number): boolean {
  return isAll !== partitions.includes(partition)
}

/**
 * Finds a consumer's place. Without one, it reads all of a list that has gained partitions, since it may have a place in the lists
 * that they came from. In any other list it continues at the end. The other owners have to supply what this list lacks.
 * @param end the number of the last note that is stored
 */
export function placeIn(head: Lineage, marks: ReadonlyMarks, end: number): ListPlace {
  const [has, after] = ownMark(head, marks) ?? [0, undefined]
  const ahead = head.intakes.filter(({ number }) => number > has)
  if (has >= head.from && ahead.length === 0) return { after: after!, lack: undefined }
  // The lists that this one continues can stand in for a missing mark, but not for a lost one.
  const isUndone = has === undonePlace || hasLostMark(head, marks)
  // A mark excuses later copies of all notes before it. So these must be read, also those of a partition that came twice.
  const joinable = has >= head.from || !(head.isTrimmed || isUndone) ? ahead : []
  const joined = joinable.filter(({ lists }) => lists.some(([id, from]) => hasPlaceIn(marks, id, from)))
  const covered = new Set(joined.flatMap(({ partitions }) => partitions))
  const upTo = Math.max(head.from, ...ahead.map(({ number }) => number))
  if (has >= head.from) {
    const partitions = [...new Set(ahead.flatMap(each => each.partitions))].filter(each => !covered.has(each))
    return { after: after!, lack: partitions.length === 0 ? undefined : { isAll: false, partitions, has, upTo } }
  }
  const start = after ?? (joinable.length > 0 ? head.from : end)
  const lostFormers = isUndone ? lostFormersOf(head, marks) : []
  return {
    after: start,
    lack: {
      isAll: true,
      partitions: [...covered],
      has: isUndone ? undonePlace : 0,
      upTo: after === undefined ? Math.max(upTo, start) : upTo,
      ...(lostFormers.length > 0 && { lostFormers })
    }
  }
}

/** Whether the consumer has all that a list had up to a number. */
export function hasPlaceIn(marks: ReadonlyMarks, id: number, number: number): boolean {
  return (marks.placeIn(id)?.has ?? 0) >= number
}

/** What shows which numbers a list has given out. */
export type ListRuns = Pick<ListHead, 'id' | 'from' | 'runs' | 'formers'>

/** Whether the consumer has notes of this list that the directory has lost. */
export function hasLostMark(list: ListRuns, marks: ReadonlyMarks): boolean {
  const place = marks.placeIn(list.id)
  if (isLost(list, place?.after) || isLost(list, marks.leadIn(list.id)?.upTo)) return true
  return place === undefined && list.formers?.some(former => hasLostMark(former, marks)) === true
}

function isLost({ from, runs }: ListRuns, number: number | undefined): boolean {
  return number !== undefined && number > from && !isInRuns(runs, number)
}

/** The ids of the host's former lists that have lost the consumer's marks. Its lone changes still go by these ids. */
export function lostFormersOf({ formers = [] }: ListRuns, marks: ReadonlyMarks): number[] {
  return formers.filter(former => hasLostMark(former, marks)).map(({ id }) => id)
}

function isInRuns(runs: ListHead['runs'], number: number): boolean {
  return runs.some(([first, last]) => first <= number && number <= last)
}

/** Numbers that the list never gave out are from a run that the directory has lost. */
function ownMark(head: Lineage, marks: ReadonlyMarks): readonly [number, number] | undefined {
  const { id, from, runs, spans } = head
  const mark = marks.placeIn(id)
  if (mark !== undefined) {
    const { has, after } = mark
    // A mark with `undonePlace` was made after the loss of its lead had shown.
    if (has !== undonePlace && isLost(head, marks.leadIn(id)?.upTo)) return undefined
    return after >= from && isInRuns(runs, after) ? [has, after] : undefined
  }
  const numbers = spans.flatMap(span => {
    const has = marks.placeIn(span.vnode)?.has ?? -1
    return span.from <= has && has <= span.to ? has + span.shift : []
  })
  const latest = Math.max(-1, ...numbers)
  return latest >= from ? [latest, latest] : undefined
}

/** What a list can pass on about partitions that move away, together with its notes. */
export function coverageOf(head: Lineage, partitions: readonly number[]): Coverage[] {
  const groups = new Map<string, { partitions: number[]; lists: Coverage['lists'] }>()
  for (const partition of partitions) {
    const intakes = head.intakes.filter(each => each.partitions.includes(partition) && each.number >= head.from)
    const own = [head.id, Math.max(head.from, ...intakes.map(({ number }) => number))] as const
    const lists = limited([...intakes.flatMap(each => ancestorsOf(each, head)), own], ancestorsMax)
    const group = groups.get(lists.join()) ?? { partitions: [], lists }
    groups.set(lists.join(), group)
    group.partitions.push(partition)
  }
  return [...groups.values()]
}

/** The lists of an intake whose marks still give a place in a list that continues this one. */
function ancestorsOf({ lists, reused }: Intake, head: Lineage): Coverage['lists'] {
  if (reused === undefined || reused.first > head.from) return lists
  return raised(lists, id => (id === head.id ? head.from : numberIn(reused.lists.flat(), id)))
}

/** The lists that have a number, each with a horizon that is no lower. */
export function raised(lists: Coverage['lists'], numberOf: (id: number) => number | undefined): Coverage['lists'] {
  return lists.flatMap(([id, from]) => {
    const number = numberOf(id)
    return number === undefined ? [] : [[id, Math.max(from, number)] as const]
  })
}

/** The origins of a note that moves on from a list. */
export function withOrigin(origins: readonly number[], id: number, number: number): readonly number[] {
  return limited([...origins, id, number], 2 * ancestorsMax)
}

/** The number that a note had in a list; undefined if its origins do not name that list. */
export function numberIn(origins: readonly number[], id: number): number | undefined {
  for (let at = 0; at < origins.length; at += 2) if (origins[at] === id) return origins[at + 1]
  return undefined
}

/** The number of a note that has come back to a list; undefined if the list never had it, or the directory has lost it. */
export function returnedAs(origins: readonly number[], { id, from, runs }: ListRuns): number | undefined {
  const number = numberIn(origins, id)
  return number !== undefined && (number <= from || isInRuns(runs, number)) ? number : undefined
}

/** Adds an intake. It replaces earlier ones of its partitions, and what it said about the same source before. */
export function withIntake(intakes: readonly Intake[], added: Intake): Intake[] {
  const sourceOf = ({ lists }: Intake): number | undefined => lists.at(-1)?.[0]
  const isReplaced = (each: Intake): boolean =>
    each.number < added.number || sourceOf(each) === undefined || sourceOf(each) === sourceOf(added)
  const left = intakes.map(each =>
    isReplaced(each) ? { ...each, partitions: each.partitions.filter(partition => !added.partitions.includes(partition)) } : each
  )
  return [...left.filter(({ partitions }) => partitions.length > 0), added]
}

/** Begins a run at `first`, and forgets those behind the horizon. */
export function withRun({ runs, from }: Lineage, first: number): ListHead['runs'] {
  const kept = [...runs.filter(([, last]) => last >= from), [first, first] as const]
  return kept.length > runsMax ? [[kept[0]![0], kept[1]![1]], ...kept.slice(2)] : kept
}

/** Keeps both ends of a list. */
function limited<T>(items: readonly T[], lengthMax: number): readonly T[] {
  const first = 2 * Math.floor(lengthMax / 4)
  return items.length <= lengthMax ? items : [...items.slice(0, first), ...items.slice(first - lengthMax)]
}
