import type { NotePast } from '../vnode/changes/change-list.ts'
import { type Coverage, type Intake, numberIn, raised } from '../vnode/changes/list-head.ts'

/** A note that is this many times as old as the retention stays behind, even if the marks of some lists lose their place by that. */
const retentionsMax = 2

/**
 * The notes that an adoption leaves out: those that its list has had, and those whose retention is over. A mark in a former list
 * gives a place only if it has passed all such notes that the list lacks.
 */
export class OmittedNotes {
  readonly #retentionMs: number
  /** By partition: the lists that had all outdated notes, each with the number of its last. */
  readonly #lasts = new Map<number, Coverage['lists']>()
  readonly #reused = new Map<number, NonNullable<Intake['reused']>>()

  constructor(retentionMs: number) {
    this.#retentionMs = retentionMs
  }

  /** @returns true if the note is too old to be adopted; `narrowed` then allows for it */
  leavesOut({ origins, ageMs }: NotePast, partition: number, coverage: readonly Coverage[]): boolean {
    if (ageMs <= this.#retentionMs) return false
    const lists = this.#lasts.get(partition) ?? listsOf(partition, coverage)
    // Without an intake, nothing would tell a consumer that it lacks the note.
    if (lists === undefined) return false
    const left = raised(lists, id => numberIn(origins, id))
    if (left.length < lists.length && ageMs <= retentionsMax * this.#retentionMs) return false
    this.#lasts.set(partition, left)
    return true
  }

  /** Leaves out a note that the list has had with this number. */
  reuse(number: number, { origins }: NotePast, partition: number, coverage: readonly Coverage[]): void {
    const { first = number, lists = listsOf(partition, coverage) ?? [] } = this.#reused.get(partition) ?? {}
    this.#reused.set(partition, { first: Math.min(first, number), lists: raised(lists, id => numberIn(origins, id)) })
  }

  /** What is left of the source's coverage. */
  narrowed(coverage: readonly Coverage[]): Omit<Intake, 'number'>[] {
    return coverage.map(({ partitions, lists: all }) => {
      const lists = partitions.reduce((left, each) => common(left, this.#lasts.get(each) ?? left), all)
      const reused = partitions.flatMap(each => this.#reused.get(each) ?? [])
      if (reused.length === 0) return { partitions, lists }
      const first = Math.min(...reused.map(each => each.first))
      return { partitions, lists, reused: { first, lists: reused.reduce((left, each) => common(left, each.lists), lists) } }
    })
  }
}

function listsOf(partition: number, coverage: readonly Coverage[]): Coverage['lists'] | undefined {
  return coverage.find(({ partitions }) => partitions.includes(partition))?.lists
}

function common(lists: Coverage['lists'], others: Coverage['lists']): Coverage['lists'] {
  return raised(lists, id => numberIn(others.flat(), id))
}
