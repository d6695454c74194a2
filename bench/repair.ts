import { setTimeout as wait } from 'node:timers/promises'
import { keyClassesOf } from '../actors/ring/bucket-table.ts'
import { type StoreResources, storeResources, type StoreSettings } from '../actors/vnode/store-resources.ts'
import { VnodeTree } from '../actors/vnode/vnode-tree.ts'
import type { TreeMessage } from '../actors/vnode/merkle-protocol.ts'
import { refTo, addressOf, type Ref, threadAddressOf } from '../bus/bus.ts'
import { type Key, keyOfText } from '../model/key.ts'
import { encodeSiblings } from '../model/siblings-codec.ts'
import { vnodeIdOf } from '../model/version-vector.ts'
import type { Behaviour } from '../runtime/actor.ts'
import { ActorSystem } from '../runtime/actor-system.ts'
import { silentLog } from '../runtime/log.ts'
import { silentMetrics } from '../runtime/metrics.ts'
import { SeededRandom } from '../runtime/random.ts'
import { systemClock } from '../runtime/system-clock.ts'
import { CountingDotClock } from '../storage/dot-clock.ts'
import { MemoryStore } from '../storage/memory-store.ts'
import { VirtualDisk } from '../storage/virtual-disk.ts'
import { ask, cpuNs } from './question.ts'

/*
 * `node --expose-gc build/bench/repair.js [--keys 4000] [--ms 100] [--json]`
 * Measures one partition, with storage in memory. The causal context of each record has 3 entries, as if 3 replicas had taken
 * turns to write. `bench/merkle.ts` measures the trees alone.
 */
const partition = 3
const builds = 5

function recordOf(counter: number): Uint8Array {
  const ids = [1, 2, 3].map(uid => vnodeIdOf(uid, 7))
  const value = Buffer.alloc(100)
  const [vnode] = ids as [number]
  return encodeSiblings({
    context: { vector: ids.flatMap(id => [id, counter]), cloud: [] },
    versions: [{ vnode, counter, value, contentType: '', modifiedMs: counter, expiresMs: 0, tombstone: false }]
  })
}

interface BenchState {
  readonly tree: VnodeTree
  /** For each key, which of its two records is the current one. */
  readonly turns: Uint8Array
}
type BenchMessage = TreeMessage | { readonly kind: 'measure'; readonly title: string }

await ask('What does a Merkle tree cost a vnode: to update it on a write, and to build it?', async bench => {
  const keys = bench.option('keys', 4_000)
  const names: readonly Key[] = Array.from({ length: keys }, (_, index) => keyOfText('bucket', `user:${index}:profile`))
  const records = [names.map((_, index) => recordOf(index + 1)), names.map((_, index) => recordOf(index + 2))] as const

  const bencher: Behaviour<BenchState, BenchMessage, undefined, StoreResources> = {
    kind: 'bencher',
    start: () => ({ tree: new VnodeTree(partition), turns: new Uint8Array(keys) }),
    receive({ tree, turns }, message, context) {
      if (message.kind !== 'measure') return tree.receive(message, () => undefined, context as never)
      bench.measure(message.title, operations => {
        for (let at = 0; at < operations; at++) {
          const index = at % keys
          const turn = turns[index] as 0 | 1
          tree.changed(names[index]!, records[turn][index], records[turn === 0 ? 1 : 0][index])
          turns[index] = 1 - turn
        }
      })
    }
  }

  const disk = new VirtualDisk()
  disk.write(names.map((key, index) => ({ partition, key, record: records[0][index]! })))
  const store = new MemoryStore({ disk, schedule: (delayMs, work) => void setTimeout(work, delayMs), commitMs: 1, flushMs: 1 })
  let onReply = (): void => {}
  const asker = {
    send(): boolean {
      onReply()
      return true
    },
    flush() {}
  }
  const system = new ActorSystem<unknown>({
    host: 'h',
    thread: 't',
    clock: systemClock,
    random: new SeededRandom(1),
    gateways: new Map([['asker', asker]]),
    resources: storeResources(store, new CountingDotClock({ vnode: vnodeIdOf(1, 1), counter: 0 }), {} as StoreSettings),
    log: silentLog,
    metrics: silentMetrics
  })
  system.start({
    type: 'supervisor',
    name: 'root',
    strategy: 'one-for-one',
    intensity: 0,
    periodMs: 1_000,
    children: [{ type: 'actor', name: 'bencher', behaviour: bencher }]
  })
  const self: Ref<BenchMessage> = refTo(addressOf(threadAddressOf('h', 't'), 'bencher'))
  const replyTo = { address: addressOf(threadAddressOf('asker', 't'), 'a'), correlation: 1, incarnation: 0 }

  /** Asks for the roots. A number of replicas that differs from the last one makes the vnode rebuild its trees. */
  const roots = async (replicas: number): Promise<void> => {
    const answered = new Promise<void>(resolve => (onReply = resolve))
    system.send(self, { kind: 'roots', classes: keyClassesOf({}, replicas), replyTo }, 60_000)
    await answered
  }
  const measure = async (title: string): Promise<void> => {
    system.send(self, { kind: 'measure', title })
    await wait(0)
  }

  await measure('a write, tree not built')
  for (let build = 0; build < builds; build++) {
    const [used, startMs] = [cpuNs(), performance.now()]
    await roots(3 + build)
    const cpu = (cpuNs() - used) / keys
    bench.row({ what: `build, ${keys} keys, per key`, cpu_ns: cpu, operations: keys, whole_ms: performance.now() - startMs })
  }
  await measure('a write, tree built')
  await system.stop()
})
