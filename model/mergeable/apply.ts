import * as contexts from '../causal-context.ts'
import type { CausalContext } from '../causal-context.ts'
import { nextModifiedMs } from '../consistent/shown-value.ts'
import { type Fault, fault } from '../fault.ts'
import { addToGroup, groupedBy } from '../grouping.ts'
import { merge, newest, type Sibling, type Siblings } from '../versions/siblings.ts'
import { epochOf, fallbackEpochs, uidOf, type VnodeId } from '../versions/version-vector.ts'
import {
  type AppliedIds,
  isSameId,
  listedAmount,
  type MutationId,
  mutationIdOf,
  repeatedIn,
  unpadded,
  withId
} from './applied-ids.ts'
import { canonicalText } from './canonical-text.ts'
import {
  type Entry,
  holdsLog,
  isValue,
  logIfRepeated,
  logOf,
  noTotal,
  type Part,
  partsOf,
  storedEntry,
  totalEntry,
  totalOf
} from './entry.ts'
import { contentOf, expiryOf, hasValue, shownVersions } from './folded.ts'
import { isRemoval, misuseOf, type Mutation, type Step } from './mutation.ts'
import { encodeLog, fieldHashOf, fingerprintOf, isSameFingerprint, type MutationLog, trimmedLog } from './mutation-log.ts'
import { fitsInto } from './part-types.ts'
import { type RepeatedShare, repeatsIn, withoutShare } from './repeats.ts'

/** A change to a mergeable value, with what a quorum of replicas knew before. */
export interface ValueUpdate {
  readonly mutation: Mutation
  readonly known: Siblings
  /** Whether some hosts take `a:7` and `a:007` for the same id. */
  readonly hasEarlierHosts?: boolean
  /** Whether some hosts know only short fingerprints; see `fingerprintOf`. */
  readonly needsShortFingerprint?: boolean
  /** Whether the value keeps its expiry, if there is a value. */
  readonly keepsExpiry?: boolean
  /** Whether the value comes from a backup, and so may have any size. */
  readonly isRestore?: boolean
}

/** The vnode that applies a mutation. */
export interface Minter {
  readonly vnode: VnodeId
  /** A counter above all that this vnode has used. */
  next(): number
  /** Whether the vnode still has everything that it minted for the key; see `write` in `siblings.ts`. */
  readonly hasNoGaps: boolean
  readonly nowMs: number
  readonly modifiedMs: number
  readonly expiresMs: number
}

export const idIsTaken = fault(
  'bad_request',
  'this "id" was already used for another operation on the key: use a unique id for each operation',
  {
    outcome: 'refused'
  }
)
/** The value of a touch was deleted or has expired since a quorum was read. */
export const nothingToRenew = fault('precondition_failed', 'the key does not exist', { outcome: 'refused' })
const outOfRange = fault(
  'bad_request',
  `the counter would exceed its limit of ${Number.MAX_SAFE_INTEGER}: use several counters`,
  {
    limit: Number.MAX_SAFE_INTEGER,
    outcome: 'refused'
  }
)

/**
 * Returns all that `local` and the quorum know, with a mutation applied. Only the vnode that minted a total replaces it, because
 * other vnodes may be adding to their own totals concurrently. Elements, registers and flags can be replaced by any vnode that
 * has seen them.
 *
 * A mutation whose id is known changes nothing. A record that lists an id also has its effects, so storing the result makes a
 * retry as durable as a first attempt. If two vnodes apply a mutation without knowing of each other, readers count it once
 * (`repeatsIn`), and one of the two undoes its share with its next increment (`otherKeepsShare`).
 * @see Shapiro et al., Conflict-free Replicated Data Types (2011); Bieniusa et al., An Optimized Conflict-free Replicated Set (2012)
 */
export function applied(local: Siblings, update: ValueUpdate, minter: Minter): Siblings | Fault {
  return new Change(merge(local, update.known), update, minter).result()
}

/** The value for a tombstone that replaces what `seen` covers. It keeps the log, so that a retry does not undo the delete. */
export function logOfDeleted({ versions }: Siblings, seen: CausalContext): Uint8Array {
  const replaced = versions.filter(({ vnode, counter }) => contexts.covers(seen, vnode, counter))
  return encodeLog(trimmedLog(logOf(replaced), new Set()))
}

class Change {
  readonly #before: Siblings
  readonly #mutation: Mutation
  readonly #minter: Minter
  readonly #log: MutationLog
  readonly #id: MutationId | undefined
  /** The id as it is kept in `AppliedIds`. */
  readonly #listedId: MutationId | undefined
  /** 0 if the mutation has no id. */
  readonly #fingerprint: number
  /** The stored parts, then the minted ones, whether replaced or not. */
  readonly #parts: Part[]
  /** The current parts of each field. A step reads only its own field, since a mutation may have one for each. */
  readonly #fields: Map<string | undefined, Part[]>
  /** The repeated increments in each total. */
  #shares: ReadonlyMap<Part | undefined, readonly RepeatedShare[]> = new Map()
  readonly #replaced = new Set<Sibling>()
  readonly #added: Sibling[] = []
  /** Counter of the first dot. */
  readonly #first: number

  constructor(before: Siblings, update: ValueUpdate, minter: Minter) {
    const { mutation, hasEarlierHosts = false, keepsExpiry = false } = update
    this.#before = before
    this.#mutation = mutation
    const { expiresMs } = (keepsExpiry ? shownVersions(before, minter.nowMs)[0] : undefined) ?? minter
    // The mutation is later than all that it knows, even if the hosts' clocks differ.
    this.#minter = { ...minter, expiresMs, modifiedMs: nextModifiedMs(newest(before), minter.modifiedMs) }
    const needsIds = mutation.id !== undefined || before.versions.some(({ tombstone }) => tombstone)
    this.#log = (needsIds || isRemoval(mutation) ? logOf : logIfRepeated)(before.versions)
    this.#id = mutation.id === undefined ? undefined : mutationIdOf(mutation.id)
    this.#listedId = hasEarlierHosts && this.#id !== undefined ? unpadded(this.#id) : this.#id
    this.#fingerprint = this.#id === undefined ? 0 : fingerprintOf(mutation.steps, update.needsShortFingerprint)
    this.#parts = partsOf(before.versions)
    this.#fields = groupedBy(this.#parts, ({ entry }) => entry.field)
    this.#first = minter.next()
  }

  result(): Siblings | Fault {
    const use = this.#earlierUse()
    if (use !== 'none') return use === 'same' ? this.#before : idIsTaken
    const { nowMs } = this.#minter
    const { outdated, shares } = repeatsIn(this.#parts, this.#log)
    const hasExpired = expiryOf(this.#parts.map(({ version }) => version)) <= nowMs
    this.#shares = groupedBy(shares, ({ total }) => total)
    this.#replace(part => outdated.has(part) || (hasExpired && part.entry.kind !== 'log'))
    for (const version of this.#before.versions) if (version.tombstone) this.#replaced.add(version)
    const isTouch = this.#mutation.steps.length === 0
    if (isRemoval(this.#mutation) && !hasValue(this.#before, nowMs)) return isTouch ? nothingToRenew : this.#stillDeleted()
    for (const step of this.#mutation.steps) {
      const refusal = this.#misuse(step) ?? this.#applyStep(step)
      if (refusal !== undefined) return refusal
    }
    // A touch adds nothing that would outlive a concurrent delete.
    if (!isTouch) this.#markType()
    this.#keepId()
    this.#setExpiry()
    return this.#written()
  }

  /** Whether the id was used before, and for which mutation. */
  #earlierUse(): 'none' | 'same' | 'other' {
    const id = this.#id
    if (id === undefined) return 'none'
    const { steps } = this.#mutation
    const logged = this.#log.filter(each => isSameId(each, id))
    if (logged.length > 0)
      return logged.some(({ fingerprint }) => isSameFingerprint(fingerprint, this.#fingerprint)) ? 'same' : 'other'
    // Earlier releases list an id without its leading zeros. The log tells if such an entry belongs to another id.
    const isOthers = this.#log.some(({ client, number }) => client === id.client && number === id.number)
    for (const { entry } of this.#parts) {
      if (entry.kind !== 'total' && entry.kind !== 'ids') continue
      const ids = entry.kind === 'ids' ? (entry.content as AppliedIds) : totalOf(entry).ids
      const amount = listedAmount(ids, this.#listedId!) ?? (isOthers ? undefined : listedAmount(ids, unpadded(id)))
      if (amount === undefined) continue
      const fits = (step: Step): boolean =>
        step.kind === 'increment'
          ? entry.kind === 'total' && step.field === entry.field && step.by === amount
          : entry.kind === 'ids'
      return steps.some(fits) ? 'same' : 'other'
    }
    return 'none'
  }

  #misuse(step: Step): Fault | undefined {
    if (step.kind === 'clear' || step.kind === 'drop' || step.kind === 'set' || step.field === undefined) return undefined
    return misuseOf(step, this.#valueOf(step.field))
  }

  #valueOf(field: string | undefined): unknown {
    return contentOf(this.#partsIn(field).filter(({ entry }) => this.#fits(entry)))
  }

  #applyStep(step: Step): Fault | undefined {
    if (step.kind === 'increment') return this.#increment(step.field, step.by)
    if (step.kind === 'add') this.#addElements(step.field, step.elements)
    else if (step.kind === 'remove') this.#removeElements(step.field, distinct(step.elements, canonicalText))
    else if (step.kind === 'clear') this.#replace(part => this.#isOwnValue(part))
    else this.#replaceIn(step.field, part => this.#isOwnValue(part))
    if (step.kind === 'set') this.#set(step.field, step.value)
    return undefined
  }

  /** Adds to this vnode's total for a counter, and takes out of it what other totals have, too. */
  #increment(field: string | undefined, by: number): Fault | undefined {
    const own = this.#own('total', field)
    const isKeptBy = (other: VnodeId): boolean => otherKeepsShare(other, this.#minter.vnode, this.#before.context)
    const { sum, ids, since, undone } = (this.#shares.get(own) ?? [])
      .filter(({ counted }) => counted.length === 0 || counted.some(({ vnode }) => isKeptBy(vnode)))
      .reduce(withoutShare, own === undefined ? noTotal : totalOf(own.entry))
    const keepers = this.#partsIn(field).filter(({ version, entry }) => entry.kind === 'total' && isKeptBy(version.vnode))
    const { amount, rest } = repeatedIn(
      ids,
      keepers.map(({ entry }) => totalOf(entry).ids)
    )
    const id = this.#listedId
    this.#replaceIn(field, part => part === own)
    this.#mint(
      totalEntry(field, {
        sum: sum - amount + by,
        ids: id === undefined ? rest : withId(rest, id, by),
        since: since || (own?.version.counter ?? (id === undefined ? 0 : this.#first)),
        undone
      })
    )
    return Math.abs(this.#valueOf(field) as number) > Number.MAX_SAFE_INTEGER ? outOfRange : undefined
  }

  #addElements(field: string | undefined, elements: readonly unknown[]): void {
    const byText = distinct(elements, canonicalText)
    this.#removeElements(field, byText)
    for (const content of byText.values()) this.#mint({ kind: 'element', field, content })
  }

  #removeElements(field: string | undefined, byText: ReadonlyMap<string, unknown>): void {
    this.#replaceIn(field, ({ entry }) => entry.kind === 'element' && byText.has(canonicalText(entry.content)))
  }

  #set(field: string | undefined, value: unknown): void {
    if (field === undefined || !Array.isArray(value))
      return this.#mint({ kind: typeof value === 'boolean' ? 'flag' : 'value', field, content: value })
    this.#mint({ kind: 'value', field, content: [], order: value })
    // Readers of earlier releases drop an item unless an element has its members in the same order.
    for (const content of distinct(value, JSON.stringify).values()) this.#mint({ kind: 'element', field, content })
  }

  get #emptyType(): string {
    return this.#mutation.type === 'map' ? 'map' : 'set'
  }

  /** Parts of another type stay, since it may be this host whose properties are outdated. */
  #fits(entry: Entry): boolean {
    return fitsInto(this.#mutation.type, entry)
  }

  #isOwnValue({ entry }: Part): boolean {
    return isValue(entry) && this.#fits(entry)
  }

  /** Names the type if the other parts do not show it: there are none, or they are of several types. */
  #markType(): void {
    const parts = this.#currentParts()
    const isMixed = parts.some(({ entry }) => !this.#fits(entry))
    const isEmpty = !parts.some(({ entry }) => isValue(entry))
    if (isMixed || !isEmpty) this.#replace(({ entry }) => entry.kind === 'empty')
    if ((isMixed || isEmpty) && !this.#currentParts().some(({ entry }) => entry.kind === 'empty'))
      this.#mint({ kind: 'empty', field: undefined, content: this.#mutation.type })
  }

  /** Remembers the id, and those that a replaced tombstone held. */
  #keepId(): void {
    const id = this.#listedId
    if (id === undefined && ![...this.#replaced].some(holdsLog)) return
    if (id !== undefined && this.#mutation.steps.some(({ kind }) => kind !== 'increment')) {
      const own = this.#own('ids')
      this.#replace(part => part === own)
      this.#mint({ kind: 'ids', field: undefined, content: withId((own?.entry.content ?? {}) as AppliedIds, id, 0) })
    }
    this.#replace(({ entry }) => entry.kind === 'log')
    this.#mint({ kind: 'log', field: undefined, content: this.#logAfter() })
  }

  #logAfter(): MutationLog {
    const pinned = new Set([...this.#shares.values()].flat().flatMap(({ all }) => all))
    if (this.#id === undefined) return trimmedLog(this.#log, pinned)
    const { steps } = this.#mutation
    const logged = {
      position: (this.#log.at(-1)?.position ?? 0) + 1,
      fingerprint: this.#fingerprint,
      vnode: this.#minter.vnode,
      first: this.#first,
      last: this.#added.at(-1)?.counter ?? this.#first,
      increments: steps.flatMap(step => (step.kind === 'increment' ? [fieldHashOf(step.field), step.by] : [])),
      ...this.#id
    }
    return trimmedLog([...this.#log, logged], pinned)
  }

  /** Adds an `expiry` part if older parts would outlive this mutation's time to live, or if no other part carries it. */
  #setExpiry(): void {
    const { expiresMs } = this.#minter
    const versions = this.#currentParts().map(({ version }) => version)
    const isNeeded =
      versions.at(-1) === this.#added.at(-1)
        ? expiryOf(versions) > (expiresMs || Number.POSITIVE_INFINITY)
        : expiresMs > 0 || versions.some(version => version.expiresMs > 0)
    if (!isNeeded) return
    this.#replace(({ entry }) => entry.kind === 'expiry')
    this.#mint({ kind: 'expiry', field: undefined, content: this.#emptyType })
  }

  /** A removal from a key without a value leaves a tombstone, which remembers its id. */
  #stillDeleted(): Siblings {
    const { vnode, modifiedMs } = this.#minter
    const value = encodeLog(this.#logAfter())
    this.#replace(() => true)
    this.#added.push({ vnode, counter: this.#first, value, contentType: '', modifiedMs, expiresMs: 0, tombstone: true })
    return this.#written()
  }

  #written(): Siblings {
    const { vnode, hasNoGaps } = this.#minter
    const last = this.#added.at(-1)
    const context =
      hasNoGaps && last !== undefined
        ? contexts.withCounter(this.#before.context, vnode, last.counter)
        : contexts.withDots(this.#before.context, this.#added)
    const versions = [...this.#before.versions, ...this.#added].filter(version => !this.#replaced.has(version))
    return { context, versions: versions.sort((a, b) => a.vnode - b.vnode || a.counter - b.counter) }
  }

  /** The part that this vnode may replace because it alone mints it. */
  #own(kind: 'total' | 'ids', field?: string): Part | undefined {
    const { vnode, hasNoGaps } = this.#minter
    if (!hasNoGaps) return undefined
    return this.#partsIn(field).findLast(({ version, entry }) => version.vnode === vnode && entry.kind === kind)
  }

  #currentParts(): readonly Part[] {
    return this.#parts.filter(({ version }) => !this.#replaced.has(version))
  }

  #partsIn(field: string | undefined): readonly Part[] {
    return this.#fields.get(field) ?? []
  }

  #replace(isReplaced: (part: Part) => boolean): void {
    for (const [field, parts] of this.#fields) if (parts.some(isReplaced)) this.#replaceIn(field, isReplaced)
  }

  #replaceIn(field: string | undefined, isReplaced: (part: Part) => boolean): void {
    const kept: Part[] = []
    for (const part of this.#partsIn(field)) {
      if (isReplaced(part)) this.#replaced.add(part.version)
      else kept.push(part)
    }
    this.#fields.set(field, kept)
  }

  #mint(entry: Entry): void {
    const { vnode, modifiedMs, expiresMs } = this.#minter
    const counter = this.#added.length === 0 ? this.#first : this.#minter.next()
    const { value, contentType } = storedEntry(entry)
    const version = { vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone: false }
    this.#added.push(version)
    const part = { version, entry }
    this.#parts.push(part)
    addToGroup(this.#fields, entry.field, part)
  }
}

/**
 * Whether `other` keeps its share of a mutation that both vnodes applied. A fallback, or a vnode from an earlier life of its
 * host, may never change the key again, so it keeps its share. Otherwise the vnode with the lower id keeps it. Epochs are in no
 * order, so a higher id of the same host only suggests that a life has ended. Both vnodes are judged alike, or both might undo.
 */
function otherKeepsShare(other: VnodeId, own: VnodeId, { vector }: CausalContext): boolean {
  const isFallback = epochOf(other) >= fallbackEpochs
  if (isFallback !== epochOf(own) >= fallbackEpochs) return isFallback
  if (uidOf(other) === uidOf(own)) return other !== own
  const seemsEnded = (vnode: VnodeId): boolean =>
    vector.some(
      (id, at) => at % 2 === 0 && uidOf(id) === uidOf(vnode) && id > vnode && epochOf(id) >= fallbackEpochs === isFallback
    )
  return seemsEnded(other) === seemsEnded(own) ? other < own : seemsEnded(other)
}

/** The first of the elements with each text, by that text. */
function distinct(elements: readonly unknown[], textOf: (element: unknown) => string): ReadonlyMap<string, unknown> {
  const byText = new Map<string, unknown>()
  for (const element of elements) {
    const text = textOf(element)
    if (!byText.has(text)) byText.set(text, element)
  }
  return byText
}
