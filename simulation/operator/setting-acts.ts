import type { MachineSettings } from '../cluster/simulated-cluster.ts'
import { pick, shuffled } from './act.ts'
import type { Operator } from './operator.ts'
import { insist } from './way-back.ts'

/**
 * Restarts all hosts with other settings twice: one at a time, and all together. No partition may get other owners. The last
 * settings remain, so later acts meet hosts whose configuration differs from the ring.
 */
export async function changeSettings(operator: Operator): Promise<void> {
  const { site, ports, dice } = operator
  const { cluster } = site
  await operator.awaitService()
  const owners = await ownersAt(operator, operator.anyHost())
  for (const [round, isTogether] of shuffled([false, true], dice).entries()) {
    const hosts = shuffled(site.hosts, dice)
    for (const group of isTogether ? [hosts] : hosts.map(host => [host])) {
      for (const host of group) cluster.stop(host)
      for (const host of group) {
        const settings = drawSettings(operator, round === 0)
        ports.say(`${host} restarts ${isTogether ? 'with all others' : 'alone'}, and has ${JSON.stringify(settings)}`)
        cluster.machine(host).settings = settings
        cluster.start(host)
      }
      for (const host of group)
        if ((await ownersAt(operator, host)) !== owners)
          return ports.check.report('I36', undefined, `partitions have other owners since ${host} restarted with other settings`)
      await operator.verifyKeys(`a restart of ${group.join(', ')} with other settings`)
      await operator.write(undefined, 0.2)
      await operator.awaitService()
    }
  }
}

/** @param mayNeedAll whether requests may need all hosts, which other acts do not expect */
function drawSettings({ dice, site }: Operator, mayNeedAll: boolean): MachineSettings {
  const n = 1 + dice.below(mayNeedAll ? 5 : 3)
  const quorums = mayNeedAll && n >= 3 ? [0, 3] : [0]
  return {
    zone: `rack-${dice.below(3)}`,
    weight: pick([0.5, 1, 3], dice),
    partitions: 8 << dice.below(4),
    // Simulated clients expect the threads that the cluster began with.
    threads: site.cluster.threads + dice.below(3),
    defaults: { n, r: pick(quorums, dice), w: pick(quorums, dice) }
  }
}

async function ownersAt({ site }: Operator, host: string): Promise<string> {
  const { view } = await insist(site, 'ring', () => site.describe(host))
  return JSON.stringify(view.owners.map(owners => owners.map(at => view.hosts[at]!.name)))
}
