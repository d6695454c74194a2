import { type Message, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { isFault } from '../../model/fault.ts'
import { dataThreadOf, ownersOf } from '../ring/ring-view.ts'
import type { FeedPorts } from './feed-ports.ts'
import { startOf } from './feed-session.ts'
import type { GroupStatus } from './group-protocol.ts'
import type { GroupRecord } from './group-records.ts'
import type { ChangesCounted } from './list-protocol.ts'

export type Lag = Pick<GroupStatus, 'behind' | 'behindMs' | 'startsOver'>
type AskListers = (request: Message, done: (replies: ReadonlyMap<ThreadAddress, ChangesCounted>) => void) => void

/** Measures what has changed since a group's stored position. */
export function measureLag(record: GroupRecord, ports: FeedPorts, askAll: AskListers, done: (lag: Lag) => void): void {
  const start = startOf(record, record.position, ports)
  const savedAgoMs = Math.max(1, Math.round(ports.wallMs() - record.savedMs))
  if (isFault(start) || start.from === undefined) return done({ behind: 0, behindMs: savedAgoMs, startsOver: true })
  const { marks, snapshot } = start.from
  const request = { kind: 'count-changes', prefix: start.prefix, marks }
  askAll(request, replies => {
    const view = ports.view()
    const n = Math.min(...ports.replicaCountsOf(record.bucket))
    // Each owner lists a write, so the sum counts it once for each unbroken list of its partition.
    const lists = view.owners.map(
      (_, at) =>
        ownersOf(view, at, n).filter(host => replies.get(threadAddressOf(host.name, dataThreadOf(host, at)))?.isBroken === false)
          .length
    )
    const counted = [...replies.values()].filter(({ count }) => count > 0)
    const behind = Math.ceil((sumOf(counted.map(({ count }) => count)) * lists.length) / Math.max(lists.length, sumOf(lists)))
    const startsOver = snapshot !== undefined || lists.includes(0)
    const behindMs = Math.max(startsOver ? savedAgoMs : 0, ...counted.map(({ oldestMs }) => oldestMs ?? savedAgoMs))
    done({ behind, behindMs, startsOver })
  })
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0)
}
