// test: slow
import t from 'tap'
import { capacityOf, type CapacityEstimate, estimateCapacity } from '../../../model/capacity/capacity.ts'
import { capacityDefaults, type CapacityPlan } from '../../../model/capacity/capacity-plan.ts'
import { callers } from '../../../model/capacity/request-cost.ts'
import { limits } from '../../../model/limits.ts'
import fc from '../../properties.ts'

const plan: CapacityPlan = {
  ...capacityDefaults,
  keys: 1e8,
  keyBytes: 24,
  valueBytes: 400,
  readsPerSecond: 40_000,
  writesPerSecond: 10_000
}

const anyPlan: fc.Arbitrary<CapacityPlan> = fc
  .record({
    keys: fc.integer({ min: 1, max: 200_000_000 }),
    keyBytes: fc.integer({ min: 1, max: 512 }),
    valueBytes: fc.integer({ min: 0, max: 20_000 }),
    readsPerSecond: fc.integer({ min: 0, max: 200_000 }),
    writesPerSecond: fc.integer({ min: 0, max: 50_000 }),
    n: fc.integer({ min: 1, max: 7 }),
    growthPerYear: fc.double({ min: 0, max: 1, noNaN: true }),
    years: fc.integer({ min: 0, max: 3 }),
    hotShare: fc.double({ min: 0, max: 1, noNaN: true }),
    rewritten: fc.double({ min: 0, max: 1, noNaN: true }),
    caller: fc.constantFrom(...callers),
    keyOrder: fc.constantFrom('any' as const, 'ascending' as const),
    placement: fc.constantFrom('teams' as const, 'spread' as const),
    failures: fc.integer({ min: 0, max: 3 }),
    hostCpu: fc.integer({ min: 1, max: 64 }),
    hostMemory: fc.integer({ min: 2e9, max: 512e9 }),
    hostDisk: fc.integer({ min: 10e9, max: 8e12 })
  })
  .map(drawn => ({ ...capacityDefaults, r: Math.min(2, drawn.n), w: Math.min(2, drawn.n), ...drawn }))

const hostsOf = (one: CapacityPlan): number => estimateCapacity(one)?.hosts ?? limits.hostsMax + 1

/** Inputs that add work as they grow, each with its highest value. */
const workInputs: readonly (readonly [keyof CapacityPlan, most: number])[] = [
  ['keys', 1e12],
  ['keyBytes', 512],
  ['valueBytes', 500_000],
  ['readsPerSecond', 1e9],
  ['writesPerSecond', 1e9],
  ['n', 16],
  ['growthPerYear', 10],
  ['years', 20],
  ['hotShare', 1],
  ['listedShare', 1],
  ['expiringShare', 1],
  ['deletedShare', 1],
  ['rewritten', 1],
  ['failures', 16]
]
const hostInputs = [
  'hostMemory',
  'hostDisk',
  'hostNetwork',
  'cpuUse',
  'memoryUse',
  'diskUse',
  'networkUse',
  'hostIops',
  'iopsUse'
] as const
const integerInputs = ['keys', 'n', 'failures']

for (const [name, most] of workInputs) {
  t.test(`capacity: any plan, higher ${name} → never fewer hosts`, async () => {
    const greater = fc.double({ min: 0, max: 1, noNaN: true })
    fc.assert(
      fc.property(anyPlan, greater, (less, share) => {
        const value = (less[name] as number) + ((most - (less[name] as number)) * share) ** (0.3 + 0.7 * share)
        const raised = { ...less, [name]: Math.min(most, integerInputs.includes(name) ? Math.ceil(value) : value) }
        if (raised.r > raised.n) return true
        // A larger team has more mates to take over.
        if (name === 'n' && less.placement === 'teams' && less.failures > 0) return true
        // With more replicas, fewer requests are forwarded.
        if (name === 'n') return hostsOf({ ...raised, caller: 'owner' }) >= hostsOf({ ...less, caller: 'owner' })
        return hostsOf(raised) >= hostsOf(less)
      }),
      { numRuns: 40 }
    )
  })
}

t.test('capacity: any plan, larger hosts → never more of them', async () => {
  fc.assert(
    fc.property(anyPlan, fc.constantFrom(...hostInputs), fc.double({ min: 1, max: 4, noNaN: true }), (small, name, times) => {
      const large = { ...small, [name]: name.endsWith('Use') ? Math.min(1, small[name] * times) : small[name] * times }
      return hostsOf(large) <= hostsOf(small)
    }),
    { numRuns: 40 }
  )
})

t.test('capacity: any plan → never fewer hosts with r = n or w = n, never more with twice the cores', async () => {
  fc.assert(
    fc.property(anyPlan, drawn => {
      // A second data thread brings hops to plain NATS requests that had none.
      const hostCpu = drawn.caller === 'nats' ? Math.max(3, drawn.hostCpu) : drawn.hostCpu
      const roomy = { ...drawn, hostCpu, hostMemory: 1e14, hostDisk: 1e16, hostIops: 1e9 }
      const cores = hostsOf({ ...roomy, hostCpu: roomy.hostCpu * 2 }) <= hostsOf(roomy)
      return cores && hostsOf({ ...drawn, r: drawn.n }) >= hostsOf(drawn) && hostsOf({ ...drawn, w: drawn.n }) >= hostsOf(drawn)
    }),
    { numRuns: 40 }
  )
})

t.test('capacity: any plan without failures → as many hosts with w = n, since every replica gets each write anyway', async () => {
  fc.assert(
    fc.property(anyPlan, drawn => hostsOf({ ...drawn, failures: 0, w: drawn.n }) === hostsOf({ ...drawn, failures: 0 })),
    { numRuns: 40 }
  )
})

t.test('capacity: any plan → at least n hosts, enough of each resource, and one host fewer would not be enough', async () => {
  fc.assert(
    fc.property(anyPlan, drawn => {
      const found = estimateCapacity(drawn)
      if (found === undefined) return true
      const isEnough = (one: CapacityEstimate): boolean =>
        Object.values(one.use).every(({ needed, allowed }) => needed <= allowed)
      const least = Math.max(drawn.n, drawn.failures + drawn.r, drawn.failures + drawn.w)
      if (found.hosts < least || !isEnough(found)) return false
      if (found.hosts === least) return found.decidedBy === 'replicas'
      const fewer = capacityOf(drawn, found.hosts - 1)
      return !isEnough(fewer) && fewer.decidedBy === found.decidedBy
    }),
    { numRuns: 100 }
  )
})

t.test('capacity: one scarce resource → it is the one named as deciding', async t => {
  const roomy = { ...plan, hostCpu: 64, hostMemory: 1e12, hostIops: 1e6 }
  const deciding = (scarce: Partial<CapacityPlan>) => estimateCapacity({ ...roomy, ...scarce })?.decidedBy
  t.equal(deciding({}), 'replicas')
  t.equal(deciding({ hostDisk: 20e9 }), 'disk')
  t.equal(deciding({ hotShare: 1, hostMemory: 16e9 }), 'memory')
  t.equal(deciding({ hostCpu: 1 }), 'cpu')
  t.equal(deciding({ hostNetwork: 12.5e6 }), 'network')
  t.equal(deciding({ hostIops: 3_000 }), 'iops')
})

t.test('capacity: too much data for any cluster → undefined; an invalid plan → an error that names the input', async t => {
  t.equal(estimateCapacity({ ...plan, keys: 1e13, hostDisk: 1e9 }), undefined)
  t.throws(() => estimateCapacity({ ...plan, r: 4 }), /r is 4: use at most n = 3/)
  t.throws(() => estimateCapacity({ ...plan, keys: 0 }), /keys is 0: use a whole number from 1/)
  t.throws(() => estimateCapacity({ ...plan, years: Number.NaN }), /years is NaN/)
  t.throws(() => capacityOf(plan, 2), /hosts is 2/)
})

t.test(
  'capacity: one of twelve hosts is down → its two mates need half as much again; without teams, all need 9 % more',
  async t => {
    const growth = (placement: CapacityPlan['placement']) => {
      const [well, ill] = [0, 1].map(failures => capacityOf({ ...plan, placement, failures, writesPerSecond: 0 }, 12).host)
      return [ill!.cpu / well!.cpu, ill!.network / well!.network, ill!.iops.coldReads / well!.iops.coldReads].map(each =>
        each.toFixed(1)
      )
    }
    t.same(growth('teams'), ['1.5', '1.5', '1.5'])
    t.same(growth('spread'), ['1.1', '1.1', '1.1'])
  }
)

t.test('capacity: requests take three quarters of the mates’ network → a refill takes twice as long as a join', async t => {
  // Its network is so slow that it also sets the time of a join.
  const light = { ...plan, readsPerSecond: 4_000, writesPerSecond: 1_000 }
  const hostNetwork = capacityOf(light, 12).host.network / 0.75
  const refill = (changes: Partial<CapacityPlan>) => {
    const { mates, refillSeconds, joinSeconds } = capacityOf({ ...light, hostNetwork, ...changes }, 12).host
    return [mates, refillSeconds && (refillSeconds / joinSeconds).toFixed(1)]
  }
  t.same(refill({}), [2, '2.0'])
  t.same(refill({ placement: 'spread' }), [11, '1.0'])
  t.same(refill({ n: 1, r: 1, w: 1 }), [0, undefined])
})

const onThree = (changes: Partial<CapacityPlan>) => capacityOf({ ...plan, ...changes }, 3).host

t.test(
  'capacity: a disk that takes few requests → it sets the time of a join; with many, more of them change nothing',
  async t => {
    const seconds = (hostIops: number): number => onThree({ hostIops }).joinSeconds
    t.equal((seconds(200) / seconds(400)).toFixed(1), '2.0')
    t.equal(seconds(20_000), seconds(40_000))
  }
)

t.test(
  'capacity: a larger table → a write goes from a share of a page to a leaf and a branch, unless it is appended',
  async t => {
    const pages = (changes: Partial<CapacityPlan>): number => onThree(changes).iops.tableWrites / plan.writesPerSecond
    t.ok(pages({ keys: 10_000 }) < 0.1)
    t.equal(Math.round(pages({})), 2)
    t.equal(pages({ keyOrder: 'ascending' }).toFixed(0), '2', 'overwrites go anywhere')
    t.ok(pages({ keyOrder: 'ascending', rewritten: 0 }) < 0.3)
    t.equal(pages({ writesPerSecond: 0 }), 0)
  }
)

t.test('capacity: a table beyond the memory → cold reads, until compression makes it fit', async t => {
  const [plain, packed] = [onThree({ hostMemory: 64e9 }), onThree({ hostMemory: 64e9, compressTo: 0.4 })]
  t.ok(plain.iops.coldReads > 0 && plain.iops.scrub > 0)
  t.same([packed.iops.coldReads, packed.iops.scrub], [0, 0])
  t.ok(packed.disk.table < plain.disk.table / 2)
  t.same([packed.disk.log, packed.network], [plain.disk.log, plain.network], 'only the table compresses')
})

t.test('capacity: many threads on a slow disk → writes share flushes, so these leave room for the table', async t => {
  t.equal(onThree({ writesPerSecond: 50 }).iops.logFlushes, 50)
  t.ok(onThree({ hostCpu: 32, hostIops: 3_000 }).iops.logFlushes < 1_000)
})

t.test('capacity: all data is hot → it is left to the page cache, and the hot cache keeps its default', async t => {
  const { memory, disk, threads } = onThree({ hotShare: 1 })
  t.same([memory.hotCache, memory.pageCache], [threads * limits.hotCacheBytesDefault, disk.table])
})

t.test('capacity: listed, expiring and deleted keys → memory up to their budgets, and then they are named', async t => {
  const shares = { listedShare: 1, expiringShare: 1, deletedShare: 1, hostMemory: 12 * 2 ** 30 }
  const [few, many] = [onThree({ ...shares, keys: 1e6 }), onThree(shares)]
  t.same([few.overBudget, many.overBudget], [[], ['keyIndexes', 'expiryLists', 'tombstoneLists']])
  t.same(
    many.overBudget.map(holder => many.memory[holder] / 2 ** 20),
    [384, 384, 192]
  )
  for (const holder of many.overBudget) t.ok(few.memory[holder] > 1e7 && few.memory[holder] < 1e8, holder)
})

t.test('capacity: large values → more partitions, until a host uses all parts of its table', async t => {
  const partitions = (valueBytes: number) =>
    capacityOf({ ...plan, keys: 2e8, valueBytes, hostCpu: 2, hostMemory: 8e9 }, 12).host.partitions
  t.same([100, 1_000, 10_000].map(partitions), [256, 1_024, 1_024])
})

t.test('capacity: more keys, threads or hosts → more partitions, as far as the ring and the threads bear them', async t => {
  const partitions = (keys: number, hosts: number, hostCpu: number) =>
    capacityOf({ ...plan, keys, hostCpu }, hosts).host.partitions
  t.equal(partitions(1e6, 3, 4), 256)
  t.equal(partitions(1e6, 3, 32), 1_024)
  t.equal(partitions(1e6, 1_000, 32), 16_384)
  t.equal(partitions(5e9, 20, 4), 8_192)
  t.equal(partitions(5e9, 100, 4), 2_048, 'the time of a ring')
  t.equal(partitions(5e9, 3, 2), 1_024, 'the vnodes of a thread')
  t.equal(partitions(1e13, 3, 1_000), limits.partitionsMax)
})
