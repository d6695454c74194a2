import t from 'tap'
import { isUserTable, restoredRow } from '../../../model/access/user-backup.ts'

const life = { version: 1, writer: 'h1' }
const grant = { bucket: 'shop', prefix: '' }
const rights = { ...life, role: 'reader', grants: [grant] } as const
const secret = { ...life, digest: 'a'.repeat(64), bcrypt: `$2b$04$${'a'.repeat(53)}` }
const row = { life, rights, secret }
const removed = { life, isRemoved: true } as const

t.test('users of a backup: one invalid name or member → the table is refused', async t => {
  t.ok(isUserTable({ ann: row, bob: removed }))
  t.notOk(isUserTable([]))
  for (const name of ['internal', 'a b', '']) t.notOk(isUserTable({ ann: row, [name]: row }), name)
  const grants = [{ bucket: 'a.>' }, { prefix: undefined }, { readOnly: 'yes' }, { read_only: true }].map(wrong => ({
    grants: [grant, { ...grant, ...wrong }]
  }))
  const wrongParts = {
    life: [{ version: 0 }, { writer: 'a b' }, { writer: 1 }],
    rights: [{ role: 'root' }, { expiresMs: 'soon' }, { expires: 5 }, { grants: '*' }, ...grants],
    secret: [
      { version: 2 ** 53 },
      { digest: '' },
      { bcrypt: 'plain' },
      { bcrypt: `${secret.bcrypt}"` },
      { certificatesFromMs: -1 }
    ]
  }
  const rows = (['life', 'rights', 'secret'] as const).flatMap(part =>
    wrongParts[part].map(wrong => ({ ...row, [part]: { ...row[part], ...wrong } }))
  )
  for (const bob of [null, { life }, { life, isRemoved: false }, { ...removed, rights }, { ...removed, secret }, ...rows])
    t.notOk(isUserTable({ ann: row, bob }), JSON.stringify(bob))
})

t.test('users of a backup: from another cluster → never replace a user that was created or removed here', async t => {
  const restored = { ...row, life: { version: 1, writer: 'c2/h1' } }
  t.strictSame(restoredRow(undefined, row, 'c2'), restored)
  t.strictSame(restoredRow(restored, removed, 'c2'), { ...removed, life: restored.life })
  for (const known of [row, removed, restored]) t.equal(restoredRow(known, row, 'c'), undefined)
  t.equal(restoredRow(undefined, restored, 'c3')?.life.writer, 'c3/h1')
  t.equal(restoredRow(row, removed, ''), removed)
})
