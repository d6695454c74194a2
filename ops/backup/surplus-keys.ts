import { errorOf } from '../../api/client/errors.ts'
import { fault } from '../../model/fault.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { isDeleted } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { CutBegun } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import type { CutRequests, PageRead, Retried } from './cut-requests.ts'
import type { Manifest } from './manifest.ts'
import { recordsOfPart } from './part-records.ts'

export interface SurplusTerms {
  readonly requests: CutRequests
  readonly retried: Retried
  readonly directory: BackupDirectory
  readonly cut: Manifest
  readonly begun: CutBegun
  readonly bucket: string | undefined
  readonly signal: AbortSignal
}

/** Keys of the cluster that are kept in memory for one pass over the cut's files. */
const listedMax = 100_000

/** The keys of one partition of the cluster that the cut lacks. The two may have different numbers of partitions. */
export async function* surplusKeys(terms: SurplusTerms, partition: number): AsyncGenerator<Key> {
  const { directory, cut } = terms
  const listed = new Set<Key>()
  let after: Key | undefined
  do {
    const page = await terms.retried(() => pageOf(terms, partition, after))
    for (const { key, record } of page.pairs) if (!isDeleted(decodeSiblings(record))) listed.add(key)
    for (const key of page.oversized) listed.add(key)
    after = page.next
    if (after !== undefined && listed.size < listedMax) continue
    for (const part of new Set([...listed].map(key => partitionOf(positionOf(key), cut.partitions))))
      for await (const { key } of recordsOfPart(directory, cut.parts[part]!, cut.partitions)) listed.delete(key)
    yield* listed
    listed.clear()
  } while (after !== undefined && !terms.signal.aborted)
}

async function pageOf({ requests, begun, bucket }: SurplusTerms, partition: number, after: Key | undefined): Promise<PageRead> {
  const { epoch, owners, unread, trees } = await requests.open(partition)
  checkReadable(begun, unread)
  const readable = owners.filter(owner => !unread.includes(owner))
  const from = trees === null ? readable : readable.slice(0, 1)
  const page = await requests.page({ partition, epoch, after, from, hints: [], owing: [], bucket, below: undefined })
  if (page.corrupt.length === 0) return page
  throw errorOf(fault('unavailable', `${page.corrupt.join(', ')} hold damaged records: run carillon repair --wait first`))
}

/** @throws {StoreError} unavailable if an acknowledged write may be at no owner that answers, so that it would outlive the mirror */
export function checkReadable({ hosts, silent, hints, unread_max }: CutBegun, unread: readonly string[] = []): void {
  const behind = hints.map(([, target]) => hosts.find(({ uid }) => uid === target)?.name ?? 'a former member')
  const names = [...new Set([...silent, ...unread, ...behind])]
  if (names.length <= unread_max) return
  const remedy = 'start or remove the hosts that are down, and run carillon repair --wait'
  throw errorOf(fault('unavailable', `a mirror has to see every write, but ${names.join(', ')} are down or behind: ${remedy}`))
}
