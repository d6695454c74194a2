import { hashOfText, mix32 } from '../hash.ts'
import { changeWords, hostStates, type HostState, type Member, type Membership, type Standing, standings } from './membership.ts'

/**
 * A short form of a row: the fields that change while a host runs, and a hash of the rest. A host that knows the rest can restore
 * the row.
 */
export interface Brief {
  readonly uid: number
  readonly incarnation: number
  readonly state: HostState
  readonly standing: Standing
  readonly heartbeat: number
  /** Hash of the remaining fields, see `aboutOf`. */
  readonly about: number
  readonly seen: string
  readonly arrived: string
  /** For a suspicion, the uid of the member that reported it; otherwise 0. */
  readonly accuser: number
}

export interface ListedMember {
  readonly member: Member
  readonly about: number
  /** Hash of the whole row. */
  readonly digest: number
}

/** Number of standings that earlier releases know. Digests of rows with these standings must not change. */
const standingsBefore = 3

/** Rows by uid, with a digest of all of them. Two views can be compared by a single number. */
export class MemberList {
  readonly #rows = new Map<number, ListedMember>()
  #digest = 0
  #sorted: Membership | undefined = undefined

  get size(): number {
    return this.#rows.size
  }

  /** 32-bit digest. Equal lists have equal digests, whatever the order of their changes. */
  get digest(): number {
    return this.#digest
  }

  get(uid: number): Member | undefined {
    return this.#rows.get(uid)?.member
  }

  row(uid: number): ListedMember | undefined {
    return this.#rows.get(uid)
  }

  rows(): IterableIterator<ListedMember> {
    return this.#rows.values()
  }

  /** Ascending by uid. The same array is returned until a row changes. */
  get members(): Membership {
    this.#sorted ??= [...this.#rows.values()].map(row => row.member).sort((a, b) => a.uid - b.uid)
    return this.#sorted
  }

  /** Adds or replaces the row of a uid. @param about its `aboutOf`, if already known */
  set(member: Member, about: number = aboutOf(member)): void {
    const before = this.#rows.get(member.uid)
    const digest = digestOf(member, about)
    this.#digest = (this.#digest ^ (before?.digest ?? 0) ^ digest) >>> 0
    this.#rows.set(member.uid, { member, about, digest })
    this.#sorted = undefined
  }
}

export function briefOf({ member, about }: ListedMember, accuser = 0): Brief {
  const { uid, incarnation, state, standing, heartbeat, seen, arrived } = member
  return { uid, incarnation, state, standing, heartbeat, about, seen, arrived, accuser }
}

/** Restores the row from its short form. @param known a row of that uid with the same `about` */
export function memberOf(brief: Brief, known: Member): Member {
  const { incarnation, state, standing, heartbeat, seen, arrived } = brief
  return { ...known, incarnation, state, standing, heartbeat, seen, arrived }
}

/**
 * A hash of the fields that rarely change while a host runs: name, location, weight, seat, addresses, version, and pending
 * changes of the ring.
 */
export function aboutOf(member: Member): number {
  const { name, dc, zone, weight, threads, http, nats, route, version, pid, seat } = member
  return hashOfText(
    JSON.stringify([name, dc, zone, weight, threads, http, nats, route, version, pid, seat ?? null, ...changeWords(member)])
  )
}

function digestOf(member: Member, about: number): number {
  let hash = mix32(member.uid, about)
  hash = mix32(hash, member.incarnation)
  hash = mix32(hash, member.heartbeat)
  hash = mix32(hash, hostStates.indexOf(member.state) * standingsBefore + standings.indexOf(member.standing))
  return mix32(mix32(hash, epochWord(member.seen)), epochWord(member.arrived))
}

/** An epoch as a number; −1 if there is none. */
function epochWord(epoch: string): number {
  return epoch === '' ? -1 : Number.parseInt(epoch, 16)
}
