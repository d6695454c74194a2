import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { hasBallot } from '../../model/consistent/ballot.ts'
import { shownRecord } from '../../model/consistent/shown-value.ts'
import { hasWork, lacksValue } from '../../model/jobs/job-record.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type BucketType, isMergeable } from '../../model/mergeable/bucket-type.ts'
import { isEntry, partsOf } from '../../model/mergeable/entry.ts'
import { hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { fitsInto } from '../../model/mergeable/part-types.ts'
import { unmarkedType } from '../../model/versions/counted-versions.ts'
import { live, newest, newestFirst, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import { plainVersions } from '../../model/versions/value-coding.ts'
import { isSameDot } from '../../model/versions/version-vector.ts'
import { areExcess, rewritten } from './excess-siblings.ts'
import type { KeyOwners } from './key-owners.ts'
import { done, type RestoredRecord } from './restore-outcome.ts'
import { keyRequestMs, type StepCore } from './restore-step.ts'
import { StoreError } from '../../api/requests/errors.ts'
import { deletesAmong } from '../../api/client/values/winning-deletes.ts'
import { recordIn } from '../../model/jobs/envelope.ts'

const flushed = { durability: 'flushed' } as const

/** Whether a bucket of this type stores its values as the record does. If not, a merge or a later write would lose them. */
export function fitsType({ versions }: Siblings, type: BucketType = 'plain'): boolean {
  if (versions.some(hasBallot)) return type === 'consistent'
  if (!isMergeable(type)) return !versions.some(isEntry)
  return (
    versions.every(version => version.tombstone || isEntry(version)) &&
    partsOf(versions).every(({ entry }) => fitsInto(type, entry))
  )
}

/** The values that a bucket with these properties would keep of a record, the oldest first. */
export function keptValuesOf(
  siblings: Siblings,
  { type = 'plain', resolver, jobs }: BucketProperties,
  nowMs: number
): readonly Sibling[] {
  if (isBareEnvelope(siblings, { jobs }, nowMs)) return []
  return valuesOf(siblings, nowMs)
    .slice(type === 'plain' && resolver === 'siblings' ? 0 : -1)
    .map(value => writableIn({ jobs }, value))
}

/** The latest delete in a record, if a bucket with these properties keeps it beside values. For the adapters, it hides them. */
export function keptDeleteOf({ versions }: Siblings, { type = 'plain', resolver }: BucketProperties): Sibling | undefined {
  return type === 'plain' && resolver === 'siblings' ? deletesAmong(versions).sort(newestFirst)[0] : undefined
}

/** Adds a delete to values, the oldest first. A delete without values needs no copy. */
export function withDelete(values: readonly Sibling[], deleted: Sibling | undefined): readonly Sibling[] {
  if (deleted === undefined || values.length === 0) return values
  return values.toSpliced(values.filter(({ modifiedMs }) => modifiedMs <= deleted.modifiedMs).length, 0, deleted)
}

type JobsProperty = { readonly jobs?: BucketProperties['jobs'] }

/** Whether a value that is not compressed has jobs or a lease. */
export function holdsWork({ jobs }: JobsProperty, { value }: Sibling): boolean {
  const record = jobs === 'on' ? recordIn(value) : undefined
  return record !== undefined && hasWork(record)
}

/** Earlier releases let jobs have an expiry, which hosts now refuse. */
export function writableIn(properties: JobsProperty, value: Sibling): Sibling {
  return value.expiresMs !== 0 && holdsWork(properties, value) ? { ...value, expiresMs: 0 } : value
}

/** Writes values as new ones, with dots of this cluster, unless the key has a value. A concurrent write is never replaced. */
export async function restoreByValue(
  core: StepCore,
  owners: KeyOwners,
  values: readonly Sibling[],
  isDry: boolean
): Promise<RestoredRecord> {
  if (values.length === 0) return done('known')
  if (isDry || values.length > 1) {
    const present = await readRecord(core, owners.key)
    return hasValue(present, core.wallMs()) ? done('known') : replaceSeen(core, owners, values, present.context, isDry)
  }
  try {
    await putValue(core, owners.key, values[0]!, { mode: 'create' })
    return done('minted')
  } catch (error) {
    if (error instanceof StoreError && error.code === 'key_exists') return done('known')
    throw error
  }
}

/** Whether the key is only reserved by a writer of jobs, or was deleted while a job ran. It then has no value. */
export function isBareEnvelope(siblings: Siblings, { jobs }: JobsProperty, nowMs: number): boolean {
  const shown = jobs === 'on' ? valuesOf(siblings, nowMs).at(-1) : undefined
  const record = shown && recordIn(shown.value)
  return record !== undefined && lacksValue(record) && record.jobs.length === 0
}

/** As `restoreByValue`, in a bucket with jobs. @throws {StoreError} precondition_failed if the key changes meanwhile */
export async function restoreWithJobs(
  core: StepCore,
  owners: KeyOwners,
  values: readonly Sibling[],
  isDry: boolean
): Promise<RestoredRecord> {
  const restored = await restoreByValue(core, owners, values, isDry)
  if (restored.outcome !== 'known' || values.length === 0) return restored
  const [present, nowMs] = [await readRecord(core, owners.key), core.wallMs()]
  if (hasValue(present, nowMs) && !isBareEnvelope(present, { jobs: 'on' }, nowMs)) return restored
  return replaceSeen(core, owners, values, present.context, isDry)
}

/**
 * Writes values in place of those that `context` covers. Several take one write each. So a tombstone goes first, which only the
 * last write replaces: see `isHalfWritten`.
 * @param values may include a delete: see `withDelete`
 */
export async function replaceSeen(
  core: StepCore,
  owners: KeyOwners,
  values: readonly Sibling[],
  context: CausalContext,
  isDry: boolean
): Promise<RestoredRecord> {
  if (isDry) return done('minted')
  const { key } = owners
  if (areExcess(values)) {
    await owners.store(rewritten(key, values, context, core.wallMs()))
    return done('minted')
  }
  if (values.some(({ tombstone }) => tombstone)) {
    await putSiblings(core, key, values, { mode: 'put', context })
    return done('minted')
  }
  const last = values.length > 1 ? await deleteSeen(core, key, context) : context
  for (const value of values) await putValue(core, key, value, { mode: 'put', context: value === values.at(-1) ? last : context })
  return done('minted')
}

/**
 * Writes versions that have all seen the same, so that they become siblings, even in a bucket whose writes replace. A delete among
 * them is also written first, so that a session which it hides never shows.
 */
export async function putSiblings(core: StepCore, key: Key, versions: readonly Sibling[], terms: PutTerms): Promise<void> {
  const seen = versions.findIndex(({ tombstone }) => tombstone) > 0 ? await deleteSeen(core, key, terms.context) : terms.context
  for (const version of versions) await (version.tombstone ? deleteSeen(core, key, seen) : putValue(core, key, version, terms))
}

/** Whether `replaceSeen` was interrupted: a tombstone is left beside copies of some of the values, and nothing else. */
export function isHalfWritten(present: Siblings, values: readonly Sibling[]): boolean {
  if (values.length < 2 || !present.versions.some(({ tombstone }) => tombstone)) return false
  const isCopy = (version: Sibling): boolean =>
    values.some(each => !isSameDot(each, version) && Buffer.compare(each.value, version.value) === 0)
  const copies = plainVersions(live(present))
  // If a delete is among the values, a tombstone stays in the end too.
  if (values.some(({ tombstone }) => tombstone) && copies.length >= values.length - 1) return false
  return copies.length > 0 && copies.every(isCopy)
}

/** In a consistent bucket: writes the value or delete of a backup, unless the key has a later one or changes meanwhile. */
export async function restoreIfLater(
  core: StepCore,
  key: Key,
  held: Sibling | undefined,
  properties: BucketProperties,
  isDry: boolean
): Promise<RestoredRecord> {
  const present = await readRecord(core, key)
  if (held === undefined || held.modifiedMs <= (newest(present)?.modifiedMs ?? 0)) return done('known')
  if (isDry) return done('minted')
  const [value] = keptValuesOf(shownRecord(held), properties, core.wallMs())
  const { context } = present
  await (value === undefined ? deleteSeen(core, key, context) : putValue(core, key, value, { mode: 'put', context }))
  return done('minted')
}

/**
 * What a reader sees of a record, the oldest value first. A count loses its mark, as it does when it is written again: otherwise the
 * copy would never equal it.
 */
export function valuesOf(siblings: Siblings, nowMs: number): readonly Sibling[] {
  return plainVersions(shownVersions(siblings, nowMs))
    .map(version => ({ ...version, contentType: unmarkedType(version.contentType) }))
    .sort((a, b) => newestFirst(b, a))
}

/** Compares values, content types and expiry, in any order. */
export function areSame(a: readonly Sibling[], b: readonly Sibling[], slackMs: number): boolean {
  const others = b.toSorted(byContent)
  return (
    a.length === b.length &&
    a.toSorted(byContent).every(({ value, contentType, expiresMs }, at) => {
      const other = others[at]!
      const expiresAlike = (expiresMs === 0) === (other.expiresMs === 0) && Math.abs(expiresMs - other.expiresMs) <= slackMs
      return expiresAlike && contentType === other.contentType && Buffer.compare(value, other.value) === 0
    })
  )
}

function byContent(a: Sibling, b: Sibling): number {
  return Buffer.compare(a.value, b.value) || a.contentType.localeCompare(b.contentType) || a.expiresMs - b.expiresMs
}

export async function readRecord(core: StepCore, key: Key): Promise<Siblings> {
  return decodeSiblingsOrEmpty((await core.forHost().get(key, {}, keyRequestMs)).siblings)
}

interface PutTerms {
  readonly mode: 'put' | 'create'
  readonly context?: CausalContext | undefined
  /** How far the clock of the host that takes the write is ahead. Without it, the time to live is whole, as earlier releases need. */
  readonly aheadMs?: number
}

/** Writes a value with its expiry, as a client would, but whatever its size. */
export async function putValue(core: StepCore, key: Key, version: Sibling, { mode, context, aheadMs }: PutTerms): Promise<void> {
  const { value, contentType, expiresMs } = version
  const left = Math.max(1, expiresMs - (aheadMs ?? 0) - core.wallMs()) / 1_000
  const ttlSeconds = expiresMs === 0 ? limits.ttlSecondsMax : aheadMs === undefined ? Math.ceil(left) : left
  await core.put({ key, value, contentType, context, mode, ifMatch: '', ttlSeconds, isRestore: true }, flushed, keyRequestMs)
}

/** @returns a context that covers the tombstone */
export async function deleteSeen(core: StepCore, key: Key, context: CausalContext | undefined): Promise<CausalContext> {
  return (await core.delete({ key, context, ifMatch: '' }, flushed, keyRequestMs)).context
}
