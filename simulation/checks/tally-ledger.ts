import type { Key } from '../../model/key.ts'
import { loggedMax } from '../../model/mergeable/mutation-log.ts'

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
  /** Whether the last operation has an unknown outcome. */
  isOpen: boolean
  /** Whether an attempt to delete the key had an unknown outcome. A delete has no id, so a frozen host may carry it out later. */
  hasLateDelete?: boolean
  /** Operations whose first attempt may lie hidden on some host, with their position among the key's operations. */
  readonly doubtful: { readonly position: number; readonly by: number }[]
}

interface Tally {
  /** Attempts so far, which is at least the number of ids that the key was given. */
  attempts: number
  readonly members: Map<string, Member>
}

/** What clients know of mergeable values, kept outside the store. */
export class TallyLedger {
  readonly #tallies = new Map<Key, Tally>()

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

  /** @param doubtful position of the first attempt, if an attempt had an unknown outcome */
  acknowledged(key: Key, effect: Effect, doubtful: number | undefined): void {
    const member = this.#memberOf(key, effect.member)
    if ('by' in effect) member.sum = (member.sum ?? 0) + effect.by
    else member.value = JSON.stringify(effect.becomes)
    member.changes++
    if (doubtful !== undefined && effect.member === '' && 'becomes' in effect && effect.becomes === undefined)
      member.hasLateDelete = true
    if (doubtful !== undefined) member.doubtful.push({ position: doubtful, by: 'by' in effect ? effect.by : 0 })
  }

  /** The client has stopped without knowing the outcome. */
  abandoned(key: Key, effect: Effect, position: number): void {
    const member = this.#memberOf(key, effect.member)
    member.isOpen = true
    if (!('by' in effect)) return
    member.sum ??= 0
    member.open += effect.by
    member.doubtful.push({ position, by: effect.by })
  }

  /**
   * @param value what a read of the key returned; undefined if it has no value
   * @param areQuorumsSound false if a replica has lost data, so that an operation may have missed an earlier one
   * @param only the member to check; default: all
   * @returns what is wrong with the value
   */
  faultsOf(key: Key, value: unknown, areQuorumsSound: boolean, only?: string): readonly string[] {
    return [...this.#tallyOf(key).members].flatMap(([name, member]) => {
      const { sum, open, value: expected, changes, isOpen, doubtful } = member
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
      if (held === undefined && member.hasLateDelete === true) return []
      if (isOpen || forgotten.length > 0 || (!areQuorumsSound && changes > 1) || JSON.stringify(held) === expected) return []
      return [
        `${what} is ${JSON.stringify(held) ?? 'absent'}, but its last acknowledged operation made it ${expected ?? 'absent'}`
      ]
    })
  }

  #tallyOf(key: Key): Tally {
    let tally = this.#tallies.get(key)
    if (tally === undefined) this.#tallies.set(key, (tally = { attempts: 0, members: new Map() }))
    return tally
  }

  #memberOf(key: Key, name: string): Member {
    const { members } = this.#tallyOf(key)
    let member = members.get(name)
    if (member === undefined)
      members.set(name, (member = { sum: undefined, open: 0, value: undefined, changes: 0, isOpen: false, doubtful: [] }))
    return member
  }
}

function memberIn(value: unknown, name: string): unknown {
  if (name === '' || value === undefined) return value
  return Array.isArray(value) ? value.includes(name) || undefined : (value as Record<string, unknown>)[name]
}
