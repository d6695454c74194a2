import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { CrashLoops } from '../../runtime/supervision/crash.ts'
import { JobRig } from './jobs/operated-jobs-rig.ts'
import { servingCluster } from './serving-cluster.ts'

const sideActors = {
  'data-0': ['record-repairer', 'change-lister', 'feed-server', 'eraser', 'clearer', 'recounter', 'range-server', 'disk-watcher'],
  system: ['transfer-agent', 'exchange-responder', 'floor-agent', 'work-keeper']
}

for (const [thread, names] of Object.entries(sideActors))
  for (const name of names)
    t.test(
      `isolation: the only host's ${name} crashes whenever it runs → requests go on, and no other actor restarts`,
      async t => {
        const { cluster, client } = servingCluster({ seed: 1, hosts: 1, threads: 1, partitions: 4 })
        const { system } = cluster.host('h1').threads.get(thread)!
        const cell = system.cell(name)!
        const read: unknown[] = []
        const written = Array.from({ length: 110 }, (_, turn) => `v${turn}`)
        for (const value of written) {
          cell.exit(new Error('a planted bug\nwith a second line'))
          client.put('h1', keyOfText('b', value), value)
          read.push(client.values('h1', keyOfText('b', value))?.[0])
          cluster.simulation.runUntil(() => cell.alive, 2_100)
        }
        t.same(read, written)
        const restarted = [...system.cells()].map(each => each.describe()).filter(({ restarts }) => restarts > 0)
        t.same(
          restarted.map(each => [each.name, each.restarts]),
          [[name, written.length]]
        )
        const loops = new CrashLoops()
        for (const crash of system.crashes()) loops.add(crash)
        t.same(loops.list(thread, system.clock.wallMs()), [{ actor: `${thread}.${name}`, error: 'Error: a planted bug' }])
      }
    )

t.test('crash loops: many actors crash in turn → each counts on its own, and eight are named', async t => {
  const loops = new CrashLoops()
  const crash = (actors: string): void => {
    for (const actor of actors) loops.add({ actor, at: new Date(0).toISOString(), error: 'a bug' })
  }
  const named = (wallMs: number): string =>
    loops
      .list('data-0', wallMs)
      .map(({ actor }) => actor.at(-1))
      .join('')
  crash('abcdefghijkl'.repeat(2))
  t.equal(named(0), '', 'two crashes are no loop')
  crash(`b${'a'.repeat(100)}`)
  t.equal(named(0), 'ab')
  crash('cdefghijkl')
  t.equal(named(0), 'efghijkl')
  t.equal(named(120_000), '', 'old crashes are no loop')
})

t.test("feeds: one begins while the only host's feed server has its longest pause → it waits for the restart", async t => {
  const rig = await new JobRig(2, { hosts: 1 }).setUp()
  const cells = [...rig.cluster.host('h1').threads.values()].flatMap(({ system }) => system.cell('feed-server') ?? [])
  for (let crash = 0; crash < 12; crash++) {
    rig.cluster.simulation.runUntil(() => cells.every(({ alive }) => alive), 2_100)
    for (const cell of cells) cell.exit(new Error('a planted bug'))
    rig.wait(1)
  }
  const feed = rig.store.bucket('b').changes()
  await rig.during(feed.ready())
  await rig.during(rig.store.bucket('b').set('k', 1))
  t.equal((await rig.during(feed.next())).value?.key, 'k')
})
