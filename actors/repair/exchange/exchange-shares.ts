import type { Ref } from '../../../bus/bus.ts'
import { nameOf } from '../../../model/repair/comparison.ts'
import type { RootEntry } from '../../../model/repair/root-list.ts'
import { classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { sourcesOf } from '../../ring/gained-partitions.ts'
import { type HostView, isReachable, preferenceOf, type RingView } from '../../ring/ring-view.ts'
import type { VnodeRequest, VnodeReplies } from './vnode-requests.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'

/** A tree that two hosts share: the keys of one partition whose buckets have n replicas. */
export interface Share {
  readonly partition: number
  readonly n: number
}

/** The parts of a reply, by `nameOf` their tree. */
export function answersByName<A extends readonly [partition: number, n: number, ...unknown[]]>(
  answers: readonly A[]
): ReadonlyMap<string, A> {
  return new Map(answers.map(answer => [nameOf({ partition: answer[0], n: answer[1] }), answer]))
}

/** The trees that both hosts own in the present ring. The order is the same on both. */
export function sharesOf(view: RingView, classes: KeyClasses, one: HostView, other: HostView): readonly Share[] {
  const a = view.hosts.indexOf(one)
  const b = view.hosts.indexOf(other)
  const shares: Share[] = []
  for (let partition = 0; partition < view.partitions; partition++) {
    for (const n of classesIn(classes)) {
      const owners = preferenceOf(view.owners, partition, n)
      if (owners.includes(a) && owners.includes(b)) shares.push({ partition, n })
    }
  }
  return shares
}

/** The trees that one host takes over from the other in the current ring change. */
export function gainedShares(view: RingView, classes: KeyClasses, gainer: HostView, source: HostView): readonly Share[] {
  const index = view.hosts.indexOf(gainer)
  const shares: Share[] = []
  for (let partition = 0; partition < view.partitions; partition++) {
    for (const n of classesIn(classes)) {
      if (sourcesOf(view, partition, index, n).includes(source)) shares.push({ partition, n })
    }
  }
  return shares
}

/**
 * The trees that this host owns in its datacenter's ring, among the partitions that it compares with a host of another
 * datacenter.
 */
export function sharesAcross(
  view: RingView,
  classes: KeyClasses,
  self: HostView,
  partitions: readonly number[]
): readonly Share[] {
  const index = view.hosts.indexOf(self)
  return partitions.flatMap(partition =>
    classesIn(classes).flatMap(n => (preferenceOf(view.owners, partition, n).includes(index) ? [{ partition, n }] : []))
  )
}

/**
 * The partitions to compare when one of two hosts has just come back. They are those for which the other host is the first owner
 * that stayed up. All other owners have what the returning host missed. If each sends a share of it, little remains to be
 * compared later.
 * @returns undefined if both hosts were away, or neither was
 */
export function partOfReturned(view: RingView, one: HostView, other: HostView): readonly number[] | undefined {
  if (one.isBack === other.isBack || one.dc !== other.dc) return undefined
  const helper = view.hosts.indexOf(one.isBack ? other : one)
  const wasThere = (index: number): boolean => isReachable(view.hosts[index]!) && !view.hosts[index]!.isBack
  return view.owners.flatMap((_, partition) =>
    preferenceOf(view.owners, partition, view.hosts.length).find(wasThere) === helper ? partition : []
  )
}

export function sharesWithin<S extends Share>(shares: readonly S[], partitions: readonly number[]): readonly S[] {
  const wanted = new Set(partitions)
  return shares.filter(({ partition }) => wanted.has(partition))
}

/** One request per partition, for the roots of its trees. */
export function rootAsks(host: HostView, shares: readonly Share[], classes: KeyClasses): readonly VnodeRequest[] {
  return [...new Set(shares.map(({ partition }) => partition))].map(partition => ({
    host,
    partition,
    message: (replyTo: Ref<VnodeReply>) => ({ kind: 'roots' as const, classes, replyTo })
  }))
}

/** A root of this host, with the number of its keys. */
export type OwnRoot = RootEntry & { readonly keys: number; readonly isDoubted: boolean }

/** Roots of the trees that are built for these classes. */
export function rootsOf(shares: readonly Share[], replies: VnodeReplies, classes: KeyClasses): readonly OwnRoot[] {
  const hash = classesHash(classes)
  const known = new Map<string, OwnRoot>()
  for (const reply of replies) {
    if (reply?.kind !== 'roots' || reply.classes !== hash) continue
    const { partition } = reply
    for (const root of reply.trees)
      known.set(nameOf({ partition, n: root.n }), { partition, isDoubted: reply.isDoubted === true, ...root })
  }
  return shares.flatMap(share => known.get(nameOf(share)) ?? [])
}
