import t from 'tap'
import { ChangeList } from '../../../actors/vnode/shared/change-list.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'

const vnode = 2 ** 20 + 1
const record = (length: number) => new Uint8Array(length)
const clock = { ms: 0, recently: () => clock.ms }
const keysAfter = (list: ChangeList, after: number) => [...list.after(after)].map(({ key }) => key.slice(2))
const key = (name: string): Key => keyOfText('b', name)

function rig(changesMax?: number, bytesMax?: number) {
  const dots = new CountingDotClock({ vnode, counter: 0 })
  const list = new ChangeList(dots, changesMax, bytesMax)
  const mint = (name: string, bytes = 10) => {
    dots.next()
    return list.minted(key(name), record(bytes), clock)
  }
  return { dots, list, mint }
}

t.test('change list: nobody has asked → nothing is listed', async t => {
  const { list, mint } = rig()
  t.equal(mint('a'), undefined)
  t.equal(list.merged(key('a'), [], clock), undefined)
  t.notOk(list.isOpen)
})

t.test('change list: a write is not settled → it and later ones are not listed yet; refused ones keep their place', async t => {
  const { list, mint } = rig()
  list.ask(0)
  const [a, b, c] = [mint('a')!, mint('b')!, mint('c')!]
  t.ok(b.settled(true), 'the lister is told')
  t.same(keysAfter(list, list.from), [])
  t.notOk(a.settled(false), 'but only once')
  t.same(keysAfter(list, list.from), ['a', 'b'])
  t.equal([...list.after(list.from)][0]!.state, 'refused')
  list.markRead()
  t.ok(c.settled(true), 'until it has read the list')
  t.same(keysAfter(list, a.number), ['b', 'c'])
})

t.test('change list: more changes than it holds → the oldest are forgotten, and it says from where it is complete', async t => {
  const { list, mint } = rig(100)
  list.ask(0)
  const { from } = list
  for (let index = 0; index < 1_000; index++) mint(`k${index}`)!.settled(true)
  t.equal(list.length, 100)
  t.ok(list.from > from)
  t.equal(keysAfter(list, list.from)[0], 'k900')
})

t.test('change list: more bytes of records than it holds → the oldest records are dropped, not their keys', async t => {
  const { list, mint } = rig(100, 1_000)
  list.ask(0)
  for (let index = 0; index < 20; index++) mint(`k${index}`, 100)!.settled(true)
  const records = [...list.after(list.from)].map(({ siblings }) => siblings?.length)
  t.same(records, [...Array(10).fill(undefined), ...Array(10).fill(100)])
})

t.test('change list: the thread gets another vnode id, or nobody asks for a day → the list starts over, or ends', async t => {
  const epochs: ((epoch: { vnode: number; counter: number }) => void)[] = []
  const dots = new CountingDotClock({ vnode, counter: 0 }, { failures: () => 0, now: () => 0, renew: take => epochs.push(take) })
  const list = new ChangeList(dots)
  list.ask(0)
  list.merged(key('a'), [1, 2], clock)!.settled(true)
  dots.abandon()
  epochs[0]!({ vnode: vnode + 1, counter: 0 })
  list.merged(key('b'), [], clock)!.settled(true)
  t.equal(list.vnode, vnode + 1)
  t.same(keysAfter(list, 0), ['b'])
  clock.ms = 2 * 86_400_000
  t.equal(list.merged(key('c'), [], clock), undefined)
  t.notOk(list.isOpen)
  clock.ms = 0
})
