import { setTimeout as wait } from 'node:timers/promises'
import type { ReachOfHosts } from '../../ops/reach/reach.ts'
import { checkHealed, type Stage, startLoad } from '../scenario.ts'

const calmMs = 20_000
const cutMs = 30_000
const lookMs = 250
const slowdownMax = 5
const reachMsMax = 5_000
const [a, b] = [1, 2]

/** Two hosts cannot reach each other, but all others reach both. No host is considered down, and requests stay fast (I20). */
export async function pairCut(stage: Stage): Promise<void> {
  const { cluster, report } = stage
  const load = await startLoad(stage)
  await wait(calmMs)
  const before = load.phase()
  report.figure('before', before.figures())
  const cuts = [
    { from: a, to: b, loss: 'all' },
    { from: b, to: a, loss: 'all' }
  ] as const
  await cluster.network?.cut(cuts)
  report.say(`host-${a} and host-${b} cannot reach each other any more`)
  const changes = await watchViews(stage, cutMs)
  await checkReported(stage)
  const during = load.phase()
  report.figure('while they are cut', during.figures())
  report.figure('changes of state', Object.fromEntries(changes))
  await cluster.network?.reconnect(cuts)
  await load.stop()
  report.violate(...load.violations)
  const ratio = during.percentile(0.99) / before.percentile(0.99)
  report.figure('p99 of normal', Math.round(ratio * 100) / 100)
  if (ratio > slowdownMax)
    report.violate(`I20: p99 was ${ratio.toFixed(1)} × of normal while a pair was cut; the limit is ${slowdownMax}`)
  for (const [change, count] of changes) report.violate(`I20: ${change}, ${count} times, while a pair was cut`)
  await checkHealed(stage)
}

/** A third host knows that the two do not reach each other. */
async function checkReported({ cluster, report }: Stage): Promise<void> {
  const { pairs } = await cluster.host(3).ask<ReachOfHosts>('/api/v1/reach', reachMsMax)
  const cut = pairs.filter(({ probes }) => probes.state !== 'directly').map(({ from, to }) => `${from} → ${to}`)
  report.figure('reported as cut', cut)
  const wanted = [`host-${a} → host-${b}`, `host-${b} → host-${a}`]
  if (cut.sort().join() !== wanted.join())
    report.violate(`/api/v1/reach reported ${cut.join(', ') || 'nothing'} while a pair was cut`)
}

/** Counts how often a host stops considering another one up. */
async function watchViews({ cluster }: Stage, forMs: number): Promise<Map<string, number>> {
  const changes = new Map<string, number>()
  const states = new Map<string, string>()
  const endMs = performance.now() + forMs
  while (performance.now() < endMs) {
    const views = await Promise.all(cluster.hosts.map(async host => ({ host, view: await cluster.viewOf(host) })))
    for (const { host, view } of views) {
      for (const { name, state } of view?.hosts ?? []) {
        const pair = `${host.name} sees ${name}`
        const before = states.get(pair) ?? 'up'
        states.set(pair, state)
        if (before === state || state === 'up') continue
        const change = `${pair} ${before} → ${state}`
        changes.set(change, (changes.get(change) ?? 0) + 1)
      }
    }
    await wait(lookMs)
  }
  return changes
}
