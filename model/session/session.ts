import { type CausalContext, covers } from '../causal-context.ts'
import { hash32 } from '../hash.ts'
import type { Key } from '../key.ts'
import type { Siblings } from '../siblings.ts'
import { type Dot, isSameDot } from '../version-vector.ts'

const markSeed = 0x5e55_1011
const markBits = 64

/** Identifies a key in a session: 38 bits of two hashes. */
export function markOf(key: Key): number {
  const bytes = Buffer.from(key, 'latin1')
  return hash32(bytes, 0) * markBits + (hash32(bytes, markSeed) % markBits)
}

/** Stands for an owner that is not known. The others have numbers from 0 to 31. */
export const anyOwner = 32
/** Stands for a quorum of the owners. Tokens do not list such keys. */
const quorum = 33

/** A host as sessions name it. Two hosts may share a number: then both are asked. */
export function hostNumber(uid: number): number {
  return uid % anyOwner
}

/** Where a version is for certain. */
export interface Keeper {
  /** Number of an owner that has it, or `anyOwner`. */
  readonly host: number
  /** Perhaps no owner has it yet, only a host that stands in for them. */
  readonly isAway: boolean
}

/** What a session has seen of one key, and what is not known to be on a quorum of its owners. */
export interface SeenKey extends Keeper {
  readonly dots: readonly Dot[]
  /** There is nothing else: a reply that covers the dots covers the session. */
  readonly isWhole: boolean
}

/** What the session has seen of keys that it does not list any more. */
export interface Forgotten {
  /** Some of it is on a quorum of the owners. */
  isOnQuorum: boolean
  /** The rest is on these hosts: one bit for each number. */
  hosts: number
  /** Some is on an owner that is not known. */
  isAnywhere: boolean
  /** Some may be on no owner. */
  isAway: boolean
  /** Datacenter in which it was seen; 0: nothing was forgotten; `severalDatacenters` */
  datacenter: number
}

export const severalDatacenters = 0xffff

const onQuorum: Keeper = Object.freeze({ host: quorum, isAway: false })

/**
 * What one client has written and read, as far as a later read could miss it. Replies that are `strong` are only noted as such: every
 * other strong read covers them. Of all others the session lists the dots, by key. If there are too many, the oldest are forgotten: it
 * then only knows which hosts have them, and later reads have to ask these.
 * @see Terry et al., Session Guarantees for Weakly Consistent Replicated Data (PDIS 1994)
 */
export class Session {
  /** Those not used for longest come first. */
  readonly keys = new Map<number, SeenKey>()
  readonly forgotten: Forgotten = { isOnQuorum: false, hosts: 0, isAnywhere: false, isAway: false, datacenter: 0 }
  readonly #listsHeld: boolean

  /**
   * @param listsHeld whether to list keys that are on a quorum, too, for a session with enough room. While it has forgotten nothing, it
   * accepts replies of hosts that stand in, as long as they cover what it has seen
   */
  constructor(listsHeld = false) {
    this.#listsHeld = listsHeld
  }

  /** Whether the listed keys are everything. */
  get isComplete(): boolean {
    return this.forgotten.datacenter === 0
  }

  /**
   * Notes a read that covered the session.
   * @param keeper undefined if a quorum of the owners has exactly this
   * @param datacenter from 1 to 65,534
   */
  read(mark: number, { versions }: Siblings, keeper: Keeper | undefined, datacenter: number): void {
    this.keys.delete(mark)
    if (versions.length === 0) return
    if (keeper === undefined && !this.#listsHeld) return this.#heldByQuorum(datacenter)
    const dots = versions.map(({ vnode, counter }) => ({ vnode, counter }))
    this.keys.set(mark, { ...(keeper ?? onQuorum), dots, isWhole: true })
  }

  /**
   * Notes a write.
   * @param given context that it was sent with
   * @param context of the reply
   * @param keeper undefined if a quorum of the owners has it
   */
  wrote(
    mark: number,
    given: CausalContext | undefined,
    context: CausalContext,
    keeper: Keeper | undefined,
    datacenter: number
  ): void {
    const before = this.keys.get(mark)
    const left = before?.dots.filter(({ vnode, counter }) => !covers(context, vnode, counter)) ?? []
    this.keys.delete(mark)
    if (keeper === undefined && !this.#listsHeld) {
      this.#heldByQuorum(datacenter)
      if (before !== undefined && left.length > 0) this.keys.set(mark, { ...before, dots: left, isWhole: false })
      return
    }
    const own = dotsOf(context).filter(({ vnode, counter }) => given === undefined || !covers(given, vnode, counter))
    const { isWhole } = before ?? { isWhole: this.isComplete }
    const place = keeper ?? onQuorum
    const isAlone = before === undefined || left.length === 0
    this.keys.set(mark, { ...(isAlone ? place : bothOf(before, place)), dots: [...left, ...own], isWhole })
  }

  /** Forgets the key that was not used for longest. Those that no owner may have yet are kept, if possible. */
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
        this.keys.set(mark, { ...seen, isWhole: seen.isWhole && this.isComplete })
        continue
      }
      const dots = [...own.dots, ...seen.dots.filter(dot => !own.dots.some(each => isSameDot(each, dot)))]
      this.keys.set(mark, { ...bothOf(own, seen), dots, isWhole: own.isWhole && seen.isWhole })
    }
    // What the other has forgotten may be about any key of this one.
    if (datacenter !== 0)
      for (const [mark, seen] of this.keys) if (!other.keys.has(mark)) this.keys.set(mark, { ...seen, isWhole: false })
    forgotten.isOnQuorum ||= isOnQuorum
    forgotten.hosts = (forgotten.hosts | hosts) >>> 0
    forgotten.isAnywhere ||= isAnywhere
    forgotten.isAway ||= isAway
    if (datacenter !== 0) this.#noteDatacenter(datacenter)
  }

  #forget(mark: number, { host, isAway }: SeenKey, datacenter: number): void {
    const { forgotten } = this
    this.keys.delete(mark)
    if (host === quorum) return this.#heldByQuorum(datacenter)
    if (host === anyOwner) forgotten.isAnywhere = true
    else forgotten.hosts = (forgotten.hosts | (1 << host)) >>> 0
    forgotten.isAway ||= isAway
    this.#noteDatacenter(datacenter)
  }

  #heldByQuorum(datacenter: number): void {
    this.forgotten.isOnQuorum = true
    this.#noteDatacenter(datacenter)
  }

  #noteDatacenter(datacenter: number): void {
    const { forgotten } = this
    forgotten.datacenter = forgotten.datacenter === 0 || forgotten.datacenter === datacenter ? datacenter : severalDatacenters
  }
}

/** Where two versions of a key are, together. */
function bothOf(one: Keeper, other: Keeper): Keeper {
  return { host: one.host === other.host ? one.host : anyOwner, isAway: one.isAway || other.isAway }
}

/** The latest dot of each vnode, and all single ones. */
function dotsOf({ vector, cloud }: CausalContext): readonly Dot[] {
  const dots: Dot[] = []
  for (const list of [vector, cloud])
    for (let at = 0; at < list.length; at += 2) dots.push({ vnode: list[at]!, counter: list[at + 1]! })
  return dots
}
