import { access, constants, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { type Asked, askedNames } from '../../api/client/client-options.ts'
import { counted } from '../../api/wording.ts'
import type { BenchOperation, BenchOptions } from '../../bench/peers/bench-options.ts'
import { doorNames, peerNames, type PeerName } from '../../bench/peers/peer-names.ts'
import type { BenchReport } from '../../bench/peers/report.ts'
import type { Door, OpenTarget } from '../../bench/peers/target.ts'
import { version } from '../../deploy/version.ts'
import { limits } from '../../model/limits.ts'
import { interruptible } from '../interruption.ts'
import {
  addConnectionOptions,
  bucketOption,
  clusterOptionsOf,
  type ConnectionFlags,
  refuseUnused,
  wholeOption
} from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'

interface Flags extends ConnectionFlags {
  readonly op: readonly BenchOperation[]
  readonly inFlight: readonly number[]
  readonly rate?: number
  readonly alsoRate?: number
  readonly door?: readonly Door[]
  readonly valueBytes: number
  readonly keys: number
  readonly zipf?: number
  readonly readShare?: number
  readonly seconds: number
  readonly rounds: number
  readonly warmHosts?: number
  readonly quick?: boolean
  readonly sustained?: number
  readonly read?: number
  readonly write?: number
  readonly durability?: 'flushed' | 'committed'
  readonly readsFrom?: Asked
  readonly bucket: string
  readonly hosts: number
  readonly peers?: readonly PeerName[]
  readonly plot?: string
  readonly markdown?: string
}

const interruptedText: Readonly<Record<BenchReport['run'], string>> = {
  full: 'only complete rows are shown above',
  quick: 'only complete rows are shown above',
  sustained: 'the last row above covers only the time until then'
}
const hostsDefault = 3
const hostsMax = 16
const connectionFlags = ['--token', '--token-file', '--tls-ca', '--tls-cert', '--tls-key', '--cluster', '--connect-timeout']

export const notes = `
Failed operations are counted by error code, and result in exit status 1. CPU figures cover only processes on this machine. A
peer is skipped if its program is not installed (Debian packages: redis-server, etcd-server, nats-server). A peer that fails to
start is also skipped, but then the exit status is 1.

--json prints {run, machine, value_bytes, keys, zipf, seconds, rounds, systems: [{system, version, less}], rows: [{system, door,
mode, promise, op, in_flight, rate, throughput, p50_ms, p90_ms, p99_ms, p999_ms, max_ms, cpu_us_per_op: {client, hosts, nats,
peer}, operations, errors, errors_by_code, throughput_of_rounds, figures_of_rounds}]}. run is full, quick or sustained. mode is
empty if the system was used in its usual way. For a peer, door is set only if it was accessed over HTTP. Unknown figures are
null.

--peers adds skipped: [{peer, reason, is_failure}], ratios: [{door, peer, peer_door, peer_mode, op, in_flight, rate, throughput,
p50, p99, cpu, spread}] and targets: [{what, in_flight, figure, wanted, must, goal, ratio, min, max, outcome, why}].

--sustained adds to each row sustained: {seconds, interval_seconds, intervals: [{from_s, throughput, p50_ms, p99_ms, max_ms,
errors}], median, slowest, rest: {seconds, is_reached}, cpu_us_per_op_after_load}.`

export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Measure throughput, latency and CPU per operation. Without --servers, the command starts a temporary cluster and removes it afterwards.'
  )
  addLoadOptions(command)
  addStoreOptions(command)
  addConnectionOptions(command).action(async (flags: Flags) => {
    const isGiven = (name: keyof Flags): boolean => command.getOptionValueSource(name) !== 'default'
    if (hasServers(terminal, flags)) refuseUnused(command, ['--hosts'], 'on a running cluster')
    else refuseUnused(command, connectionFlags, 'without --servers')
    refuseUnused(
      command,
      ['--creds', '--nkey', '--inbox-prefix', '--tls-handshake-first'],
      'in a benchmark, which can authenticate only with a token'
    )
    if (flags.rate !== undefined) refuseUnused(command, ['--in-flight'], 'with --rate')
    if (flags.door?.includes('client') === false)
      refuseUnused(command, ['--reads-from', '--acks-from'], 'unless --door includes client')
    if (!flags.op.includes('mixed')) refuseUnused(command, ['--read-share'], 'without --op mixed')
    const { runBench } = await import('../../bench/peers/bench.ts')
    const { formatBench } = await import('../../bench/peers/report-text.ts')
    await interruptible(terminal, async signal => {
      for (const file of [flags.plot, flags.markdown]) if (file !== undefined) await checkFolder(file)
      const report = await runBench(await optionsOf(terminal, flags, isGiven, signal))
      await writeFiles(flags, report)
      await terminal.output.write(`${flags.json === true ? JSON.stringify(report) : formatBench(report)}\n`)
      if (signal.aborted) throw new CommandFailure(`interrupted: ${interruptedText[report.run]}`)
      const errors = report.rows.reduce((sum, row) => sum + row.errors, 0)
      if (errors > 0) throw new CommandFailure(`${counted(errors, 'operation')} failed: see errors_by_code in --json`)
      const failed = (report.skipped ?? []).filter(each => each.is_failure)
      if (failed.length > 0) throw new CommandFailure(`${failed.map(each => each.peer).join(', ')} did not start: see above`)
    })
  })
}

function addLoadOptions(command: Command): void {
  command
    .addOption(
      new Option('--op <OPS>', 'comma-separated operations to measure: put, get, mixed')
        .default(['put', 'get'], 'put,get')
        .argParser(operationsOf)
    )
    .addOption(
      new Option('--in-flight <NUMBERS>', 'comma-separated concurrency levels to measure, as numbers of operations in flight')
        .default([1, 64, 256], '1,64,256')
        .argParser(numbersOf)
    )
    .addOption(
      wholeOption(
        '--rate <N>',
        'start N operations per second without waiting for replies, instead of keeping a fixed number in flight',
        1,
        10_000_000
      )
    )
    .addOption(
      wholeOption(
        '--also-rate <N>',
        'after the --in-flight levels, also measure at a fixed rate of N operations per second',
        1,
        10_000_000
      ).conflicts('rate')
    )
    .addOption(wholeOption('--value-bytes <BYTES>', 'size of each value', 0, limits.pairBytesCeiling).default(100))
    .addOption(
      wholeOption('--keys <N>', 'number of keys, all of which are written before the first measurement', 1, 10_000_000).default(
        10_000
      )
    )
    .addOption(
      numberOption(
        '--zipf <SKEW>',
        'skew of the Zipf distribution from which keys are chosen; YCSB uses 0.99 (default: uniform)',
        0,
        3
      )
    )
    .addOption(numberOption('--read-share <SHARE>', 'fraction of gets in the mixed workload (default: 0.5)', 0, 1))
    .addOption(
      new Option(
        '--quick',
        'get a rough estimate within two minutes, even with --peers: uses 1 and 64 operations in flight and rounds of 1 s'
      ).conflicts(['seconds', 'rounds', 'sustained'])
    )
    .addOption(
      numberOption(
        '--sustained <MINUTES>',
        'run one workload for this many minutes instead of in rounds, and report each interval. CPU time is counted until the hosts are idle again. The defaults change to --op put, --in-flight 256, and more keys than fit in a memory table',
        0.05,
        1_440
      ).conflicts(['seconds', 'rounds'])
    )
    .addOption(numberOption('--seconds <S>', 'length of each round in seconds', 0.05, 3_600).default(5))
    .addOption(wholeOption('--rounds <N>', 'number of rounds; the one with the median throughput is reported', 1, 100).default(3))
    .addOption(
      numberOption(
        '--warm-hosts <S>',
        'before measuring, warm up the hosts at the first load level for this many seconds per operation and interface; new hosts need about 8',
        0,
        600
      ).conflicts(['quick', 'sustained'])
    )
}

function addStoreOptions(command: Command): void {
  command
    .addOption(
      new Option(
        '--door <DOORS>',
        'comma-separated interfaces to measure: client (TypeScript), nats, thread (NATS on the port of a data thread), http (default: client)'
      ).argParser(text => namesOf(text, doorNames))
    )
    .addOption(
      wholeOption(
        '-r, --read <N>',
        'number of replicas that a get waits for (default: the bucket’s setting)',
        1,
        limits.replicasMax
      )
    )
    .addOption(
      wholeOption(
        '-w, --write <N>',
        'number of replicas that a put waits for (default: the bucket’s setting)',
        1,
        limits.replicasMax
      )
    )
    .addOption(
      new Option('--durability <LEVEL>', 'how durable a write must be before a replica acknowledges it').choices([
        'flushed',
        'committed'
      ])
    )
    .addOption(
      new Option('--reads-from <WHO>', 'whether gets go to the owners of a key or to a coordinator (default: owners)').choices(
        askedNames
      )
    )
    .addOption(new Option('--acks-from <WHO>', 'accepted for compatibility; has no effect').choices(askedNames))
    .addOption(bucketOption().default('bench'))
    .addOption(wholeOption('--hosts <N>', 'number of hosts in the temporary cluster', 1, hostsMax).default(hostsDefault))
    .addOption(
      new Option(
        '--peers <NAMES>',
        `also measure other stores in alternating rounds, and check the performance targets. Any of ${peerNames.join(', ')}, separated by commas. Each runs three replicas in a temporary directory, using the programs installed on this machine`
      ).argParser(text => namesOf(text, peerNames))
    )
    .option('--plot <FILE>', 'plot throughput and CPU per operation in an SVG file')
    .option('--markdown <FILE>', 'write the tables to a Markdown file')
}

/** @param isGiven whether a flag was given explicitly; the defaults of the others depend on the kind of run */
async function optionsOf(
  terminal: Terminal,
  flags: Flags,
  isGiven: (name: keyof Flags) => boolean,
  signal: AbortSignal
): Promise<BenchOptions> {
  const {
    rate,
    valueBytes,
    zipf,
    readShare,
    quick,
    sustained: sustainedMinutes,
    read: r,
    write: w,
    durability,
    readsFrom,
    bucket,
    hosts
  } = flags
  const { servers, token, tls, cluster } = clusterOptionsOf(terminal, flags)
  const peers = flags.peers === undefined ? undefined : await startersOf(flags.peers)
  const startCluster = async () => (await import('../../bench/peers/cluster.ts')).startBenchCluster(hosts)
  return {
    ...(hasServers(terminal, flags) ? { servers, ...(token === '' ? {} : { token }), tls, cluster } : { startCluster }),
    ...{
      connectTimeoutMs: isGiven('connectTimeout') ? flags.connectTimeout : undefined,
      peers,
      doors: flags.door,
      alsoRate: flags.alsoRate,
      warmHostsSeconds: flags.warmHosts,
      quick,
      sustainedMinutes,
      ops: isGiven('op') ? flags.op : undefined,
      inFlight: isGiven('inFlight') ? flags.inFlight : undefined,
      keys: isGiven('keys') ? flags.keys : undefined,
      seconds: isGiven('seconds') ? flags.seconds : undefined,
      rounds: isGiven('rounds') ? flags.rounds : undefined,
      rate,
      valueBytes,
      zipf,
      readShare,
      r,
      w,
      durability,
      readsFrom,
      bucket,
      version,
      signal
    },
    onProgress: line => void terminal.errors.write(`bench: ${line}\n`)
  }
}

/** Only explicit servers are measured, never a cluster that happens to run at the default addresses. */
function hasServers({ environment }: Terminal, { servers }: Flags): boolean {
  return servers !== undefined || environment.servers !== ''
}

async function startersOf(names: readonly PeerName[]): Promise<Readonly<Record<string, OpenTarget>>> {
  const { peers } = await import('../../bench/peers/all-peers.ts')
  return Object.fromEntries(names.map(name => [name, peers[name]]))
}

/** Check this before the measurement, so that minutes of work are not lost to a missing folder. */
async function checkFolder(path: string): Promise<void> {
  try {
    await access(dirname(path), constants.W_OK)
  } catch (error) {
    throw new CommandFailure(`${path} cannot be written: ${(error as Error).message}`)
  }
}

async function writeFiles({ plot, markdown }: Flags, report: BenchReport): Promise<void> {
  if (plot !== undefined) await writeFile(plot, (await import('../../bench/peers/plot.ts')).plotSvg(report))
  if (markdown !== undefined)
    await writeFile(markdown, (await import('../../bench/peers/report-markdown.ts')).markdownBench(report))
}

function namesOf<N extends string>(text: string, known: readonly N[]): readonly N[] {
  const names = text.split(',').map(word => word.trim())
  for (const [index, name] of names.entries()) {
    if (!(known as readonly string[]).includes(name) || names.indexOf(name) !== index)
      throw new InvalidArgumentError(`Expected ${known.join(', ')}, each at most once, separated by commas.`)
  }
  return names as N[]
}

function operationsOf(text: string): readonly BenchOperation[] {
  return text.split(',').map(word => {
    const op = word.trim()
    if (op !== 'put' && op !== 'get' && op !== 'mixed')
      throw new InvalidArgumentError('Expected put, get, mixed, separated by commas.')
    return op
  })
}

function numbersOf(text: string): readonly number[] {
  return text.split(',').map(word => {
    const value = /^\s*[0-9]{1,6}\s*$/.test(word) ? Number(word) : 0
    if (!(value >= 1 && value <= limits.clientRequestsMax))
      throw new InvalidArgumentError(`Expected whole numbers from 1 to ${limits.clientRequestsMax}, separated by commas.`)
    return value
  })
}

function numberOption(flags: string, description: string, min: number, max: number): Option {
  return new Option(flags, description).argParser(text => {
    const value = /^[0-9]*\.?[0-9]+$/.test(text) ? Number(text) : Number.NaN
    if (!(value >= min && value <= max)) throw new InvalidArgumentError(`Expected a number from ${min} to ${max}.`)
    return value
  })
}
