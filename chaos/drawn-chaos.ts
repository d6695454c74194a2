import { setTimeout as wait } from 'node:timers/promises'
import type { ChaosCluster } from './chaos-cluster.ts'
import { carryOut, obstacleOf, type PlannedFault, planFaults, textOf } from './faults.ts'
import { HostNeeds } from './host-needs.ts'
import { checkHealed, setStage, type StageOptions, startLoad, tellEnds } from './scenario.ts'
import { SeededRandom } from '../runtime/random.ts'

/** Clients work while faults occur as drawn from the seed. Then everything is healed, and the clients' ledger is checked. */
export async function drawnChaos(given: StageOptions): Promise<void> {
  const { options, ground, report } = given
  const kinds = options.faults.filter(kind => {
    const why = obstacleOf(kind, ground)
    if (why !== undefined) report.skip(`fault ${kind}`, why)
    return why === undefined
  })
  const spanMs = options.minutes * 60_000
  const plan = planFaults(kinds, options.hosts, spanMs, new SeededRandom(options.seed).fork('faults'))
  const stage = await setStage({ ...given, skewed: kinds.includes('clock') })
  const { cluster, ledger } = stage
  const load = await startLoad(stage)
  const needs = new HostNeeds(cluster.hosts)

  const injected = new Map<string, number>()
  await injectAll(plan, cluster, spanMs, (fault, hosts) => {
    if (hosts.length > 0) injected.set(fault.kind, (injected.get(fault.kind) ?? 0) + 1)
    ledger.note({ fault: textOf(fault, hosts) })
    report.say(textOf(fault, hosts))
  })
  needs.stop(report)
  await load.stop()
  await cluster.network?.reconnectAll()
  report.violate(...load.violations)
  for (const why of load.undecided) report.skip('the check of a consistent key', why)
  report.figure('free clients', load.free.figures())
  report.figure('bound clients', load.bound.figures())
  report.figure('plain NATS clients', load.plain.figures())
  report.figure('clients of the consistent bucket', load.consistent.figures())
  report.figure('faults', Object.fromEntries(injected))
  await checkHealed(stage)
  tellEnds(stage)
}

async function injectAll(
  plan: readonly PlannedFault[],
  cluster: ChaosCluster,
  spanMs: number,
  onInjected: (fault: PlannedFault, hosts: readonly number[]) => void
): Promise<void> {
  const startMs = performance.now()
  const busy = new Set<number>()
  const running: Promise<void>[] = []
  for (const fault of plan) {
    await wait(Math.max(0, fault.atMs - (performance.now() - startMs)))
    running.push(carryOut(fault, cluster, busy, hosts => onInjected(fault, hosts)))
  }
  await wait(Math.max(0, spanMs - (performance.now() - startMs)))
  await Promise.all(running)
}
