import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { isShortage, shortageText } from '../model/descriptor-shortage.ts'

/** Descriptors that loading takes, since Node reads modules in parallel. The largest part, the table of operations, takes about 70. */
export const descriptorsToLoad = Object.freeze({ fewModules: 16, manyModules: 96 })

/** Connections leave a quarter of the descriptors to the host's own files and links, but not more than this. */
const reserveMax = 512

/**
 * The share of the reserve at which a port takes no further connections. Direct links stop first, because their clients have
 * another route. Above `replacing`, a new connection may still take the place of an old one.
 */
const reserveShares = Object.freeze({ links: 1.5, http: 1, monitor: 0.75, replacing: 0.5 })

/** Whether this many files could be opened now. */
export function canOpen(count: number): boolean {
  const opened: number[] = []
  try {
    while (opened.length < count) opened.push(openSync(devNull, 'r'))
    return true
  } catch (error) {
    return !isShortage(error)
  } finally {
    for (const fd of opened) closeSync(fd)
  }
}

/**
 * Whether the free descriptors are too few for this use. The kernel always gives out the lowest free number, so one `open` shows
 * how many are taken at least, by all threads and by the program around the host. Only Linux tells the limit.
 */
export function isAtReserve(use: keyof typeof reserveShares): boolean {
  const { limit, free } = descriptorsLeft() ?? {}
  return free !== undefined && free < reserveShares[use] * Math.min(reserveMax, limit! / 4)
}

/** Whether `count` descriptors are free. On Linux it finds out without opening them, which would starve other threads. */
export function hasDescriptors(count: number): boolean {
  const left = descriptorsLeft()
  if (left === undefined) return canOpen(count)
  try {
    // A descriptor that was closed hides all higher ones from `free`.
    return left.free >= count && left.limit - readdirSync('/proc/self/fd').length >= count
  } catch {
    return false
  }
}

/** @returns undefined if the system does not tell */
function descriptorsLeft(): { readonly limit: number; readonly free: number } | undefined {
  let fd: number | undefined
  try {
    fd = openSync('/proc/self/limits', 'r')
    const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync(fd, 'latin1'))?.[1] ?? Number.POSITIVE_INFINITY)
    return { limit, free: limit - fd }
  } catch (error) {
    return isShortage(error) ? { limit: Number.POSITIVE_INFINITY, free: 0 } : undefined
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

/**
 * Imports modules at the first call that finds enough free descriptors. Node remembers a failed import for the life of the thread,
 * so one that is bound to fail must not begin.
 * @param refusal makes the error of the calls before that
 */
export function lazily<T>(
  load: () => Promise<T>,
  size: keyof typeof descriptorsToLoad,
  refusal: () => Error = () => Object.assign(new Error(shortageText), { code: 'EMFILE' })
): () => Promise<T> {
  let loaded: Promise<T> | undefined
  return async () => {
    if (loaded === undefined && !canOpen(descriptorsToLoad[size])) throw refusal()
    return await (loaded ??= load().catch((error: unknown) => {
      // The CommonJS build uses `require`, which does try again.
      loaded = undefined
      throw error
    }))
  }
}
