import t from 'tap'
import { type ListChanges, resumed } from '../../../actors/feed/list-protocol.ts'
import { listedFor, mergedHoldMs } from '../../../actors/feed/listed-changes.ts'
import { ChangeList } from '../../../actors/vnode/shared/change-list.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'

const vnode = 2 ** 20 + 1
const other = 2 ** 21 + 1
const key = (name: string): Key => keyOfText('b', name)

function rig() {
  const dots = new CountingDotClock({ vnode, counter: 0 })
  const list = new ChangeList(dots, 50)
  const clock = { ms: 1_000, recently: () => clock.ms }
  list.ask(clock.ms)
  const mint = (name: string) => {
    dots.next()
    list.minted(key(name), new Uint8Array(3), clock)!.settled(true)
  }
  const merge = (name: string, counter: number) => list.merged(key(name), [other, counter], clock)!.settled(true)
  const request: ListChanges = {
    kind: 'list-changes',
    prefix: 'b\0' as Key,
    vnode,
    minted: list.from,
    merged: list.from,
    isMerging: true,
    known: [],
    begunMs: 1_000,
    rememberedMs: 1_000,
    waitMs: 0,
    replyTo: undefined as never
  }
  const ask = (more: Partial<ListChanges> = {}, atMs = clock.ms) =>
    listedFor({ request: { ...request, ...more }, atMs }, list, clock.ms, false)
  return { list, clock, mint, merge, ask, request }
}

t.test('listed changes: a version minted here → with its record, unless it is older than what the feed remembers', async t => {
  const { mint, ask, clock } = rig()
  mint('a')
  t.match(ask(), { keys: [key('a')], records: [{ length: 3 }], others: [] })
  t.match(ask({ prefix: 'b\0x' as Key }), undefined)
  clock.ms += 600
  t.match(ask({ rememberedMs: 500 }), { keys: [], others: [key('a')], agesMs: [600] })
})

t.test(
  'listed changes: a version merged from another replica → after a moment, unless the feed has it from its minter',
  async t => {
    const { merge, ask, clock } = rig()
    merge('a', 7)
    t.equal(ask(), undefined)
    clock.ms += mergedHoldMs + 1
    t.match(ask(), { others: [key('a')] })
    t.equal(ask({ known: [other, 0, 5, 7] }), undefined, 'it has it and remembers it')
    t.match(ask({ known: [other, 0, 5, 6] }), { others: [key('a')] }, 'it does not have it')
    t.match(ask({ known: [other, 0, 7, 9] }), { others: [key('a')] }, 'it does not remember it')
    t.equal(ask({ known: [other, 0, 7, 9], begunMs: 100 }), undefined, 'this replica had it before the feed began')
    t.match(ask({ known: [other, 7, 8, 9], begunMs: 100 }), { others: [key('a')] }, 'its minter had lost it')
  }
)

t.test(
  'listed changes: a feed continues → from its mark; the list does not reach back → from its start, and it says so',
  async t => {
    const { mint, ask, clock, list, request } = rig()
    mint('a')
    const mark = ask()!.minted
    mint('b')
    const known = [other, 1, 1, vnode, mark, mark]
    t.match(ask({ vnode: resumed, known }), { keys: [key('b')], brokenMs: undefined })
    t.match(ask({ vnode: resumed, known: [] }), { keys: [], minted: request.minted, brokenMs: 0, isMore: true })
    clock.ms += 100
    for (let index = 0; index < 200; index++) mint(`k${index}`)
    clock.ms += 100
    const broken = ask({ vnode: resumed, known })!
    t.match(broken, { brokenMs: 100, from: list.from })
    t.equal(broken.keys.length, 50)
    t.equal(ask({ minted: broken.minted, merged: broken.merged }), undefined)
  }
)

t.test('listed changes: after an orderly restart → a feed gets its place; one of an earlier release gets a break', async t => {
  const { list, mint, request } = rig()
  mint('had')
  mint('lacked')
  const had = list.from + 1
  const next = new ChangeList(new CountingDotClock({ vnode: vnode + 1, counter: 500 }))
  next.restore(list.save(1_000, 0)!, 10)
  const ask = (more: Partial<ListChanges>) => listedFor({ request: { ...request, ...more }, atMs: 20 }, next, 20, true)!
  const resuming = { vnode: resumed, known: [vnode, had, had], followsMoves: true }
  t.match(ask(resuming), { brokenMs: 10 }, 'the directory may be an old copy')
  next.confirm(15)
  const moved = ask(resuming)
  t.has(moved, { vnode: vnode + 1, movedFrom: vnode, brokenMs: undefined })
  const place = { vnode: moved.vnode, minted: moved.minted, merged: moved.merged }
  t.same(ask({ ...place, followsMoves: true }).others, [key('lacked')])
  t.match(ask(place), { brokenMs: 10 })
  t.match(ask({ ...resuming, followsMoves: undefined }), { brokenMs: 10 })
  t.match(ask({ ...resuming, known: [vnode, had, had + 100] }), { brokenMs: 10 }, 'it has seen a life that the list lacks')
})
