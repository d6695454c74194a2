import { counterSeen, covers } from '../../model/causal-context.ts'
import { hasBallot, isIntent } from '../../model/consistent/ballot.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { shownContext } from '../../model/consistent/shown-value.ts'
import { isErased } from '../../model/deletes/erasure.ts'
import { bucketOf } from '../../model/key.ts'
import { isEntry } from '../../model/mergeable/entry.ts'
import { hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { isCounted } from '../../model/versions/counted-versions.ts'
import {
  emptySiblings,
  hasVersion,
  isDeleted,
  mergeBy,
  newest,
  relation,
  type Sibling,
  type Siblings
} from '../../model/versions/siblings.ts'
import { isSameDot } from '../../model/versions/version-vector.ts'
import type { KeyOwners } from './key-owners.ts'
import {
  areSame,
  deleteSeen,
  fitsType,
  isHalfWritten,
  isBareEnvelope,
  keptDeleteOf,
  keptValuesOf,
  readRecord,
  replaceSeen,
  restoreByValue,
  restoreIfLater,
  restoreWithJobs,
  withDelete
} from './restore-as-new.ts'
import {
  differing,
  done,
  isHeld,
  type RestoredRecord,
  type RestoreOutcome,
  type RestoreRecord,
  type RestoreTerms
} from './restore-outcome.ts'
import type { StepCore } from './restore-step.ts'

/** A value that is written again expires a little later: its time to live is rounded up, and begins when the write arrives. */
const expirySlackMs = 5_000

/**
 * Merges one record of a backup with what the owners of its key hold.
 * @see docs/decisions/0044-restores-need-evidence.md
 */
export async function mergeRecord(
  core: StepCore,
  owners: KeyOwners,
  record: RestoreRecord,
  terms: RestoreTerms
): Promise<RestoredRecord> {
  const { key, siblings } = record
  const { type } = owners.properties
  const values = () => versionsToWrite(siblings, owners, core.wallMs())
  const isBare = isBareEnvelope(siblings, owners.properties, core.wallMs())
  const isLive = hasValue(siblings, core.wallMs()) && !isBare
  const leftOut = (outcome: RestoreOutcome) =>
    terms.asNew ? writeAsNew(core, owners, record, terms) : done(isLive ? outcome : 'known')
  const before = await owners.read()
  if (terms.asNew && isHalfWritten(before, values())) return replaceSeen(core, owners, values(), before.context, terms.isDry)
  const isReserved = isBareEnvelope(before, owners.properties, core.wallMs())
  const isPresent = hasValue(before, core.wallMs()) && !isReserved
  if (isBare && !isPresent) return done('known')
  const how = relation(siblings, before)
  const wasHeld = isHeld(terms.held, bucketOf(key))
  const mayHide = !wasHeld && !terms.isForeign && mayHideParts(before, siblings)
  const isInDoubt = mayHide && terms.hasHistory === true
  const seen = type === 'consistent' ? shownContext(heldIn(before).value) : before.context
  if (isLive && !wasHeld && !terms.isForeign && hidesLaterValue(before, siblings))
    return terms.asNew && hasValue(before, core.wallMs())
      ? replaceSeen(core, owners, values(), seen, terms.isDry)
      : leftOut('obsolete')
  // If the cluster has held the cut, whatever it has now came later, even under dots that do not show it.
  if (how === 'equal' || how === 'before' || (wasHeld && before !== emptySiblings)) {
    if (!terms.isDry) await spread(owners, before)
    if (isReserved || !hasValue(before, 0)) return leftOut('deleted')
    return isInDoubt ? leftOut('obsolete') : done('known')
  }
  // The rounds of two clusters are unrelated: a higher one would replace what the owners here have voted for.
  if ((terms.isForeign && type === 'consistent') || !fitsType(siblings, type))
    return wasHeld ? leftOut('obsolete') : mergeByValue(core, owners, record, before, terms)
  const merged = mergeBy(owners.properties.resolver, before, siblings)
  // An id that went on minting after a return to a snapshot may have reused counters that the backup's context covers.
  const lastMs = Math.max(terms.endedMs, newest(siblings)?.modifiedMs ?? 0)
  const dropped = before.versions.filter(version => !hasVersion(merged, version))
  if (dropped.some(({ modifiedMs }) => modifiedMs > lastMs)) return leftOut('obsolete')
  // What replaced these may be hidden itself, and the merge would have neither. In a counter, each id replaces only its own part.
  if (mayHide && type !== 'counter' && dropped.length > 0) return leftOut('obsolete')
  // Counts do not stay beside concurrent values and deletes, but lose to them.
  if (hidesLaterCount(before, siblings, merged, core.wallMs())) return done('known')
  if (isLive && siblings.versions.some(isCounted) && !hasValue(merged, 0)) return leftOut('deleted')
  const store = await wayToStore(owners, merged)
  // Floors refuse the backup's tombstone, but the cluster still has what it replaced.
  if (store === undefined && isDeleted(merged) && isPresent) {
    if (!terms.isDry) await deleteSeen(core, key, seen)
    return done('merged')
  }
  if (store === undefined) return leftOut('obsolete')
  // The rounds before and after a return to a snapshot are unrelated, too. A read of a missing key may leave a tombstone.
  if (type === 'consistent' && how === 'concurrent')
    return isPresent ? restoreIfLater(core, key, heldIn(siblings).value, owners.properties, terms.isDry) : leftOut('obsolete')
  if (!terms.isDry) await store()
  return isInDoubt ? leftOut('obsolete') : done(before === emptySiblings ? 'new' : 'merged')
}

/**
 * Restores a record whose versions cannot be stored here. An earlier restore may have written it under a new dot. So any delete
 * may have been meant for it, and nothing tells whether another value is older or newer.
 * @param before what the owners hold
 */
async function mergeByValue(
  core: StepCore,
  owners: KeyOwners,
  record: RestoreRecord,
  before: Siblings,
  terms: RestoreTerms
): Promise<RestoredRecord> {
  const valuesIn = (siblings: Siblings) => keptValuesOf(siblings, owners.properties, core.wallMs())
  const read = async () => valuesIn(await readRecord(core, record.key))
  const wanted = valuesIn(record.siblings)
  // Only a client's read shows what is decided. For a missing key it may leave a tombstone, which the next run would doubt.
  let present = valuesIn(before).length === 0 ? [] : await read()
  if (present.length === 0 && wanted.length > 0) {
    if (!terms.asNew && (!before.versions.every(isIntent) || (await owners.hasPurged()))) return done('obsolete')
    const written = terms.isDry ? done('minted') : await writeAsNew(core, owners, record, terms)
    if (written.outcome === 'minted') return written
    present = await read()
  }
  return areSame(present, wanted, expirySlackMs) ? done('known') : differing
}

function writeAsNew(
  core: StepCore,
  owners: KeyOwners,
  { siblings }: RestoreRecord,
  { isDry }: RestoreTerms
): Promise<RestoredRecord> {
  const restore = owners.properties.jobs === 'on' ? restoreWithJobs : restoreByValue
  return restore(core, owners, versionsToWrite(siblings, owners, core.wallMs()), isDry)
}

function versionsToWrite(siblings: Siblings, { properties }: KeyOwners, nowMs: number): readonly Sibling[] {
  return withDelete(keptValuesOf(siblings, properties, nowMs), keptDeleteOf(siblings, properties))
}

/**
 * Whether a backup's value counts as replaced, although nothing that the key holds was written after it. After a return to a
 * snapshot, a touch or an erasure of the snapshot's value covers the forgotten one. A slow clock has the same look.
 */
function hidesLaterValue(present: Siblings, { versions }: Siblings): boolean {
  // The removal of a part need not leave a later version.
  if (present.versions.some(version => isEntry(version) && !version.tombstone)) return false
  // An erasure by vote is stamped with its own time, not with that of the value.
  const stamps = present.versions.flatMap(version => (isErased(version) && hasBallot(version) ? [] : version.modifiedMs))
  const writtenMs = Math.max(...stamps)
  return versions.some(
    version =>
      !version.tombstone &&
      version.modifiedMs > writtenMs &&
      covers(present.context, version.vnode, version.counter) &&
      !hasVersion(present, version)
  )
}

/** Whether the key shows a count that is later than all of the backup's versions, and would lose to one of them. */
function hidesLaterCount(present: Siblings, backup: Siblings, merged: Siblings, nowMs: number): boolean {
  const isShownIn = (record: Siblings, count: Sibling): boolean =>
    shownVersions(record, nowMs).some(shown => isSameDot(shown, count))
  const backupMs = newest(backup)?.modifiedMs ?? 0
  return present.versions.some(
    version =>
      isCounted(version) &&
      version.modifiedMs > backupMs &&
      hasVersion(merged, version) &&
      isShownIn(present, version) &&
      !isShownIn(merged, version)
  )
}

/**
 * Whether parts of a backup's counter, set or map count as replaced because their id has changed the key since. After a return to
 * a snapshot, that id covers them without having seen them.
 */
function mayHideParts(present: Siblings, { context, versions }: Siblings): boolean {
  return versions.some(
    part =>
      isEntry(part) && !hasVersion(present, part) && counterSeen(present.context, part.vnode) > counterSeen(context, part.vnode)
  )
}

/** Gives what the owners know together to those that lack some of it. Exchanges deal with anything that floors refuse. */
export async function spread(owners: KeyOwners, known: Siblings): Promise<void> {
  if (known.versions.length > 0 && owners.refused(known).length === 0) await owners.store(known)
}

/**
 * @param merged includes what the owners know: one that missed the delete of an old value must not receive that value alone
 * @returns undefined if some of it may have been deleted and purged
 */
export async function wayToStore(owners: KeyOwners, merged: Siblings): Promise<(() => Promise<void>) | undefined> {
  const refused = owners.refused(merged)
  if (refused.length === 0) return () => owners.store(merged)
  if (isDeleted(merged)) return undefined
  const floor = await owners.floorUnlessPurged(refused)
  return floor && (() => owners.storePast(floor, merged))
}
