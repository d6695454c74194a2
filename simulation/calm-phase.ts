import { type Key, keyText } from '../model/key.ts'
import { startCrew } from './clients/client-crew.ts'
import type { ReadCheck } from './checks/read-check.ts'
import type { Scenario } from './scenario.ts'
import type { SimulatedCluster } from './cluster/simulated-cluster.ts'
import { type WorkloadName, workloads } from './clients/workload.ts'
import type { WriteHistory } from './checks/write-history.ts'

const calmMs = 3_000
const pauseMs = 50
/** Short enough for keys to reach their limits within the phase. */
const largePauseMs = 8
/** Time after the phase for the last requests to be answered or to time out. */
const endMs = 1_500
/** Links delay messages by up to 21 ms, and a request crosses about ten in sequence. */
const answerMsMax = 400

export interface CalmPhaseOptions {
  readonly scenario: Scenario
  readonly cluster: SimulatedCluster
  /** Hosts that clients ask. */
  readonly hosts: readonly string[]
  readonly history: WriteHistory
  readonly check: ReadCheck
}

/**
 * After everything is healed and all replicas are equal, clients work once more. No request may fail. While some keys are filled
 * with large values, requests for other keys have to be answered in the usual time.
 * @returns false if no workload of the scenario takes part
 */
export function playCalmPhase({ scenario, cluster, hosts, history, check }: CalmPhaseOptions): boolean {
  const { simulation, clock } = cluster
  const names = new Set<WorkloadName>(scenario.clients.filter(name => workloads[name].worksInCalm))
  if (names.size === 0) return false
  if (names.has('large')) names.add('register')
  const untilMs = clock.now() + calmMs
  const onAnswer = (key: Key, tookMs: number): void => {
    if (tookMs <= answerMsMax) return
    const text = `a request for ${keyText(key)} was answered after ${Math.round(tookMs)} ms, although no host or link had a fault`
    check.report('no key disturbs another', key, text)
  }
  for (const name of names) {
    startCrew(simulation, {
      name: `calm-${name}`,
      workload: workloads[name],
      hosts: () => hosts,
      threads: scenario.threads,
      history,
      check,
      untilMs,
      pauseMs: workloads[name].isLarge ? largePauseMs : pauseMs,
      operationsMax: scenario.operationsMax,
      pairBytesMax: cluster.pairBytesMax,
      onFailure: (key, text) => check.report('no request fails', key, text),
      ...(workloads[name].isLarge ? {} : { onAnswer })
    })
  }
  simulation.run(untilMs + endMs)
  return true
}
