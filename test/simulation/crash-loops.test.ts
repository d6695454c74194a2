import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { crashLoopsIn } from '../../runtime/supervision/crash.ts'
import { servingCluster } from './serving-cluster.ts'

const sideActors = {
  'data-0': ['record-repairer', 'change-lister', 'feed-server', 'eraser', 'clearer', 'recounter', 'range-server'],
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
        const [crashes, wallMs] = [system.crashes(), system.clock.wallMs()]
        t.same(crashLoopsIn(thread, crashes, wallMs), [{ actor: `${thread}.${name}`, error: 'Error: a planted bug' }])
        t.same(crashLoopsIn(thread, crashes.slice(-2), wallMs), [], 'two crashes are no loop')
        t.same(crashLoopsIn(thread, crashes, wallMs + 120_000), [], 'nor are old ones')
      }
    )
