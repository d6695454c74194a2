import { type Command, Option } from 'commander'
import { bytesText, counted } from '../../api/wording.ts'
import { capacityFormulae, type CapacityEstimate, estimateCapacity } from '../../model/capacity/capacity.ts'
import { capacityConstants, unusedConstants } from '../../model/capacity/capacity-constants.ts'
import { type Demand, totalOf } from '../../model/capacity/capacity-demand.ts'
import { capacityBounds, capacityDefaults, type CapacityFigure, type CapacityPlan } from '../../model/capacity/capacity-plan.ts'
import { asksOwners, callers, usableCores } from '../../model/capacity/request-cost.ts'
import { keyOrders } from '../../model/capacity/table-pages.ts'
import { limits } from '../../model/limits.ts'
import { placements } from '../../model/ring/teams.ts'
import { renamed } from '../options.ts'
import { doubtAbout, type QuantityUnit, quantityOption } from '../quantity.ts'
import { tableOf } from '../text/table.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { joined, labelled } from '../text/wrapping.ts'

type Flags = CapacityPlan & { readonly formulae?: boolean; readonly json?: boolean }

const requiredOptions: readonly (readonly [CapacityFigure, flags: string, description: string, QuantityUnit])[] = [
  ['keys', '--keys <N>', 'current number of keys', 'count'],
  ['keyBytes', '--key-bytes <BYTES>', 'average size of a key', 'bytes'],
  ['valueBytes', '--value-bytes <BYTES>', 'average size of a value, as clients send it', 'bytes'],
  ['readsPerSecond', '--reads-per-second <N>', 'gets per second at peak', 'count'],
  ['writesPerSecond', '--writes-per-second <N>', 'puts and deletes per second at peak', 'count']
]

const defaultedOptions: readonly (readonly [
  CapacityFigure & keyof typeof capacityDefaults,
  string,
  string,
  QuantityUnit,
  string
])[] = [
  ['n', '--n <N>', 'number of replicas of each key', 'count', ''],
  ['r', '--r <N>', 'number of replicas that must respond to a get', 'count', ''],
  ['w', '--w <N>', 'number of replicas that must acknowledge a put (every put is still sent to all replicas)', 'count', ''],
  ['growthPerYear', '--growth-per-year <SHARE>', 'yearly growth in the number of keys and in request rates', 'share', '0'],
  ['years', '--years <N>', 'number of years to plan for', 'count', '0'],
  [
    'compressTo',
    '--compress-to <SHARE>',
    'compressed size of a record relative to its original size; about 50% for JSON',
    'share',
    ''
  ],
  ['hotShare', '--hot-share <SHARE>', 'share of the data that must fit into the page cache', 'share', ''],
  ['listedShare', '--listed-share <SHARE>', 'share of the keys in buckets that are listed often', 'share', '0'],
  ['expiringShare', '--expiring-share <SHARE>', 'share of the keys in buckets with expiring values', 'share', '0'],
  ['deletedShare', '--deleted-share <SHARE>', 'share of the keys that are deleted but not yet purged', 'share', '0'],
  [
    'shortLivedShare',
    '--short-lived-share <SHARE>',
    'share of the writes that create a key which later expires or is deleted',
    'share',
    ''
  ],
  ['rewritten', '--rewritten <SHARE>', 'share of the keys that are overwritten through other replicas', 'share', ''],
  ['failures', '--failures <N>', 'number of hosts that may be down while the others carry the full load', 'count', ''],
  ['hostCpu', '--host-cpu <CORES>', 'CPU cores per host', 'count', ''],
  ['hostMemory', '--host-memory <BYTES>', 'memory per host', 'bytes', '16GB'],
  ['hostDisk', '--host-disk <BYTES>', 'disk space per host', 'bytes', '500GB'],
  ['hostIops', '--host-iops <N>', 'disk operations per second (IOPS) per host', 'count', ''],
  ['hostNetwork', '--network <RATE>', 'network bandwidth per host in each direction, such as 10Gbit', 'network', '1Gbit'],
  ['cpuUse', '--cpu-use <SHARE>', 'maximum CPU utilization; latency increases above it', 'share', ''],
  ['memoryUse', '--memory-use <SHARE>', 'maximum memory utilization', 'share', ''],
  ['diskUse', '--disk-use <SHARE>', 'maximum disk space utilization', 'share', ''],
  ['iopsUse', '--iops-use <SHARE>', 'maximum IOPS utilization', 'share', ''],
  ['networkUse', '--network-use <SHARE>', 'maximum network utilization', 'share', '']
]

export const notes = `
Numbers may have units: 10M, 16GB, 512MiB, 1Gbit, 30%. The exit status is 1 if no cluster is large enough.

--json prints {hosts, hosts_if_asking_owners, forwarded_share, decided_by, partitions, per_host, use: {cpu, memory, disk,
network, iops}, warnings, plan, formulae, constants}.`

/** Contacts no cluster. Exits with status 1 if even the largest cluster is too small. */
export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Estimate how many hosts a workload needs, and how much disk space, memory, CPU and network bandwidth each will use. The command does not contact a cluster.'
  )
  for (const [name, flags, description, unit] of requiredOptions) {
    const { least, most } = capacityBounds[name]
    command.addOption(renamed(quantityOption(flags, description, unit, least, most), name).makeOptionMandatory())
  }
  const doubts = new Map<CapacityFigure, string>()
  for (const [name, flags, description, unit, shown] of defaultedOptions) {
    const { least, most } = capacityBounds[name]
    const option = renamed(quantityOption(flags, description, unit, least, most), name)
    const value = capacityDefaults[name]
    command.addOption(shown === '' ? option.default(value) : option.default(value, shown))
    command.on(`option:${option.name()}`, (text: string) => {
      const doubt = doubtAbout(text.trim(), unit)
      if (doubt === undefined) doubts.delete(name)
      else doubts.set(name, `${option.long} ${text} ${doubt}.`)
    })
  }
  command
    .addOption(
      new Option(
        '--caller <KIND>',
        'how clients send requests: plain NATS to any host or to an owner, the TypeScript client, or HTTP'
      )
        .choices(callers)
        .default(capacityDefaults.caller)
    )
    .addOption(
      new Option('--key-order <ORDER>', 'order in which new keys arrive').choices(keyOrders).default(capacityDefaults.keyOrder)
    )
    .addOption(
      new Option('--placement <KIND>', 'the cluster’s placement setting').choices(placements).default(capacityDefaults.placement)
    )
    .option('--formulae', 'show the formulae, and the source of each measured constant')
    .option('--json', 'print the output as JSON')
    .action(async (flags: Flags) => {
      const estimate = estimateOf(flags, [...doubts.values()])
      const warnings = [...doubts.values(), ...warningsOf(estimate)]
      await terminal.output.write(
        flags.json === true
          ? `${JSON.stringify({ ...shownAsJson(estimate, warnings), formulae: Object.fromEntries(capacityFormulae), constants: { ...capacityConstants, ...unusedConstants } })}\n`
          : await shownAsText(terminal, estimate, warnings, flags.formulae === true)
      )
    })
}

/** @param doubts about the input, which may be why no cluster is large enough */
function estimateOf(plan: Flags, doubts: readonly string[]): CapacityEstimate {
  let estimate: CapacityEstimate | undefined
  try {
    estimate = estimateCapacity(plan)
  } catch (error) {
    if (error instanceof RangeError) throw new UsageError(error.message)
    throw error
  }
  if (estimate !== undefined) return estimate
  const tooLarge = 'the load needs more than 4,096 hosts, which is the limit for a cluster: use larger hosts, or several clusters'
  throw new CommandFailure([tooLarge, ...doubts].join('. '))
}

function hostsIfAskingOwners({ plan, hosts }: CapacityEstimate): number | undefined {
  return asksOwners(plan.caller) ? hosts : estimateCapacity({ ...plan, caller: 'owner' })?.hosts
}

function shownAsJson(estimate: CapacityEstimate, warnings: readonly string[]): object {
  const { plan: flags, hosts, decidedBy, host, use } = estimate
  const { json: _, ...plan } = flags as Flags
  return {
    hosts,
    hosts_if_asking_owners: hostsIfAskingOwners(estimate) ?? null,
    forwarded_share: host.forwarded,
    decided_by: decidedBy,
    partitions: host.partitions,
    per_host: {
      keys: Math.ceil(host.pairs),
      disk_bytes: Math.ceil(use.disk.needed),
      memory_bytes: Math.ceil(use.memory.needed),
      network_bytes_per_second: Math.ceil(use.network.needed),
      disk_operations_per_second: Math.ceil(use.iops.needed),
      data_threads: host.threads,
      cpu_cores: use.cpu.needed,
      put_us: host.putUs,
      get_us: host.getUs,
      join_seconds: Math.ceil(host.joinSeconds),
      mates: host.mates,
      refill_seconds: host.refillSeconds === undefined ? null : Math.ceil(host.refillSeconds),
      outage_bytes_per_second: Math.ceil(host.outage.bytesPerSecond),
      outage_seconds: host.outage.seconds === undefined ? null : Math.floor(host.outage.seconds),
      disk: host.disk,
      memory: host.memory,
      iops: host.iops
    },
    use: Object.fromEntries(Object.entries(use).map(([name, { needed, allowed }]) => [name, needed / allowed])),
    warnings,
    plan
  }
}

async function shownAsText(
  terminal: Terminal,
  estimate: CapacityEstimate,
  warnings: readonly string[],
  hasFormulae: boolean
): Promise<string> {
  const { plan, hosts, decidedBy, host } = estimate
  const reason =
    decidedBy === 'replicas'
      ? `the minimum for n = ${plan.n}, with ${counted(plan.failures, 'host')} allowed to be down`
      : `fewer hosts would not have enough ${resourceNames[decidedBy]}`
  const keys = Math.ceil(host.pairs) === 1 ? '1 key' : `${countText(host.pairs)} keys`
  const head = [
    labelled(terminal.output, '', `${counted(hosts, 'host')}: ${reason}.`),
    ...callerAdvice(estimate).map(advice => labelled(terminal.output, '', advice)),
    ...(decidedBy === 'memory' && plan.hotShare > 0 ? [labelled(terminal.output, '', memoryAdvice(plan))] : []),
    labelled(
      terminal.output,
      '',
      `The fullest host holds ${keys}, using ${(totalOf(host.disk) / Math.max(1, host.pairs)).toFixed(0)} B of disk space per key.`
    ),
    labelled(terminal.output, '', `It needs about ${timeText(host.joinSeconds)} to join.`),
    labelled(terminal.output, '', lossText(host)),
    ...outageTexts(estimate).map(text => labelled(terminal.output, '', text)),
    labelled(terminal.output, '', `Create the cluster with ${host.partitions} partitions.`),
    labelled(terminal.output, '', 'A lightly loaded host uses more CPU than estimated, because its batches are smaller.'),
    ...warnings.map(warning => labelled(terminal.output, '', warning)),
    ''
  ].join('\n')
  const table = await tableOf(terminal.output, ['PER HOST', 'NEEDED', 'AVAILABLE', 'USED', 'DETAILS'], resourceRows(estimate))
  if (!hasFormulae) return `${head}\n${table}\n--formulae shows how this is calculated, and where each constant was measured.\n`
  const formulae = await tableOf(
    terminal.output,
    ['WHAT', 'FORMULA'],
    capacityFormulae.map(([name, formula]) => [name, formula])
  )
  const constants = Object.values(capacityConstants).map(({ value, unit, what, where }) => [
    `${Number.isInteger(value) ? value : Number(value.toPrecision(6))} ${unit}`.trim(),
    `${what}: ${where}`
  ])
  return `${head}\n${table}\n${formulae}\n${await tableOf(terminal.output, ['CONSTANT', 'WHAT, AND WHERE IT WAS MEASURED'], constants)}`
}

function callerAdvice(estimate: CapacityEstimate): string[] {
  const { plan, hosts, host, decidedBy } = estimate
  const cores = usableCores(plan.caller, plan.hostCpu)
  const fewer = hostsIfAskingOwners(estimate) ?? hosts
  const oneThread = `One thread of a host serves HTTP, so only ${Number(cores.toFixed(1))} of its cores count. The setting http.threadsPort lets more threads serve HTTP, but this estimate does not account for that.`
  const noTeams =
    'CPU use was measured with the placement "teams". With "spread", each request costs more, so plan for more hosts.'
  const forwarded = `${Math.round(100 * host.forwarded)} % of the requests are forwarded to an owner of their key.`
  return [
    ...(decidedBy === 'cpu' && cores < plan.hostCpu ? [oneThread] : []),
    ...(plan.placement === 'spread' && hosts > plan.n ? [noTeams] : []),
    ...(fewer < hosts
      ? [`${forwarded} If clients send requests directly to the owners, you need ${counted(fewer, 'host')}: see --caller.`]
      : [])
  ]
}

function memoryAdvice({ hotShare }: CapacityPlan): string {
  const share = `${Number((100 * hotShare).toPrecision(3))} %`
  return `That keeps ${share} of the data in memory. For fewer hosts, raise --host-memory, or lower --hot-share if it is acceptable for more gets to wait for the disk.`
}

function lossText({ mates, refillSeconds }: Demand): string {
  if (refillSeconds === undefined) return 'No other host has its keys.'
  return `If it fails, its load moves to ${counted(mates, 'host')}, and restoring its data takes about ${timeText(refillSeconds)}.`
}

/** A shorter outage than a long weekend may pass before an operator acts. */
const outageSecondsAmple = 3 * 86_400

function outageTexts({ plan, hosts, host: { outage } }: CapacityEstimate): string[] {
  if (hosts === 1) return []
  if (outage.seconds === undefined) return ['An outage of one host does not fill the other disks.']
  const { seconds, bytesPerSecond } = outage
  const time = seconds < outageSecondsAmple ? timeText(seconds) : `${countText(Math.floor(seconds / 86_400))} days`
  const share = `${Number((100 * plan.shortLivedShare).toPrecision(3))} %`
  const healing = hosts === 3 && plan.n === 3 ? 'healing with a spare host or healToTwo' : 'healing'
  return [
    `If one host is down, the other disks fill up in about ${time}. Expired and deleted data is not erased during an outage, so disk use on each host grows by ${bytesText(3_600 * bytesPerSecond, 'decimal')} an hour if ${share} of the writes create short-lived keys: see --short-lived-share.`,
    ...(seconds < outageSecondsAmple
      ? [`If an operator may need longer than that to respond, use larger disks, or turn on ${healing}.`]
      : [])
  ]
}

function resourceRows({ plan, host, use }: CapacityEstimate): string[][] {
  const percent = (share: number): string => `${(share * 100).toFixed(share < 0.1 ? 1 : 0)} %`
  const { disk, memory } = host
  return [
    [
      'CPU',
      `${use.cpu.needed.toFixed(2)} cores`,
      `${plan.hostCpu}`,
      percent(use.cpu.needed / plan.hostCpu),
      `put ${host.putUs.toFixed(0)} µs, get ${host.getUs.toFixed(0)} µs, summed over all hosts`
    ],
    [
      'memory',
      bytesText(use.memory.needed, 'decimal'),
      bytesText(plan.hostMemory, 'decimal'),
      percent(use.memory.needed / plan.hostMemory),
      partsText(memory)
    ],
    [
      'disk',
      bytesText(use.disk.needed, 'decimal'),
      bytesText(plan.hostDisk, 'decimal'),
      percent(use.disk.needed / plan.hostDisk),
      partsText(disk)
    ],
    [
      'IOPS',
      countText(use.iops.needed),
      countText(plan.hostIops),
      percent(use.iops.needed / plan.hostIops),
      partsText(host.iops, countText)
    ],
    [
      'network',
      `${bytesText(use.network.needed, 'decimal')}/s`,
      `${bytesText(plan.hostNetwork, 'decimal')}/s`,
      percent(use.network.needed / plan.hostNetwork),
      'in each direction'
    ]
  ]
}

/** See docs/capacity.md, What breaks first. */
const hostsAdvisedMax = 300
const tooManyHosts = `A cluster of over ${hostsAdvisedMax} hosts may not work: use larger hosts, or several clusters.`

const overBudgetTexts = Object.freeze({
  keyIndexes: 'The key indexes may not fit in memory, which slows listings: raise keyIndexBytes.',
  expiryLists:
    'The lists of expiring keys do not fit in memory, so erasing expired keys requires more scanning: use more or larger hosts.',
  tombstoneLists: 'The lists of tombstones do not fit in memory, so purges scan their buckets: use more or larger hosts.'
})

function warningsOf({ plan, hosts, host }: CapacityEstimate): string[] {
  const pairBytes = plan.keyBytes + plan.valueBytes
  const tooLarge = `By default, hosts refuse key-value pairs larger than ${bytesText(limits.pairBytesDefault)}: raise pairBytesMax.`
  return [
    ...(plan.growthPerYear > 0 && plan.years === 0 ? ['--growth-per-year has no effect without --years.'] : []),
    ...(hosts > hostsAdvisedMax ? [tooManyHosts] : []),
    ...(pairBytes > limits.pairBytesDefault ? [tooLarge] : []),
    ...host.overBudget.map(holder => overBudgetTexts[holder])
  ]
}

const resourceNames = Object.freeze({
  cpu: 'CPU',
  memory: 'memory',
  disk: 'disk space',
  network: 'network bandwidth',
  iops: 'disk operations'
})

const partNames: Readonly<Record<string, string>> = Object.freeze({
  hotCache: 'hot cache',
  memoryTable: 'memory table',
  trees: 'Merkle trees',
  routes: 'NATS routes',
  parts: 'parts of the table',
  pageTables: 'page tables',
  pages: 'pages being written',
  pageCache: 'page cache',
  keyIndexes: 'key indexes',
  expiryLists: 'lists of expiries',
  tombstoneLists: 'lists of tombstones',
  logFlushes: 'log flushes',
  tableWrites: 'table writes',
  coldReads: 'cold reads',
  waiting: 'freed pages'
})

function countText(count: number): string {
  return Math.ceil(count).toLocaleString('en-US')
}

function partsText(parts: Readonly<Record<string, number>>, textOf = (bytes: number) => bytesText(bytes, 'decimal')): string {
  return Object.entries(parts)
    .filter(([, amount]) => amount > 0)
    .map(([name, amount]) => joined(`${partNames[name] ?? name} ${textOf(amount)}`))
    .join(', ')
}

function timeText(seconds: number): string {
  if (seconds < 120) return `${Math.ceil(seconds)} s`
  return seconds < 7_200 ? `${Math.round(seconds / 60)} minutes` : `${Math.round(seconds / 3_600)} hours`
}
