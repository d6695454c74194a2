import { carillonPath } from '../deploy/host-process.ts'
import { type Cells, DenseCluster } from './density/dense-cluster.ts'
import { backUp, backUpChanges, joinHost, purge, repairMissed, type Step } from './density/steps.ts'
import { partitions } from './density/tables.ts'
import { flagValue } from './flag-value.ts'
import { askTargets } from './targets/setting.ts'

/*
 * `node build/bench/density.js [--quick] [--pairs 2000000] [--steps 1,4000,200000,join,backup,purge] [--within 600] [--rate 200]
 * [--program OTHER/build/deploy/carillon.js] [--json]`
 * Three real hosts hold the pairs in 8 partitions. A number among the steps is a repair of that many missed writes; those run first.
 * A step has `--within` seconds for its writes, and as many for what it measures. If it fails, its row says why, and the next
 * step begins with what it left. `pass_scans` says how often each host read the differing partitions, and `check_scans` how often
 * it read all its data for the check that `repair` orders. Needs Linux.
 */
const namedSteps = ['join', 'backup', 'purge']
const [changedShare, deletedShare] = [1 / 500, 1 / 20]

await askTargets('Do repairs, joins, backups and purges end when partitions are large?', async (bench, setting) => {
  const pairs = bench.option('pairs', setting.isQuick ? setting.pairs : 2_000_000)
  const withinMs = Math.ceil(1_000 * bench.option('within', 600))
  const steps = flagValue('--steps')?.split(',') ?? [
    ...(setting.isQuick ? ['1', '4000'] : ['1', '4000', '200000']),
    ...namedSteps
  ]
  const repairs = steps.filter(word => !namedSteps.includes(word))
  for (const word of repairs)
    if (!/^[1-9]\d*$/.test(word) || Number(word) > pairs / 2)
      throw new RangeError(
        `--steps has "${word}": write ${namedSteps.join(', ')}, or up to ${Math.floor(pairs / 2)} missed writes`
      )

  const startMs = performance.now()
  const program = flagValue('--program') ?? carillonPath
  const dense = await DenseCluster.fill(setting, { pairs, rate: bench.option('rate', 200), program })
  bench.row({ what: `fill ${partitions} partitions`, pairs, seconds: (performance.now() - startMs) / 1_000 })

  const run = async (what: string, measure: (step: Step) => Promise<void>): Promise<void> => {
    const cells: Cells = {}
    try {
      await dense.start()
      await measure({ dense, cells, limit: () => AbortSignal.timeout(withinMs) })
      bench.row({ what, outcome: 'ended', ...cells })
    } catch (error) {
      bench.row({ what, outcome: 'failed', ...cells, why: (error as Error).message })
    }
  }
  const [changed, deleted] = [Math.ceil(pairs * changedShare), Math.ceil(pairs * deletedShare)]
  for (const count of repairs) await run(`repair of missed writes: ${count}`, step => repairMissed(step, Number(count)))
  if (steps.includes('join')) await run('a fourth host joins', joinHost)
  if (steps.includes('backup')) {
    await run('full backup', backUp)
    await run(`incremental backup after ${changed} writes`, step => backUpChanges(step, changed))
  }
  if (steps.includes('purge')) await run(`purge of ${deleted} deletes`, step => purge(step, deleted))
})
