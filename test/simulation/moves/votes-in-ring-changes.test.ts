// test: slow
import t from 'tap'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { Message } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'

const seeds = [1, 2, 3, 4]

/** Each writer creates a key, replaces its value and goes on to a new key, one request at a time. @returns the refusals */
function refusalsInJoin(seed: number, hosts: number): Fault[] {
  const weather = { delayMinMs: 0.1, delayMaxMs: 2 * seed }
  const { cluster, client } = servingCluster({ seed, hosts, threads: 2, partitions: 8, isRepairing: true, weather })
  client.setBucket('votes', { type: 'consistent' })
  cluster.start(cluster.add().name)
  const hasJoined = () =>
    cluster.machines.every(({ saved }) => saved?.members.filter(({ standing }) => standing === 'up').length === hosts + 1)
  const writers = Array.from({ length: 24 }, (): (readonly Message[])[] => [])
  function write(): void {
    for (const [writer, puts] of writers.entries()) {
      if (puts.at(-1)?.length === 0) continue
      const key = keyOfText('votes', `${writer}-${Math.floor(puts.length / 2)}`)
      puts.push(client.startPut('h1', key, 'v', 0, { mode: puts.length % 2 === 0 ? 'create' : 'put' }))
    }
  }
  if (!cluster.simulation.runUntil(() => (write(), hasJoined()), 20_000, 2)) throw new Error('the host has not joined')
  cluster.simulation.run(cluster.clock.now() + 3_000)
  const replies = writers.flat().map(([reply]) => reply as StoreReply)
  return replies.flatMap(reply => (reply.kind === 'refused' ? [reply.fault] : []))
}

t.test('consistent bucket: a host joins, all owners stay, and each key has one writer → every write succeeds', async t => {
  for (const hosts of [1, 2]) for (const seed of seeds) t.same(refusalsInJoin(seed, hosts), [], `${hosts} hosts, seed ${seed}`)
})

t.test('consistent bucket: a host joins, and takes a key from the host that is writing it → the refusal says so', async t => {
  const refusals = seeds.flatMap(seed => refusalsInJoin(seed, 3)).filter(({ outcome }) => outcome !== 'refused')
  t.ok(refusals.length > 0)
  for (const refusal of refusals) fits(t, refusal, { outcome: 'indeterminate', detail: /the key moved to other hosts/ })
})
