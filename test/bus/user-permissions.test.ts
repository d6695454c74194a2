import t from 'tap'
import { kvOperations, kvSubject, parseKvSubject } from '../../bus/subjects/subject.ts'
import { covers } from '../../bus/subjects/subject-pattern.ts'
import { userPermissions } from '../../bus/subjects/user-permissions.ts'
import { accessOf, mayUse } from '../../model/access/access.ts'
import type { Grant } from '../../model/access/grant.ts'
import { type Role, roles } from '../../model/access/role.ts'
import { keyOfText } from '../../model/key.ts'
import fc from '../properties.ts'

const buckets = ['a', 'b', 'get', 'kv']
/** Short texts of few characters, so that grants often match keys. */
const text = fc.array(fc.constantFrom('x', '.', 'y', '>', '*', '@u', 'get'), { maxLength: 4 }).map(parts => parts.join(''))
const grant: fc.Arbitrary<Grant> = fc.oneof(
  fc.constant({ bucket: '*', prefix: '' }),
  fc.record({ bucket: fc.constantFrom(...buckets), prefix: text }),
  fc.record({ bucket: fc.constantFrom(...buckets), prefix: text, readOnly: fc.constant(true as const) })
)

function isPermitted(patterns: readonly string[], subject: string): boolean {
  return patterns.some(pattern => covers(pattern.split('.'), subject))
}

t.test('I26: any role and grants → a nats-server permits plain subjects only for keys that the user may use', async () => {
  const user = fc.record({ role: fc.constantFrom<Role>(...roles), grants: fc.array(grant, { maxLength: 3 }) })
  const request = fc.record({ operation: fc.constantFrom(...kvOperations), bucket: fc.constantFrom(...buckets), key: text })
  fc.assert(
    fc.property(user, request, ({ role, grants }, { operation, bucket, key }) => {
      const { publish, subscribe } = userPermissions({ name: 'u', role, grants }, 'carillon', 'carillon_dc1', 'h1')
      const access = accessOf('u', role, grants)
      const { subject, hasKey } = kvSubject('carillon', operation, bucket, key)
      // Without a key in the subject, it may be any key of the bucket.
      const keys = hasKey ? keyOfText(bucket, key) : `${bucket}\0`
      const use = operation === 'get' ? 'read' : 'write'
      for (const first of ['carillon', 'carillon_dc1', 'carillon_dc1.at.h1'])
        if (isPermitted(publish, first + subject.slice('carillon'.length)) && !mayUse(access, use, keys)) return false
      const event = subject.replace(`.kv.${operation}.`, '.event.')
      return !isPermitted(subscribe, event) || mayUse(access, 'read', keys)
    }),
    { numRuns: 2_000 }
  )
})

t.test('I26: any role and grants → no subject of another user, of hosts or of the system', async t => {
  const grants = [{ bucket: '*', prefix: '' }, ...buckets.map(bucket => ({ bucket, prefix: '' }))]
  for (const role of roles) {
    const { publish, subscribe } = userPermissions({ name: 'u', role, grants }, 'carillon', 'carillon_dc1', 'h1')
    for (const subject of [
      'carillon.kv.@v.get.a.x',
      'carillon.kv.@v.get',
      'carillon.admin.plan',
      'carillon.admin.@v.plan',
      'carillon.c.h1.data-0.~',
      'carillon.c.h1.data-0.~.@v',
      'carillon.c.h1.data-0.coordinator',
      'carillon.a.h1.data-0.~',
      'carillon_dc1.any.kv.get.a.x',
      'carillon_dc1.at.h2.kv.get.a.x',
      'carillon_dc1.at.h1.here.kv',
      'carillon.event.a.x',
      '_INBOX.v.x',
      '_INBOX.u.x',
      '$SYS.REQ.SERVER.PING',
      '$SRV.STATS'
    ])
      t.notOk(isPermitted(publish, subject), `${role} publishes to ${subject}`)
    for (const subject of ['_INBOX.v.x', '_INBOX.x', 'carillon.kv.get.a.x', 'carillon.a.h1.data-0.~', 'carillon.ring', '$SYS.x'])
      t.notOk(isPermitted(subscribe, subject), `${role} hears ${subject}`)
  }
})

t.test('subjects that name a user: parsed with any operation, bucket and key', async t => {
  for (const operation of kvOperations) {
    t.same(parseKvSubject('carillon', `carillon.kv.@shop.${operation}.b.k.l`), {
      user: 'shop',
      operation,
      bucket: 'b',
      key: 'k.l'
    })
    t.same(parseKvSubject('carillon', `carillon.kv.@shop.${operation}.b`), {
      user: 'shop',
      operation,
      bucket: 'b',
      key: undefined
    })
  }
  for (const end of ['@shop', '@shop.', '@shop.get', '@.get', '@shop.@shop.get.b.k', '@shop.read.b.k'])
    t.equal(parseKvSubject('carillon', `carillon.kv.${end}`), undefined, end)
})
