import t, { type Test } from 'tap'
import type { PutRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { type Envelope, hostOf } from '../../../bus/bus.ts'
import { MemoryBus } from '../../../bus/memory/memory-thread.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'

const key = keyOfText('votes', 'k')
const hosts = ['h1', 'h2', 'h3']

/** Three hosts with a value. Each decides the requests that it gets, and they purge a delete within a request's timeout. */
function rivals(t: Test) {
  const holders = new Set<string>()
  const { cluster, client } = servingCluster({
    ...{ seed: 1, hosts: 3, threads: 1, partitions: 8, isRepairing: true, floors: { roundMs: 200, pauseMsMax: 200 } },
    onWrite: write => write.key === key && holders[write.record === undefined ? 'delete' : 'add'](write.machine.name)
  })
  const wait = (ms: number) => cluster.simulation.run(cluster.clock.now() + ms)
  let holding: { readonly from: string; readonly held: (() => void)[] } | undefined
  const send = Reflect.get(MemoryBus.prototype, 'send')
  MemoryBus.prototype.send = function (this: MemoryBus, envelope: Envelope) {
    const { message } = envelope
    if ('hops' in message) message.hops = 2
    if (hostOf(this.thread) !== holding?.from || !['vote', 'confirm'].includes(message.kind)) return send.call(this, envelope)
    holding.held.push(() => send.call(this, envelope) && this.flush())
    return true
  }
  t.teardown(() => void (MemoryBus.prototype.send = send))
  client.setBucket('votes', { type: 'consistent' })
  t.equal(client.put('h1', key, 'old')?.kind, 'written')
  wait(20)
  return {
    cluster,
    client,
    /** Begins a write whose first messages to the other owners are late. @returns a function that delivers some or all */
    begin(host: string, terms: Partial<PutRequest>) {
      const { held } = (holding = { from: host, held: [] as (() => void)[] })
      const replies = client.startPut(host, key, 'new', 3_600, terms)
      wait(10)
      holding = undefined
      t.equal(held.length, 2)
      return (count = held.length) => {
        for (const deliver of held.splice(0, count)) deliver()
        wait(100)
        return replies
      }
    },
    delete: (host: string) => t.equal(client.delete(host, key, { level: 'all' })?.kind, 'written'),
    purge: (withinMs = 1_600) => t.ok(cluster.simulation.runUntil(() => holders.size === 0, withinMs, 5)),
    values: () => hosts.flatMap(host => client.values(host, key))
  }
}

t.test('consistent bucket: a value is deleted and purged while a host has it confirmed → it stays deleted', async t => {
  const rig = rivals(t)
  const finish = rig.begin('h3', { ifMatch: 'abc' })
  rig.delete('h1')
  rig.purge()
  fits(t, finish(), [{ fault: { detail: 'the key does not exist' } }])
  t.same(rig.values(), [])
})

t.test(
  'consistent bucket: a value is deleted and purged while no owner has the intent of a touch → it stays deleted',
  async t => {
    const rig = rivals(t)
    const { disk } = rig.cluster.machine('h3')
    disk.full = true
    const finish = rig.begin('h3', { mode: 'touch', value: new Uint8Array(0) })
    disk.full = false
    rig.delete('h1')
    rig.purge()
    fits(t, finish(), [{ kind: 'written' }])
    t.same(rig.values(), [])
  }
)

t.test(
  'consistent bucket: a create is read, deleted and purged before its host has the votes → it does not run again',
  async t => {
    const rig = rivals(t)
    rig.delete('h1')
    const finishOther = rig.begin('h3', { ifMatch: 'abc' })
    const finishCreate = rig.begin('h1', { mode: 'create' })
    t.same(rig.client.values('h2', key, { level: 'all' }), ['new'])
    rig.delete('h2')
    // From the first answer, h3 learns the round of the delete.
    finishOther(1)
    rig.purge()
    finishOther()
    fits(t, finishCreate(), [{ fault: { code: 'unavailable', outcome: 'indeterminate' } }])
    t.same(rig.values(), [])
  }
)

t.test('consistent bucket: a put reaches only its own host, which misses the next delete → both are purged', async t => {
  const rig = rivals(t)
  const { network, simulation, clock } = rig.cluster
  for (const host of ['h2', 'h3']) {
    network.cut('h1', host)
    network.cut(host, 'h1')
  }
  fits(t, rig.client.put('h1', key, 'failed'), { fault: { outcome: 'indeterminate' } })
  t.equal(rig.client.delete('h2', key)?.kind, 'written')
  simulation.run(clock.now() + 10_000)
  network.heal()
  rig.purge(300_000)
})
