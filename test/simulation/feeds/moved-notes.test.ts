// test: slow, seconds 240
import t from 'tap'
import { FollowedCluster, notesOn } from './feed-rig.ts'

const names = Array.from({ length: 24 }, (_, at) => `k${at}`)
const putsOf = (value: string): string[] => names.map(name => `put ${name} ${value}`).sort()
const notesIn = ({ cluster }: FollowedCluster): number => cluster.present.flatMap(({ name }) => notesOn(cluster, name)).length

function written(seed: number, properties: object): FollowedCluster {
  const rig = new FollowedCluster(seed, 3, each => each.client.setBucket('b', properties))
  for (const name of names) rig.set(name, '1')
  return rig
}

/** Replaces all hosts, one after the other. */
function replaceHosts(rig: FollowedCluster): void {
  for (const { name } of rig.cluster.present) {
    rig.join()
    rig.leave(name)
  }
}

function followUntil(rig: FollowedCluster, untilMs: number): void {
  while (rig.cluster.clock.now() < untilMs) rig.follow()
}

function resume(rig: FollowedCluster, position: string): unknown {
  rig.position = position
  return [rig.follow(), rig.ledger.gaps]
}

t.test('moves: partitions return twice, and move on → no note is added, and an absent consumer gets all', async t => {
  const rig = written(1, { retention: 3_600 })
  for (const host of ['h4', 'h5']) {
    rig.join()
    rig.leave(host)
  }
  t.equal(notesIn(rig), 3 * names.length)
  replaceHosts(rig)
  t.same([rig.follow(), rig.ledger.gaps], [putsOf('1'), 0])
})

t.test('moves: no host lasts for the retention → old notes go, with a gap only for a consumer without them', async t => {
  const rig = written(3, { retention: 60 })
  const [before, writtenMs] = [rig.position, rig.cluster.clock.now()]
  for (const afterMs of [45_000, 90_000]) {
    followUntil(rig, writtenMs + afterMs)
    replaceHosts(rig)
  }
  followUntil(rig, writtenMs + 135_000)
  t.ok(notesIn(rig) >= 3 * names.length)
  rig.set('k0', '2')
  rig.crash()
  replaceHosts(rig)
  t.ok(notesIn(rig) <= 3 * 3, 'each host has at most the three notes of the last write')
  t.same(resume(rig, rig.position), [['put k0 2'], 0])
  t.same(resume(rig, before), [putsOf('1').with(0, 'put k0 2'), 1])
})
