import { X509Certificate } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { tlsOf, tokenOf } from '../../cli/connection/credentials.ts'
import { clientSettings } from '../../api/client/client-options.ts'
import { concealedTitle } from '../../cli/process-terminal.ts'
import { settings } from '../../deploy/configuration/configuration-schema.ts'
import { fullAccess } from '../../model/access/access.ts'
import { unless } from '../abilities.ts'
import { MemoryHosts } from '../api/memory-hosts.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { shortenAuthority } from '../deploy/certificate-files.ts'
import { settingsOf } from '../deploy/deployment-files.ts'
import { fits } from '../patterns.ts'
import { AskedCluster } from './asked-cluster.ts'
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
    fits(t, tlsOf({ tlsCa: authority }, empty), { ca: pem })
    fits(t, tlsOf({}, { ...empty, tlsCa: authority }), { ca: pem })
    fits(t, tlsOf({ tlsCert: authority, tlsKey: authority }, empty), { cert: pem, key: pem })
    t.throws(() => tlsOf({ tlsCert: authority }, empty), /must be used together/)
    t.throws(() => tlsOf({}, { ...empty, tlsCa: one }), /CARILLON_TLS_CA names .*one, which is not a PEM file/)

    const terminal = new TestTerminal()
    await run(terminal, 'get', 'k', '--servers', 'tls://h:1', '--token-file', one, '--tls-ca', authority)
    fits(t, terminal.connections[0], { servers: ['tls://h:1'], token: 'first-token', tls: { ca: pem } })
  }
)

t.test(
  'TLS options of `connect`: PEM texts, certificate and key together → accepted; a path or half a pair → refused',
  async t => {
    fits(t, clientSettings({ servers: 'tls://h:1', tls: { ca: pem } }).tls, { ca: pem })
    t.same(clientSettings({ servers: 'tls://h:1' }).tls, {})
    t.equal(clientSettings({ servers: 'nats://h:1' }).tls, undefined)
    t.throws(() => clientSettings({ servers: 'nats://h:1', tls: { ca: '/etc/ca.pem' } }), /tls\.ca must be PEM text.*not a path/)
    t.throws(() => clientSettings({ servers: 'nats://h:1', tls: { cert: pem } }), /must be used together/)
    t.throws(() => clientSettings({ servers: 'nats://h:1', tls: { pfx: 'x' } as never }), /tls\.pfx is unknown/)
  }
)

t.test('carillon token → 256 random bits, different each time', async t => {
  const [one, two] = [new TestTerminal(), new TestTerminal()]
  t.equal(await run(one, 'token'), 0)
  await run(two, 'token')
  t.match(one.out, /^[A-Za-z0-9_-]{43}\n$/)
  t.not(one.out, two.out)
})

t.test(
  'carillon certificates: valid host names → a certificate and key for each; invalid names → refused',
  { skip: unless('openssl') },
  async t => {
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
  }
)

t.test(
  'carillon certificates: renewals → a new authority outlasts them; one that expires first gets a warning',
  { skip: unless('openssl') },
  async t => {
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
    fits(t, await issued('fourth', 6), {
      status: 0,
      err: /^warning: the authority in .*ca\.pem expires on .*: replace the authority/
    })
    const later = Date.now() + 6 * 86_400_000
    t.capture(Date, 'now', () => later)
    fits(t, await issued('fifth', 1), { status: 1, err: /the authority in .* expired on/ })
    t.notOk(existsSync(join(folder, 'fifth.pem')))
  }
)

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

const modeOf = (path: string): number => statSync(path).mode & 0o777

t.test(
  'carillon init: zones and ports → each host’s settings have them, and the admin’s token is in a private file',
  { skip: unless('openssl') },
  async t => {
    const folder = join(temporaryDirectory(t), 'cluster')
    const init = ['init', folder, '--hosts', 'a.example,b.example', '--cluster', 'shop']
    for (const [words, why] of [
      ['--zones r1', /1 zone for 2 hosts/],
      ['--zones r1,r/2', /Expected names/],
      ['--http-port 7420', /--http-port and --nats-port are both 7420/],
      ['--ops-port 7521', /--ops-port 7521 is within the range of \d+ ports that starts at --links-port/],
      ['--ops-port 7070', /--http-port and --ops-port are both 7070/],
      ['--route-port 0', /from 1 to 65535/]
    ] as const) {
      const refused = new TestTerminal()
      t.equal(await run(refused, ...init, ...words.split(' ')), 2)
      fits(t, refused.err, why)
    }
    t.notOk(existsSync(folder))
    const terminal = new TestTerminal()
    const options = '--zones 1,r2 --http-port 8000 --nats-port 8100 --links-port 8200 --route-port 8300 --monitor-port 0'
    t.equal(await run(terminal, ...init, ...options.split(' ')), 0, terminal.err)
    const text = (name: string): string => readFileSync(join(folder, name), 'utf8')
    const ports = {
      httpPort: 8000,
      opsPort: 8101,
      natsPort: 8100,
      linksPort: 8200,
      routePort: 8300,
      monitorPort: 0,
      foundingHosts: 2,
      healToTwo: true
    }
    const [a, b] = ['a', 'b'].map(name => settingsOf({}, text(`${name}/carillon.yaml`)))
    fits(t, a, { ...ports, zone: '1' })
    fits(t, b, { ...ports, zone: 'r2' })
    t.same([a!.join, b!.join], [['b.example:8300'], ['a.example:8300']])
    t.same(
      ['a', 'b'].map(name => existsSync(join(folder, name, 'data', 'founds-cluster'))),
      [true, false]
    )
    for (const name of ['client.env', 'b/client.env'])
      t.equal(text(name), 'CARILLON_SERVERS=tls://a.example:8100,tls://b.example:8100\nCARILLON_CLUSTER=shop\n')
    t.equal(await run(new TestTerminal(), ...init), 1, 'a second run changes nothing')
    t.same([text('admin.token'), text('a/token'), modeOf(join(folder, 'admin.token'))], [terminal.out, terminal.out, 0o600])
  }
)

t.test('carillon init: the port for operations → 100 above HTTP, or the next free one', { skip: unless('openssl') }, async t => {
  for (const [words, opsPort] of [
    ['--days 1', 7170],
    ['--http-port 7170', 7270],
    ['--http-port 7450', 7584],
    ['--http-port 65500', 7170],
    ['--ops-port 9000', 9000],
    ['--ops-port 0 --monitor-port 0', 0]
  ] as const) {
    const folder = join(temporaryDirectory(t), 'cluster')
    t.equal(await run(new TestTerminal(), 'init', folder, '--hosts', 'a.example', ...words.split(' ')), 0)
    t.equal(settingsOf({}, readFileSync(join(folder, 'a', 'carillon.yaml'), 'utf8')).opsPort, opsPort, words)
  }
})

t.test(
  'carillon init: three hosts in two zones → the placement is teams, so that they form when a third zone joins',
  { skip: unless('openssl') },
  async t => {
    const folder = join(temporaryDirectory(t), 'cluster')
    t.equal(await run(new TestTerminal(), 'init', folder, '--hosts', 'a.example,b.example,c.example', '--zones', 'r1,r2,r1'), 0)
    for (const name of ['a', 'b', 'c'])
      t.equal(settingsOf({}, readFileSync(join(folder, name, 'carillon.yaml'), 'utf8')).placement, 'teams')
  }
)

t.test('carillon user add, rotate --out → a private file has the token; a refusal changes neither file nor user', async t => {
  const store = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => store.close())
  const folder = temporaryDirectory(t)
  const file = join(folder, 'shop.token')
  const cluster = new AskedCluster(fullAccess, store.admin)
  const user = async (...words: string[]) => {
    const terminal = new TestTerminal(cluster)
    return { status: await run(terminal, 'user', ...words), out: terminal.out }
  }
  t.same(await user('add', 'shop', '--role', 'reader', '--out', file), { status: 0, out: '' })
  const [first, users] = [readFileSync(file, 'utf8'), store.users]
  t.match(first, /^\S{32,}\n$/)
  t.equal(modeOf(file), 0o600)
  t.equal((await user('rotate', 'unknown', '--out', file)).status, 1)
  t.equal((await user('add', 'other', '--role', 'reader', '--out', file)).status, 2)
  for (const path of ['', folder, join(folder, 'no', 'file')]) t.equal((await user('rotate', 'shop', '--out', path)).status, 2)
  t.same([readFileSync(file, 'utf8'), store.users, readdirSync(folder)], [first, users, ['shop.token']])
  for (const [before, after] of [
    [0o644, 0o600],
    [0o640, 0o640]
  ] as const) {
    chmodSync(file, before)
    const { status, out } = await user('rotate', 'shop', '--out', file, '--json')
    t.same([status, 'token' in JSON.parse(out), modeOf(file)], [0, false, after])
  }
  t.not(readFileSync(file, 'utf8'), first)

  const admin = cluster.admin.bind(cluster)
  cluster.admin = (name, request) => {
    rmSync(file)
    mkdirSync(file)
    return admin(name, request)
  }
  fits(
    t,
    await user('rotate', 'shop', '--out', file),
    { status: 1, out: /^\S{32,}\n$/ },
    'a token that cannot be saved is printed'
  )
})

t.test('user add: the output is closed → status 1, since the token is lost', async t => {
  const store = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => store.close())
  const terminal = new TestTerminal(new AskedCluster(fullAccess, store.admin))
  Object.assign(terminal.output, { closed: AbortSignal.abort() })
  t.equal(await run(terminal, 'user', 'add', 'shop', '--role', 'reader'), 1)
  t.match(terminal.err, 'run carillon user rotate shop')
})
