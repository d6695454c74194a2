import t from 'tap'
import { strayAgent } from '../../../actors/moves/stray-agent.ts'
import type { Message } from '../../../bus/bus.ts'
import { type Key, partitionOf, positionOf } from '../../../model/key.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { contentsOf, crashesOf, keyAt, place, recordOf, watchRing } from '../repair/exchange-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 8
const keys = Array.from({ length: 400 }, (_, index) => keyAt(index)).filter(key => partitionOf(positionOf(key), partitions) === 0)
/** What the owner has of each stray. A page has two of them. */
const holdings = ['flushed', 'unflushed', 'nothing', 'older'] as const
const strays = holdings.map((holding, at) => ({ holding, key: keys.toSorted()[at]!, record: recordOf(7, 10 + at, 300_000) }))
const freeKeys = keys.toSorted().slice(strays.length)
/** The owner's disk is slow, so that a reply which does not wait for its flush comes long before it. */
const flushMs = 120

/**
 * Two hosts with n=1, so that no third copy hides a loss. One of them loses its power after a number of the eviction's messages
 * have been sent.
 * @returns the kinds of those messages, whether the eviction was complete by then, and all that is wrong in the end
 */
function killAfter(steps: number, victim: 'evicting host' | 'owner') {
  const { cluster, client } = servingCluster({
    seed: 1,
    hosts: 2,
    replicas: 1,
    defaults: { n: 1, r: 1, w: 1 },
    partitions,
    workBehaviours: { clear: strayAgent }
  })
  const { simulation, clock } = cluster
  const views = watchRing(cluster)
  simulation.runUntil(() => views.has('h1'), 5_000)
  const { hosts, owners } = views.get('h1')!
  const owner = cluster.machine(hosts[owners[0]![0]!]!.name)
  const evicting = cluster.machines.find(machine => machine !== owner)!
  for (const { key, record, holding } of strays) {
    place(evicting, key, record, partitions)
    if (holding === 'flushed' || holding === 'older') place(owner, key, holding === 'older' ? recordOf(7, 1) : record, partitions)
  }
  owner.disk.write(
    strays.filter(({ holding }) => holding === 'unflushed').map(({ key, record }) => ({ partition: 0, key, record }))
  )
  owner.disk.slowMs = flushMs

  const kinds: string[] = []
  const puts = new Map<Key, readonly Message[]>()
  const { name } = victim === 'owner' ? owner : evicting
  let wasComplete: boolean | undefined
  const kill = (): void => {
    wasComplete = kinds.filter(kind => kind === 'strays-forgotten').length === strays.length / 2
    cluster.kill(name, true)
  }
  simulation.watch(({ from, to, message }) => {
    const route = `${from} ${to.address} `
    if (kinds.length === steps || !route.includes('.clear-') || !route.includes('.vnode-0 ')) return
    const key = freeKeys[kinds.length]!
    puts.set(key, client.startPut(evicting.name, key, 'meanwhile'))
    if (kinds.push(message.kind) === steps) clock.after(0, kill)
  })
  const evict = () => client.work(evicting.name, replyTo => ({ kind: 'run', kinds: ['clear'], replyTo }))
  evict()
  if (!simulation.runUntil(() => wasComplete !== undefined, 20_000)) throw new Error(`the eviction ends after ${kinds.join()}`)
  cluster.start(name)
  const isEvicted = simulation.runUntil(() => contentsOf(evicting).size === 0 || (evict(), false), 60_000, 500)

  const held = contentsOf(owner)
  const acknowledged = [...puts].flatMap(([key, [reply]]) => (reply === undefined || reply.kind === 'refused' ? [] : key))
  const problems = [
    ...(isEvicted ? [] : ['strays are left']),
    ...strays.filter(({ key, record }) => held.get(key) !== digestOf(record)).map(({ holding }) => `lost: ${holding}`),
    ...acknowledged.filter(key => !held.has(key)).map(key => `lost: ${key}`),
    ...crashesOf(cluster)
  ]
  return { kinds, wasComplete, acknowledged: acknowledged.length, problems }
}

for (const victim of ['evicting host', 'owner'] as const)
  t.test(
    `I5: eviction: the ${victim} loses its power at each step, while writes go on → the owner gets every record`,
    async t => {
      for (let steps = 1; ; steps++) {
        const { kinds, wasComplete, acknowledged, problems } = killAfter(steps, victim)
        t.strictSame(problems, [], `after step ${steps}, ${kinds.at(-1)}`)
        if (wasComplete !== true) continue
        t.ok(acknowledged > 0)
        for (const kind of ['begin-eviction', 'offer', 'replicate']) t.ok(kinds.includes(kind), kind)
        return
      }
    }
  )
