// test: slow
import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { PlansRig } from './plans-cluster.ts'

const votes = Array.from({ length: 24 }, (_, index) => keyOfText('votes', `k${index}`))

/** Takes the silent h2 out, and splits the network so that only h3 and h4 hear of the end. @returns the host that ended it */
function endUnseen(rig: PlansRig, kind: string): string {
  const by = kind === 'removal' ? 'h5' : rig.newcomer()
  cutOff(rig, ['h2'])
  rig.run(20_000)
  let isSplit = false
  rig.watchers.push(() => {
    if (isSplit) return
    const old = rig.cluster.machine(by).saved?.members.find(({ name }) => name === 'h2')
    isSplit = kind === 'removal' ? old?.state === 'removed' : rig.standing(by) === 'up'
    if (isSplit) cutOff(rig, ['h2'], [by, 'h3', 'h4'])
  })
  if (kind === 'removal') rig.remove(by, 'h2')
  else {
    rig.stage('h1', { kind: 'replace', host: by, replaced: 'h2' })
    rig.order('h1', { what: 'commit' })
  }
  if (!rig.until(() => isSplit)) throw new Error('the change does not end')
  rig.run(5_000)
  return by
}

function cutOff({ cluster }: PlansRig, ...sides: string[][]): void {
  cluster.network.heal()
  cluster.network.partition([...sides, cluster.machines.map(({ name }) => name).filter(name => !sides.flat().includes(name))])
}

for (const kind of ['removal', 'replacement'])
  t.test(
    `${kind}: its host tells only hosts that are cut off, and loses its disk; the old host returns → no stale read`,
    async t => {
      const rig = new PlansRig(1, kind === 'removal' ? 5 : 4)
      rig.client.setBucket('votes', { type: 'consistent' })
      const by = endUnseen(rig, kind)
      const written = votes.filter(key => rig.client.put('h3', key, 'new')?.kind === 'written')
      t.ok(written.length > 0)
      rig.cluster.kill(by, true)
      cutOff(rig, ['h2'], ['h3', 'h4'])
      rig.run(20_000)
      t.match(rig.remove('h1', by), /may have completed .* which only h3, h4 can confirm.* --accept-loss$/)
      rig.cluster.wipe(by)
      rig.cluster.start(by)
      rig.run(20_000)
      cutOff(rig, ['h3', 'h4'])
      rig.run(20_000)
      t.ok(rig.ring('h1').owners.flat().includes('h2'))
      for (const host of ['h1', 'h2', by])
        t.equal(written.filter(key => rig.client.values(host, key)?.length === 0).length, 0, `stale reads at ${host}`)
      rig.cluster.network.heal()
      t.ok(
        rig.until(() => rig.standing(by) === 'up' && rig.isAgreed),
        'recovers'
      )
      rig.run(5_000)
      t.notOk(rig.ring('h1').owners.flat().includes('h2'), 'the old host, which lacks the writes, stays out')
      t.equal(written.filter(key => rig.client.values('h1', key)?.join() !== 'new').length, 0, 'kept')
      t.same(crashesOf(rig.cluster), [])
    }
  )
