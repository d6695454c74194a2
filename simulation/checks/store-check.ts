import { hasBallot } from '../../model/consistent/ballot.ts'
import { hash53 } from '../../model/hash.ts'
import { bucketOf, isGroupKey, type Key, keyText, systemKeysEnd } from '../../model/key.ts'
import { hasVersion, relation, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { isEntry } from '../../model/mergeable/entry.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { plainVersion } from '../../model/versions/value-coding.ts'
import { epochOf, uidOf } from '../../model/versions/version-vector.ts'
import type { ReadCheck } from './read-check.ts'
import { setBuckets } from '../clients/set-crew.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'

/** Maximum number of checked records that are remembered. They are known by object identity, since replicas share their bytes. */
const seenMax = 4096
/** Clients' values differ in their first bytes. Hashing the largest ones completely would take most of a run's time. */
const hashedBytesMax = 1_024
/** Character code of `|`, which separates the number of a value from the rest. */
const bar = 124

/**
 * Checks every record that any replica stores. A dot names a single value for ever, on all hosts, and each value has a single
 * dot. A replica's record is only replaced by one that has seen all of it.
 */
export class StoreCheck {
  readonly #check: ReadCheck
  /** Hash of the value for each dot. */
  readonly #values = new Map<string, number>()
  /** Key of each dot. A thread has one counter for all its keys. */
  readonly #keys = new Map<string, Key>()
  /** Dot for each value, by name. Clients' values are unique. */
  readonly #dots = new Map<string, string>()
  /** Dots that a replica has replaced by a record that had seen them. */
  readonly #superseded = new Set<string>()
  /** Keys that a replica has purged completely. */
  readonly #purged = new Set<Key>()
  #seen = new WeakSet<Uint8Array>()
  #seenCount = 0
  /** Number of users' records written so far. Erasures, such as of purged tombstones, do not count. */
  writes = 0
  /** Set once an operator may put back earlier states, and write old values again. Only dots are checked from then on. */
  allowsRewrites = false

  constructor(check: ReadCheck) {
    this.#check = check
  }

  wrote({ machine, key, before, record }: StoreWrite): void {
    if (key <= systemKeysEnd || isGroupKey(key)) return
    if (record === undefined) {
      this.#purged.add(key)
      return
    }
    this.writes++
    const isKnown = this.#seen.has(record)
    if (isKnown && before === undefined) return
    if (before === record) return
    const after = decodeSiblings(record)
    // If the last write wins, a write that meets a later stamp is made again, and replaces its first version.
    const bucket = bucketOf(key)
    const mayBeRestamped = machine.saved?.table[bucket]?.properties.resolver === 'last-write-wins' || setBuckets.includes(bucket)
    if (!isKnown) this.#remember(key, record, after, mayBeRestamped || this.allowsRewrites)
    if (before !== undefined && !this.allowsRewrites) this.#replaced(machine.name, key, decodeSiblings(before), after)
  }

  #remember(key: Key, record: Uint8Array, siblings: Siblings, mayBeRestamped: boolean): void {
    if (++this.#seenCount > seenMax) {
      this.#seen = new WeakSet()
      this.#seenCount = 0
    }
    this.#seen.add(record)
    for (const version of siblings.versions) this.#version(key, version, mayBeRestamped)
  }

  #version(key: Key, version: Sibling, mayBeRestamped: boolean): void {
    const dot = dotOf(key, version)
    const value = version.tombstone ? -1 : hash53(plainVersion(version).value.subarray(0, hashedBytesMax))
    const known = this.#values.get(dot)
    if (known === undefined) {
      this.#values.set(dot, value)
      const text = vnodeText(version.vnode, version.counter)
      const first = this.#keys.get(text)
      if (first === undefined) this.#keys.set(text, key)
      else this.#check.report('I6', key, `the dot ${text} was made twice, for ${keyText(first)} and for ${keyText(key)}`)
      // A value of a consistent bucket may be written again in a higher round.
      if (version.tombstone || isEntry(version) || hasBallot(version) || mayBeRestamped) return
      const id = nameOfValue(version)
      const other = this.#dots.get(id)
      if (other === undefined) this.#dots.set(id, dot)
      else if (other !== dot) {
        this.#check.report('I8', key, `the value ${id} of ${keyText(key)} has two dots: ${dotText(other)} and ${text}`)
      }
    } else if (known !== value) {
      this.#check.report('I6', key, `the dot ${dotText(dot)} of ${keyText(key)} names two values`)
    }
  }

  #replaced(host: string, key: Key, before: Siblings, after: Siblings): void {
    const how = relation(before, after)
    if (how === 'equal') return
    if (how === 'before') return this.#supersede(key, before, after)
    if (isStripped(before, after) || this.#isPurged(key, before, after)) return
    const text = `${host} replaced ${siblingsText(before)} of ${keyText(key)} by ${siblingsText(after)}, which had not seen it all`
    this.#check.report('I5', key, text)
  }

  #supersede(key: Key, before: Siblings, after: Siblings): void {
    for (const version of before.versions) if (!hasVersion(after, version)) this.#superseded.add(dotOf(key, version))
  }

  /**
   * An old disk takes over a partition again. In one write, records that the source's floor covers but the source does not hold
   * are dropped, and replaced by what the source holds.
   */
  #isPurged(key: Key, before: Siblings, after: Siblings): boolean {
    if (!this.#purged.has(key)) return false
    return before.versions.every(
      version => version.tombstone || hasVersion(after, version) || this.#superseded.has(dotOf(key, version))
    )
  }
}

function dotOf(key: Key, { vnode, counter }: Sibling): string {
  return `${vnode}:${counter}:${key}`
}

function dotText(dot: string): string {
  const [vnode, counter] = dot.split(':')
  return vnodeText(Number(vnode), Number(counter))
}

function vnodeText(vnode: number, counter: number): string {
  return `${uidOf(vnode)}.${epochOf(vnode)}:${counter}`
}

/** The number at the beginning of a client's value. */
function nameOfValue(version: Sibling): string {
  const { value } = plainVersion(version)
  const end = value.indexOf(bar)
  return Buffer.from(end < 0 ? value : value.subarray(0, end)).latin1Slice()
}

/** Dots and values on one line: `{1001.3:17=42, 1002.1:5=deleted | seen 1001.3:17 1002.1:5}`. */
export function siblingsText({ versions, context }: Siblings): string {
  const values = versions.map(version => {
    const value = version.tombstone ? 'deleted' : nameOfValue(version)
    return `${vnodeText(version.vnode, version.counter)}=${value}`
  })
  return `{${values.join(', ')} | seen ${contextText(context)}}`
}

export function contextText({ vector, cloud }: Siblings['context']): string {
  const entries: string[] = []
  for (let at = 0; at < vector.length; at += 2) entries.push(vnodeText(vector[at]!, vector[at + 1]!))
  for (let at = 0; at < cloud.length; at += 2) entries.push(`(${vnodeText(cloud[at]!, cloud[at + 1]!)})`)
  return entries.join(' ')
}

/**
 * Purging by a floor removes versions from a record, and its context then only covers the rest: see `stripped` in model/floor.
 */
function isStripped(before: Siblings, after: Siblings): boolean {
  const { context, versions } = after
  if (context.vector.length > 0 || context.cloud.length !== versions.length * 2 || versions.length >= before.versions.length)
    return false
  return versions.every(({ vnode, counter }) => before.versions.some(known => known.vnode === vnode && known.counter === counter))
}
