import { freemem, totalmem } from 'node:os'
import { controlGroups, kernelFile } from '../../bus/server/usable-cores.ts'

export interface UsableMemory {
  /** The machine's memory, or the limit of the container if that is lower. */
  readonly bytes: number
  /** What is free or only caches files. Other systems than Linux count the cache as used. */
  readonly availableBytes: number
}

/** Where each version of control groups has its figures. The lists of file pages leave out tmpfs, which cannot be dropped. */
const sources = {
  1: { limits: ['memory.limit_in_bytes'], used: 'memory.usage_in_bytes', cache: /^total_(?:in)?active_file (\d+)/gm },
  2: { limits: ['memory.max', 'memory.high'], used: 'memory.current', cache: /^(?:in)?active_file (\d+)/gm }
} as const

/**
 * The memory that this process may use. Node's `availableMemory` counts a container's file cache as used, and a table that is
 * larger than the limit always fills that cache.
 * @param root folder that contains `proc` and `sys`
 * @param machine the figures that apply without a control group
 */
export function usableMemory(root = '/', machine = machineMemory()): UsableMemory {
  let { bytes, availableBytes } = machine
  for (const { version, folder } of controlGroups(root, 'memory')) {
    const { limits, used, cache } = sources[version]
    const limit = Math.min(...limits.map(name => Number(kernelFile(folder, name))).filter(each => each > 0))
    if (limit === Number.POSITIVE_INFINITY) continue
    const cached = [...kernelFile(folder, 'memory.stat').matchAll(cache)].reduce((sum, [, each]) => sum + Number(each), 0)
    bytes = Math.min(bytes, limit)
    availableBytes = Math.min(availableBytes, limit - Number(kernelFile(folder, used)) + cached)
  }
  return { bytes, availableBytes: Math.max(0, Math.min(bytes, availableBytes)) }
}

function machineMemory(): UsableMemory {
  return { bytes: Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY), availableBytes: freemem() }
}
