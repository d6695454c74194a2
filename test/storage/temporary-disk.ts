import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Disk } from '../../chaos/disk.ts'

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
