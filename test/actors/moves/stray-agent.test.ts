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

  /** Answers the next `count` scans: the partition is empty. */
  empty(count: number): void {
    for (let scan = 0; scan < count; scan++) this.page([])
  }

  /** Answers a scan with records under these keys. @param next key to continue from, if there are more */
  page(keys: readonly Key[], next?: Key): void {
    const pairs = keys.map(key => ({ key, siblings: record }))
    this.reply(this.take('h4', 'scan'), { kind: 'page', pairs, next })
  }

  /** Answers that a partition holds a record, and gives the token for evicting it. */
  begin(): void {
    this.page([key])
    this.reply(this.take('h4', 'begin-eviction'), { kind: 'eviction', partition: 3, token: 'T' })
  }

  /** All owners store the next record. */
  storeEverywhere(): void {
    for (const host of ['h1', 'h2', 'h3']) this.reply(this.take(host, 'replicate'), stored)
  }

  /** The messages in `sent` as text: `h4 scan`. */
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
  t.same(rig.kinds(), ['h4 scan'], 'it continues with the next partition')
  rig.empty(2)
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
  rig.empty(2)
  fits(t, rig.ends, [{ again: true, figures: { records: 1, failed: 1 } }])
})

t.test('stray agent: an owner does not answer → nothing is erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  for (const host of ['h1', 'h2']) rig.reply(rig.take(host, 'replicate'), stored)
  rig.run(5_300)
  rig.empty(2)
  fits(t, rig.ends, [{ again: true, figures: { records: 0, failed: 1 } }])
})

t.test('stray agent: several pages of records → the next page is read after the last one was erased', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key], key)
  rig.storeEverywhere()
  rig.reply(rig.take('h4', 'forget-strays'), forgotten(1))
  t.equal((rig.sent[0]!.message as Extract<VnodeMessage, { kind: 'scan' }>).after, key)
  rig.page([])
  rig.empty(2)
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
  fits(t, rig.sent, [{ message: { kind: 'scan', pairsMax: 1, buckets: { names: ['b'], isListed: false } } }], 'the next one')
  rig.empty(2)
  fits(t, rig.ends, [{ again: true, figures: { records: 0 } }])
})

t.test('stray agent: the vnode no longer accepts the token → the next partition, and this one again in a later run', async t => {
  const rig = new StrayRig()
  rig.begin()
  rig.page([key])
  rig.storeEverywhere()
  rig.reply(rig.take('h4', 'forget-strays'), { kind: 'failed', fault: fault('unavailable', 'x') })
  rig.empty(2)
  fits(t, rig.ends, [{ again: true, figures: { records: 0, failed: 1 } }])
})

t.test('stray agent: the answer to an earlier scan arrives again → ignored', async t => {
  const rig = new StrayRig()
  const first = rig.take('h4', 'scan')
  rig.reply(first, { kind: 'page', pairs: [], next: undefined })
  rig.reply(first, { kind: 'page', pairs: [{ key, siblings: record }], next: undefined })
  t.same(rig.kinds(), ['h4 scan'])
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

t.test('stray agent: its own vnode does not answer → it continues with the next partition after 5 s', async t => {
  const rig = new StrayRig()
  rig.take('h4', 'scan')
  rig.run(5_300)
  rig.empty(2)
  fits(t, rig.ends, [{ again: true, figures: { failed: 1 } }])
})
