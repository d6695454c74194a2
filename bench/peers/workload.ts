import { randomFillSync } from 'node:crypto'

/** Values are cut from this many random bytes, which is far more than a dictionary holds. */
const poolBytes = 4 * 1024 * 1024

/** Returns the index of the next key: 0 ≤ index < count. */
export type KeyChooser = () => number

/** Choose each key with the same probability. */
export function uniformKeys(count: number, random: () => number): KeyChooser {
  return () => Math.floor(random() * count)
}

/** Largest Zipf skew, at which five out of six choices hit the first key. */
export const zipfMax = 3

/**
 * Choose the key of rank i with a probability proportional to 1 / i^theta. Rejection-inversion takes one or two draws per key.
 * @param theta 0 < theta ≤ `zipfMax`; 0.99 is what YCSB uses
 * @see Hörmann, Derflinger, Rejection-inversion to generate variates from monotone discrete distributions (ACM TOMACS 1996)
 */
export function zipfKeys(count: number, theta: number, random: () => number): KeyChooser {
  if (!(theta > 0 && theta <= zipfMax)) throw new RangeError(`theta is ${theta}: expected 0 < theta ≤ ${zipfMax}`)
  const weight = (rank: number): number => Math.exp(-theta * Math.log(rank))
  const integral = (rank: number): number => {
    const log = Math.log(rank)
    return expm1Over((1 - theta) * log) * log
  }
  const inverse = (area: number): number => Math.exp(log1pOver(Math.max(-1, area * (1 - theta))) * area)
  const first = integral(1.5) - 1
  const last = integral(count + 0.5)
  const sure = 2 - inverse(integral(2.5) - weight(2))
  return () => {
    for (;;) {
      const area = last + random() * (first - last)
      const at = inverse(area)
      const rank = Math.min(count, Math.max(1, Math.round(at)))
      if (rank - at <= sure || area >= integral(rank + 0.5) - weight(rank)) return rank - 1
    }
  }
}

/** (e^x − 1) / x, precise also near 0. */
function expm1Over(x: number): number {
  return Math.abs(x) > 1e-8 ? Math.expm1(x) / x : 1 + x / 2
}

/** log(1 + x) / x, precise also near 0. */
function log1pOver(x: number): number {
  return Math.abs(x) > 1e-8 ? Math.log1p(x) / x : 1 - x / 2
}

/** Make values that do not compress, not even with a dictionary. Their first eight bytes count them. */
export function valuesOf(bytes: number, random: () => number): () => Uint8Array {
  const pool = randomFillSync(new Uint8Array(poolBytes + bytes))
  let serial = 0
  return () => {
    const from = Math.floor(random() * poolBytes)
    const value = pool.slice(from, from + bytes)
    serial += 1
    for (let at = 0, left = serial; at < Math.min(bytes, 8); at += 1, left = Math.floor(left / 256)) value[at] = left % 256
    return value
  }
}

export function keysOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `bench-${index.toString().padStart(8, '0')}`)
}
