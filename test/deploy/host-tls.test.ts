import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { makeCertificates } from '../../deploy/security/certificates.ts'
import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { certificateSecretOf, routeSecretsOf, secretsOf, withSecrets } from '../../deploy/security/host-secrets.ts'
import { daysLeft, hostTlsOf } from '../../deploy/security/host-tls.ts'
import { unless } from '../abilities.ts'
import { hostOf } from './host-settings.ts'

const dayMs = 86_400_000

function folderOf(t: Test): string {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-tls-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

t.test(
  'certificates of `makeCertificates` → valid for the requested names and loopback, and refused for anything else',
  { skip: unless('openssl') },
  async t => {
    const folder = folderOf(t)
    const order = { directory: folder, hosts: ['a.example', '10.0.0.1'], names: ['*.cluster.local'], days: 30 }
    const made = await makeCertificates(order)
    t.equal(made.length, 6)
    const file = (name: string): string => join(folder, name)
    const tls = { tlsCa: file('ca.pem'), tlsCert: file('a.example.pem'), tlsKey: file('a.example-key.pem') }
    const open = (given: Partial<HostSettings>, nowMs = Date.now() + 60_000) => hostTlsOf(hostOf(given), nowMs)
    for (const advertise of ['a.example', 'h-0.cluster.local', '', 'localhost', '127.0.0.1'])
      t.equal(open({ ...tls, advertise })?.material.names?.[0], advertise === '' ? '127.0.0.1' : advertise)
    t.equal(
      open({ ...tls, tlsCert: file('10.0.0.1.pem'), tlsKey: file('10.0.0.1-key.pem'), advertise: '10.0.0.1' })?.asksClients,
      false
    )
    t.equal(daysLeft(open(tls)!, Date.now()), 29)
    t.equal(open({}), undefined, 'TLS is optional')

    for (const advertise of ['b.example', '10.0.0.2', '127.0.0.2'])
      t.throws(() => open({ ...tls, advertise }), new RegExp(`not valid for ${advertise}.*a\\.example`))
    t.throws(() => open({ ...tls, tlsKey: file('10.0.0.1-key.pem') }), /does not match the key/)
    t.throws(() => open(tls, Date.now() + 31 * dayMs), /expired on/)
    t.throws(() => open(tls, Date.now() - dayMs), /not valid before/)
    t.throws(() => open({ ...tls, tlsCa: file('none.pem') }), /tls\.ca names .*none\.pem, which cannot be read: ENOENT/)
    t.throws(() => open({ ...tls, tlsCert: tls.tlsKey }), /contains no certificate/)
    t.throws(() => open({ ...tls, tlsKey: tls.tlsCert }), /contains no unencrypted private key/)
    const otherAuthority = folderOf(t)
    await makeCertificates({ ...order, directory: otherAuthority })
    t.throws(() => open({ ...tls, tlsCa: join(otherAuthority, 'ca.pem') }), /authority in .* did not sign/)

    const before = readFileSync(file('ca.pem'), 'utf8')
    await t.rejects(makeCertificates(order), /a\.example\.pem already exists/)
    t.equal((await makeCertificates({ ...order, hosts: ['c.example'] })).length, 2, 'the existing CA signs another certificate')
    t.equal(readFileSync(file('ca.pem'), 'utf8'), before)
    t.ok(open({ ...tls, tlsCert: file('c.example.pem'), tlsKey: file('c.example-key.pem'), advertise: 'c.example' }))
    rmSync(file('ca-key.pem'))
    await t.rejects(makeCertificates({ ...order, hosts: ['d.example'] }), /ca\.pem without ca-key\.pem/)
  }
)

t.test(
  'secrets in files: valid ones → read without the newline; invalid ones → refused with the file’s name, and not printed',
  async t => {
    const folder = folderOf(t)
    const path = join(folder, 'secret')
    const withText = (text: string) => {
      writeFileSync(path, text)
      return () => withSecrets(hostOf({ tokenFile: path }))
    }
    t.equal(withText('a-good-token\n')().token, 'a-good-token')
    t.equal(withText('a-good-token\r\n')().token, 'a-good-token')
    for (const text of ['', '\n', 'short', 'two words here', 'x'.repeat(600)]) {
      const wrong = t.throws(withText(text), new RegExp(`tokenFile names ${path}, whose content is not valid`))
      if (text.length > 4) t.notMatch(String(wrong), text)
    }
    t.throws(() => withSecrets(hostOf({ clusterSecretFile: join(folder, 'none') })), /clusterSecretFile names .*ENOENT/)
    t.throws(withText('x'.repeat(100_000)), /100000 bytes, over the limit of 65536/)
    const secret = 'between-the-hosts-"$1'
    const [derived] = routeSecretsOf(hostOf({ clusterSecret: secret }))
    t.match(derived, /^[A-Za-z0-9_-]{43}$/, 'valid in the configuration of nats-server')
    t.notSame(routeSecretsOf(hostOf({ clusterSecret: secret, cluster: 'other' })), [derived], 'different for another cluster')
    t.strictSame(routeSecretsOf(hostOf({})), [])
  }
)

t.test('a cluster secret with the former one below it → both are shown to others, neither to people', async t => {
  const path = join(folderOf(t), 'secret')
  const withText = (text: string) => {
    writeFileSync(path, text)
    return withSecrets(hostOf({ clusterSecretFile: path }))
  }
  const [present, former] = ['the-present-secret', 'the-former-secret!']
  const both = withText(`${present}\r\n${former}\n\n`)
  const derived = [present, former].flatMap(secret => routeSecretsOf(withText(secret)))
  t.strictSame(routeSecretsOf(both), derived)
  for (const secret of [present, former, ...derived]) t.ok(secretsOf(both).includes(secret))
  t.equal(
    certificateSecretOf({ ...both, tlsClients: 'certificate', token: 'a-good-token' }),
    former,
    'tokens for certificates stay the same meanwhile'
  )
  for (const text of [`${present}\nshort`, `${present}\n${former}\n${former}`])
    t.throws(() => withText(text), /clusterSecretFile names .* is not valid: .*optionally the previous secret on a second line/)
  writeFileSync(path, 'a-good-token\nanother-token')
  t.throws(() => withSecrets(hostOf({ tokenFile: path })), /tokenFile names .* is not valid/)
})
