import { writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { type DoctorFacts, findingsOf } from '../../cli/doctor/findings.ts'
import type { LocalFacts } from '../../cli/doctor/local-findings.ts'
import { localFacts } from '../../cli/doctor/local-machine.ts'
import { reportOf } from '../../cli/doctor/report.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import { wireOfSuccessors } from '../../model/wire-version.ts'
import type { CheckupShown, HostCheckup } from '../../ops/cluster/checkup.ts'
import type { HostShown } from '../../ops/cluster/cluster.ts'
import type { ClusterFacts } from '../../ops/findings/cluster-findings.ts'
import { type HealthReason, reasonOf } from '../../ops/findings/health-table.ts'
import { fits } from '../patterns.ts'
import { oneHostDown, stopHosts, TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const nowMs = Date.parse('2026-06-01T12:00:00Z')
const gb = 2 ** 30

const machine: MachineFacts = {
  disk: { bytes: 100 * gb, used_bytes: 20 * gb, full_in_seconds: null },
  memory: { bytes: 16 * gb, available_bytes: 12 * gb, swapped_bytes: 0 },
  open_files: { limit: 65_536, used: 60 },
  address_space_left_bytes: null,
  certificate_expires_ms: null,
  kernel: { waiting_connections_max: 4096, commit_left_bytes: null }
}

const local: LocalFacts = { machine, addressBytesNeeded: gb, ports: [], natsServer: undefined, configuration: undefined }

function hostOf(name: string, changes: Partial<HostShown> = {}): HostShown {
  const shown = { uid: 1, incarnation: 1, state: 'up', dc: 'dc1', zone: 'zone1', weight: 1, pid: 1, http: `http://${name}:7070` }
  const rest = {
    nats: `nats://${name}:7420`,
    partitions: 8,
    version: '1.0.0',
    wire: { least: 1, most: wireOfSuccessors },
    ready: true
  }
  return { name, ...shown, ...rest, clock_offset_ms: 3, clock_error_ms: 2, ...changes }
}

interface Changes {
  readonly hosts?: Readonly<Record<string, Partial<HostShown>>>
  readonly checkups?: Readonly<Record<string, Partial<HostCheckup>>>
  readonly wire?: number | null
  readonly owners?: readonly (readonly string[])[]
  readonly bucket?: Omit<CheckupShown['buckets'][number], 'bucket'>
}

/** Hosts a, b, c and d with three replicas of each partition, and everything well but the changes. */
function clusterWith({ hosts = {}, checkups = {}, wire = 2, owners, bucket }: Changes): ClusterFacts {
  const names = ['a', 'b', 'c', 'd']
  const checkup = { reached: true, machine, unreachable: [], restarted: [], hints: [], limited: 0 }
  return {
    about: {
      cluster: 'carillon',
      cluster_id: '1',
      epoch: '1',
      datacenters: ['dc1'],
      wire,
      hosts: names.map(name => hostOf(name, hosts[name])),
      plan: null,
      health: { healthy: true, reasons: [] }
    },
    ring: { epoch: '1', partitions: 4, replicas: 3, owners: owners ?? names.map(name => names.filter(each => each !== name)) },
    reach: undefined,
    checkup: {
      hosts: names.map(host => ({ host, ...checkup, ...checkups[host] })),
      defaults: { n: 3, r: 0, w: 0 },
      buckets: bucket === undefined ? [] : [{ bucket: 'orders', ...bucket }]
    }
  }
}

/** One line for each finding: severity, code, hosts. */
function shortOf(facts: Partial<DoctorFacts>): string[] {
  const found = findingsOf({ nowMs, cluster: clusterWith({}), silent: [], local: undefined, ...facts })
  return found.map(({ severity, code, hosts }) => [severity, code, ...hosts].join(' '))
}

t.test('doctor: everything well → no findings', async t => {
  t.same(shortOf({}), [])
  t.same(shortOf({ local }), [])
})

/** The requests a second that enter at a, b, c and d. */
function entering(rates: readonly number[], hosts: Changes['hosts'] = {}, threads = [1, 1, 1, 1]): ClusterFacts {
  const checkups = rates.map((rate, at) => ['abcd'[at]!, { entered: { per_second: rate, threads: threads[at]! } }] as const)
  return clusterWith({ hosts, checkups: Object.fromEntries(checkups) })
}

t.test('doctor: busy clients pass a host by → a warning with the shares, unless there is a good reason', async t => {
  const uneven = (cluster: ClusterFacts) =>
    findingsOf({ nowMs, cluster, silent: [], local: undefined })
      .filter(({ code }) => code === 'clients_uneven')
      .map(({ severity, detail }) => `${severity}: ${detail}`)
  const rates = [600, 800, 500, 100]
  t.same(uneven(entering(rates)), [
    'warning: 95 % of plain NATS and HTTP requests arrive at 3 of 4 hosts: in the last 5 minutes, most went to b (40 %), a (30 %), c (25 %), and few to d (5 %)'
  ])
  t.equal(uneven(entering([900, 900, 900, 0], { d: { partitions: 2 } })).length, 1, 'a newcomer that owns little gets nothing')
  const quiet = {
    idle: entering([0, 0, 0, 0]),
    'light load': entering([499, 400, 400, 0]),
    'light load for eight threads': entering(rates, {}, [8, 8, 8, 8]),
    'nearly even': entering([900, 900, 900, 500]),
    'even, with one large host': entering([900, 900, 900, 900], { d: { weight: 8 } }, [1, 1, 1, 8]),
    'by weight': entering(rates, { d: { weight: 0.2 } }),
    'by threads': entering([8_000, 8_000, 8_000, 1_000], {}, [8, 8, 8, 1]),
    'by partitions': entering(rates, { d: { partitions: 2 } }),
    'an earlier release, or just restarted': entering([900, 900, 0]),
    'a host leaves': entering(rates, { d: { state: 'leaving' } }),
    'three hosts and a spare': entering([900, 0, 0, 0], { d: { state: 'joining', waiting: true } })
  }
  for (const [name, cluster] of Object.entries(quiet)) t.same(uneven(cluster), [], name)
})

const inOneDay = nowMs + 86_400_000
const day = 86_400
const crash = { at: '2026-06-01T11:50:00Z', error: 'no room\n  at put', message_kind: null }
const restarted = [{ name: 'vnode-3', thread: 'a.data-0', restarts: 5, last_crash: crash }]
const cases: readonly (readonly [string, Changes, readonly string[]])[] = [
  ['an HTTP thread is busy', { checkups: { b: { http_utilization: 0.8 } } }, []],
  ['an HTTP thread is saturated', { checkups: { b: { http_utilization: 0.9 } } }, ['warning http_saturated b']],
  ['a host is down', { hosts: { b: { state: 'down' } } }, ['problem host_away b', 'problem quorum_at_risk']],
  [
    'two hosts are down',
    { hosts: { b: { state: 'down' }, c: { state: 'down' } } },
    ['problem no_quorum', 'problem host_away b', 'problem host_away c', 'problem quorum_at_risk']
  ],
  [
    'only two replicas',
    {
      owners: [
        ['a', 'b'],
        ['c', 'd']
      ]
    },
    ['warning quorum_at_risk']
  ],
  ['one host in a second zone', { hosts: { d: { zone: 'y' } } }, ['warning zone_quorum']],
  ['two equal zones', { hosts: { c: { zone: 'y' }, d: { zone: 'y' } } }, ['warning zone_quorum', 'warning zone_quorum']],
  [
    'a replica in each of three zones',
    {
      hosts: { b: { zone: 'y' }, c: { zone: 'z' } },
      owners: [
        ['a', 'b', 'c'],
        ['b', 'c', 'd']
      ]
    },
    ['warning zones_uneven']
  ],
  ['another datacenter has another zone', { hosts: { d: { dc: 'dc2', zone: 'y' } }, owners: [['a', 'b', 'c']] }, []],
  ['a clock is 90 s ahead', { hosts: { c: { clock_offset_ms: 90_000 } } }, ['problem clock_apart c']],
  ['two releases', { hosts: { d: { version: '1.1.0' } } }, ['warning releases']],
  ['no common wire version', { hosts: { d: { version: '3.0.0' } }, wire: null }, ['problem wire_version']],
  ['one host cannot reach another', { checkups: { a: { unreachable: ['c'] } } }, ['problem unreachable a']],
  [
    'a bucket with w=3 and two hosts up',
    { hosts: { a: { state: 'down' }, b: { state: 'down' } }, bucket: { n: 3, r: 0, w: 3 } },
    ['problem no_quorum', 'problem host_away a', 'problem host_away b', 'problem quorum_at_risk', 'problem bucket_unmet']
  ],
  [
    'a bucket whose n is changing',
    { bucket: { n: 3, r: 0, w: 0, resizing: { from: [1], filled: 1, hosts: 4, waits_for: ['b'] } } },
    ['warning bucket_resizing']
  ],
  ['a bucket with n=5 and four hosts', { bucket: { n: 5, r: 0, w: 0 } }, ['warning bucket_replicas']],
  [
    'old hints for a host that is up',
    { checkups: { a: { hints: [{ target: 'b', pending: 7, oldest_ms: 900_000 }] } } },
    ['problem hints a']
  ],
  [
    'a partition is uncompared for two hours',
    { checkups: { a: { uncompared: [{ peer: 'b', partition: 2, ms: 7_200_000 }] } } },
    ['warning uncompared a']
  ],
  ['a pass takes ten minutes', { checkups: { a: { uncompared: [{ peer: 'b', partition: 2, ms: 600_000 }] } } }, []],
  [
    'a newcomer divides its table',
    { hosts: { d: { state: 'joining', dividing_share: 0.4 } }, owners: [['a', 'b', 'c']] },
    ['warning join_awaits_division d']
  ],
  ['fresh hints', { checkups: { a: { hints: [{ target: 'b', pending: 7, oldest_ms: 9_000 }] } } }, []],
  [
    'a disk above its high-water mark',
    { checkups: { a: { machine: { ...machine, disk: { ...machine.disk, used_bytes: 90 * gb, refuses_writes: true } } } } },
    ['problem no_room', 'problem disk_high_water a']
  ],
  [
    'a disk without a free byte, below its mark',
    { checkups: { a: { machine: { ...machine, disk: { ...machine.disk, used_bytes: 100 * gb } } } } },
    ['problem no_room', 'problem disk_full a']
  ],
  ['an owner seems to lack its zone', { hosts: { d: { zones_expected: ['east'] } } }, ['warning zone_missing d']],
  ['a spare waits', { hosts: { d: { state: 'joining', waiting: true } } }, ['warning host_waiting d']],
  ['two hosts are overloaded', { checkups: { a: { overloaded: 120 }, c: { overloaded: 900 } } }, ['warning overloaded a c']],
  ['a client exceeds its limits', { checkups: { a: { limited: 12 } } }, ['warning limited a']],
  ['an actor restarted 5 times, the last time ten minutes ago', { checkups: { a: { restarted } } }, ['warning restarts a']],
  [
    'an actor restarted 5 times, the last time yesterday',
    { checkups: { a: { restarted: [{ ...restarted[0]!, last_crash: { ...crash, at: '2026-05-31T11:50:00Z' } }] } } },
    []
  ],
  ...(
    [
      ['a disk 90 % full', { disk: { ...machine.disk, used_bytes: 90 * gb } }, 'warning disk_full'],
      [
        'files that are mostly free',
        { disk: { ...machine.disk, data_bytes: 5 * gb, data_free_bytes: 3 * gb } },
        'warning free_in_files'
      ],
      ['a disk 97 % full', { disk: { ...machine.disk, used_bytes: 97 * gb } }, 'problem disk_full'],
      ['a disk that is full tomorrow', { disk: { ...machine.disk, full_in_seconds: 1.5 * day } }, 'warning disk_filling'],
      ['a disk that is full tonight', { disk: { ...machine.disk, full_in_seconds: 0.5 * day } }, 'problem disk_filling'],
      ['a certificate for one more day', { certificate_expires_ms: inOneDay }, 'problem certificate'],
      ['a certificate for 20 more days', { certificate_expires_ms: nowMs + 20 * 86_400_000 }, 'warning certificate'],
      ['3 % of memory left', { memory: { ...machine.memory, available_bytes: 0.5 * gb } }, 'problem memory'],
      [
        '256 parts in 2 GB',
        { disk: { ...machine.disk, table_parts: 256 }, memory: { ...machine.memory, bytes: 2 * gb } },
        'warning parts_memory'
      ],
      ['1 GB swapped', { memory: { ...machine.memory, swapped_bytes: gb } }, 'warning swapped'],
      ['900 of 1,024 files open', { open_files: { limit: 1024, used: 900 } }, 'problem open_files'],
      ['a limit of 1,024 files', { open_files: { limit: 1024, used: 60 } }, 'warning open_files'],
      ['little address space', { address_space_left_bytes: gb / 2 }, 'problem address_space'],
      ['a short queue of connections', { kernel: { ...machine.kernel, waiting_connections_max: 128 } }, 'warning kernel'],
      ['little to allocate', { kernel: { ...machine.kernel, commit_left_bytes: gb / 2 } }, 'problem kernel']
    ] as const
  ).map(([what, changes, found]): [string, Changes, string[]] => [
    what,
    { checkups: { a: { machine: { ...machine, ...changes } } } },
    [`${found} a`]
  ])
]

for (const [what, changes, wanted] of cases) {
  t.test(`doctor: ${what} → ${wanted.join(', ') || 'nothing'}`, async t => {
    t.same(shortOf({ cluster: clusterWith(changes) }), wanted)
  })
}

t.test(
  'doctor: three hosts with the same full disk → one finding with their names, after the problems of the cluster',
  async t => {
    const full = { machine: { ...machine, disk: { ...machine.disk, used_bytes: 99 * gb } } }
    const cluster = clusterWith({ checkups: { a: full, b: full, c: full }, hosts: { d: { clock_offset_ms: -2_000 } } })
    t.same(shortOf({ cluster }), ['problem clock_apart d', 'problem disk_full a b c'])
  }
)

t.test('doctor: a disk fills → it says how long it has observed, and advises more hosts only if the data grows', async t => {
  for (const [own, remedy] of [
    [9, /add hosts/],
    [1, /^other files are growing/]
  ] as const) {
    const growth = { observed_seconds: 660, used_bytes_per_second: 10, data_bytes_per_second: own }
    const cluster = clusterWith({
      checkups: { a: { machine: { ...machine, disk: { ...machine.disk, full_in_seconds: 9_000, growth } } } }
    })
    fits(t, findingsOf({ nowMs, cluster, silent: [], local: undefined }), [{ detail: /the last 11 minutes/, remedy }])
  }
})

t.test('doctor: a host is away → the removal is named in the form that the cluster accepts', async t => {
  const remedyOf = (hosts: NonNullable<Changes['hosts']>, needed?: number): string => {
    const facts = clusterWith({ hosts })
    const cluster = { ...facts, about: { ...facts.about, ...(needed === undefined ? {} : { hosts_needed: needed }) } }
    return findingsOf({ nowMs, cluster, silent: [], local: undefined }).find(({ code }) => code === 'host_away')!.remedy
  }
  const down = { state: 'down' }
  t.match(remedyOf({ b: down }, 3), /--replaces b\. .*carillon remove b --wait$/)
  for (const remedy of [
    remedyOf({ b: down }, 4),
    remedyOf({ b: down }),
    remedyOf({ b: down, c: down }, 3),
    remedyOf({ b: down, c: { state: 'leaving' } }, 3),
    remedyOf({ b: down, c: { dc: 'dc2' } }, 3)
  ]) {
    t.match(remedy, /^start it again.*--replaces b/)
    t.match(remedy, /carillon remove b --accept-loss/)
  }
  t.match(remedyOf({ b: down, c: down }, 2), /which loses any writes .*: carillon remove b --accept-loss$/)
  t.match(remedyOf({ b: { ...down, successor: 'c' } }, 3), /^this is the former identity of c/)
  t.match(remedyOf({ b: { state: 'suspect' } }, 3), /^it may just be slow/)
})

t.test(
  'doctor: a host with the only copy of some keys is down → the bucket is named, and both ways out state the loss',
  async t => {
    const findingsWith = (bucket: NonNullable<Changes['bucket']>, hosts: NonNullable<Changes['hosts']>) => {
      const facts = clusterWith({ hosts, bucket })
      const cluster = { ...facts, about: { ...facts.about, hosts_needed: 3, lowest_n: bucket.n } }
      return findingsOf({ nowMs, cluster, silent: [], local: undefined })
    }
    const offline = (...given: Parameters<typeof findingsWith>): string[] =>
      findingsWith(...given).flatMap(({ code, detail }) => (code === 'bucket_offline' ? detail : []))
    const [down, single, double] = [{ state: 'down' }, { n: 1, r: 0, w: 0 }, { n: 2, r: 0, w: 0 }]
    const resizing = { from: [1], filled: 1, hosts: 4, waits_for: ['a'] }
    const ofSingle = ['bucket orders: with n = 1, no replica is up for 3 of 4 partitions']
    t.strictSame(offline(single, { a: down }), ofSingle)
    t.strictSame(offline({ n: 3, r: 0, w: 0, resizing }, { a: down }), ofSingle, 'the other copies are not complete yet')
    t.strictSame(offline(single, { d: down }), [], 'that host is never the first owner')
    t.strictSame(offline(double, { a: down }), [])
    t.strictSame(offline(double, { a: down, b: down }), ['bucket orders: with n = 2, no replica is up for 2 of 4 partitions'])

    const { remedy } = findingsWith(single, { a: down }).find(({ code }) => code === 'host_away')!
    t.match(remedy, /In buckets with n = 1, the keys on a will be lost\. To continue: .*carillon replace a /)
    t.match(remedy, /In buckets with n = 1, the keys on a will be lost\. To continue: carillon remove a --wait$/)
    t.notMatch(remedy, /automatically/)
  }
)

t.test(
  'doctor: a host does not answer the command → slow if the others consider it up, and named once if it is down',
  async t => {
    const silent = [{ server: 'nats://b:7420', why: 'it accepts connections but does not answer' }]
    fits(t, findingsOf({ nowMs, cluster: clusterWith({}), silent, local: undefined }), [
      { severity: 'warning', code: 'host_slow', hosts: ['b'], detail: /accepts connections/, remedy: /carillon top/ }
    ])
    fits(t, findingsOf({ nowMs, cluster: clusterWith({ hosts: { b: { state: 'down' } } }), silent, local: undefined }), [
      { code: 'host_away', hosts: ['b'], headline: 'down', detail: /^down: it accepts connections/ },
      { code: 'quorum_at_risk' }
    ])
  }
)

t.test('doctor: the environment names an authority for commands → no complaint, unless a host is configured too', async t => {
  const folder = t.testdir({ 'host.yaml': 'name: a', 'ca.pem': '' })
  process.env['CARILLON_TLS_CA'] = `${folder}/ca.pem`
  t.teardown(() => delete process.env['CARILLON_TLS_CA'])
  t.equal((await localFacts(undefined)).configuration, undefined)
  t.match((await localFacts(`${folder}/host.yaml`)).configuration, /must be used together/)
})

t.test('doctor: hosts with outdated, current and unknown nats-servers → a warning names the outdated ones', async t => {
  const running = (version: string) => ({ machine: { ...machine, nats_server_version: version } })
  const cluster = clusterWith({ checkups: { a: running('2.12.7'), b: running('2.12.8'), c: running('2.12.7') } })
  t.same(shortOf({ cluster }), ['warning nats_server_outdated a c'])
})

t.test(
  'doctor: a host is set to another zone than the ring has, and one to its own weight → a warning names the first',
  async t => {
    const setTo = (settings: object) => ({ machine: { ...machine, settings } })
    const cluster = clusterWith({ checkups: { a: setTo({ zone: 'rack-9' }), b: setTo({ weight: 1 }) } })
    t.same(shortOf({ cluster }), ['warning setting_kept a'])
  }
)

/** Gives this machine a nats-server of that version until the test ends. */
function useNatsServer(t: Test, version: string): void {
  const [variable, program] = ['CARILLON_NATS_SERVER', `${t.testdir()}/server`]
  writeFileSync(program, `#!/bin/sh\necho nats-server: v${version}\n`, { mode: 0o755 })
  const before = process.env[variable]
  t.teardown(() => (before === undefined ? delete process.env[variable] : (process.env[variable] = before)))
  process.env[variable] = program
}

t.test('doctor: a host here would run an outdated nats-server → a warning', async t => {
  useNatsServer(t, '2.10.4')
  t.ok(shortOf({ local: await localFacts(undefined) }).includes('warning nats_server_outdated'))
})

t.test('doctor: hosts on Node 20, 22 and 26, and one that does not say → a warning names the first', async t => {
  const running = (version: string) => ({ machine: { ...machine, node_version: version } })
  const cluster = clusterWith({ checkups: { a: running('20.20.2'), b: running('22.2.0'), c: running('26.0.0') } })
  t.same(shortOf({ cluster }), ['warning node_outdated a'])
})

t.test('doctor: a host here would run this Node → a warning only if it is Node 20', async t => {
  const here = await localFacts(undefined)
  t.equal(here.machine.node_version, process.versions.node)
  t.equal(shortOf({ local: here }).includes('warning node_outdated'), process.version.startsWith('v20.'))
})

t.test('doctor: a taken port here → a problem without a cluster, a warning if one answers', async t => {
  const taken = { ...local, ports: ['port 7070 (HTTP, --http-port) is taken by another program'] }
  const silent = { code: 'unavailable', error: 'no server answers' }
  t.same(shortOf({ local: taken, cluster: silent }), ['problem no_cluster', 'problem port_taken'])
  t.same(shortOf({ local: taken }), ['warning port_taken'])
  const astray = { ...local, data: 'data/b is new, but data/a holds the data of host a', joinsAlone: 'c:7620' }
  t.same(shortOf({ local: astray, cluster: silent }), ['problem no_cluster', 'problem data_refused', 'warning own_cluster'])
})

t.test(
  'carillon doctor: one of two hosts is down, release without a checkup → exit 1, wrapped at 80 columns, with remedies',
  async t => {
    useNatsServer(t, '2.15.0')
    const unknown = () => Promise.reject(errorOf(fault('not_found', 'there is no such request')))
    const cluster = new TestCluster({ ...oneHostDown(), checkup: unknown, reach: unknown, jobs: unknown, groups: unknown })
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'doctor'), 1)
    t.match(terminal.out, /^problem {2}b is down\n {9}→ start it again/)
    t.match(terminal.out, /^warning {2}the hosts run a release that does not report/m)
    t.ok(terminal.out.split('\n').every(line => line.length <= 80 || /^ +carillon /.test(line)))
    t.match(terminal.err, /^carillon: \d problems?, \d warnings?\n$/)
    const json = new TestTerminal(cluster)
    t.equal(await run(json, 'doctor', '--json'), 1)
    fits(t, JSON.parse(json.out), {
      ok: false,
      findings: [
        { severity: 'problem', code: 'host_away', hosts: ['b'] },
        { code: 'quorum_at_risk' },
        { code: 'not_checked' },
        ...(process.version.startsWith('v20.') ? [{ code: 'node_outdated', hosts: [] }] : [])
      ]
    })
  }
)

t.test('doctor: a host is away, and the cluster will heal → it says when, and what helps sooner', async t => {
  const facts = clusterWith({ hosts: { b: { state: 'down' } } })
  const healing = { state: 'waiting', host: 'b', seconds_left: 600, seconds_postponed: 0, detail: 'b will be removed' } as const
  const cluster = { ...facts, about: { ...facts.about, healing } }
  const { remedy } = findingsOf({ nowMs, cluster, silent: [], local: undefined }).find(({ code }) => code === 'host_away')!
  t.match(remedy, /b will be removed in 10 minutes/)
  t.match(remedy, /Only if it will never return, replace it/)
})

t.test('doctor: a host is down → the command for its successor joins this cluster, unless a newcomer is there', async t => {
  const commandsWith = (hosts: Changes['hosts']) => {
    const cluster = clusterWith({ hosts: { ...hosts, b: { state: 'down', zone: 'east' } } })
    const { ways } = findingsOf({ nowMs, cluster, silent: [], local: undefined }).find(({ code }) => code === 'host_away')!
    return ways![1]!.commands
  }
  const start = 'carillon host --name b-2 --zone east --join'
  t.same(commandsWith({ a: { route: 'a:7620' }, c: { route: 'c:7620' } }), [`${start} a:7620,c:7620 --replaces b`])
  t.equal(commandsWith({ a: { route: '[::1]:7620' } })[0], `${start} '[::1]:7620' --replaces b`)
  t.equal(commandsWith({ a: { route: 'a:0' } })[0], `${start} bus --replaces b`)
  t.equal(commandsWith({ a: { route: 'a:1' }, c: { route: 'c:1', dc: 'dc2' } })[0], `${start} a:1 --dc dc1 --replaces b`)
  t.same(commandsWith({ d: { state: 'joining', waiting: true, zone: 'east' } }), [
    'carillon replace b d',
    'carillon commit --wait'
  ])
})

t.test('doctor: a host is down in a secured cluster, or among older hosts → the steps that work there', async t => {
  const wayWith = (all: Partial<HostShown>, wire: number) => {
    const hosts = { a: all, b: { ...all, state: 'down' }, c: all, d: all }
    return findingIn(clusterWith({ hosts, wire }), 'host_away')!.ways![1]!
  }
  const [secured, older] = [{ http: 'https://a' }, { wire: { least: 3, most: wireOfSuccessors - 1 }, route: 'a:1' }]
  const byHand = ['carillon replace b b-2', 'carillon commit --wait']
  t.same(wayWith(secured, wireOfSuccessors).commands, ['carillon init DIR --add ADDRESS --replaces b'])
  t.notMatch(wayWith({}, wireOfSuccessors).text, 'release')
  fits(t, wayWith({}, wireOfSuccessors - 1), { text: /newest release/, commands: [/--replaces b$/] })
  t.same(wayWith(older, wireOfSuccessors - 1).commands, ['carillon host --name b-2 --zone zone1 --join a:1,a:1,a:1', ...byHand])
  t.same(wayWith({ ...older, ...secured }, wireOfSuccessors - 1).commands, [
    'carillon init DIR --add ADDRESS --zones zone1 --names b-2',
    ...byHand
  ])
})

t.test('doctor: a join is blocked → the remedy advises a successor, or names the one that is there', async t => {
  const remedyWith = (...reasons: HealthReason[]) => {
    const facts = clusterWith({ hosts: { b: { state: 'down' }, d: { state: 'joining', partitions: 0 } } })
    const health = { healthy: false, reasons: [reasonOf('join_blocked', 'd', {}), ...reasons] }
    return findingIn({ ...facts, about: { ...facts.about, health } }, 'join_blocked')!.remedy
  }
  t.match(remedyWith(), /^start b again.* --replaces b takes priority over this join$/)
  t.match(remedyWith(reasonOf('host_replacing', 'e', { replaces: 'b', progress: 'is replacing b' })), /once e has replaced b$/)
})

t.test('doctor: the successor in a staged plan is suspect, or down → commit; only if it is down, abort', async t => {
  const commandsWith = (state: 'suspect' | 'down') => {
    const facts = clusterWith({ hosts: { b: { state: 'down' }, d: { state, waiting: true, partitions: 0 } } })
    const changes = [{ change: 'replace', host: 'd', replaces: 'b', is_dead: true, stands: 'waiting' }] as const
    const plan = { id: 1, keeper: 'a', by: 'operator', state: 'staged', throttle: 0, changes, waits_for: [] } as const
    return findingIn({ ...facts, about: { ...facts.about, plan } }, 'host_away')!.ways![1]!.commands
  }
  t.same(commandsWith('suspect'), ['carillon commit --wait'])
  t.equal(commandsWith('down')[0], 'carillon abort')
})

t.test('doctor: the dead host keeps the plan of a join → a successor, since the plan cannot be aborted', async t => {
  const commandsWith = (keeper: string) => {
    const facts = clusterWith({ hosts: { b: { state: 'down' }, d: { state: 'joining', partitions: 0 } } })
    const changes = [{ change: 'join', host: 'd', stands: 'moving' }] as const
    const plan = { id: 1, keeper, by: 'operator', state: 'under way', throttle: 0, changes, waits_for: [] } as const
    return findingIn({ ...facts, about: { ...facts.about, plan } }, 'host_away')!.ways![1]!.commands
  }
  t.same(commandsWith('a'), ['carillon replace b d', 'carillon commit --wait'])
  fits(t, commandsWith('b'), [/--replaces b$/])
})

function reportWith(changes: Changes) {
  const cluster = clusterWith({ owners: [['a', 'b', 'c']], bucket: { n: 3, r: 0, w: 3 }, ...changes })
  const findings = findingsOf({ nowMs, cluster, silent: [], local: undefined })
  return { findings, report: reportOf(findings, cluster.about) }
}

t.test('doctor: two of three owners are down, and a clock is wrong → two causes, and each effect stays a finding', async t => {
  const { findings, report } = reportWith({
    hosts: { a: { clock_offset_ms: 9_000 }, b: { state: 'down' }, c: { state: 'down' } }
  })
  fits(t, report, [
    {
      lines: ['b and c are down'],
      ways: [
        { text: /^for each host: start it again/ },
        {
          text: /commit only once/,
          commands: [/--name NEW --zone zone1 /, 'carillon replace HOST NEW', 'carillon commit --wait']
        },
        { commands: ['carillon remove HOST --accept-loss'] }
      ],
      effects: [/no quorum/, /writes need 2/, /reads need 2/, /^2 more/]
    },
    { lines: [/^a: the wall clock/], ways: [{ text: /NTP/ }], effects: [] }
  ])
  t.same(
    findings.flatMap(each => each.caused_by?.join() ?? []),
    Array(5).fill('b,c')
  )
})

t.test('doctor: hosts need different steps, and an effect has a command → no remedy is lost', async t => {
  fits(t, reportWith({ hosts: { b: { state: 'down' }, d: { state: 'suspect' } } }).report, [
    {
      lines: ['b is down', /^d does not answer/],
      ways: [
        { text: /^for b: / },
        { commands: [/host .* --replaces b$/] },
        { commands: [/remove b/] },
        { text: /^for d: it may just be slow/ }
      ],
      effects: [/one more host fails$/, /carillon\sbucket\sset\sorders\sw=0$/]
    }
  ])
})

t.test('doctor: a restore holds up expiry → a warning that names it, and how to close it', async t => {
  const facts = clusterWith({})
  const holds = [{ work: 'expiry', cause: 'restore', bucket: 'orders', partitions: 4, seconds: 90 }] as const
  fits(t, findingsOf({ nowMs, cluster: { ...facts, checkup: { ...facts.checkup!, holds } }, silent: [], local: undefined }), [
    { severity: 'warning', code: 'deletions_held', detail: /restore of the bucket orders/, remedy: /restore --close/ }
  ])
})

t.test('doctor: a stalled table makes its host unready → one finding, unless the host lacks something else too', async t => {
  const facts = clusterWith({ checkups: { a: { machine: { ...machine, table_stall: { cause: 'disk', detail: 'no space' } } } } })
  const shortWith = (...more: string[]): string[] => {
    const reasons = [reasonOf('host_unready', 'a', { missing: ['the table cannot be written: it hangs', ...more] })]
    return shortOf({ cluster: { ...facts, about: { ...facts.about, health: { healthy: false, reasons } } } })
  }
  t.same(shortWith(), ['problem table_stalled a'])
  t.same(shortWith('gets are not answered').sort(), ['problem host_unready a', 'problem table_stalled a'])
})

t.test('doctor: a host that is down refuses the connection → the headline is that of status, and the error follows', async t => {
  const cluster = clusterWith({ hosts: { b: { state: 'down' } } })
  const silent = [{ server: 'nats://b:7420', why: 'connect ECONNREFUSED' }]
  fits(t, reportOf(findingsOf({ nowMs, cluster, silent, local: undefined }), cluster.about), [
    { lines: ['b is down', 'seen from here: connect ECONNREFUSED'] }
  ])
})

function findingIn(cluster: ClusterFacts, wanted: string) {
  return findingsOf({ nowMs, cluster, silent: [], local: undefined }).find(({ code }) => code === wanted)
}

t.test('doctor: healing is hours or days away → the time in two units, and a postponement that is longer', async t => {
  const facts = clusterWith({ hosts: { b: { state: 'down' } } })
  for (const [left, text, time] of [
    [1_799, /in 29 minutes/, '1h'],
    [4 * 3_600 - 1, /in 3 hours 59 minutes/, '5h'],
    [30 * 86_400 - 1, /in 29 days 23 hours/, '720h']
  ] as const) {
    const healing = { state: 'postponed', host: 'b', seconds_left: left, seconds_postponed: left, detail: 'b goes' } as const
    const { ways } = findingIn({ ...facts, about: { ...facts.about, healing } }, 'host_away')!
    fits(t, ways![1], { text, commands: [`carillon postpone ${time}`] })
    t.match(ways![2]!.text, /docs\/recovery\.md#replace-a-host.*takes over automatically/)
  }
})

t.test('doctor: an address of no host is silent → only a warning, which names the variable', async t => {
  const silent = [{ server: 'nats://gone:7420', why: 'refused' }]
  fits(t, findingsOf({ nowMs, cluster: clusterWith({}), silent, local: undefined }), [
    { severity: 'warning', code: 'address_unknown', detail: /gone:7420: refused/, remedy: /CARILLON_SERVERS/ }
  ])
})

t.test('doctor: silent addresses of no host, while hosts are down → each of those hosts explains one', async t => {
  const unknownOf = (hosts: Changes['hosts'], ...servers: string[]) =>
    findingsOf({
      nowMs,
      cluster: clusterWith({ hosts: hosts! }),
      silent: servers.map(server => ({ server, why: 'no' })),
      local: undefined
    })
      .filter(({ code }) => code === 'address_unknown')
      .map(({ headline }) => headline!.replace('no answer from ', ''))
  const [oneDown, twoDown] = [{ b: { state: 'down' } }, { b: { state: 'down' }, c: { state: 'suspect' } }]
  t.same(unknownOf(oneDown, 'b.example:4222'), [])
  t.same(unknownOf(twoDown, 'b.example:7420', 'c.example:7420'), [])
  t.same(unknownOf(oneDown, 'nats://b:7420', 'gone:7420'), ['gone:7420'], 'b is there under its own name')
  t.same(unknownOf(oneDown, 'b.example:7420', 'gone:7421'), ['gone:7421'])
  t.same(unknownOf(oneDown, 'b.example:7420', 'gone:7420'), ['b.example:7420', 'gone:7420'], 'either may be wrong')
  t.same(unknownOf({ b: { state: 'down', successor: 'c' } }, 'gone:7420'), ['gone:7420'], 'a former identity')
})

t.test('doctor: a certificate expires → the remedy has the reload for systemd', async t => {
  const cluster = clusterWith({ checkups: { a: { machine: { ...machine, certificate_expires_ms: nowMs + 1_000 } } } })
  fits(t, findingIn(cluster, 'certificate')!.ways, [{ commands: ['systemctl reload carillon'] }])
})

t.test('doctor: n=5 with four hosts → the command for a fifth, unless a host is down', async t => {
  const commandsWith = (a: Partial<HostShown>) =>
    findingIn(clusterWith({ hosts: { a }, bucket: { n: 5, r: 0, w: 0 } }), 'bucket_replicas')!.ways![0]!.commands
  t.same(commandsWith({ route: 'a:7620' }), ['carillon host --name d-2 --zone zone1 --join a:7620'])
  t.same(commandsWith({ state: 'down' }), [])
})
