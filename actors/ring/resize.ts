import { hash32 } from '../../model/hash.ts'
import { hexWord } from '../../model/hex-word.ts'
import { quorumOf } from '../../model/quorum.ts'
import { epochOfAll } from './floor-owners.ts'
import { participantsOf } from './participants.ts'
import { type HostView, type RingView } from './ring-view.ts'

/** A number of replicas, and its quorums; 0 means a majority. */
export interface Replication {
  readonly n: number
  readonly r: number
  readonly w: number
}

/**
 * A change of a bucket's n. It has no leader: each host reports its own progress, and the reports travel with the bucket's
 * properties.
 *
 *     announced   requests need a quorum for the former n and for the new one
 *     known       each host reports that none of its requests uses the former n alone
 *     filled      each host then runs the exchanges that it leads, and reports that
 *     complete    the first host that sees all these reports removes the change; surplus copies are then evicted
 *
 * @see docs/decisions/0037-changing-n.md
 */
export interface Resize {
  /** What hosts may still use, or what the latest write of a key may have used. */
  readonly former: readonly Replication[]
  /** Ascending by uid. */
  readonly marks: readonly HostProgress[]
}

/**
 * A host knows the change. Only that host writes its progress, each time with a higher count. `filledFor` names the ring in which
 * it has completed its exchanges, see `ringNameOf`; '' if it has not.
 */
export type HostProgress = readonly [uid: number, count: number, filledFor: string]

/** One for each n, highest first, with the highest quorums given for it. */
export function united(replications: readonly Replication[]): readonly Replication[] {
  const byN = new Map<number, Replication>()
  for (const { n, r, w } of replications) {
    const other = byN.get(n) ?? { r, w }
    const higher = (a: number, b: number): number => ((a || quorumOf(n)) >= (b || quorumOf(n)) ? a : b)
    byN.set(n, { n, r: higher(other.r, r), w: higher(other.w, w) })
  }
  return [...byN.values()].sort((a, b) => b.n - a.n)
}

/**
 * Merges what two hosts know of the same change; undefined means that it is complete. Progress thus never competes with what a
 * user sets at the same time.
 * @returns `a` itself if `b` adds nothing
 */
export function joinResizes(a: Resize | undefined, b: Resize | undefined): Resize | undefined {
  if (a === undefined || b === undefined) return undefined
  const byHost = new Map(a.marks.map(progress => [progress[0], progress]))
  const news = b.marks.filter(([uid, count, filledFor]) => {
    const [, knownCount = 0, knownFor = ''] = byHost.get(uid) ?? []
    return count > knownCount || (count === knownCount && filledFor > knownFor)
  })
  for (const progress of news) byHost.set(progress[0], progress)
  return news.length === 0 ? a : { former: a.former, marks: [...byHost.values()].sort(([one], [other]) => one - other) }
}

export function hostProgressOf({ marks }: Resize, uid: number): HostProgress | undefined {
  return marks.find(([own]) => own === uid)
}

/** Identifies the members of all datacenters. If they change, keys get other owners, which have to be compared again. */
export function ringNameOf(view: RingView): string {
  return hexWord(hash32(Buffer.from(epochOfAll(view)), 0))
}

/** How far a change has come: the hosts that each step is waiting for. */
export interface ResizeProgress {
  readonly hosts: readonly HostView[]
  readonly unaware: readonly HostView[]
  readonly unfilled: readonly HostView[]
}

export function progressOf({ marks }: Resize, view: RingView): ResizeProgress {
  const hosts = participantsOf(view)
  const filled = new Map(marks.map(([uid, , filledFor]) => [uid, filledFor]))
  const ring = ringNameOf(view)
  return {
    hosts,
    unaware: hosts.filter(({ uid }) => !filled.has(uid)),
    unfilled: hosts.filter(({ uid }) => filled.get(uid) !== ring)
  }
}
