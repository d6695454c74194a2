import { groupedBy } from '../grouping.ts'
import type { Member } from '../membership/membership.ts'
import { ringOf, type RingOptions } from '../ring/ring.ts'
import { gainsOf } from './plan-preview.ts'
import { afterChange } from './plan.ts'
import { atTurn, membershipEpoch } from './ring-change.ts'

/** Numbers of partition replicas, by the name of their host. */
export interface Inheritance {
  readonly owned: ReadonlyMap<string, number>
  /** Hosts that gain nothing are left out. */
  readonly gained: ReadonlyMap<string, number>
}

/** The latest result for each shape. Healing asks in every round of gossip, and a large ring takes longer than a round. */
const latest = new WeakMap<RingOptions, { readonly question: string; readonly inheritance: Inheritance }>()

/** What each host owns now, and what it would have to fetch if the subject were removed. */
export function inheritanceOf({ uid }: Member, members: readonly Member[], shape: RingOptions): Inheritance {
  const rows = atTurn(members, undefined)
  const question = `${uid} ${membershipEpoch(rows)}`
  const known = latest.get(shape)
  if (known?.question === question) return known.inheritance
  const before = ringOf(rows, shape)
  const gains = gainsOf(before, ringOf(afterChange({ kind: 'remove', uid }, rows), shape))
  const inheritance = { owned: countsOf(before.owners.flat()), gained: countsOf(gains.map(({ host }) => host)) }
  latest.set(shape, { question, inheritance })
  return inheritance
}

/** Mean size of a partition's replica at the hosts that have measured their disks. */
export function replicaBytesOf(hosts: readonly Member[], owned: Inheritance['owned']): number {
  const measured = hosts.filter(({ healing }) => healing?.disk !== undefined)
  const replicas = measured.reduce((sum, { name }) => sum + (owned.get(name) ?? 0), 0)
  return measured.reduce((sum, { healing }) => sum + healing!.disk!.dataBytes, 0) / Math.max(1, replicas)
}

/** How often each name occurs. */
export function countsOf(names: readonly string[]): Map<string, number> {
  return new Map([...groupedBy(names, name => name)].map(([name, { length }]) => [name, length]))
}
