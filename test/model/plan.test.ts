import t from 'tap'
import { limits } from '../../model/limits.ts'
import { type Member, ringMembers, withState } from '../../model/membership/membership.ts'
import { afterChange, planIn, progressOf, turnsIn, turnsOf } from '../../model/moves/plan.ts'
import { gainsOf, previewOf } from '../../model/moves/plan-preview.ts'
import { whyNotPlanned } from '../../model/moves/plan-rules.ts'
import { atTurn, changesOf, membershipEpoch, movingNow, promiseOf } from '../../model/moves/ring-change.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { type Plan, planOfText, planText, type StagedChange } from '../../model/moves/staged-plan.ts'
import fc from '../properties.ts'
import { newHost } from './members.ts'

const ringOptions = { partitions: 64, replicas: 3, placement: 'spread' } as const
const hosts = [1, 2, 3, 4, 5].map(uid => newHost(`h${uid}`, uid, { seat: uid - 1 }))
const waitingHost = newHost('n1', 9, {
  standing: 'joining',
  state: 'joining',
  isWaiting: true,
  seat: 5,
  ticket: 3,
  incarnation: 3
})
const staged = (changes: readonly StagedChange[], more: Partial<Plan> = {}): Plan => ({
  id: 7,
  isCommitted: false,
  isPaused: false,
  bytesPerSecond: 0,
  changes,
  ...more
})
const change: fc.Arbitrary<StagedChange> = fc.oneof(
  fc.record({ kind: fc.constant('join' as const), uid: fc.nat(2 ** 32 - 1) }),
  fc.record({ kind: fc.constant('leave' as const), uid: fc.nat(2 ** 32 - 1) }),
  fc.record({
    kind: fc.constant('weight' as const),
    uid: fc.nat(2 ** 32 - 1),
    weight: fc.double({ min: 0.01, max: 1000, noNaN: true })
  }),
  fc.record({
    kind: fc.constant('replace' as const),
    uid: fc.nat(2 ** 32 - 1),
    replaced: fc.nat(2 ** 32 - 1),
    isDead: fc.boolean()
  })
)

t.test(
  'plan: any plan → decodes to the same plan; too many changes, a weight out of range or other text → undefined',
  async t => {
    const operators = fc.record({
      id: fc.nat(),
      isCommitted: fc.boolean(),
      isPaused: fc.boolean(),
      bytesPerSecond: fc.nat(),
      changes: fc.array(change, { maxLength: limits.planChangesMax })
    })
    const plan = fc.oneof(
      operators,
      operators.map(each => ({ ...each, by: 'autoscaler' as const }))
    )
    fc.assert(fc.property(plan, each => t.same(planOfText(planText(each)), each)))
    fc.assert(fc.property(fc.oneof(fc.string(), fc.json()), text => planOfText(text) === undefined || text.startsWith('[')))
    const many = Array.from({ length: limits.planChangesMax + 1 }, (_, uid) => ({ kind: 'leave', uid }) as const)
    t.equal(planOfText(planText(staged(many))), undefined)
    t.equal(planOfText(planText(staged([{ kind: 'weight', uid: 1, weight: 0 }]))), undefined)
  }
)

t.test("plan: one by an operator, one by the autoscaler → the operator's is in effect, whatever their order", async t => {
  const [theirs, own] = [staged([], { id: 5 }), staged([], { id: 4, isCommitted: true, by: 'autoscaler' })]
  const rows = [
    { ...hosts[0]!, plan: own },
    { ...hosts[1]!, plan: theirs }
  ]
  t.equal(planIn(rows)?.plan, theirs)
  t.equal(planIn(rows.toReversed())?.plan, theirs)
  t.equal(planIn(rows.slice(0, 1))?.plan, own)
})

t.test('plan: several → the committed one is in effect, then the earliest; those of removed hosts do not count', async t => {
  const [a, b] = [staged([], { id: 4 }), staged([], { id: 5, isCommitted: true })]
  const rows = [
    { ...hosts[0]!, plan: a },
    { ...hosts[1]!, plan: b }
  ]
  t.equal(planIn(rows)?.plan, b)
  t.equal(planIn([rows[0]!, withState(rows[1]!, 'removed')])?.plan, a)
  t.equal(planIn(hosts), undefined)
})

t.test('plan: a dead host’s replacement is staged last → it is shown first, as the commit will order it', async t => {
  const plan = staged([
    { kind: 'leave', uid: 3 },
    { kind: 'replace', uid: 9, replaced: 2, isDead: true }
  ])
  const members = hosts.map(host => (host.uid === 2 ? { ...host, state: 'down' as const } : host))
  const order = (isCommitted: boolean, known: readonly Member[]): number[] =>
    turnsOf({ keeper: hosts[0]!, plan: { ...plan, isCommitted } }, known).map(({ uid }) => uid)
  t.strictSame(order(false, members), [9, 3])
  t.strictSame(order(false, hosts), [3, 9], 'the host has returned')
  t.strictSame(order(true, members), [3, 9], 'a committed plan keeps the order that its keeper has stored')
})

t.test("plan: the host that keeps it leaves → its change runs last; the members' rows show which change is next", async t => {
  const plan = staged(
    [
      { kind: 'leave', uid: 1 },
      { kind: 'weight', uid: 2, weight: 4 }
    ],
    { isCommitted: true }
  )
  const [keeper, second, ...others] = hosts as [Member, Member, ...Member[]]
  const kept = { keeper, plan }
  t.same(
    turnsOf(kept, hosts).map(({ uid }) => uid),
    [2, 1]
  )
  t.equal(turnsIn(kept, hosts)[0]?.uid, 2)
  t.same(turnsIn({ keeper, plan: { ...plan, isCommitted: false } }, hosts), [])
  const moved = [keeper, { ...second, weight: 4 }, ...others]
  t.equal(turnsIn(kept, moved)[0]?.uid, 1)
  t.equal(progressOf({ kind: 'weight', uid: 2, weight: 4 }, [keeper, { ...second, nextWeight: 4 }]), 'moving')
  t.equal(progressOf({ kind: 'leave', uid: 1 }, [withState(keeper, 'left')]), 'done')
  t.equal(progressOf({ kind: 'join', uid: 9 }, [withState(waitingHost, 'removed')]), 'void')
  const replace = { kind: 'replace', uid: 9, replaced: 2, isDead: false } as const
  t.equal(progressOf(replace, [...hosts, waitingHost]), 'waiting')
  const { isWaiting: _, ...newcomer } = { ...waitingHost, replaces: 2 }
  t.equal(progressOf(replace, [...hosts, newcomer]), 'moving')
  const up: Member = { ...newcomer, standing: 'up', state: 'up' }
  t.equal(progressOf(replace, [...hosts, up]), 'ending')
  t.equal(progressOf(replace, [up, withState(second, 'left')]), 'done')
})

t.test(
  "I18 replace: a newcomer replaces a host → it takes exactly that host's partitions, and the old host never returns",
  async t => {
    const { isWaiting: _, ...newcomer } = { ...waitingHost, replaces: 2, ticket: 8 }
    const rows = [...hosts, newcomer]
    const moving = movingNow(rows)
    t.equal(moving?.kind, 'replace')
    t.same(promiseOf(moving!, rows), { subject: 9, ticket: 8, announced: [[9, 8]] })
    const turn = atTurn(rows, moving)
    const before = ringOf(turn, ringOptions)
    const after = ringOf(turn, { ...ringOptions, when: 'future' })
    t.same(before.owners, ringOf(hosts, ringOptions).owners)
    t.same(
      after.owners,
      before.owners.map(own => own.map(name => (name === 'h2' ? 'n1' : name)))
    )
    const up: Member = { ...newcomer, state: 'up', standing: 'up', seat: 1, place: 'h2' }
    t.same(ringOf([...hosts, up], ringOptions).owners, after.owners, 'the row of the newcomer is enough')
    const gone = ringMembers([...hosts, withState(up, 'removed')]).map(({ name }) => name)
    t.same(gone, ['h1', 'h3', 'h4', 'h5'], 'the old host does not return, even once its successor is removed')
    t.not(membershipEpoch(rows), membershipEpoch(hosts))
    t.equal(membershipEpoch([...hosts, waitingHost]), membershipEpoch(hosts), 'a waiting host is not a member of the ring')
    t.equal(
      changesOf([...hosts.slice(0, 1), withState(hosts[1]!, 'leaving'), newcomer]).some(({ kind }) => kind === 'replace'),
      false
    )
  }
)

t.test(
  'I18 weight: a host changes its weight → only the future ring has the new one; void once the host is declared dead',
  async t => {
    const rows = hosts.with(2, { ...hosts[2]!, nextWeight: 4, ticket: 9 })
    const turn = atTurn(rows, movingNow(rows))
    t.same(ringOf(turn, ringOptions).owners, ringOf(hosts, ringOptions).owners)
    const after = hosts.with(2, { ...hosts[2]!, weight: 4 })
    t.same(ringOf(turn, { ...ringOptions, when: 'future' }).owners, ringOf(after, ringOptions).owners)
    t.same(
      ringOf(atTurn(rows, undefined), { ...ringOptions, when: 'future' }).owners,
      ringOf(hosts, ringOptions).owners,
      'a host that waits for its turn keeps its weight'
    )
    const dead = rows.with(0, { ...hosts[0]!, removing: 3, ticket: 10 }).with(2, withState(rows[2]!, 'down'))
    t.same(
      changesOf(dead).map(({ kind }) => kind),
      ['remove']
    )
  }
)

t.test('preview: replace and weight → gains and loads match the rings, and the margin is the lowest of all steps', async t => {
  const changes = [
    { kind: 'replace', uid: 9, replaced: 2, isDead: false },
    { kind: 'weight', uid: 3, weight: 2 }
  ] as const
  const rows = [{ ...hosts[0]!, plan: staged(changes) }, ...hosts.slice(1), waitingHost]
  const preview = previewOf(planIn(rows)!, rows, ringOptions)
  const held = ringOf(hosts, ringOptions).owners.filter(own => own.includes('h2')).length
  t.equal(preview.steps[0]?.gains.length, held)
  t.ok(preview.steps[0]?.gains.every(({ host }) => host === 'n1'))
  t.same(
    preview.loads.find(({ host }) => host === 'h2'),
    { host: 'h2', before: held, after: 0 }
  )
  t.same(preview.loads.find(({ host }) => host === 'n1')?.before, 0)
  t.equal(preview.margin, 0, 'at the moment when h2 stops answering reads')
  t.equal(preview.steps[1]?.margin, 1)
  t.ok(gainsOf(preview.before, preview.after).length > 0)
  const down = rows.map(row => (row.name === 'h4' ? withState(row, 'down') : row))
  t.equal(previewOf(planIn(down)!, down, ringOptions).margin, -1)
})

t.test('rules: several changes → each is checked against the hosts that remain at its turn', async t => {
  const setting = { members: [...hosts.slice(0, 3), waitingHost], hostsNeeded: 3 }
  const leave = { kind: 'leave', uid: 1 } as const
  t.match(whyNotPlanned([leave], setting)?.detail, /without h1 only 2 hosts would remain/)
  t.equal(whyNotPlanned([{ kind: 'join', uid: 9 }, leave], setting), undefined)
  t.match(whyNotPlanned([leave, { kind: 'join', uid: 9 }], setting)?.detail, /without h1 only 2 hosts would remain/)
  const otherZone = { members: [...hosts, { ...waitingHost, zone: 'z1' }], hostsNeeded: 3 }
  t.match(
    whyNotPlanned([{ kind: 'replace', uid: 9, replaced: 2, isDead: false }], otherZone)?.detail,
    /use a host in the same zone/
  )
  const many = Array.from({ length: limits.planChangesMax + 1 }, (_, uid) => ({ kind: 'leave', uid }) as const)
  t.match(whyNotPlanned(many, setting)?.detail, /33 changes, over the limit of 32/)
  t.same(afterChange(leave, hosts).length, 4)
})
