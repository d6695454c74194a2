import t from 'tap'
import { allBuckets } from '../../../actors/ring/key-classes.ts'
import { encodeParcel, rootOf, type ParcelPair } from '../../../actors/vnode/moves/parcel.ts'
import { decodeFloor, encodeFloor, floorKeysOf } from '../../../actors/ring/floor-codec.ts'
import type { KeptFloor } from '../../../actors/ring/floor-codec.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import type { Ref } from '../../../bus/bus.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import fc from '../../properties.ts'
import { CoordinatorRig, key, recordBy, uidOfHost } from '../coordinator/coordinator-rig.ts'
import { fits } from '../../patterns.ts'

type Reply<K extends VnodeReply['kind']> = Extract<VnodeReply, { kind: K }>
type Request = (replyTo: Ref<VnodeReply>) => VnodeMessage

const floor: KeptFloor = {
  n: 3,
  vector: [vnodeIdOf(uidOfHost('h1'), 900), 50],
  classes: { replicas: 3, others: [] }
}
const record = recordBy('h1', 3)
const stray = { key, digest: digestOf(record) }

const replicate =
  (siblings: Uint8Array): Request =>
  replyTo => ({ kind: 'replicate', key, siblings, resolver: 'siblings', durability: 'flushed', replyTo })
const take = (more: Partial<Extract<VnodeMessage, { kind: 'take' }>> = {}): Request => {
  const page = { intake: 'i', after: undefined, upTo: undefined, pairs: [], resolvers: [], floors: [] }
  return replyTo => ({ kind: 'take', ...page, ...more, replyTo })
}
const offer =
  (pairs: readonly ParcelPair[], isDry = false): Request =>
  replyTo => ({ kind: 'offer', frame: encodeParcel(pairs), isDry, work: 'backup', replyTo })
const write: Request = replyTo => ({
  kind: 'write',
  key,
  value: Buffer.from('new'),
  contentType: '',
  tombstone: false,
  context: undefined,
  modifiedMs: 1,
  expiresMs: 0,
  resolver: 'siblings',
  durability: 'flushed',
  replyTo
})
const read: Request = replyTo => ({ kind: 'read', key, replyTo })
const forget =
  (token: string, strays = [stray]): Request =>
  replyTo => ({ kind: 'forget-strays', token, strays, replyTo })
const begin: Request = replyTo => ({ kind: 'begin-eviction', buckets: allBuckets, replyTo })

/** Sends a request to the vnode. @throws {Error} it does not answer with this kind of reply within `ms` */
function ask<K extends VnodeReply['kind']>(rig: CoordinatorRig, kind: K, message: Request, ms = 10): Reply<K> {
  const before = rig.replies.length
  rig.sendToVnode(message)
  rig.run(ms)
  const reply = rig.replies.splice(before).at(-1) as unknown as VnodeReply | undefined
  if (reply?.kind !== kind) throw new Error(`expected ${kind}, got ${JSON.stringify(reply)}`)
  return reply as Reply<K>
}

function tokenOf(rig: CoordinatorRig): string {
  return ask(rig, 'eviction', begin).token
}

/** A vnode that holds the record, and optionally both copies of the floor. */
function rigWithRecord(hasFloor = false): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.disk.write([{ partition: 0, key, record }])
  if (hasFloor) rig.disk.write(floorKeysOf(3).map(each => ({ partition: 0, key: each, record: encodeFloor(floor) })))
  rig.disk.flush()
  // A vnode loads its floors when it starts.
  if (hasFloor) rig.crashVnode()
  return rig
}

const hasRecord = (rig: CoordinatorRig): boolean => rig.disk.pairs(0)?.has(key) === true

t.test('strays: a request with a valid token → erases the record that it names, and nothing else', async t => {
  const rig = rigWithRecord()
  const token = tokenOf(rig)
  const other = { key: floorKeysOf(3)[0], digest: 0 }
  fits(t, ask(rig, 'strays-forgotten', forget(token, [stray, stray, other])), { erased: 1, kept: 2 })
  t.notOk(hasRecord(rig))
  fits(t, ask(rig, 'record', read), { siblings: new Uint8Array(0) })
  t.same(rig.crashes, [])
})

t.test(
  'I12: eviction begins → floors are erased from memory and disk before any record, even if the power fails then',
  async t => {
    const rig = rigWithRecord(true)
    t.ok(ask(rig, 'record', read).floor !== undefined, 'the vnode has a floor')
    const token = tokenOf(rig)
    t.equal(ask(rig, 'record', read).floor, undefined)
    t.ok(hasRecord(rig), 'the record is still there')
    t.equal(
      ask(rig, 'page', replyTo => ({ kind: 'scan', after: undefined, pairsMax: 9, keysOnly: false, replyTo })).floors,
      undefined
    )
    rig.disk.losePower()
    const left = floorKeysOf(3).flatMap(each => rig.disk.pairs(0)?.get(each) ?? [])
    t.ok(
      left.every(each => decodeFloor(each)?.vector.length === 0),
      'remaining floors cover nothing'
    )
    t.ok(token.length > 0)
  }
)

t.test('strays: the floor is erased, fully or partly, and the vnode crashes → the floor covers nothing', async t => {
  const rig = rigWithRecord(true)
  tokenOf(rig)
  rig.crashVnode()
  t.equal(ask(rig, 'record', read).floor, undefined)
  const empty = encodeFloor({ n: 0, vector: [], classes: { replicas: 0, others: [] } })
  rig.disk.write(floorKeysOf(3).map(each => ({ partition: 0, key: each, record: empty })))
  rig.crashVnode()
  t.same(ask(rig, 'record', read), { kind: 'record', siblings: record })
})

t.test('strays: within a page, one record is missing and one has changed → only the others are confirmed and erased', async t => {
  const rig = new CoordinatorRig()
  const page = [0, 1, 2, 3, 4].map(at => ({ key: `${key}${at}` as typeof key, digest: stray.digest }))
  const held = [record, undefined, record, recordBy('h1', 4), record]
  rig.disk.write(page.map(({ key }, at) => ({ partition: 0, key, record: held[at] })))
  const frame = encodeParcel(page.map(each => ({ siblings: new Uint8Array(0), ...each })))
  const { outcomes } = ask(rig, 'offer-taken', replyTo => ({ kind: 'offer', frame, isDry: false, work: 'strays', replyTo }))
  t.same(outcomes, ['same', 'other', 'same', 'other', 'same'])
  fits(t, ask(rig, 'strays-forgotten', forget(tokenOf(rig), [...page, page[2]!])), { erased: 3, kept: 3 })
  t.ok(rig.disk.pairs(0)?.has(page[3]!.key))
})

t.test('strays: the record has changed since it was read → it stays', async t => {
  const rig = rigWithRecord()
  const token = tokenOf(rig)
  const older = { key, digest: digestOf(recordBy('h1', 2)) }
  fits(t, ask(rig, 'strays-forgotten', forget(token, [older])), { erased: 0, kept: 1 })
  t.ok(hasRecord(rig))
})

for (const [event, message] of [
  ['stores a record from another replica', replicate(record)],
  ['takes over the partition', take()],
  ['confirms a record to a former owner', offer([{ key, siblings: new Uint8Array(0), digest: stray.digest }])],
  ['creates a dot', write],
  ['is asked to prepare a floor', replyTo => ({ kind: 'prepare-floor', n: 3, replyTo })],
  ['is asked to begin eviction again', begin]
] as [string, Request][]) {
  t.test(`I18: the vnode ${event} → its token becomes invalid, and nothing is erased`, async t => {
    const rig = rigWithRecord()
    const token = tokenOf(rig)
    rig.sendToVnode(message)
    rig.run(10)
    const digest = digestOf(ask(rig, 'record', read).siblings)
    fits(t, ask(rig, 'failed', forget(token, [{ key, digest }])), { fault: { code: 'unavailable' } })
    t.ok(hasRecord(rig))
  })

  t.test(`I18: the vnode ${event} while it erases its floors → it gives no token`, async t => {
    const rig = rigWithRecord(true)
    rig.sendToVnode(begin)
    rig.sendToVnode(message)
    rig.run(10)
    const replies = rig.replies.splice(0) as unknown as VnodeReply[]
    t.equal(replies.filter(({ kind }) => kind === 'eviction').length, message === begin ? 1 : 0)
    t.equal(replies.filter(({ kind }) => kind === 'failed').length, 1)
  })
}

for (const [step, message] of [
  ['prepares', replyTo => ({ kind: 'prepare-floor', n: 3, replyTo })],
  ['raises', replyTo => ({ kind: 'raise-floor', n: 3, classes: floor.classes, token: 'earlier', floor: floor.vector, replyTo })]
] as [string, Request][])
  t.test(`I39: a round ${step} a floor just as the eviction of one bucket begins → only the round fails`, async t => {
    const rig = rigWithRecord(true)
    rig.sendToVnode(replyTo => ({ kind: 'begin-eviction', buckets: { isListed: true, names: ['other'] }, replyTo }))
    rig.sendToVnode(message)
    rig.run(10)
    t.same(
      rig.replies.map(({ kind }) => kind),
      ['failed', 'eviction']
    )
  })

t.test('strays: reads and hints → the token stays valid; a crash of the vnode → it becomes invalid', async t => {
  const rig = rigWithRecord()
  const token = tokenOf(rig)
  ask(rig, 'record', read)
  ask(rig, 'stored', replyTo => {
    const hint = { target: uidOfHost('h2'), key, siblings: record, resolver: 'siblings', durability: 'flushed' } as const
    return { kind: 'hint', ...hint, replyTo }
  })
  fits(t, ask(rig, 'strays-forgotten', forget(token)), { erased: 1 })
  const next = tokenOf(rig)
  rig.crashVnode()
  fits(t, ask(rig, 'failed', forget(next)), { fault: { code: 'unavailable' } })
})

t.test('I18: eviction begins while a partition is taken over → the takeover is lost, including its last page', async t => {
  const rig = rigWithRecord()
  rig.sendToVnode(take({ pairs: [{ key, siblings: recordBy('h2', 4) }] }))
  rig.sendToVnode(begin)
  rig.run(10)
  const kinds = (rig.replies.splice(0) as unknown as VnodeReply[]).map(({ kind }) => kind)
  t.same(kinds.sort(), ['eviction', 'intake-lost'])
})

t.test(
  'I12: eviction begins while a floor that was taken over is being written → refused, and the floor stays valid',
  async t => {
    const rig = rigWithRecord()
    rig.sendToVnode(take({ floors: [floor], pairs: [{ key, siblings: record }] }))
    rig.run(1.5)
    rig.sendToVnode(begin)
    rig.run(10)
    const kinds = (rig.replies.splice(0) as unknown as VnodeReply[]).map(({ kind }) => kind)
    t.same(kinds.sort(), ['failed', 'taken'])
    t.ok(ask(rig, 'record', read).floor !== undefined)
  }
)

t.test('I12: the source of a takeover drops its floors between two pages → the takeover starts over', async t => {
  const rig = rigWithRecord()
  fits(t, ask(rig, 'taken', take({ upTo: key, pairs: [{ key, siblings: record }], floors: [floor] })), { kind: 'taken' })
  fits(t, ask(rig, 'intake-lost', take({ after: key, floors: [] })), { kind: 'intake-lost' })
  fits(t, ask(rig, 'taken', take({ upTo: key, pairs: [{ key, siblings: record }], floors: [floor] })), { kind: 'taken' })
  const raised = { ...floor, vector: [floor.vector[0]!, 60] }
  fits(t, ask(rig, 'taken', take({ after: key, floors: [raised] })), { kind: 'taken' }, 'a raised floor is accepted')
})

t.test('I5: the source of a takeover lacks a value under its floor → it is dropped only if that floor is higher', async t => {
  const other = { key, siblings: recordBy('h2', 4) }
  for (const pairs of [[], [other]])
    for (const counter of [50, 60]) {
      const rig = rigWithRecord(true)
      ask(rig, 'taken', take({ pairs, floors: [{ ...floor, vector: [floor.vector[0]!, counter] }] }))
      const { versions } = decodeSiblingsOrEmpty(ask(rig, 'record', read).siblings)
      t.equal(versions.length, pairs.length + (counter === 50 ? 1 : 0), `${pairs.length} other values, a floor of ${counter}`)
    }
})

t.test('strays: a record with a dot of this vnode id is erased → the vnode no longer claims to know all its dots', async t => {
  const rig = new CoordinatorRig()
  rig.sendToVnode(write)
  rig.run(10)
  rig.replies.splice(0)
  const guard: Request = replyTo => ({ kind: 'guard-floor', replyTo })
  t.ok(ask(rig, 'floor-guarded', guard).ids[1]! > 0)
  const { siblings } = ask(rig, 'record', read)
  const token = tokenOf(rig)
  fits(t, ask(rig, 'strays-forgotten', forget(token, [{ key, digest: digestOf(siblings) }])), { erased: 1 })
  t.equal(ask(rig, 'floor-guarded', guard).ids[1], 0)
})

t.test('strays: the disk fails to erase a floor → no token until it works again', async t => {
  const rig = rigWithRecord(true)
  rig.disk.failing = true
  fits(t, ask(rig, 'failed', begin), { fault: { code: 'storage_failed' } })
  rig.disk.failing = false
  tokenOf(rig)
  rig.crashVnode()
  t.equal(ask(rig, 'record', read).floor, undefined)
})

t.test('I12: an offer → stores only records whose keys are unknown and not purged, and a dry one nothing', async t => {
  const rig = rigWithRecord(true)
  const [fresh, purged, lacking] = ['1', '2', '3'].map(end => `${key}${end}` as typeof key)
  const pairs = [
    { key, siblings: record },
    { key, siblings: recordBy('h2', 4) },
    { key: fresh!, siblings: recordBy('h1', 99) },
    { key: purged!, siblings: recordBy('h1', 2) },
    { key: lacking!, siblings: new Uint8Array(0), digest: stray.digest }
  ]
  const outcomes = ['same', 'other', 'new', 'other', 'other']
  const held = () => [key, fresh!, purged!, lacking!].map(each => rig.disk.pairs(0)?.get(each))
  t.same(ask(rig, 'offer-taken', offer(pairs, true)).outcomes, outcomes)
  t.same(held(), [record, undefined, undefined, undefined])
  t.same(ask(rig, 'offer-taken', offer(pairs)).outcomes, outcomes)
  rig.disk.losePower()
  t.same(held(), [record, recordBy('h1', 99), undefined, undefined])
})

t.test('I12: a record arrives after the roots of a takeover were found equal → the floors are not adopted yet', async t => {
  const rig = rigWithRecord()
  const root = rootOf(new MemoryStore({ disk: rig.disk, schedule() {}, commitMs: 0, flushMs: 0 }), 0)
  ask(rig, 'stored', replicate(recordBy('h2', 4)))
  fits(t, ask(rig, 'intake-changed', take({ sameRoot: root, floors: [floor] })), { kind: 'intake-changed' })
  t.equal(ask(rig, 'record', read).floor, undefined)
})

/** A host that evicts the partition step by step, as its stray agent does. */
class ClearingHost {
  readonly rig = rigWithRecord()
  #step: 'begin' | 'send' | 'forget' = 'begin'
  #token = ''
  #digest = 0

  step(other: ClearingHost): void {
    switch (this.#step) {
      case 'begin':
        this.#token = tokenOf(this.rig)
        this.#step = 'send'
        return
      case 'send': {
        const { siblings } = ask(this.rig, 'record', read)
        this.#digest = siblings.length === 0 ? 0 : digestOf(siblings)
        if (siblings.length > 0) ask(other.rig, 'stored', replicate(siblings))
        this.#step = siblings.length > 0 ? 'forget' : 'begin'
        return
      }
      case 'forget':
        this.rig.sendToVnode(forget(this.#token, [{ key, digest: this.#digest }]))
        this.rig.run(10)
        this.#step = 'begin'
    }
  }
}

t.test(
  'I5, I18: two hosts each consider the other the only owner, and clear in any order → one of them keeps the record',
  async t => {
    let erased = 0
    fc.assert(
      fc.property(fc.array(fc.boolean(), { minLength: 6, maxLength: 24 }), turns => {
        const hosts = [new ClearingHost(), new ClearingHost()] as const
        for (const turn of turns) {
          hosts[turn ? 1 : 0].step(hosts[turn ? 0 : 1])
          const holders = hosts.filter(({ rig }) => hasRecord(rig)).length
          if (holders === 0) return false
          if (holders === 1) erased++
        }
        return true
      }),
      { numRuns: 60 }
    )
    t.ok(erased > 0)
  }
)
