// test: slow
import t from 'tap'
import type { CoordinatorMessage, StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { refTo, addressOf, type Ref, threadAddressOf } from '../../../bus/bus.ts'
import { partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { areEqual, contentsOf, crashesOf, keyAt, place, recordOf, startAll, stoppedCluster, sumOf } from './exchange-cluster.ts'
import { rootTree } from './root-tree.ts'
import { plainPut } from '../../../simulation/clients/plain-put.ts'

interface WriterArguments {
  readonly hosts: readonly string[]
  readonly untilMs: number
  /** Number of keys to choose from. */
  readonly keys: number
  readonly counts: { sent: number; written: number }
}

/** Writes to a random key every four milliseconds, without waiting for the reply. */
const writer: Behaviour<WriterArguments, StoreReply | { readonly kind: 'next' }, WriterArguments> = {
  kind: 'writer',
  start(args, context) {
    context.after(0, { kind: 'next' })
    return args
  },
  receive({ hosts, untilMs, keys, counts }, message, context) {
    if (message.kind === 'written') counts.written++
    if (message.kind !== 'next' || context.now() > untilMs) return
    const index = counts.sent++
    const to: Ref<CoordinatorMessage> = refTo(
      addressOf(threadAddressOf(hosts[index % hosts.length]!, `data-${index % 2}`), 'coordinator')
    )
    context.send(
      to,
      plainPut({
        key: keyAt(Math.floor(context.random() * keys)),
        value: Buffer.from('v'),
        replyTo: context.replyRef<StoreReply>(index + 1)
      }),
      2_000
    )
    context.after(4, { kind: 'next' })
  }
}

t.test(
  'exchange: 3 hosts under constant writes → writes in flight do not count as missing, and missing records are repaired',
  async t => {
    const partitions = 16
    const keys = 1_000
    const defaults = { resolver: 'last-write-wins' as const }
    const weather = { delayMinMs: 0.5, delayMaxMs: 5 }
    const cluster = stoppedCluster({ seed: 11, hosts: 3, partitions, weather, defaults })
    const { machines } = cluster
    for (let index = 0; index < keys; index++)
      for (const machine of machines) place(machine, keyAt(index), recordOf(1, index + 1), partitions)
    startAll(cluster)
    cluster.clock.run(cluster.clock.now() + 4_000)
    const counts = { sent: 0, written: 0 }
    const args: WriterArguments = { hosts: machines.map(({ name }) => name), untilMs: cluster.clock.now() + 75_000, keys, counts }
    const child = { type: 'actor', name: 'writer', behaviour: writer, args, mailboxMax: 65_536 } as const
    cluster.client('writer', undefined).start(rootTree(child))
    let listed = 0
    cluster.simulation.watch(({ message, isArrival }) => {
      if (!isArrival && message.kind === 'list-nodes') listed++
    })
    cluster.clock.run(cluster.clock.now() + 30_000)
    const rounds = sumOf(cluster, 'exchange_rounds_total')
    t.ok(rounds >= 3, `${rounds} rounds, ${counts.written} of ${counts.sent} written`)
    t.equal(sumOf(cluster, 'exchange_keys_repaired_total'), 0, `${listed} lists were requested`)

    // These keys are not written any more, and one host never received them.
    const lost = Array.from({ length: 40 }, (_, index) => keyAt(keys + index))
    for (const { name } of machines) cluster.kill(name, false)
    for (const machine of machines.slice(0, 2)) for (const key of lost) place(machine, key, recordOf(1, 7), partitions)
    startAll(cluster)
    const [, , third] = machines
    const holdsAll = () => lost.every(key => third!.disk.pairs(partitionOf(positionOf(key), partitions))?.has(key) === true)
    t.ok(cluster.simulation.runUntil(holdsAll, 60_000, 1_000), `repaired at ${cluster.clock.now()} ms, during writes`)
    t.ok(cluster.clock.now() < args.untilMs)
    cluster.clock.run(args.untilMs)
    t.ok(
      cluster.simulation.runUntil(() => areEqual(machines), 120_000, 1_000),
      'all are equal in the end'
    )
    t.ok([...contentsOf(third!).keys()].every(key => key > systemKeysEnd))
    t.same(crashesOf(cluster), [])
  }
)

t.test('exchange: large partitions, constant writes, and a host is away for 5 s → repaired without a scan', async t => {
  const [partitions, keys] = [8, 12_000]
  const weather = { delayMinMs: 0.5, delayMaxMs: 5 }
  const cluster = stoppedCluster({ seed: 12, hosts: 3, partitions, weather, defaults: { resolver: 'last-write-wins' } })
  const { machines, clock, simulation } = cluster
  for (let index = 0; index < keys; index++)
    for (const machine of machines) place(machine, keyAt(index), recordOf(1, index + 1, 1), partitions)
  let scans = 0
  simulation.watch(({ message }) => {
    if (message.kind === 'fill-window') scans++
  })
  startAll(cluster)
  clock.run(clock.now() + 4_000)
  const args: WriterArguments = { hosts: ['h1', 'h2'], untilMs: clock.now() + 35_000, keys, counts: { sent: 0, written: 0 } }
  cluster
    .client('writer', undefined)
    .start(rootTree({ type: 'actor', name: 'writer', behaviour: writer, args, mailboxMax: 65_536 }))
  clock.run(clock.now() + 12_000)
  t.ok(sumOf(cluster, 'exchange_rounds_total') >= 3)
  cluster.kill('h3', true)
  clock.run(clock.now() + 5_000)
  cluster.start('h3')
  clock.run(args.untilMs)
  t.ok(simulation.runUntil(() => areEqual(machines), 60_000, 2_000))
  t.ok(sumOf(cluster, 'exchange_keys_repaired_total') > 1_000)
  t.equal(scans, 0, 'no request needed a scan')

  // No host remembers this write.
  cluster.kill('h3', false)
  place(machines[2]!, keyAt(keys), recordOf(1, 7), partitions)
  cluster.start('h3')
  t.ok(simulation.runUntil(() => areEqual(machines), 60_000, 2_000))
  t.ok(scans > 0)
  t.same(crashesOf(cluster), [])
})
