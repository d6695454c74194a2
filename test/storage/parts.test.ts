// test: slow, own process, seconds 240
import {
  copyFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { floorsStart } from '../../actors/ring/floor-codec.ts'
import { until } from '../../bench/targets/waiting.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { setTableFlag } from '../../storage/directory/table-flags.ts'
import type { LmdbStore } from '../../storage/lmdb-store.ts'
import { dictionaryName } from '../../storage/packing/dictionary-copies.ts'
import { TableCommits } from '../../storage/table/table-commits.ts'
import { partitionOfEntry } from '../../storage/table/table-layout.ts'
import { savingsEntry } from '../../storage/table/table-savings.ts'
import { summariesStart } from '../../storage/table/table-summaries.ts'
import { partFile, partsDirectory, rootFile, tableDirectory, tablePrefix } from '../../storage/table/table.ts'
import { unlessMounting } from '../abilities.ts'
import { recordOf } from '../actors/records.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { isSummaryRight, Outcome, put, scanAll } from '../contract/store-harness.ts'
import { fits } from '../patterns.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const partitions = [0, 1, 2, 3]
const keyAt = (number: number): Key => keyOfText('b', `key-${String(number).padStart(6, '0')}`)
const numbers = (length: number, from = 0): number[] => Array.from({ length }, (_, at) => from + at)

/** A store in four partitions, and what it should hold. */
class PartsRig {
  readonly harness: LmdbHarness
  readonly expected = new Map<number, string>()
  readonly losses = {
    hasCopies: false,
    told: [] as string[],
    lost: (faults: readonly string[]) => this.losses.told.push(...faults)
  }
  store!: LmdbStore
  #counter = 0

  constructor(t: Test, directory?: string, sealAfterMs = 2) {
    this.harness = new LmdbHarness({ sealAfterMs }, directory, { partLosses: this.losses })
    t.teardown(() => this.harness.end())
  }

  static async divided(t: Test, keys: number, directory?: string): Promise<PartsRig> {
    const rig = await new PartsRig(t, directory).open()
    await rig.change(numbers(keys), 300)
    await rig.harness.divide(partitions.length)
    return rig
  }

  async open(): Promise<this> {
    this.store = await this.harness.open()
    return this
  }

  async stop(): Promise<void> {
    await this.store.close()
    await this.harness.kill()
  }

  pathOf(part: number): string {
    return partFile(this.harness.directory, part).data
  }

  /** Resolves when the changes are in the log. @param bytes undefined: erase */
  async log(changed: readonly number[], bytes: number | undefined): Promise<void> {
    await Promise.all(
      changed.map(async number => {
        const [partition, key, outcome] = [number % partitions.length, keyAt(number), new Outcome()]
        const record =
          bytes === undefined ? undefined : Buffer.from(recordOf(1, ++this.#counter, { value: Buffer.alloc(bytes, number) }))
        if (record === undefined) this.store.erase(partition, key, outcome)
        else this.store.write(partition, key, record, 'committed', outcome)
        if ((await outcome.done).fault !== undefined) return
        if (record === undefined) this.expected.delete(number)
        else this.expected.set(number, record.toString('latin1'))
      })
    )
  }

  /** Resolves when they are in the table. */
  async change(changed: readonly number[], bytes: number | undefined): Promise<void> {
    await this.log(changed, bytes)
    await this.harness.settled(this.store)
  }

  /** Numbers of the keys that differ from what is expected, and partitions whose summaries are wrong. */
  wrong(): unknown[] {
    const held = new Map(
      partitions.flatMap(each => scanAll(this.store, each, 500).map(([key, text]) => [Number(key.slice(-6)), text]))
    )
    const read = (number: number) =>
      Buffer.from(this.store.read(number % partitions.length, keyAt(number)) ?? []).toString('latin1')
    const differs = (number: number) => held.get(number) !== this.expected.get(number) || read(number) !== held.get(number)
    const keys = [...new Set([...held.keys(), ...this.expected.keys()])].filter(differs)
    return [...keys, ...partitions.filter(each => !isSummaryRight(this.store, each)).map(each => `summary ${each}`)]
  }
}

t.test('layout: each kind of entry → the part of its partition, or the root', async t => {
  for (const partition of [0, 255, 0xff00, 0xffff]) {
    const prefix = tablePrefix(partition)
    const own = [
      prefix + keyOfText('b', '\xff'),
      prefix + floorsStart,
      `${prefix}\xff0`,
      summariesStart + prefix,
      `${summariesStart}${prefix}s`
    ]
    t.same(
      [...own, savingsEntry(partition, 1)[0]].map(partitionOfEntry),
      Array.from({ length: 6 }, () => partition)
    )
    t.equal(partitionOfEntry(prefix + dictionaryName(1, 'b')), undefined)
  }
  t.same(['\0', summariesStart].map(partitionOfEntry), [undefined, undefined])
})

t.test('division: records change between all rounds → every record and summary is in its part, also after a restart', async t => {
  const rig = await new PartsRig(t).open()
  await rig.change(numbers(2_000), 300)
  let rounds = 0
  const some = (): number[] => numbers(30).map(at => (at * 83 + rounds * 1_009) % 2_500)
  const churn = async (): Promise<void> => {
    rounds++
    await rig.change(some(), 200)
    await rig.change(some().slice(20), undefined)
    await rig.change(some().slice(0, 2), 40_000)
  }
  let late: Promise<void> | undefined
  const reached = (point: string) => (point === 'round' ? churn() : point === 'copied' && void (late = churn()))
  await rig.harness.divide(partitions.length, { roundBytes: 100_000, catchUpMs: 100, reached })
  await late
  t.ok(rounds > 5, `${rounds} rounds`)
  t.same(rig.wrong(), [])
  t.ok(statSync(rootFile(rig.harness.directory).data).size < 100_000, 'the root has no records')
  await rig.stop()
  await rig.open()
  t.same([rig.wrong(), rig.store.partitions(1)], [[], partitions])
})

t.test('division: the version cannot be raised → the table stays one file, and nothing is left', async t => {
  const rig = await new PartsRig(t).open()
  await rig.change(numbers(100), 300)
  const division = { partitions: 4, restateVersion: () => Promise.reject(new Error('refused')) }
  await t.rejects(rig.harness.compact({ division }), /refused/)
  t.same([readdirSync(tableDirectory(rig.harness.directory)).sort(), rig.wrong()], [['data.mdb', 'lock.mdb'], []])
})

t.test('compaction of a part: most of its records are erased → only its file shrinks, and later writes reach it', async t => {
  const rig = await PartsRig.divided(t, 8_000)
  await rig.change(
    numbers(8_000).filter(number => number % 4 === 1 && number > 800),
    undefined
  )
  const sizes = () => partitions.map(part => statSync(rig.pathOf(part)).size)
  const before = sizes()
  t.ok(
    rig.harness.writer!.evenlyReusableBytes(0) < rig.harness.writer!.reusableBytes / 4,
    'the other parts cannot use that space'
  )
  await rig.harness.compact({ part: 1, reached: point => point === 'begun' && rig.change([1, 9_001], 100) })
  t.same(
    sizes().map((size, part) => size < before[part]! / 4),
    [false, true, false, false]
  )
  await rig.change([5, 9_005], 100)
  await rig.stop()
  await rig.open()
  t.same(rig.wrong(), [])
})

t.test('free pages: three of four parts have lost a third → each counts up to its share of what the disk has left', async t => {
  const rig = await PartsRig.divided(t, 8_000)
  await rig.change(
    numbers(2_700).filter(number => number % 4 > 0),
    undefined
  )
  const { writer } = rig.harness
  t.equal(writer!.evenlyReusableBytes(400_000) - writer!.evenlyReusableBytes(0), 300_000)
})

t.test('commits of a part: scattered keys → small slices; neighbours → far larger ones', async t => {
  const rig = await PartsRig.divided(t, 16_000)
  const table = rig.harness.openFileOf(0, 'write')
  t.teardown(() => table.close())
  const longest = (keys: readonly number[]): number => {
    const slices = new TableCommits(table, rig.pathOf(0), { parts: 4 }).slices(
      keys,
      () => 50,
      number => tablePrefix(0) + keyAt(number)
    )
    return Math.max(...[...slices].map(({ length }) => length))
  }
  t.ok(longest(numbers(300).map(at => at * 48)) <= 64)
  t.equal(longest(numbers(300, 20_000)), 300)
})

t.test('parts in use: one is moved, and then their folder → the check fails until they are back', async t => {
  const rig = await PartsRig.divided(t, 10)
  const { writer, directory } = rig.harness
  // Long after its last change, an unchanged folder spares the look at each part.
  t.capture(Date, 'now', () => performance.timeOrigin + performance.now() + 60_000)
  for (const path of [rig.pathOf(1), partsDirectory(directory)]) {
    writer!.check()
    await until('file times have moved on', () => statSync(partsDirectory(directory)).ctimeMs < new Date().getTime() - 20)
    renameSync(path, join(directory, 'away'))
    t.throws(() => writer!.check(), /moved or removed/)
    renameSync(join(directory, 'away'), path)
  }
  t.doesNotThrow(() => writer!.check())
})

/** Ways to spoil part 2 of a stopped store, whose file at an earlier time is `earlier`. */
const spoilings: Record<string, [spoil: (rig: PartsRig, earlier: string, t: Test) => unknown, why: RegExp]> = {
  missing: [rig => rmSync(rig.pathOf(2)), /002.mdb is missing/],
  emptied: [rig => writeFileSync(rig.pathOf(2), ''), /002.mdb is missing or empty/],
  truncated: [rig => truncateSync(rig.pathOf(2), 5 * 4_096), /002.mdb is truncated/],
  older: [(rig, earlier) => copyFileSync(earlier, rig.pathOf(2)), /002.mdb is older/],
  'another part': [rig => copyFileSync(rig.pathOf(1), rig.pathOf(2)), /002.mdb is part 1/],
  foreign: [
    async (rig, _, t) => copyFileSync((await PartsRig.divided(t, 10)).pathOf(2), rig.pathOf(2)),
    /002.mdb belongs to another/
  ]
}

for (const [name, [spoil, why]] of Object.entries(spoilings))
  t.test(
    `lost part: ${name} → a lone host refuses and changes nothing; with peers, the loss is told and the rest stays`,
    async t => {
      const rig = await PartsRig.divided(t, 1_000)
      const earlier = join(rig.harness.directory, 'earlier')
      copyFileSync(rig.pathOf(2), earlier)
      await rig.change(numbers(100), 200)
      await rig.stop()
      const right = readFileSync(rig.pathOf(2))
      await spoil(rig, earlier, t)
      const spoiled = existsSync(rig.pathOf(2)) ? readFileSync(rig.pathOf(2)) : undefined
      await t.rejects(rig.open(), why)
      t.same([rig.losses.told, existsSync(rig.pathOf(2))], [[], spoiled !== undefined])
      writeFileSync(rig.pathOf(2), right)
      await rig.open()
      t.same(rig.wrong(), [], 'the right file is put back')
      await rig.stop()
      await spoil(rig, earlier, t)
      rig.losses.hasCopies = true
      await rig.open()
      fits(t, rig.losses.told, [why])
      for (const number of rig.expected.keys()) if (number % 4 === 2) rig.expected.delete(number)
      await rig.change([6], 100)
      await rig.stop()
      await rig.open()
      t.same([rig.wrong(), rig.losses.told.length, existsSync(`${rig.pathOf(2)}.damaged`)], [[], 1, true])
    }
  )

t.test(
  'lost part: the operator accepts it, and the log has a value and a floor for it → the value stays, the floor does not',
  async t => {
    const rig = new PartsRig(t, undefined, 3_600_000)
    rig.harness.dividesFor = 4
    await rig.open()
    const floor = `${floorsStart}x` as Key
    await rig.log([2], 100)
    await put(rig.store, 2, floor, Buffer.from('floor'))
    await rig.harness.kill()
    rmSync(rig.pathOf(2))
    setTableFlag(rig.harness.directory, 'accept-loss')
    await rig.open()
    t.same([rig.wrong(), rig.store.read(2, floor), rig.losses.told.length], [[], undefined, 1])
    await rig.stop()
    rmSync(rig.pathOf(3))
    await t.rejects(rig.open(), /003.mdb is missing/, 'the consent is used up')
  }
)

t.test(
  'root: missing, from before the division, older than the parts, or foreign → the start is refused, and the parts stay',
  async t => {
    const rig = await new PartsRig(t).open()
    const { directory } = rig.harness
    const [{ data }, kept] = [rootFile(directory), (name: string) => join(directory, name)]
    await rig.change(numbers(100), 300)
    copyFileSync(data, kept('single'))
    await rig.harness.divide(4)
    copyFileSync(data, kept('early'))
    for (const bytes of [100, 200, 300]) await rig.change(numbers(100), bytes)
    await rig.stop()
    rig.losses.hasCopies = true
    renameSync(data, kept('right'))
    copyFileSync(rootFile((await PartsRig.divided(t, 10)).harness.directory).data, kept('foreign'))
    await t.rejects(rig.open(), /data.mdb is missing/)
    for (const [name, why] of Object.entries({
      single: /does not belong/,
      early: /different times/,
      foreign: /different times/
    })) {
      copyFileSync(kept(name), data)
      await t.rejects(rig.open(), why)
    }
    copyFileSync(kept('right'), data)
    await rig.open()
    t.same([rig.wrong(), readdirSync(partsDirectory(directory)).length, rig.losses.told], [[], 8, []])
  }
)

for (const segments of [1, 3])
  t.test(`copy of a running host: its parts are ${segments} segments ahead → refused; with consent, they are kept`, async t => {
    const source = await PartsRig.divided(t, 100)
    const rig = new PartsRig(t)
    const [from, to] = [source.harness.directory, rig.harness.directory]
    cpSync(from, to, { recursive: true })
    for (let segment = 0; segment < segments; segment++) await source.change([2], 100 + segment)
    cpSync(partsDirectory(from), partsDirectory(to), { recursive: true })
    rig.losses.hasCopies = true
    await t.rejects(rig.open(), /002.mdb is newer than the rest of the table: put back the files from the same copy/)
    setTableFlag(to, 'accept-loss')
    await rig.open()
    await rig.stop()
    await rig.open()
    for (const [number, record] of source.expected) rig.expected.set(number, record)
    t.same([rig.wrong(), rig.losses.told.length], [[], 1])
  })

t.test('lost part: that of a copy which has taken as many writes → refused, also after further runs of the original', async t => {
  const rig = await PartsRig.divided(t, 100)
  await rig.stop()
  const copy = new PartsRig(t)
  cpSync(rig.harness.directory, copy.harness.directory, { recursive: true })
  for (const each of [rig, copy]) {
    await each.open()
    await each.change([2], each === rig ? 10 : 20)
    await each.stop()
  }
  const right = readFileSync(rig.pathOf(2))
  for (const number of [0, 1]) {
    copyFileSync(copy.pathOf(2), rig.pathOf(2))
    await t.rejects(rig.open(), /002.mdb belongs to a copy of this table/)
    writeFileSync(rig.pathOf(2), right)
    await rig.open()
    await rig.change([number], 10)
    t.same(rig.wrong(), [])
    await rig.stop()
  }
})

for (const end of ['kill -INT $$', 'kill -TERM $$', 'exit 1', 'kill -BUS $$'])
  t.test(`short part: its check ends by "${end}" before it has read a page → refused, and the part stays`, async t => {
    const rig = await PartsRig.divided(t, 1_000)
    await rig.stop()
    rig.losses.hasCopies = true
    truncateSync(rig.pathOf(2), 5 * 4_096)
    const program = join(rig.harness.directory, 'node')
    writeFileSync(program, `#!/bin/sh\nulimit -c 0\n${end}`, { mode: 0o700 })
    t.intercept(process, 'execPath', { value: program })
    await t.rejects(rig.open(), /002.mdb may be truncated, but the integrity check ended with .*: restart the host/)
    t.same([rig.losses.told, statSync(rig.pathOf(2)).size], [[], 5 * 4_096])
  })

t.test('lost part: the same one twice → both files are kept', async t => {
  const rig = await PartsRig.divided(t, 10)
  rig.losses.hasCopies = true
  for (const text of ['first', 'second']) {
    await rig.stop()
    writeFileSync(rig.pathOf(2), text)
    await rig.open()
  }
  t.same(
    ['.damaged', '.2.damaged'].map(end => readFileSync(rig.pathOf(2) + end, 'utf8')),
    ['first', 'second']
  )
})

t.test('repacking: a part from before it is put back → refused, since its dictionary may be gone', async t => {
  const packing = { restateVersion: async () => {}, repaired: () => {}, postponed: t.error }
  const harness = new LmdbHarness({ sealAfterMs: 2 }, undefined, { compression: 'deflate', packing })
  t.teardown(() => harness.end())
  const store = await harness.open()
  const json = (number: number) => Buffer.from(JSON.stringify({ customer: `name-${number}`, status: 'shipped to the address' }))
  await Promise.all(
    numbers(2_000).map(at => put(store, at % 4, keyAt(at), Buffer.from(recordOf(1, at + 1, { value: json(at) }))))
  )
  await harness.settled(store)
  await harness.divide(4)
  await harness.writer!.repack(true, () => {})
  const { data } = partFile(harness.directory, 2)
  const packed = readFileSync(data)
  await harness.writer!.repack(false, () => {})
  await store.close()
  await harness.kill()
  writeFileSync(data, packed)
  await t.rejects(harness.open(), /002.mdb is older/)
})

t.test(
  'full disk: at each point of a division and of a part’s compaction, and amid segments → no write is lost',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=32m')
    const rig = await new PartsRig(t, join(disk, 'data')).open()
    await rig.change(numbers(2_000), 300)
    const others = join(disk, 'others')
    const attempt = async (point: string, begin: (options: object) => Promise<void>): Promise<string> => {
      const reached = (now: string): void => void (now === point && fillDisk(others))
      const outcome = await begin({ roundBytes: 50_000, reached }).then(
        () => 'done',
        () => 'given up'
      )
      await rig.log(numbers(40), 250)
      rmSync(others)
      await until('writes work again', async () => (await put(rig.store, 0, floorsStart, Buffer.from('x'))) === undefined)
      rig.store.erase(0, floorsStart, new Outcome())
      await rig.change(numbers(40, 20), 150)
      t.same(rig.wrong(), [], point)
      return outcome
    }
    for (const point of ['begun', 'round']) t.equal(await attempt(point, options => rig.harness.divide(4, options)), 'given up')
    t.equal(await attempt('renamed', options => rig.harness.divide(4, options)), 'done')
    for (const point of ['begun', 'round', 'copied', 'renamed'])
      await attempt(point, options => rig.harness.compact({ part: 1, ...options }))
    await rig.log(numbers(2_000, 2_000), 300)
    fillDisk(others)
    await until('the table stalls', () => rig.harness.writer!.failure !== undefined)
    await rig.harness.kill()
    rmSync(others)
    await rig.open()
    t.same(rig.wrong(), [])
  }
)
