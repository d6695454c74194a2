import { errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { groupedBy } from '../../model/grouping.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { isDeleted } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { CutBegun, PartitionOpened } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import type { CutRequests, PageRead, PageWanted, Retried } from './cut-requests.ts'
import type { Manifest } from './manifest.ts'
import { PageSize } from './page-size.ts'
import { type PartRecord, recordsOfPart } from './part-records.ts'

export interface SurplusTerms {
  readonly requests: CutRequests
  readonly retried: Retried
  readonly directory: BackupDirectory
  readonly clock: Clock
  readonly cut: Manifest
  readonly begun: CutBegun
  readonly bucket: string | undefined
  readonly signal: AbortSignal
}

/** Keys of the cluster that are looked up in the cut at a time. */
const listedMax = 100_000
/** Partitions of the cut whose files stay open between lookups. Any others are read from their start each time. */
const cursorsMax = 8

/** The keys of one partition of the cluster that the cut lacks. The two may have different numbers of partitions. */
export async function* surplusKeys(terms: SurplusTerms, partition: number): AsyncGenerator<Key> {
  const { directory, cut } = terms
  const cursors = new Map<number, PartCursor>()
  let listed: Key[] = []
  try {
    for await (const { pairs, oversized, next } of pagesOf(terms, partition)) {
      listed.push(...pairs.flatMap(({ key, record }) => (isDeleted(decodeSiblings(record)) ? [] : key)), ...oversized)
      if (next !== undefined && listed.length < listedMax) continue
      for (const [part, keys] of groupedBy(listed.sort(), key => partitionOf(positionOf(key), cut.partitions))) {
        const cursor = cursors.get(part) ?? new PartCursor(recordsOfPart(directory, cut.parts[part]!, cut.partitions))
        cursors.set(part, cursor)
        for (const key of keys) if (!(await cursor.has(key))) yield key
        if (cursors.size <= cursorsMax) continue
        cursors.delete(part)
        await cursor.close()
      }
      listed = []
    }
  } finally {
    for (const cursor of cursors.values()) await cursor.close()
  }
}

/** Looks up ascending keys in one partition of a cut. */
class PartCursor {
  readonly #records: AsyncGenerator<PartRecord>
  /** Undefined at the end. */
  #key: string | undefined = ''

  constructor(records: AsyncGenerator<PartRecord>) {
    this.#records = records
  }

  async has(key: Key): Promise<boolean> {
    while (this.#key !== undefined && this.#key < key) {
      const { value, done } = await this.#records.next()
      this.#key = done === true ? undefined : value.key
    }
    return this.#key === key
  }

  async close(): Promise<void> {
    await this.#records.return(undefined)
  }
}

/** The partition is opened once, and again after each failure. */
async function* pagesOf(terms: SurplusTerms, partition: number): AsyncGenerator<PageRead> {
  const size = new PageSize(terms.clock)
  let opened: PartitionOpened | undefined
  let after: Key | undefined
  const read = async (): Promise<PageRead> => {
    try {
      opened ??= await terms.requests.open(partition)
      return await size.timed(pageOf(terms, opened, { partition, after, pairsMax: size.pairs }))
    } catch (error) {
      opened = undefined
      throw error
    }
  }
  do {
    const page = await terms.retried(read)
    yield page
    after = page.next
  } while (after !== undefined && !terms.signal.aborted)
}

async function pageOf(
  { requests, begun, bucket }: SurplusTerms,
  { epoch, owners, unread, trees }: PartitionOpened,
  place: Pick<PageWanted, 'partition' | 'after' | 'pairsMax'>
): Promise<PageRead> {
  checkReadable(begun, unread)
  const readable = owners.filter(owner => !unread.includes(owner))
  const from = trees === null ? readable : readable.slice(0, 1)
  const page = await requests.page({ ...place, epoch, from, hints: [], owing: [], bucket })
  if (page.corrupt.length === 0) return page
  throw errorOf(fault('unavailable', `damaged records on ${page.corrupt.join(', ')}: run carillon repair --wait first`))
}

/** @throws {StoreError} unavailable if an acknowledged write may be at no owner that answers, so that it would outlive the mirror */
export function checkReadable({ hosts, silent, hints, unread_max }: CutBegun, unread: readonly string[] = []): void {
  const behind = hints.map(([, target]) => hosts.find(({ uid }) => uid === target)?.name ?? 'a former member')
  const names = [...new Set([...silent, ...unread, ...behind])]
  if (names.length <= unread_max) return
  const remedy = 'start or remove the hosts that are down, and run carillon repair --wait'
  const problem = `some hosts are down or behind (${names.join(', ')})`
  throw errorOf(fault('unavailable', `--mirror needs to see every write, but ${problem}: ${remedy}`))
}
