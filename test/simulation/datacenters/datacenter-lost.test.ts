import t from 'tap'
import { membersIn } from '../../../model/ring/datacenter.ts'
import { LostHostsRig } from '../membership/lost-hosts-rig.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { areAllEqual, type DatacentersRig, datacenters, keysNamed, owedOnDisk } from './datacenters-cluster.ts'

/** All machines of a datacenter lose power and their disks. They keep their names and addresses. */
function lose(rig: DatacentersRig, dc: string): void {
  for (const name of rig.namesOf(dc)) rig.cluster.kill(name, true)
  for (const name of rig.namesOf(dc)) rig.cluster.wipe(name)
}

for (const lost of ['dc1', 'dc2']) {
  t.test(`${lost} loses all its disks → refilled from the other datacenter, whose clients see no errors`, async t => {
    const rig = datacenters({ seed: 21 })
    const keys = keysNamed(40)
    const [here, there] = lost === 'dc1' ? ['h4', 'h1'] : ['h1', 'h4']
    for (const key of keys) rig.client.put(here, key, key)
    t.ok(rig.until(() => areAllEqual(rig) && owedOnDisk(rig).length === 0, 30_000))
    lose(rig, lost)
    const serves = (): boolean => {
      const [probe] = keysNamed(1, 'probe')
      return (
        rig.client.put(here, probe!, 'x', undefined, { level: 'local_quorum' })?.kind === 'written' &&
        rig.client.get(here, keys[0]!, { level: 'local_quorum' })?.kind === 'got'
      )
    }
    for (let second = 0; second < 15; second++) {
      t.ok(serves(), `second ${second} without ${lost}`)
      rig.run(1_000)
    }
    for (const name of rig.namesOf(lost)) rig.cluster.start(name)
    let isBack = false
    for (let second = 0; second < 90 && !isBack; second++) {
      if (!serves()) t.fail(`second ${second} of its return`)
      const values = rig.client.values(there, keys[7]!, { level: 'local_quorum' })
      // A read is refused until the data is back. It never returns an empty result.
      if (values !== undefined) t.same(values, [keys[7]])
      rig.run(1_000)
      // The founder alone is equal to the other datacenter before the others have joined.
      isBack = areAllEqual(rig) && rig.cluster.machine(here).saved!.members.every(({ standing }) => standing === 'up')
    }
    t.ok(isBack, 'all six hosts are equal again')
    for (const key of keys) t.same(rig.client.values(there, key, { level: 'all' }), [key])
    const members = membersIn(rig.cluster.machine(here).saved!.members, lost)
    t.equal(members.filter(({ state, standing }) => state === 'up' && standing === 'up').length, 3)
    t.equal(members.filter(({ state }) => state === 'removed').length, 3, 'their old identities never return')
    t.same(crashesOf(rig.cluster), [])
  })
}

t.test('a datacenter is added to a cluster with data → its first host copies the data before it serves', async t => {
  const rig = datacenters({ seed: 22, datacenters: 1 })
  const keys = keysNamed(30)
  for (const key of keys) rig.client.put('h1', key, key)
  for (let added = 0; added < 3; added++) rig.cluster.start(rig.cluster.add({ dc: 'dc2' }).name)
  const areIn = (): boolean =>
    membersIn(rig.cluster.machine('h1').saved!.members, 'dc2').filter(({ standing }) => standing === 'up').length === 3
  let first: string[] | undefined
  for (let tries = 0; tries < 600 && first === undefined; tries++) {
    rig.run(100)
    first = rig.client.values('h4', keys[3]!)
  }
  t.same(first, [keys[3]])
  t.ok(rig.until(areIn, 60_000))
  t.ok(rig.until(() => areAllEqual(rig), 90_000))
  t.same(crashesOf(rig.cluster), [])
})

for (const fate of ['refilled', 'removed']) {
  t.test(`a host is ${fate} while a new datacenter copies from it → the copy continues from another owner`, async t => {
    const rig = new LostHostsRig(1, 4, { hasVotes: false, isRepairing: true })
    const { cluster } = rig
    const { name } = cluster.add({ dc: 'dc2' })
    cluster.start(name)
    t.ok(cluster.simulation.runUntil(() => (cluster.machine(name).saved?.members.length ?? 0) > 4, 30_000, 1))
    cluster.kill('h2', false)
    rig.run(fate === 'refilled' ? 200 : 20_000)
    if (fate === 'refilled') rig.putBack('h2')
    else rig.removeAsTold('h1', 'h2')
    const isUp = (): boolean => rig.members(name).some(member => member.name === name && member.standing === 'up')
    t.ok(cluster.simulation.runUntil(isUp, 120_000, 1_000))
    t.same(rig.missing(name), [])
  })
}
