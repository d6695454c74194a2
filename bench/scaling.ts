/*
 * How does a cluster perform with 3 to 1,000 hosts, and which limit does it reach first? Messages are counted in simulated
 * clusters, with the real actors on virtual time. Throughput is computed from these counts and from service times measured on a
 * small cluster (docs/scaling.md).
 *   node build/bench/scaling.js [--hosts 3,5,10,30,100] [--operations 200] [--seconds 60] [--partitions 256] [--seed 1] [--quick]
 *     [--service FILE] [--cores 2] [--value-bytes 100] [--in-flight 85] [--clients 1] [--plot FILE] [--json]
 * --quick: few hosts, and no large rings
 * --service: a JSON file with fields of `ServiceTimes` that were measured on another machine
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { flagValue } from './flag-value.ts'
import { type ClusterPlan, partitionsFor, planDefaults } from './scaling/cluster-plan.ts'
import { clusterLimits, exceededAt } from './scaling/cluster-limits.ts'
import { type CountedRow, countedRow, ringRow } from './scaling/counted-row.ts'
import { type Prediction, predict } from './scaling/prediction.ts'
import { scalingPlot } from './scaling/scaling-plot.ts'
import { countedTable, limitTable, predictionTable, ringTable, sizeTable } from './scaling/scaling-tables.ts'
import { type ServiceTimes, serviceTimes } from './scaling/service-times.ts'

const question = 'How does a cluster perform with 3 to 1,000 hosts, and which limit does it reach first?'
/** Share of reads that ask all owners. Equals `readRepairChance` in `simulation/simulated-cluster.ts`. */
const readRepairOfSimulation = 0.1
const predictedHosts = [3, 10, 30, 100, 300, 1_000]
const ringSizes = [
  [100, 256],
  [1_000, 256],
  [100, 1_024],
  [300, 4_096],
  [1_000, 4_096],
  [1_000, 16_384]
] as const
const quickRings = 3

function number(name: string, fallback: number): number {
  const given = flagValue(`--${name}`)
  const value = given === undefined ? fallback : Number(given)
  if (!Number.isFinite(value) || value <= 0) throw new RangeError(`--${name} is ${given}: use a number above 0`)
  return value
}

const isQuick = process.argv.includes('--quick')
const asJson = process.argv.includes('--json')
const hosts = (flagValue('--hosts') ?? (isQuick ? '3,5,10' : '3,5,10,30,100')).split(',').map(Number)
const serviceFile = flagValue('--service')
const times: ServiceTimes = {
  ...serviceTimes,
  ...(serviceFile === undefined ? {} : (JSON.parse(readFileSync(serviceFile, 'utf8')) as Partial<ServiceTimes>))
}
const partitions = number('partitions', planDefaults.partitions)
const given = {
  ...planDefaults,
  partitions,
  coresPerHost: number('cores', planDefaults.coresPerHost),
  valueBytes: number('value-bytes', planDefaults.valueBytes),
  inFlightPerHost: number('in-flight', planDefaults.inFlightPerHost),
  clientsPerHost: number('clients', planDefaults.clientsPerHost)
}
const unchanged = (count: number): ClusterPlan => ({ ...given, hosts: count })
const withFittedPartitions = (count: number): ClusterPlan => ({
  ...given,
  hosts: count,
  partitions: partitionsFor(count, given.replicas)
})

const show = (line: string): void => void (asJson || process.stdout.write(`${line}\n`))
const modelOf = (row: CountedRow): Prediction =>
  predict({ ...unchanged(row.hosts), partitions: row.partitions, readRepairChance: readRepairOfSimulation }, times)

show(question)
const counted = hosts.map(count =>
  countedRow({
    hosts: count,
    partitions,
    replicas: given.replicas,
    seed: number('seed', 1),
    operations: number('operations', 200),
    seconds: number('seconds', 60)
  })
)
show('\nCounted in the simulation / predicted by the model, per operation and per idle host\n')
show(countedTable(counted, modelOf))
const rings = ringSizes
  .slice(0, isQuick ? quickRings : ringSizes.length)
  .map(([count, size]) => ringRow(count, size, given.replicas))
show('\nRings, computed once each\n')
show(ringTable(rings, times))
const atDefault = predictedHosts.map(count => predict(unchanged(count), times))
const atFitted = predictedHosts.map(count => predict(withFittedPartitions(count), times))
show(`\nPredicted, ${partitions} partitions\n`)
show(predictionTable(atDefault))
show('\nPredicted, partitions chosen for the number of hosts\n')
show(predictionTable(atFitted))
show('\nPredicted sizes, partitions chosen for the number of hosts\n')
show(sizeTable(atFitted, times))
show('\nNumber of hosts at which each limit is exceeded\n')
show(limitTable({ [`${partitions} partitions`]: unchanged, 'chosen for the size': withFittedPartitions }, times))
const plot = flagValue('--plot')
if (plot !== undefined) writeFileSync(plot, scalingPlot(atFitted, counted))
if (asJson) process.stdout.write(`${JSON.stringify(report(), undefined, 2)}\n`)

function report(): object {
  const shown = ({ exceeded, ...prediction }: Prediction): object => ({
    ...prediction,
    passed: exceeded.map(({ name }) => name)
  })
  return {
    question,
    machine: { cpu: cpus()[0]?.model ?? '', cores: cpus().length, node: process.version },
    times,
    counted: counted.map(row => ({ ...row, model: shown(modelOf(row)) })),
    rings,
    predicted: [...atDefault, ...atFitted].map(shown),
    limits: clusterLimits.map(limit => ({
      name: limit.name,
      formula: limit.formula,
      effect: limit.effect,
      hosts: exceededAt(limit, unchanged, times) ?? null,
      hostsWithFittedPartitions: exceededAt(limit, withFittedPartitions, times) ?? null
    }))
  }
}
