// test: slow
import t from 'tap'
import type { Got, Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import type { RingViews } from '../../../simulation/cluster/ring-observer.ts'
import { fits } from '../../patterns.ts'
import { crashesOf, startAll, watchRing } from '../repair/exchange-cluster.ts'

const partitions = 16
const keys = Array.from({ length: 5 }, (_, index) => keyOfText('b', `key-${index}`))

/** The highest value of a record. Writers count up, each time with the context of the previous write. */
function newest(siblings: Uint8Array): number {
  if (siblings.length === 0) return 0
  return Math.max(...decodeSiblings(siblings).versions.map(({ value }) => Number(Buffer.from(value).toString())))
}

function holders(cluster: SimulatedCluster, key: Key, value: number): string[] {
  const partition = partitionOf(positionOf(key), partitions)
  return cluster.machines
    .filter(({ disk }) => newest(disk.pairs(partition)?.get(key) ?? noBytes) >= value)
    .map(({ name }) => name)
}

/** Lets code continue that awaits a settled promise. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 4; turn++) await Promise.resolve()
}

const noBytes = new Uint8Array(0)

/** A cluster that serves requests, and two of its clients: one for puts and one for gets. */
function serving(seed: number, hosts: number) {
  const cluster = new SimulatedCluster({ seed, hosts, partitions })
  const { clock, simulation } = cluster
  startAll(cluster)
  const views: RingViews = watchRing(cluster)
  const view = () => views.get('h1')!
  const isUp = () => views.get('h1')?.hosts.filter(({ standing }) => standing === 'up').length === hosts
  if (!simulation.runUntil(isUp, 120_000, 500)) throw new Error('the cluster does not serve')
  const coreAt = (thread: string) => {
    const core: StoreCore = new StoreCore({
      bus: cluster.network.bus(threadAddressOf('client', thread)),
      clock,
      random: () => simulation.random.next(),
      view: view(),
      onStale: () => clock.after(50, () => core.setView(view())),
      asksOwners: true
    })
    return core
  }
  return { cluster, clock, core: coreAt('test'), reader: coreAt('reads') }
}

async function settle<T>(cluster: SimulatedCluster, promise: Promise<T>): Promise<T> {
  const { clock } = cluster
  const endMs = clock.now() + 10_000
  const state = { isOver: false }
  const over = () => {
    state.isOver = true
  }
  promise.then(over, over)
  while (!state.isOver && clock.now() < endMs) {
    await turns()
    if (!state.isOver) clock.step(endMs)
  }
  return promise
}

const putOf = (key: Key, value: number, context?: Written['context']) =>
  ({ key, value: Buffer.from(String(value)), contentType: '', context, mode: 'put', ifMatch: '', ttlSeconds: 0 }) as const

t.test(
  'I5, I10: a client writes and asks the owners, unreliable network, hosts die and one joins → every acknowledged put is stored, and stays',
  async t => {
    let stored = 0
    for (let seed = 1; seed <= 2; seed++) {
      const { cluster, clock, core, reader } = serving(seed, 4)
      cluster.network.setWeather({ delayMinMs: 0, delayMaxMs: 20, reordering: 0.5, loss: 0.005, duplication: 0.01 })
      const acknowledged = new Map<Key, number>()
      const wrong: string[] = []
      const ended: string[] = []
      const isOver = (): boolean => clock.now() > endMs
      const write = async (key: Key): Promise<void> => {
        let context: Written['context'] | undefined
        for (let value = 1; !isOver(); value++) {
          try {
            const written = await core.put(putOf(key, value, context), { sloppy: false }, 2_000)
            const have = holders(cluster, key, value)
            if (have.length < written.answered || written.answered < 2) wrong.push(`seed ${seed}: ${value} is on ${have}`)
            context = written.context
            acknowledged.set(key, value)
            stored++
          } catch {
            // The outcome is unknown. If the value was stored, the next one becomes its sibling.
          }
        }
        ended.push(key)
      }
      const read = async (key: Key): Promise<void> => {
        while (!isOver()) {
          const least = acknowledged.get(key) ?? 0
          try {
            const shown = newest((await reader.get(key, {}, 2_000)).siblings)
            if (shown < least) wrong.push(`seed ${seed}: ${shown} after ${least} at ${clock.now()}`)
          } catch {
            await new Promise<void>(resolve => clock.after(20, resolve))
          }
        }
        ended.push(key)
      }
      const endMs = clock.now() + 10_000
      for (const key of keys) {
        void write(key)
        void read(key)
      }
      clock.after(2_000, () => cluster.kill('h2', false))
      clock.after(4_000, () => cluster.start('h2'))
      clock.after(6_000, () => cluster.start(cluster.add().name))
      clock.after(8_000, () => cluster.kill('h3', false))
      while (ended.length < 2 * keys.length && clock.now() < endMs + 10_000) {
        await turns()
        clock.step(endMs + 10_000)
      }
      t.equal(ended.length, 2 * keys.length)
      cluster.network.setWeather({ reordering: 0, loss: 0, duplication: 0 })
      for (const key of keys) {
        const shown = newest((await settle(cluster, core.get(key, { level: 'quorum' }, 5_000))).siblings)
        if (shown < (acknowledged.get(key) ?? 0))
          wrong.push(`seed ${seed}: ${shown} in the end, ${acknowledged.get(key)} was acknowledged`)
      }
      t.same(wrong, [])
      t.same(crashesOf(cluster), [])
    }
    t.ok(stored > 150, `${stored} puts were acknowledged`)
  }
)

t.test('put: no host can reach the client → indeterminate at its deadline, and not retried', async t => {
  const { cluster, core } = serving(9, 3)
  // A host holds a client's first write back until they have compared their clocks.
  for (let at = 0; at < 30; at++) await settle(cluster, core.put(putOf(keyOfText('b', `first-${at}`), 1), {}, 1_000))
  for (const { name } of cluster.machines) cluster.network.cut(name, 'client')
  const why = await settle(cluster, core.put(putOf(keys[0]!, 1), {}, 1_000)).catch((error: unknown) => error)
  t.ok(why instanceof StoreError)
  fits(t, why, { code: 'timeout', outcome: 'indeterminate' })
  fits(t, core.figures(), { retries: 0, waiting: 0 })
  for (const { name } of cluster.machines) cluster.network.mend(name, 'client')
  const got: Got = await settle(cluster, core.get(keys[0]!, {}, 2_000))
  t.equal(decodeSiblings(got.siblings).versions.length, 1)
})
