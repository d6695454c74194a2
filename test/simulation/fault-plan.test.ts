import t from 'tap'
import { drawFaults, type FaultKind, faultKinds } from '../../simulation/faults/fault-plan.ts'
import { SeededRandom } from '../../runtime/random.ts'
import fc from '../properties.ts'

const bounds = { hosts: ['h1', 'h2', 'h3', 'h4', 'h5'], threads: 2, fromMs: 3_000, untilMs: 123_000 }
const plan = (seed: number, kinds: readonly FaultKind[] = faultKinds) => drawFaults(kinds, bounds, new SeededRandom(seed))
const seeds = fc.integer({ min: 0, max: 1_000_000 })

t.test('fault plan: the same seed → the same plan; another seed → another plan', async t => {
  fc.assert(fc.property(seeds, seed => t.same(plan(seed), plan(seed))))
  t.notSame(plan(1), plan(2))
})

t.test('fault plan: any seed → faults lie within the bounds, ordered by start, and name existing hosts', async () => {
  fc.assert(
    fc.property(seeds, seed => {
      let before = 0
      return plan(seed).every(fault => {
        const isInOrder = fault.atMs >= before
        before = fault.atMs
        const isWithin = fault.atMs >= bounds.fromMs && fault.atMs + fault.lastsMs <= bounds.untilMs && fault.lastsMs >= 0
        const host = 'host' in fault ? fault.host : 'from' in fault ? fault.from : 'h1'
        return isInOrder && isWithin && bounds.hosts.includes(host) && (!('to' in fault) || fault.to !== fault.from)
      })
    })
  )
})

t.test('fault plan: some kinds are left out → the other faults do not change', async t => {
  fc.assert(
    fc.property(
      seeds,
      fc.subarray(faultKinds.filter(kind => !['wipe', 'restore', 'corrupt', 'remove'].includes(kind))),
      (seed, kinds) => {
        t.same(
          plan(seed, kinds),
          plan(seed)
            .filter(fault => kinds.includes(fault.kind))
            .map(fault => {
              if (fault.kind !== 'join') return fault
              const { mishap, ...rest } = fault
              return mishap !== undefined && kinds.includes(mishap.kind) ? fault : rest
            })
        )
      }
    )
  )
})

t.test(
  'fault plan: 200 seeds → at most one fault in each destroys data; every kind occurs, datacenter cuts only with two datacenters',
  async t => {
    const two = { ...bounds, datacenters: [bounds.hosts.slice(0, 3), bounds.hosts.slice(3)] }
    const kinds = new Set<string>()
    const kindsOfTwo = new Set<string>()
    for (let seed = 0; seed < 200; seed++) {
      const faults = plan(seed)
      for (const { kind } of faults) kinds.add(kind)
      for (const { kind } of drawFaults(faultKinds, two, new SeededRandom(seed))) kindsOfTwo.add(kind)
      t.ok(faults.filter(({ kind }) => ['wipe', 'restore', 'corrupt', 'remove'].includes(kind)).length <= 1)
    }
    t.same([...kinds].sort(), faultKinds.filter(kind => kind !== 'dc-cut').sort())
    t.same([...kindsOfTwo].sort(), [...faultKinds].sort())
  }
)
