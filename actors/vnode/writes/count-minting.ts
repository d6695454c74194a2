import { assert } from '../../../model/assertion.ts'
import type { CausalContext } from '../../../model/causal-context.ts'
import { afterCount, type Count, type StoredNumber } from '../../../model/count.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { countedTypeAfter, isCounted } from '../../../model/versions/counted-versions.ts'
import { contextForClient, merge, type Siblings } from '../../../model/versions/siblings.ts'
import { digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { CountResult, VnodeReply, Write } from '../vnode-protocol.ts'
import { timeIsUp, withVersion } from './minting.ts'

type Minted = Extract<VnodeReply, { kind: 'minted' }>

/**
 * Applies the counts of a write in order, each as a version that replaces all others. So each has a context and an ETag of its own,
 * although only the last record is stored.
 * @returns a fault if none of them can be applied
 */
export function mintCounts(message: Write, local: Siblings, context: VnodeContext): Minted | Fault {
  const { counting, modifiedMs } = message
  assert(counting !== undefined && message.replacesAll === true, 'a count replaces all that the replica holds')
  const { dots } = context.resources
  let record = merge(local, counting.known)
  const shown = shownVersions(record, context.wallMs())
  if (shown.length > 1) return concurrentValuesFault(shown.length)
  const contentType = countedTypeAfter(shown[0], record.versions, modifiedMs)
  let before: StoredNumber | undefined = shown[0]
  let last: { siblings: Uint8Array; context: CausalContext } | undefined
  const nowMs = context.now()
  const apply = (count: Count): CountResult => {
    const after = afterCount(before, count)
    if (isFault(after)) return after
    const { value, expiresMs } = after
    const sibling = { vnode: dots.vnode, counter: dots.next(), value, contentType, modifiedMs, expiresMs, tombstone: false }
    const written = withVersion(message, record, sibling, dots.hasNoGaps, context)
    if (isFault(written)) return written
    before = after
    record = written
    last = { siblings: encodeSiblings(written), context: contextForClient(written) }
    return { value, expiresMs, context: last.context, digest: digestOf(last.siblings) }
  }
  const counted = counting.counts.map(count => (nowMs < count.deadlineMs ? apply(count) : timeIsUp))
  if (last === undefined) return (counted.find(result => result !== timeIsUp) ?? timeIsUp) as Fault
  return { kind: 'minted', siblings: last.siblings, context: last.context, counted }
}

/**
 * Whether the write is a set or a touch of a counted number. Only the first owner has the latest count. At another owner, a touch
 * would renew a count that has been replaced. A set would be written a second time, and undo the counts that had followed it.
 */
export function racesCounts({ replacesAll, renews }: Write, local: Siblings): boolean {
  return renews === undefined ? replacesAll === true && local.versions.some(isCounted) : renews.versions.some(isCounted)
}

function concurrentValuesFault(size: number): Fault {
  const detail = `the key has ${size} concurrent values, so it has no single number to increment: set it, or delete it`
  return fault('too_many_siblings', detail, { limit: 1, size, outcome: 'refused' })
}
