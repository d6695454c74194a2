import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clientSettings, type ConnectOptions } from '../../api/client/client-options.ts'
import type { Authenticator } from '../../bus/nats/nats-login.ts'
import { checkedInbox, inboxSubject, prefixedThread, subjectScheme } from '../../bus/subjects/subject.ts'
import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { busLoginOf } from '../../deploy/nats/bus-login.ts'
import { startHost } from '../../index.ts'
import { Operator } from '../cluster/security/company-nats.ts'
import { fits } from '../patterns.ts'

const operator = new Operator({})
const busServers = ['nats://127.0.0.1:1']

t.test('bus.credsFile: half written, then renewed with CRLF → each login has the latest whole JWT', async t => {
  const [first, second] = [operator.creds('STORE'), operator.creds('STORE')]
  const busCredsFile = join(t.testdir({ creds: first }), 'creds')
  const logIn = busLoginOf({ busCredsFile } as HostSettings).authenticator as Authenticator
  writeFileSync(busCredsFile, second.slice(0, 100))
  fits(t, logIn('nonce'), { jwt: first.split('\n')[1] })
  writeFileSync(busCredsFile, second.trim().replaceAll('\n', '\r\n'))
  fits(t, logIn('nonce'), { jwt: second.split('\n')[1] })
})

t.test('a host with a damaged file, two logins, or no servers → refused, without the secret', async t => {
  const data = t.testdir({ damaged: 'SUSECRET', empty: '' })
  for (const [given, message] of [
    [{ busServers, busCredsFile: join(data, 'damaged') }, /bus.credsFile names .* not valid/],
    [{ busServers, busNkeyFile: join(data, 'damaged') }, /bus.nkeyFile names .* not valid/],
    [{ busServers, busNkeyFile: join(data, 'empty') }, /bus.nkeyFile names .* not valid/],
    [{ busServers, busNkeyFile: 'file', busToken: 'SUSECRET' }, /cannot be used together/],
    [{ busToken: 'SUSECRET' }, /has no effect without/]
  ] as const) {
    const said = await startHost({ name: 'a', data, ...given }).then(host => host.stop(), String)
    fits(t, said, message)
    t.notMatch(said, 'SUSECRET')
  }
})

t.test('connect: an invalid login or inbox prefix → refused by name', async t => {
  const servers = busServers
  for (const inboxPrefix of ['', 'a.', 'a..b', 'a.>', 'a b', 'a:b', '$JS', 'carillon.a', 'x'.repeat(129), 7])
    t.throws(() => clientSettings({ servers, inboxPrefix } as ConnectOptions), /inboxPrefix/)
  for (const [options, message] of [
    [{ servers, authenticator: 'user.creds' }, /authenticator is not a function/],
    [{ connection: Promise.resolve() }, /pass the awaited result/],
    [{ connection: null }, /not a NATS connection/],
    [{ connection: {}, servers }, /servers has no effect with "connection"/]
  ] as const)
    t.throws(() => clientSettings(options as unknown as ConnectOptions), message)
})

t.test('an inbox prefix among the hosts’ subjects, or an invalid inbox → hosts do not publish there', async t => {
  const random = 'f'.repeat(32)
  const subjectFor = (prefix: string) => inboxSubject(subjectScheme('bells', 'c'), prefixedThread(prefix, random))
  t.equal(subjectFor('u-shop.in'), `u-shop.in.${random}`)
  t.match(subjectFor('bells.a.first.system'), /^_INBOX\./)
  for (const text of ['orders', `a b.${random}`, `a\r\n.${random}`, `${'a'.repeat(129)}.${random}`])
    t.equal(checkedInbox(Buffer.from(text)), undefined)
})
