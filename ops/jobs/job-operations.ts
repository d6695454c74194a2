import { shownStates } from '../../model/jobs/job-record.ts'
import { failedStates } from '../../model/jobs/job-record.ts'
import { limits } from '../../model/limits.ts'
import { operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, texts, whole, flag, choice, objects, orNull } = schema

const onlyBucket = parameter.text('May be left out if only one bucket has jobs')
const named = { bucket: text(), key: text(), name: text(), id: text() }
const change = {
  tag: 'buckets',
  right: 'operator',
  effect: 'changes',
  parameters: {
    bucket: onlyBucket,
    key: parameter.requiredText(),
    name: parameter.requiredText('Name of the job'),
    id: parameter.text('Only if the job still has this id')
  },
  reply: json('The job', named),
  errors: [400, 404, 503]
} as const

const stepCursor = parameter.text('The cursor of the last reply; omit it for the first step')
const changeOfAll = {
  ...change,
  notes: 'Continue until `cursor` is null.',
  parameters: {
    bucket: onlyBucket,
    name: parameter.text('Only the jobs of this name'),
    error: parameter.text('Only the jobs with exactly this error'),
    state: parameter.choice(failedStates, '', 'Only the jobs in this state'),
    cursor: stepCursor
  },
  reply: json('What this step has done', {
    bucket: text(),
    changed: whole(),
    forbidden: whole('Jobs that were skipped, because the caller may not write their keys'),
    cursor: orNull(text('For the next step; null after the last'))
  })
} as const

export const jobOperations = {
  jobs: operation({
    summary: 'The jobs that are running, due, late, failing or parked',
    route: 'GET /api/v1/jobs',
    tag: 'buckets',
    right: 'reader',
    effect: 'reads',
    parameters: {
      bucket: parameter.text('Only the jobs of this bucket'),
      limit: parameter.whole(1, limits.jobsCountedMax, 100, 'Maximum number of jobs to list for each state')
    },
    reply: json('Counts and jobs', {
      buckets: objects({
        bucket: text(),
        other_datacenter: orNull(
          text('The home datacenter of the bucket, if it is not this one. In that case there are no counts')
        ),
        running: whole(),
        due: whole('Jobs whose scheduled time has passed, and that are not running'),
        late: whole('Those that have been due for over a minute'),
        failing: whole('Jobs whose last attempt failed, including those that are due or running again'),
        parked: whole(),
        total: whole('All of these, each counted once'),
        oldest_failing_ms: whole('How long the oldest failing job has been failing'),
        oldest_due_ms: whole('How long the oldest due job has waited'),
        more: flag('Whether there may be more jobs than were counted'),
        failure: text('Only if the jobs could not be counted')
      }),
      jobs: objects(
        {
          ...named,
          state: choice(shownStates),
          age_ms: whole('Time since it became due, began to fail, or was parked'),
          failing_ms: orNull(whole('How long it has been failing, unless it is parked')),
          attempts: whole('Attempts that have begun'),
          error: orNull(text('Why the last attempt failed'))
        },
        'The oldest of each state whose keys the caller may read'
      ),
      causes: objects(
        { bucket: text(), name: text(), error: text(), failing: whole(), parked: whole(), keys: texts() },
        'The most frequent errors of the parked and failing jobs that the caller may read, if there are any'
      ),
      failures: objects(
        {
          bucket: text(),
          name: text(),
          failing: whole(),
          parked: whole(),
          errors: objects({ error: text(), failing: whole(), parked: whole() }, 'The most frequent ones')
        },
        'The same jobs by name: the names with the most failed jobs, if there are any'
      ),
      unreadable: whole('Counted jobs whose keys the caller may not read, if there are any')
    }),
    errors: [400, 404, 503],
    handle: (admin, { bucket, limit }, { sender }) => admin.jobs.list(sender, bucket, limit)
  }),
  'job-buckets': operation({
    summary: 'The buckets with jobs that the caller may see',
    tag: 'buckets',
    right: 'reader',
    effect: 'reads',
    handle: async (admin, _, { sender }) => ({ buckets: await admin.jobs.buckets(sender) })
  }),
  'job-retry': operation({
    ...change,
    summary: 'Make a failed job due now, and reset its attempt count; needs a grant to write its key',
    route: 'POST /api/v1/jobs/retry',
    handle: (admin, query, { sender }) => admin.jobs.retry(sender, query)
  }),
  'job-cancel': operation({
    ...change,
    summary: 'Remove a job; needs a grant to write its key',
    route: 'POST /api/v1/jobs/cancel',
    handle: (admin, query, { sender }) => admin.jobs.cancel(sender, query)
  }),
  'jobs-retry': operation({
    ...changeOfAll,
    summary: 'One step of `carillon jobs retry --all`',
    route: 'POST /api/v1/jobs/retry-all',
    handle: (admin, query, { sender }) => admin.jobs.changeAll(sender, 'retry', query)
  }),
  'jobs-cancel': operation({
    ...changeOfAll,
    summary: 'One step of `carillon jobs cancel --all`',
    route: 'POST /api/v1/jobs/cancel-all',
    handle: (admin, query, { sender }) => admin.jobs.changeAll(sender, 'cancel', query)
  }),
  'jobs-repair': operation({
    summary: 'One step of `carillon jobs repair`; a writer needs a grant for the whole bucket',
    route: 'POST /api/v1/jobs/repair',
    tag: 'buckets',
    right: 'writer',
    effect: 'idempotent',
    parameters: { bucket: onlyBucket, cursor: stepCursor },
    reply: json('What this step has done', {
      bucket: text(),
      pointers: whole('Pointers that were written'),
      empty: whole('Empty records that were removed'),
      stale: whole('Pointers without a job that were removed'),
      cursor: orNull(text('For the next step; null once the repair is complete'))
    }),
    errors: [400, 404, 503],
    handle: (admin, { bucket, cursor = '' }, { sender }) => admin.jobs.repair(sender, bucket, cursor)
  })
}
