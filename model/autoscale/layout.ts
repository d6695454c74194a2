import type { Member } from '../membership/membership.ts'
import { quorumOf } from '../quorum.ts'
import { ringOf, type RingOptions } from '../ring/ring.ts'

/** What the autoscaler needs to know of a ring, present or imagined. */
export interface Layout {
  readonly hosts: readonly LaidHost[]
  /** The zones that hold a quorum of some partition. */
  readonly quorumZones: readonly string[]
}

export interface LaidHost extends Pick<Member, 'name' | 'weight'> {
  /** The share of all partitions that it holds, 0 to 1. */
  readonly share: number
}

/** Layouts that are already computed, since each check weighs the same steps. They all belong to one cluster. */
export type KnownLayouts = Map<string, Layout>

const knownLayoutsMax = 128
/** A ring with more partitions has nearly the same shares, and many such rings would hold gossip up. */
const partitionsMax = 1024

/** @param members all are up */
export function layoutOf(members: readonly Member[], shape: RingOptions, known: KnownLayouts): Layout {
  const key = JSON.stringify(members.map(({ name, place, zone, weight, seat }) => [name, place, zone, weight, seat]))
  const layout = known.get(key) ?? computed(members, shape)
  if (known.size >= knownLayoutsMax) known.clear()
  known.set(key, layout)
  return layout
}

function computed(members: readonly Member[], shape: RingOptions): Layout {
  const { owners } = ringOf(members, { ...shape, partitions: Math.min(shape.partitions, partitionsMax) })
  const hosts = new Map(members.map(({ name, zone, weight }) => [name, { name, zone, weight, share: 0 }]))
  const quorumZones = new Set<string>()
  for (const names of owners) {
    const own = names.map(name => hosts.get(name)!)
    for (const host of own) {
      host.share += 1 / owners.length
      if (own.filter(({ zone }) => zone === host.zone).length >= quorumOf(own.length)) quorumZones.add(host.zone)
    }
  }
  return { hosts: [...hosts.values()], quorumZones: [...quorumZones] }
}

/** The share that a unit of weight carries: on average, and at the host where it is highest. */
export function burdenOf({ hosts }: Layout): { readonly mean: number; readonly most: number } {
  const burdens = hosts.map(({ share, weight }) => share / weight)
  return { mean: burdens.reduce((sum, each) => sum + each, 0) / hosts.length, most: Math.max(...burdens) }
}
