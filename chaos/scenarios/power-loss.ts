import { setTimeout as wait } from 'node:timers/promises'
import { identityIn } from '../../storage/directory/host-identity.ts'
import { checkHealed, type Stage, startLoad } from '../scenario.ts'
import { contentsOf } from '../stores.ts'

const workMsMin = 1_000
const workMsMax = 3_000
const writeQuorum = 2

/**
 * I1: all hosts lose their power at once under load. Every acknowledged write is on the disks of W hosts, and they return with
 * it. No host takes the cut for damage, or its directory for an old copy.
 */
export async function powerLoss(stage: Stage): Promise<void> {
  const { cluster, report, options, ledger, directory } = stage
  const random = stage.random.fork('power')
  const load = await startLoad(stage, ['set'])
  const uids = cluster.hosts.map(({ place }) => identityIn(place.data)!.uid)
  for (let round = 1; round <= options.rounds; round++) {
    await wait(workMsMin + random.below(workMsMax - workMsMin))
    await cluster.losePower(cluster.hosts.map((_, index) => index + 1))
    // No host is running, so no further write can be acknowledged.
    const contents = []
    for (const host of cluster.hosts) contents.push(await contentsOf(host, directory))
    report.violate(...contents.flatMap(({ damage }) => damage).map(damage => `I1: ${damage}`))
    const lacking = ledger.underReplicated(
      contents.map(({ values }) => values),
      writeQuorum
    )
    report.violate(...lacking)
    for (const host of cluster.hosts) host.up()
    const settledMs = await cluster.settled()
    const renewed = cluster.hosts.filter(({ place }, index) => identityIn(place.data)?.uid !== uids[index])
    report.violate(...renewed.map(({ name }) => `I1: ${name} took a new identity after a power cut`))
    const records = contents.reduce((sum, each) => sum + each.records, 0)
    report.say(
      `round ${round}: ${ledger.acknowledgements} acknowledged, ${records} records on ${contents.length} disks, ${lacking.length} on fewer than ${writeQuorum}, ${renewed.length} hosts renewed; all up after ${(settledMs / 1000).toFixed(1)} s`
    )
    if (report.violations.length > 0) break
  }
  await load.stop()
  report.violate(...load.violations)
  report.figure('free clients', load.free.figures())
  await checkHealed(stage)
}
