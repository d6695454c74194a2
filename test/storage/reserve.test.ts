import { once } from 'node:events'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import t from 'tap'
import { replaceWithReserve, Reserve, watchReserve } from '../../storage/directory/reserve.ts'
import { unlessMounting } from '../abilities.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { throwsWith } from '../patterns.ts'

const mebibyte = 1024 * 1024

t.test(
  'reserve: a file is replaced again and again on a disk that stays full → each time it succeeds',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=48m')
    const [file, reserve, others] = [join(disk, 'state'), join(disk, 'reserve'), join(disk, 'others')]
    const keepReserve = watchReserve(disk, () => 0)
    keepReserve()
    fillDisk(others)
    // Together, these are more than the reserve.
    for (let turn = 0; turn < 10; turn++) {
      replaceWithReserve(file, String(turn).repeat(mebibyte))
      fillDisk(others)
    }
    t.ok(readFileSync(file, 'utf8') === '9'.repeat(mebibyte))
    t.equal(statSync(reserve).size, 7 * mebibyte, 'it has lent only the space of the file itself')

    throwsWith(t, () => replaceWithReserve(file, 'x'.repeat(6 * mebibyte)), { code: 'ENOSPC' }, 'some of it is kept for a start')
    t.same([statSync(file).size, statSync(reserve).size], [mebibyte, 7 * mebibyte])

    for (const path of [others, file]) rmSync(path)
    keepReserve()
    t.equal(statSync(reserve).size, 8 * mebibyte, 'it is refilled once there is room')
  }
)

t.test('reserve: two threads borrow at once → it shrinks by all that it has lent', async t => {
  const [directory, loans] = [t.testdir(), 2_000]
  const reserve = new Reserve(directory)
  reserve.grow(4 * mebibyte)
  const module = new URL('../../storage/directory/reserve.js', import.meta.url).href
  const workerData = { module, directory, loans, started: new Int32Array(new SharedArrayBuffer(4)) }
  const borrower = `
    const { module, directory, loans, started } = require('node:worker_threads').workerData
    import(module).then(({ Reserve }) => {
      const reserve = new Reserve(directory)
      Atomics.add(started, 0, 1)
      Atomics.notify(started, 0)
      Atomics.wait(started, 0, 1)
      for (let loan = 0; loan < loans; loan++) reserve.lend(512, 'file')
    })`
  const borrow = () => once(new Worker(borrower, { eval: true, workerData }), 'exit')
  await Promise.all([borrow(), borrow()])
  t.equal(reserve.bytes, 4 * mebibyte - 2 * loans * 512)
})

for (const [cause, refilledBytes] of [
  ['another program’s files', 8 * mebibyte],
  ['a quota', 0]
] as const)
  t.test(
    `reserve: its filling fails because of ${cause} → the next check gives it ${refilledBytes} bytes`,
    { skip: unlessMounting() },
    async t => {
      const disk = mounted(t, 'size=48m')
      const [reserve, others] = [new Reserve(disk), join(disk, 'others')]
      const keepReserve = watchReserve(disk, () => 0)
      const { restore } = t.capture(Reserve.prototype, 'grow', () => {
        writeFileSync(reserve.path, 'a beginning')
        if (cause !== 'a quota') fillDisk(others)
        return reserve.bytes
      })
      keepReserve()
      restore()
      t.equal(reserve.bytes, 0)
      rmSync(others, { force: true })
      keepReserve()
      t.equal(reserve.bytes, refilledBytes)
    }
  )
