import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { takesPart } from '../../actors/ring/participants.ts'
import type { Key } from '../../model/key.ts'
import { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import { answered } from '../../ops/host-questions.ts'
import { WorkFailure } from '../../ops/work-failure.ts'
import { SeededRandom } from '../../runtime/random.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'
import type { Act, ActKind } from './act.ts'
import { backUp, moveToNewCluster, restoreHere } from './backup-acts.ts'
import { clear, purge, read, returnStale } from './bucket-acts.ts'
import { admit, growTo, launch, loseHosts, putBack, restartOften, startBystander, takeSnapshots } from './host-acts.ts'
import { Operator, type OperatorPorts } from './operator.ts'
import { launchInWrongDatacenter, launchInWrongZone } from './place-acts.ts'
import { moveOnFullDisks } from './room-acts.ts'
import { changeSettings } from './setting-acts.ts'
import { DeadEnd } from './way-back.ts'

const plays: Readonly<Record<ActKind, (operator: Operator, act: Act) => Promise<unknown>>> = Object.freeze({
  backup: operator => backUp(operator),
  restore: operator => restoreHere(operator, operator.chance(0.25) ? '--as-new' : ''),
  mirror: operator => restoreHere(operator, '--mirror'),
  'new-cluster': moveToNewCluster,
  snapshot: takeSnapshots,
  'put-back': putBack,
  lose: operator => growTo(operator, 3).then(() => loseHosts(operator)),
  launch: operator => launch(operator),
  return: operator => growTo(operator, 3).then(() => returnStale(operator)),
  clear,
  read,
  // A lone host that others could join takes a new epoch at each start: see docs/decisions/0046-epochs-are-used-again.md.
  restarts: (operator, act) => growTo(operator, 3).then(() => restartOften(operator, act)),
  settings: operator => growTo(operator, 3).then(() => changeSettings(operator)),
  purge: operator => purge(operator, true),
  'full-disks': moveOnFullDisks,
  'wrong-zone': launchInWrongZone,
  'wrong-dc': launchInWrongDatacenter
})

/**
 * An operator takes over a healed cluster, and carries out the acts in turn. After each, the cluster has to serve again and to
 * equal the model. The phase ends at the first act with a violation.
 * @param keys what the workloads have written
 */
export async function playOperatorPhase(
  cluster: SimulatedCluster,
  acts: readonly Act[],
  keys: readonly Key[],
  ports: OperatorPorts
): Promise<void> {
  const path = await mkdtemp(join(tmpdir(), 'carillon-simulation-'))
  const operator = new Operator(cluster, new BackupDirectory(path), ports)
  try {
    await endPlans(operator)
    await operator.adopt(keys)
    await operator.verify('the first writes')
    for (const [index, act] of acts.entries()) {
      if (ports.check.violations.length > 0) break
      ports.say(`act ${index + 1}: ${act.kind}`)
      operator.dice = new SeededRandom(act.seed)
      if (act.beside !== undefined) await startBystander(operator, act.beside)
      await plays[act.kind](operator, act)
      await operator.verify(`act ${index + 1} (${act.kind})`)
      await operator.write()
      await operator.verifyKeys(`the writes that followed act ${index + 1} (${act.kind})`)
    }
  } catch (error) {
    if (!(error instanceof DeadEnd || error instanceof WorkFailure)) throw error
    ports.check.report('I38', undefined, error.message)
  } finally {
    await rm(path, { recursive: true, force: true })
  }
}

/** Faults may have left a staged plan, and hosts that wait for one. */
async function endPlans(operator: Operator): Promise<void> {
  const { site } = operator
  const { view } = await site.describe(operator.anyHost())
  const at = view.hosts.find(takesPart)!.name
  await answered(site.admin(at, 'plan.abort', {}))
  await admit(
    operator,
    at,
    view.hosts.flatMap(host => (takesPart(host) ? [] : host.name))
  )
  await operator.awaitService()
}
