import * as contexts from '../causal-context.ts'
import type { CausalContext } from '../causal-context.ts'
import { nextModifiedMs } from '../consistent/shown-value.ts'
import { merge, newest, type Sibling, type Siblings } from '../siblings.ts'
import { epochOf, standInEpochs, uidOf, type VnodeId } from '../version-vector.ts'
import { type AppliedIds, isListed, type MutationId, mutationIdOf, repeatedIn, withId } from './applied-ids.ts'
import { type Entry, entryOf, isValue, storedEntry, totalEntry, totalOf } from './entry.ts'
import { expiryOf } from './folded.ts'
import type { Mutation, Step } from './mutation.ts'

/** A change to a mergeable value, with what a quorum of replicas knew before. */
export interface ValueUpdate {
  readonly mutation: Mutation
  readonly known: Siblings
}

/** The vnode that applies a mutation. */
export interface Minter {
  readonly vnode: VnodeId
  /** A counter that this vnode has never used. */
  next(): number
  /** Whether the vnode still has everything that it minted for the key; see `write` in `siblings.ts`. */
  readonly isWhole: boolean
  readonly nowMs: number
  readonly modifiedMs: number
  readonly expiresMs: number
}

/**
 * Returns `local` with a mutation applied. Only the vnode that minted a total replaces it, because other vnodes may be adding to
 * their own totals concurrently. Elements, registers and flags can be replaced by any vnode that has seen them.
 *
 * A retried mutation may be applied by a second vnode. Both vnodes then list its id, and readers count it once (`countedTwice`).
 * One of the two undoes its share with its next mutation (`otherKeepsShare`).
 * @see Shapiro et al., Conflict-free Replicated Data Types (2011); Bieniusa et al., An Optimized Conflict-free Replicated Set (2012)
 */
export function applied(local: Siblings, { mutation, known }: ValueUpdate, minter: Minter): Siblings {
  const { id, steps, type } = mutation
  const change = new Change(local, merge(local, known), minter, id === undefined ? undefined : mutationIdOf(id))
  for (const step of steps) if (step.kind === 'increment') change.increment(step.field, step.by)
  const others = steps.filter(step => step.kind !== 'increment')
  if (others.length > 0) change.takeOnce(others)
  return change.end(type === 'map' ? 'map' : 'set')
}

interface Part {
  readonly version: Sibling
  readonly entry: Entry
}

class Change {
  readonly #local: Siblings
  readonly #context: CausalContext
  readonly #minter: Minter
  /** All known parts that are still current. */
  #parts: readonly Part[] = []
  /**
   * Local parts that another replica has replaced. They stay until this mutation replaces them too, because the other replica may
   * be lost.
   */
  #outdated: readonly Part[] = []
  readonly #replaced: Sibling[] = []
  readonly #added: Sibling[] = []
  /** The mutation's id, as it is remembered. */
  readonly #id: MutationId | undefined

  constructor(local: Siblings, known: Siblings, minter: Minter, id: MutationId | undefined) {
    this.#local = local
    this.#context = known.context
    // The mutation is later than all that it knows, even if the hosts' clocks differ.
    this.#minter = { ...minter, modifiedMs: nextModifiedMs(newest(known), minter.modifiedMs) }
    this.#id = id
    this.#parts = partsOf(known.versions)
    this.#replaced.push(...known.versions.filter(({ tombstone }) => tombstone))
    const current = new Set(known.versions.map(nameOf))
    this.#outdated = partsOf(local.versions.filter(version => !current.has(nameOf(version))))
    const versions = this.#parts.map(({ version }) => version)
    if (versions.length > 0 && expiryOf(versions) <= minter.nowMs) this.#replace(() => true)
  }

  /** Adds to this vnode's total for a counter, once per id. The total is always minted again, so that all owners receive it. */
  increment(field: string | undefined, by: number): void {
    const own = this.#own('total', field)
    const totals = own.map(({ entry }) => totalOf(entry))
    let sum = totals.reduce((before, total) => before + total.sum, 0)
    let ids = Object.assign({}, ...totals.map(total => total.ids)) as AppliedIds
    const id = this.#id
    if (id === undefined || !isListed(ids, id)) {
      const repeated = repeatedIn(ids, this.#idsKeptByOthers(field))
      sum += by - repeated.amount
      ids = id === undefined ? repeated.rest : withId(repeated.rest, id, by)
    }
    this.#replace(part => own.includes(part))
    this.#mint(totalEntry(field, { sum, ids }))
  }

  /** Applies the steps, unless this vnode has already applied them. Records the id, if there is one. */
  takeOnce(steps: readonly Step[]): void {
    const id = this.#id
    if (id === undefined) return steps.forEach(step => this.#applyStep(step))
    const own = this.#own('ids')
    const ids = Object.assign({}, ...own.map(({ entry }) => entry.content)) as AppliedIds
    if (!isListed(ids, id)) for (const step of steps) this.#applyStep(step)
    this.#replace(part => own.includes(part))
    this.#mint({ kind: 'ids', field: undefined, content: withId(ids, id, 0) })
  }

  #applyStep(step: Step): void {
    switch (step.kind) {
      case 'increment':
        return this.increment(step.field, step.by)
      case 'add':
        return this.#addElements(step.field, step.elements)
      case 'remove':
        return this.#removeElements(step.field, textsOf(step.elements))
      case 'set':
        return this.#set(step.field, step.value)
      case 'drop':
        return this.#replace(({ entry }) => entry.field === step.field)
      case 'clear':
        return this.#replace(({ entry }) => entry.kind !== 'ids')
    }
  }

  end(emptyType: 'map' | 'set'): Siblings {
    const isEmpty = !this.#parts.some(({ entry }) => isValue(entry))
    const isMarked = this.#parts.some(({ entry }) => entry.kind === 'empty')
    if (isEmpty && !isMarked) this.#mint({ kind: 'empty', field: undefined, content: emptyType })
    if (!isEmpty && isMarked) this.#replace(({ entry }) => entry.kind === 'empty')
    this.#setExpiry()
    return this.#result()
  }

  /** Adds an `expiry` part if older parts would outlive this mutation's time to live, or if no other part carries it. */
  #setExpiry(): void {
    const { expiresMs } = this.#minter
    const versions = this.#parts.map(({ version }) => version)
    const isNeeded =
      versions.at(-1) === this.#added.at(-1)
        ? expiryOf(versions) > (expiresMs || Number.POSITIVE_INFINITY)
        : expiresMs > 0 || versions.some(version => version.expiresMs > 0)
    if (!isNeeded) return
    this.#replace(({ entry }) => entry.kind === 'expiry')
    this.#mint({ kind: 'expiry', field: undefined, content: null })
  }

  #result(): Siblings {
    const { vnode, isWhole } = this.#minter
    let { context } = this.#local
    for (const dot of this.#replaced)
      if (!contexts.covers(context, dot.vnode, dot.counter)) context = contexts.withDot(context, dot.vnode, dot.counter)
    for (const { counter } of this.#added)
      context = isWhole ? contexts.withCounter(context, vnode, counter) : contexts.withDot(context, vnode, counter)
    const replaced = new Set(this.#replaced.map(nameOf))
    const versions = [...this.#local.versions, ...this.#added].filter(version => !replaced.has(nameOf(version)))
    return { context, versions: versions.sort((a, b) => a.vnode - b.vnode || a.counter - b.counter) }
  }

  #addElements(field: string | undefined, elements: readonly unknown[]): void {
    const texts = textsOf(elements)
    this.#removeElements(field, texts)
    for (const text of texts) this.#mint({ kind: 'element', field, content: JSON.parse(text) as unknown })
  }

  #removeElements(field: string | undefined, texts: ReadonlySet<string>): void {
    this.#replace(({ entry }) => entry.kind === 'element' && entry.field === field && texts.has(JSON.stringify(entry.content)))
  }

  #set(field: string | undefined, value: unknown): void {
    this.#replace(({ entry }) => entry.field === field && isValue(entry))
    const isSet = field !== undefined && Array.isArray(value)
    this.#mint({ kind: typeof value === 'boolean' ? 'flag' : 'value', field, content: isSet ? [] : value })
    if (isSet) this.#addElements(field, value)
  }

  /** The ids applied to this counter by vnodes that keep their share. This vnode must undo its own share of those mutations. */
  #idsKeptByOthers(field: string | undefined): AppliedIds[] {
    return this.#parts
      .filter(({ entry }) => entry.kind === 'total' && entry.field === field)
      .filter(({ version }) => otherKeepsShare(version.vnode, this.#minter.vnode, this.#context))
      .map(({ entry }) => totalOf(entry).ids)
  }

  /** Parts that this vnode may replace because it alone mints them. */
  #own(kind: 'total' | 'ids', field?: string): Part[] {
    const { vnode, isWhole } = this.#minter
    if (!isWhole) return []
    return this.#parts.filter(({ version, entry }) => version.vnode === vnode && entry.kind === kind && entry.field === field)
  }

  #replace(isReplaced: (part: Part) => boolean): void {
    this.#replaced.push(...[...this.#parts, ...this.#outdated].filter(isReplaced).map(({ version }) => version))
    this.#parts = this.#parts.filter(part => !isReplaced(part))
    this.#outdated = this.#outdated.filter(part => !isReplaced(part))
  }

  #mint(entry: Entry): void {
    const { vnode, modifiedMs, expiresMs } = this.#minter
    const version = { vnode, counter: this.#minter.next(), ...storedEntry(entry), modifiedMs, expiresMs, tombstone: false }
    this.#added.push(version)
    this.#parts = [...this.#parts, { version, entry }]
  }
}

function partsOf(versions: readonly Sibling[]): Part[] {
  return versions.flatMap(version => {
    const entry = entryOf(version)
    return entry === undefined ? [] : [{ version, entry }]
  })
}

/**
 * Whether `other` keeps its share of a mutation that both vnodes applied. A stand-in, or a vnode from an earlier life of its
 * host, may never change the key again, so it keeps its share. Otherwise the vnode with the lower id keeps it.
 */
function otherKeepsShare(other: VnodeId, own: VnodeId, { vector }: CausalContext): boolean {
  const isStandIn = epochOf(other) >= standInEpochs
  if (isStandIn !== epochOf(own) >= standInEpochs) return isStandIn
  const hasEnded = vector.some(
    (id, at) => at % 2 === 0 && uidOf(id) === uidOf(other) && id > other && epochOf(id) >= standInEpochs === isStandIn
  )
  return hasEnded || other < own
}

function nameOf({ vnode, counter }: Sibling): string {
  return `${vnode}:${counter}`
}

function textsOf(elements: readonly unknown[]): ReadonlySet<string> {
  return new Set(elements.map(element => JSON.stringify(element)))
}
