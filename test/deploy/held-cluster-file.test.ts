import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import { clusterFileIn } from '../../deploy/disk/cluster-file.ts'
import { FileWriter } from '../../deploy/disk/file-writer.ts'
import { HeldClusterFile } from '../../deploy/disk/held-cluster-file.ts'
import { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { stateFile } from '../../storage/directory/state-files.ts'

function stateOf(id: string): ClusterState {
  return { cluster: { id, partitions: 8, replicas: 3, placement: 'teams' }, members: [], table: {} }
}

function opened(t: Test) {
  const data = join(t.testdir(), 'data')
  mkdirSync(data)
  const held = new HeldDirectory(data)
  t.teardown(() => held.release())
  const writer = new FileWriter()
  const file = new HeldClusterFile(data, held, writer)
  /** For each save that has ended, its failure. */
  const ends: (string | undefined)[] = []
  const save = (state: ClusterState): void => file.save(state, failure => void ends.push(failure))
  const idle = (): Promise<unknown> => writer.idle().then(() => new Promise(setImmediate))
  return { data, file, ends, save, idle, onDisk: () => clusterFileIn(data).load()?.cluster.id }
}

t.test('cluster file: two saves → they return before the file is written, and end in order', async t => {
  const { ends, save, idle, onDisk } = opened(t)
  save(stateOf('a'))
  save(stateOf('b'))
  t.same([ends, onDisk()], [[], undefined])
  await idle()
  t.same([ends, onDisk()], [[undefined, undefined], 'b'])
})

t.test('cluster file: a save fails → it says why, and a restarted agent gets the last state that was saved', async t => {
  const { data, file, ends, save, idle } = opened(t)
  save(stateOf('a'))
  await idle()
  mkdirSync(`${stateFile(data, 'cluster')}.new`)
  save(stateOf('b'))
  await idle()
  t.same([ends.map(failure => typeof failure), file.load()?.cluster.id], [['undefined', 'string'], 'a'])
})

for (const promised of [undefined, { subject: 1, ticket: 2 }])
  t.test(`cluster file: the directory goes away → a save ${promised ? 'with a promise waits' : 'is deferred'}`, async t => {
    const { data, file, ends, save, idle, onDisk } = opened(t)
    save({ ...stateOf('a'), promised })
    renameSync(data, `${data}.away`)
    await idle()
    t.same([ends.length, file.isDeferred], [promised ? 0 : 1, true])
    renameSync(`${data}.away`, data)
    file.catchUp(why => t.fail(why))
    await idle()
    t.same([ends, file.isDeferred, onDisk()], [[undefined], false, 'a'])
  })
