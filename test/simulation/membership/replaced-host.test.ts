// test: slow
import t from 'tap'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { PlansRig } from '../moves/plans-cluster.ts'

for (const isDead of [false, true]) {
  t.test(
    `I18: a ${isDead ? 'dead ' : ''}host is replaced, and gossip arrives in any order → each ring that a host uses has one of the two`,
    async t => {
      for (let seed = 1; seed <= 8; seed++) {
        const rig = new PlansRig(seed, 5)
        const { cluster } = rig
        if (isDead) cluster.kill('h2', false)
        rig.run(15_000)
        const name = rig.newcomer()
        t.equal(rig.stage('h1', { kind: 'replace', host: name, replaced: 'h2' }), '')
        t.equal(rig.order('h1', { what: 'commit' }), '')
        const without = new Set<string>()
        cluster.simulation.watch(({ from, message, isArrival }) => {
          if (isArrival || message.kind !== 'ring') return
          const { hosts, owners } = (message as unknown as { readonly view: RingView }).view
          const names = new Set(owners.flat().map(index => hosts[index]?.name))
          if (!names.has(name) && !names.has('h2')) without.add(from ?? '')
        })
        cluster.network.setWeather({ delayMinMs: 1, delayMaxMs: 100 })
        t.ok(rig.until(() => rig.standing(name) === 'up' && rig.isAgreed && cluster.isGone('h2'), 240_000))
        t.same([...without], [], `seed ${seed}`)
        t.same(rig.missingKeys(), [])
        t.same(crashesOf(cluster), [])
      }
    }
  )
}

t.test('replace: the old host dies before all know its successor → it can be removed, through any host', async t => {
  for (const through of ['h1', 'successor']) {
    const rig = new PlansRig(21, 5)
    const { cluster } = rig
    const name = rig.newcomer()
    t.equal(rig.stage('h1', { kind: 'replace', host: name, replaced: 'h2' }), '')
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(cluster.simulation.runUntil(() => rig.standing(name) === 'up', 60_000, 1))
    cluster.kill('h2', false)
    rig.run(15_000)
    t.equal(rig.remove(through === 'h1' ? through : name, 'h2'), '')
    t.ok(rig.until(() => cluster.isGone('h2') && rig.isAgreed && rig.row(name)?.replaces === undefined))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(cluster), [])
  }
})
