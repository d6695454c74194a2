import { type FailedCounts, failedIn, type JobCause, type JobFailure, type JobShown } from './job-words.ts'

const causeKeysMax = 3
const failureErrorsMax = 3

function largestFirst<T extends FailedCounts>(groups: Iterable<T>): T[] {
  return [...groups].sort((one, other) => failedIn(other) - failedIn(one))
}

/** Groups the parked and failing jobs by bucket, name and error. The largest groups come first. */
export function causesOf(jobs: readonly JobShown[]): JobCause[] {
  const causes = new Map<string, JobCause>()
  for (const { bucket, name, error, key, state, failing_ms: failingMs } of jobs) {
    if (state !== 'parked' && failingMs === null) continue
    const id = `${bucket} ${name} ${error}`
    const cause = causes.get(id) ?? { bucket, name, error: error ?? '', failing: 0, parked: 0, keys: [] }
    const count = state === 'parked' ? 'parked' : 'failing'
    causes.set(id, { ...cause, [count]: cause[count] + 1, keys: [...cause.keys, key].slice(0, causeKeysMax) })
  }
  return largestFirst(causes.values())
}

/**
 * Groups by bucket and name alone, since errors often differ only in the number of a request. The largest groups come first.
 * @param causes the largest first
 */
export function failuresOf(causes: readonly JobCause[]): JobFailure[] {
  const failures = new Map<string, JobFailure>()
  for (const { bucket, name, error, failing, parked } of causes) {
    const id = `${bucket} ${name}`
    const known = failures.get(id) ?? { failing: 0, parked: 0, errors: [] }
    const errors = [...known.errors, { error, failing, parked }].slice(0, failureErrorsMax)
    failures.set(id, { bucket, name, failing: known.failing + failing, parked: known.parked + parked, errors })
  }
  return largestFirst(failures.values())
}
