// test: own process, seconds 600
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { ask } from '../cluster-rig.ts'
import { buildOf, unlessInHistory } from '../upgrades/earlier-build.ts'
import { Shop } from '../storage/recovery-shop.ts'
import { RecoverySite, stepMsMax } from '../storage/recovery-site.ts'

/** 0.9.0, the last release without the setting `replaces`. */
const olderRelease = '42eca5dd'

/** Kills host-2, and starts host-4 for more capacity and host-5 as the successor. @returns which of the two is up first */
async function replaceBesideJoin(t: Test, site: RecoverySite, whileWaiting: () => Promise<void>): Promise<string | undefined> {
  const shop = new Shop(site)
  await shop.open()
  await site.kill(2)
  await site.launch(4)
  await site.untilLogged(4, 'cannot join while host-2 is down')
  await site.launch(5, '--replaces host-2')
  await site.untilLogged(5, 'is waiting to replace host-2: host-2 must first be down')
  t.notMatch(site.outputOf(5), 'host-5 cannot join')
  await whileWaiting()
  const isDone = async (): Promise<boolean> => {
    await shop.work()
    const { hosts } = await ask<ClusterShown>(site.httpPorts[0]!, '/api/v1/cluster')
    return hosts.length === 4 && hosts.every(({ state }) => state === 'up')
  }
  await until('both newcomers are up', isDone, stepMsMax)
  await site.allUp()
  await shop.untilReplicated()
  await shop.compare(t)
  return /a host has joined the cluster.*?(host-[45])/.exec(site.outputOf(1))?.[1]
}

t.test('a successor names a dead host that blocks a join → replaces it first, and a restart replaces nothing', async t => {
  const site = await RecoverySite.start(t, 3)
  const first = await replaceBesideJoin(t, site, async () => {
    t.match(await site.run('carillon status | cat'), /host-5\s+is\s+(waiting\s+to\s+replace|replacing)\s+host-2/)
  })
  t.equal(first, 'host-5')
  await site.stop(5)
  await site.launch(5, '--replaces host-2')
  await site.untilLogged(5, 'setting has no effect, because')
  await site.allUp()
})

t.test(
  'the same beside a host of 0.9.0 → that host agrees on the order',
  { skip: await unlessInHistory(olderRelease) },
  async t => {
    const site = await RecoverySite.start(t, 0)
    site.programs.set(1, await buildOf(olderRelease))
    await site.found(3)
    t.equal(await replaceBesideJoin(t, site, async () => {}), 'host-5')
  }
)
