import { readdirSync, readFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { BackupDirectory, cutIdOf } from '../../ops/backup/backup-directory.ts'
import type { Explanation } from '../../ops/keys/explain.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import type { ProfileShown } from '../../ops/profile/profile.ts'
import type { ReplicationShown } from '../../ops/cluster/replication.ts'
import { tableOf } from '../../cli/text/table.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { busyRepair, oneHostDown, type Replies, stopHosts, TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const width = 80
const names = ['kv-eu-central-1a-prod-01', 'kv-eu-central-1b-prod-02', 'kv-eu-central-1c-prod-03'] as const
const urlOf = (name: string, port: number) => `https://${name}.example.org:${port}`

const hosts = names.map((name, at) => ({
  name,
  uid: at + 1,
  incarnation: 1,
  state: at === 2 ? 'down' : 'up',
  dc: 'eu-central-1',
  zone: `eu-central-1${'abc'[at]}`,
  weight: 1.25,
  pid: 1_234_567 + at,
  http: urlOf(name, 7070),
  nats: urlOf(name, 7420),
  partitions: 16_384,
  version: '0.12.3',
  wire: { least: 1, most: 14 },
  ready: true,
  clock_offset_ms: at * 900_000,
  clock_error_ms: 1
}))

const idle = { state: 'running', incarnation: 1, restarts: 0, last_crash: null, children: [] } as const
const mailbox = { length: 4_096, limit: 65_536, handled: 1_234_567_890, refused: 1_234_567 }
const actors: ActorDescription = {
  ...idle,
  name: names[0],
  kind: 'host',
  thread: `${names[0]}.main`,
  mailbox,
  children: [
    {
      ...idle,
      name: 'exchange-responder',
      kind: 'exchange-responder-of-host',
      thread: `${names[0]}.system`,
      mailbox,
      restarts: 12,
      last_crash: { at: '2026-01-01T00:00:00.000Z', error: 'the record store does not answer '.repeat(8), message_kind: null }
    }
  ]
}

const plan: PlanShown = {
  id: 1,
  keeper: names[0],
  by: 'autoscaler',
  state: 'staged',
  throttle: 2 ** 30,
  changes: names.map(host => ({ change: 'replace', host, replaces: names[2], is_dead: true, stands: 'waiting' })),
  waits_for: [`${names[0]} is fetching partitions from ${names[1]}, and has 1234 of 16384 left`],
  loads: names.map(host => ({
    host,
    replicas_before: 16_384,
    replicas_after: 16_384,
    share_before: 0.33,
    share_after: 0.33,
    mates_before: { count: 40, names },
    mates_after: { count: 3, names }
  })),
  steps: names.map(host => ({ change: 'replace', host, replicas: 16_384, bytes: 2 ** 40, seconds: 86_400, quorum_margin: 1 })),
  replicas_to_move: 49_152,
  bytes_to_move: 3 * 2 ** 40,
  bytes_are_exact: false,
  seconds_expected: 259_200,
  bytes_per_second: 2 ** 24,
  rate: 'measured',
  quorum_margin: -1,
  fetching: []
}

const explanation: Explanation = {
  partition: 16_383,
  preference: names.map((host, at) => ({
    host,
    role: 'primary',
    state: 'up',
    reached: true,
    found: true,
    dots: Array.from({ length: 4 - at }, (_, dot) => [`3725585751.${dot}.0`, 123_456] as const),
    siblings: 4 - at,
    tombstone: at === 0,
    digest: `1d4b4acf9bf1${at}`,
    bytes: 12_345
  })),
  hints: [{ target: names[2], keeper: names[0], age_ms: 123_456_789 }],
  agree: false,
  tombstone_waits: null
}

const replication: ReplicationShown = {
  pairs: [{ from: 'eu-central-1-production', to: 'ap-southeast-2-production', keys: 123_456_789, oldest_seconds: 86_400 }],
  hosts: []
}

const share = { idle_share: 0.5, garbage_share: 0.1, native_share: 0.1 }
const row = { self_ms: 1234.5, self_share: 0.5, total_ms: 2345.6, total_share: 0.9 }
const profile: ProfileShown = {
  host: names[0],
  id: '1',
  thread: 'data-0',
  seconds: 1,
  state: 'done',
  left_ms: 0,
  error: '',
  file_bytes: 1,
  table: {
    duration_ms: 1_000,
    samples: 1_000,
    ...share,
    busy_ms: 500,
    functions_seen: 1,
    functions: [{ ...row, function: 'repliesOfOtherDatacenters', place: 'actors/coordinator/coordinator-protocol.js:1234' }]
  }
}

const longBucket = 'sessions-of-the-shop-in-eu-central-1-with-all-their-details-0001'
const replies: Readonly<Record<string, unknown>> = {
  buckets: { buckets: [longBucket], sizes: [{ bucket: longBucket, keys: 1_234_567_890, bytes: 2 ** 45 }], coverage: 1 },
  ring: { epoch: '0000000a', partitions: 4, replicas: 3, owners: Array.from({ length: 4 }, () => names) },
  actors: { host: names[0], tree: actors },
  plan: { plan },
  jobs: {
    buckets: [
      { bucket: 'orders', other_datacenter: null, running: 16, due: 984, late: 984, parked: 1, oldest_due_ms: 9e6, more: true }
    ],
    jobs: [
      {
        bucket: 'orders',
        key: 'eu-central-1/invoice-4711',
        name: 'send-confirmation',
        state: 'parked',
        age_ms: 9e6,
        attempts: 10,
        error: 'the mail server has rejected the address of the recipient, since there is no such mailbox'
      }
    ]
  },
  groups: {
    groups: [
      {
        group: 'billing-eu',
        bucket: longBucket,
        prefix: 'eu-central-1',
        consumers: 12,
        behind: 1_234_567,
        behind_ms: 1e8,
        failing_count: 12,
        failing: [{ key: 'eu-central-1/invoice-4711', attempts: 1_234, age_ms: 1e8 }],
        host: names[0]
      }
    ]
  },
  locks: { locks: [{ name: 'nightly-report-of-the-shop', holder: `${names[0]}:1234567:1d4b4acf9bf1`, expires_in_ms: 1e5 }] },
  users: {
    users: ['billing-service-in-production-01', 'shop'].map(user => ({
      user,
      role: 'operator',
      grants: [longBucket, 'carts', 'orders'].map(bucket => ({ bucket, prefix: 'eu-central-1', read_only: true })),
      expires: '2026-01-01T00:00:00.000Z'
    }))
  },
  explain: explanation,
  replication,
  'log-levels-get': {
    hosts: names.map((host, at) => ({
      host,
      reached: true,
      levels: [
        {
          part: 'membership',
          level: at === 0 ? 'info' : 'debug',
          changed: at > 0,
          until: at > 0 ? '2026-01-01T00:00:00.000Z' : null
        }
      ]
    }))
  },
  profile,
  'profile-begin': profile
}

const longNames: Replies = {
  ...oneHostDown({ hosts, datacenters: ['eu-central-1'] }),
  ...busyRepair,
  ...Object.fromEntries(Object.entries(replies).map(([name, reply]) => [name, () => reply]))
}

const load = [
  '--keys',
  '10G',
  '--key-bytes',
  '24',
  '--value-bytes',
  '400',
  '--reads-per-second',
  '20k',
  '--writes-per-second',
  '5k'
]
const allHosts = names.toString().split(',')
/** Each command that prints a table, with words that its output must still contain. */
const cases: readonly (readonly [words: readonly string[], kept: readonly string[]])[] = [
  [['status'], [...allHosts, 'eu-central-1c']],
  [['hosts'], [...hosts.flatMap(({ http, nats, pid }) => [http, nats, `${pid}`]), 'VERSION 0.12.3']],
  [['ring'], allHosts],
  [['log', 'level'], allHosts],
  [['actors'], ['1234567890', 'exchange-responder-of-host']],
  [['bucket', 'get', 'users'], ['resolver']],
  [['buckets'], ['1234567890', '35184372088832']],
  [
    ['user', 'list'],
    ['billing-service-in-production-01', 'shop', 'carts:eu-central-1']
  ],
  [['plan'], allHosts],
  [['jobs'], ['984', 'eu-central-1/invoice-4711', 'send-confirmation', 'mailbox']],
  [['groups'], ['billing-eu', '1234567', names[0], 'eu-central-1/invoice-4711']],
  [['locks'], ['nightly-report-of-the-shop', '1d4b4acf9bf1']],
  [
    ['explain', 'user:1'],
    [...allHosts, '3725585751.3.0:123456', '1d4b4acf9bf12']
  ],
  [['replication'], ['ap-southeast-2-production']],
  [['capacity', ...load, '--formulae'], ['memory table']],
  [
    ['config', 'print', '--data', '/var/lib/carillon'],
    ['/var/lib/carillon', '--data']
  ],
  [['profile', '--seconds', '1'], ['actors/coordinator/coordinator-protocol.js:1234']],
  [['doctor'], [names[2]]]
]

function checkWidth(t: Test, out: string): void {
  // A command stays on one line, so that it can be copied.
  for (const line of out.split('\n').filter(each => !/^ {13,}carillon /.test(each)))
    t.ok(line.length <= width, `${line.length}: ${line}`)
}

for (const [words, kept] of cases) {
  t.test(`carillon ${words.slice(0, 2).join(' ')}: long names → at most ${width} columns, and nothing is missing`, async t => {
    const terminal = new TestTerminal(new TestCluster(longNames))
    await run(terminal, ...words)
    t.not(terminal.out, '', terminal.err)
    checkWidth(t, terminal.out)
    for (const word of kept) t.ok(terminal.out.includes(word), word)
  })
}

t.test('carillon plan: each kind of quorum margin → its meaning is complete after wrapping', async t => {
  for (const [margin, meaning] of [
    [-1, 'some keys cannot be read or written during the plan'],
    [0, 'one more host failure during the plan could leave a partition without its quorum'],
    [1, '1 more host can fail during the plan, and every partition still has its quorum']
  ] as const) {
    const terminal = new TestTerminal(
      new TestCluster({ ...longNames, plan: () => ({ plan: { ...plan, quorum_margin: margin } }) })
    )
    await run(terminal, 'plan')
    checkWidth(t, terminal.out)
    t.ok(terminal.out.replace(/\s+/g, ' ').includes(`margin ${margin}, so ${meaning}`), meaning)
  }
})

t.test('carillon backup list: a partial cut → at most 80 columns', async t => {
  const folder = t.testdir()
  const directory = new BackupDirectory(folder)
  await directory.prepare()
  const part = {
    partition: 0,
    records: 1_234_567,
    tombstones: 0,
    bytes: 2 ** 40,
    trees: [],
    segments: [],
    isProven: true,
    isUnchanged: false,
    unread: names,
    isPartial: true
  }
  const ids = [1, 2].map(day => cutIdOf(Date.parse(`2026-01-0${day}`)))
  for (const id of ids)
    await directory.writeManifest({
      version: 1,
      id,
      parent: null,
      cluster: 'production-of-the-shop',
      cluster_id: '1',
      partitions: 1,
      replicas: 3,
      hosts: [],
      buckets: {},
      bucket: null,
      began: '2026-01-01T00:00:00.000Z',
      ended: '2026-01-01T00:00:01.000Z',
      isPartial: true,
      parts: [part]
    })
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'backup', 'list', folder), 0, terminal.err)
  checkWidth(t, terminal.out)
  for (const id of ids) t.ok(terminal.out.includes(id), id)
})

t.test('tables: every command that prints one is checked here', async t => {
  const checked = new Set([...cases.map(([words]) => words[0]), 'backup'])
  const printing = readdirSync('cli/commands').filter(file => readFileSync(`cli/commands/${file}`, 'utf8').includes('tableOf('))
  t.same(
    printing.map(file => file.replace('.ts', '')).filter(name => !checked.has(name)),
    []
  )
})

t.test('tables: a screen of 200 columns → one table, a line for each row', async t => {
  const rows = hosts.map(({ name, http, nats }) => [name, 'up', http, nats])
  const headings = ['HOST', 'STATE', 'HTTP', 'NATS']
  const sink = { columns: 200, isColoured: false, write: async () => {} }
  t.equal((await tableOf(sink, headings, rows)).split('\n').length, 5)
  t.match(await tableOf({ ...sink, columns: 80 }, headings, rows), /HOST +STATE\n[^]*HOST +HTTP\n[^]*HOST +NATS\n/)
})
