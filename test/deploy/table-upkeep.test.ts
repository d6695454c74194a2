import { mkdirSync } from 'node:fs'
import t, { type Test } from 'tap'
import type { CompactionState } from '../../actors/membership/host-protocol.ts'
import { TableUpkeep } from '../../deploy/disk/table-upkeep.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { silentLog } from '../../runtime/log.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { setTableFlag } from '../../storage/directory/table-flags.ts'
import { tableDirectory } from '../../storage/table/table.ts'
import type { FileSizes } from '../../storage/table/written-table.ts'

const [mebibyte, gibibyte] = [2 ** 20, 2 ** 30]
const sizes = (used: number, free: number): FileSizes => ({ usedBytes: used * mebibyte, reusableBytes: free * mebibyte })

function rig(t: Test, isNew: boolean, memoryBytes = 8 * gibibyte, peers: readonly number[] = [], highWater = 1) {
  const [directory, clock] = [t.testdir(), new VirtualClock()]
  mkdirSync(tableDirectory(directory))
  if (isNew) setTableFlag(directory, 'divides')
  const done = { state: 'done', error: '' } as CompactionState
  const space = {
    isBusy: false,
    tableBytes: 0,
    partSizes: [] as FileSizes[],
    refusal: undefined as Fault | undefined,
    broken: undefined as number | undefined,
    asked: [] as (number | 'divide')[],
    compact: () => (space.asked.push('divide'), space.refusal ?? done),
    outcome: async () => done,
    async compactPart(part: number) {
      space.asked.push(part)
      if (part === space.broken) return false
      space.partSizes[part] = { ...space.partSizes[part]!, reusableBytes: 0 }
      return true
    }
  }
  const upkeep = new TableUpkeep({
    directory,
    space,
    divideBytes: 0,
    highWater,
    memoryBytes,
    peerBytes: () => peers,
    clock,
    log: silentLog
  })
  /** @returns what was asked for meanwhile */
  const after = async (seconds: number, each = (): void => {}) => {
    for (let second = 0; second < seconds; second++) {
      each()
      clock.advance(1_000)
      await new Promise(setImmediate)
    }
    return space.asked.splice(0)
  }
  return { space, upkeep, after }
}

for (const [memory, at] of [[8, 2] as const, [1, 1] as const])
  t.test(`upkeep: a new directory, ${memory} GiB of memory → it divides at ${at} GiB`, async t => {
    const { space, after } = rig(t, true, memory * gibibyte)
    space.tableBytes = at * gibibyte - 1
    t.same(await after(10), [])
    space.tableBytes++
    t.same(await after(2), ['divide'])
  })

t.test('upkeep: a newcomer begins to fill → it divides at once if most other hosts are large', async t => {
  for (const [peers, asked] of [[[1, 3, 3], ['divide']] as const, [[1, 1, 3], []] as const]) {
    const { space, after } = rig(
      t,
      true,
      8 * gibibyte,
      peers.map(size => size * gibibyte)
    )
    t.same(await after(10), [], 'a spare stays as it is')
    space.tableBytes = 20 * mebibyte
    t.same(await after(2), asked)
  }
})

t.test('upkeep: an older directory → it never divides, and asks for the command once it exceeds the memory', async t => {
  const { space, upkeep, after } = rig(t, false)
  space.tableBytes = 7 * gibibyte
  t.same([await after(10), upkeep.undivided], [[], undefined])
  space.tableBytes = 9 * gibibyte
  t.same([await after(10), upkeep.undivided], [[], {}])
})

t.test('upkeep: the division is refused → it says why, and retries ever more seldom until it works', async t => {
  const { space, upkeep, after } = rig(t, true)
  Object.assign(space, { tableBytes: 3 * gibibyte, refusal: fault('storage_full', 'no room') })
  t.same([(await after(200)).length, upkeep.undivided], [5, { why: 'no room' }])
  space.refusal = undefined
  await after(200)
  t.equal(upkeep.undivided, undefined)
})

t.test(
  'upkeep: parts with free space → those that are a third free are compacted, the smallest first, once they rest',
  async t => {
    const { space, after } = rig(t, true)
    space.partSizes = [sizes(60, 40), sizes(99, 1), sizes(0.1, 0.9), sizes(1, 99), sizes(50, 50)]
    let free = 50
    t.same(await after(10, () => (space.partSizes[4] = sizes(100 - ++free, free))), [3, 0])
    t.same(await after(10), [4])
  }
)

t.test('upkeep: the disk is at its mark, and the smallest part fails → the others give back even a little', async t => {
  const { space, after } = rig(t, true, gibibyte, [], 0.000_001)
  Object.assign(space, { partSizes: [sizes(80, 20), sizes(10, 10), sizes(99, 1)], broken: 1 })
  t.same(await after(6), [1, 0])
})

t.test('upkeep: memory for two compacted parts → only those shrink, also again; at the disk’s mark, all do', async t => {
  for (const [highWater, first] of [[1, [0, 1]] as const, [0.000_001, [0, 1, 2]] as const]) {
    const { space, after } = rig(t, true, 21 * mebibyte, [], highWater)
    space.partSizes = [sizes(10, 50), sizes(20, 50), sizes(30, 50)]
    t.same(await after(10), first)
    space.partSizes[1] = sizes(10, 10)
    t.same(await after(10), [1])
  }
})

t.test('upkeep: the attempt to divide throws → it says why, and tries again', async t => {
  const { space, upkeep, after } = rig(t, true)
  const { compact } = space
  space.tableBytes = 3 * gibibyte
  space.compact = () => {
    throw new Error('EMFILE')
  }
  t.same([await after(4), upkeep.undivided], [[], { why: 'EMFILE' }])
  space.compact = compact
  t.ok((await after(20)).includes('divide'))
})
