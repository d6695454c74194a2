import t from 'tap'
import {
  type AttemptFacts,
  firstPhase,
  stepAfter,
  type VoteCount,
  type VoteResult,
  type VotingPhase
} from '../../../actors/coordinator/votes/proposer-rules.ts'
import { BrokenInvariant } from '../../../model/assertion.ts'

/** All ways to set the named facts that `given` leaves open. */
function completions<Name extends string>(
  names: readonly Name[],
  given: Partial<Record<Name, boolean>>
): Record<Name, boolean>[] {
  const all = Array.from({ length: 2 ** names.length }, (_, bits) =>
    names.map((name, at) => [name, (bits >> at) % 2 === 1] as const)
  )
  return all
    .filter(entries => entries.every(([name, holds]) => (given[name] ?? holds) === holds))
    .map(entries => Object.fromEntries(entries) as Record<Name, boolean>)
}

const attemptFacts = [
  'hasValueInDoubt',
  'isOpen',
  'isChange',
  'isNewlyExpired',
  'wroteLast',
  'isLock',
  'isSoleOwner',
  'isDiskSound'
] as const
const closed = { hasValueInDoubt: false, isOpen: false }
const change = { isChange: true, ...closed }
const expiry = { isChange: false, isNewlyExpired: true, ...closed }
const sharedExpiry = { isSoleOwner: false, isLock: false, ...expiry }
const takeover = { wroteLast: false, ...change }
const ownLock = { wroteLast: true, isLock: true, ...change }
const alone = { isSoleOwner: true, isDiskSound: true }
const aloneOnBadDisk = { isSoleOwner: true, isDiskSound: false }

/** A case holds whatever the facts are that it does not name. */
const beginnings: readonly (readonly [setting: string, facts: Partial<AttemptFacts>, phase: VotingPhase])[] = [
  ['a value is in doubt', { hasValueInDoubt: true }, 'announcing'],
  ['the replica holds an intent', { hasValueInDoubt: false, isOpen: true }, 'announcing'],
  ['nothing changes', { isChange: false, isNewlyExpired: false, ...closed }, 'confirming'],
  ['the value that this host wrote has expired', { wroteLast: true, ...sharedExpiry }, 'writing'],
  ['another value has expired', { wroteLast: false, ...sharedExpiry }, 'announcing'],
  ['the value of a sole owner has expired', { ...alone, ...expiry }, 'confirming'],
  [
    'the value that a sole owner wrote has expired, on a doubtful disk',
    { wroteLast: true, isLock: false, ...aloneOnBadDisk, ...expiry },
    'writing'
  ],
  ['another value has expired there', { wroteLast: false, isLock: false, ...aloneOnBadDisk, ...expiry }, 'announcing'],
  ['a lock has expired there', { isLock: true, ...aloneOnBadDisk, ...expiry }, 'announcing'],
  ['a lock has expired', { isSoleOwner: false, isLock: true, ...expiry }, 'confirming'],
  ['a change of the value that this host wrote', { wroteLast: true, isLock: false, ...change }, 'writing'],
  ['a change of another value', { isSoleOwner: false, ...takeover }, 'announcing'],
  ['a change of another value, by a sole owner', { ...alone, ...takeover }, 'writing-alone'],
  ['a change of another value, by a sole owner with a doubtful disk', { ...aloneOnBadDisk, ...takeover }, 'announcing'],
  ['a change of the lock that this host wrote', { isSoleOwner: false, ...ownLock }, 'announcing'],
  ['a change of its lock, by a sole owner', { ...alone, ...ownLock }, 'writing-alone'],
  ['a change of its lock, by a sole owner with a doubtful disk', { ...aloneOnBadDisk, ...ownLock }, 'announcing']
]

for (const [setting, given, phase] of beginnings)
  await t.test(`attempt: ${setting} → ${phase}`, async t => {
    t.strictSame([...new Set(completions(attemptFacts, given).map(firstPhase))], [phase])
  })

await t.test('attempt: each combination of facts is in exactly one case', async t => {
  const covered = beginnings.flatMap(([, given]) => completions(attemptFacts, given).map(facts => JSON.stringify(facts)))
  t.strictSame([covered.length, new Set(covered).size], [256, 256])
})

const countFacts = ['isFirstAttempt', 'hasNewId', 'isRefusedByStore'] as const
type Count = readonly [phase: VotingPhase, result: VoteResult, facts: Partial<Omit<VoteCount, 'result'>>, step: string]

const counts: readonly Count[] = [
  ['confirming', 'won', {}, 'answered'],
  ['confirming', 'outvoted', {}, 'announcing'],
  ['confirming', 'too-few', {}, 'failed'],
  ['confirming', 'late', {}, 'pausing'],
  ['confirming', 'bypassed', {}, 'pausing'],
  ['announcing', 'won', { hasNewId: false }, 'writing'],
  ['announcing', 'won', { hasNewId: true }, 'announcing'],
  ['announcing', 'outvoted', {}, 'pausing'],
  ['announcing', 'too-few', {}, 'failed'],
  ['announcing', 'late', {}, 'pausing'],
  ['announcing', 'bypassed', {}, 'pausing'],
  ['writing', 'won', {}, 'answered, chosen'],
  ['writing', 'outvoted', {}, 'pausing, in-doubt'],
  ['writing', 'too-few', {}, 'failed, in-doubt'],
  ['writing', 'late', {}, 'pausing, in-doubt'],
  ['writing', 'bypassed', {}, 'a broken invariant'],
  ['writing-alone', 'won', {}, 'answered, chosen'],
  ['writing-alone', 'outvoted', { isFirstAttempt: true }, 'starting, unstored'],
  ['writing-alone', 'outvoted', { isFirstAttempt: false }, 'pausing, unstored'],
  ['writing-alone', 'too-few', { isRefusedByStore: false }, 'failed, unflushed'],
  ['writing-alone', 'too-few', { isRefusedByStore: true }, 'failed, unstored'],
  ['writing-alone', 'late', { isRefusedByStore: false }, 'pausing, unflushed'],
  ['writing-alone', 'late', { isRefusedByStore: true }, 'pausing, unstored'],
  ['writing-alone', 'bypassed', {}, 'a broken invariant']
]

function stepText(phase: VotingPhase, count: VoteCount): string {
  try {
    const { next, value } = stepAfter(phase, count)
    return value === undefined ? next : `${next}, ${value}`
  } catch (error) {
    if (error instanceof BrokenInvariant) return 'a broken invariant'
    throw error
  }
}

for (const [phase, result, given, step] of counts) {
  const setting = [phase, result, ...Object.entries(given).map(([name, holds]) => `${name}=${holds}`)].join(', ')
  await t.test(`count: ${setting} → ${step}`, async t => {
    t.strictSame([...new Set(completions(countFacts, given).map(facts => stepText(phase, { result, ...facts })))], [step])
  })
}

await t.test('count: each combination of four phases, five results and three facts is in exactly one case', async t => {
  const covered = counts.flatMap(([phase, result, given]) =>
    completions(countFacts, given).map(facts => JSON.stringify([phase, result, facts]))
  )
  t.strictSame([covered.length, new Set(covered).size], [160, 160])
})
