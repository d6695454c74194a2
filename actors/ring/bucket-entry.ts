import type { BucketProperties } from '../../model/bucket-properties.ts'
import { joinResizes, type Resize } from './resize.ts'

/**
 * What the cluster knows of one bucket. Each property merges by itself: its latest change wins. Earlier releases take the entry
 * with the higher version and writer as a whole, so entries that are equal in these two must have equal properties.
 * @see docs/decisions/0047-outdated-properties.md
 */
export interface BucketEntry {
  /** Higher than any version of the bucket that the writer knew. For a user's change, at least the writer's wall clock. */
  readonly version: number
  readonly writer: string
  /** Empty in a removal, so that releases that do not know removals see a bucket with the cluster's defaults. */
  readonly properties: Partial<BucketProperties>
  /** The version in which each property was last set or removed; `*` stands for all others. Read it with `changedAt`. */
  readonly changed?: Readonly<Record<string, number>>
  /** Set once the bucket has stopped discarding concurrent values. From then on its writes name their era: see `Era`. */
  readonly hasEras?: true
  /** Set from when the bucket becomes consistent until all hosts have confirmed that. A change by an earlier release drops it. */
  readonly isUnconfirmed?: true
  /**
   * Set if the bucket's properties were removed. The entry is kept, or a host that was away would bring them back. Each removal
   * has a higher number than any removal known to its writer.
   */
  readonly removal?: number
  /** Removals up to this number are known to every host, and are dropped. */
  readonly dropped?: number
  /** Set until the owners for the bucket's new n are filled. It changes without a new version: see `joinResizes`. */
  readonly resize?: Resize
}

const allOthers = '*'

/** The version in which a property was last set or removed; 0 if it never was. */
export function changedAt(entry: BucketEntry | undefined, name: string): number {
  const changed = changesOf(entry)
  return changed[unitOf(name)] ?? changed[allOthers] ?? 0
}

/** The member `changed` after these properties were set or removed. */
export function changesAfter(known: BucketEntry | undefined, names: readonly string[], version: number): Record<string, number> {
  return { ...changesOf(known), ...Object.fromEntries(names.map(name => [unitOf(name), version])) }
}

/**
 * Merges two entries of one bucket. Commutative, associative and idempotent. A result that `isBlend` needs a new version before
 * it is used or passed on.
 * @returns `a` itself if `b` adds nothing
 */
export function mergeEntries(a: BucketEntry, b: BucketEntry): BucketEntry {
  const later = laterOf(a, b)
  if (!isBlend(a, b)) return later
  const latestFor = (name: string): BucketEntry => (isAhead(b, a, name) ? b : a)
  const names = namesIn(a, b)
  const values = names.map(name => [name, valueOf(latestFor(name), name)] as const)
  return {
    ...later,
    properties: Object.fromEntries(values.filter(([, value]) => value !== undefined)),
    changed: Object.fromEntries(names.map(name => [unitOf(name), changedAt(latestFor(name), name)])),
    ...((a.hasEras ?? b.hasEras) && { hasEras: true })
  }
}

/** Whether the later of two entries lacks a change that the other has, so that their merge is neither of them. */
export function isBlend(a: BucketEntry, b: BucketEntry): boolean {
  const later = laterOf(a, b)
  return !holdsAllOf(later, a) || !holdsAllOf(later, b)
}

/** An entry of an earlier release does not say what its writer changed, so it counts as a change of everything. */
function changesOf(entry: BucketEntry | undefined): Readonly<Record<string, number>> {
  return entry === undefined ? {} : (entry.changed ?? { [allOthers]: entry.version })
}

/** The home of a consistent bucket changes together with its type. */
function unitOf(name: string): string {
  return name === 'home' ? 'type' : name
}

/** @param name may be a property of a later release */
function valueOf({ properties }: BucketEntry, name: string): unknown {
  return (properties as Readonly<Record<string, unknown>>)[name]
}

function namesIn(a: BucketEntry, b: BucketEntry): string[] {
  return Object.keys({ ...a.properties, ...b.properties, ...changesOf(a), ...changesOf(b) })
}

function holdsAllOf(a: BucketEntry, b: BucketEntry): boolean {
  return a === b || ((a.hasEras === true || b.hasEras !== true) && !namesIn(a, b).some(name => isAhead(b, a, name)))
}

/** Whether `a` has a later change of the property. If the versions are equal, the values decide, and a removal loses. */
function isAhead(a: BucketEntry, b: BucketEntry, name: string): boolean {
  const lead = changedAt(a, name) - changedAt(b, name)
  const unit = unitOf(name) === 'type' ? ['type', 'home'] : [name]
  const textOf = (entry: BucketEntry): string => unit.map(each => JSON.stringify(valueOf(entry, each)) ?? '').join(' ')
  return lead === 0 ? textOf(a) > textOf(b) : lead > 0
}

/** @returns `a` itself unless `b` is later, or has come further with the same change of n */
function laterOf(a: BucketEntry, b: BucketEntry): BucketEntry {
  if (a.version !== b.version) return a.version > b.version ? a : b
  if (a.writer !== b.writer) return a.writer > b.writer ? a : b
  const resize = joinResizes(a.resize, b.resize)
  return resize === a.resize ? a : resize === undefined ? b : { ...a, resize }
}
