import t from 'tap'
import type { DescribeReach, ReachReply } from '../../../actors/membership/reach-protocol.ts'
import { StoreCore, type WithoutReplyTo } from '../../../api/requests/store-core.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { MembershipCluster } from '../../../simulation/cluster/membership-cluster.ts'
import { fits } from '../../patterns.ts'

const weather = { delayMinMs: 1, delayMaxMs: 30, reordering: 0.2 }

t.test('reach: a link is cut for 20 s, then a host dies → an agent says whom it reaches, and since when', async t => {
  const cluster = new MembershipCluster({ seed: 1, hosts: 5, weather, areMembers: true })
  cluster.startAll()
  const bus = cluster.network.bus(threadAddressOf('operator', 'home'))
  const core = new StoreCore({ bus, clock: cluster.clock, random: () => 0.5 })
  const reachedBy = async (host: string, isWhole: boolean): Promise<ReachReply['members']> => {
    const to = refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent'))
    const question: WithoutReplyTo<DescribeReach> = { kind: 'describe-reach', isWhole }
    const reply = core.ask<ReachReply>(to, question, 1_000)
    cluster.run(200)
    return (await reply).members
  }
  cluster.run(10_000)
  t.same(await reachedBy('h1', false), [])
  cluster.network.partition([['h1'], ['h2']])
  cluster.run(20_000)
  const [cut, ...others] = await reachedBy('h1', false)
  t.same([cut?.name, cut?.probes, others], ['h2', 'through_others', []])
  t.ok(cut!.forMs! > 5_000 && cut!.forMs! < 20_500, `${cut?.forMs} ms`)
  const direct = (await reachedBy('h1', true)).filter(({ probes }) => probes === 'directly')
  t.same(direct.map(({ name }) => name).sort(), ['h3', 'h4', 'h5'])
  t.ok(direct.every(({ forMs }) => forMs! > 20_000))
  cluster.network.heal()
  cluster.kill('h3')
  t.ok(cluster.until(() => cluster.stateOf('h1', 'h3') === 'down', 60_000))
  fits(t, await reachedBy('h1', false), [{ name: 'h3', probes: 'not' }])
})
