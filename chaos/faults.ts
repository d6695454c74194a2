import { setTimeout as wait } from 'node:timers/promises'
import type { Random } from '../runtime/random.ts'
import type { ChaosCluster } from './chaos-cluster.ts'
import type { Ground } from './ground.ts'
import type { Cut, Loss } from './network.ts'
import type { FaultKind } from './options.ts'

/** One fault, completely drawn in advance. The same seed gives the same faults, whatever the cluster does. */
export interface PlannedFault {
  readonly kind: FaultKind
  readonly atMs: number
  readonly durationMs: number
  /** Candidates, in order of preference. Hosts that are under another fault are skipped. */
  readonly hosts: readonly number[]
  /** Number of hosts that are affected. */
  readonly count: number
  readonly cuts: readonly Cut[]
  /** The exact fault, if its kind has several variants. */
  readonly variant: string
}

const startMsMin = 500
const gapMsMin = 1_500
const gapMsMax = 6_000
const durationMsMin = 1_000
const durationMsMax = 20_000
const pauseMsMax = 30_000
const hourMs = 3_600_000

/** What a kind of fault requires of the machine. Kinds that are not listed work everywhere. */
const needs: Readonly<Partial<Record<FaultKind, keyof Ground>>> = Object.freeze({
  partition: 'network',
  'one-way': 'network',
  'non-transitive': 'network',
  loss: 'network',
  links: 'network',
  'disk-full': 'disks',
  power: 'disks'
})

/** Why a kind of fault cannot be injected on this machine. */
export function obstacleOf(kind: FaultKind, ground: Ground): string | undefined {
  const needed = needs[kind]
  return needed === undefined ? undefined : ground[needed]
}

/** @param spanMs time in which faults begin; all but the last ones also end within it */
export function planFaults(kinds: readonly FaultKind[], hosts: number, spanMs: number, random: Random): PlannedFault[] {
  const plan: PlannedFault[] = []
  if (kinds.length === 0) return plan
  const bag: FaultKind[] = []
  for (let atMs = startMsMin + random.below(gapMsMin); atMs < spanMs; atMs += gapMsMin + random.below(gapMsMax - gapMsMin)) {
    // Every kind occurs once before any is repeated.
    if (bag.length === 0) bag.push(...shuffle(kinds.length, random).map(number => kinds[number - 1]!))
    const kind = bag.pop()!
    const longest = Math.min(kind === 'pause' ? pauseMsMax : durationMsMax, Math.max(spanMs / 4, 2 * durationMsMin))
    const durationMs = Math.floor(durationMsMin + random.next() ** 2 * (longest - durationMsMin))
    plan.push({ kind, atMs, durationMs, ...drawn(kind, hosts, random) })
  }
  return plan
}

type Drawn = Pick<PlannedFault, 'hosts' | 'count' | 'cuts' | 'variant'>

function drawn(kind: FaultKind, hosts: number, random: Random): Drawn {
  const shuffled = shuffle(hosts, random)
  const minority = 1 + random.below(Math.max(1, Math.floor(hosts / 2)))
  return draws[kind](shuffled, minority, random)
}

const hostFault = (hosts: readonly number[], count: number, variant = ''): Drawn => ({ hosts, count, cuts: [], variant })
const networkFault = (hosts: readonly number[], cuts: readonly Cut[], variant = ''): Drawn => ({
  hosts,
  count: hosts.length,
  cuts,
  variant
})

/** Draws a fault of each kind from the shuffled hosts and the size of a minority. */
const draws: Readonly<Record<FaultKind, (hosts: readonly number[], minority: number, random: Random) => Drawn>> = Object.freeze({
  kill: (hosts, minority) => hostFault(hosts, minority),
  nats: hosts => hostFault(hosts, 1),
  thread: (hosts, _, random) => hostFault(hosts, 1, pick(['exit', 'block', 'throw'], random)),
  pause: (hosts, _, random) => hostFault(hosts, 1, pick(['both', 'host', 'nats'], random)),
  clock: (hosts, _, random) => hostFault(hosts, 1, `${Math.floor((random.next() * 2 - 1) * hourMs)} ms`),
  'disk-full': (hosts, minority) => hostFault(hosts, Math.min(minority, 2)),
  power: (hosts, _, random) => hostFault(hosts, random.next() < 0.4 ? hosts.length : 1),
  partition(hosts, minority) {
    const some = hosts.slice(0, minority)
    return networkFault(some, cutsBetween(some, hosts.slice(minority), 'both', 'all'))
  },
  'one-way'(hosts, _, random) {
    const [first, second] = hosts as [number, number]
    return random.next() < 0.5
      ? networkFault([first, second], cutsBetween([first], [second], 'away', 'all'), 'pair')
      : networkFault([first], cutsBetween([first], hosts.slice(1), 'away', 'all'), 'hears, is not heard')
  },
  'non-transitive'(hosts) {
    const pair = hosts.slice(0, 2)
    return networkFault(pair, cutsBetween(pair.slice(0, 1), pair.slice(1), 'both', 'all'))
  },
  loss(hosts, _, random) {
    const loss = pick([4, 8, 16] as const, random)
    return networkFault(hosts.slice(0, 1), cutsBetween(hosts.slice(0, 1), hosts.slice(1), 'both', loss), `one packet in ${loss}`)
  },
  links(hosts, _, random) {
    const direction = pick(['both', 'away'] as const, random)
    const loss = pick(['all', 'all', 2] as const, random)
    const others = random.next() < 0.5 ? hosts.slice(1, 2) : hosts.slice(1)
    const cuts = cutsBetween(hosts.slice(0, 1), others, direction, loss).map(cut => ({ ...cut, isDirect: true }))
    const what = loss === 'all' ? 'nothing passes' : `one packet in ${loss} is lost`
    return networkFault(
      hosts.slice(0, 1 + (others.length === 1 ? 1 : 0)),
      cuts,
      `${what}, ${direction === 'both' ? 'both ways' : 'one way'}`
    )
  }
})

function cutsBetween(some: readonly number[], others: readonly number[], direction: 'both' | 'away', loss: Loss): Cut[] {
  return some.flatMap(one =>
    others.flatMap(other => [{ from: one, to: other, loss }, ...(direction === 'both' ? [{ from: other, to: one, loss }] : [])])
  )
}

/**
 * Injects a fault, waits, and reverts it.
 * @param onInjected receives the affected hosts; none if too many are under another fault
 */
export async function carryOut(
  fault: PlannedFault,
  cluster: ChaosCluster,
  busy: Set<number>,
  onInjected: (hosts: readonly number[]) => void
): Promise<void> {
  if (fault.cuts.length > 0) {
    onInjected(fault.hosts)
    await cluster.network?.cut(fault.cuts)
    await wait(fault.durationMs)
    return await cluster.network?.reconnect(fault.cuts)
  }
  const free = fault.hosts.filter(number => !busy.has(number)).slice(0, fault.count)
  // Cutting the power of all hosts only counts if none is exempt.
  const hosts = fault.kind === 'power' && free.length < fault.count ? [] : free
  onInjected(hosts)
  for (const number of hosts) busy.add(number)
  try {
    await Promise.all(hosts.map(number => begin(fault, cluster, number)))
    if (fault.kind === 'power' && hosts.length > 0) await cluster.losePower(hosts)
    await wait(fault.durationMs)
    for (const number of hosts) end(fault, cluster, number)
  } finally {
    for (const number of hosts) busy.delete(number)
  }
}

async function begin({ kind, variant, durationMs }: PlannedFault, cluster: ChaosCluster, number: number): Promise<void> {
  const host = cluster.host(number)
  switch (kind) {
    case 'kill':
      return host.kill(durationMs)
    case 'nats':
      host.killNats()
      return
    case 'pause':
      return host.freeze(variant as 'both' | 'host' | 'nats')
    case 'thread':
      return host.inject({
        thread: 'data-0',
        fault: variant === 'throw' ? { kind: 'throw', times: 3 } : { kind: variant as 'exit' | 'block' }
      })
    case 'disk-full':
      return await cluster.disks[number - 1]?.fill()
    case 'clock':
      return cluster.setClock(number, Number.parseInt(variant))
    default:
  }
}

function end({ kind }: PlannedFault, cluster: ChaosCluster, number: number): void {
  const host = cluster.host(number)
  if (kind === 'pause') host.thaw()
  else if (kind === 'disk-full') cluster.disks[number - 1]?.free()
  else if (kind === 'clock') cluster.setClock(number, 0)
  else if (kind === 'power') host.up()
}

/** @param hosts affected hosts; empty if the fault was skipped because they were under other faults */
export function textOf({ kind, atMs, durationMs, variant }: PlannedFault, hosts: readonly number[]): string {
  const what = variant === '' ? kind : `${kind} (${variant})`
  const targets =
    hosts.length === 0 ? 'skipped: its hosts are under other faults' : hosts.map(number => `host-${number}`).join(', ')
  return `${(atMs / 1000).toFixed(1).padStart(6)} s  ${what}, ${(durationMs / 1000).toFixed(1)} s: ${targets}`
}

function shuffle(count: number, random: Random): number[] {
  const numbers = Array.from({ length: count }, (_, index) => index + 1)
  for (let at = count - 1; at > 0; at--) {
    const other = random.below(at + 1)
    ;[numbers[at], numbers[other]] = [numbers[other]!, numbers[at]!]
  }
  return numbers
}

function pick<T>(items: readonly T[], random: Random): T {
  return items[random.below(items.length)]!
}
