// test: slow, seconds 400
import { fork } from 'node:child_process'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { cutPower, type Disk } from '../../chaos/disk.ts'
import { endProcess } from '../../deploy/host-process.ts'
import type { Key } from '../../model/key.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'
import { unlessPowerCuts } from '../abilities.ts'
import { isSummaryRight, scanAll } from '../contract/store-harness.ts'
import { numberOf } from './continuous-writer.ts'
import { tableWriterOf } from './lmdb-harness.ts'
import type { Life, Step, Write } from './stepped-process.ts'
import { temporaryDisk } from './temporary-disk.ts'

const partitions = 8
const steps: readonly Step[] = ['begun', 'round', 'copied', 'renamed', 'replaced', 'written']
const skip = unlessPowerCuts()

/** Runs a process to its last step, and kills it. @param disk loses its power first */
async function live(life: Life, disk?: Disk): Promise<Write[]> {
  const child = fork(new URL('./stepped-process.js', import.meta.url), [JSON.stringify(life)], { execArgv: [] })
  try {
    const writes = await new Promise<Write[]>((resolve, reject) => {
      child.once('message', resolve)
      child.once('exit', () => reject(new Error(`the writer exited before it was killed: ${JSON.stringify(life)}`)))
    })
    child.kill('SIGSTOP')
    if (disk !== undefined) await cutPower([disk.directory])
    return writes
  } finally {
    await endProcess(child, 'SIGKILL')
  }
}

async function checkStart(t: Test, { directory, work, last }: Life, writes: readonly Write[]): Promise<void> {
  const expected = Array.from({ length: partitions }, () => new Map<Key, number>())
  for (const [partition, key, number] of writes)
    if (number === null) expected[partition]!.delete(key)
    else expected[partition]!.set(key, number)
  const { writer, report } = await startTableWriter({ directory, generation: 3 })
  const store = LmdbStore.open({ directory, thread: 0, generation: 3, tableWriter: tableWriterOf(writer) })
  try {
    const wrong = expected.flatMap((own, partition) => {
      const found = new Map(scanAll(store, partition, 100).map(([key, record]) => [key, numberOf(Buffer.from(record, 'latin1'))]))
      const keys = [...new Set([...own.keys(), ...found.keys()])].filter(key => own.get(key) !== found.get(key))
      return [...keys, ...(isSummaryRight(store, partition) ? [] : ['the summary'])].map(what => `${what} in ${partition}`)
    })
    t.strictSame([wrong, report.damage], [[], []], `${last}: nothing is wrong or damaged`)
    // A power cut may undo a rename whose folder was not flushed yet.
    if (last !== 'renamed')
      t.equal(writer.parts.length > 0, work === 'part' || last === 'replaced' || last === 'written', `${last}: the layout`)
  } finally {
    await store.close()
    await writer.close()
  }
}

for (const work of ['division', 'part'] as const)
  for (const isKilledFirst of [false, true]) {
    const fault = isKilledFirst ? 'a kill, a start with more writes, and then a power cut' : 'a power cut'
    void t.test(
      `I1: at each step of ${work === 'part' ? 'a part’s compaction' : 'a division'} and after later writes, ${fault} → the store has exactly what was written`,
      { timeout: 180_000, skip },
      async t => {
        const disk = await temporaryDisk(t, 1_000)
        for (const last of steps) {
          const life = { directory: join(disk.directory, last), generation: 1, partitions, work, last }
          const writes = await live(life, isKilledFirst ? undefined : disk)
          if (isKilledFirst) writes.push(...(await live({ ...life, generation: 2, work: 'none', last: 'written' }, disk)))
          await disk.unmount()
          await disk.mount()
          await checkStart(t, life, writes)
        }
      }
    )
  }
