import { answered } from '../../ops/host-questions.ts'
import { hintsOnDisk } from '../checks/hint-check.ts'
import { DeadEnd } from '../operator/way-back.ts'
import { resizingBuckets } from '../checks/replica-check.ts'
import { checkRings } from '../checks/ring-check.ts'
import type { RingViews } from '../cluster/ring-observer.ts'
import type { ClientProcess } from './client-process.ts'
import { patienceMs, type ProgramWorld } from './program-world.ts'

/** Waits until all hosts are up with their datacenter's ring, and no data moves. @param gone a host that has to be out @throws {DeadEnd} */
export async function settle(world: ProgramWorld, operator: ClientProcess, gone?: string): Promise<void> {
  let obstacle: string | undefined
  const isSettled = async (): Promise<boolean> => {
    obstacle = undefined
    for (const dc of new Set(world.cluster.present.map(machine => machine.dc)))
      obstacle ??= await obstacleIn(dc, world, operator, gone)
    return obstacle === undefined
  }
  await world.pause(1_000)
  if (!(await world.until(isSettled, patienceMs, 1_000)))
    throw new DeadEnd(`the cluster has not settled after ${patienceMs / 1000} s: ${obstacle}`)
  world.say('the cluster has settled')
}

async function obstacleIn(
  dc: string,
  world: ProgramWorld,
  operator: ClientProcess,
  gone: string | undefined
): Promise<string | undefined> {
  const { cluster } = world
  const hosts = world.hosts.filter(name => cluster.machine(name).dc === dc)
  const views: RingViews = new Map()
  for (const host of hosts) {
    const view = await answered(operator.ringOf(host))
    if (view !== undefined) views.set(host, view)
  }
  const [wrong] = checkRings(views, hosts)
  if (wrong !== undefined) return wrong
  const view = views.get(hosts[0]!)!
  const unsettled = view.hosts.find(
    ({ name, uid, state }) => state !== 'up' || name === gone || cluster.machine(name).uid !== uid
  )
  if (unsettled !== undefined) return `${unsettled.name} is still in the ring as ${unsettled.state}`
  if (view.moving !== 0 || resizingBuckets(cluster).length > 0) return 'data is still moving'
  return hosts.some(host => hintsOnDisk(cluster, host) > 0) ? 'hints are not delivered' : undefined
}
