import t from 'tap'
import { HintLedger } from '../../../actors/vnode/shared/hint-ledger.ts'
import { storeResources, type StoreSettings } from '../../../actors/vnode/shared/store-resources.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { CountingDotClock, type Epoch } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import fc from '../../properties.ts'

function isBalanced({ figures }: HintLedger): boolean {
  const { created, delivered, superseded, pending } = figures
  return created === delivered + superseded + pending && pending >= 0
}

t.test('I13: hints are kept, replaced and delivered in any order → the ledger adds up and matches the disk', async () => {
  const step = fc.record({ target: fc.integer({ min: 1, max: 3 }), key: fc.nat(4), isKept: fc.boolean() })
  fc.assert(
    fc.property(fc.array(step), fc.array(fc.nat(3), { maxLength: 4 }), (steps, found) => {
      const ledger = new HintLedger(true)
      const onDisk = new Set<string>()
      for (const [key, target] of found.entries()) onDisk.add(`${target}/old${key}`)
      const hints = ledger.open(0)
      for (const target of found) ledger.found(hints, target)
      for (const { target, key, isKept } of steps) {
        const id = `${target}/${key}`
        hints.unsettled++
        if (isKept) {
          hints.targets.add(target)
          ledger.kept(hints, target, onDisk.has(id))
          onDisk.add(id)
        } else if (onDisk.delete(id)) ledger.delivered(hints, target)
        ledger.settled(hints)
      }
      const pending = new Map<number, number>()
      for (const id of onDisk) {
        const target = Number(id.slice(0, id.indexOf('/')))
        pending.set(target, (pending.get(target) ?? 0) + 1)
      }
      const listed = new Map([...ledger.pending()].map(({ target, pending: count }) => [target, count]))
      const isListed = listed.size === pending.size && [...pending].every(([target, count]) => listed.get(target) === count)
      const isWatched = [...pending.keys()].every(target => hints.targets.has(target)) && hints.targets.size === pending.size
      return isBalanced(ledger) && ledger.figures.pending === onDisk.size && isListed && isWatched
    })
  )
})

t.test(
  'hint ledger: hints found on disk at the start → counted as created; a target leaves the list with its last hint',
  async t => {
    const ledger = new HintLedger(false)
    const hints = ledger.open(3)
    for (const target of [7, 7, 9]) ledger.found(hints, target)
    t.same(ledger.figures, { created: 3, superseded: 0, delivered: 0, pending: 3 })
    t.same(ledger.targets().sort(), [7, 9])
    t.equal(ledger.partition(3), hints)
    t.equal(ledger.partition(4), undefined)
    for (let delivery = 0; delivery < 2; delivery++) {
      hints.unsettled++
      ledger.delivered(hints, 7)
      ledger.settled(hints)
    }
    t.same([...ledger.pending()], [{ partition: 3, target: 9, pending: 1 }])
    t.same([...hints.targets], [9])
    t.ok(isBalanced(ledger))
  }
)

t.test(
  'hint ledger: a new hint is being written while the last one is delivered → readers still look for hints of that target',
  async t => {
    const ledger = new HintLedger(true)
    const hints = ledger.open(0)
    ledger.found(hints, 7)
    hints.unsettled += 2
    ledger.delivered(hints, 7)
    ledger.settled(hints)
    t.ok(hints.targets.has(7))
    ledger.kept(hints, 7, false)
    ledger.settled(hints)
    t.ok(hints.targets.has(7))
    t.equal(ledger.figures.pending, 1)
  }
)

t.test('hint ledger: a hint is delivered and erased before it is flushed → nothing is pending after both', async t => {
  const ledger = new HintLedger(true)
  const hints = ledger.open(0)
  hints.unsettled += 2
  hints.targets.add(7)
  ledger.delivered(hints, 7)
  ledger.settled(hints)
  t.same(ledger.targets(), [], 'nothing to hand off')
  ledger.kept(hints, 7, false)
  ledger.settled(hints)
  t.same(ledger.figures, { created: 1, superseded: 0, delivered: 1, pending: 0 })
  t.same([...ledger.pending()], [])
  t.equal(hints.targets.size, 0)
})

t.test('hint ledger: the disk refuses a hint → readers no longer look for hints of that target', async t => {
  const ledger = new HintLedger(true)
  const hints = ledger.open(0)
  hints.unsettled++
  hints.targets.add(7)
  ledger.settled(hints)
  t.equal(hints.targets.size, 0)
})

t.test('hint ledger: a data thread starts → complete only if its vnode id has not created any dots yet', async t => {
  const store = new MemoryStore({ disk: new VirtualDisk(), schedule: () => {}, commitMs: 0.2, flushMs: 1 })
  const isComplete = (epoch: Epoch) =>
    storeResources(store, new CountingDotClock(epoch), {} as StoreSettings).shared.hints.open(0).isComplete
  const epoch = { vnode: vnodeIdOf(1, 1), counter: 70 }
  t.equal(isComplete(epoch), true)
  t.equal(isComplete({ ...epoch, resumable: { vnode: vnodeIdOf(1, 0), counter: 5 } }), false, 'it may continue an earlier id')
})
