// test: slow
import t from 'tap'
import { feedServerOf } from '../../../actors/feed/feed-protocol.ts'
import { ownersOf } from '../../../actors/ring/ring-view.ts'
import { type Message, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { remedyOf } from '../../../ops/findings/health-table.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import type { SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { noticedMs, SmallDisks } from '../load/small-disks-rig.ts'

const name = { bucket: 'b', prefix: '', group: 'g' }

/** `owners` store the positions in the datacenter of h1, and `others` are its other hosts. Both are sorted. */
async function rigOf(hosts: number, options: Partial<SimulationOptions> = {}) {
  const rig = new SmallDisks(Array<number>(hosts).fill(100_000), options)
  const { cluster, site } = rig
  const { view } = await site.describe('h1')
  const owners = ownersOf(view, 0, view.replicas).map(host => host.name)
  const others = view.hosts.flatMap(host => (owners.includes(host.name) ? [] : host.name))
  const addGroup = (host = 'h1'): void => {
    const to = refTo<Message>(feedServerOf(threadAddressOf(host, 'data-0')))
    const request = { kind: 'restore-group', ...name }
    const behaviour: Behaviour<void, Message> = {
      kind: 'asker',
      start: (_, context) => context.send(to, { ...request, replyTo: context.replyRef(1) }),
      receive() {}
    }
    cluster.simulation.host(`asker-${host}`).thread('client', { tree: treeOf(behaviour, undefined) })
    site.wait(5_000)
  }
  const pausesAt = async (host: string) => {
    await site.describe(host)
    return (await site.healthReasons(host)).filter(({ code }) => code === 'groups_paused')
  }
  return { rig, cluster, site, owners: owners.sort(), others: others.sort(), addGroup, pausesAt }
}

t.test(
  'paused groups: 2 of 5 hosts store the positions and are down → health and errors name them, until one is back',
  async t => {
    const { rig, site, owners, others, addGroup, pausesAt } = await rigOf(5)
    const [[a, b, c], host] = [owners as [string, string, string], others[0]!]
    addGroup()
    rig.kill(a)
    rig.kill(others[1]!)
    t.same(await pausesAt(host), [], 'two other hosts do not pause them')
    rig.kill(b)
    const detail = `consumer groups are paused: ${host} cannot reach ${a} and ${b}, 2 of the 3 hosts that store their positions`
    const pauses = await pausesAt(host)
    fits(t, pauses, [{ severity: 'problem', detail, owners: [a, b, c], unreachable: [a, b], needed: 2, seen_from: host }])
    t.match(remedyOf(pauses[0]!, { hosts: [], plan: null }).remedy, `start ${a} or ${b}, or repair the network`)
    const error = { code: 'unavailable', message: new RegExp(`^${detail}\\. Start ${a} or ${b},`) }
    await rejectsWith(t, site.admin(host, 'groups', {}), error)
    await rejectsWith(t, site.admin(host, 'group-remove', name), error)
    rig.start(a)
    t.same(await pausesAt(host), [])
    t.same(Object.keys(await site.admin(host, 'groups', {})), ['groups'])
  }
)

t.test('paused groups: the only group was removed → no finding, unless no host is left that could tell', async t => {
  const { rig, site, owners, others, addGroup, pausesAt } = await rigOf(5)
  addGroup()
  await site.admin('h1', 'group-remove', name)
  rig.kill(owners[0]!)
  rig.kill(owners[1]!)
  t.same(await pausesAt(others[0]!), [])
  rig.kill(owners[2]!)
  const pauses = await pausesAt(others[0]!)
  fits(t, pauses, [{ if_any: true, detail: /^consumer groups, if there are any, are paused: .*, the 3 hosts that store/ }])
  t.match(remedyOf(pauses[0]!, { hosts: [], plan: null }).remedy, /^start 2 of h\d, h\d and h\d,/)
})

t.test('paused groups: the network is partitioned → only the side without a majority of these hosts reports it', async t => {
  const { cluster, site, owners, others, addGroup, pausesAt } = await rigOf(5)
  addGroup()
  cluster.network.partition([owners.slice(0, 2), [owners[2]!, ...others]])
  site.wait(noticedMs)
  t.same(await pausesAt(owners[0]!), [])
  fits(t, await pausesAt(others[0]!), [{ unreachable: owners.slice(0, 2), seen_from: others[0] }])
})

for (const [hosts, replicas, text] of [
  [3, 1, /, the host that stores their positions$/],
  [3, 2, /, 1 of the 2 hosts that store their positions$/],
  [2, 3, /, 1 of the 2 hosts that store their positions$/]
] as const)
  t.test(`paused groups: ${hosts} hosts with n=${replicas} → one host pauses them`, async t => {
    const { rig, site, owners, addGroup, pausesAt } = await rigOf(hosts, { replicas, defaults: { n: replicas } })
    addGroup()
    rig.kill(owners[0]!)
    fits(t, await pausesAt(site.running[0]!), [{ unreachable: [owners[0]], detail: text }])
    await rejectsWith(t, site.admin(site.running[0]!, 'groups', {}), { message: /^consumer groups are paused/ })
  })

t.test('paused groups: a host leaves, and 2 of the future owners are down → the list works, and says so too', async t => {
  const { cluster, site, owners, addGroup, pausesAt } = await rigOf(5)
  const [leaver, stayer, host] = owners as [string, string, string]
  addGroup()
  await site.admin(leaver, 'leave', { host: leaver })
  let future: string[] = []
  while (future.length === 0) {
    const { view } = await site.describe(host)
    future = ownersOf({ hosts: view.hosts, owners: view.future }, 0, 3).map(each => each.name)
  }
  const down = [stayer, future.find(each => !owners.includes(each))!].sort()
  for (const each of down) cluster.kill(each, true)
  site.wait(noticedMs)
  fits(t, await pausesAt(host), [{ future: true, unreachable: down, detail: /will store their positions after the ring change/ }])
  fits(t, await site.admin(host, 'groups', {}), { groups: [{ group: 'g' }], paused: /^consumer groups are paused/ })
  await rejectsWith(t, site.admin(host, 'group-remove', name), { message: /^consumer groups are paused/ })
})

t.test('paused groups: two datacenters, and one has groups → only its outage is reported, by both', async t => {
  const { rig, site, owners, addGroup, pausesAt } = await rigOf(6, { datacenters: 2 })
  const abroad = site.hosts.filter(host => !owners.includes(host))
  const { dc } = (await site.describe('h1')).view.hosts[0]!
  addGroup()
  for (const host of [...owners.slice(1), ...abroad.slice(1)]) rig.kill(host)
  for (const host of [owners[0]!, abroad[0]!])
    fits(t, await pausesAt(host), [{ dc, unreachable: owners.slice(1), detail: new RegExp(`^consumer groups in ${dc} are`) }])
})
