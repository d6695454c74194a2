import t from 'tap'
import { strayAgent } from '../../../actors/moves/stray-agent.ts'
import type { RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { hostOfName, recordBy } from '../coordinator/coordinator-rig.ts'
import { clusterOf, WorkerRig } from '../repair/worker-rig.ts'
import { fits } from '../../patterns.ts'

const epoch = '00000001'

/** The stray agent of h4. h4 owns partition 0 together with h1 and h2; h1, h2 and h3 own the others. */
class StrayRig extends WorkerRig {
  constructor(cluster: RingKeeperReply = clusterWith({})) {
    super(strayAgent, 'clear/h4', 'h4', cluster)
  }

  /** Answers the next `count` listings: the partition is empty. */
  empty(count: number): void {
    for (let scan = 0; scan < count; scan++) this.list([])
  }

  /** @param next key to continue from, if there are more */
  list(keys: readonly Key[], next?: Key): void {
    const strays = keys.map(key => ({ key, digest: digestOf(record) }))
    this.reply(this.take('h4', 'list-strays'), { kind: 'strays', strays, next, corrupt: 0 })
  }

  /** Answers a request for whole records. */
  read(): void {
    const request = this.take('h4', 'read-strays')
    const pairs = request.keys.map(key => ({ key, siblings: record }))
    this.reply(request, { kind: 'strays-read', pairs, read: pairs.length })
  }

  /** Lists records, and returns them whole. By default the owners are of a release that takes no offers. */
  page(keys: readonly Key[], next?: Key): void {
    this.list(keys, next)
    this.read()
  }

  /** Answers that the first of three partitions holds a record, and gives the token for evicting it. */
  begin(): void {
    this.list([key])
    this.empty(2)
    this.reply(this.take('h4', 'begin-eviction'), { kind: 'eviction', partition: 3, token: 'T' })
  }

  /** All owners store the next record. */
  storeEverywhere(): void {
    for (const host of ['h1', 'h2', 'h3']) this.reply(this.take(host, 'replicate'), stored)
  }

  /** The messages in `sent` as text: `h1 offer`. */
  kinds(): string[] {
    return this.sent.map(({ to, message }) => `${to.slice(0, 2)} ${message.kind}`).sort()
  }
}

function clusterWith(
  change: Partial<RingKeeperReply['view']>,
  hostChanges: Readonly<Record<string, Partial<HostView>>> = {}
): RingKeeperReply {
  const hosts = ['h1', 'h2', 'h3', 'h4'].map(name => hostOfName(name, {}, { seen: epoch, ...hostChanges[name] }))
  const owners = [
    [0, 1, 3],
    [0, 1, 2],
    [0, 1, 2],
    [0, 1, 2]
  ]
  return clusterOf(hosts, owners, { epoch, ...change })
}

const key = keyOfText('b', 'k')
const other = keyOfText('b', 'l')
const record = recordBy('h1', 1)
const stored: VnodeReply = { kind: 'stored', durability: 'flushed' }
const forgotten = (erased: number, kept = 0): VnodeReply => ({ kind: 'strays-forgotten', partition: 3, erased, kept })

t.test('stray agent: a stray record → sent to all owners, and erased after the last of them has stored it', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  t.same(rig.kinds(), ['h1 replicate', 'h2 replicate', 'h3 replicate'])
  for (const host of ['h1', 'h2']) rig.reply(rig.take(host, 'replicate'), stored)
  t.same(rig.kinds(), ['h3 replicate'])
  rig.reply(rig.take('h3', 'replicate'), { kind: 'obsolete', floor: [] })
  const request = rig.take('h4', 'forget-strays')
  fits(t, request, { token: 'T', strays: [{ key, digest: digestOf(record) }] })
  rig.reply(request, forgotten(1))
  fits(t, rig.ends, [{ again: false, figures: { partitions: 1, records: 1, failed: 0 } }])
  t.same(rig.crashes, [])
})

t.test('stray agent: an owner refuses one of two records → that one stays for a later run, the other is erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key, other])
  rig.reply(rig.take('h2', 'replicate'), { kind: 'failed', fault: fault('storage_full', 'x') })
  for (const host of ['h1', 'h1', 'h2', 'h3', 'h3']) rig.reply(rig.take(host, 'replicate'), stored)
  const request = rig.take('h4', 'forget-strays')
  t.same(
    request.strays.map(stray => stray.key),
    [other]
  )
  rig.reply(request, forgotten(1))
  fits(t, rig.ends, [{ again: true, figures: { records: 1, failed: 1 } }])
})

t.test(
  'stray agent: one owner lacks one of two offered records → only that one is read and sent, and both are erased',
  async t => {
    const release = { version: '0.7.0+wire.3-21' }
    const rig = new StrayRig(clusterWith({}, { h1: release, h2: release, h3: release, h4: release }))
    rig.begin()
    rig.list([key, other])
    for (const host of ['h1', 'h2', 'h3'])
      rig.reply(rig.take(host, 'offer'), { kind: 'offer-taken', outcomes: [host === 'h2' ? 'other' : 'same', 'same'] })
    fits(t, rig.sent, [{ message: { kind: 'read-strays', keys: [key] } }])
    rig.read()
    rig.storeEverywhere()
    fits(t, rig.sent, [{ message: { kind: 'forget-strays', strays: [{ key: other }, { key }] } }])
  }
)

t.test('stray agent: two owners are overloaded → only they are asked again', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  rig.reply(rig.take('h1', 'replicate'), stored)
  rig.reply(rig.take('h2', 'replicate'), { kind: 'failed', fault: fault('overloaded', 'x') })
  rig.undelivered(rig.take('h3', 'replicate'), 'overloaded')
  rig.run(200)
  for (const host of ['h2', 'h3']) rig.reply(rig.take(host, 'replicate'), stored)
  t.same(rig.kinds(), ['h4 forget-strays'])
})

t.test('stray agent: nine partitions have strays → four are evicted at once', async t => {
  const rig = new StrayRig(clusterWith({ partitions: 9, owners: Array.from({ length: 9 }, () => [0, 1, 2]) }))
  t.equal(rig.sent.length, 4)
  rig.empty(1)
  t.equal(rig.sent.length, 4)
  rig.empty(8)
  fits(t, rig.ends, [{ again: false }])
})

t.test('stray agent: an owner does not answer → nothing is erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  for (const host of ['h1', 'h2']) rig.reply(rig.take(host, 'replicate'), stored)
  rig.run(5_300)
  fits(t, rig.ends, [{ again: true, figures: { records: 0, failed: 1 } }])
})

t.test('stray agent: several pages of records → the next page is read after the last one was erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key], key)
  rig.storeEverywhere()
  rig.reply(rig.take('h4', 'forget-strays'), forgotten(1))
  t.equal((rig.sent[0]!.message as Extract<VnodeMessage, { kind: 'list-strays' }>).after, key)
  rig.list([])
  fits(t, rig.ends, [{ again: false }])
})

t.test('I18: the ring changes before the token arrives → nothing is read, sent or erased', async t => {
  const rig = new StrayRig()
  rig.cluster = clusterWith({ epoch: '00000002' }, { h1: { seen: '00000002' } })
  rig.begin()
  t.same(rig.kinds(), [])
  fits(t, rig.ends, [{ again: true, figures: { records: 0 } }])
})

t.test('I18: the ring changes while records are being sent → nothing is erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  rig.cluster = clusterWith({ future: [[3], [3], [3], [3]] })
  rig.run(1_100)
  fits(t, rig.ends, [{ again: true, figures: { records: 0 } }])
  t.notOk(rig.kinds().includes('h4 forget-strays'))
})

t.test('stray agent: a bucket changes to n=4 before the token arrives → the partition stays as it is', async t => {
  const rig = new StrayRig()
  rig.cluster = { ...rig.cluster, table: { b: { version: 1, writer: 'h1', properties: { n: 4 } } } }
  rig.begin()
  t.same(rig.kinds(), [])
  fits(t, rig.ends, [{ again: true, figures: { records: 0 } }])
})

t.test('stray agent: the vnode refuses its token → all steps start over twice, and then in a later run', async t => {
  const rig = new StrayRig()
  rig.begin()
  for (const token of ['T', 'U', 'V']) {
    if (token !== 'T') rig.reply(rig.take('h4', 'begin-eviction'), { kind: 'eviction', partition: 3, token })
    rig.page([key])
    rig.storeEverywhere()
    const request = rig.take('h4', 'forget-strays')
    t.equal(request.token, token)
    rig.reply(request, { kind: 'failed', fault: fault('unavailable', 'x') })
  }
  fits(t, rig.ends, [{ again: true, figures: { records: 0, failed: 1 } }])
})

t.test('stray agent: the answer to an earlier scan arrives again → ignored', async t => {
  const rig = new StrayRig()
  const first = rig.take('h4', 'list-strays')
  rig.reply(first, { kind: 'strays', strays: [], next: undefined, corrupt: 0 })
  rig.reply(first, { kind: 'strays', strays: [{ key, digest: 1 }], next: undefined, corrupt: 0 })
  t.same(rig.kinds(), ['h4 list-strays', 'h4 list-strays'])
  rig.empty(2)
  fits(t, rig.ends, [{ again: false, figures: { partitions: 0 } }])
})

for (const [setting, cluster] of [
  ['a host is suspect', clusterWith({}, { h2: { state: 'suspect' } })],
  ['a host is joining', clusterWith({}, { h2: { state: 'joining', standing: 'joining' } })],
  ['a host uses another ring', clusterWith({}, { h2: { seen: '00000007' } })],
  ['the ring is changing', clusterWith({ future: [[0, 1, 2], [0], [1], [2]] })]
] as const) {
  t.test(`stray agent: ${setting} → the run ends before any message is sent`, async t => {
    const rig = new StrayRig(cluster)
    t.same(rig.sent, [])
    fits(t, rig.ends, [{ again: true }])
  })
}

t.test('stray agent: its own vnode does not answer → the partition is left to a later run after 15 s', async t => {
  const rig = new StrayRig()
  rig.empty(2)
  rig.run(15_300)
  fits(t, rig.ends, [{ again: true, figures: { failed: 1 } }])
})
