import t from 'tap'
import { threadAddressOf } from '../../bus/bus.ts'
import {
  clientThread,
  eventSubject,
  inboxSubject,
  isSubjectTail,
  kvSubject,
  parseKvSubject,
  subjectScheme,
  threadSubscriptions,
  undeliveredSubject,
  undeliveredBatch
} from '../../bus/subjects/subject.ts'
import fc from '../properties.ts'

const thread = threadAddressOf('a', 'data-0')
const client = clientThread('k3VxYq8Z')

t.test('subjects: a thread, undelivered batches → as documented, and within the thread’s subscription', async t => {
  const scheme = subjectScheme()
  t.equal(inboxSubject(scheme, thread), 'carillon.a.a.data-0.~')
  t.strictSame(threadSubscriptions(scheme, thread), ['carillon.a.a.data-0.>'])
  const back = undeliveredSubject(scheme, thread, threadAddressOf('b', 'system'))
  t.equal(back, 'carillon.a.a.data-0.!.b.system')
  t.same(undeliveredBatch(back), { to: 'b.system', flush: undefined })
  t.same(undeliveredBatch(`${back}.17`), { to: 'b.system', flush: 17 })
  t.equal(undeliveredBatch('carillon.a.a.data-0.~'), undefined)
})

t.test('subjects: an application client → its inbox', async t => {
  const door = subjectScheme('bells', 'c')
  t.equal(inboxSubject(door, thread), 'bells.c.a.data-0.~')
  t.equal(inboxSubject(door, client), '_INBOX.k3VxYq8Z')
  t.strictSame(threadSubscriptions(door, client), ['_INBOX.k3VxYq8Z', '_INBOX.k3VxYq8Z.!.>'])
  t.equal(undeliveredBatch(undeliveredSubject(door, client, thread))?.to, thread)
  t.equal(undeliveredBatch(undeliveredSubject(door, thread, client))?.to, client)
  t.throws(() => clientThread('a.b'), RangeError)
  t.throws(() => subjectScheme('two words'), RangeError)
})

t.test('I27: a key that is a legal subject → part of the subject; any other key → sent in the header', async t => {
  for (const key of ['alice', 'a.b.c', '/etc/passwd', '100%', '$SYS', '!#"\',;:<=?@[]{}|~']) {
    t.ok(isSubjectTail(key), key)
  }
  for (const key of [
    '',
    '.',
    'a.',
    '.a',
    'a..b',
    '../x',
    '*',
    'a.*',
    '>',
    'a.>',
    'a>b',
    'a b',
    'a\tb',
    'a\r\nPUB x 0',
    'a\0',
    'é',
    '🎐',
    '\ud800',
    '\x7f'
  ]) {
    t.notOk(isSubjectTail(key), JSON.stringify(key))
  }
  t.strictSame(kvSubject('carillon', 'get', 'users', 'a.b'), { subject: 'carillon.kv.get.users.a.b', hasKey: true })
  t.strictSame(kvSubject('carillon', 'get', 'users', 'a b'), { subject: 'carillon.kv.get.users', hasKey: false })
  const base = 'carillon.kv.put.users.'.length
  t.ok(kvSubject('carillon', 'put', 'users', 'x'.repeat(256 - base)).hasKey)
  t.notOk(kvSubject('carillon', 'put', 'users', 'x'.repeat(257 - base)).hasKey)
})

t.test('subjects: any key → a legal subject, which has either this key or none', async t => {
  fc.assert(
    fc.property(
      fc.oneof(fc.string({ unit: 'binary' }), fc.string({ unit: 'binary-ascii' })),
      fc.constantFrom('get' as const, 'delete' as const),
      (key, operation) => {
        const { subject, hasKey } = kvSubject('carillon', operation, 'users', key)
        t.match(subject, /^[!-~]+$/)
        t.ok(subject.split('.').every(token => token !== '' && !/[*>]/.test(token)))
        t.strictSame(parseKvSubject('carillon', subject), { operation, bucket: 'users', key: hasKey ? key : undefined })
        t.equal(eventSubject('carillon', 'users', key).subject, hasKey ? `carillon.event.users.${key}` : 'carillon.event.users')
      }
    ),
    { numRuns: 300 }
  )
  for (const subject of ['carillon.kv.get', 'carillon.kv.drop.users.x', 'carillon.a.b.c.~', 'other.kv.get.users.x']) {
    t.equal(parseKvSubject('carillon', subject), undefined)
  }
})
