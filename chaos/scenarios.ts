import { obstacleOf } from './faults.ts'
import { relayObstacle, slowDiskObstacle } from './ground.ts'
import type { FaultKind, ScenarioName } from './options.ts'
import { type Scenario, setStage, type StageOptions, tellEnds } from './scenario.ts'
import { datacenterCut } from './scenarios/datacenter-cut.ts'
import { datacenterLost } from './scenarios/datacenter-lost.ts'
import { frozen } from './scenarios/frozen.ts'
import { heal, healBegins, healFlags } from './scenarios/heal.ts'
import { hangingDisk, illDiskFlags, illDiskMegabytes, slowDisk } from './scenarios/ill-disk.ts'
import { killLoop } from './scenarios/kill-loop.ts'
import { lateWrites, lateWritesFlags } from './scenarios/late-writes.ts'
import { narrowLink, narrowLinkFlags } from './scenarios/narrow-link.ts'
import { oneDown } from './scenarios/one-down.ts'
import { pairCut } from './scenarios/pair-cut.ts'
import { powerLoss } from './scenarios/power-loss.ts'
import { resize, resizeBegins } from './scenarios/resize.ts'
import { twoDown } from './scenarios/two-down.ts'
import { wiped } from './scenarios/wiped.ts'

interface Staging extends Pick<StageOptions, 'begins' | 'flags' | 'diskMegabytes' | 'hasTls'> {
  /** Kind of fault that the scenario requires. */
  readonly needs: FaultKind
  /** Why the machine does not allow a fault that only this scenario has; undefined if it does. */
  readonly obstacle?: () => string | undefined
  readonly play: Scenario
}

const illDisk = { needs: 'pause', obstacle: slowDiskObstacle, flags: illDiskFlags, diskMegabytes: illDiskMegabytes } as const

const scenarios: Readonly<Record<ScenarioName, Staging>> = Object.freeze({
  'one-down': { needs: 'kill', play: oneDown },
  'two-down': { needs: 'kill', play: twoDown },
  'pair-cut': { needs: 'non-transitive', play: pairCut },
  frozen: { needs: 'pause', play: frozen },
  'hanging-disk': { play: hangingDisk, ...illDisk },
  'slow-disk': { play: slowDisk, ...illDisk },
  wiped: { needs: 'kill', play: wiped },
  'kill-loop': { needs: 'kill', play: killLoop },
  'power-loss': { needs: 'power', play: powerLoss },
  resize: { needs: 'kill', play: resize, begins: resizeBegins },
  heal: { needs: 'pause', play: heal, begins: healBegins, flags: healFlags },
  'late-writes': { needs: 'pause', play: lateWrites, flags: lateWritesFlags },
  'datacenter-cut': { needs: 'partition', play: datacenterCut },
  // Without disks of their own, the hosts are killed at the same moment.
  'datacenter-lost': { needs: 'kill', play: datacenterLost },
  'narrow-link': { needs: 'partition', obstacle: relayObstacle, play: narrowLink, flags: narrowLinkFlags, hasTls: true }
})

export async function runScenario(name: ScenarioName, given: StageOptions): Promise<void> {
  const { needs, obstacle, play, ...setting } = scenarios[name]
  const why = obstacleOf(needs, given.ground) ?? obstacle?.()
  if (why !== undefined && given.options.needsAll) return given.report.violate(`scenario ${name} cannot run: ${why}`)
  if (why !== undefined) return given.report.skip(`scenario ${name}`, why)
  const stage = await setStage({ ...given, ...setting })
  await play(stage)
  tellEnds(stage)
}
