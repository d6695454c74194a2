import t from 'tap'
import { decide, type FirstRequest, type GroupDecision, type GroupFacts } from '../../../../actors/feed/groups/group-decision.ts'
import type { GroupRecord } from '../../../../actors/feed/groups/group-records.ts'
import { threadAddressOf } from '../../../../bus/bus.ts'

const writer = threadAddressOf('h2', 'data-0')
const place = { position: 'stored', mayRepeat: true, handled: ['x'], generation: 7 }
const record: GroupRecord = { bucket: 'b', prefix: '', group: 'g', dc: 'dc1', writer, savedMs: 0, ...place }

/** Each case changes these facts: this host serves the group, and has written its record. */
const usual: GroupFacts = {
  record,
  writer: 'this',
  use: 'active',
  resetId: 7,
  first: undefined,
  hasRequests: false,
  needsGap: false
}
const started = { use: 'new', resetId: undefined } as const
const unstored = { record: undefined, ...started } as const
const removed = { record: undefined, use: 'empty' } as const

function asks(request: Partial<FirstRequest> = {}): Partial<GroupFacts> {
  return { hasRequests: true, first: { since: '', startsFirst: false, member: 'new', ...request } }
}
const moves = asks({ since: 'own' })
const continues = asks({ since: 'own', member: 'continuing' })
const shop = { user: 'shop', isProven: true }
const owned = { record: { owner: shop, ...record }, use: 'unused' } as const
const movesAs = (user: string, more = {}) => asks({ since: 'own', caller: { user, isProven: true, mayReset: false, ...more } })

const keep = { kind: 'keep' } as const
const end = { kind: 'end' } as const
const lost = { kind: 'lost' } as const
const begin = (since: string, mayRepeat: boolean) => ({ kind: 'begin', since, mayRepeat }) as const
const resume = { handled: ['x'], ...begin('stored', true) }

const cases: readonly (readonly [setting: string, facts: Partial<GroupFacts>, decision: GroupDecision])[] = [
  ['nothing has changed', {}, keep],
  ['the last member has left', { use: 'unused' }, keep],
  ['another host serves members', { writer: 'serving' }, { kind: 'move', to: writer }],
  ['since, while another host serves members', { writer: 'serving', ...started, ...moves }, { kind: 'move', to: writer }],
  ['another host has written, and members ask here', { writer: 'former' }, lost],
  ['another host has written, and a member returns', { writer: 'former', use: 'unused', ...continues }, lost],
  ['another host has written before this one began', { writer: 'former', ...started, ...continues }, resume],
  ['a reset with members', { resetId: 6 }, resume],
  ['a reset without members', { resetId: 6, use: 'empty' }, end],
  ['a host takes over for a new member', { ...started, ...asks({ startsFirst: true }) }, resume],
  ['a host takes over for a running member', { ...started, ...continues }, resume],
  ['a host takes over for a member that leaves', { hasRequests: true, ...started }, resume],
  ['since, at a host that takes over', { ...started, ...moves }, begin('own', true)],
  ['since, after a lease without requests', { use: 'unused', ...moves }, begin('own', true)],
  ['since, just after a member has left', { use: 'empty', ...moves }, keep],
  ['since, sent again', { use: 'unused', ...asks({ since: 'own', member: 'known' }) }, keep],
  ['the store has gone back', { needsGap: true }, { kind: 'start-over' }],
  ['the store has gone back, and the member has left', { needsGap: true, use: 'empty' }, { kind: 'start-over' }],
  ['since of the owner', { ...owned, ...movesAs('shop') }, begin('own', true)],
  ['since of an operator', { ...owned, ...movesAs('ops', { mayReset: true }) }, begin('own', true)],
  ['since through a host that names no callers', { ...owned, ...moves }, begin('own', true)],
  ['since of another user', { ...owned, ...movesAs('audit') }, keep],
  ['since of another user, at a host that takes over', { ...owned, ...started, ...movesAs('audit') }, resume],
  ['since with only the inbox of the owner', { ...owned, ...movesAs('shop', { isProven: false }) }, keep],
  [
    'since of another user, in a group that lives in memory',
    { ...unstored, use: 'unused', owner: shop, ...movesAs('audit') },
    keep
  ],
  [
    'since of another user, in a removed group',
    { ...removed, use: 'unused', owner: shop, ...movesAs('audit') },
    begin('own', false)
  ],
  ['a new group', { ...unstored, ...asks() }, keep],
  ['a new group with all keys', { ...unstored, ...asks({ startsFirst: true }) }, begin('first', false)],
  ['a new group with since', { ...unstored, ...moves }, begin('own', false)],
  ['no record, and a member leaves', { hasRequests: true, ...unstored }, end],
  ['no record, and a running member', { ...unstored, ...continues }, begin('own', true)],
  ['no record, and a running member without a position', { ...unstored, ...asks({ member: 'continuing' }) }, begin('gap', true)],
  ['a removed group', removed, end],
  ['a removed group gets a member', { ...removed, ...asks() }, begin('', false)],
  ['a removed group still has members', { record: undefined }, keep],
  ['a group that lives in memory gets a member', { ...removed, resetId: undefined, ...asks() }, keep]
]

for (const [setting, facts, decision] of cases)
  t.test(`group decision: ${setting} → ${decision.kind}`, async t => t.strictSame(decide({ ...usual, ...facts }), decision))
