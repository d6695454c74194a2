import { randomBytes } from 'node:crypto'
import t, { type Test } from 'tap'
import { BusyCluster, type Offer, type Sent, servedOf } from './busy-cluster.ts'

const forMs = 4_000
const quiet: Offer = { perSecond: 60, forMs, inboxOf: () => '_INBOX.quiet' }

/** Three hosts get all offers at once. @returns what became of each */
function sentOf(offers: (capacity: number) => readonly Offer[]): { capacity: number; sent: Sent[][] } {
  const cluster = new BusyCluster(3)
  const sent = offers(cluster.capacity).map(offer => cluster.plan(offer))
  cluster.run(forMs + 2_500)
  return { capacity: cluster.capacity, sent }
}

function isServed(t: Test, sent: readonly Sent[], share: number, withinMs = 1_000): void {
  const served = servedOf(sent, withinMs)
  t.ok(served >= share * sent.length, `${served} of ${sent.length} served within ${withinMs} ms`)
}

/** The doors let in too much until they have seen how slow the hosts are, so the first two seconds are left out. */
function lasting(sent: readonly Sent[]): Sent[] {
  return sent.filter(({ sentMs }) => sentMs >= sent[0]!.sentMs + 2_000)
}

function isPartlyRefused(t: Test, sent: readonly Sent[]): void {
  t.strictSame([...new Set(sent.map(({ outcome }) => outcome))].sort(), ['overloaded', 'served'])
}

for (const [how, inboxOf] of [
  ['one connection', () => '_INBOX.flood'],
  ['40 connections', (id: number) => `_INBOX.flood${id % 40}`],
  ['a new inbox for each request', (id: number) => `_INBOX.flood${id}`]
] as const)
  t.test(`fairness: three times the capacity from ${how} → a quiet caller is served, and the flood gets the rest`, async t => {
    const { capacity, sent } = sentOf(capacity => [{ perSecond: 3 * capacity, forMs, inboxOf }, quiet])
    isServed(t, sent[1]!, 0.98)
    isPartlyRefused(t, sent[0]!)
    t.ok(servedOf(sent[0]!, 2_000) >= (0.85 * capacity * forMs) / 1_000, `${servedOf(sent[0]!, 2_000)} of the flood`)
  })

t.test('fairness: a user floods from 2,000 connections → it is one caller, so another keeps a third of the capacity', async t => {
  const { sent } = sentOf(capacity => [
    { perSecond: 3 * capacity, forMs, inboxOf: id => `_INBOX.alice.c${id % 2_000}` },
    { ...quiet, perSecond: capacity / 3 }
  ])
  isServed(t, sent[1]!, 0.95)
})

t.test('fairness: two floods of different sizes → equal shares', async t => {
  const { sent } = sentOf(capacity => [
    { perSecond: 3 * capacity, forMs, inboxOf: () => '_INBOX.large' },
    { perSecond: capacity, forMs, inboxOf: () => '_INBOX.small' }
  ])
  const [large, small] = sent.map(each => servedOf(each, 2_000)) as [number, number]
  t.ok(Math.abs(large - small) < 0.15 * large, `${large} and ${small}`)
})

t.test('fairness: a flood of batches → it counts by operations, so a caller with more messages is served', async t => {
  const keys = Array.from({ length: 200 }, (_, at) => `k${at}`)
  const payload = Buffer.from(JSON.stringify({ keys }))
  const { sent } = sentOf(() => [
    { perSecond: 100, forMs, operations: ['batch'], payload },
    { ...quiet, perSecond: 200 }
  ])
  isServed(t, sent[1]!, 0.98)
  isPartlyRefused(t, sent[0]!)
})

t.test('fairness: a flood of large values → it counts by bytes, so a caller with as many requests is served', async t => {
  const { sent } = sentOf(() => [
    { perSecond: 300, forMs, operations: ['set'], payload: randomBytes(256 * 1024) },
    { ...quiet, perSecond: 300, operations: ['get', 'put'] }
  ])
  isServed(t, lasting(sent[1]!), 0.98, 2_000)
  isPartlyRefused(t, lasting(sent[0]!))
})

t.test('fairness: one burst fills the doors → a quiet caller still gets in', async t => {
  const { sent } = sentOf(() => [
    { perSecond: 30_000_000, forMs: 1 },
    { ...quiet, forMs: 1_000 }
  ])
  isServed(t, sent[1]!, 0.98)
})

t.test(
  'fairness: 3,000 quiet callers together send three times the capacity → the excess is refused, not served late',
  async t => {
    const { capacity, sent } = sentOf(capacity => [{ perSecond: 3 * capacity, forMs, inboxOf: id => `_INBOX.c${id % 2_999}` }])
    isPartlyRefused(t, sent[0]!)
    const served = servedOf(sent[0]!.slice(-3 * capacity), 800)
    t.ok(served >= 0.85 * capacity, `${served} in the last second`)
  }
)

t.test('fairness: a burst of 0.9 s while another caller uses a third of the capacity → both are served in full', async t => {
  const { sent } = sentOf(capacity => [
    { perSecond: 900 * capacity, forMs: 1 },
    { ...quiet, perSecond: capacity / 3 }
  ])
  isServed(t, sent[0]!, 1, 2_000)
  isServed(t, sent[1]!, 1)
})

t.test('fairness: two connections with the same custom inbox prefix → they are two callers', async t => {
  const { sent } = sentOf(capacity => [
    { perSecond: 3 * capacity, forMs: 2_000, inboxOf: () => '_INBOX_shop.flood' },
    { ...quiet, forMs: 2_000, inboxOf: () => '_INBOX_shop.quiet' }
  ])
  isServed(t, sent[1]!, 0.98)
})

for (const [how, share, inboxOf] of [
  ['one caller', 0.5, () => '_INBOX.steady'],
  ['50 callers', 0.6, (id: number) => `_INBOX.steady${id % 50}`]
] as const)
  t.test(`bursts: one of 0.9 s beside ${share} of the capacity from ${how} → all is served`, async t => {
    const { sent } = sentOf(capacity => [
      { perSecond: 900 * capacity, forMs: 1 },
      { perSecond: share * capacity, forMs: 2_000, inboxOf }
    ])
    isServed(t, sent.flat(), 1, 2_000)
  })

t.test('bursts: one of 0.6 s, and then a larger one with a long timeout → all is served', async t => {
  const { sent } = sentOf(capacity => [
    { perSecond: 600 * capacity, forMs: 1 },
    { perSecond: 100 * capacity, forMs: 25, inboxOf: id => `_INBOX.import${id % 4}`, timeoutMs: 15_000 }
  ])
  isServed(t, sent.flat(), 1, 15_000)
})

t.test('bursts: a lone caller sends 100 large values to hosts with slow disks → all are served', async t => {
  const cluster = new BusyCluster(3, 100)
  const value = randomBytes(256 * 1024)
  const sent = Array.from({ length: 100 }, (_, at) => cluster.planOne('set', `k${at}`, '_INBOX.a', value))
  cluster.run(2_500)
  isServed(t, sent, 1, 2_000)
})

t.test('order: a new connection sets a key twice, behind a burst of strangers → the second value stays', async t => {
  const cluster = new BusyCluster(3)
  cluster.plan({ perSecond: 2_700_000, forMs: 1, inboxOf: id => `_INBOX.once${id}` })
  const sets = ['old', 'new'].map((value, at) => cluster.planOne('set', 'mine', '_INBOX.me', Buffer.from(value), 20 + 200 * at))
  const get = cluster.planOne('get', 'mine', '_INBOX.me', Buffer.alloc(0), 2_400)
  cluster.run(2_500)
  isServed(t, sets, 1, 2_000)
  t.equal(Buffer.from(get.payload as Uint8Array).toString(), 'new')
})
