import { limits } from '../limits.ts'
import { capacityConstants as known } from './capacity-constants.ts'

const partitionsDefault = 256

/** The fewest partitions that the hosts can share evenly. */
export function evenPartitions(hosts: number, n: number): number {
  let partitions = partitionsDefault
  while ((partitions * n) / hosts < known.shareWanted.value && partitions < limits.partitionsMax) partitions *= 2
  return partitions
}

/**
 * Partitions for the final size of a cluster. Even shares for the hosts come first. Beyond that, more partitions are better shared
 * by the threads and quicker to scan, but make the ring slower to compute, and give each thread more vnodes.
 * @param memories size of one copy of all data, as a multiple of a host's memory
 */
export function partitionsFor(keys: number, hosts: number, threads: number, n: number, memories = 0): number {
  const forOneEach = (hosts * threads) / n
  // Once a host uses all of its parts, further partitions no longer make them smaller.
  const forParts = Math.min(memories / known.partMemoryShare.value, (known.partsMax.value * hosts) / n)
  const wanted = Math.max(keys / known.partitionPairsWanted.value, forParts, forOneEach * known.shareWanted.value)
  const most = Math.min(limits.partitionsMax, known.ringPlacesMax.value / hosts, forOneEach * known.threadPartitionsMax.value)
  let partitions = evenPartitions(hosts, n)
  while (partitions < wanted && 2 * partitions <= most) partitions *= 2
  return partitions
}
