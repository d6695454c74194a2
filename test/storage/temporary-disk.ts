import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Disk } from '../../chaos/disk.ts'

/** For a test's `skip`: why a power failure cannot be simulated here, else false. */
export function unlessPowerCuts(): string | false {
  if (process.getuid?.() !== 0) return 'SKIPPED: mounting a file system needs root'
  try {
    for (const tool of ['python3', 'mkfs.ext4', 'losetup']) execFileSync('sh', ['-c', `command -v ${tool}`], { stdio: 'ignore' })
    execFileSync('losetup', ['-f'], { stdio: 'ignore' })
  } catch {
    return 'SKIPPED: python3, mkfs.ext4 or loop devices are missing'
  }
  return false
}

/** A disk for `cutPower`, which is removed after the test. */
export async function temporaryDisk(t: Test, megabytes: number): Promise<Disk> {
  const base = mkdtempSync(join(tmpdir(), 'carillon-power-'))
  const disk = await Disk.make(base, 'disk', megabytes)
  t.teardown(() => {
    execFileSync('umount', ['-l', disk.directory])
    rmSync(base, { recursive: true, force: true })
  })
  return disk
}
