import { StoreError } from '../../api/client/errors.ts'
import { counted, durationText } from '../../api/wording.ts'
import { wireOfJobStates, wireRange } from '../../model/wire-version.ts'
import type { GroupShown, GroupsShown } from '../groups/groups.ts'
import { failuresOf } from '../jobs/job-failures.ts'
import type { FailedCounts, FailedState, JobBucketShown, JobsShown } from '../jobs/job-words.ts'
import type { Finding } from './finding.ts'

/** The thresholds of the alerts. */
const failingMsMax = 2 * 60_000
const behindMsMax = 5 * 60_000

/** Names of jobs in one finding. */
const namesMax = 3

/** A list that could not be read. It has only the code of the fault, whose text may name what grants hide. */
interface Unread {
  readonly unread: string
}

/** The jobs and groups, as far as the caller may see them. Undefined if the cluster runs a release without them. */
export interface ProgramFacts {
  readonly jobs?: JobsShown | Unread | undefined
  readonly groups?: GroupsShown | Unread | undefined
}

export function asUnread(error: unknown): Unread {
  if (error instanceof StoreError) return { unread: error.code }
  throw error
}

export function unreadFinding(what: string, { unread }: Unread, command = what): Finding {
  return found(false, 'not_checked', `the ${what} could not be checked (${unread})`, `run carillon ${command}`)
}

/** What is wrong with the work of users' programs. @param wire the version that all hosts speak */
export function programFindings(
  { jobs = { buckets: [], jobs: [] }, groups = { groups: [] } }: ProgramFacts,
  wire: number = wireRange.most
): Finding[] {
  return [
    ...('unread' in jobs ? [unreadFinding('jobs', jobs)] : jobs.buckets.flatMap(each => jobFindings(each, jobs, wire))),
    ...('unread' in groups ? [unreadFinding('groups', groups)] : groups.groups.flatMap(each => groupFinding(each) ?? []))
  ]
}

function jobFindings(shown: JobBucketShown, jobs: JobsShown, wire: number): Finding[] {
  const { bucket, more = false, failure, oldest_due_ms: dueMs = 0, oldest_failing_ms: failingMs = 0 } = shown
  const listing = `carillon jobs --bucket ${bucket}`
  const retry = (state: FailedState): string => `fix the cause, then run ${retryText(jobs, bucket, state, wire)}`
  const about = (state: 'parked' | 'failing' | 'late', isProblem: boolean, remedy: string, oldestMs?: number): Finding[] => {
    const count = shown[state] ?? 0
    if (count === 0) return []
    const what = `${more ? 'at least ' : ''}${counted(count, 'job')} of ${bucket} ${count === 1 ? 'is' : 'are'} ${state}`
    const age = oldestMs === undefined ? '' : `, for up to ${durationText(oldestMs / 1_000)}`
    const why = state === 'late' ? '' : failureText(jobs, shown, state)
    return [found(isProblem, `jobs_${state}`, what + age + why, remedy)]
  }
  return [
    ...about('parked', true, retry('parked')),
    ...about('failing', failingMs > failingMsMax, `${retry('failing')}, or wait for the next attempts`, failingMs),
    ...about('late', dueMs > behindMsMax, `start or add workers that handle them; ${listing} names them`, dueMs),
    ...(failure === undefined
      ? []
      : [found(false, 'jobs_unmeasured', `the jobs of ${bucket} could not be counted`, `see the reason in ${listing}`)])
  ]
}

/** Retries only the jobs whose error the finding shows. Once they succeed, it names the next ones. */
function retryText(jobs: JobsShown, bucket: string, state: FailedState, wire: number): string {
  if (wire < wireOfJobStates) return `carillon jobs retry KEY JOB --bucket ${bucket} for each of them`
  const name = failedNames(jobs, bucket, state)[0]?.name ?? 'JOB'
  return `carillon jobs retry --all --bucket ${bucket} --name ${name} --state ${state}`
}

function failedNames({ failures, causes = [] }: JobsShown, bucket: string, state: FailedState) {
  return mostFirst(failures ?? failuresOf(causes), state).filter(row => row.bucket === bucket)
}

function mostFirst<T extends FailedCounts>(rows: readonly T[], state: FailedState): T[] {
  return rows.filter(row => row[state] > 0).sort((one, other) => other[state] - one[state])
}

/** The names with the most jobs in a state, and an error of the first, after a colon. Empty if the caller sees none. */
function failureText(jobs: JobsShown, shown: JobBucketShown, state: FailedState): string {
  const named = failedNames(jobs, shown.bucket, state).slice(0, namesMax)
  const [first] = named
  if (first === undefined) return ''
  const rest = named.reduce((count, row) => count - row[state], shown[state] ?? 0)
  // Hosts of earlier releases send only the most frequent errors, so the rest may have the same names.
  const bound = jobs.failures === undefined && rest > 0 ? 'at least ' : ''
  const names = [...named.map(row => `${bound}${row[state]} named ${row.name}`), ...(rest > 0 ? [`and ${rest} more`] : [])]
  const [commonest] = mostFirst(first.errors, state)
  if (commonest === undefined) return `: ${names.join(', ')}`
  const line = commonest.error.replace(/\s+/g, ' ')
  const error = `the job ${first.name} failed with “${line}”${commonest[state] < first[state] ? ', among other errors' : ''}`
  return names.length === 1 ? `: ${error}` : `: ${names.join(', ')}; ${error}`
}

function groupFinding(group: GroupShown): Finding | undefined {
  const { failing_count: count = 0, failing = [], behind_ms: behindMs } = group
  const name = `the group ${group.group} of ${group.bucket}${group.prefix === '' ? '' : ` with the prefix ${group.prefix}`}`
  const flags = groupFlags(group)
  if (count > 0) {
    // Without a grant for the keys, only the age of the oldest unconfirmed change is known.
    const isProblem = (failing[0]?.age_ms ?? behindMs) > failingMsMax
    const remedy = `fix its consumer, or give up on a change with carillon groups skip ${group.group} KEY ${flags}; carillon groups names the keys`
    return found(isProblem, 'group_failing', `${name} is failing on ${counted(count, 'key')}`, remedy)
  }
  const remedy = `start or add consumers, or run carillon groups remove ${group.group} ${flags} if it is no longer used`
  if (group.starts_over) return found(false, 'group_starts_over', `${name} has to get all keys again`, remedy)
  if (behindMs <= behindMsMax) return undefined
  return found(false, 'group_behind', `${name} is ${durationText(behindMs / 1_000)} behind`, remedy)
}

/** A prefix is a program's text, so it stands in a command only if a shell and a reader cannot take it for anything else. */
function groupFlags({ bucket, prefix }: GroupShown): string {
  if (prefix === '') return `--bucket ${bucket}`
  return `--bucket ${bucket} --prefix ${/^[\w.:/-]+$/.test(prefix) ? `'${prefix}'` : 'PREFIX'}`
}

function found(isProblem: boolean, code: string, detail: string, remedy: string): Finding {
  return { severity: isProblem ? 'problem' : 'warning', code, hosts: [], detail, remedy }
}
