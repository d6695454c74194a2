import type { Command } from 'commander'
import { bytesText, printable, counted } from '../../api/wording.ts'
import { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import { BackupDiskFull, backupDefaults, type BackupFigures, type BackupOptions, BackupRun } from '../../ops/backup/backup-run.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import { awayDuring, type Manifest } from '../../ops/backup/manifest.ts'
import { Interrupted } from '../../ops/backup/part-backup.ts'
import type { Damage } from '../../ops/backup/part-check.ts'
import { planPrune, prune } from '../../ops/backup/prune.ts'
import { VerifyRun } from '../../ops/backup/verify-run.ts'
import { addDefaultSubcommand } from '../help-layout.ts'
import { interruptible } from '../interruption.ts'
import { addConnectionOptions, bucketName, type ConnectionFlags, wholeOption, withCluster } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { tableOf } from '../text/table.ts'

interface CreateFlags extends ConnectionFlags {
  readonly incremental?: boolean
  readonly resume?: boolean
  readonly partial?: boolean
  readonly verify?: boolean
  readonly bucket?: string
  readonly users: boolean
  readonly inFlight: number
  readonly rate: number
  readonly patience: number
}

interface ReadFlags {
  readonly cut?: string
  readonly json?: boolean
}

interface PruneFlags {
  readonly keep: number
  readonly dryRun?: boolean
  readonly json?: boolean
}

const mebibyte = 1024 * 1024

export const notes = {
  create: `
If a partition cannot be read or the command is interrupted, no backup is created and the exit status is 1. The hosts report the
time of the backup in their metrics, unless it is partial, covers only one bucket, or fails --verify.

--json prints {id, parent, cluster, cluster_id, bucket, began, ended, partitions, records, tombstones, bytes, proven_partitions,
unread, away_datacenters, is_partial, users, unchanged_partitions, records_read, bytes_read}.`,
  verify: `
--json prints {cuts, segments, records, bytes, unused_segments, damages: [{cut, partition, file, what}], interrupted}.`,
  list: '--json prints {cuts}. Each entry has the same form as the output of carillon backup create, without the counts of what was read.',
  prune: `
--keep applies separately to each cluster, and to the backups of each single bucket. Backups that are partial or have a missing
file do not count toward it. If a backup is running or a manifest cannot be read, nothing is deleted and the exit status is 1.
Files that were not written by a backup are never deleted.

--json prints {dry_run, kept, deleted, files, bytes}; kept and deleted are the ids of backups.`
}

/** `backup DIR` means `backup create DIR`. The other subcommands need only the directory. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Back up the cluster to a directory, or verify, list or prune the backups there.')
  defineCreate(command, terminal)
  const verify = command
    .command('verify')
    .summary('check every file of a backup')
    .description(
      'Check everything that a restore would read: the hash of each file, the checksum of each record, and the Merkle root of each partition. If anything is damaged, the command lists it and exits with status 1.'
    )
    .argument('DIR', 'the backup directory')
  addReadOptions(verify).action((path: string, flags: ReadFlags) => verifyCuts(terminal, new BackupDirectory(path), flags))
  const list = command
    .command('list')
    .summary('list the backups in a directory')
    .description('List the backups in a directory, oldest first.')
    .argument('DIR', 'the backup directory')
    .option('--json', 'print the output as JSON')
  list.action((path: string, flags: ReadFlags) => listCuts(terminal, new BackupDirectory(path), flags))
  command
    .command('prune')
    .summary('delete old backups')
    .description('Delete all but the latest backups, along with the files that the remaining backups do not need.')
    .argument('DIR', 'the backup directory')
    .addOption(wholeOption('--keep <N>', 'number of complete backups to keep', 1, 100_000).makeOptionMandatory())
    .option('--dry-run', 'show what would be deleted without deleting anything')
    .option('--json', 'print the output as JSON')
    .action((path: string, flags: PruneFlags) => pruneCuts(terminal, new BackupDirectory(path), flags))
}

function addReadOptions(command: Command): Command {
  return command
    .option('--cut <ID>', 'verify only the backup with this ID (default: all)')
    .option('--json', 'print the output as JSON')
}

/** `--in-flight` and `--rate`, shared by backup and restore. */
export function addPaceOptions(command: Command): Command {
  return command
    .addOption(
      wholeOption('--in-flight <N>', 'number of partitions to process at once', 1, 64).default(backupDefaults.inFlightMax)
    )
    .addOption(
      wholeOption(
        '--rate <MIB>',
        'maximum rate in MiB per second; the command slows down while the hosts are busy',
        1,
        1024
      ).default(backupDefaults.bytesPerSecond / mebibyte)
    )
}

function defineCreate(command: Command, terminal: Terminal): void {
  const create = addDefaultSubcommand(command, 'create')
    .summary('back up the cluster')
    .description(
      'Back up the cluster. The backup contains every write that was acknowledged before it began, and possibly some later ones. It appears in the directory only when it is complete.'
    )
    .argument('DIR', 'the backup directory, which is created if it does not exist')
    .option('-i, --incremental', 'read and write only what has changed since the latest backup')
    .option('--verify', 'verify the new backup afterwards, including the files that it shares with earlier backups')
    .option('--resume', 'continue an interrupted backup')
    .option('-b, --bucket <NAME>', 'include only this bucket, and leave out the users', bucketName)
    .option('--no-users', 'leave out the users, with their grants and the hashes of their tokens')
    .option('--partial', 'continue even if unavailable hosts may hold the only copy of a write, and report those hosts')
    .addOption(
      wholeOption('--patience <SECONDS>', 'how long to retry a partition that cannot be read, in seconds', 0, 86_400).default(
        backupDefaults.patienceMs / 1_000
      )
    )
  addConnectionOptions(addPaceOptions(create)).action((path: string, flags: CreateFlags) =>
    withCluster(terminal, flags, cluster =>
      interruptible(terminal, async signal => {
        const options: BackupOptions = {
          isIncremental: flags.incremental === true,
          isResumed: flags.resume === true,
          isPartial: flags.partial === true,
          bucket: flags.bucket,
          withUsers: flags.users,
          inFlightMax: flags.inFlight,
          bytesPerSecond: flags.rate * mebibyte,
          patienceMs: flags.patience * 1_000
        }
        const directory = new BackupDirectory(path)
        const requests = new CutRequests(cluster)
        const work = new BackupRun(requests, directory, terminal.clock, options, line => progress.say(line))
        const { figures } = work
        const progress = await startProgress(terminal, 'backup', 100, () => ({
          doneUnits: figures.partitions === 0 ? 0 : (100 * figures.done) / figures.partitions,
          text: figuresText(figures)
        }))
        try {
          const cut = await work.run(signal)
          if (flags.verify === true) await checkCut(directory, cut, signal, line => progress.say(line))
          await work.report(cut)
          await printCut(terminal, flags, cut, figures)
        } catch (error) {
          if (error instanceof BackupDiskFull) throw new CommandFailure(error.message)
          if (!(error instanceof Interrupted)) throw error
          throw new CommandFailure(
            `interrupted after ${figures.done} of ${figures.partitions} partitions: run the command again with --resume to continue`
          )
        } finally {
          await progress.end()
        }
      })
    )
  )
}

async function checkCut(directory: BackupDirectory, { id }: Manifest, signal: AbortSignal, say: (line: string) => void) {
  const check = new VerifyRun(directory, damage => say(damageText(damage)))
  await check.verify([id], signal)
  if (check.damages.length > 0)
    throw new CommandFailure(`backup ${id} is damaged: check the disk, and make a new backup without --incremental`)
  if (signal.aborted)
    throw new CommandFailure(`backup ${id} is complete, but its verification was interrupted: run carillon backup verify`)
}

function figuresText({ done, partitions, unchanged, read, readBytes }: BackupFigures): string {
  const same = unchanged === 0 ? '' : `, ${unchanged} unchanged`
  return `${done} of ${partitions} partitions${same}, ${counted(read, 'record')} read, ${bytesText(readBytes)}`
}

async function printCut(terminal: Terminal, flags: CreateFlags, cut: Manifest, figures: BackupFigures): Promise<void> {
  const shown = shownOf(cut)
  const { unchanged, read, readBytes } = figures
  if (flags.json === true) {
    const text = JSON.stringify({ ...shown, unchanged_partitions: unchanged, records_read: read, bytes_read: readBytes })
    return terminal.output.write(`${text}\n`)
  }
  const same = cut.parent === null ? '' : `, ${unchanged} of ${cut.partitions} partitions unchanged since the previous backup`
  const lines = [
    `backup ${cut.id}: ${counted(shown.records, 'record')}, ${bytesText(shown.bytes)}; ${read} read (${bytesText(readBytes)})${same}`
  ]
  if (cut.bucket !== null && shown.records === 0)
    await terminal.errors.write(`warning: the bucket ${cut.bucket} has no records\n`)
  if (shown.users !== null && shown.users > 0) lines.push(`with ${counted(shown.users, 'user')}`)
  if (shown.unread.length > 0)
    lines.push(
      shown.is_partial
        ? `PARTIAL: ${shown.unread.join(', ')} could not be read; writes that were stored only there are missing`
        : `without ${shown.unread.join(', ')}: the other replicas hold every write that a quorum acknowledged`
    )
  return terminal.output.write(`${lines.join('\n')}\n`)
}

/** A cut as JSON shows it. */
export function shownOf(cut: Manifest) {
  const sum = (figureOf: (part: Manifest['parts'][number]) => number) =>
    cut.parts.reduce((total, part) => total + figureOf(part), 0)
  return {
    id: cut.id,
    parent: cut.parent,
    cluster: cut.cluster,
    cluster_id: cut.cluster_id,
    bucket: cut.bucket,
    began: cut.began,
    ended: cut.ended,
    partitions: cut.partitions,
    records: sum(part => part.records),
    tombstones: sum(part => part.tombstones),
    bytes: sum(part => part.bytes),
    proven_partitions: sum(part => (part.isProven ? 1 : 0)),
    unread: [...new Set(cut.parts.flatMap(part => part.unread))].sort(),
    away_datacenters: awayDuring(cut),
    is_partial: cut.isPartial,
    users: cut.users === undefined ? null : Object.values(cut.users).filter(({ isRemoved }) => isRemoved !== true).length
  }
}

async function verifyCuts(terminal: Terminal, directory: BackupDirectory, flags: ReadFlags): Promise<void> {
  await interruptible(terminal, async signal => {
    const ids = flags.cut === undefined ? await directory.cuts() : [flags.cut]
    if (ids.length === 0) throw new CommandFailure(`${directory.path} holds no complete backup`)
    const work = new VerifyRun(directory, damage => progress.say(damageText(damage)))
    const { figures, damages } = work
    const progress = await startProgress(terminal, 'verify', 100, () => ({
      doneUnits: figures.partitions === 0 ? 0 : (100 * figures.done) / figures.partitions,
      text: `${counted(figures.segments, 'file')}, ${counted(figures.records, 'record')}, ${damages.length} damaged`
    }))
    try {
      await work.verify(ids, signal)
    } finally {
      await progress.end()
    }
    const { segments, records, bytes } = figures
    const unused = flags.cut === undefined ? await work.unused() : 0
    const text =
      flags.json === true
        ? JSON.stringify({
            cuts: ids.length,
            segments,
            records,
            bytes,
            unused_segments: unused,
            damages,
            interrupted: signal.aborted
          })
        : `${counted(ids.length, 'backup')}, ${counted(segments, 'file')}, ${counted(records, 'record')}, ${bytesText(bytes)}: ${damages.length === 0 ? 'no damage' : `${damages.length} damaged`}${unused === 0 ? '' : `; ${unused} files are not part of any backup`}`
    await terminal.output.write(`${text}\n`)
    if (signal.aborted) throw new CommandFailure('interrupted before everything was checked')
    if (damages.length > 0)
      throw new CommandFailure(`the backup has ${counted(new Set(damages.map(({ file }) => file)).size, 'damaged file')}`)
  })
}

function damageText({ cut, partition, file, what }: Damage): string {
  const place = partition === null ? '' : `, partition ${partition}`
  return `damaged: backup ${cut}${place}: ${printable(file)}: ${printable(what)}`
}

async function listCuts(terminal: Terminal, directory: BackupDirectory, { json }: ReadFlags): Promise<void> {
  const cuts = []
  for (const id of await directory.cuts()) cuts.push(shownOf(await directory.manifest(id)))
  if (json === true) return terminal.output.write(`${JSON.stringify({ cuts })}\n`)
  const rows = cuts.map(cut => [
    cut.id,
    cut.parent ?? '',
    cut.cluster,
    cut.bucket ?? 'all',
    cut.began,
    String(cut.records),
    bytesText(cut.bytes),
    cut.is_partial
      ? `partial: without ${cut.unread.join(', ')}`
      : cut.away_datacenters.length > 0
        ? `may be missing writes from ${printable(cut.away_datacenters.join(', '))}`
        : 'complete'
  ])
  await terminal.output.write(
    await tableOf(terminal.output, ['BACKUP', 'PARENT', 'CLUSTER', 'BUCKET', 'BEGAN', 'RECORDS', 'SIZE', 'STATE'], rows)
  )
}

async function pruneCuts(terminal: Terminal, directory: BackupDirectory, flags: PruneFlags): Promise<void> {
  const plan = await planPrune(directory, flags.keep, terminal.clock.wallMs())
  for (const id of plan.misdated)
    await terminal.errors.write(
      `warning: backup ${id} has a start time in the future, so it is kept but does not count toward --keep\n`
    )
  const isDry = flags.dryRun === true
  if (!isDry) await prune(directory, plan)
  const { kept, deleted } = plan
  const [files, bytes] = [plan.files.length, plan.files.reduce((sum, file) => sum + file.bytes, 0)]
  if (flags.json === true) return terminal.output.write(`${JSON.stringify({ dry_run: isDry, kept, deleted, files, bytes })}\n`)
  const done = isDry ? 'would be deleted' : 'deleted'
  const total = `${counted(deleted.length, 'backup')} and ${counted(files, 'file')} ${done} (${bytesText(bytes)}), ${counted(kept.length, 'backup')} kept`
  await terminal.output.write(`${[...deleted.map(id => `backup ${id} ${done}`), total].join('\n')}\n`)
}
