// test: seconds 300, own process
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { wholeProgram } from '../../../cli/command-line.ts'
import type { Cluster } from '../../../cli/connection/cluster.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import { codeParts } from '../../../console/model/code-parts.ts'
import { PermanentFailure } from '../../../index.ts'
import { type Access, fullAccess } from '../../../model/access/access.ts'
import { overruledSettings } from '../../../model/kept-settings.ts'
import { wireOfSuccessors } from '../../../model/wire-version.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import type { HostShown } from '../../../ops/cluster/cluster.ts'
import { clusterFindings } from '../../../ops/findings/cluster-findings.ts'
import type { Finding } from '../../../ops/findings/finding.ts'
import { reasonFindings, reasonOf } from '../../../ops/findings/health-table.ts'
import { programFindings } from '../../../ops/findings/program-findings.ts'
import { MemoryHosts } from '../../api/memory-hosts.ts'
import { stopHosts, TestCluster } from '../../cli/test-cluster.ts'
import { chunksOf, entries, run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits } from '../../patterns.ts'
import { JobRig } from '../../simulation/jobs/operated-jobs-rig.ts'
import { startCluster, temporaryDirectory } from '../cluster-rig.ts'

t.afterEach(stopHosts)

/** The last test requires one of these for each command in the source of a finding, an alert or a card. */
const accepted = [
  // long-outage.test.ts starts this host.
  'carillon host --name host-4 --zone zone1 --join 127.0.0.1:7621'
]

const isCommand = (part: string): boolean => part.startsWith('carillon ')

/** The commands that the findings of one kind advise, without the word `carillon`. */
function advised(findings: readonly Pick<Finding, 'code' | 'ways'>[], code: string): string[] {
  const parts = findings.filter(each => each.code === code).flatMap(({ ways = [] }) => ways.flatMap(({ commands }) => commands))
  return parts.filter(isCommand).map(command => command.replace('carillon ', ''))
}

async function advisedAt(rig: JobRig, code: string, changes: Partial<HostShown> = {}): Promise<string[]> {
  return advised(await findingsAt(rig, changes), code)
}

async function findingsAt(rig: JobRig, changes: Partial<HostShown> = {}): Promise<readonly Finding[]> {
  const about = await rig.admin('h1', 'cluster', {})
  const [ring, checkup] = [await rig.admin('h1', 'ring', {}), await rig.admin('h1', 'checkup', {})]
  // Without addresses, simulated hosts would pass for an embedded store.
  const hosts = about.hosts.map(host => ({ ...host, nats: host.name, ...changes }))
  return clusterFindings({ about: { ...about, hosts }, ring, checkup, reach: undefined }, [], rig.clock.wallMs())
}

/** Runs each command, and expects it to succeed. */
async function follow(t: Test, cluster: JobRig | Cluster | undefined, ...lines: string[]): Promise<void> {
  t.not(lines.length, 0)
  for (const line of lines) {
    const terminal = new TestTerminal(cluster instanceof JobRig ? undefined : cluster, chunksOf('y'))
    if (line.split(' ')[0] === 'top')
      terminal.output.write = async () => {
        terminal.interrupt()
      }
    const { status, err } =
      cluster instanceof JobRig
        ? await cluster.carillon(line)
        : { status: await run(terminal, ...line.replaceAll("'", '').split(' ')), err: terminal.err }
    if (t.equal(status, 0, `${line}: ${err}`)) accepted.push(`carillon ${line}`)
  }
}

t.test('jobs of two names are parked and failing → each remedy retries one name in one state', async t => {
  const cluster = new TestCluster()
  const store = await cluster.store()
  const [orders, stop] = [store.withJobs('orders'), new AbortController()]
  const keys = ['mail-parked-1', 'mail-parked-2', 'mail-failing-1', 'mail-failing-2', 'pay-parked', 'pay-failing']
  for (const key of keys) await orders.update(key, (_, jobs) => (jobs.set(key.split('-')[0]!, null), 1))
  const fail = ({ key }: { key: string }) =>
    Promise.reject(key.includes('parked') ? new PermanentFailure('no') : new Error('busy'))
  const working = orders.work({ mail: fail, pay: fail }, { attempts: 99, signal: stop.signal, onError() {} })
  await store.advance(30_000)
  stop.abort()
  await working
  const [{ findings }, jobs] = [await store.admin('findings'), await store.admin('jobs')]
  const untouched = async () => (await store.admin('jobs')).jobs.flatMap(job => (job.attempts > 0 ? job.key : [])).sort()
  await follow(t, cluster, ...advised(findings, 'jobs_failing'))
  t.same(await untouched(), ['mail-parked-1', 'mail-parked-2', 'pay-failing', 'pay-parked'])
  await follow(t, cluster, ...advised(findings, 'jobs_parked'))
  t.same(await untouched(), ['pay-failing', 'pay-parked'])
  const [amongEarlierHosts] = advised(programFindings({ jobs }, 18), 'jobs_parked')
  await follow(t, cluster, amongEarlierHosts!.replace('KEY JOB', 'pay-parked pay'))
  t.same(await untouched(), ['pay-failing'])
  await follow(t, cluster, 'jobs cancel pay-failing pay --bucket orders', 'jobs --bucket orders', 'jobs')
})

t.test('a group fails and falls behind → the remedies spare its namesakes of other buckets and prefixes', async t => {
  const cluster = new TestCluster()
  const store = await cluster.store()
  const feedOf = (bucket: string, prefix: string) => store.bucket(bucket).changes({ group: 'mail', prefix })
  const [feed, ...others] = [feedOf('b', 'eu/'), feedOf('b', 'us/'), feedOf('default', '')] as const
  for (const each of [feed, ...others]) await each.ready()
  await store.bucket('b').set('eu/1', 1)
  await feed.next()
  for (const each of [feed, ...others]) await each.return()
  const advice = async (code: string) => advised(programFindings({ groups: await store.admin('groups') }), code)
  await follow(t, cluster, ...(await advice('group_failing')).map(line => line.replace('KEY', 'eu/1')))
  await store.bucket('b').set('eu/2', 1)
  await store.advance(600_000)
  await follow(t, cluster, ...(await advice('group_behind')))
  t.same((await store.admin('groups')).groups.map(({ prefix }) => prefix).sort(), ['', 'us/'])
})

t.test('the access of a user is about to expire → the remedy extends it', async t => {
  const hosts = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => hosts.close())
  const cluster = new TestCluster()
  cluster.admin = async (name, request) => JSON.parse(await adminAnswer(hosts.admin, name, Buffer.from(JSON.stringify(request))))
  await hosts.admin.users.add({ user: 'till', role: 'reader', expires: '1h' })
  const advice = async (access: Access) => advised(await hosts.admin.findings(access), 'user_expires')
  await follow(t, cluster, ...(await advice({ ...fullAccess, role: 'reader' })), ...(await advice(fullAccess)))
  t.same(await advice(fullAccess), [])
})

t.test('buckets ask for more hosts than there are → only changes that they accept are advised', async t => {
  const rig = await new JobRig(1, { hosts: 2 }).setUp()
  await follow(t, rig, 'bucket set wide n=5 r=4 w=1')
  await follow(t, rig, ...(await advisedAt(rig, 'bucket_replicas')).filter(line => !line.startsWith('host ')))
  fits(t, await rig.admin('h1', 'bucket-get', { bucket: 'wide' }), { n: 2, r: 2, w: 1 })
  const single = new JobRig(2, { replicas: 1 })
  await follow(t, single, ...(await advisedAt(single, 'quorum_at_risk')))
})

function lose(rig: JobRig, host: string): void {
  rig.cluster.kill(host, false)
  rig.wait(60_000)
}

function addNewcomer(rig: JobRig): string {
  const { name } = rig.cluster.add({ asksFirst: true })
  rig.cluster.start(name)
  rig.wait(20_000)
  return name
}

t.test('hosts wait, or are lost one by one → they are joined, removed and replaced as advised', async t => {
  const rig = await new JobRig(3).setUp({ type: 'consistent', w: 3 })
  const settle = async (code: string, choose = (lines: string[]) => lines): Promise<void> => {
    await follow(t, rig, ...choose(await advisedAt(rig, code)))
    rig.wait(120_000)
    t.same(await advisedAt(rig, code), [])
  }
  addNewcomer(rig)
  await settle('host_waiting')
  lose(rig, 'h4')
  await settle('host_away', lines => lines.slice(-1))
  lose(rig, 'h3')
  t.match((await advisedAt(rig, 'host_away'))[0], /^host --name h5 /, 'h4 is shut out by its name')
  await settle('bucket_unmet')
  addNewcomer(rig)
  await settle('host_away', lines => lines.slice(0, 2))
  lose(rig, 'h2')
  await settle('host_away', lines => lines.slice(-1))
})

t.test('a host is lost beside a spare → no join is advised, and once the replacement is staged, only its commit', async t => {
  const rig = new JobRig(10)
  addNewcomer(rig)
  lose(rig, 'h3')
  t.same(await advisedAt(rig, 'host_waiting'), [])
  await follow(t, rig, 'replace h3 h4')
  t.same((await advisedAt(rig, 'host_away')).slice(0, -1), ['commit --wait'])
  await follow(t, rig, 'commit --wait')
  t.same(await advisedAt(rig, 'host_away'), [])
})

t.test('a staged successor is lost too → its plan is aborted, and another host takes the place', async t => {
  const rig = new JobRig(10)
  addNewcomer(rig)
  lose(rig, 'h3')
  await follow(t, rig, 'replace h3 h4')
  lose(rig, 'h4')
  const [abort, start] = await advisedAt(rig, 'host_away')
  t.match(start, /^host --name h5 .* --replaces h3$/)
  await follow(t, rig, abort!)
  rig.cluster.add().replaces = 'h3'
  rig.cluster.start('h5')
  rig.wait(20_000)
  t.same(await advisedAt(rig, 'host_away'), ['remove h4 --wait'], 'no command for h3 while its successor waits')
  rig.wait(70_000)
  t.same(await advisedAt(rig, 'host_away'), ['remove h4 --wait'])
})

t.test('two of three hosts are lost → the removals that are advised do not wait for each other', async t => {
  const rig = new JobRig(8)
  for (const host of ['h2', 'h3']) lose(rig, host)
  await follow(t, rig, ...(await advisedAt(rig, 'host_away')).filter(line => line.startsWith('remove')))
  rig.wait(120_000)
  t.same(await advisedAt(rig, 'host_away'), [])
})

t.test('a host has another weight in its settings → the ring takes it, for that host alone', async t => {
  const rig = new JobRig(6)
  const kept = { zone: '', weight: 1, partitions: 8, replicas: 3, placement: 'teams' } as const
  const overruled = overruledSettings('h2', { weight: 2 }, kept)
  await follow(t, rig, ...advised([{ code: 'setting_kept', ...overruled[0]! }], 'setting_kept'))
  rig.wait(120_000)
  t.same(
    (await rig.admin('h1', 'cluster', {})).hosts.map(({ weight }) => weight),
    [1, 2, 1]
  )
})

t.test('a planned move waits for room → the plan is aborted as advised', async t => {
  const rig = new JobRig(7, { hosts: 4 })
  await follow(t, rig, 'leave h4')
  const reason = reasonOf('move_lacks_room', 'h1', { change: 'ring' })
  await follow(t, rig, ...advised(reasonFindings(reason, await rig.admin('h1', 'cluster', {})), reason.code))
  t.equal((await rig.admin('h1', 'cluster', {})).plan, null)
})

t.test('the cluster is about to heal → that is postponed', async t => {
  const rig = new JobRig(4, { hosts: 4, healAfterMs: 600_000 })
  lose(rig, 'h4')
  await follow(t, rig, ...(await advisedAt(rig, 'host_away')).slice(0, 1))
})

t.test('healing is overdue, and lacks a newcomer → it does not get ahead of the replacement that is advised', async t => {
  const rig = new JobRig(9, { healAfterMs: 10_000 })
  lose(rig, 'h3')
  t.match((await rig.carillon('postpone 5s')).out, /also\spostponed/)
  for (const line of (await advisedAt(rig, 'host_away')).slice(0, -1)) {
    if (line.startsWith('host ')) addNewcomer(rig)
    else await follow(t, rig, line)
  }
  t.same(await advisedAt(rig, 'host_away'), [])
})

t.test('a host is lost among older hosts → a plain newcomer replaces it as advised', async t => {
  const rig = new JobRig(11)
  lose(rig, 'h3')
  const about = await rig.admin('h1', 'cluster', {})
  const hosts = about.hosts.map(host => ({ ...host, wire: { least: 3, most: wireOfSuccessors - 1 } }))
  const findings = reasonFindings(reasonOf('host_away', 'h3', { state: 'down' }), { ...about, hosts })
  const [start, ...others] = advised(findings, 'host_away').slice(0, -1)
  t.match(start, /^host --name h4 --zone \S+ --join \S+$/)
  rig.cluster.start(rig.cluster.add().name)
  rig.wait(20_000)
  await follow(t, rig, ...others)
  t.same(await advisedAt(rig, 'host_away'), [])
})

t.test('a secured cluster lacks a host, or has lost one → its folder is prepared as advised', async t => {
  const rig = await new JobRig(12).setUp()
  await follow(t, rig, 'bucket set wide n=4')
  const directory = `${temporaryDirectory(t)}/cluster`
  await follow(t, undefined, `init ${directory} --hosts h1.invalid,h2.invalid,h3.invalid`)
  const prepare = async (code: string, address: string): Promise<void> => {
    const [line] = await advisedAt(rig, code, { http: 'https://h' })
    await follow(t, undefined, line!.replace('DIR', directory).replace('ADDRESS', address))
  }
  await prepare('bucket_replicas', 'h4.invalid')
  lose(rig, 'h3')
  await prepare('host_away', 'h5.invalid')
  t.match(readFileSync(`${directory}/h5/carillon.yaml`, 'utf8'), /^replaces: "?h3/m)
})

t.test('the removal of a datacenter has stopped half-way → it is completed', async t => {
  const rig = new JobRig(5, { hosts: 1, datacenters: 2 })
  await rig.admin('h1', 'handover', { datacenter: 'dc2' })
  rig.cluster.clock.host('operator').after(60_000, () => rig.cluster.kill('h2', false))
  await follow(t, rig, ...(await advisedAt(rig, 'datacenter_leaving')))
  t.same(await advisedAt(rig, 'datacenter_leaving'), [])
})

t.test('all hosts of a datacenter are lost → it is removed as advised', async t => {
  const rig = new JobRig(6, { hosts: 2, datacenters: 2 })
  for (const host of ['h3', 'h4']) lose(rig, host)
  const advice = await advisedAt(rig, 'host_away')
  t.same(advice, ['remove --datacenter dc2'])
  await follow(t, rig, ...advice)
  t.same(await advisedAt(rig, 'host_away'), [])
})

t.test('only a spare of a datacenter still runs → the advice is to remove the datacenter, not its hosts', async t => {
  const rig = new JobRig(3, { hosts: 2, datacenters: 2 })
  const { name: spare } = rig.cluster.add({ asksFirst: true, dc: 'dc2' })
  rig.cluster.start(spare)
  rig.wait(20_000)
  for (const host of ['h3', 'h4']) lose(rig, host)
  const advice = await advisedAt(rig, 'host_away')
  t.same(advice, ['remove --datacenter dc2'])
  lose(rig, spare)
  await follow(t, rig, ...advice)
})

t.test(
  'a datacenter is lost, and one host returns with an empty disk → the advice is still to remove the datacenter',
  async t => {
    const rig = new JobRig(3, { hosts: 2, datacenters: 2 })
    for (const host of ['h3', 'h4']) lose(rig, host)
    rig.cluster.wipe('h4')
    rig.cluster.start('h4')
    rig.wait(30_000)
    const advice = await advisedAt(rig, 'host_away')
    t.same(advice, ['remove --datacenter dc2'])
    lose(rig, 'h4')
    await follow(t, rig, ...advice)
  }
)

t.test('a datacenter is removed, but its buckets are not taken over yet → the advice is to keep its hosts shut down', async t => {
  const about = await new JobRig(7, { hosts: 1 }).admin('h1', 'cluster', {})
  const findings = reasonFindings(reasonOf('datacenter_leaving', null, { dc: 'dc2', phase: 'removed' }), about)
  t.match(JSON.stringify(findings), 'keep its hosts shut down')
  t.same(advised(findings, 'datacenter_leaving'), ['remove --datacenter dc2'])
})

t.test('two datacenters have too few hosts → the finding and the status say which one they describe', async t => {
  const rig = new JobRig(8, { hosts: 2, datacenters: 2 })
  t.match(JSON.stringify(await findingsAt(rig)), 'only 2 hosts in dc1, so each key has 2 replicas there')
  t.match((await rig.carillon('status')).out, '2 of each key in this datacenter')
})

t.test('commands that need no fault → a real host accepts them', async t => {
  const { servers } = await startCluster(t, { hosts: 1 })
  const cluster = await connectCluster({ servers, token: '', cluster: 'carillon', connectTimeoutMs: 20_000 })
  t.teardown(cluster.close.bind(cluster))
  cluster.close = async () => {}
  await follow(t, cluster, 'status', 'top', 'plan', 'locks', 'replication', 'log --level warn', 'repair --wait')
  await follow(t, cluster, 'actors --host host-1', 'compact --host host-1', 'profile --host host-1 --thread data-0')
  await follow(t, cluster, 'compact --divide --host host-1', 'top --busiest')
  // The doctor's status depends on the machine, such as on how full its disk is.
  const doctor = new TestTerminal(cluster)
  await run(doctor, 'doctor', '--json')
  if (t.type(JSON.parse(doctor.out).findings, Array)) accepted.push('carillon doctor')
  // With this variable, setup installs nothing.
  const server = (process.env['CARILLON_NATS_SERVER'] = `${temporaryDirectory(t)}/server`)
  writeFileSync(server, '#!/bin/sh\necho nats-server: v2.15.0\n', { mode: 0o755 })
  await follow(t, undefined, 'setup', 'config check')
})

t.test('each command in the source of a finding, an alert or a card → a test above has run it', async t => {
  const root = new URL('../../../../', import.meta.url)
  const folders = ['ops/findings', 'ops/reach', 'cli/doctor', 'console/model']
  const files = folders.flatMap(folder => readdirSync(new URL(folder, root)).map(name => `${folder}/${name}`))
  const program = await wholeProgram(entries, new TestTerminal())
  for (const file of [...files, 'model/kept-settings.ts', 'deploy/prometheus/alerts.yaml']) {
    const lines = readFileSync(new URL(file, root), 'utf8').match(/^(?!\s*(?:\/[/*]|[*#])).*carillon .*/gm) ?? []
    const parts = lines.flatMap(line => codeParts(line.replaceAll(/\$\{[\w.]+\}|\{\{.*?\}\}/g, 'ANY')))
    for (const [at, command] of parts.entries()) {
      if (!isCommand(command)) continue
      const pattern = new RegExp(`^${command.replaceAll(/[A-Z]{2,}/g, '[^ ].*')}$`)
      t.ok(
        accepted.some(line => pattern.test(line)),
        `${command} of ${file} has run`
      )
      const subcommands = program.commands.find(each => command === `carillon ${each.name()}`)?.commands ?? []
      t.notOk(
        subcommands.some(each => parts[at + 1]!.startsWith(` ${each.name()}`)),
        `codeParts finds all of ${command}`
      )
    }
  }
})
