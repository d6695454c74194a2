import { errorOf } from '../../api/requests/errors.ts'
import { withoutEra } from '../../model/versions/era.ts'
import { fault } from '../../model/fault.ts'
import { envelopeOf } from '../../model/jobs/envelope.ts'
import { emptyRecord } from '../../model/jobs/job-record.ts'
import { isMergeable } from '../../model/mergeable/bucket-type.ts'
import { keptBy, merge, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { areExcess, rewritten } from './excess-siblings.ts'
import type { KeyOwners } from './key-owners.ts'
import { spread, wayToStore } from './record-merge.ts'
import {
  areSame,
  deleteSeen,
  holdsWork,
  keptDeleteOf,
  putSiblings,
  putValue,
  readRecord,
  valuesOf,
  withDelete,
  writableIn
} from './restore-as-new.ts'
import { done, type RestoredRecord, type RestoreRecord } from './restore-outcome.ts'
import type { StepCore } from './restore-step.ts'

/** A write names a time to live, which the host that takes it counts from its own clock. So an expiry is only this exact. */
const expirySlackMs = 1_000
/** The second write makes up for the difference between the clocks. */
const writesMax = 2

/**
 * Makes a key show what a record of a backup shows; an empty record deletes it. If a merge has that result, the versions keep
 * their dots. Otherwise the values are written as a client would, so that they replace later ones on all replicas.
 * @param mayMerge whether the record can be stored here as it is
 */
export async function mirrorRecord(
  core: StepCore,
  owners: KeyOwners,
  { key, siblings }: RestoreRecord,
  { isDry, mayMerge }: { readonly isDry: boolean; readonly mayMerge: boolean }
): Promise<RestoredRecord> {
  const { type, resolver } = owners.properties
  const isVoted = type === 'consistent'
  const read = () => (isVoted ? readRecord(core, key) : owners.read())
  const shown = (record: Siblings): readonly Sibling[] => {
    // Values that are written again obey today's resolver, whatever the era of their record.
    const values = keptBy(resolver, { context: withoutEra(record.context), versions: valuesOf(record, core.wallMs()) }).versions
    return isVoted || isMergeable(type) ? values.slice(-1).map(value => writableIn(owners.properties, value)) : values
  }
  const deleted = keptDeleteOf(siblings, owners.properties)
  const lacksDelete = (record: Siblings): boolean =>
    deleted !== undefined && shown(record).length > 0 && keptDeleteOf(record, owners.properties) === undefined
  const isMirrored = (record: Siblings): boolean => areSame(shown(record), shown(siblings), expirySlackMs) && !lacksDelete(record)
  let present = await read()
  if (!isDry && !isVoted) await spread(owners, present)
  if (isMirrored(present)) return done('known')
  const outcome = done(shown(siblings).length === 0 ? 'removed' : shown(present).length === 0 ? 'new' : 'replaced')
  if (isDry) return outcome
  const merged = keptBy(resolver, merge(present, siblings))
  if (mayMerge && isMirrored(merged) && merged.versions.length > 0) {
    await (await wayToStore(owners, merged))?.()
    present = await read()
  }
  let aheadMs = 0
  for (let writes = 0; !isMirrored(present); writes++) {
    if (writes === writesMax) throw errorOf(fault('unavailable', 'the key keeps changing: stop the clients that write it'))
    const wanted = shown(siblings)
    const seen = isVoted ? undefined : present.context
    const busy = shown(present).find(value => holdsWork(owners.properties, value))
    // A plain value would keep the present jobs, and a delete their lease.
    if (busy !== undefined && !wanted.some(value => holdsWork(owners.properties, value)))
      await putValue(core, key, { ...busy, value: envelopeOf(emptyRecord) }, { mode: 'put' })
    if (wanted.length === 0) await deleteSeen(core, key, seen)
    const versions = withDelete(wanted, deleted)
    if (areExcess(versions)) await owners.store(rewritten(key, versions, present.context, core.wallMs()))
    else await putSiblings(core, key, versions, { mode: 'put', context: seen, aheadMs })
    present = await read()
    if (areSame(shown(present), wanted, Number.POSITIVE_INFINITY)) aheadMs = lastExpiryOf(shown(present)) - lastExpiryOf(wanted)
  }
  return outcome
}

function lastExpiryOf(values: readonly Sibling[]): number {
  return Math.max(0, ...values.map(({ expiresMs }) => expiresMs))
}
