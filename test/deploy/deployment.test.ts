import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { isStoppable } from '../../bus/server/nats-binary.ts'
import { settings } from '../../deploy/configuration/configuration-schema.ts'
import { releaseFor } from '../../deploy/nats/nats-release.ts'
import { unless } from '../abilities.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { root } from '../project/checkout.ts'
import { fits } from '../patterns.ts'
import { ajv, checkCommand, checked, folder, read, settingsOf, type Tree } from './deployment-files.ts'
import { composeSchema } from './schemas/compose-schema.ts'
import { unitOf } from './systemd-unit.ts'
import { tool } from './tool.ts'

t.test('Compose files → valid, and their settings, secrets, volumes and ports fit together', async t => {
  const compose = parse(read('compose/compose.yaml'), { merge: true }) as Tree
  const birth = parse(read('compose/compose.birth.yaml')) as Tree
  checked(t, composeSchema, compose, 'compose.yaml')
  checked(t, composeSchema, birth, 'compose.birth.yaml')
  t.not(ajv.validate(composeSchema, { ...compose, servicess: {} }), true, 'an unknown field is refused')
  const volumes = new Set<string>()
  for (const [name, service] of Object.entries<Tree>(compose['services'])) {
    const own = settingsOf(
      Object.fromEntries(Object.entries<string>(service['environment']).filter(([key]) => key.startsWith('CARILLON_')))
    )
    fits(t, own, { name, advertise: name, bind: '0.0.0.0' }, `${name} announces its own name`)
    t.ok(own.join.includes(`${name}:${own.routePort}`) && own.join.length === 3)
    t.equal(own.foundingHosts, 3)
    const targets = service['secrets'].map((each: string | Tree) => (typeof each === 'string' ? each : each['target']))
    const sources = service['secrets'].map((each: string | Tree) => (typeof each === 'string' ? each : each['source']))
    for (const source of sources) t.ok(compose['secrets'][source], `${name}: secret ${source}`)
    t.ok(sources.includes(`${name}-key`) && sources.includes(`${name}-certificate`), 'its own certificate')
    const files = [own.tokenFile, own.clusterSecretFile, own.tlsCa, own.tlsCert, own.tlsKey]
    for (const file of files) t.ok(dirname(file) === '/run/secrets' && targets.includes(basename(file)), `${name}: ${file}`)
    const [volume, mount] = service['volumes'][0].split(':')
    t.ok(volume in compose['volumes'] && mount === own.data && !volumes.has(volume), `${name}: a volume of its own`)
    volumes.add(volume)
    const inside = service['ports'].map((each: string) => Number(each.split(':').at(-1)))
    t.same(inside, [own.httpPort, own.opsPort, own.natsPort], 'routes are not published')
    t.ok(service['ports'].every((each: string) => each.startsWith('127.0.0.1:')))
    t.match(service['healthcheck'].test[3], new RegExp(`:${own.opsPort}/healthz\\?ready`))
  }
  t.equal(
    settingsOf({
      ...compose['services']['host-1'].environment,
      ...birth['services']['host-1'].environment,
      NODE_EXTRA_CA_CERTS: ''
    }).join.length,
    0
  )
  t.same(Object.keys(birth['services']), ['host-1'])
  const [builder, ...others] = Object.values<Tree>(compose['services']) as [Tree, ...Tree[]]
  t.ok(existsSync(join(folder, 'compose', builder['build'].context, builder['build'].dockerfile)))
  for (const { image, build, pull_policy } of others)
    t.strictSame([image, build, pull_policy], [builder['image'], undefined, 'never'], 'it uses the image that the first builds')
})

t.test('Dockerfile → the image has the programs that the product runs', async t => {
  const packages = /apt-get install (.*)/.exec(read('compose/Dockerfile'))![1]!.split(' ')
  for (const name of ['e2fsprogs', 'openssl']) t.ok(packages.includes(name), name)
})

t.test('Dockerfile → its ports, variables and command are those of the product', async t => {
  const text = read('compose/Dockerfile')
  const host = settingsOf({})
  t.same(
    /^EXPOSE (.*)$/m.exec(text)?.[1]?.split(' ').map(Number),
    [host.httpPort, 7170, host.natsPort, host.routePort],
    'with the port for operations of the supplied files, and without that of the monitor'
  )
  for (const [variable] of text.matchAll(/\bCARILLON_[A-Z_]+/g))
    t.ok(
      settings.some(each => each.variable === variable),
      variable
    )
  const version = /^FROM nats:([\d.]+)-/m.exec(text)?.[1] ?? ''
  t.equal(version, releaseFor('linux', 'x64')?.version, 'the nats-server that `carillon setup` downloads')
  t.notOk(isStoppable({ version }), 'a host does not warn about it')
  t.match(text, /^USER 10001:10001$/m)
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { bin: { carillon: string } }
  t.match(text, `/opt/carillon/${bin.carillon.replace('./', '')}`)
  for (const [, file] of text.matchAll(/^RUN node (\S+)/gm)) t.ok(existsSync(join(root, file ?? '')), String(file))
})

t.test('systemd unit → valid for systemd 247, its settings exist, and it reads copies of the secrets', async t => {
  const text = read('systemd/carillon.service')
  const unit = unitOf(text)
  t.throws(() => unitOf(text.replace('NoNewPrivileges', 'NoNewPrivilegs')), /NoNewPrivilegs/)
  t.throws(() => unitOf(text.replaceAll('%t', '%d')), /%d/, '%d needs systemd 251')
  const environment = unit.get('Service.Environment')!.map(each => each.split(/=(.*)/s).slice(0, 2))
  const variables = Object.fromEntries(environment) as Record<string, string>
  const own = settingsOf(Object.fromEntries(Object.entries(variables).filter(([name]) => name.startsWith('CARILLON_'))))
  const copy = unit.get('Service.ExecStartPre')![0]!
  t.match(copy, /^\+\/usr\/bin\/install --owner=carillon --mode=0400 /)
  t.same(unit.get('Service.ExecReload'), [copy, '/bin/kill -HUP $MAINPID'], 'a reload copies renewed secrets')
  const folderOfCopies = `%t/${unit.get('Service.RuntimeDirectory')?.[0]}`
  t.ok(copy.includes(`--target-directory=${folderOfCopies} `))
  for (const file of [own.tokenFile, own.clusterSecretFile, own.tlsKey]) {
    t.ok(file.endsWith(`${folderOfCopies}/${basename(file)}`), file)
    t.ok(copy.split(' ').includes(`/etc/carillon/${basename(file)}`), `${file} is copied`)
  }
  t.equal(own.data, `/var/lib/${unit.get('Service.StateDirectory')?.[0]}`)
  t.same(unit.get('Service.Restart'), ['always'])
  t.same(unit.get('Service.RestartPreventExitStatus'), [`${variables['CARILLON_INVALID_SETTINGS_STATUS']} 3`])
  t.match(unit.get('Service.RestrictAddressFamilies')?.[0], /\bAF_NETLINK\b/, 'nats-server lists the addresses of the machine')
  t.notMatch(text, /MemoryDenyWriteExecute=yes/, 'V8 needs executable memory')
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { bin: { carillon: string } }
  t.equal(unit.get('Service.ExecStart')?.[0], `/usr/bin/node /opt/carillon/${bin.carillon.replace('./', '')} host`)
})

t.test('systemd backup → valid for systemd 247; it backs up, then prunes the one directory that it may write', async t => {
  const unit = unitOf(read('systemd/carillon-backup.service'))
  t.same(unitOf(read('systemd/carillon-backup.timer')).get('Install.WantedBy'), ['timers.target'])
  t.same(unit.get('Service.Type'), ['oneshot'], 'a failed backup keeps the prune from running')
  t.same(unit.get('Service.Restart'), ['on-failure'], 'at boot, the timer may fire before the cluster serves')
  t.match(unit.get('Service.ExecStartPost')?.[0], /\+\S+systemctl reset-failed %n$/, 'good runs do not use up the start limit')
  const [backup, prune] = unit.get('Service.ExecStart')!.map(line => line.split(' ').slice(2))
  t.same([await checkCommand(backup!), await checkCommand(prune!)], ['backup create', 'backup prune'])
  for (const words of [backup!, prune!]) t.ok(words.includes(unit.get('Service.ReadWritePaths')![0]!))
  t.equal(backup!.at(-1), `\${CREDENTIALS_DIRECTORY}/${unit.get('Service.LoadCredential')![0]!.split(':')[0]}`)
})

t.test('systemd-analyze verify: the units → no warnings', { skip: unless('systemd-analyze') }, async t => {
  const copies = temporaryDirectory(t)
  const names = readdirSync(join(folder, 'systemd'))
  for (const name of names)
    writeFileSync(join(copies, name), read(`systemd/${name}`).replaceAll('/usr/bin/node', process.execPath))
  const verified = await tool('systemd-analyze', ['verify', '--man=no', ...names.map(name => join(copies, name))])
  t.same([verified?.status, verified?.err], [0, ''])
})

const isPlugin = (await tool('docker', ['compose', 'version']))?.status === 0
const compose = (...words: string[]) => (isPlugin ? tool('docker', ['compose', ...words]) : tool('docker-compose', words))
const composeVersion = Number.parseInt((await compose('version', '--short'))?.out.replace('v', '') ?? '0', 10)

t.test(
  'docker compose config: the Compose files → accepted',
  { skip: composeVersion < 2 && 'Docker Compose 2 is not installed' },
  async t => {
    const file = (name: string): string => join(folder, 'compose', name)
    for (const files of [
      ['-f', file('compose.yaml')],
      ['-f', file('compose.yaml'), '-f', file('compose.birth.yaml')]
    ]) {
      const outcome = await compose(...files, 'config', '--quiet')
      t.equal(outcome?.status, 0, String(outcome?.err))
    }
  }
)
