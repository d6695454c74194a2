import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as wait } from 'node:timers/promises'
import type { Store } from '../../api/client/store.ts'
import { until } from '../../bench/targets/waiting.ts'
import { limits } from '../../model/limits.ts'
import { type ChaosCluster, readyMsMax } from '../chaos-cluster.ts'
import type { ChaosHost } from '../chaos-host.ts'
import { checkNothingOwed } from '../datacenters.ts'
import { type DistantLink, insertDistantLink } from '../distant-link.ts'
import { type Stage, withStore } from '../scenario.ts'
import { eachOf } from '../shell.ts'
import { Tally } from '../tally.ts'
import { codeOf } from '../workload.ts'

const roundTripMs = 80
/** 2 Mbit/s and 100 Mbit/s. */
const [narrowBytesPerSecond, wideBytesPerSecond] = [250_000, 12_500_000]
/** The large ones leave room for the bucket and the key. */
const [smallBytes, largeBytes] = [8_000, limits.pairBytesCeiling - 32]
/** At this rate, one large value of each host takes longer than gossip and the gateways' pings wait. */
const narrowerBytesPerSecond = narrowBytesPerSecond / 2
const phaseMs = 20_000
/** Bytes that would fill the link for a phase. */
const phaseBytes = (narrowBytesPerSecond * phaseMs) / 1000
const confirmedShareMin = 0.75
/** Without this limit, a sender that leaves the link idle would pass. */
const usedShareMin = 0.5
const callsAtATime = 16
const pollMs = 1_000
const bucket = 'narrow'

export const narrowLinkFlags = { 'pair-bytes-max': limits.pairBytesCeiling }

/**
 * dc1 delivers random values to dc2 over a narrow link with TLS: first the backlog of a cut, then a burst of the largest values, then
 * while clients write twice what the link carries. Most bytes on the link have to be confirmed writes, no gateway may be closed, and
 * no host may count as down. In the end dc2 has every value.
 */
export async function narrowLink(stage: Stage): Promise<void> {
  const { cluster, report } = stage
  await withStore(stage, async store => {
    const writer = new RandomWriter(store)
    const link = await insertDistantLink(stage, roundTripMs)
    const isCutKnown = async (): Promise<boolean> => {
      const views = await Promise.all(cluster.hosts.map(host => cluster.viewOf(host)))
      return views.every(view => view?.hosts.filter(({ state }) => state === 'down').length === cluster.hosts.length / 2)
    }
    await until('each datacenter considers the other down', isCutKnown, readyMsMax)
    await until('the metrics count the hosts that are down', async () => (await downsCounted(cluster)) > 0)
    await eachOf(Array.from({ length: phaseBytes / smallBytes }), callsAtATime, () => writer.write(smallBytes))
    report.say(`dc1 owes ${await owedKeys(cluster)} keys, and the link returns`)
    await link.setRate(narrowBytesPerSecond)
    // The link is idle until the hosts have connected again.
    await until('dc1 sends again', async () => (await link.bytesFrom('dc1')) > narrowBytesPerSecond / 2, readyMsMax)
    await checkPhase(stage, link, writer, 'catching up', smallBytes, () => drain(cluster, 1.5 * phaseMs))
    // Each phase counts values of one size.
    await drain(cluster, phaseMs)
    await link.setRate(narrowerBytesPerSecond)
    await checkPhase(stage, link, writer, 'large values', largeBytes, async () => {
      await eachOf(Array.from({ length: Math.ceil(phaseBytes / largeBytes) }), callsAtATime, () => writer.write(largeBytes))
      await drain(cluster, 5 * phaseMs)
    })
    await link.setRate(narrowBytesPerSecond)
    const writeTwice = () => writer.writeEvenly((2 * phaseBytes) / smallBytes, smallBytes, phaseMs)
    await checkPhase(stage, link, writer, 'twice its load', smallBytes, writeTwice)
    report.figure('writes', writer.tally.figures())
    if (writer.tally.failed > 0) report.violate(`D6: ${writer.tally.failed} writes of dc1 failed: ${writer.tally.reasons[0]}`)
    await link.setRate(wideBytesPerSecond)
    await checkNothingOwed(stage, performance.now())
    const missing = await withStore(stage, distant => writer.countMissingIn(distant), 'dc2')
    if (missing > 0) report.violate(`I5: dc2 lacks ${missing} of ${writer.tally.succeeded} acknowledged values`)
  })
}

/** Waits until dc1 owes nothing, or the time is over. */
async function drain(cluster: ChaosCluster, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs
  while (performance.now() < endMs && (await owedKeys(cluster)) > 0) await wait(pollMs)
}

async function checkPhase(
  { cluster, report }: Stage,
  link: DistantLink,
  writer: RandomWriter,
  name: string,
  valueBytes: number,
  phase: () => Promise<void>
): Promise<void> {
  const sample = async () => ({
    confirmed: writer.tally.succeeded - (await owedKeys(cluster)),
    bytes: await link.bytesFrom('dc1'),
    atMs: performance.now(),
    downs: await downsCounted(cluster),
    gateways: gatewaysOf(cluster)
  })
  const before = await sample()
  await phase()
  const after = await sample()
  const [confirmed, bytes, downs] = [after.confirmed - before.confirmed, after.bytes - before.bytes, after.downs - before.downs]
  const closings = before.gateways.filter(each => !after.gateways.includes(each)).length
  const seconds = (after.atMs - before.atMs) / 1000
  const confirmedShare = (confirmed * valueBytes) / Math.max(1, bytes)
  const usedShare = bytes / (seconds * link.bytesPerSecond)
  report.figure(name, {
    seconds: Math.round(seconds),
    confirmed_writes: confirmed,
    confirmed_percent: percent(confirmedShare),
    link_used_percent: percent(usedShare),
    considered_down: downs,
    gateways_closed: closings
  })
  if (confirmedShare < confirmedShareMin)
    report.violate(
      `${name}: ${percent(confirmedShare)} % of the bytes were confirmed writes, under ${percent(confirmedShareMin)} %`
    )
  if (usedShare < usedShareMin)
    report.violate(`${name}: ${percent(usedShare)} % of the link was used, under ${percent(usedShareMin)} %`)
  if (downs > 0) report.violate(`${name}: a live host was considered down ${downs} times`)
  if (before.gateways.length === 0) report.violate(`${name}: no gateway connection was open`)
  if (closings > 0) report.violate(`${name}: ${closings} of ${before.gateways.length} gateway connections were closed`)
}

function owedKeys(cluster: ChaosCluster): Promise<number> {
  return totalOf(cluster.hostsOf('dc1'), 'owed_keys')
}

/** Polling the views would miss a host that is considered down only for a moment. */
function downsCounted({ hosts }: ChaosCluster): Promise<number> {
  return totalOf(hosts, 'gossip_downs_total')
}

/** Reads each host's own metrics, so that the question does not cross the link. */
async function totalOf(hosts: readonly ChaosHost[], name: string): Promise<number> {
  const metrics = await Promise.all(hosts.map(host => host.metrics()))
  return metrics.reduce((sum, metric) => sum + metric(name), 0)
}

/** Both ends of each open connection from a host to a gateway, as the kernel lists them. */
function gatewaysOf({ hosts }: ChaosCluster): string[] {
  const established = '01'
  return hosts.flatMap(({ pid, place }) =>
    readFileSync(`/proc/${pid}/net/tcp`, 'utf8')
      .split('\n')
      .flatMap(line => {
        const [, from, to = '', state] = line.trim().split(/ +/)
        return state === established && Number.parseInt(to.slice(-4), 16) === place.gatewayPort ? `${from} ${to}` : []
      })
  )
}

function percent(share: number): number {
  return Math.floor(100 * share)
}

/** Writes values that do not compress, each under a new key, so that every write has to cross the link in full. */
class RandomWriter {
  readonly tally = new Tally()
  readonly #store: Store
  readonly #acknowledged = new Map<string, Buffer>()
  #keys = 0

  constructor(store: Store) {
    this.#store = store
  }

  async write(valueBytes: number): Promise<void> {
    const [key, value, startMs] = [`k${this.#keys++}`, randomBytes(valueBytes), performance.now()]
    try {
      await this.#store.bucket<Uint8Array>(bucket).put(key, value)
      this.#acknowledged.set(key, value)
      this.tally.success(startMs)
    } catch (error) {
      this.tally.failure(codeOf(error), startMs, (error as Error).message)
    }
  }

  /** Keeps its pace, however long the writes take. */
  async writeEvenly(count: number, valueBytes: number, spanMs: number): Promise<void> {
    await Promise.all(
      Array.from({ length: count }, (_, index) => wait((index * spanMs) / count).then(() => this.write(valueBytes)))
    )
  }

  async countMissingIn(store: Store): Promise<number> {
    let missing = 0
    await eachOf(this.#acknowledged, callsAtATime, async ([key, value]) => {
      const found = await store.bucket<Uint8Array>(bucket).get(key, { consistency: 'local_quorum' })
      if (found === undefined || !value.equals(found.value)) missing++
    })
    return missing
  }
}
