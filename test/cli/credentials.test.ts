import { X509Certificate } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { tlsOf, tokenOf } from '../../cli/connection/credentials.ts'
import { clientSettings } from '../../api/client/client-options.ts'
import { concealedTitle } from '../../cli/process-terminal.ts'
import { settings } from '../../deploy/configuration/configuration-schema.ts'
import { shortenAuthority } from '../deploy/certificate-files.ts'
import { run, TestTerminal } from './test-terminal.ts'

const empty = { servers: '', token: '', cluster: '' }
const pem = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n'

t.test(
  'credentials: flags, variables and files → flags take precedence, then tokens over token files; an unreadable file is named',
  async t => {
    const folder = mkdtempSync(join(tmpdir(), 'carillon-credentials-'))
    t.teardown(() => rmSync(folder, { recursive: true }))
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text)
      return join(folder, name)
    }
    const [one, two, none] = [file('one', 'first-token\n'), file('two', 'second-token'), file('none', '\n')]
    const authority = file('ca.pem', pem)
    t.equal(tokenOf({}, empty), '')
    t.equal(tokenOf({ tokenFile: one }, { ...empty, token: 'x', tokenFile: two }), 'first-token')
    t.equal(tokenOf({ token: 'given' }, { ...empty, tokenFile: two }), 'given')
    t.equal(tokenOf({}, { ...empty, token: 'x', tokenFile: two }), 'x')
    t.equal(tokenOf({}, { ...empty, tokenFile: two }), 'second-token')
    t.throws(() => tokenOf({ token: 'a', tokenFile: one }, empty), /give only one/)
    t.throws(() => tokenOf({ tokenFile: none }, empty), /--token-file names .*none, which is empty/)
    t.throws(
      () => tokenOf({ tokenFile: join(folder, 'absent') }, empty),
      /--token-file names .*absent, which cannot be read: ENOENT/
    )
    t.equal(tlsOf({}, empty), undefined)
    t.match(tlsOf({ tlsCa: authority }, empty), { ca: pem })
    t.match(tlsOf({}, { ...empty, tlsCa: authority }), { ca: pem })
    t.match(tlsOf({ tlsCert: authority, tlsKey: authority }, empty), { cert: pem, key: pem })
    t.throws(() => tlsOf({ tlsCert: authority }, empty), /go together/)
    t.throws(() => tlsOf({}, { ...empty, tlsCa: one }), /CARILLON_TLS_CA names .*one, which is not a PEM file/)

    const terminal = new TestTerminal()
    await run(terminal, 'get', 'k', '--servers', 'tls://h:1', '--token-file', one, '--tls-ca', authority)
    t.match(terminal.connections[0], { servers: ['tls://h:1'], token: 'first-token', tls: { ca: pem } })
  }
)

t.test(
  'TLS options of `connect`: PEM texts, certificate and key together → accepted; a path or half a pair → refused',
  async t => {
    t.match(clientSettings({ servers: 'tls://h:1', tls: { ca: pem } }).tls, { ca: pem })
    t.same(clientSettings({ servers: 'tls://h:1' }).tls, {})
    t.equal(clientSettings({ servers: 'nats://h:1' }).tls, undefined)
    t.throws(
      () => clientSettings({ servers: 'nats://h:1', tls: { ca: '/etc/ca.pem' } }),
      /tls\.ca has to be a PEM text.*not a path/
    )
    t.throws(() => clientSettings({ servers: 'nats://h:1', tls: { cert: pem } }), /go together/)
    t.throws(() => clientSettings({ servers: 'nats://h:1', tls: { caFile: 'x' } as never }), /tls\.caFile is unknown/)
  }
)

t.test('carillon token → 256 random bits, different each time', async t => {
  const [one, two] = [new TestTerminal(), new TestTerminal()]
  t.equal(await run(one, 'token'), 0)
  await run(two, 'token')
  t.match(one.out, /^[A-Za-z0-9_-]{43}\n$/)
  t.not(one.out, two.out)
})

t.test('carillon certificates: valid host names → a certificate and key for each; invalid names → refused', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-credentials-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const terminal = new TestTerminal()
  const status = await run(
    terminal,
    'certificates',
    folder,
    '--hosts',
    'a.example, 10.0.0.1',
    '--san',
    '*.example',
    '--days',
    '3'
  )
  t.equal(status, 0, terminal.err)
  const files = ['ca-key', 'ca', 'a.example-key', 'a.example', '10.0.0.1-key', '10.0.0.1']
  t.equal(terminal.out, files.map(name => `${join(folder, name)}.pem\n`).join(''))
  for (const hosts of ['', 'a b', '../x', 'a,\nsubjectAltName=DNS:evil', '-x', 'a/b'])
    t.equal(await run(new TestTerminal(), 'certificates', folder, `--hosts=${hosts}`), 2, hosts)
  t.equal(await run(new TestTerminal(), 'certificates', folder, '--hosts', 'ca'), 1)
})

t.test('carillon certificates: renewals → a new authority outlasts them; one that expires first gets a warning', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-credentials-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const issued = async (host: string, days: number) => {
    const terminal = new TestTerminal()
    return { status: await run(terminal, 'certificates', folder, '--hosts', host, '--days', `${days}`), err: terminal.err }
  }
  const endOf = (name: string): number => Date.parse(new X509Certificate(readFileSync(join(folder, name))).validTo)
  t.strictSame(await issued('first', 2), { status: 0, err: '' })
  t.strictSame(await issued('second', 3_650), { status: 0, err: '' })
  t.ok(endOf('ca.pem') > endOf('second.pem'))
  shortenAuthority(folder, 5)
  t.strictSame(await issued('third', 4), { status: 0, err: '' })
  t.match(await issued('fourth', 6), {
    status: 0,
    err: /^warning: the authority in .*ca\.pem expires on .*: replace the authority/
  })
  const later = Date.now() + 6 * 86_400_000
  t.capture(Date, 'now', () => later)
  t.match(await issued('fifth', 1), { status: 1, err: /the authority in .* expired on/ })
  t.notOk(existsSync(join(folder, 'fifth.pem')))
})

t.test('process title: a command line with secrets → the title hides them', async t => {
  t.equal(concealedTitle(['get', 'k', '--token', 'abc']), 'carillon get k --token ********')
  t.equal(concealedTitle(['host', '--cluster-secret=abc', '--name', 'a']), 'carillon host --cluster-secret=******** --name a')
  t.equal(concealedTitle(['host', '--token-file', 'f']), undefined)
  for (const { flag, isSecret } of settings) if (isSecret) t.equal(concealedTitle([flag, 'abc']), `carillon ${flag} ********`)
})

t.test('an address with a password, in any form → client and command refuse it, and show no part of the password', async t => {
  for (const servers of ['app:hunter2@host:4222', 'nats://app:hunt,er2@host', 'nats://a:1,tls://app:hu@nt//er2@host']) {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'status', '--servers', servers), 2)
    const refusal = t.throws(() => clientSettings({ servers })) as Error
    for (const text of [terminal.err, refusal.message]) {
      t.match(text, '…@host')
      t.notMatch(text, /app:|hunt|er2/)
    }
  }
})
