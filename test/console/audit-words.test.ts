import t from 'tap'
import type { AuditEntryShown } from '../../ops/audit/audit.ts'
import { callerText } from '../../ops/audit/caller-text.ts'
import { auditSentence } from '../../console/model/audit-words.ts'

const nowMs = new Date(2026, 0, 1, 12).getTime()
const at = new Date(nowMs - 60_000).toISOString()
const act: AuditEntryShown = {
  at,
  first: at,
  count: 1,
  host: 'a',
  kind: 'act',
  door: 'http',
  act: 'POST /api/v1/repair',
  arguments: {},
  outcome: 'done',
  address: '10.0.0.7',
  identity: 'token',
  user: null
}

t.test('audit: acts and refusals → the sentence has the latest act, and how often credentials were refused', async t => {
  const refusal = { ...act, kind: 'refusal', count: 11 } as const
  t.equal(
    auditSentence([refusal, act, refusal], nowMs),
    'The latest change was POST /api/v1/repair at 11:59:00, and credentials were refused 22 times.'
  )
  t.equal(auditSentence([act], nowMs), 'The latest change was POST /api/v1/repair at 11:59:00.')
  t.equal(auditSentence([], nowMs), 'No operator has made a change.')
})

t.test('audit: who asked → as much as the door knows', async t => {
  t.equal(callerText(act), 'over HTTP from 10.0.0.7, with the token')
  t.equal(callerText({ ...act, door: 'nats', address: null, identity: 'none' }), 'over NATS')
  t.equal(callerText({ ...act, user: 'ann' }), 'over HTTP from 10.0.0.7, by ann')
})
