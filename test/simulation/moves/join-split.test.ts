import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { crashesOf, keyAt, place, recordOf, rowOf, stoppedCluster } from '../repair/exchange-cluster.ts'
import { SimulatedClient } from '../serving-cluster.ts'

const partitions = 8

t.test(
  'I10: N=3, h1 and h3 are cut off from a joining host and write without it → it has those writes once it is up',
  async t => {
    const cluster = stoppedCluster({ seed: 83, hosts: 3, partitions, workBehaviours: {} })
    for (const machine of cluster.machines)
      for (let index = 0; index < 400; index++) place(machine, keyAt(index), recordOf(7, index + 1), partitions)
    const newcomer = cluster.add()
    const client = new SimulatedClient(cluster, partitions)
    // h1 holds the join up: it does not report that it has all its data.
    let isHeldUp = true
    let hasArrived = false
    cluster.simulation.watch(({ to, message }) => {
      if (message.kind !== 'arrived') return
      if (to.address.startsWith(`${newcomer.name}.`)) hasArrived = true
      if (isHeldUp && to.address.startsWith('h1.')) Object.assign(message, { epoch: '' })
    })
    for (const { name } of cluster.machines) cluster.start(name)
    t.ok(
      cluster.simulation.runUntil(() => hasArrived, 60_000, 1),
      'it has copied everything'
    )
    t.equal(rowOf(newcomer)?.standing, 'joining')
    cluster.network.partition([
      ['h1', 'h3'],
      ['h2', newcomer.name]
    ])
    cluster.clock.run(cluster.clock.now() + 2_000)
    const keys = Array.from({ length: 40 }, (_, index) => keyOfText('b', `written-${index}`))
    const written = keys.filter(key => client.put('h1', key, 'new')?.kind === 'written')
    t.ok(written.length > 20, 'writes go on without it')
    cluster.network.heal()
    isHeldUp = false
    t.ok(
      cluster.simulation.runUntil(() => rowOf(newcomer)?.standing === 'up', 120_000, 10),
      'it has joined'
    )
    cluster.clock.run(cluster.clock.now() + 1_000)
    for (const name of ['h1', 'h3']) cluster.kill(name, false)
    const read = written
      .map(key => client.values('h2', key, { replicas: 2, sloppy: false }))
      .filter(values => values !== undefined)
    t.ok(read.length > 5, `h2 and ${newcomer.name} are a quorum of some keys`)
    t.same(
      read.filter(values => values.join() !== 'new'),
      [],
      'they return every write'
    )
    t.same(crashesOf(cluster), [])
  }
)

t.test(
  'I10: a host takes its place just as h1 and h3 are cut off from it → strict reads on both sides miss no write',
  async t => {
    const cluster = stoppedCluster({ seed: 84, hosts: 3, partitions, workBehaviours: {} })
    const newcomer = cluster.add()
    const client = new SimulatedClient(cluster, partitions)
    for (const name of ['h1', 'h2', 'h3']) cluster.start(name)
    const isServing = () => client.get('h1', keyAt(0), { replicas: 3 })?.kind === 'got'
    t.ok(cluster.simulation.runUntil(isServing, 60_000, 100))
    cluster.clock.advance(2_000)
    cluster.start(newcomer.name)
    // The news that it is up is the first message that h1 and h3 do not get.
    cluster.simulation.watch(({ from, message }) => {
      const { news = [] } = (message as { gist?: { news: { uid: number; state: string }[] } }).gist ?? {}
      const isUp = news.some(({ uid, state }) => uid === newcomer.uid && state === 'up') || rowOf(newcomer)?.standing === 'up'
      if (isUp && from?.startsWith(`${newcomer.name}.`) === true)
        cluster.network.partition([
          ['h1', 'h3'],
          ['h2', newcomer.name]
        ])
    })
    t.ok(cluster.simulation.runUntil(() => rowOf(newcomer)?.standing === 'up', 60_000, 1))
    cluster.clock.advance(15_000)
    t.equal(cluster.machine('h1').saved?.members.find(({ uid }) => uid === newcomer.uid)?.standing, 'joining')
    const strict = { sloppy: false }
    for (const [writer, reader] of [['h1', 'h2'] as const, ['h2', 'h1'] as const]) {
      const keys = Array.from({ length: 24 }, (_, index) => keyOfText('b', `${writer}-${index}`))
      const written = keys.filter(key => client.put(writer, key, 'new', undefined, strict)?.kind === 'written')
      t.ok(written.length > 0, `${writer} still writes some keys`)
      t.same(
        written.filter(key => client.values(reader, key, strict)?.length === 0),
        [],
        `${reader} finds them, or refuses`
      )
    }
    t.same(crashesOf(cluster), [])
  }
)
