import t from 'tap'
import { renewCertificate } from '../../../api/http/http-door.ts'
import { serialAt, serialOf } from '../../cluster/security/shown-certificate.ts'
import { issue } from '../../deploy/certificate-files.ts'
import { httpRig } from './http-rig.ts'
import { doubleLocalhost } from '../two-addresses.ts'

t.test('HTTP door on localhost: its certificate is renewed → both addresses present the new one', async t => {
  const first = await issue(t, 'a.example')
  const second = await issue(t, 'a.example', 60, first)
  const settingsOf = ({ cert, key }: typeof first) => ({ cert, key, minVersion: 'TLSv1.2' as const })
  const { app } = await httpRig(t, { settings: { tls: settingsOf(first) } })
  doubleLocalhost(t)
  await app.listen({ host: 'localhost', port: 0 })
  const addresses = app.addresses().flatMap(each => (typeof each === 'string' ? [] : `${each.address}:${each.port}`))
  t.equal(addresses.length, 2)
  const shown = (): Promise<string[]> => Promise.all(addresses.map(each => serialAt(each, false, first)))
  t.same(new Set(await shown()), new Set([serialOf(first.cert)]))
  renewCertificate(app, settingsOf(second))
  t.same(new Set(await shown()), new Set([serialOf(second.cert)]))
})

t.test('HTTP door with TLS: a reply, a refusal of credentials, an unknown path → each tells browsers to use HTTPS', async t => {
  const { cert, key } = await issue(t, 'a.example')
  const { ask } = await httpRig(t, { settings: { token: 'abcdefgh', tls: { cert, key, minVersion: 'TLSv1.2' } } })
  for (const [url, token, status] of [
    ['/healthz', 'abcdefgh', 200],
    ['/api/v1/store/k', 'wrong', 401],
    ['/no-such-path', 'abcdefgh', 404]
  ] as const) {
    const { headers, statusCode } = await ask('GET', url, undefined, { authorization: `Bearer ${token}` })
    t.equal(statusCode, status)
    t.match(headers['strict-transport-security'], /^max-age=\d+/, url)
    t.match(headers['content-security-policy'], /upgrade-insecure-requests/, url)
  }
})
