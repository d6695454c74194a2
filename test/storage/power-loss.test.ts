// test: gate, seconds 360
import { join } from 'node:path'
import t from 'tap'
import { cutPower } from '../../chaos/disk.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { unlessPowerCuts } from '../abilities.ts'
import { verifyWrites } from './continuous-writer.ts'
import { Acknowledged, dividedCourses, filesAfter, singleCourses, tableFilesIn, writeUntilKilled } from './killed-writer.ts'
import { tableWriterOf } from './lmdb-harness.ts'
import { temporaryDisk } from './temporary-disk.ts'

/** Set CARILLON_POWER_LOSS_ROUNDS=50 for a long run. */
const rounds = Number(process.env.CARILLON_POWER_LOSS_ROUNDS ?? 5)

const skip = unlessPowerCuts()
for (const [at, courses] of [singleCourses(rounds), ...dividedCourses].entries())
  void t.test(
    `I1: the power fails under load, ${courses.length} times, also at each point of ${at === 0 ? 'a compaction' : `a division and of a part’s compaction (${at})`} → every write that was acknowledged as flushed is on the disk, and counted`,
    { timeout: courses.length * 20_000, skip },
    async t => {
      const disk = await temporaryDisk(t, 300)
      const directory = join(disk.directory, 'data')
      const acknowledged = new Acknowledged()
      let recovered = 0
      const lives = [...courses]
      for (const [index, course] of lives.entries()) {
        const round = index + 1
        await writeUntilKilled(directory, round, course, Math.floor(Math.random() * 400), acknowledged, async child => {
          child.kill('SIGSTOP')
          await cutPower([disk.directory])
          child.kill('SIGKILL')
        })
        await disk.unmount()
        await disk.mount()
        const { writer, report } = await startTableWriter({ directory })
        recovered += report.segments
        const files = tableFilesIn(directory)
        // At this point the rename is not flushed yet, so the table may be one file again. The next life then divides it.
        const isUndone = course.join() === 'division,renamed' && !files.includes('parts')
        if (isUndone) lives.splice(round, 0, ['division', 'replaced'])
        t.same(files, filesAfter(isUndone ? ['division', 'copied'] : course), course.join(' until '))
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
