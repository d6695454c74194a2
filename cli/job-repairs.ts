import { counted, printable } from '../api/wording.ts'
import { CutRequests } from '../ops/backup/cut-requests.ts'
import { JobRepair } from '../ops/jobs/job-repair.ts'
import type { JobsRepaired } from '../ops/jobs/job-words.ts'
import { WorkFailure } from '../ops/work-failure.ts'
import type { Cluster } from './connection/cluster.ts'
import { interruptible } from './interruption.ts'
import type { Terminal } from './terminal.ts'

export function repairedText({ bucket, pointers, empty, stale }: JobsRepaired): string {
  const removed = `${counted(empty, 'empty record')} and ${counted(stale, 'stale pointer')} removed`
  return `jobs of ${bucket}: ${counted(pointers, 'pointer')} written, ${removed}`
}

/**
 * For a removal that may lose writes, and so the pointers of jobs that are left. The removal stands anyway, so a failure is a warning.
 * @param isComplete if not, the command only says what to run later
 */
export async function repairAfterLoss(terminal: Terminal, cluster: Cluster, isComplete: boolean): Promise<void> {
  const say = (line: string) => terminal.errors.write(`${printable(line)}\n`)
  const advice = 'warning: some jobs may no longer be visible to workers: run carillon jobs repair once the removal is complete'
  const repair = new JobRepair(new CutRequests(cluster), terminal.clock)
  try {
    const buckets = await repair.buckets()
    if (buckets.length === 0) return
    if (!isComplete) return await say(advice)
    await interruptible(terminal, signal => repair.run(buckets, signal))
    for (const each of repair.repaired) await say(repairedText(each))
    repair.check()
  } catch (error) {
    if (!(error instanceof WorkFailure)) throw error
    await say(`warning: ${error.message}`)
  }
}

/**
 * @param imported the buckets that were given records with jobs
 * @throws {WorkFailure} some jobs may lack their pointers
 */
export async function repairAfterImport(
  { clock }: Terminal,
  cluster: Cluster,
  imported: ReadonlySet<string>,
  say: (remark: string) => void
): Promise<void> {
  if (imported.size === 0) return
  const repair = new JobRepair(new CutRequests(cluster), clock)
  const buckets = (await repair.buckets()).filter(({ bucket }) => imported.has(bucket))
  for (const name of imported) {
    const remedy = 'run carillon bucket set NAME type=consistent jobs=on for an empty bucket, then import into that bucket'
    if (!buckets.some(({ bucket }) => bucket === name))
      say(`warning: ${name} is not set up for jobs, so none will run: ${remedy}`)
  }
  await repair.run(buckets)
  for (const each of repair.repaired) say(repairedText(each))
  repair.check()
}
