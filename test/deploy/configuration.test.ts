import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { readConfiguration, type ConfigurationSources, nearestName } from '../../deploy/configuration/configuration.ts'
import { ConfigurationError } from '../../deploy/configuration/configuration-error.ts'
import { readConfigurationFile } from '../../deploy/configuration/configuration-file.ts'
import { configurationDocument, masked, printedSettings } from '../../deploy/configuration/configuration-print.ts'
import { settings, type HostSettings } from '../../deploy/configuration/configuration-schema.ts'
import { isLoopback } from '../../deploy/configuration/configuration-security.ts'
import { settingWarnings } from '../../deploy/configuration/setting-warnings.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const read = (from: Partial<ConfigurationSources> = {}) =>
  readConfiguration({ hostname: 'machine', workingDirectory: '/work', ...from })
const file = (text: string) => ({ path: 'carillon.yaml', text })

function problemsOf(from: Partial<ConfigurationSources>): string[] {
  try {
    read(from)
  } catch (error) {
    if (error instanceof ConfigurationError) return error.problems.map(problem => problem.text)
    throw error
  }
  return []
}

t.test('configuration: autoscale.cpu is set → it replaces the default target, but not one that is set', async t => {
  const targets = (text: string) => {
    const host = read({ file: file(`autoscale: { by: event, ${text} }`) }).settings
    return [host.autoscaleUtilization, host.autoscaleCpu]
  }
  t.same(targets('disk: 0'), [0.6, 0])
  t.same(targets('cpu: 0.8'), [0, 0.8])
  t.same(targets('cpu: 0'), [0, 0])
  t.same(targets('cpu: 0.8, utilization: 0.5'), [0.5, 0.8])
})

t.test('configuration: autoscale.removes → only the highest host, unless a program that gets the events allows any', async t => {
  const given = (text: string) => ({ file: file(`autoscale: { ${text} }`) })
  t.equal(read(given('by: event')).settings.autoscaleRemoves, 'highest')
  t.equal(read(given('by: event, removes: any')).settings.autoscaleRemoves, 'any')
  for (const by of ['kubernetes', 'local'])
    fits(t, problemsOf(given(`by: ${by}, removes: any`)), [/autoscale\.removes.*`highest` if/])
})

t.test('configuration: healToTwo while healing is off → a warning', async t => {
  const warningsOf = (text: string) => settingWarnings(read({ file: file(text) }).settings).map(each => each.text)
  fits(t, warningsOf('healToTwo: true'), [/no effect while healAfterMs is 0/])
  t.same(warningsOf('{ healToTwo: true, healAfterMs: 60000 }'), [])
  t.equal(read().settings.healToTwo, false)
})

t.test('configuration: no settings → every setting has its default for a single host, frozen', async t => {
  const { settings: host, sources } = read()
  fits(t, host, {
    name: 'machine',
    cluster: 'carillon',
    data: '/work/data/machine',
    bind: '127.0.0.1',
    httpPort: 7070,
    natsPort: 7420,
    routePort: 7620,
    monitorPort: 7820
  })
  fits(t, host, {
    partitions: 256,
    replicas: 3,
    readQuorum: 0,
    writeQuorum: 0,
    durability: 'flushed',
    pairBytesMax: 10_240,
    token: ''
  })
  t.strictSame(Object.keys(host).toSorted(), settings.map(setting => setting.name).toSorted())
  t.notOk(Object.values(host).some(value => value === undefined))
  t.ok(Object.isFrozen(host) && Object.isFrozen(host.join) && Object.isFrozen(host.busServers))
  t.strictSame([...new Set(Object.values(sources))], ['default'])
})

t.test(
  'configuration: values in several places → flags take precedence, then environment, file and defaults, each with its source',
  async t => {
    const from = {
      file: file('name: f\nzone: file-zone\ndc: file-dc\nhttp: {port: 1001}\nnats.port: 1002\n'),
      environment: { CARILLON_NAME: 'e', CARILLON_ZONE: 'environment-zone', PATH: '/bin' },
      flags: { name: 'flag' }
    }
    const { settings: host, sources } = read(from)
    fits(t, host, {
      name: 'flag',
      zone: 'environment-zone',
      dc: 'file-dc',
      httpPort: 1001,
      natsPort: 1002,
      routePort: 7620,
      data: '/work/data/flag'
    })
    fits(t, sources, {
      name: '--name',
      zone: 'CARILLON_ZONE',
      dc: 'carillon.yaml',
      httpPort: 'carillon.yaml',
      routePort: 'default'
    })
    const given = read({ ...from, given: { name: 'given', data: 'somewhere', zone: undefined } })
    fits(t, given.settings, { name: 'given', zone: 'environment-zone', data: '/work/somewhere' })
    t.equal(given.sources.name, 'given')
  }
)

t.test('configuration: join is bus → accepted only with bus.servers, where an address still is too', async t => {
  const busServers = 'nats://127.0.0.1:4222'
  for (const seed of ['bus', 'first:1']) t.strictSame(read({ flags: { join: seed, busServers } }).settings.join, [seed])
  t.strictSame(read({ flags: { join: 'bus:7620' } }).settings.join, ['bus:7620'], 'a host may be named bus')
  for (const flags of [{ join: 'bus' }, { join: 'buss', busServers }, { join: 'bus,first:0', busServers }])
    fits(t, problemsOf({ flags }), [/^--join is .*, or \[bus\] if `bus\.servers` is set\.$/], flags.join)
})

t.test('configuration: lists, numbers and both spellings of a seed → parsed to their types', async t => {
  const { settings: host } = read({
    environment: {
      CARILLON_JOIN: '127.0.0.1:7621, nats-route://[::1]:7622,',
      CARILLON_WEIGHT: '1.5',
      CARILLON_BUS_SERVERS: 'nats://a:1,nats://b:2'
    },
    flags: { threads: '2' }
  })
  t.strictSame(host.join, ['127.0.0.1:7621', '[::1]:7622'])
  t.strictSame(host.busServers, ['nats://a:1', 'nats://b:2'])
  t.strictSame([host.weight, host.threads], [1.5, 2])
})

t.test(
  'configuration: invalid values in several places → all reported, each with key, value, source and what is expected',
  async t => {
    const problems = problemsOf({
      file: file('http:\n  port: seventy\nreplicas: 17\nlog: {level: loud}\njoin: here\ntoken: short\nzone:\n'),
      environment: { CARILLON_WEIGHT: '0', CARILLON_NAME: 'client' },
      flags: { natsPort: '70000', threads: '1.5', requestTimeoutMs: '' }
    })
    t.strictSame(problems, [
      'CARILLON_NAME is "client": expected 1 to 64 characters from A-Z a-z 0-9 _ -, except "client" and "all".',
      'http.port is "seventy" (carillon.yaml): expected a port from 1 to 65535, or 0 for any free port.',
      '--nats-port is 70000: expected a port from 1 to 65535, or 0 for any free port.',
      'join is "here" (carillon.yaml): expected a list of at most 64 HOST:ROUTEPORT entries, or [bus] if `bus.servers` is set.',
      'zone (carillon.yaml) has no value: expected 1 to 64 characters from A-Z a-z 0-9 _ . -.',
      'CARILLON_WEIGHT is 0: expected a number from 0.01 to 1000.',
      '--threads is 1.5: expected a whole number from 0 to 64.',
      'replicas is 17 (carillon.yaml): expected a whole number from 1 to 16.',
      '--request-timeout-ms is "": expected a whole number from 1 to 60000.',
      'token is not valid (carillon.yaml): expected 8 to 512 printable ASCII characters without spaces.',
      'log.level is "loud" (carillon.yaml): expected debug, info, warn, error, silent.'
    ])
  }
)

t.test('configuration: values that contradict each other → refused', async t => {
  fits(t, problemsOf({ flags: { partitions: '100' } }), [/--partitions is 100: expected a power of two from 8 to 65536/])
  fits(t, problemsOf({ flags: { replicas: '2', readQuorum: '3' } }), [
    /--read-quorum is 3: expected a whole number from 1 to `replicas` \(2\)/
  ])
  fits(t, problemsOf({ flags: { natsPort: '7070' } }), [
    /--nats-port is 7070: expected a port of its own: http.port uses this one/
  ])
  fits(t, problemsOf({ flags: { join: 'h:70000' } }), [/--join is "h:70000"/])
  t.strictSame(
    problemsOf({ flags: { httpPort: '0', natsPort: '0', routePort: '0', monitorPort: '0' } }),
    [],
    'ports chosen by the system do not collide'
  )
})

t.test(
  'configuration: unknown names in the file, the environment or a program → refused with the nearest known name',
  async t => {
    t.strictSame(problemsOf({ file: file('htpp: {port: 1}\nread_quorum: 1\nsomething: 2\n') }), [
      'htpp.port is not a setting (carillon.yaml): did you mean http.port?',
      'read_quorum is not a setting (carillon.yaml): did you mean readQuorum?',
      'something is not a setting (carillon.yaml): see docs/configuration.md for the list.'
    ])
    t.strictSame(problemsOf({ environment: { CARILLON_HTPT_PORT: '1' } }), [
      'CARILLON_HTPT_PORT is not a setting (environment): did you mean CARILLON_HTTP_PORT?'
    ])
    t.strictSame(problemsOf({ given: { nmae: 'a' } as never }), ['nmae is not a setting (given): did you mean name?'])
  }
)

t.test('configuration: the variables of a Kubernetes service named carillon → ignored, and reported', async t => {
  const environment = {
    CARILLON_SERVICE_HOST: '10.0.0.1',
    CARILLON_PORT_7070_TCP_ADDR: '10.0.0.1',
    CARILLON_DEV_TOKEN: 'x',
    CARILLON_CONFIG: ''
  }
  t.strictSame(read({ environment }).ignoredVariables, ['CARILLON_SERVICE_HOST', 'CARILLON_PORT_7070_TCP_ADDR'])
})

const complete = {
  tlsCa: 'ca.pem',
  tlsCert: 'a.pem',
  tlsKey: 'a-key.pem',
  tokenFile: 'token',
  clusterSecretFile: 'secret',
  advertise: '10.0.0.1'
}

t.test(
  'configuration: bound beyond loopback without TLS or credentials → refused with what is missing; with all of them → accepted',
  async t => {
    for (const bind of ['0.0.0.0', '::', '10.0.0.1', 'example.org', '128.0.0.1']) {
      const [problem = ''] = problemsOf({ flags: { bind } })
      t.match(problem, /any address other than loopback requires TLS and credentials on every port/, bind)
      t.match(
        problem,
        /carillon certificates DIR.*carillon token > FILE.*set tokenFile.*set clusterSecretFile.*or set bind to 127\.0\.0\.1/
      )
      t.strictSame(problemsOf({ flags: { bind, ...complete } }), [], bind)
    }
    const without = (...names: (keyof typeof complete)[]): string[] =>
      problemsOf({
        flags: {
          bind: '0.0.0.0',
          ...Object.fromEntries(Object.entries(complete).filter(([name]) => !names.includes(name as never)))
        }
      })
    fits(t, without('tlsCa', 'tlsCert', 'tlsKey'), [/lacks TLS \([^;]*\)\. Add/])
    fits(t, without('tokenFile'), [/lacks a token \([^;]*\)\. Add/])
    fits(t, without('clusterSecretFile'), [/lacks a cluster secret \([^;]*\)\. Add/])
    fits(t, without('advertise'), [/lacks the address that other hosts and clients use to reach this host/])
    fits(t, problemsOf({ flags: { bind: '0.0.0.0', ...complete, advertise: '127.0.0.1' } }), [/set advertise/])
    fits(t, problemsOf({ flags: { ...complete, advertise: '0.0.0.0' } }), [/--advertise is "0\.0\.0\.0"/])
    for (const bind of ['127.0.0.1', '127.1.2.3', '::1', 'localhost']) {
      t.ok(isLoopback(bind))
      t.strictSame(problemsOf({ flags: { bind } }), [], bind)
    }
  }
)

t.test('configuration: incomplete or contradictory settings for TLS and credentials → refused', async t => {
  fits(t, problemsOf({ flags: { tlsCert: 'a.pem' } }), [/must be used together: set tls\.ca and tls\.key as well/])
  fits(t, problemsOf({ flags: { tlsClients: 'certificate' } }), [/but TLS is off/])
  fits(t, problemsOf({ flags: { tokenFile: 'x' }, environment: { CARILLON_TOKEN: 'long-enough' } }), [
    /token \(CARILLON_TOKEN\) and tokenFile \(--token-file\) are both set/
  ])
  fits(t, problemsOf({ environment: { CARILLON_CLUSTER_SECRET: 'too-short' } }), [/CARILLON_CLUSTER_SECRET is not valid/])
  const { settings: host } = read({ file: file('tls: {ca: ca.pem, cert: a.pem, key: /k/a-key.pem}\n') })
  fits(t, host, { tlsCa: '/work/ca.pem', tlsCert: '/work/a.pem', tlsKey: '/k/a-key.pem', tlsClients: 'token' })
  t.strictSame(read({ flags: { join: 'tls://h:1,nats-route://i:2' } }).settings.join, ['h:1', 'i:2'])
})

t.test('configuration: a token or cluster secret, valid or not → never printed', async t => {
  const printed = printedSettings(read({ environment: { CARILLON_TOKEN: 'a-secret-token' } }))
  t.strictSame(
    printed.find(({ key }) => key === 'token'),
    { key: 'token', value: masked, source: 'CARILLON_TOKEN' }
  )
  t.notMatch(JSON.stringify(printed), /a-secret/)
  t.equal(printedSettings(read()).find(({ key }) => key === 'token')?.value, '', 'the absence of a token is not masked')
  t.notMatch(problemsOf({ environment: { CARILLON_TOKEN: 'a secret token' } }).join(), /a secret/)
  const secret = printedSettings(read({ environment: { CARILLON_CLUSTER_SECRET: 'a-secret-between-hosts' } }))
  t.equal(secret.find(({ key }) => key === 'clusterSecret')?.value, masked)
  t.notMatch(JSON.stringify(secret), /a-secret/)
})

t.test('configuration file: not a map of settings, not YAML, absent or too large → refused with its name', async t => {
  fits(t, problemsOf({ file: file('- a\n- b\n') }), [/^carillon\.yaml is not a map of settings/])
  fits(t, problemsOf({ file: file('name: [a\n') }), [/^carillon\.yaml is not valid YAML: .* at line /])
  fits(t, problemsOf({ file: file('name: a\nname: b\n') }), [/^carillon\.yaml is not valid YAML: Map keys must be unique/])
  t.strictSame(problemsOf({ file: file('# nothing\n') }), [])
  const folder = mkdtempSync(join(tmpdir(), 'carillon-configuration-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  t.throws(() => readConfigurationFile(join(folder, 'absent.yaml')), /absent\.yaml cannot be read: ENOENT/)
  writeFileSync(join(folder, 'large.yaml'), `# ${'x'.repeat(300_000)}\n`)
  t.throws(() => readConfigurationFile(join(folder, 'large.yaml')), /large\.yaml is 300003 bytes, over the limit of 65536/)
})

t.test('configuration: any text for any setting → settings within all limits, or a ConfigurationError', async () => {
  const names = settings.map(setting => setting.name)
  const value = fc.oneof(
    fc.string(),
    fc.integer().map(String),
    fc.constantFrom('', '0', '-1', '1e3', '127.0.0.1', '[::1]:1', 'true', '__proto__')
  )
  fc.assert(
    fc.property(fc.dictionary(fc.constantFrom(...names), value, { maxKeys: 4 }), flags => {
      let host: HostSettings
      try {
        host = read({ flags }).settings
      } catch (error) {
        assert.ok(error instanceof ConfigurationError)
        return
      }
      assert.ok(
        (isLoopback(host.bind) || (host.tlsCert !== '' && host.token + host.tokenFile !== '')) &&
          host.replicas >= 1 &&
          host.readQuorum <= host.replicas &&
          host.httpPort >= 0 &&
          host.httpPort <= 65_535
      )
    })
  )
})

t.test(
  'configuration: ${NAME} and ~ in the file → replaced, also in numbers and lists; a shell command is left alone',
  async t => {
    const text = `token: \${SECRET}
data: ~/store/\${CARILLON_NAMES}
http: { port: "\${PORT}" }
zone: \${ZONE:-z1}
join: \${SEEDS}
clusterSecret: $\${literal}-0123456789
storage: { keysCommand: 'echo \${KEYS}' }`
    const environment = { HOME: '/home/ann', SECRET: 'a$&-${PORT}', CARILLON_NAMES: 'n1', PORT: '81', SEEDS: 'a:1,tls://b:2' }
    const { settings: host } = read({ file: file(text), environment })
    t.strictSame(
      [host.token, host.data, host.httpPort, host.zone, host.join, host.clusterSecret, host.storageKeysCommand],
      ['a$&-${PORT}', '/home/ann/store/n1', 81, 'z1', ['a:1', 'b:2'], '${literal}-0123456789', 'echo ${KEYS}']
    )
    t.equal(read({ flags: { tokenFile: '~/token' }, environment: { HOME: '/home/ann' } }).settings.tokenFile, '/home/ann/token')
    t.equal(read({ file: file('zone: ${UNSET}'), flags: { zone: 'z2' } }).settings.zone, 'z2')
  }
)

t.test('configuration: an earlier release made a folder named ~ for its data → the host keeps using it', async t => {
  const workingDirectory = t.testdir({ '~': { store: {} } })
  t.equal(read({ file: file('data: ~/store'), workingDirectory }).settings.data, join(workingDirectory, '~', 'store'))
})

t.test('configuration: a value that only looks right → one error that names the cause, and no secret', async t => {
  const causes: Readonly<Record<string, RegExp>> = {
    'token: ${UNSET_TOKEN}': /^token \(carillon.yaml\) uses the variable UNSET_TOKEN, which is unset/,
    'token: ${EMPTY}': /variable EMPTY, which is unset or empty/,
    'token: $SOME_TOKEN': /was not expanded: write \$\{NAME\}/,
    'token: !env SOME_TOKEN': /Unresolved tag: !env at line 1/,
    'zone: ${A B}': /is not part of \$\{NAME\}/,
    'data: ~bob/store': /not with ~\//,
    'name: 17': /^name \(carillon.yaml\) is 17, a number, but must be a string: put it in quotes\.$/,
    'token: 123456789': /^token \(carillon.yaml\) is a number, but must be a string/,
    'http: { port: "7070" }': /is "7070", a string, but must be a number: remove the quotes/,
    'join: a:7620': /must be a list/,
    'tls:\n  # ca: ca.pem': /^tls \(carillon.yaml\) is an empty section/,
    'autoscale:': /is an empty section/,
    'http: 7070': /is a section, not a setting: indent its settings below it, such as port/,
    'zone:': /has no value/,
    'httpPort: 1\nhttp: { port: 2 }': /http.port \(carillon.yaml\) is set twice/
  }
  for (const [text, cause] of Object.entries(causes)) {
    const problems = problemsOf({ file: file(text), environment: { EMPTY: '' } })
    fits(t, [problems.length, problems[0]], [1, cause], text)
  }
  fits(t, problemsOf({ environment: { CARILLON_TOKEN: '${SOME_TOKEN}' } }), [/^CARILLON_TOKEN looks like a variable/])
})

t.test('spelling: a setting name with one letter missing → a suggestion; unrelated text → none', async () => {
  const keys = settings.map(setting => setting.key)
  fc.assert(
    fc.property(fc.constantFrom(...keys.filter(key => key.length > 5)), fc.nat(), (key, place) => {
      const at = place % key.length
      assert.ok(nearestName(key.slice(0, at) + key.slice(at + 1), keys) !== undefined)
      assert.equal(nearestName(key.toUpperCase().replaceAll('.', '_'), keys), key)
    })
  )
  assert.equal(nearestName('quite-something-else', keys), undefined)
  assert.equal(nearestName('', keys), undefined)
})

t.test('docs/configuration.md → matches the schema', async t => {
  t.equal(
    readFileSync('docs/configuration.md', 'utf8'),
    configurationDocument(),
    'outdated: run node build/deploy/configuration/configuration-document.js'
  )
})
