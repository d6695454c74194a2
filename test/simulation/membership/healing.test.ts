// test: slow
import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { isHealing } from '../../../model/moves/ring-change.ts'
import { versionWithRange, wireOfJointJoinsAndHealing } from '../../../model/wire-version.ts'
import { fits } from '../../patterns.ts'
import { keys, LostHostsRig } from './lost-hosts-rig.ts'

const healAfterMs = 25_000

class Rig extends LostHostsRig {
  constructor(seed: number, hosts: number, more = {}) {
    super(seed, hosts, { healAfterMs, ...more })
  }

  cutOff(host: string, isOneWay = false): void {
    for (const other of this.running.filter(name => name !== host)) {
      this.cluster.network.cut(host, other)
      if (!isOneWay) this.cluster.network.cut(other, host)
    }
  }

  until(isDone: () => boolean, everyMs = 100): void {
    if (!this.cluster.simulation.runUntil(isDone, 120_000, everyMs)) throw new Error(`never: ${isDone.toString()}`)
  }

  has(name: string, at = 'h2'): boolean {
    return this.members(at).some(member => member.name === name)
  }

  untilHealing(): void {
    this.until(() => this.members('h2').some(isHealing), 2)
  }

  launch(): void {
    this.cluster.start(this.cluster.add().name)
  }
}

t.test('healing: 4 hosts, one dies → announced with the time left, then copied to the rest', async t => {
  const rig = new Rig(1, 4)
  rig.lose('h1')
  const status = rig.healing('h3')
  fits(t, status, { stands: 'waiting', host: 'h1', text: 'h1 is down, and will be removed' })
  t.match(rig.plan('h3', { what: 'abort' }), /carillon postpone/)
  rig.run(status!.leftMs! - 2_000)
  t.ok(rig.has('h1'))
  rig.expectService(t, ['h2', 'h3', 'h4'])
  t.equal(rig.healing('h3'), undefined)
})

t.test('healing: 3 hosts, one dies → waits for a newcomer, whose blocked join becomes the replacement', async t => {
  const rig = new Rig(2, 3)
  rig.lose('h3')
  fits(t, rig.healing('h1'), { stands: 'blocked', text: /2 hosts are too few for 3 replicas/ })
  rig.launch()
  rig.expectService(t, ['h1', 'h2', 'h4'])
  t.equal(rig.members('h1').find(({ name }) => name === 'h4')?.place, 'h3')
})

for (const isOneWay of [false, true])
  t.test(`healing: cut off ${isOneWay ? 'one way' : 'both ways'} → joins again, and a deleted key stays deleted`, async t => {
    const rig = new Rig(3, 4, { isRepairing: true })
    const { uid } = rig.cluster.machine('h4')
    const deleted = keys.filter((_, index) => index % 2 === 0)
    rig.cutOff('h4', isOneWay)
    rig.run(10_000)
    for (const key of deleted) t.equal(rig.client.delete('h1', key)?.kind, 'written')
    rig.until(() => !rig.has('h4'))
    t.not(rig.client.put('h4', keys.at(-1)!, 'alone')?.kind, 'written', 'it decides nothing by itself')
    rig.run(40_000)
    rig.cluster.network.heal()
    rig.expectService(t, ['h1', 'h2', 'h3', 'h4'], deleted)
    t.not(rig.cluster.machine('h4').uid, uid)
  })

t.test('healing: a paused host wakes up with the old ring → no replica acknowledges its writes', async t => {
  const rig = new Rig(4, 4)
  rig.cluster.host('h4').pause()
  rig.cutOff('h4')
  rig.until(() => !rig.has('h4'))
  rig.run(2_000)
  rig.cluster.network.heal()
  rig.cluster.host('h4').endThread('system')
  rig.cluster.host('h4').resume()
  const late = keys.map((_, index) => keyOfText('plain', `late${index}`))
  const replies = late.map(key => rig.client.startPut('h4', key, 'late'))
  rig.run(3_000)
  const written = late.filter((_, index) => replies[index]![0]?.kind === 'written')
  t.ok(written.length < late.length)
  // Those that it has passed on to an owner were written by the new ring.
  for (const key of written) t.same(rig.client.values('h1', key), ['late'])
})

for (const hasNewcomer of [false, true])
  t.test(
    `healing: the host returns at any moment of its ${hasNewcomer ? 'replacement' : 'removal'} → all are members`,
    async t => {
      const fates = new Set<boolean>()
      for (const delayMs of [0, 30, 60, 120, 2_500]) {
        const rig = new Rig(5 + delayMs, hasNewcomer ? 3 : 4, { healAfterMs: 3_000 })
        const { uid } = rig.cluster.machine('h3')
        rig.cluster.kill('h3', false)
        if (hasNewcomer) rig.launch()
        rig.untilHealing()
        rig.run(delayMs)
        rig.cluster.start('h3')
        rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
        fates.add(rig.cluster.machine('h3').uid === uid)
      }
      t.equal(fates.size, 2, 'it has both stayed and joined again')
    }
  )

t.test(
  'healing: the newcomer takes the place unseen, and the host returns → nothing is decided by the old ring alone',
  async t => {
    const rig = new Rig(14, 3, { healAfterMs: 3_000 })
    const newcomer = rig.newcomer()
    rig.cluster.kill('h1', false)
    rig.untilHealing()
    rig.until(() => ['h2', 'h3'].every(name => rig.cluster.machine(name).saved?.promised !== undefined), 0.25)
    rig.cutOff(newcomer, true)
    rig.until(() => rig.members(newcomer).some(({ name, standing }) => name === newcomer && standing === 'up'))
    rig.lose(newcomer)
    rig.cluster.start('h1')
    rig.run(20_000)
    fits(t, rig.healing('h2'), { stands: 'blocked', text: /h4 may have completed/ })
    rig.cluster.kill('h3', false)
    t.same(rig.unwritable('h1', 'old'), keys, 'h1 and h2 are no quorum of the new ring')
    rig.cluster.network.heal()
    for (const name of ['h3', newcomer]) rig.cluster.start(name)
    const { uid } = rig.cluster.machine('h1')
    rig.until(() => rig.cluster.machine('h1').uid !== uid)
    rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
  }
)

t.test('healing: 2 of 5 hosts are down → nothing moves, and the time begins once one is back', async t => {
  const rig = new Rig(6, 5)
  rig.lose('h4', 'h5')
  rig.run(healAfterMs)
  fits(t, rig.healing('h1'), { stands: 'blocked', text: /2 hosts are down \(h4, h5\)/ })
  rig.cluster.start('h4')
  rig.run(healAfterMs - 5_000)
  t.ok(rig.has('h5'))
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
})

t.test('healing: all hosts are paused, and their wall clocks jump → that time does not count', async t => {
  const rig = new Rig(7, 4, { healAfterMs: 40_000 })
  rig.lose('h4')
  const hosts = rig.running.map(name => rig.cluster.host(name))
  for (const host of hosts) host.pause()
  rig.run(40_000)
  for (const host of hosts) host.skew(3_600_000)
  for (const host of hosts) host.resume()
  rig.run(5_000)
  fits(t, rig.healing('h1'), { stands: 'waiting' })
})

t.test('healing: aborted → stays away across a restart of the keeper, until a shorter postponement has ended', async t => {
  const rig = new Rig(8, 4, { healAfterMs: 3_000 })
  rig.cluster.kill('h4', true)
  rig.untilHealing()
  rig.plan('h2', { what: 'pause' })
  rig.run(100)
  fits(t, rig.healing('h2'), { stands: 'blocked', text: /carillon resume/ })
  rig.plan('h2', { what: 'abort' })
  rig.cluster.kill('h1', true)
  rig.cluster.start('h1')
  rig.run(15_000)
  fits(t, rig.healing('h3'), { stands: 'postponed', host: 'h4' })
  t.notOk(rig.members('h1').some(({ plan, removing }) => plan ?? removing))
  rig.plan('h3', { what: 'postpone', ms: 8_000 })
  rig.run(7_000)
  t.ok(rig.has('h4'))
  rig.expectService(t, ['h1', 'h2', 'h3'])
})

t.test("healing: an operator's plan is stuck on the dead host → it completes afterwards", async t => {
  const rig = new Rig(9, 5)
  rig.commit('h1', { kind: 'leave', host: 'h2' })
  rig.lose('h5')
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('healing: the keeper of a plan and a waiting newcomer die → both are removed, and the plan is aborted', async t => {
  const rig = new Rig(10, 4)
  const newcomer = rig.newcomer()
  rig.commit('h1', { kind: 'leave', host: 'h2' })
  rig.lose('h1', newcomer)
  rig.expectService(t, ['h2', 'h3', 'h4'])
})

t.test('healing: the newcomer dies while it copies → it is removed, and the next one takes the place', async t => {
  const rig = new Rig(11, 3, { healAfterMs: 3_000 })
  const newcomer = rig.newcomer()
  rig.cluster.kill('h3', true)
  rig.untilHealing()
  rig.cluster.kill(newcomer, true)
  rig.launch()
  rig.expectService(t, ['h1', 'h2', 'h5'])
})

t.test('healing: one host has an earlier release, or has it off → it says so, and nothing moves', async t => {
  const rig = new Rig(12, 4, { healAfterMs: 3_000 })
  const restart = (change: object): void => {
    rig.cluster.stop('h3')
    Object.assign(rig.cluster.machine('h3'), change)
    rig.cluster.start('h3')
    rig.run(8_000)
  }
  restart({ version: versionWithRange('0', { least: 1, most: wireOfJointJoinsAndHealing - 1 }) })
  rig.lose('h4')
  fits(t, rig.healing('h1'), { stands: 'blocked', text: /a release that does not support healing/ })
  t.notOk(
    rig.members('h1').some(({ healing }) => healing),
    'rows hold nothing that the earlier release would drop'
  )
  restart({ version: undefined, healAfterMs: 0 })
  fits(t, rig.healing('h1'), { stands: 'blocked', text: /healAfterMs is 0 on h3/ })
})

t.test('healing: two datacenters that are cut off from each other → each keeps the hosts of the other', async t => {
  const rig = new Rig(13, 4, { healAfterMs: 3_000, datacenters: 2, hasVotes: false })
  for (const from of rig.running.slice(0, 4)) for (const to of rig.running.slice(4)) rig.cluster.network.cut(to, from)
  rig.lose('h1')
  rig.until(() => !rig.has('h1'))
  t.equal(rig.members('h2').length, 7)
})

for (const [wiped, hasNewcomer, isBack] of [
  ['h1', false, false],
  ['h1', false, true],
  ['h2', true, false]
] as const)
  t.test(
    `healing: ${wiped} loses its disk during a ${hasNewcomer ? 'replacement' : 'removal'} → waits for ${isBack ? 'the host' : 'an operator'}`,
    async t => {
      const rig = new Rig(15, 4, { healAfterMs: 3_000 })
      if (hasNewcomer) rig.newcomer()
      rig.cluster.kill('h4', true)
      rig.until(() => rig.members('h3').some(isHealing), 1)
      rig.putBack(wiped)
      rig.run(15_000)
      fits(t, rig.healing('h3'), { stands: 'blocked', text: /2 hosts are down.* carillon remove h4 --accept-loss/ })
      if (isBack) rig.cluster.start('h4')
      else rig.remove('h3', 'h4', true)
      rig.expectService(t, ['h1', 'h2', 'h3', ...(isBack ? ['h4'] : hasNewcomer ? ['h5'] : [])])
    }
  )

t.test('healing: a newcomer dies before it has saved the members, and returns after its removal → it joins again', async t => {
  const rig = new Rig(21, 3, { healAfterMs: 3_000 })
  const machine = rig.cluster.add()
  rig.cluster.start('h4')
  rig.until(() => rig.has('h4'), 1)
  rig.cluster.kill('h4', true)
  machine.saved = undefined
  rig.until(() => !rig.has('h4'))
  rig.cluster.start('h4')
  rig.until(() => rig.has('h4'))
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
})

t.test('removal: the same newcomer is removed by an operator → it stays out, and is told what to do', async t => {
  const rig = new Rig(21, 3, { healAfterMs: 0 })
  const machine = rig.cluster.add()
  rig.cluster.start('h4')
  rig.until(() => rig.has('h4'), 1)
  rig.lose('h4')
  machine.saved = undefined
  // The simulator starts no host that was removed, so this one starts before that, out of reach.
  rig.cutOff('h4')
  rig.cluster.start('h4')
  rig.removeAsTold('h2', 'h4')
  rig.until(() => !rig.has('h4'))
  let refusal: unknown
  rig.cluster.simulation.watch(({ message }) => void (message.kind === 'gossip-unwelcome' && (refusal = message)))
  rig.cluster.network.heal()
  rig.run(5_000)
  fits(t, refusal, { why: /removed.*empty directory/ })
  t.notOk(rig.has('h4'))
})

t.test('healing: a host is told to leave just after it has heard of its removal → it refuses, and joins again', async t => {
  const rig = new Rig(22, 4, { healAfterMs: 3_000 })
  rig.cutOff('h1')
  rig.until(() => !rig.has('h1'))
  rig.cluster.network.heal()
  rig.until(() => !rig.has('h1', 'h1'), 1)
  t.match(rig.leave('h1'), /no longer a member/)
  rig.expectService(t, ['h1', 'h2', 'h3', 'h4'])
})
