import { mix32 } from '../hash.ts'
import { sortLowest } from './lowest.ts'

/** Rows that the hosts of a zone share. A host for which none is left derives its row from its name. */
export const seatsMax = 256

/** Just below 1, which no score may reach. */
const scoreMax = 1 - 2 ** -40

/**
 * Placement scores that complement each other. Row k is made for a host that joins hosts with rows 0 to k - 1, and never changes.
 *
 * Independent draws would crowd some partitions and leave others bare, and so load hosts unevenly. Row k gives its lowest scores
 * to the partitions whose first place was won with the highest score so far. Its next scores go by second place, and so on for
 * `depth` places. So a new host takes equally from all hosts before it, and the load stays even. A host's rows are its seat
 * (`seat.ts`), which is part of the membership. With empty seats the ring is less even (by about the square root of their share),
 * but never wrong.
 * @param depth places in a preference list
 * @param seed makes the rows of different zones independent
 * @returns scores between 0 and 1, one for each partition; each row is a shuffled row of equal steps
 */
export function seatRows(partitions: number, depth: number, seed: number, count: number): readonly Float64Array[] {
  const rows: Float64Array[] = []
  /** The `depth` lowest scores of each partition so far, ascending. */
  const lowest = new Float64Array(partitions * depth).fill(1)
  const random = new Uint32Array(partitions)
  const order = new Float64Array(partitions)
  const isTaken = new Uint8Array(partitions)
  for (let seat = 0; seat < count; seat++) {
    const rowSeed = mix32(seed, seat)
    const row = new Float64Array(partitions)
    isTaken.fill(0)
    let step = 0
    for (let place = 0; place < depth && step < partitions; place++) {
      // Sorted as plain numbers: highest score of this place first, ties at random.
      shuffle(random, mix32(rowSeed, place))
      for (let partition = 0; partition < partitions; partition++) {
        const least = isTaken[partition] === 1 ? 2 : 1 - lowest[partition * depth + place]!
        order[partition] = Math.floor(least * 0x10_0000) * 0x1_0000_0000 + random[partition]! * 0x1_0000 + partition
      }
      const width = Math.min(partitions - step, Math.max(1, Math.round(partitions / (seat + 1))))
      sortLowest(order, width)
      shuffle(random.subarray(0, width), mix32(rowSeed, 0x100 + place))
      for (let at = 0; at < width; at++) {
        const partition = order[at]! % 0x1_0000
        isTaken[partition] = 1
        const score = scoreOfStep(step + random[at]!, rowSeed, partition, partitions)
        row[partition] = score
        insert(lowest, partition * depth, depth, score)
      }
      step += width
    }
    shuffle(random, mix32(rowSeed, 0x200))
    for (const partition of random) {
      if (isTaken[partition] === 0) row[partition] = scoreOfStep(step++, rowSeed, partition, partitions)
    }
    rows.push(row)
  }
  return rows
}

/**
 * Scores of a host with several rows: the lowest of them for each partition. They are distributed like those of a single row, so
 * that the host differs from others only by its share.
 */
export function blockRow(rows: readonly Float64Array[]): Float64Array {
  const [only, ...others] = rows
  if (only === undefined) throw new RangeError('a host needs at least one row, but got none')
  if (others.length === 0) return only
  const scores = Float64Array.from(only)
  for (const row of others)
    for (let partition = 0; partition < scores.length; partition++)
      if (row[partition]! < scores[partition]!) scores[partition] = row[partition]!
  for (let partition = 0; partition < scores.length; partition++) {
    // The probability that the lowest of this many draws is below this score. Computed by products, which give the same bits on
    // every machine.
    let none = 1
    for (let row = 0; row < rows.length; row++) none *= 1 - scores[partition]!
    scores[partition] = Math.min(1 - none, scoreMax)
  }
  return scores
}

/** Scores of a host without a seat. They are as even as possible for a row that ignores the other rows. */
export function namedRow(partitions: number, seed: number): Float64Array {
  const steps = new Uint32Array(partitions)
  shuffle(steps, seed)
  return Float64Array.from(steps, (step, partition) => scoreOfStep(step, seed, partition, partitions))
}

/** A score is random within its step. Otherwise equal hosts would tie, and the first name would always win. */
function scoreOfStep(step: number, seed: number, partition: number, partitions: number): number {
  return (step + (mix32(seed ^ 0x5bd1e995, partition) + 0.5) / 0x1_0000_0000) / partitions
}

/** Fills `steps` with 0, 1, 2, … in an order determined by `seed`. */
function shuffle(steps: Uint32Array, seed: number): void {
  for (let at = 0; at < steps.length; at++) steps[at] = at
  for (let at = steps.length - 1; at > 0; at--) {
    const other = Math.floor((mix32(seed, at) * (at + 1)) / 0x1_0000_0000)
    const step = steps[at]!
    steps[at] = steps[other]!
    steps[other] = step
  }
}

function insert(lowest: Float64Array, start: number, depth: number, score: number): void {
  let at = start + depth - 1
  if (score >= lowest[at]!) return
  for (; at > start && lowest[at - 1]! > score; at--) lowest[at] = lowest[at - 1]!
  lowest[at] = score
}
