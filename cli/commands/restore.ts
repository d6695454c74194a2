import type { Command } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import { keyBytesOf, bucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import type { BucketStep } from '../../ops/backup/bucket-restore.ts'
import { chooseCut } from '../../ops/backup/cut-choice.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import type { Manifest } from '../../ops/backup/manifest.ts'
import { endRestore } from '../../ops/backup/open-restore.ts'
import { differing, type RestoreOutcome } from '../../ops/backup/restore-outcome.ts'
import { misfitOf, type NotRestored, type RestoreOptions, RestoreRun } from '../../ops/backup/restore-run.ts'
import { VerifyRun } from '../../ops/backup/verify-run.ts'
import type { UsersRestored } from '../../ops/users/users.ts'
import { confirm } from '../confirmation.ts'
import { interruptible } from '../interruption.ts'
import { repairedText } from '../job-repairs.ts'
import { addConnectionOptions, bucketName, type ConnectionFlags, refuseUnused, withCluster } from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { keyText } from '../text/pair-text.ts'
import { startProgress } from '../text/progress.ts'
import { addPaceOptions, shownOf } from './backup.ts'

interface Flags extends ConnectionFlags {
  readonly cut?: string
  readonly dryRun?: boolean
  readonly asNew?: boolean
  readonly keepDeleted?: boolean
  readonly mirror?: boolean
  readonly yes?: boolean
  readonly bucket?: string
  readonly users: boolean
  readonly keepOpen?: boolean
  readonly close?: boolean
  readonly verify: boolean
  readonly inFlight: number
  readonly rate: number
}

const mebibyte = 1024 * 1024
/** Maximum number of keys that are listed for each outcome; the rest are only counted. */
const refusalsShown = 100

export const notes = `
Standard error lists the keys that were not restored, and those that --mirror overwrites or deletes, up to 100 of each kind. The
exit status is 1 if a record failed or is doubtful, a consumer group could not be restored, the backup is damaged, --mirror was
not confirmed, or the command was interrupted. A record is doubtful if the cluster lacks it and cannot tell whether it was deleted.

--json prints {cut, bucket, dry_run, records, bytes, merged, known, deleted, obsolete, doubtful, kept, minted, replaced, removed,
failed, new, buckets_set, buckets_kept, unreached, away_datacenters, users: {restored, known, taken, unneeded}}, or with --close
{closed, unreached}. Buckets with jobs add jobs: [{bucket, pointers, empty, stale}]; if their repair fails, the status is 1.`

/** Counts go to standard output; keys that are not restored and progress go to standard error. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Merge a backup into a cluster of any size. Newer writes in the cluster are kept, siblings and contexts are preserved, and keys deleted since the backup stay deleted. With --mirror, the cluster is instead made identical to the backup. To continue an interrupted restore, run the same command again.'
    )
    .argument('[DIR]', 'the backup directory; optional with --close')
    .option(
      '--cut <ID>',
      'ID of the backup to restore (default: the latest that contains all buckets or, with --bucket, that bucket)'
    )
    .option('--dry-run', 'show what would happen to each record without writing anything')
    .option('--as-new', 'restore keys that were deleted since the backup as new writes, unless they have a value now')
    .option('--keep-deleted', 'skip keys that may have been deleted, instead of failing')
    .option(
      '--mirror',
      'also undo later writes and property changes, and delete keys that are not in the backup; lists these changes and asks for confirmation first'
    )
    .option('-y, --yes', 'with --mirror: do not ask for confirmation')
    .option('-b, --bucket <NAME>', 'include only this bucket, and leave out the users', bucketName)
    .option('--no-users', 'leave out the users, so that their tokens do not work in this cluster')
    .option('--keep-open', 'keep tombstones, because another backup of the same cluster will be restored next')
    .option(
      '--close',
      'finish a restore that was interrupted or kept open, without restoring anything; without DIR, finish all such restores'
    )
    .option('--no-verify', 'do not check the whole backup before restoring it')
  addConnectionOptions(addPaceOptions(command)).action(async (path: string | undefined, flags: Flags) => {
    checkFlags(command, path, flags)
    if (path === undefined) return closeOnly(terminal, undefined, flags)
    const directory = new BackupDirectory(path)
    const cut = await cutOf(terminal, directory, flags)
    if (flags.close === true) return closeOnly(terminal, cut, flags)
    const mayCreate = flags.dryRun !== true
    // A cut does not say which size limit its values were written under.
    await withCluster(terminal, { ...flags, mayCreate, newPairBytesMax: limits.pairBytesCeiling }, async cluster => {
      const requests = new CutRequests(cluster)
      const step = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
        interruptible(terminal, async signal => {
          const result = await work(signal)
          if (signal.aborted)
            throw new CommandFailure('interrupted: run the command again to continue, or finish the restore with --close')
          return result
        })
      if (flags.verify) await step(signal => checkSound(terminal, directory, cut, signal))
      if (flags.mirror === true && flags.yes !== true && flags.dryRun !== true) {
        const aside = { ...terminal, output: terminal.errors }
        const preview = await step(signal => restore(aside, directory, requests, cut, { ...flags, dryRun: true }, signal))
        await confirmMirror(terminal, preview, flags.bucket ?? cut.bucket)
      }
      await step(signal => restore(terminal, directory, requests, cut, flags, signal))
    })
  })
}

function checkFlags(command: Command, path: string | undefined, flags: Flags): void {
  if (path === undefined && flags.close !== true) throw new UsageError('DIR is missing: specify the backup directory')
  if (path === undefined) refuseUnused(command, ['--cut'], 'without DIR')
  if (flags.close === true && (flags.dryRun === true || flags.keepOpen === true || flags.asNew === true))
    throw new UsageError('--close does not restore anything: remove --dry-run, --as-new and --keep-open')
  const unusedByClose = ['--bucket', '--no-users', '--no-verify', '--in-flight', '--rate', '--mirror', '--keep-deleted']
  if (flags.close === true) refuseUnused(command, unusedByClose, 'with --close')
  if (flags.mirror === true) refuseUnused(command, ['--as-new', '--keep-deleted'], 'with --mirror')
  if (flags.asNew === true) refuseUnused(command, ['--keep-deleted'], 'with --as-new')
}

async function cutOf({ clock, errors }: Terminal, directory: BackupDirectory, flags: Flags): Promise<Manifest> {
  const { cut, warnings } =
    flags.cut === undefined
      ? await chooseCut(directory, { bucket: flags.bucket, isMirror: flags.mirror === true, nowMs: clock.wallMs() })
      : { cut: await directory.manifest(flags.cut), warnings: [] }
  for (const warning of warnings)
    await errors.write(`${flags.json === true ? JSON.stringify({ warning }) : `warning: ${warning}`}\n`)
  const misfit = misfitOf(cut, optionsOf(flags))
  if (misfit !== undefined) throw new UsageError(misfit)
  return cut
}

function confirmMirror(terminal: Terminal, { figures }: RestoreRun, bucket: string | null): Promise<void> {
  const target = bucket === null ? 'the whole cluster' : `the bucket ${bucket}`
  const question = `Make ${target} equal to the backup, which deletes ${counted(figures.removed, 'key')} and overwrites ${figures.replaced}?`
  return confirm(terminal, question, 'nothing was changed')
}

function optionsOf(flags: Flags): RestoreOptions {
  return {
    isDry: flags.dryRun === true,
    asNew: flags.asNew === true,
    isMirror: flags.mirror === true,
    keepsDeleted: flags.keepDeleted === true,
    bucket: flags.bucket,
    withUsers: flags.users,
    inFlightMax: flags.inFlight,
    bytesPerSecond: flags.rate * mebibyte,
    staysOpen: flags.keepOpen === true
  }
}

async function closeOnly(terminal: Terminal, cut: Manifest | undefined, flags: Flags): Promise<void> {
  let unreached: readonly string[] = []
  await withCluster(terminal, flags, async cluster => {
    unreached = await interruptible(terminal, () => endRestore(new CutRequests(cluster), terminal.clock, cut))
  })
  await terminal.output.write(
    flags.json === true ? `${JSON.stringify({ closed: unreached.length === 0, unreached })}\n` : `${closedText(unreached)}\n`
  )
  if (unreached.length > 0)
    throw new CommandFailure(`these hosts could not be notified that the restore has finished: ${unreached.join(', ')}`)
}

async function checkSound(terminal: Terminal, directory: BackupDirectory, cut: Manifest, signal: AbortSignal): Promise<void> {
  const work = new VerifyRun(directory, ({ file, what }) => progress.say(`damaged: ${printable(file)}: ${printable(what)}`))
  const { figures, damages } = work
  const progress = await startProgress(terminal, 'verify', cut.partitions, () => ({
    doneUnits: figures.done,
    text: counted(figures.records, 'record')
  }))
  try {
    await work.verify([cut.id], signal)
  } finally {
    await progress.end()
  }
  if (damages.length > 0)
    throw new CommandFailure(
      'the backup is damaged, and nothing was restored: choose another backup (carillon backup list), or use --no-verify to restore the data up to the first damaged record'
    )
}

async function restore(
  terminal: Terminal,
  directory: BackupDirectory,
  requests: CutRequests,
  cut: Manifest,
  flags: Flags,
  signal: AbortSignal
): Promise<RestoreRun> {
  const isDry = flags.dryRun === true
  const onWait = (ms: number): void =>
    warn(`a request was not answered: waiting ${Math.ceil(ms / 1_000)} s for it to expire, so that it cannot be applied later`)
  const run = new RestoreRun(requests, directory, terminal.clock, { ...optionsOf(flags), onWait }, refusal => {
    const refusals = figures[refusal.outcome]
    if (refusals <= refusalsShown) progress.say(refusalText(refusal, flags.json === true, isDry))
    else if (refusals === refusalsShown + 1) progress.say('… further keys are counted but not listed')
  })
  const { figures } = run
  const { records, is_partial: isPartial, unread, away_datacenters: away } = shownOf(cut)
  const progress = await startProgress(terminal, 'restore', records, () => ({
    doneUnits: figures.records,
    text: `${figures.records} of ${records} records, ${figures.failed} failed${run.jobs.pointers === 0 ? '' : `, ${counted(run.jobs.pointers, 'job')}`}`
  }))
  if (isPartial) progress.say(`backup ${cut.id} is partial: ${unread.join(', ')} could not be read when the backup was made`)
  const warn = (warning: string): void =>
    progress.say(flags.json === true ? JSON.stringify({ warning }) : `warning: ${printable(warning)}`)
  for (const dc of away)
    warn(`backup ${cut.id} may be missing writes from datacenter ${dc}, because some of its hosts did not answer`)
  if (cut.users === undefined && cut.bucket === null && flags.users && flags.bucket === undefined && flags.json !== true)
    progress.say(`backup ${cut.id} was made without users: if the cluster had any, add them with carillon user add`)
  try {
    await run.run(cut, signal)
    for (const dc of run.unseenDatacenters)
      warn(
        `datacenter ${dc} is unreachable or behind, so its latest writes will not be undone: run --mirror again once they have arrived`
      )
    if (flags.bucket !== undefined && figures.records === 0 && !signal.aborted && flags.json !== true)
      progress.say(`warning: backup ${cut.id} has no records of the bucket ${flags.bucket}`)
  } finally {
    await progress.end()
    await print(terminal, flags, cut, run)
  }
  if (signal.aborted) return run
  if (figures.failed > 0)
    throw new CommandFailure(
      `${counted(figures.failed, 'record')} could not be ${isDry ? 'compared' : 'restored, and the restore stays open'}: run the command again when the hosts are healthy`
    )
  if (figures.doubtful > 0)
    throw new CommandFailure(
      `the cluster cannot tell whether its own state or the backup is correct for ${counted(figures.doubtful, 'key')}: run the command again with --as-new to restore all keys that have no value, with --keep-deleted to leave them as they are, or with --mirror to make all keys equal to the backup. See docs/recovery.md#resolve-doubtful-keys-in-a-restore`
    )
  if (run.groupsFailure !== undefined)
    throw new CommandFailure(
      `some consumer groups were not restored, and will start without reporting a gap unless you run the restore again: ${printable(run.groupsFailure)}`
    )
  return run
}

async function print(terminal: Terminal, flags: Flags, cut: Manifest, run: RestoreRun): Promise<void> {
  const { figures, unreached, users, steps } = run
  const { bucketsSet, bucketsKept, new: fresh, ...rest } = figures
  const isDry = flags.dryRun === true
  if (flags.json === true) {
    const text = {
      cut: cut.id,
      bucket: flags.bucket ?? cut.bucket,
      dry_run: isDry,
      ...rest,
      new: fresh,
      buckets_set: bucketsSet,
      buckets_kept: bucketsKept,
      unreached,
      away_datacenters: run.unseenDatacenters,
      ...(run.jobs.repaired.length > 0 && { jobs: run.jobs.repaired }),
      users: users ?? null
    }
    return terminal.output.write(`${JSON.stringify(text)}\n`)
  }
  const would = isDry ? 'would be ' : ''
  const outcomes = [
    [fresh, `${would}restored`],
    [rest.minted, `${would}written as new values`],
    [rest.replaced, `${would}overwritten`],
    [rest.merged, `${would}merged with existing versions`],
    [rest.known, 'already present']
  ] as const
  const counts = outcomes.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`)
  const lines = [`backup ${cut.id}: ${counted(rest.records, 'record')}${counts.length === 0 ? '' : `: ${counts.join(', ')}`}`]
  if (cut.bucket !== null) lines.push(`the backup holds only the bucket ${cut.bucket}`)
  if (flags.mirror === true) lines.push(`${counted(rest.removed, 'key')} ${would}deleted`)
  const deleted = rest.deleted + rest.obsolete
  if (deleted > 0)
    lines.push(
      `${counted(deleted, 'record')} not restored, because ${deleted === 1 ? 'its key was' : 'their keys were'} deleted after the backup: --as-new writes such keys as new values`
    )
  if (rest.doubtful > 0)
    lines.push(`${rest.doubtful} not restored, although the cluster may have lost them or may hold older values`)
  if (rest.kept > 0) lines.push(`${rest.kept} left with values that differ from the backup: --mirror overwrites such keys`)
  if (rest.failed > 0) lines.push(`${rest.failed} failed`)
  if (bucketsSet > 0) lines.push(`properties of ${counted(bucketsSet, 'bucket')} ${would}restored`)
  if (bucketsKept > 0) lines.push(`properties of ${counted(bucketsKept, 'bucket')} ${would}left as they are`)
  for (const step of steps) lines.push(...stepLines(step, flags.mirror === true, would))
  lines.push(...run.jobs.repaired.map(repairedText))
  if (users !== undefined) lines.push(...userLines(users, would))
  if (unreached.length > 0) lines.push(closedText(unreached))
  return terminal.output.write(`${lines.join('\n')}\n`)
}

function stepLines({ bucket, action, present, wanted }: BucketStep, isMirror: boolean, would: string): string[] {
  const [before, after] = [present, wanted].map(properties => printable(JSON.stringify(properties)))
  if (action === 'removed') return [`bucket ${bucket}: its properties were removed after the backup, so ${after} is not restored`]
  if (!isMirror || action === 'keep') return []
  const emptied = action === 'recreate' ? `; any keys of the other type ${would}deleted first` : ''
  return [`bucket ${bucket}: ${before} ${would}changed to ${after}${emptied}`]
}

function userLines({ restored, known, taken, unneeded }: UsersRestored, would: string): string[] {
  const lines: string[] = []
  if (restored.length > 0) lines.push(`${counted(restored.length, 'user')} ${would}restored`)
  if (known.length > 0) lines.push(`${counted(known.length, 'user')} already present, or changed since the backup`)
  if (taken.length > 0)
    lines.push(`not restored, because these names belong or belonged to other users of this cluster: ${taken.join(', ')}`)
  if (unneeded.length > 0)
    lines.push(
      `${counted(unneeded.length, 'user')} not restored, because this cluster requires no credentials: set a token, and restore again`
    )
  return lines
}

function closedText(unreached: readonly string[]): string {
  return unreached.length === 0
    ? 'the restore is closed: tombstones can be purged again'
    : `${unreached.join(', ')} could not be notified that the restore has finished, so tombstones are still kept: run carillon restore --close`
}

const reasons: Partial<Record<RestoreOutcome, string>> = {
  deleted: 'it was deleted after the backup',
  obsolete: 'it was deleted after the backup, and its tombstone was purged',
  doubtful: 'its value, or a part of it, was either deleted or lost',
  replaced: 'it differs from the backup',
  removed: 'the backup has no value for it'
}

function refusalText({ key, outcome, why }: NotRestored, isJson: boolean, isDry: boolean): string {
  const bucket = bucketOf(key)
  const name = keyText(keyBytesOf(key))
  if (isJson) return JSON.stringify({ bucket, key: name, outcome, ...(why === '' ? {} : { why }) })
  const would = isDry && (outcome === 'replaced' || outcome === 'removed') ? 'would be ' : ''
  const reason = why === differing.why ? 'it differs from the backup, and may be older or newer' : reasons[outcome]
  return `${would}${outcome}: ${bucket} ${printable(name)}: ${reason ?? printable(why)}`
}
