import { StoreError } from '../../api/requests/errors.ts'
import { bucketOf, keyText } from '../../model/key.ts'
import { BackupRun } from '../../ops/backup/backup-run.ts'
import { type NotRestored, type RestoreOptions, RestoreRun } from '../../ops/backup/restore-run.ts'
import { pick, shuffled } from './act.ts'
import { purge } from './bucket-acts.ts'
import { Expected, without } from './expected.ts'
import { type Backup, type Operator, ownBuckets } from './operator.ts'
import { Site } from './site.ts'
import { DeadEnd, insist } from './way-back.ts'

/** One partition at a time, since the order in which files complete is not repeatable. */
const pace = Object.freeze({ inFlightMax: 1, bytesPerSecond: 1e9 })
const { signal } = new AbortController()
const restoresMax = 4

const ways = Object.freeze({
  '': {},
  '--as-new': { asNew: true },
  '--keep-deleted': { keepsDeleted: true },
  '--mirror': { isMirror: true }
} satisfies Record<string, Partial<RestoreOptions>>)
type Way = keyof typeof ways

/** Backs up everything or one bucket, in full or incrementally, while clients work. */
export async function backUp(operator: Operator, isWhole = operator.chance(0.7)): Promise<Backup> {
  const { site, ports, directory } = operator
  const bucket = isWhole ? undefined : pick(operator.buckets, operator.dice)
  const options = { ...pace, bucket, isIncremental: operator.chance(0.7), isResumed: false, isPartial: false, patienceMs: 60_000 }
  const checkLoad = ports.startLoad(site.hosts)
  ports.say(`carillon backup${bucketFlag(bucket)}${options.isIncremental ? ' --incremental' : ''}`)
  const run = () => new BackupRun(site.cutRequests(operator.anyHost()), directory, site.clock, options, ports.say).run(signal)
  const backup = { cut: await insist(site, 'the backup', run), expected: new Expected(operator.expected) }
  operator.backups.push(backup)
  checkLoad()
  return backup
}

/** Restores any earlier backup, or one bucket of it, into the cluster that serves. */
export async function restoreHere(operator: Operator, way: Way): Promise<void> {
  if (operator.backups.length === 0) {
    await backUp(operator)
    await operator.write()
    if (operator.chance(0.5)) await purge(operator)
  }
  const backup = pick(operator.backups, operator.dice)
  const bucket = backup.cut.bucket ?? (operator.chance(0.3) ? pick(Object.keys(ownBuckets), operator.dice) : undefined)
  await restore(operator, backup, bucket, way)
}

/** Moves to an empty cluster: all at once, urgent buckets first, or as a standby that mirrors one backup after the other. */
export async function moveToNewCluster(operator: Operator): Promise<void> {
  const { dice, ports } = operator
  const course = pick(['at once', 'bucket by bucket', 'standby'], dice)
  const backups = [await backUp(operator, true)]
  if (course === 'standby') {
    await operator.write()
    if (operator.chance(0.5)) await purge(operator)
    backups.push(await backUp(operator, true))
  }
  const cluster = ports.newCluster(pick([1, 3, 3, 4], dice))
  ports.say(`a new cluster of ${cluster.machines.length} is filled: ${course}`)
  for (const { name } of cluster.machines) cluster.start(name)
  operator.site = new Site(cluster)
  operator.expected = new Expected()
  operator.snapshots = undefined
  operator.hasForgotten = false
  await operator.awaitService()
  if (course === 'bucket by bucket') {
    const urgent = shuffled(Object.keys(ownBuckets), dice).slice(0, 2)
    for (const bucket of urgent) await restore(operator, backups[0]!, bucket, '')
    await operator.write(urgent, 1)
    await purge(operator)
    await restore(operator, backups[0]!, pick(without(operator.buckets, urgent), dice), '')
  }
  for (const backup of backups) await restore(operator, backup, undefined, course === 'standby' ? '--mirror' : '')
}

/** Runs a restore until it reports success, and checks that at once. After doubts, it takes one of the ways that they name. */
async function restore(operator: Operator, backup: Backup, bucket: string | undefined, first: Way): Promise<void> {
  const { site, expected, ports } = operator
  const buckets = bucket === undefined ? operator.buckets : [bucket]
  const isForeign = backup.cut.cluster_id !== (await site.describe(operator.anyHost())).cluster.id
  let way = first
  for (let attempt = 1; ; attempt++) {
    ports.say(`carillon restore of backup ${operator.backups.indexOf(backup) + 1}${bucketFlag(bucket)} ${way}`.trim())
    const refusals: NotRestored[] = []
    const options = { ...pace, bucket, isDry: false, asNew: false, staysOpen: false, ...ways[way] }
    const run = new RestoreRun(site.cutRequests(operator.anyHost()), operator.directory, site.clock, options, each =>
      refusals.push(each)
    )
    await insist(site, 'the restore', () =>
      run.run(backup.cut, signal).catch(error => clearPlainKeys(operator, backup, buckets, error))
    )
    for (const name of buckets) {
      if (way === '--mirror') expected.buckets.set(name, [backup.expected.properties(name)])
      else expected.restoreProperties(backup.expected, name, way === '--as-new' || isForeign || operator.hasForgotten)
    }
    operator.verifyProperties('a restore')
    const mayFail = ({ key }: NotRestored): boolean => way !== '--mirror' && expected.hasOtherType(backup.expected, bucketOf(key))
    const open = refusals.find(each => each.outcome === 'doubtful' || (each.outcome === 'failed' && !mayFail(each)))
    if (open === undefined) {
      if (run.figures.failed > 0) await insist(site, 'restore --close', () => run.close(backup.cut))
      break
    }
    const text = `${keyText(open.key)} is ${open.outcome}: ${open.why}`
    ports.say(text)
    if (attempt === restoresMax) throw new DeadEnd(`after ${attempt} restores, ${text}`)
    if (open.outcome === 'failed') continue
    if (!expected.mayDoubt(backup.expected, open.key, isForeign) && !operator.hasForgotten)
      ports.check.report('I36', open.key, `this cluster never had the key, but ${text}`)
    way = pick(['--as-new', '--keep-deleted', '--mirror'], operator.dice)
  }
  const hasDoubted = way !== first
  for (const name of buckets) {
    if (way === '--mirror') expected.mirror(backup.expected, name, operator.event())
    else expected.restore(backup.expected, name, way === '--as-new' ? 'as-new' : hasDoubted ? 'kept' : undefined)
  }
  await operator.verifyKeys(`a restore${bucketFlag(bucket)} ${way}`.trim())
}

/** A restore is refused if a bucket that needs its type has plain keys. The operator deletes them, as it is told, and tries again. */
async function clearPlainKeys(operator: Operator, backup: Backup, buckets: readonly string[], error: unknown): Promise<never> {
  const isPlain = (model: Expected, bucket: string): boolean => (model.properties(bucket).type ?? 'plain') === 'plain'
  if (error instanceof StoreError && error.code === 'bad_request')
    for (const bucket of buckets)
      if (isPlain(operator.expected, bucket) && !isPlain(backup.expected, bucket))
        await operator.clearAt(operator.anyHost(), bucket, '')
  throw error
}

function bucketFlag(bucket: string | undefined): string {
  return bucket === undefined ? '' : ` --bucket ${bucket}`
}
