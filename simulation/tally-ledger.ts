import type { Key } from '../model/key.ts'
import { numbersBefore } from '../model/mergeable/applied-ids.ts'

interface Tally {
  /** Increments that were acknowledged. */
  acknowledged: number
  /** Increments with an unknown outcome. */
  open: number
  /** The last increment of each client. `repeated` lists the increments that were acknowledged only after a retry. */
  readonly last: Map<string, number>
  readonly repeated: { readonly client: string; readonly number: number }[]
  /** The last acknowledged state of each element. Elements with an unknown outcome are left out. */
  readonly elements: Map<string, 'added' | 'removed'>
}

/** What clients know of counters and sets, kept outside the store. */
export class TallyLedger {
  readonly #tallies = new Map<Key, Tally>()

  get keys(): readonly Key[] {
    return [...this.#tallies.keys()]
  }

  of(key: Key): Tally {
    let tally = this.#tallies.get(key)
    if (tally === undefined)
      this.#tallies.set(key, (tally = { acknowledged: 0, open: 0, last: new Map(), repeated: [], elements: new Map() }))
    return tally
  }

  /**
   * @param values what the last read of the key returned
   * @param areQuorumsSound false if a replica has lost data, so that a removal may have missed an element
   * @returns what is wrong with the values
   */
  faultsOf(key: Key, values: readonly string[], areQuorumsSound: boolean): readonly string[] {
    const { acknowledged, open, last, repeated, elements } = this.of(key)
    if (values.length > 1) return [`it has ${values.length} values, but operations merge`]
    const value = JSON.parse(values[0] ?? 'null') as unknown
    if (Array.isArray(value) || (typeof value !== 'number' && elements.size > 0)) {
      const present = new Set((value ?? []) as unknown[])
      const wrong = [...elements].filter(([element, state]) => present.has(element) !== (state === 'added'))
      return wrong
        .filter(([, state]) => state === 'added' || areQuorumsSound)
        .map(([element, state]) => `it ${state === 'added' ? 'lacks' : 'has'} ${element}, though it was acknowledged as ${state}`)
    }
    const sum = (value ?? 0) as number
    // The first attempt may have reached a host that crashed and came back only after the attempt's number had been forgotten.
    const forgotten = repeated.filter(({ client, number }) => (last.get(client) ?? 0) - number > numbersBefore).length
    if (sum >= acknowledged && sum <= acknowledged + open + forgotten) return []
    return [`it is ${sum} after ${acknowledged} acknowledged increments and ${open} with an unknown outcome`]
  }
}
