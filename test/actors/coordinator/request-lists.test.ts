import t from 'tap'
import type { Got } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy } from './coordinator-rig.ts'

const same: VnodeReply = { kind: 'same' }
const stored: VnodeReply = { kind: 'stored', durability: 'flushed' }

const listsOf = ({ lists }: CoordinatorRig): string[] => lists.map(({ host, list }) => `${host} ${list.items.length}`)
const outcomesOf = ({ replies }: CoordinatorRig): string[] =>
  replies.map(reply => (reply.kind === 'refused' ? reply.fault.code : reply.kind))

function isIdle(rig: CoordinatorRig): void {
  fits(t, rig.summary, { requests: 0, unanswered: 0 })
  t.same(rig.crashes, [])
}

t.test('lists: gets of one turn → one message to one other owner for each full list, and the owners take turns', async t => {
  const rig = new CoordinatorRig()
  rig.gets(limits.listRequestsMax + 2)
  t.same(listsOf(rig), [`h3 ${limits.listRequestsMax}`, 'h2 2'])
  fits(t, rig.summary, { requests: limits.listRequestsMax + 2, unanswered: limits.listRequestsMax + 2 })
  rig.answer('h2', same)
  t.same(outcomesOf(rig), ['got', 'got'])
  rig.answer('h3', same)
  t.equal(rig.replies.length, limits.listRequestsMax + 2)
  isIdle(rig)
})

t.test('lists: a get between the puts of two partitions, in one turn → both puts stay in their list', async t => {
  const rig = new CoordinatorRig()
  const keys = Array.from({ length: 64 }, (_, index) => keyOfText('b', `k${index}`))
  const resume = rig.suspend('coordinator')
  rig.put()
  rig.get({ replicas: 1 })
  rig.put({}, { key: keys.find(each => partitionOf(positionOf(each), 4) === 2)! })
  resume()
  rig.run()
  t.same(listsOf(rig), ['h2 2', 'h3 2'])
  rig.answerAll(stored)
  t.same(outcomesOf(rig), ['got', 'written', 'written'])
  isIdle(rig)
})

t.test('lists: gets with r = 1 and r = 3 → no message, and the answer of both other owners', async t => {
  const rig = new CoordinatorRig()
  rig.get({ replicas: 1 })
  t.same([listsOf(rig), outcomesOf(rig)], [[], ['got']])
  rig.get({ replicas: 3 })
  rig.answer('h2', same)
  t.equal(rig.replies.length, 1)
  rig.answer('h3', same)
  fits(t, rig.replies[1], { answered: 3, receipt: { needed: 3, acks: [{ host: 'h1' }, { host: 'h2' }, { host: 'h3' }] } })
  isIdle(rig)
})

t.test('lists: one get of a list differs → the others are answered; it asks all owners, and repairs this host', async t => {
  const rig = new CoordinatorRig()
  const newer: VnodeReply = { kind: 'record', siblings: recordBy('h3', 1) }
  rig.gets(3)
  rig.answer('h3', newer)
  t.equal(rig.replies.length, 2)
  rig.vnodeRequests.splice(0, 2)
  t.same(rig.waiting, ['h2 compare', 'h3 compare'])
  rig.answer('h3', newer)
  rig.answer('h2', newer)
  fits(t, rig.replies[2], { kind: 'got', differed: true, siblings: recordBy('h3', 1) })
  t.ok(rig.disk.pairs(0)?.has(key))
  isIdle(rig)
})

t.test(
  'lists: a list that asks all owners finds a stale one after the answer → a read repairs it, and no second reply',
  async t => {
    const rig = new CoordinatorRig({ readRepairChance: 1 })
    rig.puts(1, { replicas: 1 })
    rig.answerAll(stored)
    rig.get()
    rig.answer('h2', same)
    t.same(outcomesOf(rig), ['written', 'got'])
    const empty: VnodeReply = { kind: 'record', siblings: new Uint8Array(0) }
    rig.answer('h3', empty)
    rig.answer('h2', same)
    rig.answer('h3', empty)
    t.same(rig.waiting, ['h3 replicate'])
    t.equal(rig.replies.length, 2)
    isIdle(rig)
  }
)

for (const [what, happen] of Object.entries({
  'is slow': (rig: CoordinatorRig) => rig.run(120),
  'has no list server': (rig: CoordinatorRig) => rig.undelivered('h3', 'no-such-actor'),
  'is gone': (rig: CoordinatorRig) => rig.unreachable('h3')
})) {
  t.test(`lists: the owner of a get ${what} → the other one answers it, once`, async t => {
    const rig = new CoordinatorRig()
    rig.get()
    happen(rig)
    rig.answer('h2', same)
    rig.answerAll(same)
    fits(t, rig.replies, [{ kind: 'got', strength: 'strong' }])
    t.equal(rig.replies.length, 1)
    isIdle(rig)
  })
}

t.test('I10: gets of a hot key share a question only within a list, and are named in the summary while it is hot', async t => {
  const rig = new CoordinatorRig({ hedgeMs: 400 })
  for (let turn = 0; turn < 60; turn++) {
    rig.gets(10)
    rig.answerAll(same)
  }
  t.equal(rig.replies.splice(0).length, 600)
  t.ok((rig.summary.hot_keys as Record<string, number>)[key.replace('\0', '/')]! >= 500)
  rig.lists.length = 0
  rig.gets(10)
  rig.puts(1, { replicas: 1 })
  rig.gets(10)
  t.same(
    rig.lists.map(({ list }) => `${list.kind} ${list.items.length}`),
    ['compare-list 1', 'replicate-list 1', 'replicate-list 1', 'compare-list 1']
  )
  for (const request of rig.vnodeRequests.splice(0)) rig.reply(request, request.message.kind === 'compare' ? same : stored)
  const sizes = (rig.replies.slice(1) as Got[]).map(({ siblings }) => Math.sign(siblings.length))
  t.same(sizes, [...Array(10).fill(0), ...Array(10).fill(1)])
  for (let second = 0; second < 8; second++) {
    rig.gets(1, { replicas: 1 })
    rig.run(1_000)
  }
  t.same(rig.summary.hot_keys, {})
  isIdle(rig)
})

t.test('lists: puts of one turn → one message to each owner; each put is answered when W owners have it', async t => {
  const rig = new CoordinatorRig()
  rig.puts(4)
  t.same(listsOf(rig), ['h2 4', 'h3 4'])
  t.equal(rig.replies.length, 0)
  rig.stores('h3')
  t.same(outcomesOf(rig), ['written'])
  rig.answerAll(stored)
  t.equal(rig.replies.length, 4)
  isIdle(rig)
})

t.test('lists: large values → several lists', async t => {
  const rig = new CoordinatorRig({ pairBytesMax: limits.listBytesMax })
  rig.puts(3, {}, limits.listBytesMax / 2)
  t.same(listsOf(rig), ['h2 2', 'h3 2', 'h2 1', 'h3 1'])
})

t.test('lists: an owner refuses one put of a list → a fallback gets a hint for that put alone', async t => {
  const rig = new CoordinatorRig()
  rig.puts(3, { replicas: 3 })
  rig.answer('h2', { kind: 'failed', fault: { code: 'storage_full', detail: 'full' } })
  t.same(
    rig.waiting.filter(each => !each.endsWith('replicate')),
    ['h4 hint for h2']
  )
  rig.answerAll(stored)
  t.same(rig.replies.map(reply => (reply.kind === 'written' ? reply.strength : reply.kind)).sort(), [
    'sloppy',
    'strong',
    'strong'
  ])
  isIdle(rig)
})

t.test('lists: the vnode mints after the list is overdue → the write still reaches all owners, with one dot', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  const resume = rig.suspend('vnode-0')
  rig.puts(1)
  rig.run(600)
  resume()
  rig.run()
  t.same(rig.waiting, ['h2 replicate', 'h3 replicate'])
  rig.answerAll(stored)
  t.same(outcomesOf(rig), ['written'])
  t.equal(decodeSiblings(rig.disk.pairs(0)!.get(key)!).versions.length, 1)
  isIdle(rig)
})

t.test('lists: a write leaves its list after the ring has changed → the thread is not settled until it has ended', async t => {
  const rig = new CoordinatorRig()
  rig.puts(1)
  rig.setRing({ h4: 'joining' }, undefined, [], ['h1', 'h4', 'h2', 'h3', 'h5'])
  rig.run()
  rig.undelivered('h2', 'overloaded')
  rig.undelivered('h3', 'overloaded')
  rig.run(100)
  t.notOk(rig.settled.includes('moving'))
  rig.answerAll(stored)
  rig.run(100)
  t.ok(rig.settled.includes('moving'))
})

t.test('list server: a list of writes → one reply when all are stored; a slow vnode does not hold up the others', async t => {
  const rig = new CoordinatorRig()
  const keyOf = (partition: number): Key => keyOfText('b', `of ${partition}`)
  const items = [0, 2, 3].map(place => ({ place, partition: place, key: keyOf(place), siblings: recordBy('h2', 1) }))
  const list = { kind: 'replicate-list', items, resolver: 'siblings', durability: 'flushed' } as const
  rig.sendList(list)
  t.same(rig.replies.splice(0), [{ kind: 'list-done', done: 0b1101 }])
  const resume = rig.suspend('vnode-2')
  rig.sendList(list)
  rig.run(100)
  t.same(rig.replies.splice(0), [{ kind: 'list-done', done: 0b1001 }])
  resume()
  rig.run()
  t.same(rig.replies.splice(0), [{ kind: 'list-done', done: 0b0100 }])
  rig.sendList({ ...list, items: [{ ...items[0]!, partition: 9 }] })
  t.same(rig.replies.splice(0), [{ kind: 'list-trouble', place: 0, outcome: 'no-such-actor' }])

  const digest = digestOf(recordBy('h2', 1))
  const compared = [
    { ...items[0]!, digest },
    { ...items[1]!, digest: 0 },
    { ...items[2]!, key, digest: 0 }
  ]
  rig.sendList({ kind: 'compare-list', items: compared })
  t.same(rig.replies, [{ kind: 'list-done', done: 0b1001 }], 'the same record, another one, and none on both sides')
})

/** Makes gets one after the other, and answers each at once. @returns the hosts that were asked */
function askedByGets(rig: CoordinatorRig): string[] {
  const asked = new Set<string>()
  for (let turn = 0; turn < 4; turn++) {
    rig.get()
    for (const { host } of rig.vnodeRequests) asked.add(host)
    rig.answerAll(same)
  }
  return [...asked].sort()
}

for (const hasNoLists of [false, true]) {
  const course = hasNoLists ? 'operations' : 'lists'
  t.test(`${course}: an owner starts → it gets writes, and only the reads that need it`, async t => {
    const rig = new CoordinatorRig({ hasNoLists })
    rig.setAside('h3')
    t.same(askedByGets(rig), ['h2'])
    rig.put()
    t.same([...rig.waiting].sort(), ['h2 replicate', 'h3 replicate'])
    rig.answerAll(stored)
    rig.get({ replicas: 3 })
    t.equal(rig.answerAll(same), 2)
    rig.setAside('h2')
    t.same(askedByGets(rig), ['h2', 'h3'], 'all start at once')
    t.notOk(outcomesOf(rig).some(outcome => outcome !== 'got' && outcome !== 'written'))
    isIdle(rig)
  })

  t.test(`${course}: an owner is late for one get → later gets avoid it, until it is in time for one that asks all`, async t => {
    const rig = new CoordinatorRig({ hasNoLists, hedgeMs: 50 })
    rig.get()
    const late = rig.vnodeRequests[0]!.host
    const other = late === 'h2' ? 'h3' : 'h2'
    rig.run(120)
    rig.answer(other, same)
    rig.run(120)
    rig.answerAll(same)
    t.same(askedByGets(rig), [other])
    rig.get({ replicas: 3 })
    rig.answerAll(same)
    t.same(askedByGets(rig), ['h2', 'h3'])
  })
}

t.test('lists: a host joins → writes stay in lists, and wait for a quorum of the future owners too', async t => {
  const rig = new CoordinatorRig()
  rig.setRing({ h4: 'joining' }, undefined, [], ['h1', 'h4', 'h2', 'h3', 'h5'])
  for (const [first, second] of [
    ['h3', 'h4'],
    ['h4', 'h3']
  ] as const) {
    rig.put()
    t.same(listsOf(rig).slice(-3), ['h2 1', 'h3 1', 'h4 1'])
    rig.stores(first)
    t.same(rig.replies, [])
    rig.stores(second)
    fits(t, rig.replies.splice(0), [{ kind: 'written', strength: 'strong' }])
    rig.stores('h2')
  }
  isIdle(rig)
})

t.test('lists: a host joins → gets stay in lists, and wait for the present owners that make a future quorum', async t => {
  const rig = new CoordinatorRig()
  rig.setRing({ h4: 'joining' }, undefined, [], ['h1', 'h4', 'h2', 'h3', 'h5'])
  t.same(askedByGets(rig), ['h2'])
  t.equal(rig.replies.splice(0).length, 4)
  rig.setRing({ h4: 'joining' }, undefined, [], ['h4', 'h2', 'h3', 'h1', 'h5'])
  rig.get()
  t.same(listsOf(rig).slice(4).sort(), ['h2 1', 'h3 1'])
  rig.answer('h2', same)
  t.same(rig.replies, [])
  rig.answer('h3', same)
  t.same(outcomesOf(rig), ['got'])
  isIdle(rig)
})

t.test('lists: an owner is back under load → it gets few of the reads at first, and half of them later', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.setRing({})
  const askedOfThousand = (): number => {
    for (let left = 1_000; left > 0; left--) {
      rig.gets(1, {}, 2_000, 0)
      for (const request of rig.vnodeRequests.splice(0)) rig.replyNow(request, same)
    }
    rig.run(limits.slowStartMs)
    return rig.lists.splice(0).filter(({ host }) => host === 'h3').length
  }
  t.same([askedOfThousand(), askedOfThousand()], [limits.slowStartPerSecond, 500])
})

for (const [what, isBusy, hints] of [
  ['answers other writes', true, limits.repeatsSavedMax],
  ['answers only reads', false, 200]
] as const) {
  t.test(`lists: an owner is late for 200 writes, and ${what} → ${hints} hints; all once it is silent`, async t => {
    const rig = new CoordinatorRig()
    rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { resolver: 'last-write-wins' } } })
    rig.puts(200, { replicas: 3 })
    for (const request of rig.vnodeRequests.splice(0)) if (request.host === 'h2') rig.replyNow(request, stored)
    rig.run(300)
    if (isBusy) rig.put()
    else rig.get({ replicas: 3 })
    rig.answerAll(isBusy ? stored : same)
    rig.run(250)
    t.same(rig.waiting, Array(hints).fill('h4 hint for h3'))
    rig.run(350)
    t.equal(rig.waiting.length, 200)
  })
}

t.test('lists: 200 gets are stuck at an owner that answers later ones → the other owner serves them in time', async t => {
  const rig = new CoordinatorRig()
  rig.setAside('h2')
  rig.gets(200)
  t.same(new Set(rig.vnodeRequests.splice(0).map(({ host }) => host)), new Set(['h3']))
  for (let left = 150; left > 0; left--) {
    rig.gets(1, { replicas: 3 }, 2_000, 1)
    rig.answerAll(same)
  }
  t.same(outcomesOf(rig), Array(350).fill('got'))
})

t.test('lists: an owner is up, but stores nothing → each acknowledged write leaves a hint for it', async t => {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { resolver: 'last-write-wins' } } })
  rig.puts(200)
  for (const request of rig.vnodeRequests.splice(0)) if (request.host === 'h2') rig.replyNow(request, stored)
  rig.run(2_100)
  t.same(outcomesOf(rig), Array(200).fill('written'))
  t.equal(rig.waiting.filter(each => each === 'h4 hint for h3').length, 200)
})

function soleOwner(properties: { readonly type?: 'counter' } = {}): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { ...properties, n: 1 } } })
  return rig
}

function thriceInOneTurn(rig: CoordinatorRig, send: () => void): void {
  const resume = rig.suspend('coordinator')
  for (let left = 3; left > 0; left--) send()
  resume()
  rig.run()
}

t.test('lists: a sole owner, increments of one turn → each counts once', async t => {
  const rig = soleOwner({ type: 'counter' })
  thriceInOneTurn(rig, () => rig.put({}, { contentType: mutationType, value: Buffer.from('{"increment":2}') }))
  const values = rig.replies.map(reply => reply.kind === 'written' && String(reply.value))
  t.same(values, ['2', '4', '6'])
  isIdle(rig)
})

t.test('lists: a sole owner, equal conditions in one turn → only one write is accepted', async t => {
  const rig = soleOwner()
  thriceInOneTurn(rig, () => rig.put({}, { mode: 'create' }))
  t.same(outcomesOf(rig).sort(), ['key_exists', 'key_exists', 'written'])
  const ifMatch = digestOf(rig.disk.pairs(0)!.get(key)!).toString(16)
  thriceInOneTurn(rig, () => rig.put({}, { ifMatch }))
  t.same(outcomesOf(rig).slice(3).sort(), ['precondition_failed', 'precondition_failed', 'written'])
  isIdle(rig)
})

t.test('lists: a sole owner, a stale ETag → refused without a message to the vnode', async t => {
  const rig = soleOwner()
  rig.put()
  rig.suspend('vnode-0')
  rig.put({}, { ifMatch: 'abc' })
  t.same(outcomesOf(rig), ['written', 'precondition_failed'])
  isIdle(rig)
})
