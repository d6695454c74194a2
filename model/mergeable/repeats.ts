import { groupedBy } from '../grouping.ts'
import { withoutId } from './applied-ids.ts'
import { canonicalText } from './canonical-text.ts'
import { isValue, type Part, type Total, totalEntry, totalOf } from './entry.ts'
import { fieldHashOf, type LoggedMutation, loggedMax, type MutationLog, repeatedMutations } from './mutation-log.ts'

/**
 * The traces of mutations that several vnodes have applied, because none of them knew of the others. That happens if a retry
 * overtakes the first attempt, or if the host of the first attempt is cut off before it tells any other.
 */
export interface Repeats {
  /** Parts whose copy at another vnode was replaced. They count as replaced, too. */
  readonly outdated: ReadonlySet<Part>
  readonly shares: readonly RepeatedShare[]
}

/** An increment that is in one total, and was also added to another. */
export interface RepeatedShare {
  readonly total: Part
  readonly mutation: LoggedMutation
  readonly by: number
  /** Every application of the mutation, this one included. */
  readonly all: readonly LoggedMutation[]
  /** Those that are still in a total. One is enough. Empty if a total was replaced, because the increment went with it. */
  readonly counted: readonly LoggedMutation[]
}

const noRepeats: Repeats = Object.freeze({ outdated: new Set<Part>(), shares: [] })

export function repeatsIn(parts: readonly Part[], log: MutationLog): Repeats {
  const repeated = log.length < 2 ? [] : repeatedMutations(log)
  if (repeated.length === 0) return noRepeats
  const allTotals = parts.filter(({ entry }) => entry.kind === 'total')
  const totalsByField = groupedBy(allTotals, ({ entry }) => fieldHashOf(entry.field))
  const outdated = new Set<Part>()
  const shares: RepeatedShare[] = []
  for (const all of repeated) {
    const minted = all.map(mutation =>
      parts.filter(part => isMadeBy(part, mutation) && (isValue(part.entry) || part.entry.kind === 'empty'))
    )
    const names = minted.map(own => new Set(own.map(nameOf)))
    for (const part of minted.flat())
      if (part.entry.kind !== 'total' && !names.every(own => own.has(nameOf(part)))) outdated.add(part)
    const increments = all.find(mutation => mutation.increments.length > 0)?.increments ?? []
    for (let at = 0; at < increments.length; at += 2) {
      const totals = totalsByField.get(increments[at]!) ?? []
      const holders = all.map(mutation => totals.find(total => hasSeen(total, mutation)))
      const held = all.flatMap((mutation, index) => {
        const total = holders[index]
        return total === undefined || totalOf(total.entry).undone.includes(mutation.first) ? [] : [{ total, mutation }]
      })
      const counted = holders.includes(undefined) ? [] : held.map(({ mutation }) => mutation)
      if (counted.length === 1) continue
      for (const { total, mutation } of held) {
        const holdsNothingElse = isMadeBy(total, mutation) && totalOf(total.entry).sum === increments[at + 1]
        if (counted.length === 0 && holdsNothingElse) outdated.add(total)
        else shares.push({ total, mutation, by: increments[at + 1]!, all, counted })
      }
    }
  }
  return { outdated, shares }
}

/** The parts as they would be if each mutation had been applied once. */
export function withoutRepeats(parts: readonly Part[], log: MutationLog): readonly Part[] {
  const { outdated, shares } = repeatsIn(parts, log)
  if (outdated.size + shares.length === 0) return parts
  const sharesByTotal = groupedBy(shares, ({ total }) => total)
  return parts.flatMap(part => {
    if (outdated.has(part)) return []
    const spare = sharesByTotal.get(part)?.filter(({ mutation, counted }) => mutation !== counted[0]) ?? []
    if (spare.length === 0) return [part]
    return [{ version: part.version, entry: totalEntry(part.entry.field, spare.reduce(withoutShare, totalOf(part.entry))) }]
  })
}

export function withoutShare({ sum, ids, since, undone }: Total, { mutation, by }: RepeatedShare): Total {
  return { sum: sum - by, ids: withoutId(ids, mutation), since, undone: [...undone.slice(1 - loggedMax), mutation.first] }
}

function isMadeBy({ version }: Part, { vnode, first, last }: LoggedMutation): boolean {
  return version.vnode === vnode && version.counter >= first && version.counter <= last
}

/** Whether the mutation was added to this total, or to one that it continues. */
function hasSeen({ version, entry }: Part, { vnode, first }: LoggedMutation): boolean {
  const { since } = totalOf(entry)
  return version.vnode === vnode && since > 0 && since <= first && first <= version.counter
}

function nameOf({ entry }: Part): string {
  return canonicalText([entry.kind, entry.field, entry.content])
}
