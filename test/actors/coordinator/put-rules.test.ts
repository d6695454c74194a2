import t from 'tap'
import {
  isOpen,
  type OpenStage,
  type PutEvent,
  type PutFacts,
  type PutStage,
  restampsMax,
  stageAfter,
  withOutcome
} from '../../../actors/coordinator/writes/put-rules.ts'
import { BrokenInvariant } from '../../../model/assertion.ts'
import { type Fault, fault } from '../../../model/fault.ts'

const blindPut: PutFacts = {
  hasWritten: false,
  hasMadeRoom: false,
  restamps: 0,
  mayRecheck: false,
  mustWin: false,
  isUnreadSet: false
}

function endOf(facts: Partial<PutFacts>, events: readonly PutEvent[]): PutStage {
  return events.reduce<PutStage>(
    (stage, event) => (isOpen(stage) ? stageAfter(stage, event, { ...blindPut, ...facts }) : stage),
    'minting'
  )
}

for (const [what, facts, events, stage] of [
  ['a put meets a sibling and a fallback', {}, ['minted', 'rival', 'met-sloppily'], 'acknowledged'],
  ['a set meets a sibling', { isUnreadSet: true }, ['minted', 'rival', 'met'], 'reading'],
  ['a set needs a fallback', { isUnreadSet: true }, ['minted', 'met-sloppily'], 'reading'],
  ['a set meets a later stamp', { isUnreadSet: true, mustWin: true }, ['minted', 'rival', 'met'], 'restamping'],
  ['a write keeps meeting later stamps', { mustWin: true, restamps: restampsMax }, ['minted', 'rival', 'met'], 'acknowledged'],
  ['the key has changed since the read', { mayRecheck: true }, ['changed'], 'rechecking'],
  ['the key is full', {}, ['full'], 'making-room'],
  ['the key is still full', { hasMadeRoom: true }, ['full'], 'failed'],
  ['the key is full at a second version', { hasWritten: true }, ['full'], 'failed']
] as const)
  t.test(`put rules: ${what} → ${stage}`, async t => t.equal(endOf(facts, events), stage))

t.test('put rules: a quorum without a version, or a forward after one → a broken invariant', async t => {
  t.throws(() => endOf({}, ['met']), BrokenInvariant)
  t.throws(() => endOf({ hasWritten: true }, ['crowded']), BrokenInvariant)
})

t.test('put rules: a failure in each stage → refused only while no version can exist', async t => {
  const stages: readonly OpenStage[] = ['preparing', 'minting', 'replicating']
  const refusedIn = (why: Fault, hasWritten = false) =>
    stages.filter(stage => withOutcome(why, stage, hasWritten).outcome === 'refused')
  t.strictSame(refusedIn(fault('storage_full', '', { outcome: 'refused' })), ['preparing', 'minting'])
  t.strictSame(refusedIn(fault('storage_failed', '', { outcome: 'indeterminate' })), ['preparing'])
  t.strictSame(refusedIn(fault('timeout', '')), ['preparing'])
  t.strictSame(refusedIn(fault('storage_full', '', { outcome: 'refused' }), true), [])
})
