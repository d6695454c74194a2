import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { keyClassesOf } from '../../../actors/ring/bucket-table.ts'
import { classesHash } from '../../../actors/ring/key-classes.ts'
import { type ThreadResources, storeResources, type StoreSettings } from '../../../actors/vnode/shared/store-resources.ts'
import { VnodeTree } from '../../../actors/vnode/repair/vnode-tree.ts'
import type { TreeFailure, TreeMessage, TreeReply } from '../../../actors/vnode/repair/merkle-protocol.ts'
import { refTo, addressOf, type Envelope, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { bucketOf, type Key, keyOfText, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { MerkleTree, treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { counterOf, vnodeIdOf } from '../../../model/versions/version-vector.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import type { RecordStore } from '../../../storage/record-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import fc from '../../properties.ts'
import { recordOf } from '../records.ts'
import { fits } from '../../patterns.ts'

type RigMessage =
  | TreeMessage
  | { readonly kind: 'set'; readonly key: Key; readonly counter: number }
  | { readonly kind: 'erase'; readonly key: Key; readonly isDamaged?: true }
  | { readonly kind: 'crash' }
  | { readonly kind: 'refuse-write' }

const partition = 3
const vnodeId = vnodeIdOf(7, 1)

/** Stores and erases records, and keeps the tree up to date as a vnode does. */
const treeActor: Behaviour<VnodeTree, RigMessage, undefined, ThreadResources> = {
  kind: 'tree-actor',
  start: (_, { resources }) => new VnodeTree(partition, resources.shared.recentKeys),
  receive(tree, message, context) {
    const { store, shared } = context.resources
    const completion = {
      settled: (why: unknown) => {
        if (why !== undefined) shared.writeFaults.add(partition)
      }
    }
    switch (message.kind) {
      case 'set': {
        const before = store.read(partition, message.key)
        const after = recordOf(vnodeId, message.counter)
        store.write(partition, message.key, after, 'flushed', completion)
        return tree.changed(message.key, before, after)
      }
      case 'erase': {
        const before = message.isDamaged ? undefined : store.read(partition, message.key)
        store.erase(partition, message.key, completion)
        return tree.changed(message.key, before, undefined)
      }
      case 'refuse-write':
        return completion.settled('the memory table is full')
      case 'crash':
        throw new Error('crashed on purpose')
      default:
        return tree.receive(message, { floors: { vectorFor: () => undefined }, repair: { foundAll() {} } }, context as never)
    }
  }
}

const keys = Array.from({ length: 700 }, (_, index) => keyOfText(index % 10 === 0 ? 'few' : 'most', `k${index}`))
const classes = [keyClassesOf({}, 3), keyClassesOf({ few: { version: 1, writer: 'a', properties: { n: 2 } } }, 3)] as const

interface Rig {
  readonly clock: VirtualClock
  readonly disk: VirtualDisk
  readonly store: RecordStore
  readonly replies: TreeReply[]
  /** Differences between the answers and what was stored at that time. */
  readonly wrong: string[]
  tell(message: RigMessage): void
  /** Asks for the roots. @param table index into `classes` */
  ask(table: number): void
}

function rigOf(): Rig {
  const clock = new VirtualClock()
  const host = clock.host('h')
  const disk = new VirtualDisk()
  const store = new MemoryStore({ disk, schedule: (delayMs, work) => void host.after(delayMs, work), commitMs: 0.2, flushMs: 1 })
  const wrong: string[] = []
  const replies: TreeReply[] = []
  const gateway = {
    send({ message }: Envelope): boolean {
      const reply = message as TreeReply
      replies.push(reply)
      if (reply.kind === 'roots') wrong.push(...differences(reply, store))
      return true
    },
    flush() {}
  }
  const system = new ActorSystem<unknown>({
    host: 'h',
    thread: 't',
    clock: host,
    random: new SeededRandom(1),
    gateways: new Map([['requester', gateway]]),
    resources: storeResources(store, new CountingDotClock({ vnode: vnodeIdOf(1, 1), counter: 0 }), {} as StoreSettings),
    log: silentLog,
    metrics: silentMetrics
  })
  system.start({
    type: 'supervisor',
    name: 'root',
    strategy: 'one-for-one',
    intensity: 1_000_000,
    periodMs: 1,
    children: [{ type: 'actor', name: 'tree-actor', behaviour: treeActor, mailboxMax: 65_536 }]
  })
  const self: Ref<RigMessage> = refTo(addressOf(threadAddressOf('h', 't'), 'tree-actor'))
  return {
    clock,
    disk,
    store,
    replies,
    wrong,
    tell: message => system.send(self, message),
    ask: table =>
      system.send(
        self,
        {
          kind: 'roots',
          classes: classes[table as 0 | 1],
          replyTo: { address: addressOf(threadAddressOf('requester', 't'), 'a'), correlation: 1, incarnation: 0 }
        },
        1_000
      )
  }
}

function differences(reply: Extract<TreeReply, { kind: 'roots' }>, store: RecordStore): string[] {
  const isSplit = reply.classes === classesHash(classes[1])
  const expected = new Map((isSplit ? [2, 3] : [3]).map(n => [n, new MerkleTree(2)]))
  for (const { key, record } of store.scan(partition, undefined, 10_000).pairs) {
    const tree = expected.get(isSplit && bucketOf(key) === 'few' ? 2 : 3)!
    tree.add(key, digestOf(record))
    tree.see(decodeSiblings(record).context.vector)
  }
  const found: string[] = expected.size === reply.trees.length ? [] : [`${reply.trees.length} classes`]
  for (const { n, keys: count, high, low, seen } of reply.trees) {
    const tree = expected.get(n)
    if (tree === undefined) {
      found.push(`unexpected class ${n}`)
      continue
    }
    if (count !== tree.keys) found.push(`class ${n}: ${count} keys, expected ${tree.keys}`)
    if (high !== tree.high(0) || low !== tree.low(0)) found.push(`class ${n}: wrong root`)
    if (counterOf(seen, vnodeId) < counterOf(tree.seen, vnodeId)) found.push(`class ${n}: its version vector is too low`)
  }
  return found
}

type Step =
  | { readonly do: 'set' | 'erase'; readonly at: number; readonly count: number }
  | { readonly do: 'ask'; readonly table: number }
  | { readonly do: 'wait'; readonly ms: number }
  | { readonly do: 'full'; readonly on: boolean }
  | { readonly do: 'crash' }

const anyStep = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constantFrom('set' as const, 'erase' as const),
      at: fc.nat(699),
      count: fc.integer({ min: 1, max: 60 })
    })
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('ask' as const), table: fc.nat(1) }) },
  { weight: 5, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.constantFrom(0.1, 0.5, 1, 2, 5) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('full' as const), on: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('crash' as const) }) }
) as fc.Arbitrary<Step>

t.test(
  'vnode tree: built while records are written, erased and refused, and the vnode crashes → each root matches the store',
  async t => {
    let answers = 0
    fc.assert(
      fc.property(fc.array(anyStep, { minLength: 5, maxLength: 60 }), steps => {
        const rig = rigOf()
        let counter = 0
        for (const key of keys.slice(0, 600)) rig.tell({ kind: 'set', key, counter: ++counter })
        rig.clock.run(10)
        for (const step of steps) {
          switch (step.do) {
            case 'set':
            case 'erase':
              for (let index = step.at; index < Math.min(700, step.at + step.count); index++) {
                const key = keys[(index * 37) % 700]!
                rig.tell(step.do === 'set' ? { kind: 'set', key, counter: ++counter } : { kind: 'erase', key })
              }
              break
            case 'ask':
              rig.ask(step.table)
              break
            case 'wait':
              rig.clock.run(rig.clock.now() + step.ms)
              break
            case 'full':
              rig.disk.full = step.on
              break
            case 'crash':
              rig.tell({ kind: 'crash' })
          }
        }
        rig.disk.full = false
        rig.clock.run(rig.clock.now() + 100)
        rig.ask(0)
        rig.clock.run(rig.clock.now() + 100)
        answers += rig.replies.length
        return rig.wrong.length === 0 && rig.replies.at(-1)?.kind === 'roots'
      }),
      { numRuns: 200 }
    )
    t.ok(answers > 200, `${answers} answers`)
  }
)

t.test('I15: a record vanishes from the disk without a write → the tree shows it after the scrub’s recount', async t => {
  const rig = rigOf()
  for (const key of keys.slice(0, 50)) rig.tell({ kind: 'set', key, counter: 1 })
  rig.clock.run(10)
  rig.ask(0)
  rig.clock.run(100)
  const [first] = rig.replies
  rig.disk.write([{ partition, key: keys[7]!, record: undefined }])
  rig.tell({ kind: 'recounted' })
  rig.ask(0)
  rig.clock.run(rig.clock.now() + 100)
  const last = rig.replies.at(-1)
  fits(t, first, { kind: 'roots', trees: [{ keys: 50 }] })
  fits(t, last, { kind: 'roots', trees: [{ keys: 49 }] })
  t.same(rig.wrong, [])
})

t.test('vnode tree: no summary, 20 requests during the scan → 16 are answered, the others are refused', async t => {
  const rig = rigOf()
  for (const key of keys) rig.tell({ kind: 'set', key, counter: 1 })
  rig.clock.run(10)
  // A write over a damaged record discards the summary.
  rig.disk.corrupt(partition, keys[0]!)
  rig.disk.write([{ partition, key: keys[0]!, record: recordOf(vnodeId, 1) }])
  for (let request = 0; request < 20; request++) rig.ask(0)
  rig.clock.run(100)
  t.equal(rig.replies.filter(({ kind }) => kind === 'roots').length, 16)
  t.equal(rig.replies.length, 20)
  t.same(rig.wrong, [])
})

t.test('vnode tree: many keys are added after it was built → as deep as a new tree', async t => {
  const rig = rigOf()
  const many = Array.from({ length: 3_000 }, (_, index) => keyOfText('most', `k${index}`))
  const set = (from: number, to: number): void => {
    for (const key of many.slice(from, to)) rig.tell({ kind: 'set', key, counter: 1 })
    rig.clock.run(rig.clock.now() + 100)
    rig.ask(0)
    rig.clock.run(rig.clock.now() + 200)
  }
  set(0, 1_000)
  set(1_000, 3_000)
  fits(
    t,
    rig.replies.map(reply => (reply.kind === 'roots' ? reply.trees[0] : reply)),
    [
      { keys: 1_000, depth: 2 },
      { keys: 3_000, depth: 3 }
    ]
  )
  t.same(rig.wrong, [])
})

const sortedKeys = keys.toSorted()
const inWindow = { window: 1, n: 3, replyTo: refTo<TreeReply | TreeFailure>(addressOf(threadAddressOf('requester', 't'), 'a')) }

/** @returns the last reply, once the vnode has handled the message */
function handle(rig: Rig, message: RigMessage): TreeReply | TreeFailure {
  rig.tell(message)
  rig.clock.run(rig.clock.now() + 100)
  return rig.replies.at(-1)!
}

function fill(rig: Rig, after: Key, window = inWindow.window): TreeReply | TreeFailure {
  return handle(rig, { kind: 'fill-window', ...inWindow, window, classes: classes[0], after })
}

function rigWith(stored: readonly Key[]): Rig {
  const rig = rigOf()
  rig.disk.write(stored.map(key => ({ partition, key, record: recordOf(vnodeId, 1) })))
  return rig
}

const drops: Record<string, (rig: Rig) => unknown> = {
  'it is closed': rig => handle(rig, { kind: 'close-window', window: 1, n: 3 }),
  'it is not used for long': rig => rig.clock.run(rig.clock.now() + 80_000),
  'many others are opened': rig => Array.from({ length: 16 }, (_, at) => fill(rig, sortedKeys.at(-2)!, 2 + at)),
  'its vnode crashes': rig => handle(rig, { kind: 'crash' }),
  'a write fails'(rig) {
    rig.disk.failing = true
    handle(rig, { kind: 'set', key: keys[0]!, counter: 2 })
  }
}
for (const [what, drop] of Object.entries(drops))
  t.test(`window: ${what} → it is not compared until it is read again`, async t => {
    const rig = rigWith(keys)
    const answers = () => [
      handle(rig, { kind: 'nodes', ...inWindow, nodes: [0] }).kind,
      handle(rig, { kind: 'list', ...inWindow, nodes: [0] }).kind,
      handle(rig, { kind: 'fetch', ...inWindow, hashes: [treeHashOf(keys[0]!)], bytesMax: 1_000 }).kind
    ]
    fill(rig, systemKeysEnd)
    drop(rig)
    t.same(answers(), ['failed', 'failed', what === 'a write fails' ? 'fetched' : 'failed'])
    fill(rig, systemKeysEnd)
    t.same(answers(), ['nodes', 'listed', 'fetched'])
  })

t.test('check of a tree: the store refuses a write before each slice → the check ends, and windows stay', async t => {
  const rig = rigWith(keys)
  fill(rig, systemKeysEnd)
  const scan = rig.store.scan.bind(rig.store)
  rig.store.scan = (...asked) => {
    rig.tell({ kind: 'refuse-write' })
    return scan(...asked)
  }
  rig.tell({ kind: 'doubt' })
  const isDoubted = () => 'isDoubted' in handle(rig, { kind: 'roots', classes: classes[0], replyTo: inWindow.replyTo })
  t.same([isDoubted(), isDoubted()], [true, false])
  t.equal(handle(rig, { kind: 'nodes', ...inWindow, nodes: [0] }).kind, 'nodes')
})

const writes: Record<string, RigMessage> = {
  'a key is added': { kind: 'set', key: keyOfText('most', 'new'), counter: 2 },
  'a record is replaced': { kind: 'set', key: sortedKeys[11]!, counter: 2 },
  'a record is erased': { kind: 'erase', key: sortedKeys[11]! },
  'a damaged record is erased': { kind: 'erase', key: sortedKeys[11]!, isDamaged: true },
  'the key at the cursor is written': { kind: 'set', key: sortedKeys[10]!, counter: 2 }
}
for (const [what, write] of Object.entries(writes))
  t.test(`window: ${what} → it lists the same as one that is read afterwards`, async t => {
    const rig = rigWith(keys)
    fill(rig, sortedKeys[10]!)
    handle(rig, write)
    fill(rig, sortedKeys[10]!, 2)
    const [kept, fresh] = [1, 2].map(window => handle(rig, { kind: 'list', ...inWindow, window, nodes: [0] }))
    t.equal(kept!.kind, 'listed')
    t.ok(isDeepStrictEqual(kept, fresh))
  })

t.test('window: it is full, and the other host sets an earlier end → it keeps the rest, and reads each record once', async t => {
  const many = Array.from({ length: limits.windowKeys + 500 }, (_, at) => keyOfText('most', `k${at}`)).sort()
  const rig = rigWith(many)
  const scan = rig.store.scan.bind(rig.store)
  let read = 0
  rig.store.scan = (...asked) => {
    const page = scan(...asked)
    // A slice begins with a look at one key.
    if (asked[2] > 1) read += page.pairs.length
    return page
  }
  const filled = { kind: 'window-filled', partition, n: 3 }
  t.same(fill(rig, systemKeysEnd), { ...filled, keys: limits.windowKeys, reached: many[limits.windowKeys - 1] })
  t.equal(handle(rig, { kind: 'list', ...inWindow, nodes: [0] }).kind, 'failed', 'it has not read to the end')
  t.same(fill(rig, many[999]!), { ...filled, keys: many.length - 1_000, reached: undefined })
  t.equal(read, many.length)
})
