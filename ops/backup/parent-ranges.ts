import type { Key } from '../../model/key.ts'
import { type KnownRange, rootOf } from '../../model/repair/known-ranges.ts'
import { MerkleTree } from '../../model/repair/merkle-tree.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import type { PartRecord } from './part-records.ts'

const rangePairsMin = 4
const rangePairsMax = 128
/** A change costs the bytes of its range. */
const rangeBytesMax = 16 * 1024
/** The known records leave some of a vnode's page for new ones. */
const knownShare = 7 / 8
const knownBytesMax = 192 * 1024
/** Ranges get shorter if more than this share of them has changed. */
const changedShareMax = 1 / 8

/** Describes a partition of the parent cut to the cluster, a page at a time. Ranges are long where changes are rare. */
export class ParentRanges {
  readonly #records: AsyncGenerator<PartRecord>
  /** Read from the files, but not yet passed by the cursor. */
  #ahead: { readonly key: Key; readonly digest: number; readonly bytes: number }[] = []
  #rangePairs = 2 * rangePairsMin

  constructor(records: AsyncGenerator<PartRecord>) {
    this.#records = records
  }

  /** The ranges for a page; none behind the parent's last key. @param after never lower than in an earlier call */
  async forPage(after: Key | undefined, pairsMax: number): Promise<KnownRange[]> {
    const count = Math.floor(pairsMax * knownShare)
    await this.#readAhead(after ?? '', count)
    const entries = this.#ahead.slice(0, count)
    const known: KnownRange[] = []
    for (let at = 0, pageBytes = 0; at < entries.length && pageBytes < knownBytesMax; ) {
      const [tree, endBytes] = [new MerkleTree(1), pageBytes + rangeBytesMax]
      while (at < entries.length && tree.keys < this.#rangePairs && pageBytes < endBytes) {
        const { key, digest, bytes } = entries[at++]!
        tree.add(key, digest)
        pageBytes += bytes
      }
      known.push([entries[at - 1]!.key, rootOf(tree)])
    }
    return known
  }

  /** Call with the numbers of ranges that a page was asked for, and that it left out. */
  adapt(asked: number, same: number): void {
    if (same === asked) this.#rangePairs = Math.min(rangePairsMax, this.#rangePairs * 2)
    else if (asked - same > asked * changedShareMax) this.#rangePairs = Math.max(rangePairsMin, this.#rangePairs / 2)
  }

  async close(): Promise<void> {
    await this.#records.return(undefined)
  }

  async #readAhead(after: string, count: number): Promise<void> {
    this.#ahead = this.#ahead.filter(({ key }) => key > after)
    while (this.#ahead.length < count) {
      const read = await this.#records.next()
      if (read.done === true) return
      const { key, record } = read.value
      if (key > after) this.#ahead.push({ key, digest: digestOf(record), bytes: key.length + record.length })
    }
  }
}
