import { newest, type Siblings } from '../../model/siblings.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import type { Resolver } from './vnode-protocol.ts'

/**
 * Timestamp for a new version. In a last-write-wins bucket it is later than that of any known version, so that the later write
 * wins even if the hosts' clocks differ.
 */
export function stampOf(modifiedMs: number, known: Siblings, resolver: Resolver): number {
  if (resolver !== 'last-write-wins') return modifiedMs
  return Math.max(modifiedMs, (newest(known)?.modifiedMs ?? -1) + 1)
}

/**
 * For a last-write-wins bucket, after a merge.
 * @returns timestamp of the version that won over the one in `incoming`; undefined if the incoming version won
 */
export function newerStampOf(merged: Uint8Array, incoming: Uint8Array, resolver: Resolver): number | undefined {
  if (resolver !== 'last-write-wins' || merged === incoming) return undefined
  const won = newest(decodeSiblings(merged))
  const received = newest(decodeSiblings(incoming))
  if (won === undefined || received === undefined || (won.vnode === received.vnode && won.counter === received.counter))
    return undefined
  return won.modifiedMs
}
