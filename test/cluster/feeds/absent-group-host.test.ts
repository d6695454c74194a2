// test: gate, own process, seconds 400
import { spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import type { Store } from '../../../api/client/store.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { ChaosCluster } from '../../../chaos/chaos-cluster.ts'
import type { ChaosHost } from '../../../chaos/chaos-host.ts'
import { groundOfMachine, isolated } from '../../../chaos/ground.ts'
import { clientsSide, type Cut } from '../../../chaos/network.ts'
import { endProcess } from '../../../deploy/host-process.ts'
import { pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { GroupCopy, patient } from './group-copy.ts'

const slowConsumerPath = fileURLToPath(new URL('slow-consumer.js', import.meta.url))
/** How long a cut-off host gets to deliver outdated changes. A correct one does nothing that the test could wait for. */
const watchMs = 3_000

// A network for the hosts must not touch that of the machine, so this file runs itself again in namespaces of its own.
const { network: obstacle } = groundOfMachine()
if (obstacle === undefined && !process.argv.includes('--isolated')) {
  const { program, args } = isolated(process.execPath, [...process.execArgv, fileURLToPath(import.meta.url), '--isolated'])
  process.exit(spawnSync(program, args, { stdio: 'inherit' }).status ?? 1)
}

async function storeAt(t: Test, hosts: readonly ChaosHost[]): Promise<Store> {
  const store = await connect({ servers: hosts.map(({ nats }) => nats), ...patient })
  t.teardown(() => store.close())
  return store
}

/** Begins a group. @returns its copy, the host that serves it, and a store that is connected to the other hosts */
async function beginGroup(t: Test, cluster: ChaosCluster, name: string) {
  const { hosts } = cluster
  await cluster.start()
  const first = await storeAt(t, hosts)
  await using feed = first.bucket(name).changes({ group: name })
  await feed.ready()
  const serving = await new GroupCopy(first, name).host()
  const others = hosts.filter(host => host.name !== serving)
  const store = await storeAt(t, others)
  return { copy: new GroupCopy(store, name), host: hosts.find(host => host.name === serving)!, others, store }
}

/** Starts a slow consumer in the network of a host, so that a cut leaves the two together. */
function followBeside(t: Test, { place, nats }: ChaosHost, copy: GroupCopy): void {
  const { program, args } = place.command(process.execPath, [slowConsumerPath, copy.name, nats])
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => endProcess(child, 'SIGKILL'))
  createInterface(child.stdout).on('line', line => {
    const [step, key = '', value] = line.split(' ')
    if (step === 'begin') copy.begin('slow', key)
    else copy.finish('slow', key, Number(value))
  })
}

function cutsAround({ place: { number } }: ChaosHost, others: readonly ChaosHost[]): Cut[] {
  const pairs = others.flatMap(({ place }) => [
    { from: number, to: place.number },
    { from: place.number, to: number }
  ])
  return [{ from: clientsSide, to: number }, ...pairs].map(pair => ({ loss: 'all', ...pair }))
}

await t.test('a group on 3 hosts', async t => {
  const cluster = await ChaosCluster.make({
    hosts: 3,
    datacenters: 1,
    directory: temporaryDirectory(t),
    ground: { network: obstacle, disks: 'no disk fails here' },
    diskMegabytes: 0,
    skewed: false,
    flags: { threads: 1, partitions: 32 }
  })
  t.teardown(() => Promise.all(cluster.hosts.map(host => host.down('SIGKILL'))))

  await t.test(
    'its host is cut off with a slow consumer and a backlog, all keys are written again, the host restarts → the copy equals the bucket',
    { skip: obstacle !== undefined && `this process cannot cut a network: ${obstacle}` },
    async t => {
      const { copy, host, others, store } = await beginGroup(t, cluster, 'stock')
      // The slow consumer would need 80 s for these.
      const keys = Array.from({ length: 400 }, (_, at) => `item-${at}`)
      const setAll = (writer: Store, value: number, w: number) =>
        Promise.all(keys.map(key => writer.bucket(copy.name).set(key, value, { w })))
      followBeside(t, host, copy)
      await setAll(store, 1, 3)
      await until('the slow consumer is at work', () => copy.handledBy('slow') >= 5, 60_000)
      t.equal(await copy.host(), host.name)

      await cluster.network!.cut(cutsAround(host, others))
      t.teardown(() => cluster.network!.reconnectAll())
      const isDownAt = async (other: ChaosHost): Promise<boolean> =>
        (await cluster.viewOf(other))?.hosts.find(({ name }) => name === host.name)?.state === 'down'
      for (const other of others) await until(`${other.name} considers the host down`, () => isDownAt(other), 60_000)
      // An older store may not know yet that the host is down, and its writes there would fail.
      const beyond = await storeAt(t, others)
      const waiting = new Set(keys)
      const quick = copy.follow('quick', beyond, async (key, value) => value === 2 && waiting.delete(key))
      await Promise.all([quick, setAll(beyond, 2, 2)])
      await until('the quick consumer has had each new value', () => waiting.size === 0, 60_000)
      await wait(watchMs)

      await host.down()
      await cluster.network!.reconnectAll()
      await cluster.start()
      await copy.check(t, 2)
    }
  )

  await t.test(
    'its host freezes and thaws under writes, while a consumer works on a key → no key is with two consumers, and none goes back',
    async t => {
      const { copy, host, others, store } = await beginGroup(t, cluster, 'levels')
      const keys = Array.from({ length: 12 }, (_, at) => `tank-${at}`)
      const stop = new AbortController()
      t.teardown(() => stop.abort())
      let holder: string | undefined
      /** The first consumer that gets the first key keeps it until the writes end. */
      const workOf = (consumer: string) => async (key: string) => {
        if (key !== keys[0] || holder !== undefined) return await pauseLoad()
        holder = consumer
        await until('the writes end', () => stop.signal.aborted, 300_000)
      }
      const consumers = ['first', 'second', 'third']
      for (const consumer of consumers) await copy.follow(consumer, await storeAt(t, others), workOf(consumer))
      const load = (async () => {
        for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad())
          await copy.write(store, keys[turn % keys.length]!, turn)
      })()
      const untilMoreChanges = async (): Promise<void> => {
        for (const consumer of consumers) {
          const from = copy.handledBy(consumer)
          await until(
            `${consumer} continues`,
            () => consumer === holder || copy.handledBy(consumer) >= from + keys.length,
            60_000
          )
        }
      }
      await until('a consumer keeps a key', () => holder !== undefined, 60_000)
      await untilMoreChanges()
      t.equal(await copy.host(), host.name)

      host.freeze('both')
      t.teardown(() => host.thaw())
      await copy.host(host.name)
      await untilMoreChanges()
      host.thaw()
      // A new consumer asks the thawed host first, which may still take the group for its own.
      consumers.push('fourth')
      await copy.follow('fourth', await storeAt(t, [host]), workOf('fourth'))
      await cluster.settled()
      await untilMoreChanges()
      stop.abort()
      await load
      await copy.check(t, consumers.length)
    }
  )
})
