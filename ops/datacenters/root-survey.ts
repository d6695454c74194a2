import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { keyClassesOf } from '../../actors/ring/bucket-table.ts'
import { ownersOfAll } from '../../actors/ring/floor-owners.ts'
import { classesHash, classesIn } from '../../actors/ring/key-classes.ts'
import { type HostView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { TreeReply, TreeRoot } from '../../actors/vnode/repair/merkle-protocol.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { refTo } from '../../bus/bus.ts'

/** The root of one tree at each of its owners; the hash is undefined if the owner did not tell it in time. */
type OwnersRoots = readonly { readonly dc: string; readonly hash: string | undefined }[]

/** By partition, then by class. */
export type RootSurvey = readonly (readonly OwnersRoots[])[]

const partitionsAtOnce = 128
const emptyHash = '0 0'

/** Reads the roots of the Merkle trees in all datacenters. They also show missing writes of which no host has a note. */
export async function surveyRoots(
  core: StoreCore,
  { view, table }: RingKeeperReply,
  silent: ReadonlySet<HostView>,
  timeoutMs: number
): Promise<RootSurvey> {
  const classes = keyClassesOf(table, view.replicas)
  const [counts, hash] = [classesIn(classes), classesHash(classes)]
  const question = { kind: 'roots', classes }
  const untilMs = core.now() + timeoutMs
  const rootsAt = async (host: HostView, partition: number): Promise<readonly TreeRoot[]> => {
    const leftMs = Math.floor(untilMs - core.now())
    if (leftMs <= 0 || silent.has(host)) return []
    try {
      const reply = await core.ask<TreeReply>(refTo(vnodeAddressOf(host, partition)), question, leftMs)
      return reply.kind === 'roots' && reply.classes === hash ? reply.trees : []
    } catch (error) {
      if (error instanceof StoreError) return []
      throw error
    }
  }
  const treesOf = async (partition: number): Promise<OwnersRoots[]> => {
    const owners = ownersOfAll(view, partition, Math.max(...counts))
    const roots = await Promise.all(owners.map(host => rootsAt(host, partition)))
    return counts.map(n =>
      ownersOfAll(view, partition, n).map(host => {
        const root = roots[owners.indexOf(host)]!.find(each => each.n === n)
        return { dc: host.dc, hash: root && `${root.high} ${root.low}` }
      })
    )
  }
  const survey: OwnersRoots[][] = []
  while (survey.length < view.partitions) {
    const length = Math.min(partitionsAtOnce, view.partitions - survey.length)
    survey.push(...(await Promise.all(Array.from({ length }, (_, at) => treesOf(survey.length + at)))))
  }
  return survey
}

/** Number of partitions in which an owner in `from` may hold something that no owner in `to` has. */
export function unmatchedIn(survey: RootSurvey, from: string, to: string): number {
  const isMatched = (roots: OwnersRoots): boolean => {
    const theirs = [emptyHash, ...roots.flatMap(({ dc, hash }) => (dc === to ? (hash ?? []) : []))]
    return roots.every(({ dc, hash }) => dc !== from || (hash !== undefined && theirs.includes(hash)))
  }
  return survey.filter(trees => !trees.every(isMatched)).length
}
