// test: slow
import t from 'tap'
import { emptyContext } from '../../model/causal-context.ts'
import { bucketOf, type Key, keyOfText } from '../../model/key.ts'
import { OldCopies } from '../../simulation/checks/old-copies.ts'
import { includes, recordOn } from '../../simulation/checks/stored-record.ts'
import { StrandedWrites } from '../../simulation/checks/stranded-writes.ts'
import { TallyLedger } from '../../simulation/checks/tally-ledger.ts'
import { WrongClocks } from '../../simulation/checks/wrong-clocks.ts'
import { expiryFaults, type Write } from '../../simulation/clients/expiry-crew.ts'
import type { StoreWrite } from '../../simulation/cluster/simulated-cluster.ts'
import { WriteLedger } from '../../simulation/consumers/write-ledger.ts'
import { runScenario } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'
import { servingCluster } from './serving-cluster.ts'

const [unchanged, shared, lagging] = ['unchanged', 'shared', 'lagging'].map(name => keyOfText('b', name)) as [Key, Key, Key]
const all = { level: 'all' } as const

/** Three hosts. Since the snapshot of h1, all have got a write of `shared`, and all but h3 one of `lagging`. */
function putBack(isNoticed: boolean) {
  let onWrite: (write: StoreWrite) => void = () => {}
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8, onWrite: write => onWrite(write) })
  const copies = new OldCopies(cluster)
  onWrite = write => copies.wrote(write)
  for (const key of [unchanged, shared, lagging]) client.put('h1', key, 'old', undefined, all)
  const snapshot = cluster.backUp('h1')
  client.put('h1', shared, 'new', undefined, all)
  cluster.kill('h3', false)
  client.put('h1', lagging, 'new')
  cluster.clock.advance(12_000)
  if (!isNoticed) cluster.kill('h2', false)
  copies.putBack(cluster.machine('h1'), snapshot)
  cluster.kill('h1', true)
  cluster.restore('h1', snapshot)
  cluster.start('h1')
  cluster.clock.advance(10_000)
  return { cluster, client, mayBeStale: copies.mayBeStale }
}

t.test('an old copy serves unnoticed → only the key that a quorum could miss is excused, until the copy is noticed', async t => {
  const { cluster, client, mayBeStale } = putBack(false)
  const excused = (sinceMs: number): Key[] => [unchanged, shared, lagging].filter(key => mayBeStale(key, sinceMs))
  t.strictSame(excused(cluster.clock.now()), [lagging])
  for (const host of ['h2', 'h3']) cluster.start(host)
  cluster.clock.advance(20_000)
  t.strictSame(client.values('h1', lagging, all), ['new', 'old'])
  t.strictSame([excused(0), excused(cluster.clock.now())], [[lagging], []])
})

t.test('an old copy is noticed before it serves → no key is excused', async t => {
  t.notOk(putBack(true).mayBeStale(lagging))
})

for (const isDamaged of [false, true])
  t.test(
    `${isDamaged ? 'a record is damaged' : 'a disk is lost'} → feeds are excused only for a write that went with it`,
    async t => {
      const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8 })
      const machine = cluster.machine('h1')
      const keys = [shared, lagging, unchanged]
      client.put('h1', shared, 'v', undefined, all)
      for (const host of ['h2', 'h3']) cluster.kill(host, false)
      cluster.clock.advance(20_000)
      for (const key of [lagging, unchanged]) t.equal(client.put('h1', key, 'lone', undefined, { level: 'one' })?.kind, 'written')
      const records = keys.map(key => recordOn(machine.disk, key)!)
      t.ok(includes(recordOn(cluster.machine('h2').disk, shared), records[0]!))
      const stranded = new StrandedWrites()
      stranded.lose(machine, isDamaged ? lagging : undefined)
      machine.disk.wipe()
      t.strictSame(
        keys.map((key, at) => stranded.areIn(cluster, key, records[at]!)),
        [false, true, !isDamaged]
      )
    }
  )

const times = { host: 'h2', atMs: 9_000, lastsMs: 300 }

for (const loss of [
  { kind: 'wipe', ...times },
  { kind: 'corrupt', records: 1, ...times },
  { kind: 'restore', ageMs: 500, ...times }
] as const)
  t.test(`a run with ${loss.kind} and skew, whose last reads find nothing → each kind of client reports it`, async t => {
    const drawn = drawScenario({ seed: 1, hosts: 3, minutes: 0.1, clients: 1, faults: [], workloads: ['session'] })
    const crews = { hasTallies: true, hasFeeds: true, hasExpiry: true, hasClears: true, hasSets: true, isConsistent: true }
    const faults = [loss, { kind: 'skew', offsetMs: -5_000, ...times } as const]
    const { violations } = runScenario(
      { ...drawn, ...crews, pauseMs: 100, encodes: true, faults },
      {
        onMessage({ atMs, to, message, isArrival }) {
          const isLast = to.address.startsWith('reader.') || (to.address.startsWith('c1.') && atMs > drawn.untilMs - 1_000)
          if (isArrival && isLast && message.kind === 'got') Object.assign(message, { siblings: new Uint8Array(0) })
        }
      }
    )
    const found = violations.map(({ invariant, key }) => `${invariant} ${bucketOf(key!).split('-')[0]}`)
    const expected = [
      'I10 session',
      'no change is missed session',
      'I5 basket',
      'I31 decided',
      'I32 brief',
      'I34 cleared',
      'I35 replaced'
    ]
    t.strictSame(
      expected.filter(each => !found.includes(each)),
      []
    )
  })

t.test('tallies: a register has an earlier value → reported, unless an old copy has answered for that key', async t => {
  const ledger = new TallyLedger(key => key === lagging)
  for (const key of [lagging, shared])
    for (const becomes of [1, 2]) ledger.acknowledged(key, { member: '', becomes }, ledger.attempted(key), false)
  t.strictSame([ledger.faultsOf(lagging, 1).length, ledger.faultsOf(shared, 1).length], [0, 1])
})

t.test(
  'tallies: a delete had an unknown outcome → a later value may be missing only if a tombstone was made after it',
  async t => {
    const ledger = new TallyLedger(() => false)
    const position = ledger.attempted(shared)
    ledger.deleted(shared, { vnode: 1, counter: 1 })
    ledger.acknowledged(shared, { member: '', becomes: undefined }, position, true)
    ledger.acknowledged(shared, { member: '', becomes: 1 }, ledger.attempted(shared), false)
    ledger.deleted(shared, { vnode: 1, counter: 1 })
    t.equal(ledger.faultsOf(shared, undefined).length, 1)
    ledger.deleted(shared, { vnode: 2, counter: 1 })
    t.equal(ledger.faultsOf(shared, undefined).length, 0)
  }
)

t.test('tallies: the last operation has an unknown outcome → its value or the one before, and no other', async t => {
  const ledger = new TallyLedger(() => false)
  for (const becomes of [1, 2]) ledger.acknowledged(shared, { member: '', becomes }, ledger.attempted(shared), false)
  ledger.abandoned(shared, { member: '', becomes: 3 }, ledger.attempted(shared))
  t.strictSame(
    [1, 2, 3].map(value => ledger.faultsOf(shared, value).length),
    [1, 0, 0]
  )
})

const weekSeconds = 7 * 86_400

function writeAt(startedMs: number, ttlSeconds: number, { isTouch = false, isStrong = true } = {}): Write {
  const acknowledged = { atMs: startedMs + 10, isStrong, context: emptyContext }
  return { value: `e${startedMs}`, ttlSeconds, startedMs, seen: undefined, isTouch, acknowledged }
}

/** A clock is wrong from 10 s to 20 s. @returns whether the loss of all values is reported */
function isReported(bucket: string, offsetMs: number, ...writes: Write[]): boolean {
  const clocks = new WrongClocks([{ kind: 'skew', host: 'h1', atMs: 10_000, lastsMs: 10_000, offsetMs }])
  return expiryFaults(keyOfText(bucket, 'k'), writes, [], clocks).length > 0
}

t.test('expiry: a touched value is lost → excused only if it had expired, and a clock was behind during the touch', async t => {
  const touchAt = (atMs: number): Write => writeAt(atMs, weekSeconds, { isTouch: true })
  t.notOk(isReported('brief', -60_000, writeAt(9_000, 1), touchAt(12_000)))
  t.ok(isReported('brief', -60_000, writeAt(9_000, 4), touchAt(12_000)), 'it had not expired')
  t.ok(isReported('brief', 60_000, writeAt(9_000, 1), touchAt(12_000)), 'the clock was ahead')
  t.ok(isReported('brief', -60_000, writeAt(1_000, 1), touchAt(4_000)), 'the clock was right then')
})

t.test('expiry: the later of two writes loses → excused only if a wrong clock stamped one, and not both were strong', async t => {
  const sloppyAt = (atMs: number): Write => writeAt(atMs, weekSeconds, { isStrong: false })
  t.notOk(isReported('brief-latest', 60_000, writeAt(12_000, 1), sloppyAt(25_000)))
  t.ok(isReported('brief-latest', 60_000, writeAt(12_000, 1), writeAt(25_000, weekSeconds)), 'both were strong')
  t.ok(isReported('brief-latest', 60_000, writeAt(22_000, 1), sloppyAt(25_000)), 'the clock was right then')
  t.ok(isReported('brief', 60_000, writeAt(12_000, 1), sloppyAt(25_000)), 'the bucket keeps siblings')
})

t.test('consumers: a disk is lost → only a key that it alone had is excused, until its next acknowledged write', async t => {
  const ledger = new WriteLedger()
  for (const key of ['lone', 'shared']) ledger.begin(key, 'set').fate = 'indeterminate'
  ledger.doubt('lone')
  t.strictSame([ledger.isStranded('lone'), ledger.isStranded('shared')], [true, false])
  ledger.begin('lone', 'set').fate = 'strong'
  t.notOk(ledger.isStranded('lone'))
})
