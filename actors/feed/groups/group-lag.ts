import { type Message, type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { isFault } from '../../../model/fault.ts'
import { dataThreadOf, ownersOf, type RingView } from '../../ring/ring-view.ts'
import { isLacking } from '../../vnode/changes/list-head.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { startOf } from '../feed-session.ts'
import type { GroupStatus } from './group-protocol.ts'
import type { GroupRecord } from './group-records.ts'
import type { ChangesCounted } from '../list-protocol.ts'

export type Lag = Pick<GroupStatus, 'behind' | 'behindMs' | 'startsOver'>
type Replies = ReadonlyMap<ThreadAddress, ChangesCounted>
type AskListers = (request: Message, done: (replies: Replies) => void) => void

/** Measures what has changed since a group's stored position. */
export function measureLag(record: GroupRecord, ports: FeedPorts, askAll: AskListers, done: (lag: Lag) => void): void {
  const start = startOf(record, record.position, ports)
  const savedAgoMs = Math.max(1, Math.round(ports.wallMs() - record.savedMs))
  if (isFault(start) || start.from === undefined) return done({ behind: 0, behindMs: savedAgoMs, startsOver: true })
  const { marks, recent, snapshot } = start.from
  // These wait whether or not the position has passed them.
  const pending = (record.pending ?? []).flatMap(({ key, skipped }) => (skipped === undefined ? `${record.bucket}\0${key}` : []))
  const request = { kind: 'count-changes', prefix: start.prefix, marks, recent, except: pending }
  askAll(request, replies => {
    const { behind, hasGap } = changedKeysIn(replies, ports.view(), Math.min(...ports.replicaCountsOf(record.bucket)))
    const startsOver = hasGap || snapshot !== undefined
    const ages = [...replies.values()].flatMap(({ count, oldestMs = savedAgoMs }) => (count > 0 && behind > 0 ? oldestMs : []))
    done({ behind: behind + pending.length, behindMs: Math.max(startsOver ? savedAgoMs : 0, ...ages), startsOver })
  })
}

/** Each owner notes a changed key, so the highest count of each partition is taken. */
function changedKeysIn(replies: Replies, view: RingView, n: number): { behind: number; hasGap: boolean } {
  const threadsOf = view.owners.map((_, partition) =>
    ownersOf(view, partition, n).map(host => threadAddressOf(host.name, dataThreadOf(host, partition)))
  )
  const highest = threadsOf.map(() => 0)
  for (const [thread, { count, counts }] of replies) {
    // Earlier releases count a whole thread.
    const owned = threadsOf.flatMap((threads, partition) => (threads.includes(thread) ? partition : []))
    for (const [partition, each] of counts ?? owned.map(at => [at, count / owned.length] as const))
      highest[partition] = Math.max(highest[partition] ?? 0, each)
  }
  const hasGap = threadsOf.some((threads, partition) => {
    const answers = threads.flatMap(thread => replies.get(thread) ?? [])
    return (
      answers.length > 0 && answers.every(({ isBroken, lack }) => isBroken || (lack !== undefined && isLacking(lack, partition)))
    )
  })
  return { behind: Math.ceil(highest.reduce((sum, each) => sum + each, 0) - 1e-6), hasGap }
}
