import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { performance } from '../../bus/real-time.ts'
import type { Key } from '../../model/key.ts'

export type Pair = Extract<VnodeReply, { kind: 'page' }>['pairs'][number]

/** Pairs of one partition after a key, in order. */
export interface Read {
  readonly pairs: readonly Pair[]
  /** Where the partition continues; undefined at its end. */
  readonly next: Key | undefined
}

interface Stream {
  readonly partition: number
  /** Pairs that were read; those before `at` were dropped. */
  pairs: readonly Pair[]
  at: number
  /** The last key that was read from the partition; undefined once it has been read to the end. */
  readTo: Key | undefined
  /** When the first of these pairs was read, in milliseconds. */
  readMs: number
  reading: Promise<void> | undefined
}

const readsAtOnce = 4

/** Merges the keys of all partitions into one sorted sequence. Every partition holds keys from the whole key range. */
export class KeyStreams {
  readonly #read: (partition: number, after: Key) => Promise<Read>
  readonly #streams: readonly Stream[]
  /** The streams that have not ended, as a min-heap ordered by `headOf`. */
  #heap: Stream[] = []
  #isHeapStale = true

  /** @param read fetches the next pairs of a partition */
  constructor(partitions: number, after: Key, read: (partition: number, after: Key) => Promise<Read>) {
    this.#read = read
    this.#streams = Array.from({ length: partitions }, (_, partition) => ({
      partition,
      pairs: [],
      at: 0,
      readTo: after,
      readMs: 0,
      reading: undefined
    }))
  }

  /** Total length of the keys that have been read but not dropped yet. */
  get charactersAhead(): number {
    let sum = 0
    for (const { pairs, at } of this.#streams) for (let index = at; index < pairs.length; index++) sum += pairs[index]!.key.length
    return sum
  }

  /** When the oldest pair that has not been dropped yet was read. */
  get readSinceMs(): number {
    return Math.min(...this.#streams.map(({ pairs, at, readMs }) => (at < pairs.length ? readMs : Number.POSITIVE_INFINITY)))
  }

  /**
   * The next pair. It stays the same until `drop` is called.
   * @returns undefined at the end. If partitions have to be read first, a key instead: all keys up to it have been dropped
   */
  get next(): Pair | Key | undefined {
    if (this.#isHeapStale) this.#buildHeap()
    const first = this.#heap[0]
    return first === undefined || first.at === first.pairs.length ? first?.readTo : first.pairs[first.at]
  }

  /** Advances to the pair after `next`. */
  drop(): void {
    const first = this.#heap[0]!
    first.at++
    if (headOf(first) === undefined) {
      const last = this.#heap.pop()!
      if (last !== first) this.#heap[0] = last
    }
    this.#siftDown(0)
  }

  /** Reads all partitions that have to be read for `next`. @throws the error of a read */
  async read(): Promise<void> {
    await Promise.all(this.#runningLow(0).map(stream => this.#readMore(stream)))
  }

  /**
   * Reads the partitions that have at most `left` pairs buffered. Reads only a few at a time, so that other clients' requests do
   * not wait for all of them.
   * @throws the error of a read
   */
  async readAhead(left: number): Promise<void> {
    const streams = this.#runningLow(left)
    await Promise.all(
      Array.from({ length: readsAtOnce }, async () => {
        for (let stream = streams.pop(); stream !== undefined; stream = streams.pop()) await this.#readMore(stream)
      })
    )
  }

  #runningLow(left: number): Stream[] {
    return this.#streams.filter(({ pairs, at, readTo }) => readTo !== undefined && pairs.length - at <= left)
  }

  async #readMore(stream: Stream): Promise<void> {
    // Another read may have reached the end meanwhile.
    if (stream.readTo === undefined) return
    stream.reading ??= this.#read(stream.partition, stream.readTo)
      .then(({ pairs, next }) => {
        const isEmpty = stream.at === stream.pairs.length
        if (isEmpty) stream.readMs = performance.now()
        stream.pairs = isEmpty ? pairs : [...stream.pairs.slice(stream.at), ...pairs]
        stream.at = 0
        stream.readTo = next
        this.#isHeapStale = true
      })
      .finally(() => (stream.reading = undefined))
    await stream.reading
  }

  #buildHeap(): void {
    this.#heap = this.#streams.filter(stream => headOf(stream) !== undefined)
    for (let at = (this.#heap.length >> 1) - 1; at >= 0; at--) this.#siftDown(at)
    this.#isHeapStale = false
  }

  #siftDown(from: number): void {
    const heap = this.#heap
    for (let at = from; ; ) {
      const [left, right] = [2 * at + 1, 2 * at + 2]
      let least = at
      if (left < heap.length && headOf(heap[left]!)! < headOf(heap[least]!)!) least = left
      if (right < heap.length && headOf(heap[right]!)! < headOf(heap[least]!)!) least = right
      if (least === at) return
      ;[heap[at], heap[least]] = [heap[least]!, heap[at]!]
      at = least
    }
  }
}

/** The next key of a stream, or the key after which reading continues; undefined at its end. */
function headOf({ pairs, at, readTo }: Stream): Key | undefined {
  return at < pairs.length ? pairs[at]!.key : readTo
}
