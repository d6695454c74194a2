import { isDeepStrictEqual } from 'node:util'
import type { Member } from '../../model/membership/membership.ts'
import {
  arrivalOf,
  changesOf,
  copiedOf,
  decodeArrived,
  membershipEpoch,
  promiseOf,
  refusalOf
} from '../../model/moves/ring-change.ts'
import { type OwnState, ownStateAtStart } from '../../model/moves/step/draft.ts'
import { type Phases, type RingEvent, ringStep } from '../../model/moves/step/ring-step.ts'
import { assertTransition } from '../../model/moves/step/transitions.ts'
import { membersIn } from '../../model/ring/datacenter.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import { memoryMembership } from '../../simulation/cluster/memory-host.ts'

/** Fields of rows, by uid. */
export type Rows = Readonly<Record<number, Partial<Member>>>

/** What one host knows before a step. Reports and promises are about the first change that the rows announce. */
export interface Given {
  /** Uid of the host that takes the step. */
  readonly at: number
  /** What differs from hosts 1 to 4 being up. Other uids add hosts. */
  readonly rows: Rows
  /** The hosts whose rows report this. If `at` has promised, it has saved its promise too. */
  readonly promised?: readonly number[]
  readonly copied?: readonly number[]
  readonly refused?: readonly number[]
  /** The hosts that still use an earlier epoch. */
  readonly behind?: readonly number[]
  /** Unless this is set, the host has fetched all that it gains. */
  readonly lacksData?: true
  /** Whether the host has told its threads to stop serving reads, and whether they have. */
  readonly reads?: 'closing' | 'closed'
  readonly own?: Partial<OwnState>
  readonly n?: number
  /** Only `n` by default. */
  readonly replicaCounts?: readonly number[]
  /** The w of a bucket that sets one. */
  readonly w?: number
  /** `advance` by default. */
  readonly event?: RingEvent
}

/** All that a step leads to. What a case leaves out must not happen. */
export interface Outcome extends Phases {
  /** The fields that have changed, by uid, with `arrived` as the name of its case. */
  readonly rows?: Readonly<Record<number, { readonly [Field in keyof Member]?: Member[Field] | undefined }>>
  /** The host has a saved promise. */
  readonly isBound?: true
  readonly closesReads?: true
}

export function rowOf(uid: number, fields: Partial<Member> = {}): Member {
  return {
    ...memoryMembership({ name: `h${uid}`, uid, dc: 'dc1', threads: 1, version: versionWithRange('0') }, 8).self,
    ...fields
  }
}

export function outcomeOf(given: Given): Outcome {
  const { at, promised = [], copied = [], refused = [], behind = [], reads, n = 3 } = given
  const announced = Object.entries({ 1: {}, 2: {}, 3: {}, 4: {}, ...given.rows }).map(([uid, fields]) =>
    rowOf(Number(uid), fields)
  )
  const [change] = changesOf(announced)
  const epoch = membershipEpoch(membersIn(announced, 'dc1'))
  const arrival = arrivalOf(epoch, change?.subject.uid ?? 0)
  const reportOf = (uid: number): string => {
    if (promised.includes(uid)) return arrival
    if (copied.includes(uid)) return copiedOf(arrival)
    return refused.includes(uid) ? refusalOf(change!.by) : ''
  }
  const rows = announced.map(row => ({ ...row, arrived: reportOf(row.uid), seen: behind.includes(row.uid) ? '00000001' : epoch }))
  const own = {
    ...ownStateAtStart(promised.includes(at) ? promiseOf(change!, announced, true) : undefined),
    mustRestart: false,
    copied: given.lacksData ? '' : arrival,
    closing: reads === undefined ? '' : arrival,
    ...given.own
  }
  const surroundings = {
    dc: 'dc1',
    founds: false,
    hasVotes: true,
    nowMs: 0,
    replicaCounts: given.replicaCounts ?? [n],
    seating: { partitions: 8, replicas: n, placement: 'spread' as const },
    writeQuorums: new Map<number, string>(given.w === undefined ? [] : [[given.w, 'bucket']]),
    defaultWriteQuorum: 0,
    isHealingPostponed: false
  }
  const step = ringStep({ ...surroundings, uid: at, rows, own, isClosed: reads === 'closed' }, given.event ?? { kind: 'advance' })
  const named = (row: Member): Member => ({ ...row, arrived: decodeArrived(row, change && { arrival, deadLeader: change.by }) })
  const changed = rows.flatMap(before => {
    const after = step.written.findLast(({ uid }) => uid === before.uid)
    if (after === undefined) return []
    if (after.uid === at) assertTransition(before, after)
    return [[after.uid, changedFields(named(before), named(after))] as const]
  })
  return {
    ...(step.follower && { follower: step.follower }),
    ...(step.leader && { leader: step.leader }),
    ...(changed.length > 0 && { rows: Object.fromEntries(changed) }),
    ...(step.own.promised && { isBound: true }),
    ...(step.own.closing !== '' && { closesReads: true })
  }
}

function changedFields(before: Member, after: Member): Partial<Member> {
  const fields = Object.keys({ ...before, ...after }) as (keyof Member)[]
  return Object.fromEntries(
    fields.filter(field => !isDeepStrictEqual(before[field], after[field])).map(field => [field, after[field]])
  )
}
