// test: slow
import t from 'tap'
import { StoreError } from '../../../api/requests/errors.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { datacenterOf } from '../../../api/session/session-read.ts'
import { SessionStore } from '../../../api/session/session-store.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { type CausalContext, covers } from '../../../model/causal-context.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import type { Session } from '../../../model/session/session.ts'
import { sessionOf, tokenOf } from '../../../model/session/session-token.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { crashesOf, startAll, watchRing } from '../repair/exchange-cluster.ts'

const hosts = 5
const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 1)
const keys = Array.from({ length: 16 }, (_, index) => keyOfText('b', `key-${index}`))
const courseMs = 32_000
/** A partition or the end of a host lasts this long, and so does the time after it. */
const phaseMs = 4_000
const turnMs = 4

interface Outcome {
  served: number
  refused: number
  stale: string[]
}

/** Three clients write and read at changing hosts of a cluster with R = W = 1. @param hasToken whether they send their session along */
async function run(seed: number, hasToken: boolean): Promise<Outcome & { crashes: readonly string[] }> {
  const cluster = new SimulatedCluster({ seed, hosts, partitions: 16, defaults: { r: 1, w: 1 } })
  const { clock, simulation, network } = cluster
  const random = simulation.random
  startAll(cluster)
  const views = watchRing(cluster)
  const isUp = () => views.get('h1')?.hosts.filter(({ standing }) => standing === 'up').length === hosts
  if (!simulation.runUntil(isUp, 120_000, 500)) throw new Error('the cluster does not serve')
  const names = cluster.machines.map(({ name }) => name)
  const doors = names.map(name => {
    const core: StoreCore = new StoreCore({
      bus: network.bus(threadAddressOf(name, 'api')),
      clock,
      random: () => random.next(),
      preferredHost: name,
      view: views.get(name)!,
      onStale: () => clock.after(50, () => core.setView(views.get(name)!))
    })
    return core
  })
  const outcome: Outcome = { served: 0, refused: 0, stale: [] }
  const endMs = clock.now() + courseMs
  const pause = (ms: number) => new Promise<void>(resolve => clock.after(ms, resolve))
  const terms = { isCoordinated: true, keysMax: Number.POSITIVE_INFINITY, nowMs: () => clock.now(), pause }

  async function client(): Promise<void> {
    let token = 'new'
    const seen = new Map<Key, CausalContext[]>()
    while (clock.now() < endMs) {
      await pause(random.next() * 40)
      const door = doors[Math.floor(random.next() * hosts)]!
      const key = keys[Math.floor(random.next() * keys.length)]!
      const session = sessionOf(token) as Session
      const store = hasToken ? new SessionStore(door, session, terms) : door
      try {
        if (random.next() < 0.4) {
          const put = { key, value: Buffer.from('v'), contentType: '', mode: 'put', ifMatch: '', ttlSeconds: 0 } as const
          const { context } = await store.put({ ...put, context: seen.get(key)?.at(-1) }, {}, 1_000)
          seen.set(key, [...(seen.get(key) ?? []), context])
        } else {
          const { siblings } = await store.get(key, {}, 1_000)
          const context = siblings.length === 0 ? undefined : decodeSiblings(siblings).context
          outcome.served++
          if (seen.get(key)?.every(each => context !== undefined && includes(context, each)) === false)
            outcome.stale.push(`${key} at ${clock.now()}`)
          if (context !== undefined) seen.set(key, [context])
        }
        token = tokenOf(session, datacenterOf(door.view!))
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        outcome.refused++
      }
    }
  }

  const failures: unknown[] = []
  for (let index = 0; index < 3; index++) client().catch(error => failures.push(error))
  for (let phase = 0; clock.now() < endMs; phase++) {
    const [first, second] = [names[phase % hosts]!, names[(phase + 2) % hosts]!]
    if (phase % 4 === 0) network.partition([[first, second], names.filter(name => name !== first && name !== second)])
    else if (phase % 4 === 2) cluster.kill(first, false)
    else {
      network.heal()
      for (const name of names) cluster.start(name)
    }
    await runFor(phaseMs)
  }
  await runFor(3_000)
  if (failures.length > 0) throw failures[0]
  return { ...outcome, crashes: crashesOf(cluster) }

  /** Code that awaits a promise continues every few milliseconds. */
  async function runFor(ms: number): Promise<void> {
    for (const untilMs = clock.now() + ms; clock.now() < untilMs; ) {
      clock.advance(turnMs)
      for (let turn = 0; turn < 6; turn++) await Promise.resolve()
    }
  }
}

function includes(context: CausalContext, { vector, cloud }: CausalContext): boolean {
  for (const list of [vector, cloud])
    for (let at = 0; at < list.length; at += 2) if (!covers(context, list[at]!, list[at + 1]!)) return false
  return true
}

t.test(
  'sessions: R = W = 1, partitions, hosts die, requests at changing hosts → never less than the session has seen; without tokens, often',
  async t => {
    let staleWithout = 0
    for (let seed = 1; seed <= seeds; seed++) {
      const { served, refused, stale, crashes } = await run(seed, true)
      t.same(stale, [], `seed ${seed}`)
      t.same(crashes, [])
      t.ok(served > 4 * refused, `seed ${seed}: ${served} reads, ${refused} refusals`)
      staleWithout += (await run(seed, false)).stale.length
    }
    t.ok(staleWithout > 0, 'the faults cause stale reads')
  }
)
