import { isDeepStrictEqual } from 'node:util'
import { BadRequest } from '../../api/requests/errors.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { settableProperties } from '../buckets/consistent-bucket.ts'
import type { CutBegun } from './backup.ts'
import type { CutRequests } from './cut-requests.ts'
import type { Manifest } from './manifest.ts'
import { type CutHistory, isHeld } from './restore-outcome.ts'

type Properties = Partial<BucketProperties>

/** What a restore does with the properties of one bucket. */
export interface BucketStep {
  readonly bucket: string
  /**
   * - `set`: the bucket gets the cut's properties, and no others.
   * - `recreate`: as `set`, after a drop, since a bucket with keys cannot change its type, or whether it has jobs.
   * - `type`: it keeps its properties, and gets the cut's type if it can.
   * - `jobs`: it keeps its properties, and has to get the cut's type and jobs.
   * - `keep`: it keeps its properties.
   * - `removed`: its properties were removed, and stay so.
   */
  readonly action: 'set' | 'recreate' | 'type' | 'jobs' | 'keep' | 'removed'
  readonly present: Properties
  readonly wanted: Properties
}

/** The steps of a restore that merges. */
export function mergeSteps(cut: Manifest, begun: CutBegun, history: CutHistory, asNew: boolean): BucketStep[] {
  return Object.keys(cut.buckets).map(bucket => {
    const step = stepOf(bucket, cut, begun)
    const wasHeld = isHeld(history.held, bucket)
    // If the keys of a dropped bucket come back, they need its properties. Keys that were written since must not get them.
    const isRevived = (asNew || (cut.cluster_id !== begun.cluster_id && !wasHeld)) && !history.in_use.includes(bucket)
    const staysRemoved = (wasHeld || history.removed.includes(bucket)) && !isRevived
    if (!Object.hasOwn(begun.buckets, bucket)) return { ...step, action: staysRemoved ? 'removed' : 'set' }
    if (hasJobs(step.wanted) && !hasJobs(step.present) && !staysRemoved) return { ...step, action: 'jobs' }
    const lacksType = step.present.type === undefined && step.wanted.type !== undefined
    return { ...step, action: lacksType && !staysRemoved ? 'type' : 'keep' }
  })
}

export function mirrorSteps(cut: Manifest, begun: CutBegun): BucketStep[] {
  return Object.keys({ ...cut.buckets, ...begun.buckets }).map(bucket => {
    const step = stepOf(bucket, cut, begun)
    if ((step.present.type ?? 'plain') !== (step.wanted.type ?? 'plain')) return { ...step, action: 'recreate' }
    if (hasJobs(step.present) !== hasJobs(step.wanted)) return { ...step, action: 'recreate' }
    return { ...step, action: isDeepStrictEqual(step.present, step.wanted) ? 'keep' : 'set' }
  })
}

function hasJobs({ jobs }: Properties): boolean {
  return jobs === 'on'
}

function stepOf(bucket: string, cut: Manifest, begun: CutBegun): Omit<BucketStep, 'action'> {
  const propertiesIn = ({ buckets }: Manifest | CutBegun): Properties =>
    Object.hasOwn(buckets, bucket) ? settableProperties(buckets[bucket]!, begun.replicas) : {}
  return { bucket, present: propertiesIn(begun), wanted: propertiesIn(cut) }
}

export function setsProperties({ action }: BucketStep): boolean {
  return action === 'set' || action === 'recreate'
}

/** Can be repeated. @throws {StoreError} */
export async function takeStep(requests: CutRequests, step: BucketStep): Promise<void> {
  const { bucket, action, present, wanted } = step
  // A bucket that has keys, or properties that rule the type out, stays plain. Its records are then restored by their values.
  if (action === 'type') await isAccepted(requests.bucketSet(bucket, { type: wanted.type }))
  if (action === 'jobs') await requests.bucketSet(bucket, { type: wanted.type, jobs: 'on' })
  if (!setsProperties(step)) return
  const cleared = Object.fromEntries(Object.keys(present).map(name => [name, null]))
  const isReset = Object.keys(wanted).length === 0
  const set = () => (isReset ? requests.bucketReset(bucket) : requests.bucketSet(bucket, { ...cleared, ...wanted }))
  if (action === 'set') return set()
  if (await isAccepted(set())) return
  await requests.bucketDrop(bucket)
  await set()
}

async function isAccepted(change: Promise<void>): Promise<boolean> {
  try {
    await change
    return true
  } catch (error) {
    if (error instanceof BadRequest) return false
    throw error
  }
}
