import { readdirSync, readFileSync } from 'node:fs'
import type { DataBytes, DiskFacts, KernelFacts, MachineFacts, MemoryFacts } from '../../model/machine-facts.ts'
import { addressSpaceLeft } from '../../storage/table/address-space.ts'
import { diskUseAt } from '../../storage/directory/disk-space.ts'
import { usableMemory } from './usable-memory.ts'

/**
 * Facts about this process and its machine.
 * @param data the data directory, whose disk is reported
 * @param diskFullSeconds see `secondsUntilFull`
 * @param certificateExpiresMs null without TLS
 * @param refusesWrites whether the disk is above its high-water mark
 * @param reclaimableBytes see `TableSpace`
 */
export function machineFacts(
  data: string,
  diskFullSeconds = Number.POSITIVE_INFINITY,
  certificateExpiresMs: number | null = null,
  refusesWrites = false,
  own?: Pick<DiskFacts, keyof DataBytes | 'growth' | 'table_bytes' | 'set_aside_bytes'>,
  reclaimableBytes = 0
): MachineFacts {
  const disk = diskUseAt(data)
  const addresses = addressSpaceLeft()
  return {
    disk: {
      bytes: disk.bytes,
      used_bytes: disk.used,
      free_bytes: Math.max(0, disk.bytes - disk.used + reclaimableBytes),
      full_in_seconds: Number.isFinite(diskFullSeconds) ? Math.round(diskFullSeconds) : null,
      ...(refusesWrites ? { refuses_writes: true as const } : {}),
      ...own
    },
    memory: memoryFacts(),
    open_files: {
      limit: numberIn('/proc/self/limits', /^Max open files +(\d+)/m),
      used: readOrNull(() => readdirSync('/proc/self/fd').length)
    },
    address_space_left_bytes: Number.isFinite(addresses) ? addresses : null,
    certificate_expires_ms: certificateExpiresMs,
    kernel: kernelFacts(),
    // Bun and Deno name the version of Node that they imitate.
    ...('bun' in process.versions || 'deno' in process.versions ? {} : { node_version: process.versions.node })
  }
}

function memoryFacts(): MemoryFacts {
  const { bytes, availableBytes } = usableMemory()
  return {
    bytes,
    // Other systems count file caches as used, which would look like a shortage.
    available_bytes: process.platform === 'linux' ? availableBytes : null,
    swapped_bytes: bytesOf(numberIn('/proc/self/status', /^VmSwap:\s*(\d+) kB/m))
  }
}

function kernelFacts(): KernelFacts {
  const isStrict = numberIn('/proc/sys/vm/overcommit_memory', /^(\d+)/) === 2
  const limit = bytesOf(numberIn('/proc/meminfo', /^CommitLimit:\s*(\d+) kB/m))
  const used = bytesOf(numberIn('/proc/meminfo', /^Committed_AS:\s*(\d+) kB/m))
  return {
    waiting_connections_max: numberIn('/proc/sys/net/core/somaxconn', /^(\d+)/),
    commit_left_bytes: isStrict && limit !== null && used !== null ? limit - used : null
  }
}

function bytesOf(kilobytes: number | null): number | null {
  return kilobytes === null ? null : kilobytes * 1024
}

/** Reads a number from a kernel file. Returns null if the file or line does not exist, as on macOS. */
function numberIn(path: string, pattern: RegExp): number | null {
  const text = readOrNull(() => readFileSync(path, 'utf8'))
  const digits = text === null ? undefined : pattern.exec(text)?.[1]
  return digits === undefined ? null : Number(digits)
}

function readOrNull<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
