import { type Command, Option } from 'commander'
import { keyLine, textOfKey } from '../../api/key-text.ts'
import { counted, durationText } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { wireOfJobStates } from '../../model/wire-version.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import { JobRepair } from '../../ops/jobs/job-repair.ts'
import { failedStates } from '../../model/jobs/job-record.ts'
import {
  changedText,
  changeSteps,
  errorLines,
  type FailedState,
  type JobsShown,
  type JobVerb,
  remarksOnCounts,
  remarksOnFailures,
  remarksOnList
} from '../../ops/jobs/job-words.ts'
import { confirm } from '../confirmation.ts'
import { askAdmin, describeCluster } from '../connection/cluster-shapes.ts'
import { defineForward } from '../forward/forward-command.ts'
import { addDefaultSubcommand } from '../help-layout.ts'
import { interruptible } from '../interruption.ts'
import { repairedText } from '../job-repairs.ts'
import {
  addAdminOptions,
  addConnectionOptions,
  type AdminFlags,
  bucketName,
  type ConnectionFlags,
  keyOfArgument,
  wholeOption,
  withCluster
} from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'
import { widthOf, wrapped } from '../text/wrapping.ts'

interface BucketFlag {
  readonly bucket?: string
}

interface ListFlags extends AdminFlags, BucketFlag {
  readonly limit: number
}

interface ChangeFlags extends AdminFlags, BucketFlag {
  readonly all?: boolean
  readonly name?: string
  readonly state?: FailedState
  readonly yes?: boolean
}

const timeoutMsDefault = 15_000
const bucketHeadings = ['BUCKET', 'RUNNING', 'DUE', 'LATE', 'PARKED', 'FAILING', 'OLDEST DUE']
const failureHeadings = ['FAILED JOB', 'BUCKET', 'PARKED', 'FAILING', 'ERRORS']
const jobHeadings = ['KEY', 'JOB', 'BUCKET', 'STATE', 'FOR', 'ATTEMPTS', 'ERROR']
const none = 'no bucket has jobs\n'
const changes = [
  { verb: 'retry', summary: 'retry a parked or failed job now, and reset its attempt count', done: 'is due now' },
  { verb: 'cancel', summary: 'remove a job; an attempt that is already running continues', done: 'was cancelled' }
] as const

export const notes = `
A job is due if its scheduled time has passed and it is not running. After a minute it also counts as late. A parked job has used
up its attempts or failed permanently. A failing job will be retried, and may also count as due or running. Other jobs that are
scheduled for later are not counted. In each bucket, counting stops after ${limits.jobsCountedMax} jobs whose scheduled time has
passed, and after the same number of failing and parked jobs. The exit status is 1 if a bucket could not be counted or repaired.
--json prints {buckets, jobs}. If jobs have failed, it adds failures (by name) and causes (by name and error).

The list subcommand shows only jobs whose keys you may read. The retry and cancel subcommands require a grant to write the key.
The repair subcommand requires the operator role or a grant to write the whole bucket, and is safe to run while applications are
running.

The forward subcommand sends {bucket, key, name, data, id, attempt} to the service. A 2xx status, or a NATS reply without
Nats-Service-Error, completes the job. Status 422 parks the job, and other failures are retried. Each failure is printed. After
SIGINT or SIGTERM, the command exits once its running jobs have finished.`

export function define(command: Command, terminal: Terminal): void {
  const listing = addDefaultSubcommand(command, 'list')
    .summary('count and list the jobs that are running, due, late, failing or parked')
    .option('-b, --bucket <NAME>', 'list only the jobs of this bucket', bucketName)
    .addOption(wholeOption('--limit <N>', 'maximum number of jobs to list in each state', 1, limits.jobsCountedMax).default(20))
  addAdminOptions(listing, timeoutMsDefault).action((flags: ListFlags) => list(terminal, flags))
  for (const each of changes) {
    const changing = command
      .command(each.verb)
      .summary(each.summary)
      .argument('[KEY]', 'the key, as shown by the list subcommand')
      .argument('[NAME]', 'name of the job')
      .option('--all', 'apply to all parked and failing jobs of the bucket, instead of KEY and NAME')
      .option('--name <NAME>', 'with --all: only the jobs with this name')
      .addOption(new Option('--state <STATE>', 'with --all: only the jobs in this state').choices(failedStates))
      .option('-y, --yes', 'do not ask for confirmation before cancelling all jobs')
      .option('-b, --bucket <NAME>', 'bucket of the job (default: the only bucket that has jobs)', bucketName)
    addAdminOptions(changing, timeoutMsDefault).action(
      (key: string | undefined, name: string | undefined, flags: ChangeFlags) => {
        if (flags.all === true && key === undefined) return changeAll(terminal, each.verb, flags)
        if (key === undefined || name === undefined || (flags.all ?? flags.name ?? flags.state) !== undefined)
          throw new UsageError('give either KEY and NAME, or --all with an optional --name and --state')
        return change(terminal, each, keyOfArgument(key, false), name, flags)
      }
    )
  }
  const repairing = command
    .command('repair')
    .summary('make all jobs visible to workers again after data loss, and remove stale entries')
    .option('-b, --bucket <NAME>', 'repair only this bucket', bucketName)
  addConnectionOptions(repairing).action((flags: ConnectionFlags & BucketFlag) => repair(terminal, flags))
  defineForward(command, terminal)
}

function list(terminal: Terminal, { bucket, limit, ...flags }: ListFlags): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const shown = await askAdmin(cluster, 'jobs', { bucket, limit }, flags.timeout, 'jobs')
    await terminal.output.write(flags.json === true ? jsonLine(cluster, shown) : await listText(terminal, shown))
    const failed = shown.buckets.filter(({ failure }) => failure !== undefined)
    if (failed.length > 0) throw new CommandFailure(`the jobs of ${counted(failed.length, 'bucket')} could not be counted`)
  })
}

async function listText({ output }: Terminal, shown: JobsShown): Promise<string> {
  if (shown.buckets.length === 0) return none
  const counts = shown.buckets.map(({ bucket, running, due, late, parked, failing, oldest_due_ms: oldestMs = 0 }) => [
    bucket,
    ...[running, due, late, parked, failing].map(count => count ?? '?'),
    oldestMs === 0 ? '' : durationText(oldestMs / 1_000)
  ])
  const jobs = shown.jobs.map(({ key, name, bucket, state, age_ms: ageMs, attempts, error }) => {
    return [keyLine(Buffer.from(key)), name, bucket, state, durationText(ageMs / 1_000), attempts, error ?? '']
  })
  const failures = (shown.failures ?? []).map(each => [
    each.name,
    each.bucket,
    each.parked,
    each.failing,
    errorLines(each, 1).join('; ')
  ])
  const remarks = [...remarksOnCounts(shown), ...remarksOnFailures(shown), ...remarksOnList(shown)]
  if (shown.jobs.some(({ state }) => state === 'parked'))
    remarks.push(
      'A parked job stays until you run carillon jobs retry KEY JOB, or carillon jobs cancel KEY JOB. Both also take --all.'
    )
  const parts = [await tableOf(output, bucketHeadings, counts)]
  if (failures.length > 0) parts.push(await tableOf(output, failureHeadings, failures))
  if (jobs.length > 0) parts.push(await tableOf(output, jobHeadings, jobs))
  parts.push(`${remarks.flatMap(each => wrapped(each, widthOf(output))).join('\n')}\n`)
  return parts.join('\n')
}

function change(
  terminal: Terminal,
  { verb, done }: (typeof changes)[number],
  bytes: Uint8Array,
  name: string,
  { bucket, ...flags }: AdminFlags & BucketFlag
): Promise<void> {
  const key = textOfKey(Buffer.from(bytes))
  if (key === undefined) throw new UsageError('the key of a job must be text: enter the key as shown by carillon jobs')
  return withCluster(terminal, flags, async cluster => {
    const job = await askAdmin(cluster, `job-${verb}`, { bucket, key, name }, flags.timeout, 'id')
    const text = `the job ${name} of ${keyLine(bytes)} in ${job.bucket} ${done}\n`
    await terminal.output.write(flags.json === true ? jsonLine(cluster, job) : text)
  })
}

async function changeAll(terminal: Terminal, verb: JobVerb, { bucket, name, state, yes, ...flags }: ChangeFlags): Promise<void> {
  const which = `${name === undefined ? '' : ` named ${name}`}${bucket === undefined ? '' : ` in ${bucket}`}`
  if (verb === 'cancel' && yes !== true)
    await confirm(
      terminal,
      `Cancel all ${state ?? 'parked and failing'} jobs${which}? They will never run.`,
      'no job was cancelled'
    )
  await withCluster(terminal, flags, async cluster => {
    if (state !== undefined && ((await describeCluster(cluster, flags.timeout)).wire ?? 0) < wireOfJobStates)
      throw new CommandFailure(
        'some hosts run a release that does not support --state: upgrade all hosts first, or give KEY and NAME'
      )
    let sums = { changed: 0, forbidden: 0 }
    const progress = await startProgress(terminal, verb, 0, () => ({ doneUnits: sums.changed, text: changedText(verb, sums) }))
    try {
      await interruptible(terminal, async signal => {
        const take = (cursor: string) => {
          if (signal.aborted) throw new CommandFailure('the command was interrupted')
          return askAdmin(cluster, `jobs-${verb}`, { bucket, name, state, cursor }, flags.timeout, 'changed')
        }
        for await (const each of changeSteps(take)) sums = each
      })
    } catch (error) {
      await progress.end()
      if (sums.changed > 0)
        await terminal.errors.write(`at least ${changedText(verb, sums)}: run the command again for the remaining jobs\n`)
      throw error
    }
    await progress.end()
    await terminal.output.write(flags.json === true ? jsonLine(cluster, sums) : `${changedText(verb, sums)}\n`)
    if (sums.forbidden > 0)
      throw new CommandFailure('your grants do not cover all jobs: ask for a grant to write the whole bucket')
  })
}

function repair(terminal: Terminal, { bucket, ...flags }: ConnectionFlags & BucketFlag): Promise<void> {
  return withCluster(terminal, flags, async cluster => {
    const work = new JobRepair(new CutRequests(cluster), terminal.clock)
    const buckets = bucket === undefined ? await work.buckets() : [{ bucket }]
    const progress = await startProgress(terminal, 'repair', 0, () => ({
      doneUnits: work.pointers,
      text: `${counted(work.pointers, 'pointer')} written`
    }))
    try {
      await interruptible(terminal, signal => work.run(buckets, signal))
    } finally {
      await progress.end()
    }
    const text = buckets.length === 0 ? none : work.repaired.map(each => `${repairedText(each)}\n`).join('')
    await terminal.output.write(flags.json === true ? jsonLine(cluster, { buckets: work.repaired }) : text)
    work.check()
  })
}
