// test: slow, seconds 240
import t from 'tap'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { patienceMs, ProgramWorld } from '../../../simulation/programs/program-world.ts'
import { notesOn } from '../feeds/feed-rig.ts'

const rounds = Number(process.env['CARILLON_CHURN_ROUNDS'] ?? 3)
const keys = 40

t.test(`churn: ${rounds} hosts join and leave beside a feed, a group and jobs → each leaves little behind`, async t => {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 1 }, 'orders')
  const { cluster } = world
  const founders = [...cluster.machines]
  const got = { feed: new Set<unknown>(), group: new Set<unknown>(), jobs: new Set<unknown>(), gaps: 0 }
  const sizes: Record<'notes' | 'stored' | 'members' | 'position', number>[] = []
  const script = async (): Promise<void> => {
    for (const { name } of founders) cluster.start(name)
    await world.pause(10_000)
    const { store } = new ClientProcess(world, 'app')
    const [orders, mails] = [store.bucket('orders'), store.withJobs('mails')]
    await world.pause(1_000)
    const onGap = (): void => void got.gaps++
    const feed = orders.changes({ onGap })
    const consume = async (changes: typeof feed, values: Set<unknown>): Promise<void> => {
      for await (const { key, value } of changes) if (key === 'latest') values.add(value)
    }
    world.spawn(consume(feed, got.feed))
    world.spawn(consume(orders.changes({ group: 'index', onGap }), got.group))
    world.spawn(mails.work({ send: job => void got.jobs.add(job.data) }))
    await world.pause(2_000)
    for (let at = 0; at < keys; at++) await orders.set(`order-${at}`, at)
    for (let round = 1; round <= rounds; round++) {
      const machine = cluster.add()
      cluster.start(machine.name)
      await world.until(
        () => founders[0]!.saved!.members.some(({ uid, state }) => uid === machine.uid && state === 'up'),
        patienceMs
      )
      await orders.set('latest', round)
      await mails.update('latest', (_, jobs) => {
        jobs.set('send', round)
        return round
      })
      await world.pause(12_000)
      await world.insist('leave', async () => machine.hasLeft || (await store.admin('leave', { host: machine.name })))
      await world.until(() => machine.hasLeft, patienceMs)
      await world.pause(20_000)
      const pairs = founders.flatMap(({ disk }) => disk.partitions().flatMap(each => [...disk.pairs(each)!]))
      sizes.push({
        notes: founders.flatMap(({ name }) => notesOn(cluster, name)).length / founders.length,
        stored: Math.round(pairs.reduce((sum, [key, record]) => sum + key.length + record.length, 0) / founders.length),
        members: JSON.stringify(founders[0]!.saved!.members).length,
        position: feed.position.length
      })
      t.comment(`round ${round}: ${JSON.stringify(sizes.at(-1))}`)
    }
  }
  await world.run(script())
  const growthOf = (name: keyof (typeof sizes)[number]): number => sizes.at(-1)![name] - sizes[0]![name]
  t.same([got.feed.size, got.group.size, got.jobs.size, got.gaps], [rounds, rounds, rounds, 0])
  t.ok(sizes.at(-1)!.notes <= keys + rounds + 2, 'about one note for each write')
  t.ok(growthOf('stored') < 1_500 + 300 * rounds, 'bytes in the table')
  t.ok(growthOf('members') < 400 * rounds, 'a row for each host')
  t.ok(growthOf('position') < 100, 'characters of a position')
})
