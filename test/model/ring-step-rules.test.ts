import t from 'tap'
import { arrivalOf } from '../../model/moves/ring-change.ts'
import type { Plan } from '../../model/moves/staged-plan.ts'
import { versionWithRange, wireOfJointJoinsAndHealing } from '../../model/wire-version.ts'
import { type Given, type Outcome, outcomeOf, rowOf, type Rows } from './ring-step-case.ts'

/* One step of one host in each case: rows and an event in, phases and rows out. */

type Cases = Readonly<Record<string, readonly [Given, Outcome]>>

function table(subject: string, cases: Cases): void {
  for (const [name, [given, outcome]] of Object.entries(cases))
    t.test(`ring step, ${subject}: ${name}`, async t => void t.strictSame(outcomeOf(given), outcome))
}

const up = { state: 'up', standing: 'up' } as const
const down = { state: 'down' } as const
const joining = { state: 'joining', standing: 'joining' } as const
const leaving = { state: 'leaving', standing: 'leaving', ticket: 2 } as const
const removed = { state: 'removed' } as const
const owners = [1, 2, 3, 4]
const all = [...owners, 5, 6]
const plan: Plan = { id: 2, isCommitted: true, isPaused: false, bytesPerSecond: 0, changes: [] }

const bound = { follower: 'promised', isBound: true } as const
const promises = (uid: number): Outcome => ({ ...bound, rows: { [uid]: { arrived: 'promised' } } })

const join = { 5: joining }
const deadJoiner = { 5: { ...joining, ...down } }
const refill = { 2: down, 5: { ...joining, name: 'h2', incarnation: 2 } }
table('join', {
  'an owner lacks data → no promise': [{ at: 1, rows: join, promised: [5], lacksData: true }, { follower: 'copying' }],
  'an owner has its data first → it waits for the newcomer': [{ at: 1, rows: join }, { follower: 'copied' }],
  'the newcomer has its data → it promises first': [
    { at: 5, rows: join },
    { ...promises(5), leader: 'collecting' }
  ],
  'the newcomer has promised → an owner does': [{ at: 1, rows: join, promised: [5] }, promises(1)],
  'one promise is missing → no end': [
    { at: 5, rows: join, promised: [1, 2, 3, 5] },
    { ...bound, leader: 'collecting' }
  ],
  'all have promised → up': [
    { at: 5, rows: join, promised: all },
    { ...bound, leader: 'ready', rows: { 5: { ...up, incarnation: 2 } } }
  ],
  'the newcomer dies before it has reported → nothing to refuse': [{ at: 1, rows: deadJoiner }, {}],
  'the newcomer dies after its promise → an owner without one refuses': [
    { at: 1, rows: deadJoiner, promised: [5] },
    { rows: { 1: { arrived: 'refused' } } }
  ],
  'an owner has refused → it does not write that again': [{ at: 1, rows: deadJoiner, promised: [5], refused: [1] }, {}],
  'the newcomer dies, and no host refuses → a promise holds': [
    { at: 1, rows: deadJoiner, promised: [1, 5], own: { needsAll: true } },
    bound
  ],
  'a refusal, and all hosts were needed → the promise ends': [
    { at: 1, rows: deadJoiner, promised: [1, 5], refused: [2], own: { needsAll: true } },
    { rows: { 1: { arrived: 'refused' } } }
  ],
  'a refusal, but the join may have ended without that host → the promise holds': [
    { at: 1, rows: deadJoiner, promised: [1, 5], refused: [2], own: { needsAll: false } },
    bound
  ],
  'a host has lost its disk, and the others have promised → its former self is superseded': [
    { at: 5, rows: refill, promised: [1, 3, 4, 5] },
    {
      ...bound,
      leader: 'ready',
      rows: { 2: { ...removed, dead: [{ uid: 2, incarnation: 1, order: 'replace' }] }, 5: { ...up, incarnation: 3 } }
    }
  ],
  'all owners have lost their disks, and another datacenter has the data → no end': [
    { at: 5, rows: { ...refill, 1: removed, 3: removed, 4: { dc: 'dc2' } }, promised: [5] },
    { ...bound, leader: 'collecting' }
  ],
  'the newcomer has restarted → it keeps its turn': [
    { at: 5, rows: join, lacksData: true, own: { mustRestart: true } },
    { follower: 'copying', leader: 'collecting' }
  ],
  'a host of the same name is alive → no end': [
    { at: 5, rows: { ...refill, 2: up }, promised: all },
    { ...bound, leader: 'collecting' }
  ]
})

const joinsWith = [{ uid: 5 }, { uid: 6 }]
const group = { 5: { ...joining, joinsWith }, 6: joining }
const joined = { 5: { joinsWith }, 6: { joinsWith } }
const earlier = { version: versionWithRange('0', { least: 1, most: wireOfJointJoinsAndHealing - 1 }) }
table('group', {
  'a second newcomer → the first starts over with it': [
    { at: 5, rows: { 5: { ...joining, ticket: 2 }, 6: { ...joining, ticket: 3 } } },
    { follower: 'copying', leader: 'collecting', rows: { 5: { joinsWith, incarnation: 2 } } }
  ],
  'an owner has its data → it reports that without a promise': [
    { at: 1, rows: group },
    { follower: 'copied', rows: { 1: { arrived: 'copied' } } }
  ],
  'a companion still copies → the leader does not promise': [
    { at: 5, rows: group, copied: [...owners, 5] },
    { follower: 'copied', leader: 'collecting' }
  ],
  'all have copied → the leader promises': [
    { at: 5, rows: group, copied: all },
    { ...promises(5), leader: 'collecting' }
  ],
  'a companion is silent → an owner does not promise': [
    { at: 1, rows: { ...group, 6: { ...joining, state: 'suspect' } }, promised: [5] },
    { follower: 'stalled' }
  ],
  'the leader dies after its promise → a companion without one refuses': [
    { at: 6, rows: { ...group, 5: { ...group[5], ...down } }, promised: [5] },
    { follower: 'copying', leader: 'collecting', rows: { 6: { arrived: 'refused' } } }
  ],
  'a newcomer waits behind it → it reports nothing': [
    { at: 7, rows: { ...group, 7: joining } },
    { follower: 'copied', leader: 'queued' }
  ],
  'all have promised → all are up': [
    { at: 5, rows: group, promised: all },
    { ...bound, leader: 'ready', rows: { 5: up, 6: { ...up, joinsWith } } }
  ],
  'it has joined → its list stays': [{ at: 5, rows: joined }, {}],
  'it has joined, and a host has an earlier release → its list goes': [
    { at: 5, rows: { ...joined, 1: earlier } },
    { rows: { 5: { joinsWith: undefined } } }
  ],
  'an earlier release, and a host is behind → its list stays': [{ at: 5, rows: { ...joined, 1: earlier }, behind: [2] }, {}]
})

const leave = { 1: leaving }
const deathOf2 = (order: 'remove' | 'force' | 'heal'): Rows[number] => ({
  removing: 2,
  ticket: 2,
  dead: [{ uid: 2, incarnation: 1, order }]
})
table('leave', {
  'the order → announced': [{ at: 1, rows: {}, event: { kind: 'leave' } }, { rows: leave }],
  'the order to stay → up': [{ at: 1, rows: leave, event: { kind: 'stay' } }, { rows: { 1: { ...up, incarnation: 2 } } }],
  'an owner lacks data → no promise': [{ at: 2, rows: leave, lacksData: true }, { follower: 'copying' }],
  'an owner has its data → it promises': [{ at: 2, rows: leave }, promises(2)],
  'the leader is down → a promise holds': [{ at: 2, rows: { 1: { ...leaving, ...down } }, promised: [2] }, bound],
  'the leader has started over → a promise ends': [
    { at: 2, rows: leave, lacksData: true, own: { promised: { subject: 1, ticket: 1, announced: [[1, 1]] } } },
    { follower: 'copying' }
  ],
  'one promise is missing → reads stay open': [
    { at: 1, rows: leave, promised: [1, 2, 3] },
    { ...bound, leader: 'collecting' }
  ],
  'all have promised → reads close': [
    { at: 1, rows: leave, promised: all },
    { ...bound, leader: 'ready', closesReads: true }
  ],
  'a thread still serves reads → no end': [
    { at: 1, rows: leave, promised: all, reads: 'closing' },
    { ...bound, leader: 'ready', closesReads: true }
  ],
  'reads were closed for an earlier arrival → they close again, and no end': [
    { at: 1, rows: leave, promised: all, reads: 'closed', own: { closing: arrivalOf('00000001', 1) } },
    { ...bound, leader: 'ready', closesReads: true }
  ],
  'reads are closed → drained': [
    { at: 1, rows: leave, promised: all, reads: 'closed' },
    { ...bound, leader: 'ready', rows: { 1: { standing: 'drained', incarnation: 2 } } }
  ],
  'the hints are handed over → left': [
    { at: 1, rows: { 1: { ...leaving, standing: 'drained' } }, event: { kind: 'handed-over' } },
    { rows: { 1: { state: 'left', incarnation: 2 } } }
  ],
  'too few would remain → cancelled': [
    { at: 1, rows: leave, promised: all, n: 4 },
    { ...bound, leader: 'impossible', rows: { 1: { ...up, incarnation: 2 } } }
  ],
  'the leader has restarted → it starts over': [
    { at: 1, rows: leave, promised: all, own: { mustRestart: true } },
    { ...bound, leader: 'overtaken', rows: { 1: { ticket: 3 } } }
  ],
  'a later removal → that goes first': [
    { at: 1, rows: { ...leave, 2: down, 3: { ...deathOf2('remove'), ticket: 3 } }, lacksData: true },
    { follower: 'copying', leader: 'overtaken', rows: { 1: { ticket: 4 } } }
  ],
  'an earlier newcomer is silent → it waits': [{ at: 1, rows: { ...leave, ...deadJoiner } }, { leader: 'queued' }]
})

const weight = { 1: { nextWeight: 3, ticket: 2 } }
/** Among five hosts, this makes host 2 the first owner of a partition. */
const lighter = { nextWeight: 0.25, ticket: 2 }
const weightPlan: Plan = { ...plan, changes: [{ kind: 'weight', uid: 1, weight: 3 }] }
/** This join makes host 2 the first owner of a partition. */
const joinBeforeRemoval = { 2: down, 3: { ...deathOf2('remove'), ticket: 3 }, 5: { ...joining, ticket: 2 } }
const withSingles = { replicaCounts: [3, 1] }
table('join before a removal', {
  'it gives keys with n = 1 to the dead host → the removal goes first': [
    { at: 5, rows: joinBeforeRemoval, promised: [1, 3, 4, 5], ...withSingles },
    { ...bound, leader: 'yielding', rows: { 5: { incarnation: 2, ticket: 4 } } }
  ],
  'the host is declared dead, but its removal has not begun → no end': [
    {
      at: 5,
      rows: { ...joinBeforeRemoval, 3: { dead: [{ uid: 2, incarnation: 1, order: 'remove' }] } },
      promised: [1, 3, 4, 5],
      ...withSingles
    },
    { ...bound, leader: 'collecting' }
  ]
})

table('weight', {
  'a plan → announced': [
    { at: 1, rows: { 2: { plan: weightPlan } } },
    { follower: 'copying', leader: 'collecting', rows: { 1: { ...weight[1], planned: 2 } } }
  ],
  'an owner has its data → it promises': [{ at: 2, rows: weight }, promises(2)],
  'all have promised → changed': [
    { at: 1, rows: weight, promised: all },
    { ...bound, leader: 'ready', rows: { 1: { weight: 3, nextWeight: undefined, incarnation: 2 } } }
  ],
  'it gives keys with n = 1 to a host whose removal comes later → taken back until that is over': [
    {
      at: 1,
      rows: { 1: lighter, 2: down, 3: { ...deathOf2('remove'), ticket: 3 }, 5: {} },
      promised: [1, 3, 4, 5],
      ...withSingles
    },
    { ...bound, leader: 'yielding', rows: { 1: { nextWeight: undefined, incarnation: 2 } } }
  ],
  'it gives them to a host that this one is removing → taken back too': [
    { at: 1, rows: { 1: { ...deathOf2('remove'), ...lighter }, 2: down, 5: {} }, promised: [1, 3, 4, 5], ...withSingles },
    { ...bound, leader: 'yielding', rows: { 1: { nextWeight: undefined, incarnation: 2 } } }
  ],
  'it gives that host one of three replicas, and a bucket has w = 3, so that reads ask one → taken back': [
    { at: 1, rows: { 1: lighter, 2: down, 3: { ...deathOf2('remove'), ticket: 3 }, 5: {} }, promised: [1, 3, 4, 5], w: 3 },
    { ...bound, leader: 'yielding', rows: { 1: { nextWeight: undefined, incarnation: 2 } } }
  ],
  'it gives one of three replicas to a host whose removal comes later → changed': [
    { at: 1, rows: { 1: lighter, 2: down, 3: { ...deathOf2('remove'), ticket: 3 }, 5: {} }, promised: [1, 3, 4, 5] },
    { ...bound, leader: 'ready', rows: { 1: { weight: 0.25, nextWeight: undefined, incarnation: 2 } } }
  ],
  'the plan is paused → no end': [
    { at: 1, rows: { 1: { ...weight[1], planned: 2 }, 2: { plan: { ...weightPlan, isPaused: true } } }, promised: all },
    { ...bound, leader: 'collecting' }
  ],
  'an earlier join → it waits': [
    { at: 1, rows: { ...weight, ...join } },
    { follower: 'copied', leader: 'queued' }
  ],
  'it has lost its turn → it starts over': [
    { at: 1, rows: { ...weight, ...refill }, own: { ledTicket: 2 } },
    { follower: 'copied', leader: 'overtaken', rows: { 1: { ticket: 3 } } }
  ]
})

const remove = { 1: deathOf2('remove'), 2: down }
const ended = { 1: { removing: 2 }, 2: removed }
const withdrawn = { removing: undefined, dead: undefined }
table('remove', {
  'the order → announced': [
    { at: 1, rows: { 2: down }, event: { kind: 'declare-dead', subject: rowOf(2, down), order: 'remove' } },
    { rows: { 1: remove[1] } }
  ],
  'the order is taken back → withdrawn': [
    { at: 1, rows: remove, event: { kind: 'revoke-death', subject: rowOf(2, down) } },
    { rows: { 1: withdrawn } }
  ],
  'the host is down → an owner promises': [{ at: 3, rows: remove }, promises(3)],
  'the host is only suspected → no promise': [{ at: 3, rows: { ...remove, 2: { state: 'suspect' } } }, { follower: 'objecting' }],
  'the host has refuted its death → no promise': [
    { at: 3, rows: { ...remove, 2: { incarnation: 2 } } },
    { follower: 'objecting' }
  ],
  'the leader sees the host alive → withdrawn': [{ at: 1, rows: { ...remove, 2: up } }, { rows: { 1: withdrawn } }],
  'the host is back, and has given up its place by itself → withdrawn': [
    { at: 1, rows: { ...remove, 2: { ...leaving, standing: 'drained' } }, behind: [2] },
    { rows: { 1: withdrawn } }
  ],
  'the others have promised → removed': [
    { at: 1, rows: remove, promised: [1, 3, 4] },
    { ...bound, leader: 'ready', rows: { 2: removed } }
  ],
  'two hosts announce it → the second may end it too': [
    { at: 3, rows: { ...remove, 3: remove[1] }, promised: [1, 3, 4] },
    { ...bound, leader: 'ready', rows: { 2: removed } }
  ],
  'too few would remain → cancelled': [
    { at: 1, rows: remove, promised: [1, 3, 4], n: 4 },
    { ...bound, leader: 'impossible', rows: { 1: withdrawn } }
  ],
  'too few would remain, but it is forced → removed': [
    { at: 1, rows: { ...remove, 1: deathOf2('force') }, promised: [1, 3, 4], n: 4 },
    { ...bound, leader: 'ready', rows: { 2: removed } }
  ],
  'it has ended, and a host is behind → the announcement stays': [{ at: 1, rows: ended, behind: [4] }, {}],
  'all use the new ring → the announcement goes': [{ at: 1, rows: ended }, { rows: { 1: { removing: undefined } } }]
})

const healingPlan: Plan = { ...plan, changes: [{ kind: 'remove', uid: 2 }], by: 'healing' }
const heal = { 1: { ...deathOf2('heal'), plan: healingPlan, planned: 2 }, 2: down }
table('healing', {
  'it is due → planned and announced in one step': [
    { at: 1, rows: { 2: down }, event: { kind: 'heal', subject: rowOf(2, down), change: { kind: 'remove', uid: 2 } } },
    { rows: { 1: heal[1] } }
  ],
  'the host looks alive → no promise': [{ at: 3, rows: { ...heal, 2: up } }, { follower: 'objecting' }],
  'the others have promised → removed, and free to return': [
    { at: 1, rows: heal, promised: [1, 3, 4] },
    { ...bound, leader: 'ready', rows: { 2: { ...removed, isHealed: true } } }
  ]
})

const replace = { 5: { ...joining, replaces: 2, ticket: 2 } }
const silentSuccessor: Rows = { 5: { ...replace[5], state: 'suspect' } }
const replaced = { 5: { replaces: 2, place: 'h2' } }
const allBut2 = [1, 3, 4, 5]
const takesPlace: Outcome = { ...bound, leader: 'ready', rows: { 5: { ...up, place: 'h2', incarnation: 2 } } }
table('replace', {
  'the successor has promised → an owner does': [{ at: 1, rows: replace, promised: [5] }, promises(1)],
  'the successor is silent → an owner does not promise': [
    { at: 1, rows: silentSuccessor, promised: [5] },
    { follower: 'stalled' }
  ],
  'the successor is silent → a promise holds': [{ at: 1, rows: silentSuccessor, promised: [1, 5] }, bound],
  'another promise is missing → the old host waits, and serves reads': [
    { at: 2, rows: replace, promised: [1, 3, 5] },
    { follower: 'copied' }
  ],
  'all others have promised → the old host closes reads first': [
    { at: 2, rows: replace, promised: allBut2 },
    { follower: 'promised', closesReads: true }
  ],
  'its reads are closed → the old host promises': [
    { at: 2, rows: replace, promised: allBut2, reads: 'closed' },
    { ...promises(2), closesReads: true }
  ],
  'the successor is silent → the old host serves reads again': [
    { at: 2, rows: silentSuccessor, promised: all, reads: 'closed' },
    bound
  ],
  'the old host has not promised → no end': [
    { at: 5, rows: replace, promised: allBut2 },
    { ...bound, leader: 'collecting' }
  ],
  'all have promised → the successor takes the place': [{ at: 5, rows: replace, promised: all }, takesPlace],
  'it has ended, and a host is behind → the old host keeps its row': [{ at: 2, rows: replaced, behind: [4] }, {}],
  'all use the new ring → the old host is drained': [
    { at: 2, rows: replaced },
    { rows: { 2: { state: 'leaving', standing: 'drained', incarnation: 2 } } }
  ],
  'the old host has left, and a host is behind → the announcement stays': [
    { at: 5, rows: { ...replaced, 2: { state: 'left' } }, behind: [4] },
    {}
  ],
  'the old host has left → the announcement goes': [
    { at: 5, rows: { ...replaced, 2: { state: 'left' } } },
    { rows: { 5: { replaces: undefined } } }
  ]
})

const replaceDead = { 2: down, 5: { ...replace[5], removing: 2 } }
const replacedDead = { 2: down, 5: { ...replaced[5], removing: 2 } }
const declaredAt1 = (order: 'replace' | 'heal'): Rows => ({
  ...replace,
  1: { dead: [{ uid: 2, incarnation: 1, order }] },
  2: down
})
const goneSuccessor = { 5: { ...replaceDead[5], ...removed } }
const copies = { follower: 'copying', leader: 'collecting' } as const
table('replace a dead host', {
  'the successor began while it looked alive → it announces the removal, and starts over': [
    { at: 5, rows: declaredAt1('replace'), lacksData: true },
    { ...copies, rows: { 5: { removing: 2, ticket: 3 } } }
  ],
  'it still looks alive to the successor → no announcement': [
    { at: 5, rows: { ...declaredAt1('replace'), 2: up }, lacksData: true },
    { ...copies, follower: 'objecting' }
  ],
  'it has returned since the declaration → no announcement': [
    { at: 5, rows: { ...declaredAt1('replace'), 2: { ...down, incarnation: 2 } }, lacksData: true },
    copies
  ],
  'only healing has declared it dead → no announcement': [{ at: 5, rows: declaredAt1('heal'), lacksData: true }, copies],
  'it looks alive → no promise': [{ at: 1, rows: { ...replaceDead, 2: up }, promised: [5] }, { follower: 'objecting' }],
  'the others have promised → the successor takes the place': [{ at: 5, rows: replaceDead, promised: allBut2 }, takesPlace],
  'it has ended, and a host is behind → the dead one keeps its row': [{ at: 5, rows: replacedDead, behind: [2, 4] }, {}],
  'all others use the new ring → removed': [{ at: 5, rows: replacedDead, behind: [2] }, { rows: { 2: removed } }],
  'its successor is gone, and it has the old ring → it stays barred': [{ at: 1, rows: goneSuccessor, behind: [2] }, {}],
  'its successor is gone, it is drained, and has the old ring → it stays barred': [
    { at: 1, rows: { ...goneSuccessor, 2: { state: 'leaving', standing: 'drained' } }, behind: [2] },
    {}
  ],
  'its successor is gone, and another host is behind → it stays barred': [{ at: 1, rows: goneSuccessor, behind: [3] }, {}],
  'its successor is gone, and all use one ring → any host ends the bar': [
    { at: 1, rows: goneSuccessor },
    { rows: { 5: { removing: undefined, heartbeat: rowOf(5, {}).heartbeat + 1 } } }
  ],
  'it returns too late, with the old ring → it stays barred': [{ at: 5, rows: { ...replacedDead, 2: up }, behind: [2] }, {}],
  'it returns too late, and uses the new ring → the bar ends': [
    { at: 5, rows: { ...replacedDead, 2: up } },
    { rows: { 5: { removing: undefined } } }
  ]
})
