// test: seconds 240
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect, openStore, type Store, type StoreError } from '../../../index.ts'
import { segmentsIn } from '../../../storage/log/log-position.ts'
import { segmentFile } from '../../../storage/log/log-segment.ts'
import { unlessMounting } from '../../abilities.ts'
import { CarillonProcess, hostWords } from '../carillon-process.ts'
import { allActors } from '../doors/door-shapes.ts'
import { fillDisk, mounted } from './full-disk.ts'

const timeoutMs = 30_000
const sizes = [200, 1_000, 3_000, 9_000]

/** A text that hardly compresses. */
function valueOf(key: string): string {
  const outputLength = 0.75 * sizes[Number(key) % sizes.length]!
  return createHash('shake256', { outputLength }).update(key).digest('base64')
}

async function lostOf(store: Store, keys: readonly string[]): Promise<string[]> {
  const outcomes = await store.bucket<string>('pages').getMany(keys)
  return outcomes.filter(one => !one.ok || one.found?.value !== valueOf(String(one.key))).map(({ key }) => String(key))
}

async function tableFailures(store: Store): Promise<number> {
  const writer = allActors((await store.admin('actors', {})).tree).find(({ name }) => name === 'table-writer')!
  return (writer.summary as { readonly failures: number }).failures
}

/** @returns whether all that the log holds now has reached the table */
function watchLog(data: string): () => boolean {
  const files = new Set(segmentsIn(data).map(segmentFile))
  return () => !segmentsIn(data).some(name => files.has(segmentFile(name)))
}

/** Fills the disk twice while the log holds more than the table has room for, and again for the stop. @returns acknowledged keys */
async function outlast(t: Test, disk: string, store: Store, stop: () => Promise<unknown>): Promise<string[]> {
  const [data, others, reserve] = [join(disk, 'data'), join(disk, 'others'), join(disk, 'data', 'reserve')]
  const acknowledged: string[] = []
  let next = 0
  /** @returns the codes of the writes that failed */
  const write = async (count: number): Promise<string[]> => {
    const codes = new Set<string>()
    const set = (key: string): Promise<unknown> =>
      store
        .bucket<string>('pages')
        .set(key, valueOf(key))
        .then(
          () => acknowledged.push(key),
          (error: StoreError) => codes.add(error.fault.code)
        )
    for (let sent = 0; sent < count; sent += 20) await Promise.all(Array.from({ length: 20 }, () => set(String(next++))))
    return [...codes]
  }
  const resumed = () => until('writes resume', async () => (await write(20)).length === 0, timeoutMs)
  const moved = () => until('the log is in the table', watchLog(data), timeoutMs)
  // The log stays small on a nearly full disk, so the disk is ample until the last moment.
  const writeAndFill = async (fill: () => void): Promise<void> => {
    execFileSync('mount', ['-o', 'remount,size=1g', disk])
    t.same(await write(1_600), [])
    execFileSync('mount', ['-o', 'remount,size=120m', disk])
    fill()
  }
  // As after a start on a full disk. The table would otherwise borrow from the reserve, and hardly ever fail.
  const fillWithoutReserve = (): void => {
    rmSync(reserve, { force: true })
    fillDisk(others)
  }
  t.same(await write(400), [])
  await moved()
  for (const time of ['first', 'second']) {
    let hasMoved = (): boolean => true
    const failures = await tableFailures(store)
    // The table has taken some room in advance, so this is repeated if the log fits into that.
    const overfill = async (): Promise<boolean> => {
      if ((await tableFailures(store)) > failures) return true
      if (!hasMoved()) return false
      rmSync(others, { force: true })
      await resumed()
      await writeAndFill(fillWithoutReserve)
      hasMoved = watchLog(data)
      return false
    }
    await until('the table has no room', overfill, 2 * timeoutMs)
    fillWithoutReserve()
    let codes: string[] = []
    await until('writes are refused', async () => (codes = await write(100)).length > 0, timeoutMs)
    t.same(codes, ['storage_full'], `the ${time} time`)
    t.same(await lostOf(store, acknowledged), [], 'reads continue')
    rmSync(others)
    await resumed()
    await moved()
    // If the disk was filled many times, the values may have left too little for all of the reserve.
    execFileSync('mount', ['-o', 'remount,size=1g', disk])
    await until('the reserve is back', () => statSync(reserve, { throwIfNoEntry: false })?.size === 8 * 1024 * 1024)
  }
  await writeAndFill(() => fillDisk(others))
  await stop()
  rmSync(others)
  return acknowledged
}

t.test(
  'an embedded store: its disk is full twice, and at its close → it goes on, and loses no write',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=120m')
    const options = { data: join(disk, 'data'), timeoutMs }
    let store = await openStore(options)
    t.teardown(() => store.close())
    const keys = await outlast(t, disk, store, () => store.close())
    store = await openStore(options)
    t.same(await lostOf(store, keys), [])
  }
)

t.test(
  'a host: its disk is full twice, and at its stop → it goes on, and loses no write',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=120m')
    const { nats, words } = await hostWords(join(disk, 'data'))
    const start = async () => {
      const host = new CarillonProcess(t, words)
      await host.says(/the host runs/)
      const store = await connect({ servers: nats, timeoutMs })
      t.teardown(() => store.close())
      return { host, store }
    }
    const { host, store } = await start()
    const keys = await outlast(t, disk, store, () => store.close().then(() => host.signal('SIGTERM')))
    t.same(await host.ended, { status: 0, signal: null })
    t.equal(host.err.match(/(?<!until )the table can be written again/g)?.length, 2)
    t.notMatch(host.err, /Write error|Input\/output error|crashed/, 'no write of LMDB failed')
    t.same(await lostOf((await start()).store, keys), [])
  }
)
