import t from 'tap'
import { accessOf, knowsKeys, mayUse } from '../../../model/access/access.ts'
import { type Grant, givenGrant, grantOf } from '../../../model/access/grant.ts'
import { type Need, needRefusal } from '../../../model/access/need.ts'
import { roles } from '../../../model/access/role.ts'
import { userOf } from '../../../model/access/user-token.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { fits } from '../../patterns.ts'

const whole: Grant = { bucket: 'shop', prefix: '' }
const part: Grant = { bucket: 'shop', prefix: 'a/' }
const other: Grant = { bucket: 'shop2', prefix: '' }

t.test('access: a writer with a prefix and a read-only bucket → uses and sees no other keys', async t => {
  const access = accessOf('ann', 'writer', [part, { bucket: 'news', prefix: '', readOnly: true }])
  const [own, news, foreign] = [keyOfText('shop', 'a/1'), keyOfText('news', '1'), keyOfText('shop', 'b/a/')]
  const keys = [
    own,
    news,
    foreign,
    keyOfText('shop', 'a'),
    ...['news2', 'myshop', 'undefined'].map(name => keyOfText(name, 'a/'))
  ]
  t.strictSame(
    keys.filter(key => mayUse(access, 'write', key)),
    [own]
  )
  t.strictSame(
    keys.filter(key => mayUse(access, 'read', key)),
    [own, news]
  )
  t.strictSame(
    keys.filter(key => knowsKeys(access, key)),
    [own, news]
  )
  t.ok(knowsKeys(accessOf('ann', 'operator', []), foreign))
})

t.test('needs: a request for a prefix, with each role and kind of grant → allowed only from the listed role on', async t => {
  const needs: readonly Need[] = ['bucket', 'range', 'clear', 'group', 'drop', 'data', ...roles]
  for (const [grants, lowest] of [
    [[], ['operator', 'admin', 'admin', 'admin', 'admin', 'admin']],
    [[other], ['operator', 'admin', 'admin', 'admin', 'admin', 'admin']],
    [[{ ...part, prefix: 'a/b' }], ['reader', 'admin', 'admin', 'admin', 'admin', 'admin']],
    [
      [other, part],
      ['reader', 'reader', 'writer', 'operator', 'admin', 'admin']
    ],
    [[{ ...whole, readOnly: true }], ['reader', 'reader', 'admin', 'operator', 'admin', 'admin']],
    [[whole], ['reader', 'reader', 'writer', 'operator', 'operator', 'admin']],
    [[{ bucket: '*', prefix: '' }], ['reader', 'reader', 'writer', 'operator', 'operator', 'operator']]
  ] as const) {
    const allowed = needs.map(need => roles.filter(role => needRefusal(accessOf('ann', role, grants), need, part) === undefined))
    t.strictSame(
      allowed,
      [...lowest, ...roles].map(role => roles.slice(roles.indexOf(role))),
      JSON.stringify(grants)
    )
  }
})

t.test('needs: a role that is too low → the refusal names the command that gives the right one', async t => {
  t.match(
    needRefusal(accessOf('ann', 'writer', [whole]), 'operator', part),
    /^the user ann is a writer, but this needs the role operator: .*\(carillon user change ann --role operator\)$/
  )
})

t.test('grant: given as text or as an object → keeps its prefix, and stays read-only', async t => {
  for (const given of ['shop', { bucket: 'shop' }]) t.strictSame(givenGrant(given), whole)
  t.strictSame(givenGrant('*'), { bucket: '*', prefix: '' })
  t.strictSame(grantOf('shop:a:b', true), { bucket: 'shop', prefix: 'a:b', readOnly: true })
  t.strictSame(givenGrant({ ...part, read_only: true }), { ...part, readOnly: true })
})

t.test('grant: malformed, or with a restriction that would be ignored → refused', async t => {
  const objects = [{ readOnly: true }, { read_only: 0 }, { prefix: 1 }, { bucket: 1 }].map(wrong => ({ ...whole, ...wrong }))
  for (const given of ['', '*:a/', 'shop.>', 'shop:\ud800', null, undefined, [], ...objects])
    fits(t, givenGrant(given), { code: 'bad_request' }, JSON.stringify(given))
  fits(t, grantOf(`shop:${'a'.repeat(limits.grantPrefixBytesMax + 1)}`), { code: 'too_large' })
})

t.test('token: sent with a login name → names its user only under its own login', async t => {
  const secret = 'x'.repeat(32)
  const usersWith = (token?: string) => ['ann', 'ann.certificate', 'bob', undefined].map(login => userOf(login, token))
  t.strictSame(usersWith(`cu_ann.${secret}`), ['ann', undefined, undefined, undefined])
  t.strictSame(usersWith(`cc_ann.${secret}`), [undefined, 'ann', undefined, undefined])
  for (const token of [undefined, secret, `xcu_ann.${secret}`, `cu_ann.${secret}x`]) t.equal(userOf('ann', token), undefined)
})
