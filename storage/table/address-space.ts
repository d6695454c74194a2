import { readFileSync } from 'node:fs'
import { forgoQuickHash } from '../../model/hash.ts'
import { lz4 } from '../packing/packed-payload.ts'
import { addressesBesideMap } from './table-map.ts'

/**
 * Address space still available to this process, in bytes. It is bounded by a limit (`ulimit -v`, which containers and services
 * may set) or by the kernel: 2^38 or 2^39 bytes on small ARM and RISC-V machines. Memory limits of containers and
 * `vm.overcommit_memory` have no effect on it.
 * @returns Infinity if the system does not report it
 */
export function addressSpaceLeft(): number {
  try {
    return addressSpaceOf(
      readFileSync('/proc/self/limits', 'utf8'),
      readFileSync('/proc/self/status', 'utf8'),
      readFileSync('/proc/self/stat', 'utf8')
    )
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** The available address space in bytes, computed from the contents of /proc/PID/limits, status and stat. */
export function addressSpaceOf(limits: string, status: string, stat: string): number {
  const limit = Number(/^Max address space +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY)
  const used = Number(/^VmSize:\s*(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024
  // Field 28: the start of the stack, just below the highest address of a process.
  const stackStart = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[25] ?? 0)
  const top = stackStart > 0 ? 2 ** Math.ceil(Math.log2(stackStart)) : Number.POSITIVE_INFINITY
  return Math.min(limit, top) - used
}

/**
 * Call at the start of each thread, and before the address space is checked. If little is left, optional uses of it are disabled.
 */
export function spareAddressSpace(): void {
  if (addressSpaceLeft() >= addressesBesideMap) return
  forgoQuickHash()
  // The allocator of lz4-napi reserves 1 GiB as it loads. Only the main thread can set this variable for it; on other
  // threads, loading it now lets the check count that space.
  const isSet = 'MIMALLOC_ARENA_RESERVE' in process.env
  if (!isSet) process.env['MIMALLOC_ARENA_RESERVE'] = '0'
  lz4()
  if (!isSet) delete process.env['MIMALLOC_ARENA_RESERVE']
}
