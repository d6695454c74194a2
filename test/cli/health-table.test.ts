import { readFileSync } from 'node:fs'
import t from 'tap'
import { type Concern, healthOf, levels } from '../../console/model/attention.ts'
import { diskConcerns } from '../../console/model/host-figures.ts'
import { reachConcerns } from '../../console/model/reach-table.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import { remedyIn, waysIn } from '../../model/remedy.ts'
import { wireRange } from '../../model/wire-version.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { roomReasons } from '../../ops/cluster/cluster-health.ts'
import { absentNames } from '../../ops/cluster/host-states.ts'
import { type ClusterFacts, clusterFindings } from '../../ops/findings/cluster-findings.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import { type HealthCode, type HealthReason, healthTable, reasonOf, rowOf } from '../../ops/findings/health-table.ts'
import { findingsDocument } from '../../ops/findings-document.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const [gb, day] = [2 ** 30, 86_400]
const names = ['a', 'b', 'c', 'd']
const machine: MachineFacts = {
  disk: { bytes: 100 * gb, used_bytes: 20 * gb, full_in_seconds: null },
  memory: { bytes: 16 * gb, available_bytes: 12 * gb, swapped_bytes: 0 },
  open_files: { limit: 65_536, used: 60 },
  address_space_left_bytes: null,
  certificate_expires_ms: null,
  kernel: { waiting_connections_max: 4096, commit_left_bytes: null }
}

/** What differs from four hosts that are well. Lists go by the order of the hosts. */
interface Trouble {
  readonly reasons?: readonly HealthReason[]
  readonly about?: object
  readonly hosts?: readonly object[]
  readonly machines?: readonly Partial<MachineFacts>[]
  readonly checkups?: readonly object[]
  readonly checkup?: object
  readonly pairs?: readonly object[]
  readonly jobs?: readonly object[]
  readonly groups?: readonly object[]
  readonly owners?: readonly (readonly string[])[]
  readonly moves?: readonly object[]
}

function factsOf(trouble: Trouble): ClusterFacts {
  const { reasons = [], hosts = [], machines = [], checkups = [], pairs = [], jobs = [], groups = [] } = trouble
  // The address of this machine keeps the doctor from checking it.
  const host = {
    state: 'up',
    dc: 'dc1',
    zone: 'zone1',
    weight: 1,
    http: 'http://localhost',
    nats: '',
    partitions: 3,
    version: '1.0.0',
    wire: wireRange
  }
  const checked = { reached: true, unreachable: [], restarted: [], hints: [], limited: 0 }
  return {
    about: {
      cluster: 'carillon',
      datacenters: ['dc1'],
      wire: 19,
      plan: null,
      hosts: names.map((name, at) => ({ name, ...host, ...hosts[at] })),
      health: { healthy: reasons.length === 0, reasons },
      ...trouble.about
    },
    ring: { partitions: 4, replicas: 3, owners: trouble.owners ?? names.map(name => names.filter(each => each !== name)) },
    checkup: {
      hosts: names.map((name, at) => ({ host: name, ...checked, machine: { ...machine, ...machines[at] }, ...checkups[at] })),
      defaults: { n: 3, r: 0, w: 0 },
      buckets: [],
      ...trouble.checkup
    },
    reach: { hosts: names, silent: [], unreached: [], pairs },
    jobs: { buckets: jobs, jobs: [] },
    groups: { groups }
  } as unknown as ClusterFacts
}

async function printed(trouble: Trouble, ...words: string[]): Promise<string> {
  const { about, ...others } = factsOf(trouble)
  const replies = { cluster: about, work: { hosts: [] }, moves: { moves: trouble.moves ?? [] }, ...others }
  const terminal = new TestTerminal(
    new TestCluster(Object.fromEntries(Object.entries(replies).map(([name, reply]) => [name, () => reply])))
  )
  await run(terminal, ...words)
  return terminal.out
}

async function jsonOf(trouble: Trouble, command: string) {
  return JSON.parse(await printed(trouble, command, '--json')) as ClusterShown['health'] & { findings: Finding[] }
}

/** The console's verdict from all that it polls. */
function consoleOf(trouble: Trouble) {
  const facts = factsOf(trouble)
  const histories = facts.checkup!.hosts.map(({ host, machine }) => {
    const { bytes, used_bytes: used, full_in_seconds: seconds, refuses_writes: refuses } = machine!.disk
    const figures = { disk_bytes: [bytes], disk_used_bytes: [used] }
    return { host, disk_full_seconds: seconds, disk_refuses_writes: refuses, figures } as unknown as HostHistoryShown
  })
  const live = [...diskConcerns(histories, absentNames(facts.about.hosts)), ...reachConcerns(facts.reach)]
  const { sentence, concerns } = healthOf(facts.about, [], live, clusterFindings(facts, [], Date.now()))
  return { sentence, concerns: concerns.flatMap((concern): Concern[] => [concern, ...(concern.effects ?? [])]) }
}

const reasons: Readonly<Record<HealthCode, HealthReason>> = {
  no_quorum: reasonOf('no_quorum', null, { partitions: 1, of: 4 }),
  groups_paused: reasonOf('groups_paused', null, { owners: ['a', 'b'], unreachable: ['a'], needed: 2, seen_from: 'b' }),
  no_room: reasonOf('no_room', null, { full: ['a'], partitions: 0, of: 4 }),
  founding: reasonOf('founding', null, { joined: 4, of: 5 }),
  datacenter_leaving: reasonOf('datacenter_leaving', null, { dc: 'dc2', phase: 'closed' }),
  host_away: reasonOf('host_away', 'a', { state: 'suspect' }),
  healed_to_two: reasonOf('healed_to_two', null, { without: ['e'] }),
  host_degraded: reasonOf('host_degraded', 'a', { cause: 'disk_slow', piled_up: false }),
  network_slow: reasonOf('network_slow', 'a', {}),
  host_unready: reasonOf('host_unready', 'a', { missing: ['gets fail'] }),
  actor_crashing: reasonOf('actor_crashing', 'a', { actor: 'eraser', error: 'no' }),
  move_lacks_room: reasonOf('move_lacks_room', 'a', { change: 'ring' }),
  join_lacks_room: reasonOf('join_lacks_room', 'a', { disk_of: 'a' }),
  host_misplaced: reasonOf('host_misplaced', 'x', {
    kind: 'dc_unknown',
    stage: 'outside',
    setting: 'dc',
    value: 'dc9',
    expected: ['dc1']
  }),
  datacenter_behind: reasonOf('datacenter_behind', null, { dc: 'dc2', from: 'dc1', seconds: 60, keys: 2 }),
  clock_apart: reasonOf('clock_apart', 'a', { offset_ms: 900 }),
  host_moving: reasonOf('host_moving', 'a', { phase: 'leaving' }),
  host_replacing: reasonOf('host_replacing', 'a', { replaces: 'e', progress: 'is replacing e' }),
  successor_refused: reasonOf('successor_refused', 'a', { replaces: 'e', progress: 'will not replace e: it is running' }),
  join_blocked: reasonOf('join_blocked', 'a', {})
}

const assurance = /every key can (?:still )?be read and written/
const manual = readFileSync(new URL('../../../docs/findings.md', import.meta.url), 'utf8')

t.test('docs/findings.md → is current, and has every code; if not, run node build/ops/findings-document.js', async t => {
  t.equal(manual, findingsDocument())
  t.same(manual.match(/(?<=^\| `)\w+/gm)?.sort(), Object.keys(healthTable).sort())
})

for (const reason of Object.values(reasons)) {
  const { code, detail } = reason
  const { severity, mayRefuse, holdsStop } = rowOf(reason)
  t.test(`${code} → a ${severity} for status, the doctor, the console and the manual, also from a host of 0.6.0`, async t => {
    for (const sent of [reason, { code, host: reason.host, detail } as HealthReason]) {
      if (sent !== reason && code === 'host_misplaced') continue
      const trouble = { reasons: [sent] }
      const [text, shown] = [await printed(trouble, 'status'), consoleOf(trouble)]
      t.match(text, new RegExp(`^${severity} +${detail.slice(0, 20)}`, 'm'))
      fits(t, await jsonOf(trouble, 'status'), { healthy: false, reasons: [{ code, severity }] })
      fits(t, (await jsonOf(trouble, 'doctor')).findings, severity === 'note' ? [] : [{ code, severity }])
      fits(t, shown.concerns, [{ code, level: levels[severity], cause: /\w\.$/, next: /\w\.$/ }])
      t.equal(assurance.test(text), !mayRefuse)
      if (mayRefuse) t.notMatch(shown.sentence, assurance)
    }
    t.match(manual, new RegExp(`^\\| \`${code}\` \\| ${severity} \\|.* ${holdsStop ? 'yes' : 'no'} \\|$`, 'm'))
  })
}

const disk = (changes: object) => ({ disk: { ...machine.disk, ...changes } })
const since = '2020-01-01T00:00:00Z'
const group = { group: 'g', bucket: 'b', prefix: '', behind_ms: 0 }
const hints = [{ target: 'b', pending: 1, oldest_ms: 900_000 }]

/** Between them, these have each finding at each of its severities. */
const troubles: Readonly<Record<string, Trouble>> = {
  'an overloaded host': { checkups: [{ overloaded: 500 }] },
  'a host without clients': { checkups: [900, 900, 900, 0].map(rate => ({ entered: { per_second: rate, threads: 1 } })) },
  'a flood over HTTP': { checkups: [{ http_utilization: 0.97 }] },
  mild: {
    hosts: [{ zones_expected: ['east'] }, { zone: 'east' }, { version: '1.1.0' }, { state: 'joining', waiting: true }],
    machines: [
      {
        ...disk({ used_bytes: 90 * gb, full_in_seconds: 3 * day }),
        log_damage: { files: 0, repairs: 1 },
        settings: { weight: 2 }
      },
      { ...disk({ data_bytes: 5 * gb, data_free_bytes: 4 * gb }), certificate_expires_ms: Date.now() + 20_000 * day },
      {
        ...disk({ table_parts: 256 }),
        memory: { bytes: 2 * gb, available_bytes: gb / 8, swapped_bytes: gb },
        open_files: { limit: 1_024, used: 9 }
      },
      { kernel: { waiting_connections_max: 9, commit_left_bytes: null }, nats_server_version: '2.10.4', node_version: '20.15.0' }
    ],
    checkups: [
      { limited: 3, autoscaler_stuck: 'no host starts', uncompared: [{ peer: 'b', partition: 1, ms: 9e6 }] },
      { restarted: [{ name: 'eraser', restarts: 4, last_crash: { at: new Date().toISOString(), error: 'no' } }] }
    ],
    checkup: {
      expiring_users: [{ user: 'shop', expires: since }],
      holds: [{ work: 'purge', cause: 'restore', partitions: 1, seconds: 9 }],
      buckets: [{ bucket: 'wide', n: 5, r: 0, w: 0, resizing: { from: [3], filled: 1, hosts: 4, waits_for: ['b'] } }]
    },
    pairs: [{ from: 'a', to: 'b', probes: { state: 'directly', since }, links: { state: 'failing', since } }],
    jobs: [{ bucket: 'b', failing: 1, late: 1, failure: 'no' }],
    groups: [
      { ...group, failing_count: 1 },
      { ...group, starts_over: true },
      { ...group, behind_ms: 9e6 }
    ]
  },
  grave: {
    about: { wire: null },
    machines: [
      {
        ...disk({ used_bytes: 97 * gb, full_in_seconds: 0.7 * day }),
        log_damage: { files: 1, repairs: 0 },
        has_lost_records: true,
        damaged_parts: 1,
        undivided: {}
      },
      { table_stall: { cause: 'disk', detail: 'no' }, certificate_expires_ms: 0, address_space_left_bytes: 1 },
      { table_stall: { cause: 'files', detail: 'no' }, memory: { bytes: gb, available_bytes: 1, swapped_bytes: 0 } },
      { open_files: { limit: 100, used: 99 }, kernel: { waiting_connections_max: null, commit_left_bytes: 1 } }
    ],
    checkups: [{ hints }],
    pairs: [{ from: 'a', to: 'b', probes: { state: 'through_others', since }, links: null }],
    jobs: [{ bucket: 'b', parked: 1, failing: 1, late: 1, oldest_due_ms: 9e6, oldest_failing_ms: 9e6 }],
    groups: [{ ...group, failing_count: 1, behind_ms: 9e6 }]
  },
  'uneven zones': { hosts: [{ zone: 'a' }, { zone: 'b' }, { zone: 'c' }, { zone: 'a' }], owners: [['a', 'b', 'c']] },
  division: { hosts: [{}, {}, {}, { state: 'joining', dividing_share: 0.5 }] },
  outage: {
    reasons: [reasonOf('host_away', 'b', { state: 'down' }), reasons.no_room],
    about: { healing: { state: 'blocked', host: 'b', seconds_left: null, detail: 'no host is left' } },
    hosts: [{}, { state: 'down' }],
    machines: [disk({ used_bytes: 96 * gb, refuses_writes: true })],
    checkups: [{ hints }],
    checkup: { buckets: [{ bucket: 'all', n: 4, r: 0, w: 4 }] }
  },
  'an outage of an only replica': {
    reasons: [reasonOf('host_away', 'b', { state: 'down' })],
    hosts: [{}, { state: 'down' }],
    owners: [['b', 'c', 'd']],
    checkup: { buckets: [{ bucket: 'single', n: 1, r: 0, w: 0 }] }
  }
}

/** These are about the caller: its machine, and what answers it. */
const ofCaller = [
  'no_cluster',
  'not_checked',
  'host_slow',
  'address_unknown',
  'configuration',
  'data_refused',
  'own_cluster',
  'nats_server',
  'port_taken'
]

t.test('each finding of the table → status, the doctor and the console give it the same severity', async t => {
  const covered = new Set([...ofCaller, ...Object.keys(reasons)])
  const ofFindings = ({ findings }: { findings: Finding[] }) =>
    findings.map(each => `${each.code} ${levels[each.severity]}`).sort()
  for (const [name, trouble] of Object.entries(troubles)) {
    const doctor = await jsonOf(trouble, 'doctor')
    const shown = consoleOf(trouble).concerns.map(({ code, level }) => `${code} ${level}`)
    t.same(ofFindings(await jsonOf(trouble, 'status')), ofFindings(doctor), name)
    t.same(shown.sort(), ofFindings(doctor), name)
    for (const { code, severity } of doctor.findings) {
      covered.add(code)
      t.ok(new RegExp(`^\\| \`${code}\` \\|[^|]* ${severity} `, 'm').test(manual), `the manual has ${code} as a ${severity}`)
    }
  }
  t.same([...covered].sort(), Object.keys(healthTable).sort())
})

t.test('a host of 0.6.0 calls the cluster healthy while disks refuse writes → neither status nor the console does', async t => {
  const full = disk({ used_bytes: 96 * gb, refuses_writes: true })
  const trouble = { machines: [full, full] }
  t.match(await printed(trouble, 'status'), /^carillon: needs attention\n[^]*\nproblem +a and b have no disk space.*2 of 4/)
  t.notMatch(consoleOf(trouble).sentence, assurance)
})

t.test('a host of 0.6.0 reports a newcomer → a spare if nothing moves, whatever its words', async t => {
  const newcomer: Trouble = {
    hosts: [{}, {}, {}, { state: 'joining' }],
    reasons: [{ code: 'host_moving', host: 'd', detail: 'any words' }]
  }
  fits(t, await jsonOf(newcomer, 'status'), { healthy: true, reasons: [], findings: [{ code: 'host_waiting', hosts: ['d'] }] })
  t.match(await printed(newcomer, 'wait'), /it is safe/)
  const moving = { ...newcomer, moves: [{ partition: 0, host: 'd', copied: false }] }
  fits(t, await jsonOf(moving, 'status'), { healthy: false, reasons: [{ code: 'host_moving' }], findings: [] })
})

t.test('a newcomer is held back → a problem in place of the warning for a spare, and a host may stop', async t => {
  const held = { hosts: [{ state: 'joining', waiting: true }], reasons: [reasons.join_lacks_room] }
  fits(t, (await jsonOf(held, 'doctor')).findings, [{ code: 'join_lacks_room' }])
  t.match(await printed(held, 'wait'), /it is safe/)
})

t.test('a clean stop and an overload → status and the doctor name them, and advise no restart', async t => {
  const trouble = {
    hosts: [{}, { state: 'down' }],
    reasons: [
      reasonOf('host_away', 'b', { state: 'down', stopped: true }),
      reasonOf('host_unready', 'a', { missing: ['gets fail', 'puts fail'], strain: 'overloaded' })
    ]
  }
  for (const text of [await printed(trouble, 'status'), await printed(trouble, 'doctor')]) {
    t.match(text, /b is down after a planned stop$/m)
    t.match(text, /a is overloaded$/m)
    t.notMatch(text, /restart/)
  }
})

const outage = {
  about: { hosts_needed: 3 },
  hosts: [{ route: 'a:7620' }, { state: 'down' }],
  reasons: [reasonOf('host_away', 'b', { state: 'down' })]
}

/** What status, the doctor and the console say, each as one line. */
async function viewsOf(trouble: Trouble): Promise<string[]> {
  const cards = consoleOf(trouble).concerns.map(({ title, cause, next }) => `${title}: ${cause} ${next}`)
  const views = [await printed(trouble, 'status'), await printed(trouble, 'doctor'), cards.join(' ')]
  return views.map(text => text.replaceAll(/\s+/g, ' ').toLowerCase())
}

t.test('a host is down, and a disk fills → each view names the host, the time and the same commands', async t => {
  const trouble = { ...outage, machines: [disk({ full_in_seconds: 3 * 3_600 })] }
  for (const text of await viewsOf(trouble)) {
    t.match(text, 'will be full in 3 hours: expired and deleted values are not erased while b is down')
    t.match(text, 'carillon host --name b-2 --zone zone1 --join a:7620 --replaces b')
    t.match(text, 'carillon remove b --wait')
    t.notMatch(text, /add hosts|delete keys/)
  }
  t.match(consoleOf(trouble).sentence, /^b is down, .* A disk will be full in 3 hours\.$/)
})

t.test('a host is down, and disks are full → no view advises a join, deletes, or a removal that needs room', async t => {
  const full = disk({ used_bytes: 96 * gb, refuses_writes: true, full_in_seconds: 0 })
  for (const text of await viewsOf({ ...outage, reasons: [...outage.reasons, reasons.no_room], machines: [full] })) {
    t.match(text, '--replaces b')
    t.notMatch(text, /add hosts|delete keys|carillon remove|will be full/)
  }
})

t.test('all hosts are up, and a disk will soon be full → the headline of status says so, as the console does', async t => {
  t.match(
    await printed({ machines: [disk({ full_in_seconds: 600 })] }, 'status'),
    /^carillon: healthy for now, but needs attention\n/
  )
  t.match(await printed({}, 'status'), /^carillon: healthy\n/)
})

t.test('a spare is down, and a disk fills → the spare is not blamed', async t => {
  const hosts = [{}, { state: 'down', waiting: true, partitions: 0 }]
  for (const text of await viewsOf({ ...outage, hosts, machines: [disk({ full_in_seconds: 3_600 })] })) t.notMatch(text, /erase/)
})

t.test('the files fill a disk, but are half empty → a warning that says so', async t => {
  const machines = [disk({ used_bytes: 96 * gb, data_bytes: 96 * gb, data_free_bytes: 40 * gb })]
  fits(t, (await jsonOf({ machines }, 'doctor')).findings, [{ severity: 'warning', code: 'disk_full', detail: /reuse 40/ }])
})

t.test('all disks are full, but their tables have room → no view says that partitions refuse writes', async t => {
  const trouble = { reasons: roomReasons(names, [names], [], [], names) }
  for (const text of await viewsOf(trouble)) t.match(text, 'have free space only inside the table, so some writes may be refused')
  t.match(await printed(trouble, 'doctor'), /→ make space for the commit log/)
})

t.test('a newcomer waits → status and the console count the hosts alike', async t => {
  const trouble = { hosts: [{}, {}, {}, { state: 'joining', waiting: true }] }
  t.match(await printed(trouble, 'status'), /^hosts +3 of 4 up, 1 waiting to join$/m)
  t.match(consoleOf(trouble).sentence, /^3 of 4 hosts are up, 1 is waiting to join, and every key/)
})

t.test('each remedy → no command inside a sentence; the doctor and the console set each apart', async t => {
  const others = Object.values(reasons).filter(({ code }) => code !== 'host_away')
  for (const trouble of [outage, ...Object.values(troubles), ...others.map(reason => ({ reasons: [reason] }))]) {
    const text = await printed(trouble, 'doctor')
    const lines = text.split('\n').map(line => line.trim())
    const inConsole = consoleOf(trouble).concerns.flatMap(({ ways = [] }) => ways.flatMap(({ commands }) => commands))
    for (const finding of (await jsonOf(trouble, 'doctor')).findings)
      for (const way of waysIn(remedyIn(finding))) {
        t.notMatch(way.text, /carillon |sysctl /, finding.code)
        for (const command of way.commands) {
          t.ok(finding.caused_by === undefined ? lines.includes(command) : text.includes(`${command}\n`), `doctor: ${command}`)
          t.ok(inConsole.includes(command), `console: ${command}`)
        }
      }
  }
})

t.test('one host joins, and one leaves → neither status nor the console counts them as up', async t => {
  const trouble = { hosts: [{}, {}, { state: 'leaving' }, { state: 'joining' }], reasons: [reasons.host_moving] }
  t.match(await printed(trouble, 'status'), /^hosts +2 of 4 up, 1 joining, 1 leaving$/m)
  t.match(consoleOf(trouble).sentence, /^2 of 4 hosts are up, 1 is joining, 1 is leaving, and/)
})

t.test('a host is down, and nothing else is wrong → status points to the remedy', async t => {
  t.match(await printed(outage, 'status'), /b is down\n +run carillon doctor to see the suggested fixes/)
})

t.test('two hosts are down → the console has the commands of the doctor', async t => {
  const hosts = [...outage.hosts, { state: 'down' }]
  const trouble = { ...outage, hosts, reasons: [...outage.reasons, reasonOf('host_away', 'c', { state: 'down' })] }
  const commands = consoleOf(trouble).concerns[0]!.ways!.flatMap(way => way.commands)
  t.same(commands, (await printed(trouble, 'doctor')).match(/(?<=^ +)carillon .*/gm))
})

t.test('a dead host blocks a join → status prints the commands on one line', async t => {
  const command = 'carillon abort && carillon replace b d --commit'
  const sentence = `d cannot join while b is down. If b is gone for good, let d take its place: ${command}`
  const text = await printed({ reasons: [reasonOf('join_blocked', 'd', {}, sentence)] }, 'status')
  t.match(text, new RegExp(`place:\\n +${command}\\n`))
})
