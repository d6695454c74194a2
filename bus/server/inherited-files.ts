import { closeSync, openSync, readdirSync, readlinkSync } from 'node:fs'

const ownDescriptors = '/proc/self/fd'

/**
 * LMDB opens its data files so that a child process inherits them, with the right to write. On Linux, this gives the child
 * `/dev/null` in their places.
 * @param start spawns the child with the `stdio` that it is given
 */
export function withoutTableFiles<T>(
  stdio: readonly ('ignore' | 'pipe')[],
  start: (stdio: ('ignore' | 'pipe' | number)[]) => T
): T {
  const nulls: number[] = []
  let covered: number[] = []
  try {
    const tables = readdirSync(ownDescriptors).filter(isTableFile).map(Number)
    // If the source has a lower number than its place, the child needs a further descriptor for each.
    while ((nulls.at(-1) ?? -1) < Math.max(...tables)) nulls.push(openSync('/dev/null', 'r'))
    covered = tables
  } catch {
    // The system has no such list, or no descriptor is free. The child has to start all the same.
  }
  for (const fd of nulls.splice(0, nulls.length - 1)) closeSync(fd)
  const length = Math.max(stdio.length - 1, ...covered) + 1
  try {
    return start(Array.from({ length }, (_, fd) => stdio[fd] ?? (covered.includes(fd) ? nulls[0]! : 'ignore')))
  } finally {
    for (const fd of nulls) closeSync(fd)
  }
}

function isTableFile(fd: string): boolean {
  try {
    return /\.mdb(?: \(deleted\))?$/.test(readlinkSync(`${ownDescriptors}/${fd}`))
  } catch {
    return false
  }
}
