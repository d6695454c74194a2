import { setTimeout as wait } from 'node:timers/promises'
import { checkHealed, type Stage, startLoad } from '../scenario.ts'

const calmMs = 10_000
const frozenMs = 30_000
const frozenHost = 2
/** Allows for requests that were on their way to the host when it froze. */
const failedShareMax = 0.01

/** One host and its nats-server freeze, like an overloaded machine. Plain NATS clients at the other hosts have to continue. */
export async function frozen(stage: Stage): Promise<void> {
  const { cluster, report } = stage
  const load = await startLoad(stage)
  await wait(calmMs)
  report.figure('before: plain NATS clients', load.plain.figures())
  report.figure('before: clients that know every host', load.phase().figures())
  const host = cluster.host(frozenHost)
  report.say(`${host.name} and its nats-server are frozen`)
  host.freeze('both')
  await wait(frozenMs)
  const { plain } = load
  report.figure('while it stands still: plain NATS clients at other hosts', plain.figures())
  report.figure('while it stands still: clients that know every host', load.phase().figures())
  host.thaw()
  const share = plain.failed / Math.max(1, plain.operations)
  if (plain.succeeded === 0 || share > failedShareMax) {
    const [percent, limit] = [share, failedShareMax].map(each => `${(100 * each).toFixed(1)} %`)
    const text = `${plain.failed} of ${plain.operations} requests of plain NATS clients at healthy hosts failed (${percent}) while ${host.name} was frozen; the limit is ${limit}`
    report.violate(`a frozen host affected others: ${text}`)
    for (const reason of plain.reasons.slice(0, 3)) report.say(reason)
  }
  await load.stop()
  report.violate(...load.violations)
  await checkHealed(stage)
}
