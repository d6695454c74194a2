import type { Got, QuorumOptions, Strength, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { errorOf } from '../../api/client/errors.ts'
import type { KeyStore, PutOf } from '../../api/client/store-core.ts'
import { emptyContext } from '../../model/causal-context.ts'
import { fault, isFault } from '../../model/fault.ts'
import { standInIdOf } from '../../model/repair/hint.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { resolveQuorum, strength } from '../../model/quorum.ts'
import { contextAfterWrite, emptySiblings, merge, type Siblings, write } from '../../model/versions/siblings.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import { ringOfHosts } from './small-store.ts'

const names = ['a', 'b', 'c', 'd', 'e']
const nothing = new Uint8Array(0)
const n = 3

/**
 * Five hosts that replicate only as far as a quorum requires, so that a read of other owners misses a write. If no owner can be
 * reached, the first other host stands in.
 */
export class LooseStore implements KeyStore {
  view: RingView
  /** Hosts that cannot be reached at present. */
  away: readonly string[] = []
  /** Requests of the doors, as they were sent. */
  readonly reads: QuorumOptions[] = []
  readonly #records = new Map<string, Map<Key, Siblings>>(names.map(name => [name, new Map()]))
  readonly #usual: number
  readonly #random: () => number
  #counter = 0

  /** @param usual the bucket's R and W */
  constructor(usual: number, random: () => number, datacenter = 1) {
    const view = ringOfHosts(names)
    const firstUid = 1 + (datacenter - 1) * names.length
    this.view = { ...view, hosts: view.hosts.map((host, at) => ({ ...host, uid: firstUid + at, dc: `dc${datacenter}` })) }
    this.#usual = usual
    this.#random = random
  }

  /** Lets all owners have what any host of `source` has of their keys. */
  repair(source: LooseStore = this): void {
    const merged = new Map<Key, Siblings>()
    for (const records of [...this.#records.values(), ...source.#records.values()])
      for (const [key, record] of records) merged.set(key, merge(merged.get(key) ?? emptySiblings, record))
    for (const [key, record] of merged) for (const owner of this.ownersOf(key)) this.#records.get(owner)!.set(key, record)
  }

  /** Leaves no trace of the key, as a delete does once all owners have seen it. */
  purge(key: Key): void {
    for (const records of this.#records.values()) records.delete(key)
  }

  /** The host returns empty, under a new identity. */
  loseDisk(name: string): void {
    this.#records.get(name)!.clear()
    const hosts = this.view.hosts.map(host => (host.name === name ? { ...host, uid: host.uid + 20 } : host))
    this.view = { ...this.view, hosts, lost: 1 }
  }

  holdersOf(key: Key): readonly string[] {
    return names.filter(name => this.#records.get(name)!.has(key))
  }

  async get(key: Key, options: QuorumOptions): Promise<Got> {
    this.reads.push(options)
    const { asked, needed, grade } = this.#choose(key, options, 'read')
    const records = asked.map(name => this.#records.get(name)!.get(key) ?? emptySiblings)
    const siblings = records.reduce(merge)
    const differed = records.some(record => record.context !== siblings.context)
    const acks = asked.map(host => ({ host, zone: '', dc: '', role: this.#roleOf(host, key), durability: 'committed' as const }))
    const receipt = { consistency: grade, needed, acks, coordinator: asked[0]!, epoch: '' }
    const about = { strength: grade, answered: asked.length, epoch: '', differed }
    const bytes = siblings.versions.length === 0 ? nothing : encodeSiblings(siblings)
    return { kind: 'got', siblings: bytes, receipt: options.receipt === true ? receipt : undefined, ...about }
  }

  async put({ key, context = emptyContext, value, contentType }: PutOf, options: QuorumOptions): Promise<Written> {
    const { asked, needed, grade } = this.#choose(key, options, 'write')
    const [first] = asked
    const own = vnodeIdOf(this.view.hosts[names.indexOf(first!)]!.uid, 1)
    const vnode = this.#roleOf(first!, key) === 'primary' ? own : standInIdOf(own)
    const dot = { vnode, counter: ++this.#counter }
    const version = { ...dot, value, contentType, modifiedMs: this.#counter, expiresMs: 0, tombstone: false }
    const after = write(this.#records.get(first!)!.get(key) ?? emptySiblings, context, version)
    for (const name of asked) {
      const records = this.#records.get(name)!
      records.set(key, merge(records.get(key) ?? emptySiblings, after))
    }
    const receipt = { consistency: grade, needed, acks: [], coordinator: first!, epoch: '' }
    const reply = { strength: grade, answered: asked.length, epoch: '', receipt }
    return { kind: 'written', context: contextAfterWrite(after, context, dot), ...reply }
  }

  delete(): Promise<Written> {
    return Promise.reject(new Error('this store has no deletes'))
  }

  /** Any owners that can be reached, and others for those that cannot. */
  #choose(key: Key, options: QuorumOptions, kind: 'read' | 'write'): { asked: string[]; needed: number; grade: Strength } {
    const needs = resolveQuorum(options, n, kind, this.#usual)
    if (isFault(needs)) throw errorOf(needs)
    const { needed } = needs
    const owners = this.ownersOf(key)
    const isThere = (name: string): boolean => !this.away.includes(name)
    const here = owners.filter(isThere)
    const start = Math.floor(this.#random() * here.length)
    const asked = [...here.slice(start), ...here.slice(0, start)].slice(0, needed)
    const primaries = asked.length
    for (const name of names) if (asked.length < needed && isThere(name) && !owners.includes(name)) asked.push(name)
    if (asked.length < needed) throw errorOf(fault('quorum_unavailable', 'too few hosts', { needed, outcome: 'refused' }))
    return { asked, needed, grade: strength(needed, this.#usual, n, primaries < needed) }
  }

  ownersOf(key: Key): readonly string[] {
    return this.view.owners[partitionOf(positionOf(key), this.view.partitions)]!.map(index => names[index]!)
  }

  #roleOf(host: string, key: Key): 'primary' | 'fallback' {
    return this.ownersOf(key).includes(host) ? 'primary' : 'fallback'
  }
}
