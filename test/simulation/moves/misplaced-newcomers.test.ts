// test: slow, seconds 300
import t from 'tap'
import { misplacedIn } from '../../../actors/ring/misplaced-hosts.ts'
import { keyOfText } from '../../../model/key.ts'
import { ringMembers } from '../../../model/membership/membership.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { fits } from '../../patterns.ts'
import { LostHostsRig } from '../membership/lost-hosts-rig.ts'

class Rig extends LostHostsRig {
  /** Founds a cluster with one host in each of these zones. */
  constructor([first, ...zones]: readonly string[], more = {}) {
    super(1, 1, more)
    this.restart('h1', first!)
    for (const zone of zones) this.launch(zone)
    this.run(30_000)
  }

  launch(zone: string, { dc = 'dc1', founds = false, asksFirst = false } = {}): string {
    const machine = Object.assign(this.cluster.add({ dc, asksFirst }), { settings: { zone }, founds })
    this.cluster.start(machine.name)
    return machine.name
  }

  restart(host: string, zone: string, isEmptied = false): void {
    this.cluster.stop(host)
    if (isEmptied) this.cluster.wipe(host)
    this.cluster.machine(host).settings = { zone }
    this.cluster.start(host)
    this.run(10_000)
  }

  async view() {
    return (await new Site(this.cluster).describe('h2')).view
  }

  async misplaced() {
    return misplacedIn(await this.view())
  }
}

t.test('newcomers: three start together, two without a zone → those wait, join once corrected, and teams form', async t => {
  const rig = new Rig(['a', 'b', 'c'])
  for (const zone of ['zone1', 'zone1', 'c']) rig.launch(zone)
  rig.run(30_000)
  const held = { kind: 'zone_missing', stage: 'waiting', value: 'zone1', expected: ['a', 'b', 'c'] }
  fits(t, await rig.misplaced(), [
    { ...held, host: 'h4' },
    { ...held, host: 'h5' }
  ])
  rig.restart('h4', 'a')
  rig.restart('h5', 'b', true)
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4', 'h5', 'h6'])
  const { hasTeams, owners } = await rig.view()
  t.same([await rig.misplaced(), hasTeams, new Set(owners.map(own => own.toSorted((a, b) => a - b).join())).size], [[], true, 2])
})

t.test('newcomers: a plan names a host without a zone → it joins, and comes back with an empty disk by itself', async t => {
  const rig = new Rig(['a', 'b', 'c'])
  const host = rig.launch('zone1')
  rig.run(10_000)
  rig.commit('h1', { kind: 'join', host })
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
  rig.restart(host, 'zone1', true)
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
})

t.test('newcomers: the founder lacks its zone → it is named, and teams form once another host has its place', async t => {
  const rig = new Rig(['zone1', 'b', 'c'])
  fits(t, await rig.misplaced(), [{ host: 'h1', stage: 'owner', expected: ['b', 'c'] }])
  for (const zone of ['a', 'a', 'b', 'c']) rig.launch(zone)
  rig.run(30_000)
  t.equal((await rig.view()).hasTeams, undefined)
  rig.commit('h2', { kind: 'leave', host: 'h1' })
  rig.expectService(t, ['h2', 'h3', 'h4', 'h5', 'h6', 'h7'])
  t.same([await rig.misplaced(), (await rig.view()).hasTeams], [[], true])
})

t.test(
  'newcomers: two in a datacenter that no host founds → listed but not let in, until they stop or it is founded',
  async t => {
    const rig = new Rig(['a', 'b', 'c'])
    const [stopped] = [1, 2].map(() => rig.launch('a', { dc: 'far' }))
    rig.run(20_000)
    const refused = { kind: 'dc_unknown', stage: 'outside', value: 'far', expected: ['dc1'] }
    fits(t, await rig.misplaced(), [refused, refused])
    t.equal((await rig.view()).others, undefined)
    t.equal(rig.client.put('h1', keyOfText('plain', 'everywhere'), 'v', undefined, { level: 'each_quorum' })?.kind, 'written')
    rig.cluster.stop(stopped!)
    rig.run(15_000)
    fits(t, await rig.misplaced(), [{ host: 'h5' }])
    rig.launch('b', { dc: 'far', founds: true })
    rig.run(40_000)
    t.same([await rig.misplaced(), ringMembers(rig.members('h1')).map(({ name }) => name)], [[], ['h1', 'h2', 'h3', 'h5', 'h6']])
  }
)

for (const [zones, asksFirst] of [
  [['a', 'b', 'c'], true],
  [['a', 'b', 'c'], false],
  [['a', 'b'], true]
] as const)
  t.test(
    `newcomers: one of ${zones.length} hosts is dead, its ${asksFirst ? 'waiting' : 'joining'} successor is emptied → it replaces it`,
    async t => {
      const rig = new Rig(zones)
      rig.lose('h1')
      const host = rig.launch('b', { asksFirst })
      rig.run(10_000)
      rig.restart(host, 'a', true)
      rig.run(20_000)
      t.equal(rig.plan('h2', { what: 'stage', change: { kind: 'replace', host, replaced: 'h1' } }), '')
      rig.commit('h2')
      rig.expectService(t, rig.running)
    }
  )

t.test('newcomers: a spare is corrected while a host is dead → healing takes it', async t => {
  const rig = new Rig(['a', 'b', 'c'], { healAfterMs: 25_000 })
  rig.lose('h1')
  const host = rig.launch('zone1', { asksFirst: true })
  rig.run(10_000)
  Object.assign(rig.cluster.machine(host), { asksFirst: false })
  rig.restart(host, 'a')
  rig.expectService(t, ['h2', 'h3', 'h4'])
})
