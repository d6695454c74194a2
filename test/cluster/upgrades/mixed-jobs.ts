import type { Test } from 'tap'
import type { Store } from '../../../api/client/store.ts'
import type { Job } from '../../../api/jobs/job-options.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { rejectsWith } from '../../patterns.ts'
import { pauseLoad } from '../cluster-rig.ts'

const patient = { timeoutMs: 30_000 }
const bucket = 'errands'

/**
 * Sets and runs jobs with the clients of two releases until the signal aborts. Each job has a name that only the other release
 * handles, or one that both do. Call it before the first host is upgraded.
 * @returns a check for when all hosts are upgraded
 */
export async function runJobsTogether(earlier: Store, later: Store, signal: AbortSignal, failed: (text: string) => void) {
  const stores = Object.entries({ earlier, later })
  const waiting = new Set<string>()
  const set = (store: Store, key: string, name: string) => {
    waiting.add(key)
    return store.withJobs(bucket).update(key, (_, jobs) => (jobs.set(name, null), 'new'), patient)
  }
  const ended = new AbortController()
  const options = { signal: ended.signal, onError() {} }
  const handle = ({ key }: Job): boolean => waiting.delete(key)
  for (const [release] of stores) await set(earlier, `stored-${release}`, `stored-${release}`)
  const workers = stores.map(([release, store]) => store.withJobs(bucket).work({ [release]: handle, both: handle }, options))
  const writers = stores.map(async ([release, store], at) => {
    for (let turn = 0; !signal.aborted; turn++, await pauseLoad())
      await set(store, `${release}-${turn}`, turn % 2 === 0 ? 'both' : stores[1 - at]![0]).catch(error => {
        waiting.delete(`${release}-${turn}`)
        failed(`jobs: ${String(error)}`)
      })
  })
  return async (t: Test): Promise<void> => {
    await Promise.all(writers)
    for (const [release, store] of stores) {
      const [key, plain] = [`stored-${release}`, store.bucket(bucket)]
      await plain.set(key, 'changed', patient)
      await rejectsWith(t, plain.touch(key, 60, patient), { message: /would expire/ })
      t.equal((await store.withJobs(bucket).get(key, patient))?.value, 'changed')
      workers.push(store.withJobs(bucket).work({ [key]: job => plain.delete(key, patient).then(() => handle(job)) }, options))
      await until(
        `the ${release} worker has ended the lease of its deleted key`,
        async () => !(await plain.has(key, patient)),
        60_000
      )
    }
    await until('all jobs have run', () => waiting.size === 0, 60_000)
    ended.abort()
    await Promise.all(workers)
  }
}
