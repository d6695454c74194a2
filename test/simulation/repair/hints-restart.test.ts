import t from 'tap'
import type { CoordinatorMessage, HintsListed } from '../../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { crashesOf } from './exchange-cluster.ts'
import { HintsCluster } from './hints-cluster.ts'

const key = keyOfText('b', 'k')
const asker = {
  address: addressOf(threadAddressOf('asker', 'main'), 'nobody'),
  correlation: 0,
  incarnation: 0
} as Ref<HintsListed>

t.test(
  'I13: a host with a hint restarts, and is asked for its hints from the first moment → it never answers that it has none',
  async t => {
    const world = new HintsCluster(key, { seed: 71 })
    const { cluster, client, owners } = world
    world.away(owners[1]!)
    const written = client.put(owners[0]!, key, 'v1', undefined, { replicas: 3, receipt: true })
    fits(t, written, { kind: 'written', strength: 'sloppy', answered: 3 })
    const keeper = world.others.find(name => world.hintsOn(name) > 0)!
    const { simulation } = cluster
    simulation.host('asker').thread('main')
    /** Number of hints in each answer, by thread. The hint is on one thread. */
    const heard = Array.from({ length: cluster.threads }, (): number[] => [])
    simulation.watch(({ to, message, isArrival }) => {
      if (isArrival && to.address === asker.address) heard[to.correlation]!.push((message as HintsListed).hints.length)
    })
    const { system } = simulation.host('asker').threads.get('main')!
    cluster.kill(keeper, false)
    cluster.start(keeper)
    // With a member away, a host may wait for several gossip periods before it serves.
    for (let ms = 0; ms < 6_000 && heard.some(counts => counts.length < 500); ms++) {
      for (let thread = 0; thread < cluster.threads; thread++) {
        const to = {
          address: addressOf(threadAddressOf(keeper, `data-${thread}`), 'coordinator'),
          correlation: 0,
          incarnation: 0
        }
        system.signal<CoordinatorMessage>(to, { kind: 'list-hints', replyTo: { ...asker, correlation: thread } })
      }
      world.run(1)
    }
    const [answers, ...others] = heard.filter(counts => counts.some(hints => hints > 0))
    t.same(others, [])
    t.ok(answers !== undefined && answers.length > 100, `${answers?.length} answers`)
    t.notOk(answers?.includes(0))
    t.same(crashesOf(cluster), [])
  }
)
