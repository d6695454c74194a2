import dns from 'node:dns'
import t from 'tap'
import { renewCertificate } from '../../api/http/http-door.ts'
import { serialAt, serialOf } from '../cluster/shown-certificate.ts'
import { issue } from '../deploy/certificate-files.ts'
import { httpRig } from './http-rig.ts'

t.test('HTTP door on localhost: its certificate is renewed → both addresses present the new one', async t => {
  const first = await issue(t, 'a.example')
  const second = await issue(t, 'a.example', 60, first)
  const settingsOf = ({ cert, key }: typeof first) => ({ cert, key, minVersion: 'TLSv1.2' as const })
  const { app } = await httpRig(t, { settings: { tls: settingsOf(first) } })
  // Usually the addresses are 127.0.0.1 and ::1. Two IPv4 addresses let the test run without IPv6.
  const { lookup } = dns
  const two = ['127.0.0.1', '127.0.0.2'].map(address => ({ address, family: 4 }))
  const fakeLookup = (name: string, ...more: unknown[]): void => {
    const callback = more.at(-1) as (error: null, found: unknown, family?: number) => void
    // On newer versions of Node, `listen` asks for all addresses too.
    if ((more[0] as { all?: boolean }).all === true) callback(null, name === 'localhost' ? two : [{ address: name, family: 4 }])
    else callback(null, name === 'localhost' ? '127.0.0.1' : name, 4)
  }
  t.teardown(() => Object.assign(dns, { lookup }))
  Object.assign(dns, { lookup: fakeLookup })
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
