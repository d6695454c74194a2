// test: alone, seconds 180
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { connect } from '../../api/client/client.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { ask, freeBasePort, inject, startCluster } from './cluster-rig.ts'
import { allActors } from './doors/door-shapes.ts'

interface Tree {
  readonly tree: ActorDescription
}

t.test('one host with two data threads: parts fail → they restart with their state from disk, others keep working', async t => {
  const basePort = await freeBasePort()
  const threadPorts = [basePort + 2, basePort + 3]
  const cluster = await startCluster(t, { hosts: 1, threads: 2, basePort, settings: { 'http-threads-port': threadPorts[0]! } })
  const [host] = cluster.hosts
  const actors = async (): Promise<ActorDescription[]> => allActors((await ask<Tree>(host!.httpPort, '/api/v1/actors')).tree)
  const store = await connect({ servers: cluster.servers })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('b')
  const keys = Array.from({ length: 400 }, (_, index) => `k${index}`)
  await Promise.all(keys.map((key, index) => bucket.put(key, index)))

  const allThere = async (): Promise<boolean> => {
    const found = await Promise.all(keys.map(key => bucket.get(key, { timeoutMs: 2_000 }).catch(() => undefined)))
    return found.every((each, index) => each?.value === index)
  }

  /** Writes reach the vnodes. Most gets do not, because the coordinator reads the store itself. */
  const writeOthers = (count: number, timeoutMs: number): Promise<unknown> =>
    Promise.allSettled(keys.slice(0, count).map(key => store.bucket('other').put(key, 0, { timeoutMs })))

  /** Each port gets keys of both threads. */
  const portsServe = async (): Promise<boolean> => {
    const read = async (port: number, key: string) =>
      (await fetch(`http://127.0.0.1:${port}/api/v1/buckets/b/keys/${key}`)).text()
    const some = keys.slice(0, 20)
    const texts = await Promise.all(threadPorts.flatMap(port => some.map(key => read(port, key).catch(() => ''))))
    return texts.every((text, index) => text === String(index % some.length))
  }

  await t.test('the HTTP port of each data thread → serves the keys of both', async t => {
    await t.resolves(until('both ports serve', portsServe))
  })

  await t.test('a vnode throws → its supervisor restarts it, and no other actor is affected', async t => {
    inject(cluster, host!.name, 'data-0', { kind: 'throw', times: 1 })
    await until('a vnode has crashed and runs again', async () => {
      await writeOthers(20, 500)
      return (await actors()).some(
        actor => actor.kind === 'vnode' && actor.restarts === 1 && actor.last_crash?.error.includes('injected') === true
      )
    })
    const crashed = (await actors()).filter(actor => actor.kind === 'vnode' && actor.restarts > 0)
    t.equal(crashed.length, 1, 'only one')
    t.equal(crashed[0]?.state, 'running')
    await until('all values are there', allThere)
  })

  await t.test('vnodes throw more often than allowed → all vnodes restart, and then their thread', async () => {
    const before = (await actors()).find(actor => actor.name === 'vnodes')
    inject(cluster, host!.name, 'data-0', { kind: 'throw', times: 200 })
    await until('the supervisor of the vnodes was restarted, or its thread was', async () => {
      await writeOthers(keys.length, 300)
      const tree = await actors()
      const vnodes = tree.find(actor => actor.name === 'vnodes' && actor.thread.endsWith('data-0'))
      const thread = tree.find(actor => actor.kind === 'thread' && actor.name === 'data-0')
      return (vnodes?.restarts ?? 0) > (before?.restarts ?? 0) || (thread?.restarts ?? 0) > 0
    })
    await until('all values are there', allThere, 60_000)
  })

  for (const [kind, what] of [
    ['exit', 'a thread ends'],
    ['block', 'the event loop of a thread blocks']
  ] as const) {
    await t.test(`I6: ${what} → it is replaced while the other thread serves, and its vnodes mint under a new epoch`, async t => {
      const restarts = async (): Promise<number> =>
        (await actors()).find(actor => actor.kind === 'thread' && actor.name === 'data-1')?.restarts ?? 0
      const before = await restarts()
      const dotsBefore = await dotsOf(host!.httpPort, keys)
      inject(cluster, host!.name, 'data-1', { kind })
      await until('the other thread serves', async () =>
        (
          await Promise.all(
            keys.map(key =>
              bucket.get(key, { timeoutMs: 500 }).then(
                () => 1,
                () => 0
              )
            )
          )
        ).includes(1)
      )
      await until('the thread was replaced', async () => (await restarts()) > before, 60_000)
      await until('all values are there', allThere, 60_000)
      await until('the HTTP ports of both threads serve', portsServe)
      const crash = (await actors()).find(actor => actor.kind === 'thread' && actor.name === 'data-1')?.last_crash
      t.ok(crash?.error, `the actor tree shows the cause: ${crash?.error}`)
      // One by one: a thread that has just started may refuse many at once.
      for (const [index, key] of keys.entries()) await bucket.put(key, index, { context: (await bucket.get(key))!.context })
      const dotsAfter = await dotsOf(host!.httpPort, keys)
      t.same(
        [...dotsAfter.all].filter(dot => dotsBefore.all.has(dot)),
        [],
        'no dot is reused'
      )
      t.ok(
        [...dotsAfter.epochs].some(epoch => !dotsBefore.epochs.has(epoch)),
        'there is a new epoch'
      )
    })
  }
})

async function dotsOf(port: number, keys: readonly string[]): Promise<{ all: Set<string>; epochs: Set<string> }> {
  const all = new Set<string>()
  const epochs = new Set<string>()
  for (const key of keys) {
    const { preference } = await ask<{ preference: { dots: [string, number][] }[] }>(port, `/api/v1/explain/b/${key}`)
    for (const [vnode, counter] of preference.flatMap(replica => replica.dots)) {
      all.add(`${vnode}:${counter}`)
      epochs.add(vnode.split('.').at(-1)!)
    }
  }
  return { all, epochs }
}
