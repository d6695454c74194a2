import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import { temporaryDirectory } from '../cluster-rig.ts'

/** Larger than any disk that a test mounts. */
const bytesAtFirst = 64 * 1024 * 1024

/** A folder with a tmpfs of its own, until the test ends. */
export function mounted(t: Test, options: string): string {
  const folder = temporaryDirectory(t)
  execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', folder])
  t.teardown(() => void execFileSync('umount', ['-l', folder]))
  return folder
}

/** Fills the disk of `path` to its last page. */
export function fillDisk(path: string): void {
  for (let bytes = bytesAtFirst; bytes >= 4096; bytes = Math.floor(bytes / 2)) {
    try {
      writeFileSync(path, Buffer.alloc(bytes), { flag: 'a' })
    } catch {
      // It does not fit. What was written stays, and half the size is tried next.
    }
  }
}
