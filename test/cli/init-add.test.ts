// test: gate, own process
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { errorOf } from '../../api/requests/errors.ts'
import type { HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { createFolders, readFolder } from '../../deploy/security/host-folder.ts'
import { withSecrets } from '../../deploy/security/host-secrets.ts'
import { hostTlsOf } from '../../deploy/security/host-tls.ts'
import { fault } from '../../model/fault.ts'
import { unless } from '../abilities.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const needs = { skip: unless('openssl') }
const threeZones = '--hosts a.example,b.example,c.example --zones r1,r2,r3'

/** A cluster that lists these hosts, each as `NAME ADDRESS ZONE STATE`. */
function running(hosts: readonly string[], removed: readonly string[] = []): TestCluster {
  const shown = hosts.map(text => {
    const [name, address, zone, state = 'up'] = text.split(' ')
    return {
      name,
      zone,
      state,
      dc: 'dc1',
      http: `https://${address}:7070`,
      nats: `tls://${address}:7420`,
      route: `${address}:7620`
    }
  })
  return new TestCluster({ cluster: () => ({ hosts: shown, removed }) })
}

/** The content of every file below a folder, and the names of its folders. */
function contentOf(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const textOf = (path: string): string => (statSync(path).isFile() ? readFileSync(path, 'utf8') : 'a folder')
  return Object.fromEntries(paths.map(path => [path, textOf(join(folder, path))]))
}

/** A directory of `carillon init`. Unless a call is given a cluster, none answers. */
async function setUp(t: Test, words = threeZones) {
  const top = temporaryDirectory(t)
  const directory = join(top, 'cluster')
  t.equal(await run(new TestTerminal(), 'init', directory, ...words.split(' ')), 0)
  const at = (path: string): string => join(directory, path)
  const init = async (more: string, cluster?: TestCluster) => {
    const terminal = new TestTerminal(cluster)
    return { status: await run(terminal, 'init', directory, ...more.split(' ')), terminal }
  }
  return {
    top,
    at,
    edit: (path: string, change: (text: string) => string) => writeFileSync(at(path), change(readFileSync(at(path), 'utf8'))),
    /** @returns the settings of the new hosts, after the checks of a start */
    async add(more: string, cluster?: TestCluster): Promise<{ hosts: HostSettings[]; terminal: TestTerminal }> {
      const before = contentOf(top)
      const { status, terminal } = await init(more, cluster)
      t.equal(status, 0, terminal.err)
      const after = contentOf(top)
      t.same(
        Object.keys(before).filter(path => before[path] !== after[path]),
        [],
        'no file has changed'
      )
      const hosts = terminal.out
        .trimEnd()
        .split('\n')
        .map(folder => withSecrets(readFolder(folder).settings))
      for (const host of hosts) t.ok(hostTlsOf(host, Date.now()), 'its certificate is valid for its address')
      return { hosts, terminal }
    },
    async refuses(more: string, why: RegExp, cluster?: TestCluster): Promise<void> {
      const before = contentOf(top)
      const { status, terminal } = await init(more, cluster)
      t.not(status, 0, more)
      fits(t, terminal.err, why)
      t.same(contentOf(top), before, 'nothing is left behind')
    }
  }
}

t.test('init --add: two hosts → private folders with the cluster’s settings and secrets, which join it', needs, async t => {
  const { at, add } = await setUp(t, `${threeZones} --cluster 2027 --route-port 8300 --nats-port 8100`)
  const { hosts, terminal } = await add('--add d.example,10.0.0.5 --zones r1,2')
  const { token, clusterSecret, opsPort } = withSecrets(readFolder(at('a')).settings)
  const shared = { cluster: '2027', token, clusterSecret, opsPort, routePort: 8300, healToTwo: true, foundingHosts: 0 }
  const seeds = ['a.example:8300', 'b.example:8300', 'c.example:8300']
  fits(t, hosts, [
    { ...shared, name: 'd', bind: '0.0.0.0', advertise: 'd.example', zone: 'r1', join: seeds, data: at('d/data') },
    { ...shared, name: 'host-1', bind: '10.0.0.5', advertise: '10.0.0.5', zone: '2', join: seeds }
  ])
  const files = readdirSync(at('d')).sort()
  t.same(files, readdirSync(at('b')).sort())
  const unit = readFileSync(new URL('../../../deploy/systemd/carillon.service', import.meta.url), 'utf8')
  for (const [, name] of unit.matchAll(/\/etc\/carillon\/([\w.-]+)/g)) t.ok(files.includes(name!), `the unit finds ${name}`)
  for (const name of ['.', ...files]) t.equal(statSync(join(at('d'), name)).mode & 0o077, 0, `${name} is private`)
  t.match(readFileSync(at('d/client.env'), 'utf8'), /c\.example:8100,tls:\/\/d\.example:8100,tls:\/\/10\.0\.0\.5:8100\n/)
  t.notMatch(readFileSync(at('d/carillon.yaml'), 'utf8'), /founds|# join/)
  t.match(terminal.err, /^warning: the cluster did not answer/)
  t.notOk(`${terminal.out}${terminal.err}`.includes(token))
})

t.test('init --add: an address or name in use, or unusable options → refused, and nothing changes', needs, async t => {
  const { at, add, refuses } = await setUp(t, '--hosts a.example,b.example,2001:db8::3 --zones r1,r2,r3')
  await add('--add d.example --zones r1')
  rmSync(at('host-2'), { recursive: true })
  for (const [words, why] of [
    ['--add A.example --zones r1', /A\.example is in use, according to \S+host-1/],
    ['--add e.example,b.example --zones r1,r2', /b\.example is in use, according to \S+client\.env/],
    ['--add 2001:DB8:0::3 --zones r1', /is in use/],
    ['--add d.example --zones r1', /is in use/],
    ['--add e.example,E.example --zones r1,r1', /given twice/],
    ['--add e.example --zones r1 --names host-2', /the name host-2 is in use/],
    ['--add e.example --zones r1 --names D', /the name D is in use/],
    ['--add e.example,f.example --zones r1,r1 --names e,e', /the name e is in use/],
    ['--add e.example --zones r1 --names ../e', /cannot be named/],
    ['--add e.example --zones r1 --names e,f', /2 names for 1 host/],
    ['--add e.example', /hosts in r1 \(2 hosts\) and r3 \(1 host\): give the zone/],
    ['--add *.example --zones r1', /is a wildcard/],
    ['--add e.example:7620 --zones r1', /is not an address|port/],
    ['--add e.example --zones r1 --http-port 80', /--http-port has no effect with --add/],
    ['--add e.example --hosts f.example', /--hosts has no effect/],
    ['--hosts e.example --replaces a', /--replaces has no effect without --add/],
    ['--hosts e.example', /not empty.*--add/],
    ['--days 1', /give --hosts .* or --add/]
  ] as const)
    await refuses(words, why)
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'init', at('host-1'), '--add', 'e.example'), 1)
  t.match(terminal.err, /was not created by carillon init/)
})

t.test('init --add: the cluster has changed since → its own list of hosts decides', needs, async t => {
  const { at, add, refuses } = await setUp(t, '--hosts 10.0.0.1,10.0.0.2,10.0.0.3 --zones r1,r2,r3')
  rmSync(at('host-3'), { recursive: true })
  const cluster = running(['host-1 10.0.0.1 r1 down', 'host-4 10.0.0.4 r2', 'host-5 10.0.0.5 r3'], ['host-2', 'host-7'])
  await refuses('--add 10.0.0.4 --zones r1', /address of host host-4, which is up/, cluster)
  await refuses('--add 10.0.0.1 --zones r1', /which is down.*--replaces host-1/, cluster)
  await refuses('--add 10.0.0.9 --zones r1 --names host-7', /in use/, cluster)
  const { hosts, terminal } = await add('--add 10.0.0.2,10.0.0.3 --zones r2,r33', cluster)
  const seeds = ['10.0.0.4:7620', '10.0.0.5:7620', '10.0.0.1:7620']
  fits(t, hosts, [
    { name: 'host-8', join: seeds },
    { name: 'host-9', join: seeds }
  ])
  t.same(terminal.err.match(/^warning: .{30}/gm), ['warning: no host is in the zone r33 yet'])
  await refuses('--add 10.0.0.3 --zones r1', /in use, according to \S+host-9/, cluster)
  const refusing = new TestCluster({ cluster: () => Promise.reject(errorOf(fault('unauthorized', 'wrong token'))) })
  await refuses('--add 10.0.0.9 --zones r1', /refuses the credentials.*--from/, refusing)
})

t.test('init --add: folders and authority were moved away → the error says what to fetch, and that works', needs, async t => {
  const { top, at, add, refuses } = await setUp(t)
  const [copy, safe] = [join(top, 'etc'), join(top, 'safe')]
  renameSync(at('b'), copy)
  renameSync(at('authority'), safe)
  for (const name of ['a', 'c']) rmSync(at(name), { recursive: true })
  const settings = join(copy, 'carillon.yaml')
  writeFileSync(settings, readFileSync(settings, 'utf8').replaceAll(/(File|ca|cert|key): /g, '$1: /no/such/folder/'))
  const words = '--add a.other.example --zones r1'
  await refuses(words, /contains no host folder.*scp -r/)
  await refuses(`${words} --from ${copy}`, /ca\.pem is missing.*--authority/)
  await run(new TestTerminal(), 'certificates', join(top, 'other'), '--hosts', 'x.example')
  await refuses(`${words} --from ${copy} --authority ${join(top, 'other')}`, /does not trust the certificate authority/)
  // A renewal leaves such a file behind.
  await run(new TestTerminal(), 'certificates', safe, '--hosts', 'a.other.example')
  const { hosts } = await add(`${words} --from ${copy} --authority ${safe}`)
  fits(t, hosts, [{ name: 'a-2', tokenFile: at('a-2/token'), join: ['b.example:7620', 'a.example:7620', 'c.example:7620'] }])
  rmSync(at('a-2/host-key.pem'))
  fits(t, (await add(`--add e.example --zones r2 --authority ${safe}`)).hosts, [{ name: 'e' }])
})

t.test('init --add: edited settings → copied with their comments and files; if folders differ, it asks which', needs, async t => {
  const { at, edit, add, refuses } = await setUp(t, '--hosts 10.0.0.1,10.0.0.2')
  const more = '# For the final size.\npartitions: 1024\nweight: 2\nstorage.keysFile: keys/disk\ntlsClients: certificate\n'
  edit('host-2/carillon.yaml', text => text.replace(/bind: .*/, 'bind: 0.0.0.0').replace('data: data', 'data: /mnt/ssd') + more)
  mkdirSync(at('host-2/keys'))
  writeFileSync(at('host-2/keys/disk'), 'a key\n')
  await refuses('--add 10.0.0.3', /differ in data, partitions, .* with --from/)
  const { hosts, terminal } = await add(`--add 10.0.0.3 --from ${at('host-2')}`)
  fits(t, hosts, [{ name: 'host-3', bind: '0.0.0.0', partitions: 1024, weight: 1, data: '/mnt/ssd', tlsClients: 'certificate' }])
  t.equal(readFileSync(at('host-3/keys/disk'), 'utf8'), 'a key\n')
  t.match(readFileSync(at('host-3/carillon.yaml'), 'utf8'), /# For the final size\.\npartitions/)
  t.match(terminal.err, /warning: the settings refer to \/mnt\/ssd/)
  t.equal(
    terminal.connections[0]!.tls!.cert,
    readFileSync(at('host-3/host.pem'), 'utf8'),
    'the cluster is asked with a certificate'
  )

  rmSync(at('host-1'), { recursive: true })
  edit('host-3/cluster-secret', text => `a-new-secret-of-the-cluster\n${text}`)
  await refuses('--add 10.0.0.4', /differ in the file cluster-secret/)
  edit('host-3/carillon.yaml', text => `${text}partitons: 3\n`)
  await refuses('--add 10.0.0.4', /partitons is not a setting \(\S+host-3/)
})

t.test(
  'init --add: only the founder’s folder, as 0.9.0 wrote it → the new host joins, and gets no newer setting',
  needs,
  async t => {
    const { at, edit, add } = await setUp(t)
    for (const name of ['b', 'c']) rmSync(at(name), { recursive: true })
    const rest = 'data: data\nhealAfterMs: 1800000\nhealToTwo: true\ntokenFile: token\nclusterSecretFile: cluster-secret\n'
    const files = `${rest}tls:\n  ca: ca.pem\n  cert: host.pem\n  key: host-key.pem\n`
    const founds =
      '# This host founds the cluster. Remove the # below once all hosts run.\n# join: ["b.example:7620"]\nfoundingHosts: 3\n'
    const start = '# Start the host in this folder: carillon host\n'
    const own = 'name: a\ncluster: carillon\nbind: "0.0.0.0"\nadvertise: "a.example"\nzone: "r1"\n'
    edit('a/carillon.yaml', () => `${start}${own}http: { port: 8000 }\n${founds}${files}`)
    const { hosts } = await add('--add d.example --zones r2')
    fits(t, hosts, [{ httpPort: 8000, opsPort: 0, join: ['a.example:7620', 'b.example:7620', 'c.example:7620'] }])
    t.same(
      [...readFolder(at('d')).written.keys()].filter(name => !readFolder(at('a')).written.has(name)),
      ['join']
    )
  }
)

t.test(
  'init --add --replaces: the first host is dead → its successor has its zone, may have its address, and joins the rest',
  needs,
  async t => {
    const { at, add, refuses } = await setUp(t)
    const cluster = running(['a a.example r1 down', 'b b.example r2', 'c c.example r3'])
    await refuses('--add d.example --replaces b', /host b is running/, cluster)
    await refuses('--add d.example --replaces x', /no host named x, only b, c and a/, cluster)
    await refuses('--add d.example --replaces a --zones r2', /must be in the same zone as a, which is r1/, cluster)
    await refuses('--add b.example --replaces a', /address of host b/, cluster)
    await refuses('--add d.example,e.example --replaces a', /exactly one address/, cluster)
    rmSync(at('a'), { recursive: true })
    await refuses('--add a.example --replaces a', /zone of a is unknown/)
    const { hosts } = await add('--add a.example --replaces a', cluster)
    fits(t, hosts, [{ name: 'a-2', zone: 'r1', replaces: 'a', join: ['b.example:7620', 'c.example:7620'] }])
    await refuses('--add d.example --replaces a', /a-2 is already set up to replace a/, cluster)
    const next = await add(`--add d.example --zones r1 --from ${at('a-2')}`)
    fits(t, next.hosts, [{ replaces: '' }])
    const lone = await setUp(t, '--hosts a.example')
    await lone.refuses('--add b.example --replaces a', /no other host to join/)
  }
)

t.test('init: a step fails → the folders that it has begun are removed, and others stay', needs, async t => {
  const { top, at } = await setUp(t, '--hosts a.example')
  const before = contentOf(top)
  await t.rejects(createFolders(new Map(['new', 'a'].map(name => [at(name), { token: 'x' }]))), /EEXIST/)
  t.same(contentOf(top), before)

  const path = process.env['PATH']
  t.teardown(() => void (process.env['PATH'] = path))
  process.env['PATH'] = top
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'init', join(top, 'second'), '--hosts', 'a.example'), 1)
  t.match(terminal.err, /openssl was not found/)
  t.notOk(existsSync(join(top, 'second')))
})
