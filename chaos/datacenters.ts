import { setTimeout as wait } from 'node:timers/promises'
import type { ReplicationShown } from '../ops/cluster/replication.ts'
import { StoreError } from '../api/requests/errors.ts'
import type { ChaosCluster } from './chaos-cluster.ts'
import type { Cut } from './network.ts'
import { type Stage, withStore } from './scenario.ts'
import { workloadBucket, workloadKey } from './load-client.ts'
import { codeOf } from './workload.ts'

/** I9 between datacenters: after healing, all replicas of both have to be equal within this time, with no writes owed. */
export const bothEqualMsMax = 60_000
const againMs = 250
/** Timeout of a request that involves every host, including those that are down. */
const askMsMax = 15_000
const eachQuorumMsMax = 4_000

/** All links between datacenters, in both directions. Links within a datacenter are not affected. */
export function linksBetween({ hosts }: ChaosCluster): Cut[] {
  const places = hosts.map(({ place }) => place)
  return places.flatMap(from =>
    places.filter(({ dc }) => dc !== from.dc).map((to): Cut => ({ from: from.number, to: to.number, loss: 'all' }))
  )
}

export interface Debt {
  readonly keys: number
  readonly oldest_seconds: number | null
}

/** Writes that each datacenter owes the others according to its own report: `dc1>dc2`. */
export async function debtsOf({ witnesses }: ChaosCluster): Promise<Record<string, Debt>> {
  const shown = await Promise.all(witnesses.map(host => host.ask<ReplicationShown>('/api/v1/replication', askMsMax)))
  const pairs = shown.flatMap((each, index) => each.pairs.filter(({ from }) => from === witnesses[index]!.place.dc))
  return Object.fromEntries(pairs.map(({ from, to, keys, oldest_seconds }) => [`${from}>${to}`, { keys, oldest_seconds }]))
}

/**
 * I13 for owed writes. After all clients have stopped, no write may remain owed, and the ledger of each host has to add up.
 * @param sinceMs time of healing, by `performance.now()`
 */
export async function checkNothingOwed({ cluster, report }: Stage, sinceMs: number): Promise<void> {
  const [witness] = cluster.witnesses
  for (;;) {
    const shown = await witness!.ask<ReplicationShown>('/api/v1/replication', askMsMax).catch(() => undefined)
    const wrong = shown === undefined ? [`${witness!.name} does not tell`] : faultsOf(shown, cluster.hosts.length)
    const tookMs = performance.now() - sinceMs
    if (wrong.length > 0 && tookMs < bothEqualMsMax) {
      await wait(againMs)
      continue
    }
    const sum = (name: 'created' | 'delivered' | 'superseded' | 'pending'): number =>
      shown?.hosts.reduce((total, host) => total + host[name], 0) ?? 0
    const [created, delivered, superseded, pending] = [sum('created'), sum('delivered'), sum('superseded'), sum('pending')]
    report.figure('owed', { created, delivered, superseded, pending, none_after_ms: pending > 0 ? null : Math.round(tookMs) })
    report.violate(...wrong.map(each => `I13: ${each}, ${Math.round(tookMs / 1000)} s after healing`))
    return
  }
}

/** @returns one line for each rule that a ledger at rest violates */
export function faultsOf({ pairs, hosts }: ReplicationShown, hostsWanted: number): string[] {
  const open = pairs.filter(({ keys }) => keys > 0).map(({ from, to, keys }) => `${from} owes ${to} ${keys} keys`)
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => `${host} does not say what it owes`)
  const unequal = hosts
    .filter(({ created, delivered, superseded, pending }) => created !== delivered + superseded + pending)
    .map(host => `what ${host.host} owes does not add up: ${JSON.stringify(host)}`)
  const few = hosts.length < hostsWanted ? [`${hosts.length} of ${hostsWanted} hosts are asked what they owe`] : []
  return [...open, ...silent, ...unequal, ...few]
}

let asked = 0

/**
 * A write that asks for a quorum of every datacenter while one is down. It has to fail, and name the missing datacenter.
 * @param isKnown whether the datacenter is already known to be down; then nothing may be stored
 */
export async function checkEachQuorum(stage: Stage, dc: string, missing: string, isKnown: boolean): Promise<void> {
  const { ledger, report } = stage
  const id = `each-${++asked}`
  const key = workloadKey('set', id)
  ledger.begin(id, key, [])
  await withStore(
    stage,
    async store => {
      try {
        await store.bucket<string>(workloadBucket.set).put(id, id, { consistency: 'each_quorum', timeoutMs: eachQuorumMsMax })
        ledger.end(id, 'acknowledged')
        report.violate(`D6: a write of ${dc} at each_quorum was acknowledged while ${missing} was down`)
      } catch (error) {
        const outcome = error instanceof StoreError ? error.outcome : 'indeterminate'
        ledger.end(id, outcome === 'refused' ? 'refused' : 'indeterminate', codeOf(error))
        const { message } = error as Error
        report.figure(`each_quorum in ${dc}, ${isKnown ? 'known' : 'not known yet'}`, { code: codeOf(error), outcome, message })
        if (!message.includes(missing))
          report.violate(`D6: a write of ${dc} at each_quorum failed without naming ${missing}: ${message}`)
        if (isKnown && (outcome !== 'refused' || codeOf(error) !== 'quorum_unavailable'))
          report.violate(
            `D6: a write of ${dc} at each_quorum, with ${missing} known to be down, was ${outcome} as ${codeOf(error)}`
          )
      }
    },
    dc
  )
}
