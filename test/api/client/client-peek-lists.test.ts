import t from 'tap'
import type { PeekListRequest, PeekRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { Peeked, PeekedList } from '../../../actors/vnode/peek-protocol.ts'
import type { Message } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { Coordinators, got, ringOf } from './client-coordinators.ts'

const hosts = ['h1', 'h2', 'h3']
const keys = Array.from({ length: 30 }, (_, index) => keyOfText('b', `k-${index}`))
const first = keys[0]!

function none(slot: number, takesLists: boolean, needed = 2): Peeked {
  return { kind: 'peeked', slot, needed, strength: 'strong', digest: 0, siblings: new Uint8Array(0), takesLists }
}

/** Owners without any data. @param listed how they answer a list; by default with one answer for each key */
function rigFor(takesLists: boolean, listed?: (list: PeekListRequest) => Message | undefined) {
  const cluster = new Coordinators(hosts, message => {
    const request = message as unknown as PeekRequest | PeekListRequest
    if (request.kind === 'peek') return none(request.slot, takesLists)
    if (request.kind !== 'peek-list') return got()
    if (listed !== undefined) return listed(request)
    const answers = request.asked.map(({ number, slot }) => ({
      number,
      peeked: none(slot, takesLists, request.options.replicas)
    }))
    return { kind: 'peeked-list', answers } satisfies PeekedList
  })
  const core = cluster.core({ view: ringOf(hosts), asksOwners: true })
  const getAll = (): Promise<unknown> => cluster.settle(Promise.all(keys.map((key: Key) => core.get(key, {}, 2_000))))
  /** Number of requests of each kind since the last call. */
  const takeCounts = (): Record<string, number> => {
    const counts: Record<string, number> = {}
    for (const { request } of cluster.requests.splice(0)) {
      const { kind } = request as Message
      counts[kind] = (counts[kind] ?? 0) + 1
    }
    return counts
  }
  /** Reads until every owner has answered, so that the client knows whether it takes lists. */
  const learnOwners = async (): Promise<void> => {
    for (let turn = 0; turn < 6; turn++) await cluster.settle(core.get(first, {}, 2_000))
    takeCounts()
  }
  return { cluster, core, getAll, takeCounts, learnOwners }
}

t.test('peek lists: 30 gets in one turn → one message for each owner', async t => {
  const { core, getAll, takeCounts, learnOwners } = rigFor(true)
  await learnOwners()
  await getAll()
  t.same(takeCounts(), { 'peek-list': 2 })
  fits(t, core.figures(), { waiting: 0 })
})

t.test('peek lists: 100 gets in one turn → several smaller lists, so that owners can start earlier', async t => {
  const { cluster, core, takeCounts, learnOwners } = rigFor(true)
  await learnOwners()
  const many = Array.from({ length: 100 }, (_, index) => core.get(keyOfText('b', `many-${index}`), {}, 2_000))
  await cluster.settle(Promise.all(many))
  const { 'peek-list': lists = 0, ...others } = takeCounts()
  t.ok(lists > 2 && lists < 8, `${lists} lists`)
  t.same(others, {})
})

t.test('peek lists: owners of an earlier release → one message for each get and owner', async t => {
  const { getAll, takeCounts, learnOwners } = rigFor(false)
  await learnOwners()
  await getAll()
  t.same(takeCounts(), { peek: 2 * keys.length })
})

t.test('peek lists: a list is not delivered or refused as a whole → its gets go to a coordinator at once', async t => {
  const refused: Message = { kind: 'refused', fault: fault('bad_request', 'no'), epoch: '' } as Message
  for (const answer of [() => undefined, () => refused]) {
    const rig = rigFor(true, answer)
    await rig.learnOwners()
    const before = rig.cluster.clock.now()
    if (answer() === undefined)
      rig.cluster.answer = request => (request.kind === 'get' ? got() : rig.cluster.undelivered('no-such-actor'))
    await rig.getAll()
    t.equal(rig.takeCounts()['get'], keys.length)
    t.ok(rig.cluster.clock.now() - before < 20)
  }
})

t.test('peek lists: gets in one turn with different R → separate lists', async t => {
  const { cluster, core, takeCounts, learnOwners } = rigFor(true)
  await learnOwners()
  await cluster.settle(Promise.all(keys.map((key, index) => core.get(key, index < 15 ? {} : { replicas: 1 }, 2_000))))
  const lists = cluster.requests.map(({ request }) => request as unknown as PeekListRequest)
  t.ok(lists.length >= 3)
  for (const { options, asked } of lists) t.ok(options.replicas === 1 ? asked.every(each => !each.isDigest) : asked.length <= 15)
  t.same(Object.keys(takeCounts()), ['peek-list'])
})

t.test('peek lists: many gets in each turn → the same two owners for a while, then others', async t => {
  const { cluster, getAll, learnOwners } = rigFor(true)
  await learnOwners()
  const ownersAsked = async (turns: number): Promise<number> => {
    for (let turn = 0; turn < turns; turn++) await getAll()
    return new Set(cluster.requests.splice(0).map(({ at }) => at)).size
  }
  t.equal(await ownersAsked(50), 2)
  t.equal(await ownersAsked(200), 3)
})

t.test('peek lists: a turn is drawn for read repair → all its gets go to one coordinator, and no owner is asked', async t => {
  const { cluster, takeCounts } = rigFor(true)
  const core = cluster.core({ view: ringOf(hosts), asksOwners: true, random: () => 0 })
  await cluster.settle(core.get(first, {}, 2_000))
  takeCounts()
  await cluster.settle(Promise.all(keys.map(key => core.get(key, {}, 2_000))))
  t.equal(new Set(cluster.requests.map(({ at }) => at)).size, 1)
  t.same(takeCounts(), { get: keys.length })
})
