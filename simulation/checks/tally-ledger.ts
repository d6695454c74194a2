import type { Key } from '../../model/key.ts'
import { loggedMax } from '../../model/mergeable/mutation-log.ts'
import type { Dot } from '../../model/versions/version-vector.ts'
import type { MayBeStale } from './old-copies.ts'

/** What an operation does to its key. `member` is an element of a set or a field of a map; '' is the whole value. */
export type Effect =
  /** All clients add to this member. */
  | { readonly member: string; readonly by: number }
  /** Only one client changes this member. `becomes` is true for an element, and undefined for a removal. */
  | { readonly member: string; readonly becomes: unknown }

interface Member {
  /** Acknowledged increments; undefined unless the member is a counter. */
  sum: number | undefined
  /** Increments with an unknown outcome. */
  open: number
  /** The last acknowledged value as JSON, and how many operations have led to it. */
  value: string | undefined
  changes: number
  /** Position of the first attempt of the last acknowledged operation. */
  position: number
  /** The value as JSON that a last operation with an unknown outcome would give. */
  openValue?: { readonly value: string | undefined }
  /** Whether an attempt to delete the key had an unknown outcome. A host may still carry it out: see docs/data-types.md. */
  hasOpenDelete?: boolean
  /** Operations whose first attempt may lie hidden on some host, with their position among the key's operations. */
  readonly doubtful: { readonly position: number; readonly by: number }[]
}

interface Tally {
  /** Attempts so far, which is at least the number of ids that the key was given. */
  attempts: number
  readonly members: Map<string, Member>
  /** The dots of the key's tombstones, and the number of attempts when the latest was made. */
  readonly tombstones: Set<string>
  deletedAt: number
}

/** What clients know of mergeable values, kept outside the store. */
export class TallyLedger {
  readonly #tallies = new Map<Key, Tally>()
  readonly #mayBeStale: MayBeStale

  constructor(mayBeStale: MayBeStale) {
    this.#mayBeStale = mayBeStale
  }

  get keys(): readonly Key[] {
    return [...this.#tallies.keys()]
  }

  /** @returns the position of this attempt among those on the key */
  attempted(key: Key): number {
    return ++this.#tallyOf(key).attempts
  }

  /** Whether the store still has to know an id that was first sent at this position. */
  isRemembered(key: Key, position: number): boolean {
    // Attempts that were in flight may have been logged later.
    return this.#tallyOf(key).attempts - position < loggedMax - 16
  }

  /** A replica has stored this tombstone. */
  deleted(key: Key, { vnode, counter }: Dot): void {
    const tally = this.#tallyOf(key)
    if (!tally.tombstones.has(`${vnode}:${counter}`)) tally.deletedAt = tally.attempts
    tally.tombstones.add(`${vnode}:${counter}`)
  }

  /** @param position that of the first attempt @param isDoubtful whether an attempt had an unknown outcome */
  acknowledged(key: Key, effect: Effect, position: number, isDoubtful: boolean): void {
    const member = this.#memberOf(key, effect.member)
    if ('by' in effect) member.sum = (member.sum ?? 0) + effect.by
    else member.value = JSON.stringify(effect.becomes)
    member.changes++
    member.position = position
    if (!isDoubtful) return
    if (effect.member === '' && 'becomes' in effect && effect.becomes === undefined) member.hasOpenDelete = true
    member.doubtful.push({ position, by: 'by' in effect ? effect.by : 0 })
  }

  /** The client has stopped without knowing the outcome. */
  abandoned(key: Key, effect: Effect, position: number): void {
    const member = this.#memberOf(key, effect.member)
    if (!('by' in effect)) {
      member.openValue = { value: JSON.stringify(effect.becomes) }
      return
    }
    member.sum ??= 0
    member.open += effect.by
    member.doubtful.push({ position, by: effect.by })
  }

  /**
   * @param value what a read of the key returned; undefined if it has no value
   * @param only the member to check; default: all
   * @returns what is wrong with the value
   */
  faultsOf(key: Key, value: unknown, only?: string): readonly string[] {
    const { members, deletedAt } = this.#tallyOf(key)
    return [...members].flatMap(([name, member]) => {
      const { sum, open, value: expected, changes, openValue, doubtful } = member
      if (only !== undefined && name !== only) return []
      const held = memberIn(value, name)
      const what = name === '' ? 'it' : `its member ${name}`
      // The host of a first attempt may have come back only after the id had been forgotten.
      const forgotten = doubtful.filter(({ position }) => !this.isRemembered(key, position))
      if (sum !== undefined) {
        const count = (held ?? 0) as number
        const most = forgotten.reduce((most, { by }) => most + by, sum + open)
        return count >= sum && count <= most ? [] : [`${what} is ${count}, but ${sum} was acknowledged and ${open} is open`]
      }
      const text: string | undefined = JSON.stringify(held)
      if (text === expected || (openValue !== undefined && text === openValue.value) || forgotten.length > 0) return []
      if (held === undefined && member.hasOpenDelete === true && deletedAt >= member.position) return []
      // An operation that has read a stale record may have missed an earlier one.
      if (changes > 1 && this.#mayBeStale(key)) return []
      return [`${what} is ${text ?? 'absent'}, but its last acknowledged operation made it ${expected ?? 'absent'}`]
    })
  }

  #tallyOf(key: Key): Tally {
    let tally = this.#tallies.get(key)
    if (tally === undefined)
      this.#tallies.set(key, (tally = { attempts: 0, members: new Map(), tombstones: new Set(), deletedAt: 0 }))
    return tally
  }

  #memberOf(key: Key, name: string): Member {
    const { members } = this.#tallyOf(key)
    let member = members.get(name)
    if (member === undefined)
      members.set(name, (member = { sum: undefined, open: 0, value: undefined, changes: 0, position: 0, doubtful: [] }))
    return member
  }
}

function memberIn(value: unknown, name: string): unknown {
  if (name === '' || value === undefined) return value
  return Array.isArray(value) ? value.includes(name) || undefined : (value as Record<string, unknown>)[name]
}
