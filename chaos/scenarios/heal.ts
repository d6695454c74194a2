import { until } from '../../bench/targets/waiting.ts'
import { checkHealed, type Stage, startLoad } from '../scenario.ts'

export const healBegins = 3
export const healFlags = Object.freeze({ 'heal-after-ms': 10_000 })
const stepMsMax = 300_000

/**
 * I5: under load, all further hosts are launched together. Then one host after the other is frozen or loses power, until the
 * cluster has healed without it. It returns with its old data, and has to join again by itself.
 */
export async function heal(stage: Stage): Promise<void> {
  const { cluster, report, options } = stage
  const random = stage.random.fork('heal')
  const load = await startLoad(stage, undefined, true)
  const endMs = performance.now() + options.minutes * 60_000
  const took = (what: string, ms: number): void => report.say(`${what} after ${(ms / 1000).toFixed(1)} s`)
  try {
    cluster.members = cluster.hosts
    for (const host of cluster.hosts) host.up()
    took(`${cluster.hosts.length - healBegins} hosts have joined`, await cluster.settled(cluster.hosts, stepMsMax))
    do {
      const lost = cluster.host(1 + random.below(cluster.hosts.length))
      const witness = cluster.hosts.find(host => host !== lost)!
      const isFrozen = random.below(2) === 0
      if (isFrozen) lost.freeze('both')
      else await cluster.loseHosts([lost])
      const what = `${lost.name}, which is ${isFrozen ? 'frozen' : 'off'}, is taken out`
      const isOut = async () => (await cluster.viewOf(witness))?.hosts.every(({ name }) => name !== lost.name) === true
      took(what, await until(what, isOut, stepMsMax))
      lost.thaw()
      lost.up()
      took(`${lost.name} has joined again`, await cluster.settled(cluster.hosts, stepMsMax))
    } while (performance.now() < endMs)
  } finally {
    await load.stop()
    report.violate(...load.violations)
  }
  await checkHealed(stage)
}
