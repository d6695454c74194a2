import { writeFileSync } from 'node:fs'
import { simulateDay } from './autoscaling/day.ts'
import { dayOptions, hostsFor } from './autoscaling/day-options.ts'
import { dayPlot } from './autoscaling/day-plot.ts'
import { flagValue } from './flag-value.ts'
import { ask } from './question.ts'

/*
 * `node build/bench/autoscaling.js [--busy 100000] [--spike 1.8] [--plot FILE] [--json]`
 * --busy: requests per second at the peak of an ordinary day. --spike: factor by which the traffic grows at noon.
 * Runs the autoscaler's decision function over a day of traffic with a spike, and compares it with clusters of a fixed size.
 * Nothing is measured: the capacity of hosts comes from the model in docs/scaling.md.
 */
await ask('What would a day cost with and without the autoscaler, and how slow would it be?', async bench => {
  const options = dayOptions(bench.option('busy', 100_000), bench.option('spike', 1.8))
  const scaled = simulateDay(options)
  const forSpike = simulateDay({ ...options, hosts: hostsFor(options, true) }, false)
  const forDay = simulateDay({ ...options, hosts: hostsFor(options, false) }, false)
  for (const [what, day] of [
    ['scaled', scaled],
    ['fixed, for the spike', forSpike],
    ['fixed, for the day without it', forDay]
  ] as const)
    bench.row({
      what,
      host_hours: day.hostHours,
      hosts_most: day.hostsPeak,
      grown: day.steps.grow,
      shrunk: day.steps.shrink,
      p99_ms_95: day.p99Ms95,
      overloaded_percent: day.overloadedShare * 100
    })
  const plotFile = flagValue('--plot')
  if (plotFile !== undefined) writeFileSync(plotFile, dayPlot(scaled, forSpike))
})
