import { StoreError } from '../../api/requests/errors.ts'
import { counted, durationText } from '../../api/wording.ts'
import { type Way, way } from '../../model/remedy.ts'
import { wireOfJobStates, wireRange } from '../../model/wire-version.ts'
import type { GroupShown, GroupsShown } from '../groups/groups.ts'
import { failuresOf } from '../jobs/job-failures.ts'
import type { FailedCounts, FailedState, JobBucketShown, JobsShown } from '../jobs/job-words.ts'
import type { Finding } from './finding.ts'
import { found, type Seen } from './health-table.ts'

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

export function unreadFindings(what: string, { unread }: Unread, command = what): Finding[] {
  return found('not_checked', `the ${what} could not be checked (${unread})`, { command })
}

/** What is wrong with the work of users' programs. @param wire the version that all hosts speak */
export function programFindings(
  { jobs = { buckets: [], jobs: [] }, groups = { groups: [] } }: ProgramFacts,
  wire: number = wireRange.most
): Finding[] {
  return [
    ...('unread' in jobs ? unreadFindings('jobs', jobs) : jobs.buckets.flatMap(each => jobFindings(each, jobs, wire))),
    ...('unread' in groups ? unreadFindings('groups', groups) : groups.groups.flatMap(groupFindings))
  ]
}

function jobFindings(shown: JobBucketShown, jobs: JobsShown, wire: number): Finding[] {
  const { bucket, more = false, parked = 0, failing = 0, late = 0, failure } = shown
  const { oldest_due_ms: dueMs = 0, oldest_failing_ms: failingMs = 0 } = shown
  const retry = (state: FailedState): Way => retryWay(jobs, bucket, state, wire)
  const seen = (state: FailedState | 'late', count: number, oldestMs?: number): Seen => {
    const oldest = `${count === 1 ? 'it' : 'the oldest'} has been ${state === 'late' ? 'due' : state}`
    const age = oldestMs === undefined ? '' : ` (${oldest} for ${durationText(oldestMs / 1_000)})`
    return {
      what: `${more ? 'at least ' : ''}${counted(count, 'job')} of ${bucket} ${count === 1 ? 'is' : 'are'} ${state}${age}`,
      why: state === 'late' ? undefined : failureText(jobs, shown, state)
    }
  }
  return [
    ...(parked === 0 ? [] : found('jobs_parked', seen('parked', parked), { retry: retry('parked') })),
    ...(failing === 0
      ? []
      : found('jobs_failing', seen('failing', failing, failingMs), { retry: retry('failing'), oldestMs: failingMs })),
    ...(late === 0 ? [] : found('jobs_late', seen('late', late, dueMs), { bucket, oldestMs: dueMs })),
    ...(failure === undefined ? [] : found('jobs_unmeasured', `the jobs of ${bucket} could not be counted`, { bucket }))
  ]
}

/** Retries only the jobs whose error the finding shows. Once they succeed, it names the next ones. */
function retryWay(jobs: JobsShown, bucket: string, state: FailedState, wire: number): Way {
  if (wire < wireOfJobStates)
    return way('fix the cause, then retry each of them', `carillon jobs retry KEY JOB --bucket ${bucket}`)
  const name = failedNames(jobs, bucket, state)[0]?.name ?? 'JOB'
  return way('fix the cause, then retry them', `carillon jobs retry --all --bucket ${bucket} --name ${name} --state ${state}`)
}

function failedNames({ failures, causes = [] }: JobsShown, bucket: string, state: FailedState) {
  return mostFirst(failures ?? failuresOf(causes), state).filter(row => row.bucket === bucket)
}

function mostFirst<T extends FailedCounts>(rows: readonly T[], state: FailedState): T[] {
  return rows.filter(row => row[state] > 0).sort((one, other) => other[state] - one[state])
}

/** The names with the most jobs in a state, and an error of the first; undefined if the caller sees none. */
function failureText(jobs: JobsShown, shown: JobBucketShown, state: FailedState): string | undefined {
  const named = failedNames(jobs, shown.bucket, state).slice(0, namesMax)
  const [first] = named
  if (first === undefined) return undefined
  const rest = named.reduce((count, row) => count - row[state], shown[state] ?? 0)
  // Hosts of earlier releases send only the most frequent errors, so the rest may have the same names.
  const bound = jobs.failures === undefined && rest > 0 ? 'at least ' : ''
  const names = [...named.map(row => `${bound}${row[state]} named ${row.name}`), ...(rest > 0 ? [`and ${rest} more`] : [])]
  const [commonest] = mostFirst(first.errors, state)
  if (commonest === undefined) return names.join(', ')
  const line = commonest.error.replace(/\s+/g, ' ')
  const error = `the job ${first.name} failed with “${line}”${commonest[state] < first[state] ? ', among other errors' : ''}`
  return names.length === 1 ? error : `${names.join(', ')}; ${error}`
}

function groupFindings(group: GroupShown): Finding[] {
  const { failing_count: count = 0, failing = [], behind_ms: behindMs } = group
  const name = `the group ${group.group} of ${group.bucket}${group.prefix === '' ? '' : ` with the prefix ${group.prefix}`}`
  const named = { group: group.group, flags: groupFlags(group) }
  // Without a grant for the keys, only the age of the oldest unconfirmed change is known.
  const oldestMs = failing[0]?.age_ms ?? behindMs
  if (count > 0) return found('group_failing', `${name} is failing on ${counted(count, 'key')}`, { oldestMs, ...named })
  if (group.starts_over) return found('group_starts_over', `${name} has to read all keys again`, named)
  return found('group_behind', `${name} is ${durationText(behindMs / 1_000)} behind`, { behindMs, ...named })
}

/** A prefix is a program's text, so it stands in a command only if a shell and a reader cannot take it for anything else. */
function groupFlags({ bucket, prefix }: GroupShown): string {
  if (prefix === '') return `--bucket ${bucket}`
  return `--bucket ${bucket} --prefix ${/^[\w.:/-]+$/.test(prefix) ? `'${prefix}'` : 'PREFIX'}`
}
