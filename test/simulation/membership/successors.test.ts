// test: seconds 400
import t from 'tap'
import type { Member } from '../../../model/membership/membership.ts'
import { planIn } from '../../../model/moves/plan.ts'
import { previewOf } from '../../../model/moves/plan-preview.ts'
import { changesOf } from '../../../model/moves/ring-change.ts'
import { successionDelayMs } from '../../../model/moves/succession.ts'
import { versionWithRange, wireOfSuccessors } from '../../../model/wire-version.ts'
import { fits } from '../../patterns.ts'
import { downMs, LostHostsRig, partitions } from './lost-hosts-rig.ts'

const olderVersion = versionWithRange('0.9.0', { least: 3, most: wireOfSuccessors - 1 })
/** A successor that is going to begin has done so by then. */
const dueMs = downMs + successionDelayMs + 5_000

class Rig extends LostHostsRig {
  /** Starts a new host, with the setting `replaces` if one is given. @returns its name */
  launch(replaces?: string, zone?: string): string {
    const machine = this.cluster.add()
    machine.replaces = replaces
    if (zone !== undefined) machine.settings = { zone }
    this.cluster.start(machine.name)
    this.run(3_000)
    return machine.name
  }

  restart(host: string): void {
    this.cluster.kill(host, false)
    this.cluster.start(host)
    this.run(3_000)
  }

  downgrade(host: string): void {
    this.cluster.machine(host).version = olderVersion
    this.restart(host)
  }

  row(name: string, at = 'h1'): Member | undefined {
    return this.members(at).findLast(member => member.name === name)
  }

  /** What another host has heard of the successor's progress. */
  notice(name: string): string | undefined {
    return this.told('h1')?.members.findLast(member => member.name === name)?.healing?.succession?.text
  }

  until(isDone: () => boolean): void {
    if (!this.cluster.simulation.runUntil(isDone, 2 * dueMs, 2)) throw new Error(`never: ${isDone.toString()}`)
  }

  /** @returns the hosts in the order in which h1 sees them get their places */
  arrivals(...names: string[]): string[] {
    const order = new Set<string>()
    this.until(() => {
      for (const name of names) if (this.row(name)?.standing === 'up') order.add(name)
      return order.size === names.length
    })
    return [...order]
  }

  /** Lets a host die for longer than a successor waits. @returns whether it is still a member afterwards */
  survivesOutage(host: string): boolean {
    const { uid } = this.cluster.machine(host)
    this.cluster.kill(host, false)
    this.run(dueMs)
    return this.members('h1').some(member => member.uid === uid) && this.members('h1').every(each => each.removing === undefined)
  }
}

t.test('successor: its host has just died → waits for a minute and says so, then takes the place without a command', async t => {
  const rig = new Rig(1, 3)
  rig.cluster.kill('h2', true)
  rig.run(1_000)
  rig.launch('h2')
  rig.run(successionDelayMs - 5_000)
  t.match(rig.notice('h4'), /^is waiting to replace h2: h2 must first be down for a minute.*carillon replace h2 h4 --commit$/)
  t.equal(rig.row('h4')?.isWaiting, true)
  rig.expectService(t, ['h1', 'h3', 'h4'])
  t.equal(rig.row('h4')?.place, 'h2')
  t.equal(rig.notice('h4'), undefined)
  rig.cluster.startAnyway('h2')
  rig.launch()
  rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
})

t.test(
  'successor: a new host gets the old name and is down, while it restarts or loses its disk → it replaces nothing',
  async t => {
    const rig = new Rig(2, 4)
    rig.lose('h2')
    rig.launch('h2')
    rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
    rig.cluster.wipe('h2')
    rig.cluster.machine('h2').hasLeft = false
    rig.cluster.startAnyway('h2')
    rig.expectService(t, ['h1', 'h2', 'h3', 'h4', 'h5'])
    rig.lose('h2')
    rig.restart('h5')
    t.ok(rig.survivesOutage('h2'), 'after a restart')
    rig.putBack('h5')
    t.ok(rig.survivesOutage('h2'), 'after the loss of its disk')
    rig.cluster.start('h2')
    rig.expectService(t, ['h1', 'h2', 'h3', 'h4', 'h5'])

    t.equal(rig.leave('h5'), '')
    rig.until(() => rig.cluster.machine('h5').hasLeft && !rig.running.includes('h5'))
    rig.lose('h2')
    rig.cluster.wipe('h5')
    rig.cluster.machine('h5').hasLeft = false
    rig.cluster.startAnyway('h5')
    t.ok(rig.survivesOutage('h2'), 'after it has left, and starts with an empty directory')
    rig.cluster.start('h2')
    rig.expectService(t, ['h1', 'h2', 'h3', 'h4', 'h5'])
  }
)

const mistakes: Record<string, (rig: Rig) => void> = {
  runs: rig => rig.launch('h2'),
  'is cut off from the successor alone': rig => {
    rig.cluster.network.cut('h2', 'h4')
    rig.cluster.network.cut('h4', 'h2')
    rig.launch('h2')
    rig.run(5_000)
  },
  'is only suspect': rig => {
    rig.cluster.host('h2').pause()
    rig.until(() => rig.told('h1')?.members.some(({ state }) => state === 'suspect') === true)
    rig.cluster.add().replaces = 'h2'
    rig.cluster.start('h4')
    rig.run(1_000)
    rig.cluster.host('h2').resume()
  },
  'is back within the minute': rig => {
    rig.lose('h2')
    rig.launch('h2')
    rig.run(successionDelayMs - 10_000)
    rig.cluster.start('h2')
  },
  'is back, and down again, while the successor is stopped': rig => {
    rig.lose('h2')
    rig.launch('h2')
    rig.cluster.kill('h4', false)
    rig.cluster.start('h2')
    rig.run(5_000)
    rig.lose('h2')
    rig.cluster.start('h4')
  }
}

for (const [what, make] of Object.entries(mistakes))
  t.test(`successor: the host that it names ${what} → refuses for good, also after a restart or without its disk`, async t => {
    const rig = new Rig(3, 3)
    make(rig)
    rig.run(5_000)
    t.match(rig.notice('h4'), /^will not replace h2: h2 has been up at some point since h4 first started/)
    rig.lose('h2')
    rig.restart('h4')
    t.ok(rig.survivesOutage('h2'))
    rig.putBack('h4')
    t.ok(rig.survivesOutage('h2'))
    t.match(rig.notice('h4'), /^will not replace h2: .*carillon replace h2 h4 --commit/)
    rig.commit('h1', { kind: 'replace', host: 'h4', replaced: 'h2' })
    rig.expectService(t, ['h1', 'h3', 'h4'])
  })

t.test('successor: the name is misspelt → says which host is down, and works once the setting is corrected', async t => {
  const rig = new Rig(4, 3)
  rig.lose('h2')
  rig.launch('h22')
  t.ok(rig.survivesOutage('h2'))
  t.match(rig.notice('h4'), /^will not replace h22: this datacenter has no host of that name \(down: h2\)/)
  rig.cluster.machine('h4').replaces = 'h2'
  rig.restart('h4')
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('successor: in another zone → says so, and works after a start with an empty directory in the right one', async t => {
  const rig = new Rig(5, 3)
  rig.lose('h2')
  rig.launch('h2', 'elsewhere')
  t.ok(rig.survivesOutage('h2'))
  t.match(rig.notice('h4'), /h2 is in zone zone1, not elsewhere/)
  rig.cluster.machine('h4').settings = {}
  rig.putBack('h4')
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('successor: a blocked newcomer is restarted with the setting → it takes the place', async t => {
  const rig = new Rig(6, 3)
  rig.lose('h2')
  rig.launch()
  rig.cluster.machine('h4').replaces = 'h2'
  rig.restart('h4')
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

for (const apartMs of [0, 3_000])
  t.test(`successors: two for one host, ${apartMs} ms apart → one takes the place, and the other says so and waits`, async t => {
    const rig = new Rig(7, 3)
    rig.lose('h2')
    for (const machine of [rig.cluster.add(), rig.cluster.add()]) {
      machine.replaces = 'h2'
      rig.cluster.start(machine.name)
      rig.run(apartMs)
    }
    rig.run(dueMs)
    const [heir, spare] = rig.row('h4')?.standing === 'up' ? ['h4', 'h5'] : ['h5', 'h4']
    rig.expectService(t, ['h1', 'h3', heir])
    t.match(rig.notice(spare), `will not replace h2: ${heir} has already replaced h2`)
  })

t.test('successor: its host returns as the replacement begins → that host stays, and is not replaced later', async t => {
  const rig = new Rig(8, 3)
  rig.lose('h2')
  rig.launch('h2')
  rig.until(() => rig.row('h4')?.replaces !== undefined)
  rig.cluster.host('h3').pause()
  rig.cluster.start('h2')
  rig.run(1_500)
  rig.cluster.host('h3').resume()
  rig.expectService(t, ['h1', 'h2', 'h3'])
  t.ok(rig.survivesOutage('h2'))
})

const absences: Record<string, readonly [begin: (rig: Rig) => void, end: (rig: Rig) => void]> = {
  stopped: [rig => rig.cluster.kill('h4', false), rig => rig.cluster.start('h4')],
  frozen: [rig => rig.cluster.host('h4').pause(), rig => rig.cluster.host('h4').resume()]
}

for (const [what, [begin, end]] of Object.entries(absences))
  t.test(`successor: ${what} during the replacement, while its host returns and goes down again → that host stays`, async t => {
    const rig = new Rig(19, 3)
    rig.lose('h2')
    rig.launch('h2')
    rig.until(() => rig.row('h4')?.replaces !== undefined)
    begin(rig)
    rig.run(downMs)
    rig.cluster.start('h2')
    rig.run(downMs)
    rig.lose('h2')
    end(rig)
    t.ok(rig.survivesOutage('h2'))
    t.match(rig.notice('h4'), /^will not replace h2: h2 has been up at some point/)
    rig.cluster.start('h2')
    rig.expectService(t, ['h1', 'h2', 'h3'])
  })

t.test(
  'successor: loses its disk after a refusal that no row shows, or a return that it missed → waits for an operator',
  async t => {
    for (const isMixed of [true, false]) {
      const rig = new Rig(20, 3)
      if (isMixed) rig.downgrade('h3')
      else rig.lose('h2')
      rig.launch('h2')
      rig.lose('h4')
      rig.cluster.start('h2')
      rig.run(5_000)
      rig.lose('h2')
      rig.putBack('h4')
      rig.run(downMs)
      t.ok(rig.survivesOutage('h2'))
      if (!isMixed) t.match(rig.notice('h4'), /h4 has lost its data directory.*carillon replace h2 h4 --commit$/)
      rig.commit('h1', { kind: 'replace', host: 'h4', replaced: 'h2' })
      rig.expectService(t, ['h1', 'h3', 'h4'])
    }
  }
)

for (const [dead, owners] of [
  ['h2', ['h1', 'h3', 'h4', 'h5']],
  ['h4', ['h1', 'h2', 'h3', 'h5']]
] as const)
  t.test(`successor: h4 has replaced h2, a new host has that name, and ${dead} dies → it is replaced`, async t => {
    const rig = new Rig(21, 3)
    rig.lose('h2')
    rig.launch('h2')
    rig.expectService(t, ['h1', 'h3', 'h4'])
    rig.cluster.wipe('h2')
    rig.cluster.startAnyway('h2')
    t.ok(rig.settles())
    rig.lose(dead)
    rig.launch(dead)
    rig.expectService(t, owners)
  })

t.test('successor: carillon remove --abort while it waits → it does not begin, also after a restart', async t => {
  for (const at of ['h1', 'h4']) {
    const rig = new Rig(22, 3)
    rig.lose('h2')
    rig.launch('h2')
    t.equal(rig.remove(at, 'h2', false, 'give-up'), 'up')
    rig.restart('h4')
    t.ok(rig.survivesOutage('h2'))
    t.match(rig.notice('h4'), /the replacement was cancelled/)
  }
})

t.test('successor: restarts with another name during the replacement → cancels it, and the new name applies', async t => {
  const rig = new Rig(23, 3)
  rig.lose('h2')
  rig.launch('h2')
  rig.until(() => rig.row('h4')?.replaces !== undefined)
  rig.cluster.machine('h4').replaces = 'h22'
  rig.restart('h4')
  t.ok(rig.survivesOutage('h2'))
  t.match(rig.notice('h4'), /^will not replace h22: this datacenter has no host of that name/)
})

t.test('successor: an earlier one has died during the replacement → names that host, and begins once it is removed', async t => {
  const rig = new Rig(24, 3)
  rig.lose('h2')
  rig.launch('h2')
  rig.until(() => rig.row('h4')?.replaces !== undefined)
  rig.lose('h4')
  rig.launch('h2')
  rig.run(dueMs)
  t.match(rig.notice('h5'), /h4 went down while it was replacing h2.*carillon remove h4$/)
  rig.remove('h1', 'h4')
  rig.expectService(t, ['h1', 'h3', 'h5'])
})

t.test('successor: its join is part of a plan that the dead host blocks → says so, and begins after an abort', async t => {
  const rig = new Rig(25, 3)
  rig.commit('h1', { kind: 'join', host: rig.newcomer() })
  rig.lose('h2')
  rig.cluster.machine('h4').replaces = 'h2'
  rig.restart('h4')
  t.match(rig.notice('h4'), /h4 is joining as part of a plan. Run carillon abort/)
  rig.plan('h1', { what: 'abort' })
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('successor: carillon remove --abort, or the abort of a plan that has adopted it → it does not begin again', async t => {
  for (const isPlanned of [false, true]) {
    const rig = new Rig(9, 3)
    rig.lose('h2')
    rig.launch('h2')
    rig.until(() => rig.row('h4')?.replaces !== undefined)
    rig.cluster.host('h3').pause()
    if (isPlanned) {
      rig.commit('h1', { kind: 'replace', host: 'h4', replaced: 'h2' })
      rig.until(() => rig.row('h4')?.planned !== undefined)
      rig.plan('h1', { what: 'abort' })
    } else rig.remove('h1', 'h2', false, 'give-up')
    rig.run(500)
    rig.cluster.host('h3').resume()
    t.ok(rig.survivesOutage('h2'))
    t.match(rig.notice('h4'), /the replacement was cancelled/)
  }
})

t.test('successor: another host is down too, or a bucket has n=1 → waits for an operator, since writes may be lost', async t => {
  const rig = new Rig(10, 5)
  rig.lose('h2', 'h3')
  rig.launch('h2')
  t.ok(rig.survivesOutage('h2'))
  t.match(rig.notice('h6'), /h3 is down too.*To accept the loss, run carillon replace h2 h6 --commit/)
  rig.cluster.start('h3')
  rig.expectService(t, ['h1', 'h3', 'h4', 'h5', 'h6'])

  const single = new Rig(11, 3)
  single.client.setBucket('single', { n: 1 })
  single.lose('h2')
  single.launch('h2')
  t.ok(single.survivesOutage('h2'))
  t.match(single.notice('h4'), /a bucket has n = 1/)
})

t.test('successor: another owner loses its disk during the replacement → both wait for the host, or for an operator', async t => {
  const rig = new Rig(18, 3)
  rig.lose('h2')
  rig.launch('h2')
  rig.until(() => rig.row('h4', 'h4')?.replaces !== undefined)
  rig.putBack('h3')
  rig.run(downMs)
  t.match(rig.notice('h4'), /h3 has to finish first.*h2 is down/)
  rig.commit('h1', { kind: 'replace', host: 'h4', replaced: 'h2' })
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('successor: healing removes its host first → it joins in a place of its own', async t => {
  const rig = new Rig(12, 4, { healAfterMs: 3_000 })
  rig.lose('h2')
  rig.expectService(t, ['h1', 'h3', 'h4'])
  rig.launch('h2')
  rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
})

t.test('successor: healing is due within its minute → healing prefers it to another newcomer', async t => {
  const rig = new Rig(13, 3, { healAfterMs: 30_000 })
  rig.lose('h2')
  rig.launch()
  rig.launch('h2')
  rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
  t.equal(rig.row('h5')?.place, 'h2')
})

const joins: Record<string, (rig: Rig) => void> = {
  'a join that the dead host blocks': rig => {
    rig.lose('h2')
    rig.launch()
  },
  'a running join of a plan': rig => {
    rig.plan('h1', { what: 'stage', change: { kind: 'join', host: rig.newcomer() } })
    rig.plan('h1', { what: 'commit' })
    rig.until(() => rig.row('h4', 'h4')?.isWaiting !== true && rig.members('h2').some(({ planned }) => planned !== undefined))
    rig.lose('h2')
  }
}

for (const [what, begin] of Object.entries(joins))
  for (const isMixed of [false, true])
    t.test(`successor: ${what} → comes second${isMixed ? ', also beside a host of 0.9.0' : ''}, and no key is lost`, async t => {
      const rig = new Rig(14, 3)
      if (isMixed) rig.downgrade('h3')
      begin(rig)
      t.equal(rig.row('h4')?.standing, 'joining')
      rig.launch('h2')
      t.equal(rig.notice('h5') === undefined, isMixed, 'rows have the notice only if all hosts can read it')
      t.same(rig.arrivals('h4', 'h5'), ['h5', 'h4'])
      rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
    })

t.test(
  'successor: the dead host keeps the plan of a join → no advice that is refused, and the newcomer is a spare again',
  async t => {
    const rig = new Rig(15, 3)
    rig.plan('h2', { what: 'stage', change: { kind: 'join', host: rig.newcomer() } })
    rig.plan('h2', { what: 'throttle', bytesPerSecond: 1_024 })
    rig.plan('h2', { what: 'commit' })
    rig.until(() => rig.members('h2').some(({ planned }) => planned !== undefined))
    t.equal(rig.plan('h2', { what: 'tell' }), 'h4 does not have its new data yet')
    rig.lose('h2')
    rig.launch('h2')
    t.equal(rig.notice('h5'), 'is waiting to replace h2: h2 must first be down for a minute')
    rig.until(() => rig.row('h5')?.standing === 'up' && rig.row('h4')?.isWaiting === true)
    t.equal(planIn(rig.members('h1')), undefined)
  }
)

for (const isMixed of [false, true])
  t.test(
    `plan: replaces a dead host that blocks a join → goes ${isMixed ? 'second beside a host of 0.9.0' : 'first'}`,
    async t => {
      const rig = new Rig(17, 3)
      if (isMixed) rig.downgrade('h3')
      rig.lose('h2')
      rig.launch()
      rig.plan('h1', { what: 'stage', change: { kind: 'replace', host: rig.newcomer(), replaced: 'h2' } })
      // The join has time to end before the successor begins.
      rig.cluster.host('h5').pause()
      rig.plan('h1', { what: 'commit' })
      rig.run(1_500)
      rig.cluster.host('h5').resume()
      t.same(rig.arrivals('h4', 'h5'), isMixed ? ['h4', 'h5'] : ['h5', 'h4'])
      rig.expectService(t, ['h1', 'h3', 'h4', 'h5'])
    }
  )

t.test('plan: a join is ahead → the estimate has it, unless the plan replaces a dead host and may overtake it', async t => {
  const rig = new Rig(15, 4)
  const spare = rig.newcomer()
  rig.restart(spare)
  rig.lose('h2')
  rig.launch()
  rig.plan('h1', { what: 'stage', change: { kind: 'replace', host: spare, replaced: 'h2' } })
  rig.plan('h1', { what: 'stage', change: { kind: 'weight', host: 'h3', weight: 2 } })
  const members = rig.members('h1')
  fits(t, changesOf(members), [{ kind: 'join' }])
  const stepsWith = (rows: readonly Member[]): string[] =>
    previewOf(planIn(rows)!, rows, { partitions, replicas: 3, placement: 'teams' }).steps.map(
      ({ change, isPlanned }) => `${change.kind}${isPlanned ? '' : ' ahead'}`
    )
  t.same(stepsWith(members), ['replace', 'join ahead', 'weight'])
  t.same(stepsWith(members.with(1, { ...members[1]!, version: olderVersion })), ['join ahead', 'replace', 'weight'])
})

t.test('plan: a change is staged again, before or after the commit → accepted, and in the plan once', async t => {
  const rig = new Rig(16, 4)
  const change = { kind: 'replace', host: rig.newcomer(), replaced: 'h2' } as const
  const stage = (): string => rig.plan('h3', { what: 'stage', change })
  t.same([stage(), stage()], ['', ''])
  rig.lose('h2')
  t.equal(stage(), '')
  fits(t, planIn(rig.members('h3'))?.plan.changes, [{ kind: 'replace', isDead: true }])
  t.match(rig.plan('h3', { what: 'stage', change: { kind: 'join', host: 'h5' } }), /h5 is already in the plan/)
  rig.plan('h3', { what: 'pause' })
  rig.plan('h3', { what: 'commit' })
  t.match(stage(), /the plan is paused/)
  t.match(rig.plan('h3', { what: 'stage', change: { kind: 'leave', host: 'h4' } }), /a plan is in progress/)
})
