// test: slow
import t from 'tap'
import type { PlanOrder } from '../../../actors/membership/gossip-protocol.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { type KeptPlan, planIn } from '../../../model/moves/plan.ts'
import { fits } from '../../patterns.ts'
import { AutoscalerRig, settings } from './autoscaler-rig.ts'
import { crashesOf, rowOf } from '../repair/exchange-cluster.ts'
import { Operator } from '../operator.ts'
import { PlansRig } from './plans-cluster.ts'

/** Four hosts with a load that suits them, an autoscaler and an operator. */
class OperatedRig extends AutoscalerRig {
  readonly #operator: Operator
  readonly #submitted = new Set<number>()

  constructor(seed: number) {
    super(seed, 4)
    this.#operator = new Operator(this.cluster)
    this.load = 1.9
    this.cluster.clock.advance(30_000)
  }

  order(host: string, order: PlanOrder): string {
    return this.#operator.say(host, replyTo => ({ kind: 'plan', order, replyTo }))
  }

  /** The plan in effect, according to `host`. */
  plan(host: string): KeptPlan | undefined {
    return planIn(this.cluster.machine(host).saved?.members ?? [])
  }

  standing(name: string): string | undefined {
    const machine = this.cluster.machines.find(each => each.name === name)
    const row = machine === undefined ? undefined : rowOf(machine)
    return row === undefined || isGone(row.state) ? row?.state : row.isWaiting === true ? 'waiting' : row.standing
  }

  /** Ids of all plans that an autoscaler has submitted so far. */
  get submitted(): readonly number[] {
    return [...this.#submitted]
  }

  run(seconds: number): void {
    this.until(() => false, seconds)
  }

  override until(holds: () => boolean, seconds: number): boolean {
    const counted = (): boolean => {
      for (const { name } of this.cluster.present) {
        const plan = this.plan(name)?.plan
        if (plan?.by !== undefined) this.#submitted.add(plan.id)
      }
      return holds()
    }
    // Steps are short, because hosts without data leave at once.
    return this.cluster.simulation.runUntil(counted, seconds * 1_000, 40)
  }
}

t.test(
  'autoscaler: load falls → submits one committed plan with one leave, marked as its own, and waits until it is complete',
  async t => {
    const rig = new OperatedRig(11)
    rig.load = 0.4
    t.ok(rig.until(() => rig.plan('h2') !== undefined, 60))
    const { keeper, plan } = rig.plan('h2')!
    fits(t, plan, { by: 'autoscaler', isCommitted: true, changes: [{ kind: 'leave' }] })
    t.equal(keeper.name, 'h1', 'kept by the host that runs the autoscaler')
    t.ok(rig.until(() => rig.cluster.machine('h4').hasLeft, 60))
    t.ok(rig.until(() => rig.orders.length === 1 && rig.plan('h2') === undefined, 30))
    fits(t, rig.orders[0]?.order, { hosts: 3, left: 'h4' })
    t.equal(rig.submitted.length, 1)
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('autoscaler: an operator has staged a plan → does nothing until the plan is gone and the cooldown has passed', async t => {
  const rig = new OperatedRig(12)
  t.equal(rig.order('h3', { what: 'stage', change: { kind: 'weight', host: 'h2', weight: 2 } }), '')
  const staged = JSON.stringify(rig.plan('h3'))
  rig.load = 0.4
  rig.run(120)
  t.equal(
    JSON.stringify(rig.plan('h3')?.plan),
    JSON.stringify(JSON.parse(staged).plan),
    'the plan is unchanged and not committed'
  )
  t.same(rig.orders, [])
  t.same(rig.submitted, [])
  t.equal(rig.order('h3', { what: 'pause' }), '')
  t.equal(rig.order('h3', { what: 'commit' }), '')
  rig.run(60)
  t.equal(rig.plan('h1')?.plan.isPaused, true, 'a paused plan stays paused')
  t.same(rig.submitted, [])
  t.equal(rig.order('h2', { what: 'abort' }), '')
  rig.run(settings.cooldownMs / 1_000 - 2)
  t.same(rig.submitted, [], 'nothing during the cooldown')
  t.ok(rig.until(() => rig.cluster.machine('h4').hasLeft, 90))
  t.same(crashesOf(rig.cluster), [])
})

t.test('autoscaler: an operator aborts its plan → the host stays, and for a while hosts may join but none leaves', async t => {
  const rig = new OperatedRig(13)
  rig.load = 0.4
  t.ok(rig.until(() => rig.plan('h2') !== undefined, 60))
  t.equal(rig.order('h2', { what: 'pause' }), '')
  rig.run(20)
  t.equal(rig.up, 4, 'a paused plan does not complete')
  t.equal(rig.submitted.length, 1)
  t.equal(rig.order('h3', { what: 'abort' }), '')
  t.ok(rig.until(() => rig.standing('h4') === 'up', 20))
  rig.run(settings.vetoMs / 1_000 - 10)
  t.equal(rig.up, 4)
  t.equal(rig.submitted.length, 1, 'no further plan during the veto')
  rig.load = 4
  t.ok(
    rig.until(() => rig.up === 5, 60),
    'the veto does not apply to joins'
  )
  rig.load = 0.4
  t.ok(
    rig.until(() => rig.cluster.machine('h5').hasLeft, 240),
    'the veto ends'
  )
  t.same(crashesOf(rig.cluster), [])
})

t.test('autoscaler: its host dies during its plan → the next one waits for that plan, then has the machine removed', async t => {
  const rig = new OperatedRig(14)
  rig.load = 0.4
  t.ok(rig.until(() => rig.plan('h2') !== undefined, 60))
  t.equal(rig.order('h2', { what: 'pause' }), '')
  const { id } = rig.plan('h2')!.plan
  rig.cluster.kill('h1', true)
  // Long enough for another host to take over. It sees a plan whose keeper is down.
  rig.run(60)
  t.equal(rig.plan('h2')?.plan.id, id)
  rig.start('h1')
  rig.run(20)
  t.equal(rig.order('h2', { what: 'resume' }), '')
  t.ok(rig.until(() => rig.cluster.machine('h4').hasLeft, 90))
  t.ok(rig.until(() => rig.orders.length > 0, 30))
  t.same(
    rig.orders.map(({ order }) => [order.hosts, order.left]),
    [[3, 'h4']]
  )
  t.same(rig.submitted, [id], 'only one plan was submitted')
  t.same(crashesOf(rig.cluster), [])
})

t.test('autoscaler: its thread restarts, and its plan is aborted meanwhile → submits another one', async t => {
  const rig = new OperatedRig(15)
  rig.load = 0.4
  t.ok(rig.until(() => rig.plan('h2') !== undefined, 60))
  rig.cluster.restartThread('h1', 'system')
  t.equal(rig.order('h2', { what: 'abort' }), '')
  t.ok(
    rig.until(() => rig.cluster.machine('h4').hasLeft, 240),
    'after the restart it does not know of the abort'
  )
  t.same(crashesOf(rig.cluster), [])
})

t.test('autoscaler: new hosts wait for a plan → submits one join at a time; after an abort the host keeps waiting', async t => {
  const rig = new OperatedRig(16)
  rig.doNewcomersWait = true
  rig.load = 2.8
  t.ok(
    rig.until(() => rig.standing('h5') === 'up', 90),
    'a requested host that has started may join'
  )
  t.equal(rig.submitted.length, 1)
  t.equal(rig.orders.length, 1)
  rig.load = 0.9
  t.ok(rig.until(() => rig.up === 4, 240))
  rig.load = 2.8
  t.ok(rig.until(() => rig.plan('h2')?.plan.changes[0]?.kind === 'join', 120))
  t.equal(rig.order('h2', { what: 'abort' }), '')
  t.ok(rig.until(() => rig.standing('h6') === 'waiting', 30))
  const submitted = rig.submitted.length
  rig.run(settings.vetoMs / 1_000 - 20)
  t.equal(rig.standing('h6'), 'waiting')
  t.equal(rig.submitted.length, submitted)
  rig.load = 3.5
  t.ok(
    rig.until(() => rig.standing('h6') === 'up', 90),
    'after the veto the waiting host joins, and no other is requested'
  )
  t.equal(rig.cluster.machines.length, 6)
  t.same(crashesOf(rig.cluster), [])
})

t.test('autoscaler: a waiting host is not needed → it keeps waiting, and no other host leaves', async t => {
  const rig = new OperatedRig(17)
  const { name } = rig.cluster.add({ asksFirst: true })
  rig.start(name)
  t.ok(rig.until(() => rig.standing(name) === 'waiting', 30))
  rig.load = 0.4
  rig.run(120)
  t.equal(rig.standing(name), 'waiting')
  t.same(rig.submitted, [])
})

t.test('plan: submitted while another exists, or leaving too few hosts → refused, and nothing changes', async t => {
  const rig = new PlansRig(18, 4)
  const submit = (host: string) => rig.order('h1', { what: 'submit', changes: [{ kind: 'leave', host }] })
  t.match(submit('h9'), /there is no host "h9"/)
  t.equal(rig.stage('h2', { kind: 'leave', host: 'h3' }), '')
  t.match(submit('h4'), /a plan already exists/)
  t.equal(rig.plan('h1')?.plan.changes.length, 1)
  t.equal(rig.plan('h1')?.plan.isCommitted, false)
  t.equal(rig.order('h2', { what: 'abort' }), '')
  t.equal(submit('h4'), '')
  t.match(rig.stage('h1', { kind: 'weight', host: 'h2', weight: 2 }), /a plan by the autoscaler is in progress/)
  t.ok(rig.until(() => rig.cluster.machine('h4').hasLeft && rig.plan('h1') === undefined))
  t.match(submit('h3'), /without h3 only 2 hosts would remain/)
  t.same(rig.missingKeys(), [])
})

t.test(
  "I18: an operator and the autoscaler start plans without knowing of each other → the operator's is kept, no host leaves",
  async t => {
    const rig = new PlansRig(19, 5)
    rig.cluster.kill('h5', false)
    rig.run(15_000)
    for (const name of ['h1', 'h3', 'h4']) {
      rig.cluster.network.cut('h2', name)
      rig.cluster.network.cut(name, 'h2')
    }
    t.equal(rig.order('h1', { what: 'submit', changes: [{ kind: 'leave', host: 'h4' }] }), '')
    t.equal(rig.stage('h2', { kind: 'weight', host: 'h3', weight: 2 }), '')
    rig.cluster.network.heal()
    rig.run(10_000)
    rig.cluster.start('h5')
    rig.run(20_000)
    for (const name of ['h1', 'h2', 'h3', 'h4']) {
      t.equal(rig.plan(name)?.keeper.name, 'h2')
      t.equal(rig.plan(name)?.plan.by, undefined)
    }
    t.equal(rig.standing('h4'), 'up', 'its leave is undone')
    t.equal(rig.cluster.present.flatMap(({ name }) => rig.row(name)?.plan ?? []).length, 1)
    t.ok(rig.isAgreed)
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test(
  'autoscaler: an operator lets a host leave; the order to stop it is refused, then lost → repeated until it succeeds',
  async t => {
    const rig = new OperatedRig(29)
    rig.failures.push('refused', 'lost', 'refused')
    rig.order('h1', { what: 'stage', change: { kind: 'leave', host: 'h2' } })
    rig.order('h1', { what: 'commit' })
    rig.load = 1.5
    t.ok(rig.until(() => rig.orders.length === 4, 120))
    rig.run(10)
    t.same(
      rig.orders.map(({ order }) => `${order.left}: ${order.members.toSorted().join()}`),
      Array(4).fill('h2: h1,h3,h4')
    )
    t.same(crashesOf(rig.cluster), [])
  }
)
