import { assert } from '../../assertion.ts'
import { isGone, type Member } from '../../membership/membership.ts'
import { quorumOf } from '../../quorum.ts'
import { membersIn } from '../../ring/datacenter.ts'
import type { RingOptions } from '../../ring/ring.ts'
import { wireOfAll, wireOfJoinPromises, wireOfJointJoinsAndHealing, wireOfRecovery } from '../../wire-version.ts'
import { deadHeirsOf } from '../lost-hosts.ts'
import { movingAt, type Viewpoint } from '../readiness.ts'
import { arrivalOf, type Change, membershipEpoch, type Promised } from '../ring-change.ts'
import type { RingOfTwoFacts } from '../ring-of-two.ts'

/** What a host remembers of ring changes besides the rows. Only `promised` survives a restart. */
export interface OwnState {
  /** The change whose ring this host has promised to write to. It is saved before any other host hears of it. */
  readonly promised: Promised | undefined
  /** Whether the promised change is known to need the promise of every owner and companion, since none of them was lost. */
  readonly needsAll: boolean
  /** The latest change for which this host has fetched its data, see `arrivalOf`; '' if none. */
  readonly copied: string
  /** Set after a start, and after others took this host for dead: they may have dropped their promises to it. */
  readonly mustRestart: boolean
  /** The ticket under which this host's change has had its turn. */
  readonly ledTicket: number | undefined
  /** While this host leads a join: how many companions it has taken in, and until when it takes more. */
  readonly gathering: { readonly taken: number; readonly untilMs?: number }
  /** While this host gives up its place: the epoch under which its threads stop serving reads; otherwise ''. */
  readonly closing: string
}

export function ownStateAtStart(promised: Promised | undefined): OwnState {
  return { promised, needsAll: false, copied: '', mustRestart: true, ledTicket: undefined, gathering: { taken: 0 }, closing: '' }
}

/** All that a step goes by. */
export interface StepInput extends Viewpoint, Pick<RingOfTwoFacts, 'writeQuorums'> {
  readonly own: OwnState
  readonly nowMs: number
  /** Each n that a bucket has. */
  readonly replicaCounts: readonly number[]
  /** The w of the buckets that do not set their own; 0 for a majority. */
  readonly defaultWriteQuorum: number
  /** Not set until this host knows its cluster. */
  readonly seating?: RingOptions | undefined
  readonly isHealingPostponed: boolean
  /** Whether all data threads have stopped serving reads, as `own.closing` tells them to. */
  readonly isClosed: boolean
}

export type StepEffect =
  | { readonly kind: 'log'; readonly level: 'info' | 'warn'; readonly text: string; readonly fields: Record<string, unknown> }
  | { readonly kind: 'count'; readonly what: 'regrouping' | 'death' }

export interface StepOutput {
  /** The rows to store and to spread, in order. */
  readonly written: readonly Member[]
  readonly own: OwnState
  readonly effects: readonly StepEffect[]
}

/** What the releases of the members allow. */
export function supportOf(rows: readonly Member[]): Readonly<Record<'joinPromises' | 'groups' | 'deaths', boolean>> {
  const present = rows.filter(({ state }) => !isGone(state))
  const wire = wireOfAll(present)
  // Dead hosts cannot be upgraded, so they do not count here.
  const deaths = wireOfAll(present.filter(({ state }) => state !== 'down')) >= wireOfRecovery
  return { joinPromises: wire >= wireOfJoinPromises, groups: wire >= wireOfJointJoinsAndHealing, deaths }
}

/** The output of a step while it is worked out. Each rule sees what those before it have written. The input stays as it is. */
export class Draft implements StepOutput {
  readonly input: StepInput
  readonly written: Member[] = []
  readonly effects: StepEffect[] = []
  own: OwnState
  /** The rows of all datacenters. */
  rows: readonly Member[]
  self: Member
  #support: ReturnType<typeof supportOf> | undefined

  constructor(input: StepInput) {
    this.input = input
    this.own = input.own
    this.rows = input.rows
    const self = this.row(input.uid)
    assert(self !== undefined, 'a host has a row of its own')
    this.self = self
  }

  /** The rows of this host's datacenter, which form its ring. */
  get members(): readonly Member[] {
    return membersIn(this.rows, this.input.dc)
  }

  /** The number of owners that must remain. */
  get hostsNeeded(): number {
    return Math.max(...this.input.replicaCounts)
  }

  get support(): ReturnType<typeof supportOf> {
    return (this.#support ??= supportOf(this.input.rows))
  }

  /** The change in progress, as this host sees it. */
  get moving(): Change | undefined {
    return movingAt({ ...this.input, rows: this.rows }, this.own.promised)
  }

  /** What a host reports when it has its data for the change, in the current epoch. */
  arrivalFor({ subject }: Pick<Change, 'subject'>): string {
    return arrivalOf(membershipEpoch(this.members), subject.uid)
  }

  deadHeirsOf(change: Change): readonly Member[] {
    const { seating, replicaCounts, writeQuorums, defaultWriteQuorum } = this.input
    const used = [...writeQuorums.keys(), ...replicaCounts.map(n => Math.min(defaultWriteQuorum || quorumOf(n), n))]
    return seating === undefined ? [] : deadHeirsOf(change, this.members, seating, replicaCounts, used)
  }

  row(uid: number | undefined): Member | undefined {
    return uid === undefined ? undefined : this.rows.find(row => row.uid === uid)
  }

  write(row: Member): void {
    if (row.uid === this.self.uid) this.self = row
    this.rows = this.rows.map(each => (each.uid === row.uid ? row : each))
    this.written.push(row)
  }

  remember(changed: Partial<OwnState>): void {
    this.own = { ...this.own, ...changed }
  }

  log(level: 'info' | 'warn', text: string, fields: Record<string, unknown> = {}): void {
    this.effects.push({ kind: 'log', level, text, fields: { uid: this.self.uid, ...fields } })
  }
}
