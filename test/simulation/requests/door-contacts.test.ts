import t from 'tap'
import { contactMs } from '../../../api/requests/contacts.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { startAll, watchRing } from '../repair/exchange-cluster.ts'

const turnMs = 100

t.test('doors of six hosts in teams → each asks one other host at a time, and in the end the three of a team alike', async t => {
  const cluster = new SimulatedCluster({ seed: 1, hosts: 6, partitions: 16, placement: 'teams' })
  const { clock, simulation, network } = cluster
  startAll(cluster)
  const views = watchRing(cluster)
  const names = cluster.machines.map(({ name }) => name)
  const isUp = () => names.every(name => views.get(name)?.hosts.filter(({ standing }) => standing === 'up').length === 6)
  t.ok(simulation.runUntil(isUp, 120_000, 500))
  const doors = names.map(name => {
    const bus = network.bus(threadAddressOf(name, 'api'))
    const sent = t.capture(bus, 'send', bus.send.bind(bus))
    const core = new StoreCore({
      bus,
      clock,
      random: () => simulation.random.next(),
      preferredHost: name,
      view: views.get(name)!
    })
    return { name, sent, core, turns: new Map<string, number>() }
  })
  for (let ms = 0; ms < 3 * contactMs; ms += turnMs) {
    const gets = doors.flatMap(({ core }) => Array.from({ length: 8 }, (_, at) => core.get(keyOfText('b', `k${at}`), {}, turnMs)))
    for (const { name, sent, turns } of doors) {
      const asked = new Set(sent().map(({ args: [{ to }] }) => to.address.split('.')[0]!))
      for (const host of asked) if (host !== name) turns.set(host, (turns.get(host) ?? 0) + 1)
    }
    clock.advance(turnMs)
    await Promise.all(gets)
    for (const { sent } of doors) sent()
  }
  for (const { name, turns } of doors) t.same([...turns.values()], [20, 20, 20], name)
})
