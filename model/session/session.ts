import { type CausalContext, covers, withoutEntry } from '../causal-context.ts'
import { hash32 } from '../hash.ts'
import type { Key } from '../key.ts'
import { seenStampId } from '../versions/seen-stamp.ts'
import type { Siblings } from '../versions/siblings.ts'
import type { Dot } from '../versions/version-vector.ts'

const markSeed = 0x5e55_1011
const markBits = 64

/** Identifies a key in a session: 38 bits of two hashes. */
export function markOf(key: Key): number {
  const bytes = Buffer.from(key, 'latin1')
  return hash32(bytes, 0) * markBits + (hash32(bytes, markSeed) % markBits)
}

/** Host number for an unknown owner. Known hosts have numbers from 0 to 31. */
export const anyOwner = 32
/** Host number for a quorum of the owners. Tokens do not list such keys. */
export const quorum = 33

/** The number by which sessions refer to a host. If two hosts share a number, both are asked. */
export function hostNumber(uid: number): number {
  return uid % anyOwner
}

/** Where a version is known to be stored. */
export interface Keeper {
  /** Number of an owner that has it, or `anyOwner`. */
  readonly host: number
  /** Whether the version may so far be only on a fallback, and not on any owner. */
  readonly isAway: boolean
  /** The datacenter of that owner. Undefined if it is unknown; it may be left out if there is only one. */
  readonly datacenter?: number | undefined
}

/** The versions of one key that a session has seen and that are not known to be on a quorum of its owners. */
export interface SeenKey extends Keeper {
  readonly dots: readonly Dot[]
  /** Whether the dots are all that the session has seen of the key, so that a reply covering them covers the session. */
  readonly hasAllDots: boolean
}

/** A summary of where the versions are for keys that the session no longer lists. */
export interface Forgotten {
  /** Some versions are on a quorum of the owners. */
  isOnQuorum: boolean
  /** The rest are on these hosts: one bit for each host number. */
  hosts: number
  /** Some versions are on an unknown owner. */
  isAnywhere: boolean
  /** Some versions may not be on any owner. */
  isAway: boolean
  /** The datacenter in which the versions were seen, or `severalDatacenters`; 0 if nothing was forgotten. */
  datacenter: number
}

export const severalDatacenters = 0xffff

function onQuorum(datacenter: number): Keeper {
  return { host: quorum, isAway: false, datacenter }
}

/**
 * What one client has written and read, to the extent that a later read could miss it. For a `strong` reply, the session only
 * notes that there was one, because every later strong read covers it. For other replies, it lists the dots by key. If there are
 * too many keys, it forgets the oldest and remembers only which hosts have them. Later reads must ask those hosts.
 * @see Terry et al., Session Guarantees for Weakly Consistent Replicated Data (PDIS 1994)
 */
export class Session {
  /** Least recently used first. */
  readonly keys = new Map<number, SeenKey>()
  readonly forgotten: Forgotten = { isOnQuorum: false, hosts: 0, isAnywhere: false, isAway: false, datacenter: 0 }
  readonly #listsQuorumKeys: boolean

  /**
   * @param listsQuorumKeys whether to also list keys that are on a quorum, for a session with enough room. Until such a session
   * forgets a key, it accepts replies from fallbacks, provided that they cover what it has seen
   */
  constructor(listsQuorumKeys = false) {
    this.#listsQuorumKeys = listsQuorumKeys
  }

  /** Whether the session lists every key that it has seen. */
  get isComplete(): boolean {
    return this.forgotten.datacenter === 0
  }

  /**
   * Notes a read that covered the session.
   * @param keeper undefined if a quorum of the owners has exactly these versions
   * @param datacenter from 1 to 65,534
   */
  read(mark: number, { versions }: Siblings, keeper: Keeper | undefined, datacenter: number): void {
    this.keys.delete(mark)
    if (versions.length === 0) return
    if (keeper === undefined && !this.#listsQuorumKeys) return this.#noteOnQuorum(datacenter)
    const dots = versions.map(({ vnode, counter }) => ({ vnode, counter }))
    this.keys.set(mark, { dots, hasAllDots: true, ...(keeper ?? onQuorum(datacenter)) })
  }

  /**
   * Notes a write.
   * @param given the context that the write was sent with
   * @param context the context in the reply
   * @param keeper undefined if a quorum of the owners has the write
   */
  wrote(
    mark: number,
    given: CausalContext | undefined,
    context: CausalContext,
    keeper: Keeper | undefined,
    datacenter: number
  ): void {
    const before = this.keys.get(mark)
    const uncovered = before?.dots.filter(({ vnode, counter }) => !covers(context, vnode, counter)) ?? []
    this.keys.delete(mark)
    if (keeper === undefined && !this.#listsQuorumKeys) {
      this.#noteOnQuorum(datacenter)
      if (before !== undefined && uncovered.length > 0) this.keys.set(mark, { ...before, dots: uncovered, hasAllDots: false })
      return
    }
    const own = dotsOf(context).filter(({ vnode, counter }) => given === undefined || !covers(given, vnode, counter))
    const { hasAllDots } = before ?? { hasAllDots: this.isComplete }
    const place = keeper ?? onQuorum(datacenter)
    const replacesAll = before === undefined || uncovered.length === 0
    this.keys.set(mark, { ...(replacesAll ? place : combinedKeeper(before, place)), dots: [...uncovered, ...own], hasAllDots })
  }

  /** Forgets the least recently used key. If possible, it keeps keys that may not have reached any owner yet. */
  forgetOne(datacenter: number): void {
    let chosen: readonly [number, SeenKey] | undefined
    for (const entry of this.keys) {
      chosen ??= entry
      if (entry[1].isAway) continue
      chosen = entry
      break
    }
    if (chosen !== undefined) this.#forget(...chosen, datacenter)
  }

  /** Forgets all keys that are on a quorum. */
  forgetHeld(datacenter: number): void {
    for (const [mark, seen] of this.keys) if (seen.host === quorum) this.#forget(mark, seen, datacenter)
  }

  /** Adds what another session has seen. */
  join(other: Session): void {
    const { forgotten } = this
    const { isOnQuorum, hosts, isAnywhere, isAway, datacenter } = other.forgotten
    for (const [mark, seen] of other.keys) {
      const own = this.keys.get(mark)
      if (own === undefined) {
        this.keys.set(mark, { ...seen, hasAllDots: seen.hasAllDots && this.isComplete })
        continue
      }
      const dots = [...new Map([...own.dots, ...seen.dots].map(dot => [`${dot.vnode}:${dot.counter}`, dot])).values()]
      this.keys.set(mark, { ...combinedKeeper(own, seen), dots, hasAllDots: own.hasAllDots && seen.hasAllDots })
    }
    // The other session may have forgotten versions of any key that this one lists.
    if (datacenter !== 0)
      for (const [mark, seen] of this.keys) if (!other.keys.has(mark)) this.keys.set(mark, { ...seen, hasAllDots: false })
    forgotten.isOnQuorum ||= isOnQuorum
    forgotten.hosts = (forgotten.hosts | hosts) >>> 0
    forgotten.isAnywhere ||= isAnywhere
    forgotten.isAway ||= isAway
    if (datacenter !== 0) this.#noteDatacenter(datacenter)
  }

  #forget(mark: number, { host, isAway }: SeenKey, datacenter: number): void {
    const { forgotten } = this
    this.keys.delete(mark)
    if (host === quorum) return this.#noteOnQuorum(datacenter)
    if (host === anyOwner) forgotten.isAnywhere = true
    else forgotten.hosts = (forgotten.hosts | (1 << host)) >>> 0
    forgotten.isAway ||= isAway
    this.#noteDatacenter(datacenter)
  }

  #noteOnQuorum(datacenter: number): void {
    this.forgotten.isOnQuorum = true
    this.#noteDatacenter(datacenter)
  }

  #noteDatacenter(datacenter: number): void {
    const { forgotten } = this
    forgotten.datacenter = forgotten.datacenter === 0 || forgotten.datacenter === datacenter ? datacenter : severalDatacenters
  }
}

/** A single keeper that covers two versions of a key. */
function combinedKeeper(one: Keeper, other: Keeper): Keeper {
  return {
    host: one.host === other.host ? one.host : anyOwner,
    isAway: one.isAway || other.isAway,
    datacenter: one.datacenter === other.datacenter ? one.datacenter : undefined
  }
}

/** The latest dot of each vnode, plus all single dots. */
function dotsOf(context: CausalContext): readonly Dot[] {
  const { vector, cloud } = withoutEntry(context, seenStampId)
  const dots: Dot[] = []
  for (const list of [vector, cloud])
    for (let at = 0; at < list.length; at += 2) dots.push({ vnode: list[at]!, counter: list[at + 1]! })
  return dots
}
