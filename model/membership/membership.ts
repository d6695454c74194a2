import type { DiskSize } from '../load/high-water.ts'
import { type Plan, planText } from '../moves/staged-plan.ts'

export const hostStates = Object.freeze(['joining', 'up', 'leaving', 'suspect', 'down', 'left', 'removed'] as const)
/** Ascending by precedence: of two records with the same incarnation, the later state wins. */
export type HostState = (typeof hostStates)[number]

/**
 * A host's relation to the ring, whether or not it is currently suspected. A `drained` host has given up its place and still
 * hands over the data that it keeps for others. Until it is done, its state is `leaving`.
 */
export const standings = Object.freeze(['joining', 'up', 'leaving', 'drained'] as const)
export type Standing = (typeof standings)[number]

/**
 * What an operator has ordered for a dead host. `replace`: a plan replaces it. `remove`: it is removed if enough hosts remain.
 * `force`: it is removed in any case. `heal`: no operator has given a command, and healing or a named successor takes it out.
 */
export const deathOrders = Object.freeze(['replace', 'remove', 'force', 'heal'] as const)

/** An operator's word that a member is gone for good. It is void once that member has a higher incarnation. */
export interface Death {
  readonly uid: number
  readonly incarnation: number
  readonly order: (typeof deathOrders)[number]
}

/** An operator's order not to heal for `ms`. It replaces those with a lower id. */
export interface Postponement {
  readonly id: number
  readonly ms: number
}

export interface DiskUse {
  readonly dataBytes: number
  /** What still fits below the high-water mark. */
  readonly roomBytes: number
  /** Only set if all members check changes for room. */
  readonly size?: DiskSize | undefined
  /** Only set together with `size`. */
  readonly hold?: RoomHold | undefined
}

/** Why a newcomer waits although it wants to join. */
export interface RoomHold {
  /** The host whose disk has too little room: the newcomer, or an owner that would gain partitions. */
  readonly uid: number
  /** Id of the plan that lets it join; 0 if it joins by itself. */
  readonly plan: number
}

export const successionStages = Object.freeze(['waiting', 'replacing', 'refused'] as const)

/** What a newcomer with the setting `replaces` says about its progress. */
export interface SuccessionNotice {
  /** Name of the host that it is to replace. */
  readonly of: string
  readonly stage: (typeof successionStages)[number]
  /** For operators: a sentence without its subject, such as `is replacing host-2`. */
  readonly text: string
}

/** What a host contributes to the decision to heal. Its disk also decides whether other changes fit. */
export interface HealingTerms {
  /** Its setting `healAfterMs`. */
  readonly afterMs: number
  readonly postponement?: Postponement | undefined
  /** Releases up to 0.6.0 measure it only while a member is down. */
  readonly disk?: DiskUse | undefined
  /** Set if it has the setting `healToTwo`, and all members know that setting. */
  readonly toTwo?: true | undefined
  /** Its setting `writeQuorum`, if that rules two hosts out and all members know `healToTwo`. */
  readonly writeQuorum?: number | undefined
  /** Only set if all members know the setting `replaces`. */
  readonly succession?: SuccessionNotice | undefined
}

/** One of several hosts that join together, with the seat for which their ring is prepared. */
export interface Joiner {
  readonly uid: number
  readonly seat?: number
}

/** What gossip spreads about one host. Plain values only. */
export interface Member {
  readonly name: string
  /** The host's identity, 32 bits. A host that lost its data gets a new one, so that its old self never returns. */
  readonly uid: number
  /** Raised by the host itself at each start, and to refute a suspicion. */
  readonly incarnation: number
  readonly state: HostState
  /**
   * The last standing that the host itself announced; a suspicion must not move ownership. See `withState` and `withStanding`.
   */
  readonly standing: Standing
  readonly dc: string
  readonly zone: string
  readonly weight: number
  /**
   * The host's rows among those of its datacenter and zone: the first that were free when it joined, see `seated`. It never
   * changes afterwards. Hosts without a seat get less even shares.
   */
  readonly seat?: number | undefined
  /**
   * The host's turn among those that change the ring. It is taken when a join, leave or removal is requested and kept until that
   * is completed or cancelled. Later requests have later tickets. See `ticketOf`.
   */
  readonly ticket?: number | undefined
  /** Uid of a permanently failed member whose removal this host carries out. */
  readonly removing?: number | undefined
  /**
   * The members that were declared dead at this host, in the order of their removal. Never empty; no uid is listed twice. For the
   * row of a removed host, see `finalDeathsOf`.
   */
  readonly dead?: readonly Death[] | undefined
  /**
   * Uid of the member that this host replaces while it joins. Once the host is up, the value stays until the replaced member is
   * gone.
   */
  readonly replaces?: number | undefined
  /**
   * The hosts that join together, including this one, ascending by uid. While they join, only their leader lists them. Afterwards
   * each keeps the list for life, as proof that all of them have joined.
   */
  readonly joinsWith?: readonly Joiner[] | undefined
  /** The weight that takes effect once the ring has moved. */
  readonly nextWeight?: number | undefined
  /** The host has started but waits to be told to join. Until then it owns nothing. */
  readonly isWaiting?: boolean | undefined
  /** The name by which placement knows the host, if it took over another host's place. Undefined: its own name. */
  readonly place?: string | undefined
  /** Newcomers wait until a plan with their join is committed. One host with this setting decides for the cluster. */
  readonly asksFirst?: boolean | undefined
  /** The plan that started the host's current change. The change is reverted if that plan no longer exists. */
  readonly planned?: number | undefined
  /** Staged or running changes of the ring that this host keeps for the cluster. */
  readonly plan?: Plan | undefined
  readonly healing?: HealingTerms | undefined
  /** The host was taken out by healing, not by an operator. Once it is gone, it may join again with an empty store. */
  readonly isHealed?: boolean | undefined
  /** Value of the heartbeat counter when the host last changed this row. The counter rises with each gossip round. */
  readonly heartbeat: number
  /** Number of data threads: partition p lives on thread `data-(p mod threads)`. */
  readonly threads: number
  /** URLs and addresses at which the host is reachable. */
  readonly http: string
  readonly nats: string
  readonly route: string
  readonly version: string
  readonly pid: number
  /** The epoch that the host's data threads use, or that it knows while a promise binds it. Read it with `decodeSeen`. */
  readonly seen: string
  /** The host's latest report on a change of the ring: copied, promised or refused. Read it with `decodeArrived`. */
  readonly arrived: string
}

/** Ascending by uid, without duplicates. */
export type Membership = readonly Member[]

/** Whether a state is final: the host no longer has a place on the ring, and is not contacted. */
export function isGone(state: HostState): boolean {
  return state === 'left' || state === 'removed'
}

/**
 * `member` in another state. The standing changes only if the new state is also a standing. A drained host stays drained while it
 * is leaving.
 */
export function withState(member: Member, state: HostState): Member {
  const isStanding = state === 'joining' || state === 'up' || state === 'leaving'
  const standing = isStanding && stateOf(member.standing) !== state ? state : member.standing
  return member.state === state && member.standing === standing ? member : { ...member, state, standing }
}

/** `member` with a new standing, as if it were not suspected. */
export function withStanding(member: Member, standing: Standing): Member {
  return { ...member, state: stateOf(standing), standing }
}

/** The state of a live host with this standing. */
export function stateOf(standing: Standing): HostState {
  return standing === 'drained' ? 'leaving' : standing
}

/**
 * Which of two records with the same uid takes precedence. `removed` is final, and so is `left`; then the higher incarnation
 * wins, then the later state, then the higher heartbeat. Ties are broken by the remaining fields, so that all hosts settle on the
 * same record.
 * @returns below 0 if `b` takes precedence; 0 if the records are equal
 * @see Das, Gupta, Motivala: SWIM (DSN 2002), section 4.2; van Renesse, Minsky, Hayden: A Gossip-Style Failure Detection Service
 * (1998)
 */
export function compareMembers(a: Member, b: Member): number {
  return (
    finality(a) - finality(b) ||
    a.incarnation - b.incarnation ||
    hostStates.indexOf(a.state) - hostStates.indexOf(b.state) ||
    a.heartbeat - b.heartbeat ||
    compareText(textOf(a), textOf(b))
  )
}

function finality({ state }: Member): number {
  return state === 'removed' ? 2 : state === 'left' ? 1 : 0
}

/**
 * The members that hold data, or will: those that have neither left nor been removed. If two share a name, the higher incarnation
 * wins, then the higher uid. Ascending by name.
 * @param when `present`: hosts that are up or leaving, suspected or not; `future`: the ring once joining hosts have their data
 * and leaving ones are gone
 */
export function ringMembers(members: readonly Member[], when: 'present' | 'future' = 'present'): readonly Member[] {
  const excluded: Standing = when === 'present' ? 'joining' : 'leaving'
  const byName = new Map<string, Member>()
  const displaced = displacedOf(members)
  for (const each of members) {
    if (isGone(each.state) || each.standing === excluded || each.standing === 'drained') continue
    if (each.isWaiting === true || displaced.has(each.uid)) continue
    const member = when === 'future' && each.nextWeight !== undefined ? { ...each, weight: each.nextWeight } : each
    const other = byName.get(member.name)
    if (other === undefined || (member.incarnation - other.incarnation || member.uid - other.uid) > 0)
      byName.set(member.name, member)
  }
  return [...byName.values()].sort((a, b) => compareText(a.name, b.name))
}

/**
 * Uids of members whose place has been taken over. The new host's record removes them from the ring, even if they do not know it
 * yet. That remains true after the new host is gone as well.
 */
export function displacedOf(members: readonly Member[]): ReadonlySet<number> {
  const displaced = new Set<number>()
  for (const { replaces, standing } of members) if (replaces !== undefined && standing !== 'joining') displaced.add(replaces)
  return displaced
}

/** The name by which placement knows a member. */
export function placeOf({ place, name }: Pick<Member, 'place' | 'name'>): string {
  return place ?? name
}

/**
 * The host that is joining to take over the member's name and place: same name, and a higher incarnation. Until it has its data,
 * the old host keeps its place on the present ring although it is permanently down. No replica can be read there meanwhile.
 */
export function successorOf(member: Member, members: readonly Member[]): Member | undefined {
  return member.standing === 'joining' ? undefined : laterSelfOf(member, members)
}

/** The identity under which a member joins again, after it has lost its disk. */
export function laterSelfOf({ name, uid, incarnation }: Member, members: readonly Member[]): Member | undefined {
  return members.find(
    other =>
      other.name === name &&
      other.uid !== uid &&
      other.standing === 'joining' &&
      !isGone(other.state) &&
      other.incarnation > incarnation
  )
}

function textOf(member: Member): string {
  const { name, dc, zone, weight, threads, http, nats, route, version, pid, standing, seen, arrived, seat } = member
  const text = [name, dc, zone, weight, threads, http, nats, route, version, pid, standing, seen, arrived, seat]
  return JSON.stringify([...text, ...changeWords(member)])
}

/**
 * The fields of a row that describe a change of the ring. Empty if there is none, so that digests match those of earlier
 * releases.
 */
export function changeWords(member: Partial<Member>): readonly unknown[] {
  const { ticket, removing } = member
  if (saysMore(member)) {
    const { replaces, nextWeight, isWaiting, place, asksFirst, planned, plan } = member
    const words = [replaces ?? 0, nextWeight ?? 0, isWaiting === true, place ?? '', asksFirst === true, planned ?? 0]
    const dead = member.dead?.map(({ uid, incarnation, order }) => [uid, incarnation, order]) ?? []
    const group = member.joinsWith?.map(({ uid, seat }) => [uid, seat ?? null]) ?? []
    return [
      ticket ?? 0,
      removing ?? 0,
      ...words,
      plan === undefined ? null : planText(plan),
      ...dead,
      ...group,
      ...healingWords(member)
    ]
  }
  return ticket === undefined && removing === undefined ? [] : [ticket ?? 0, removing ?? 0]
}

function healingWords({ healing, isHealed = false }: Partial<Member>): readonly unknown[] {
  if (healing === undefined && !isHealed) return []
  const { afterMs, postponement, disk, toTwo, writeQuorum, succession } = healing ?? {}
  const words = [isHealed, afterMs, postponement?.id, postponement?.ms, disk?.dataBytes, disk?.roomBytes, ...sizeFigures(disk)]
  const twoWords = toTwo === undefined && writeQuorum === undefined ? [] : [toTwo !== undefined, writeQuorum ?? 0]
  return [...words, ...twoWords, ...(succession === undefined ? [] : [succession.of, succession.stage, succession.text])]
}

/** The figures of a disk that earlier releases do not know. */
export function sizeFigures(disk: DiskUse | undefined): readonly number[] {
  const { size, hold } = disk ?? {}
  if (size === undefined) return []
  return [size.bytes, size.freeBytes, size.keptBytes, ...(hold === undefined ? [] : [hold.uid, hold.plan])]
}

/** Whether a row has any of the fields that were added with plans, or later. */
export function saysMore(member: Partial<Member>): boolean {
  const { replaces, nextWeight, isWaiting, place, asksFirst, planned, plan } = member
  return (
    replaces !== undefined ||
    nextWeight !== undefined ||
    isWaiting === true ||
    place !== undefined ||
    asksFirst === true ||
    planned !== undefined ||
    plan !== undefined ||
    member.joinsWith !== undefined ||
    member.dead !== undefined ||
    member.healing !== undefined ||
    member.isHealed === true
  )
}

/** Compares by UTF-16 code units, so that the order is the same on every host, whatever its locale. */
function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/** Whether other hosts suspect the member, or consider it down. */
export function isDoubted(state: HostState | undefined): boolean {
  return state === 'suspect' || state === 'down'
}
