// test: gate
import t from 'tap'
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { addressSpaceOf } from '../../storage/table/address-space.ts'
import { mapProblem, partMapFor, tableMapFor } from '../../storage/table/table-map.ts'
import { tableDirectory } from '../../storage/table/table.ts'
import { fits } from '../patterns.ts'

const program = fileURLToPath(new URL('./table-reader.js', import.meta.url))
const unlimited = 'Max address space         unlimited            unlimited            bytes\n'
const status = 'Name:\tnode\nVmPeak:\t 2000000 kB\nVmSize:\t 1000000 kB\n'
/** Field 28 is the start of the stack. The program's name may contain anything. */
const statOf = (stackStart: number) => `7 (a) b) S ${Array.from({ length: 24 }, () => 1).join(' ')} ${stackStart} 0 0\n`

/** @param limitKb limit of the address space; undefined: that of this process */
function runUnder(limitKb: number | undefined, directory: string, first: number, count: number): Promise<unknown> {
  const limit = limitKb === undefined ? '' : `ulimit -v ${limitKb} && `
  return new Promise((resolve, reject) => {
    execFile(
      'sh',
      ['-c', `${limit}exec "$@"`, 'sh', process.execPath, program, directory, `${first}`, `${count}`],
      { timeout: 60_000 },
      (error, stdout, stderr) => (error === null ? resolve(JSON.parse(stdout)) : reject(new Error(`${error.message} ${stderr}`)))
    )
  })
}

t.test('address space: limit and kernel maximum are known → the lower of them, minus what is in use', async t => {
  const used = 1_000_000 * 1024
  t.equal(addressSpaceOf(unlimited, status, statOf(0x7ffd_1234_5678)), 2 ** 47 - used, 'x86-64')
  t.equal(addressSpaceOf(unlimited, status, statOf(0x7f_ffff_0000)), 2 ** 39 - used, 'ARM with 39 bits')
  const limited = 'Max address space         17179869184          unlimited            bytes\n'
  t.equal(addressSpaceOf(limited, status, statOf(0x7ffd_1234_5678)), 2 ** 34 - used, 'ulimit -v')
  t.equal(addressSpaceOf('', '', ''), Number.POSITIVE_INFINITY, 'a system without these files')
})

t.test('table map: enough address space → 1 TB; less → half of what is left; too little → mapped in pieces', async t => {
  const gigabyte = 2 ** 30
  t.same(tableMapFor(Number.POSITIVE_INFINITY, 0), { bytes: 1024 * gigabyte, inPieces: false })
  t.same(tableMapFor(500 * gigabyte, 30 * gigabyte), { bytes: 128 * gigabyte, inPieces: false }, 'a kernel with 39 bits')
  t.same(
    tableMapFor(500 * gigabyte, 60 * gigabyte),
    { bytes: 1024 * gigabyte, inPieces: true },
    'data that would soon outgrow it'
  )
  t.same(tableMapFor(3 * gigabyte, 0), { bytes: 1024 * gigabyte, inPieces: true })
  t.same(tableMapFor(-1, 0), { bytes: 1024 * gigabyte, inPieces: true })
})

t.test(
  'table map: `ulimit -v` of 900, 16 and 4 GB, then none → the table is written and read in full each time',
  { skip: process.platform !== 'linux' && 'SKIPPED: only Linux limits address space' },
  async t => {
    const directory = t.testdir()
    mkdirSync(tableDirectory(directory))
    const all = (count: number) => ({ wrong: 0, inOrder: count })
    fits(t, await runUnder(900_000_000, directory, 0, 100), { inPieces: false, mapSize: 2 ** 38, ...all(100) })
    fits(t, await runUnder(undefined, directory, 100, 100), { inPieces: false, ...all(200) })
    fits(t, await runUnder(16_000_000, directory, 200, 100), { inPieces: false, mapSize: 2 ** 32, ...all(300) })
    fits(t, await runUnder(4_000_000, directory, 300, 100), { inPieces: true, ...all(400) })
    fits(t, await runUnder(undefined, directory, 400, 0), all(400))
  }
)

t.test('table map: the next segment may not fit → one sentence says so before anything is written', async t => {
  const figures = { mapSize: 2 ** 32, pageSize: 4096, lastPageNumber: 2 ** 18 }
  t.equal(mapProblem(figures, 10_000, 32 * 1024 * 1024), undefined)
  t.match(
    mapProblem({ ...figures, lastPageNumber: 1_020_000 }, 10_000, 32 * 1024 * 1024),
    /^the table uses 3\.9 GiB of its memory map of 4\.0 GiB, [^\n]*: restart the host, [^\n]*ulimit -v/
  )
})

t.test('table map: a disk or a table over 1 TiB → the map has room for it', async t => {
  const tebibyte = 2 ** 40
  const mapOf = (left: number, data: number, disk: number) => {
    const { bytes, inPieces } = tableMapFor(left * tebibyte, data * tebibyte, disk * tebibyte)
    return [bytes / tebibyte, inPieces]
  }
  t.same(mapOf(127, 0, 0.5), [1, false])
  t.same(mapOf(127, 0, 7.5), [8, false])
  t.same(mapOf(127, 0, 2 ** 23), [16, false], 'a file system without a size')
  t.same(mapOf(90, 0, 7.5), [1, false], 'one of many stores in a process')
  t.same(mapOf(Number.POSITIVE_INFINITY, 0.99, 0), [4, false])
  t.same(mapOf(127, 20, 64), [24, false])
  t.same(mapOf(127, 40, 64), [44, true])
  t.same(mapOf(0.5, 3, 4), [7, true])
})

t.test(
  'address space: it is short → the codec of packed records reserves next to none',
  { skip: process.platform !== 'linux' && 'SKIPPED: only Linux limits address space' },
  async t => {
    const script = `
      import { addressSpaceLeft, spareAddressSpace } from '${new URL('../../storage/table/address-space.js', import.meta.url).href}'
      import { lz4 } from '${new URL('../../storage/packing/packed-payload.js', import.meta.url).href}'
      const before = addressSpaceLeft()
      spareAddressSpace()
      lz4().compressSync(Buffer.alloc(5000))
      console.log(String(before - addressSpaceLeft()))`
    const words = ['-c', 'ulimit -v 6000000 && exec "$@"', 'sh', process.execPath, '--input-type=module', '--eval', script]
    const bytes = Number(execFileSync('sh', words, { encoding: 'utf8' }))
    t.ok(bytes < 2 ** 29, `${bytes} bytes`)
  }
)

t.test('maps of parts: few or many, small or large → room to grow, and space for further stores', async t => {
  const gibibytes = (partBytes: number, parts: number, diskBytes: number): number =>
    partMapFor(2 ** 47, partBytes, parts, diskBytes).bytes / 2 ** 30
  t.same(
    [gibibytes(0, 32, 2 ** 30), gibibytes(0, 32, 2 ** 38), gibibytes(0, 256, 2 ** 60), gibibytes(2 ** 37, 4, 0)],
    [32, 256, 64, 512]
  )
  for (const parts of [4, 32, 256]) {
    let left = 2 ** 47
    for (let store = 0; store < 20; store++) left -= parts * partMapFor(left, 0, parts, 2 ** 42).bytes
    t.ok(left > 2 ** 46, `20 stores with ${parts} parts leave half of the address space`)
  }
})
