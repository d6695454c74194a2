// test: slow, seconds 360
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { cutPower } from '../../chaos/disk.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { verifyWrites } from './continuous-writer.ts'
import { Acknowledged, dividedCourses, filesAfter, singleCourses, tableFilesIn, writeUntilKilled } from './killed-writer.ts'
import { tableWriterOf } from './lmdb-harness.ts'

/** Set CARILLON_POWER_LOSS_ROUNDS=50 for a long run. */
const rounds = Number(process.env.CARILLON_POWER_LOSS_ROUNDS ?? 5)

/** @returns why a power failure cannot be simulated here, or undefined if it can */
function unsupported(): string | undefined {
  if (process.getuid?.() !== 0) return 'SKIPPED: mounting a file system needs root'
  try {
    for (const tool of ['python3', 'mkfs.ext4', 'losetup']) execFileSync('sh', ['-c', `command -v ${tool}`], { stdio: 'ignore' })
    execFileSync('losetup', ['-f'], { stdio: 'ignore' })
  } catch {
    return 'SKIPPED: python3, mkfs.ext4 or loop devices are missing'
  }
  return undefined
}

const skip = unsupported()
for (const [at, courses] of [singleCourses(rounds), ...dividedCourses].entries())
  void t.test(
    `I1: the power fails under load, ${courses.length} times, also at each point of ${at === 0 ? 'a compaction' : `a division and of a part’s compaction (${at})`} → every write that was acknowledged as flushed is on the disk, and counted`,
    { timeout: courses.length * 20_000, ...(skip === undefined ? {} : { skip }) },
    async t => {
      const base = mkdtempSync(join(tmpdir(), 'carillon-power-'))
      const [image, mount] = [join(base, 'image'), join(base, 'mount')]
      const directory = join(mount, 'data')
      mkdirSync(mount)
      execFileSync('truncate', ['-s', '300M', image])
      execFileSync('mkfs.ext4', ['-q', image])
      const mountImage = (): Buffer => execFileSync('mount', ['-o', 'loop', image, mount])
      mountImage()
      t.teardown(() => {
        execFileSync('umount', ['-l', mount])
        rmSync(base, { recursive: true, force: true })
      })
      const acknowledged = new Acknowledged()
      let recovered = 0
      for (const [index, course] of courses.entries()) {
        const round = index + 1
        await writeUntilKilled(directory, round, course, Math.floor(Math.random() * 400), acknowledged, async child => {
          child.kill('SIGSTOP')
          await cutPower([mount])
          child.kill('SIGKILL')
        })
        execFileSync('umount', [mount])
        mountImage()
        const { writer, report } = await startTableWriter({ directory })
        recovered += report.segments
        t.same(tableFilesIn(directory), filesAfter(course), course.join(' until '))
        t.same(report.damage, [], 'only torn tails')
        const store = LmdbStore.open({ directory, thread: 0, generation: round, tableWriter: tableWriterOf(writer) })
        const pairs = verifyWrites(store, acknowledged.flushed)
        t.ok(pairs >= acknowledged.flushed.size)
        await store.close()
        await writer.close()
      }
      t.comment(`${acknowledged.flushed.size} keys, up to number ${acknowledged.highest}, ${recovered} segments recovered`)
      t.ok(recovered > 0)
    }
  )
