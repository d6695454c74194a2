import { constants, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { directFlag, diskOperations, type FileOperations } from '../../storage/file-operations.ts'
import { FlushWatch, timedFlushes } from '../../storage/log/timed-flushes.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

t.test('flushes: a plain write, an fdatasync, a durable write → the last two are timed, and all are carried out', async t => {
  let nowMs = 0
  /** A disk on which each operation takes 3 ms. */
  const slow: FileOperations = {
    ...diskOperations,
    open: (path, flags, done) => done(null, openSync(path, flags, 0o600)),
    write: (...given) => {
      nowMs += 3
      diskOperations.write(...given)
    },
    fdatasync: (fd, done) => {
      nowMs += 3
      diskOperations.fdatasync(fd, done)
    }
  }
  const took: number[] = []
  const files = timedFlushes(
    slow,
    () => nowMs,
    ms => took.push(ms)
  )
  const path = join(temporaryDirectory(t), 'log')
  const create = constants.O_RDWR | constants.O_CREAT
  const run = <T>(operation: (done: (error: Error | null, result?: T) => void) => void): Promise<T> =>
    new Promise((resolve, reject) => operation((error, result) => (error ? reject(error) : resolve(result as T))))
  const plain = await run<number>(done => files.open(path, create, done))
  await run(done => files.write(plain, Buffer.from('ab'), 0, 2, 0, done))
  t.same(took, [])
  await run(done => files.fdatasync(plain, done))
  t.same(took, [3])
  const direct = await run<number>(done => files.open(path, create | constants.O_DSYNC, done))
  await run(done => files.write(direct, Buffer.from('c'), 0, 1, 2, done))
  t.same(took, directFlag === 0 ? [3] : [3, 3])
  for (const fd of [plain, direct]) await run(done => files.close(fd, done))
  t.equal(readFileSync(path, 'utf8'), 'abc')
})

t.test('flush watch: a slow flush, then a quick one → the disk is slow for four times as long, and at most a second', async t => {
  let nowMs = 0
  const watch = new FlushWatch(() => nowMs)
  const slowMsAfter = (tookMs: number): number => {
    const startMs = nowMs
    watch.flushed(tookMs)
    watch.flushed(1)
    while (watch.isDiskSlow()) nowMs++
    return nowMs - startMs
  }
  t.same([5, 30, 9_000].map(slowMsAfter), [0, 120, 1_000])
})
