// test: slow, seconds 240
import t from 'tap'
import { positionsOf } from '../../../actors/feed/feed-protocol.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'
import { FollowedCluster, notesOn, pull, shown } from './feed-rig.ts'

const seeds = Number(process.env['CARILLON_FEED_SEEDS'] ?? 1)
/** After this long, the host has ended the feed of a consumer that is away. */
const goneMs = limits.feedIdleMsMax + 1_000
const namesOf = (count: number, prefix = 'k'): string[] => Array.from({ length: count }, (_, index) => `${prefix}${index}`)
const putsOf = (names: readonly string[], value = '1'): string[] => names.map(name => `put ${name} ${value}`).sort()

/** A cluster with keys from before the feed began, and further ones that the consumer has received. */
function usedCluster(seed: number, hosts: number, properties = {}): FollowedCluster {
  const rig = new FollowedCluster(seed, hosts, each => {
    if (Object.keys(properties).length > 0) each.client.setBucket('b', properties)
    for (const name of namesOf(12, 'old')) each.set(name, '1')
    each.wait(500)
  })
  for (const name of namesOf(12, 'had')) rig.set(name, '1')
  rig.follow()
  return rig
}

for (let seed = 1; seed <= 2 * seeds; seed++) {
  const hosts = seed % 2 === 1 ? 1 : 3
  t.test(`lists, seed ${seed}: ${hosts} restart or crash among writes and expiries → no gap, and nothing is missed`, async t => {
    const rig = new FollowedCluster(seed, hosts)
    const dice = rig.cluster.random.fork('steps')
    const names = namesOf(12)
    let writes = 0
    const write = (): void => {
      const running = rig.cluster.machines.filter(({ isRunning }) => isRunning)
      if (running.length === 0) return
      const [host, name] = [running[dice.below(running.length)]!.name, names[dice.below(names.length)]!]
      if (dice.below(3) === 0) rig.delete(name, host)
      else rig.set(name, `v${++writes}`, dice.below(2) * (1 + dice.below(3)), host)
    }
    for (let round = 0; round < 6; round++) {
      for (let count = dice.below(8); count > 0; count--) write()
      if (dice.below(2) === 0) rig.follow(1 + dice.below(2))
      if (dice.below(2) === 0) rig.crash()
      else
        rig.restart(`h${1 + (round % hosts)}`, () => {
          rig.wait(dice.below(3_000))
          write()
        })
    }
    rig.wait(5_000)
    rig.follow()
    t.same([rig.ledger.gaps, rig.faultsOf(names)], [0, []])
  })
}

t.test('lists: a lone host restarts and crashes → a consumer gets only what it lacked, with expiries meanwhile', async t => {
  const rig = usedCluster(8, 1)
  rig.set('short', '1', 60)
  t.same(rig.follow(1), ['put short 1'])
  rig.crash()
  t.same(rig.follow(), [], 'it had everything')
  rig.set('behind', '1')
  rig.restart('h1', () => rig.wait(120_000))
  rig.wait(60_000)
  rig.crash()
  rig.set('new', '1')
  t.same([rig.follow(), rig.ledger.gaps], [['expire short', 'put behind 1', 'put new 1'], 0])
})

t.test('lists: a host is stopped for longer than the retention → that time does not count', async t => {
  const rig = usedCluster(9, 1, { retention: 60 })
  rig.set('k', '1')
  rig.restart('h1', () => rig.wait(200_000))
  t.same([rig.follow(), rig.ledger.gaps], [['put k 1'], 0])
})

t.test('lists: keys are deleted and purged while the consumer is away → it gets the deletes', async t => {
  const rig = usedCluster(10, 3)
  rig.wait(goneMs)
  for (const name of ['old1', 'had1']) rig.delete(name)
  rig.wait(90_000)
  const pulled = pull(rig.cluster, 'h2', rig.position)
  t.same([pulled.gap, pulled.changes[0]?.siblings.length], [undefined, 0])
  t.same(rig.follow(), ['delete had1', 'delete old1'])
})

for (const [n, type] of [[1], [2], [3], [3, 'consistent']] as const) {
  t.test(
    `lists: n = ${n}, ${type ?? 'plain'}, all hosts are replaced while the consumer is away → it gets what changed`,
    async t => {
      const rig = usedCluster(10 + n, 3, type === undefined ? { n } : { type })
      const names = namesOf(9)
      rig.delete('old1')
      rig.set('short', '1', 20)
      for (const [at, host] of ['h1', 'h2', 'h3'].entries()) {
        for (const name of names.slice(3 * at, 3 * at + 3)) rig.set(name, '1')
        rig.join()
        rig.leave(host)
      }
      rig.wait(20_000)
      // The rig reads a key without a value, on which the owners of a consistent bucket may have to vote.
      const changes = rig.follow().filter(change => type === undefined || change !== 'delete probe')
      t.same([changes, rig.ledger.gaps], [['delete old1', 'expire short', ...putsOf(names)], 0])
      rig.follow()
      t.ok(rig.position.length < 400, `the marks of the former hosts are dropped: ${rig.position.length} characters`)
    }
  )
}

t.test('lists: a consumer keeps up while hosts join, leave and lose their disk → nothing comes again', async t => {
  const rig = usedCluster(14, 3)
  const wipe = (): void => {
    rig.cluster.kill('h3', true)
    rig.cluster.wipe('h3')
    rig.cluster.start('h3')
    rig.wait(30_000)
    rig.serve()
  }
  for (const [at, change] of [() => rig.join(), () => rig.leave('h2'), wipe].entries()) {
    change()
    rig.set(`k${at}`, '1')
    t.same(rig.follow(), [`put k${at} 1`])
  }
  t.equal(rig.ledger.gaps, 0)
})

t.test('lists: n = 1, and a host loses its disk → a gap, since its keys are gone without a delete', async t => {
  const rig = usedCluster(15, 3, { n: 1 })
  rig.cluster.kill('h2', true)
  rig.cluster.wipe('h2')
  rig.cluster.start('h2')
  rig.wait(30_000)
  rig.serve()
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(namesOf(12, 'had'))], [1, []])
})

t.test('lists: the n of the bucket is raised → the copies for its new owners are no changes', async t => {
  const rig = usedCluster(16, 3, { n: 1 })
  rig.set('k', '1')
  rig.client.setBucket('b', { n: 3 }, 60_000)
  t.same([rig.follow(), rig.ledger.gaps], [['put k 1'], 0])
})

t.test('lists: a host was down when the bucket was first followed → the others supply its part, and the hole closes', async t => {
  const rig = new FollowedCluster(17, 3, each => each.cluster.stop('h3'))
  rig.set('k', '1')
  rig.cluster.start('h3')
  rig.serve()
  t.same(rig.follow(), ['put k 1'])
  rig.follow()
  rig.set('later', '1')
  rig.wait(100)
  for (const host of ['h1', 'h2'])
    for (const [partition, key] of notesOn(rig.cluster, host)) rig.cluster.machine(host).disk.corrupt(partition, key)
  rig.crash()
  t.same([rig.follow(), rig.ledger.gaps], [['put later 1'], 0])
})

t.test('lists: a note is damaged on the only host → a gap, and no silent miss', async t => {
  const rig = usedCluster(18, 1)
  rig.wait(goneMs)
  rig.delete('had1')
  rig.wait(5_000)
  for (const [partition, key] of notesOn(rig.cluster, 'h1')) rig.cluster.machine('h1').disk.corrupt(partition, key)
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(['had1', 'had2'])], [1, []])
})

t.test('lists: a lone host is put back from a copy → a gap for a consumer that has later changes', async t => {
  const rig = usedCluster(19, 1)
  let copy!: ReturnType<SimulatedCluster['backUp']>
  rig.restart('h1', () => (copy = rig.cluster.backUp('h1')))
  rig.set('lost', '1')
  t.same(rig.follow(), ['put lost 1'])
  rig.restart('h1', () => rig.cluster.restore('h1', copy))
  for (const name of namesOf(20)) rig.set(name, '1')
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(['lost', ...namesOf(20)])], [1, []])
})

t.test('lists: all hosts are put back, and one list continues the other → a gap for a consumer with a lost write', async t => {
  const rig = usedCluster(31, 1)
  const { cluster } = rig
  rig.join()
  rig.follow()
  const copies = ['h1', 'h2'].map(host => [host, cluster.backUp(host)] as const)
  rig.set('lost', '1')
  t.same(rig.follow(), ['put lost 1'])
  for (const [host] of copies) cluster.kill(host, false)
  for (const [host, copy] of copies) cluster.restore(host, copy)
  for (const [host] of copies) cluster.start(host)
  rig.serve()
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(['lost', 'had1'])], [1, []])
})

t.test('lists: the quorum of a write is put back and starts in turn, and the third owner never had it → a gap', async t => {
  const rig = usedCluster(32, 3)
  const { cluster } = rig
  const copies = ['h1', 'h2'].map(host => [host, cluster.backUp(host)] as const)
  cluster.stop('h3')
  rig.set('lost', '1')
  t.same(rig.follow(), ['put lost 1'])
  for (const [host] of copies) cluster.kill(host, false)
  for (const [host, copy] of copies) cluster.restore(host, copy)
  for (const host of ['h1', 'h3']) cluster.start(host)
  rig.wait(15_000)
  for (let round = 0; round < 4; round++) rig.follow()
  // Only the position outlasts this.
  rig.restart('h1', () => cluster.start('h2'))
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(['lost', 'had1'])], [1, []])
})

t.test('lists: one of three hosts is put back from a copy → the others supply what it lacks, without a gap', async t => {
  const rig = usedCluster(20, 3)
  let copy!: ReturnType<SimulatedCluster['backUp']>
  rig.restart('h1', () => (copy = rig.cluster.backUp('h1')))
  rig.set('k', '1')
  rig.wait(6_000)
  rig.restart('h1', () => rig.cluster.restore('h1', copy))
  rig.wait(30_000)
  t.same([rig.follow(), rig.ledger.gaps], [['put k 1'], 0])
})

t.test('lists: an earlier release has used the directory → its lists are dropped, and a consumer gets a gap', async t => {
  const rig = usedCluster(21, 1)
  rig.restart('h1', () => Object.assign(rig.cluster.machine('h1').identity!, { lists: undefined }))
  rig.wait(3_000)
  t.same(notesOn(rig.cluster, 'h1'), [])
  rig.follow()
  t.equal(rig.ledger.gaps, 1)
})

t.test('lists: no feed asks for longer than the retention → no note is left or written, and a consumer gets a gap', async t => {
  const rig = usedCluster(22, 1, { retention: 20 })
  rig.wait(70_000)
  rig.set('k', '1')
  t.same(notesOn(rig.cluster, 'h1'), [])
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(['k'])], [1, []])
})

t.test('lists: a consumer keeps up for longer than the retention → old notes go, and it gets no gap', async t => {
  const rig = usedCluster(23, 1, { retention: 20 })
  for (let round = 0; round < 12; round++) rig.follow()
  t.same(notesOn(rig.cluster, 'h1'), [])
  rig.set('k', '1')
  t.same([rig.follow(), rig.ledger.gaps], [['put k 1'], 0])
})

t.test('lists: more writes than the backlog holds → a gap only if they are of many keys', async t => {
  const rig = usedCluster(24, 1, { backlog: 8_000 })
  rig.wait(goneMs)
  rig.set('first', '1')
  for (let round = 0; round < 400; round++) rig.set(`hot${round % 2}`, String(round))
  rig.wait(2_000)
  t.same([rig.follow(), rig.ledger.gaps], [['put first 1', 'put hot0 398', 'put hot1 399'], 0])
  rig.wait(goneMs)
  for (const name of namesOf(400)) rig.set(name, '1')
  rig.wait(2_000)
  t.ok(notesOn(rig.cluster, 'h1').length * 50 <= 8_000)
  rig.follow()
  t.same([rig.ledger.gaps, rig.faultsOf(namesOf(400))], [1, []])
})

for (const [hosts, away] of [
  [3, ['h3']],
  [2, ['h2']],
  [3, ['h2', 'h3']]
] as const) {
  t.test(`lists: ${away.length} of ${hosts} hosts miss an overflow, and a consumer asks before their repair → a gap`, async t => {
    const rig = usedCluster(31, hosts, { n: hosts, r: 1, w: hosts - away.length, backlog: 4_000 })
    rig.wait(goneMs)
    for (const host of away) rig.cluster.stop(host)
    for (const name of namesOf(150)) rig.set(name, '1')
    rig.wait(2_000)
    for (const host of away) rig.cluster.start(host)
    const early = pull(rig.cluster, 'h1', rig.position, 2_500)
    t.same([early.gap, early.changes], [undefined, []])
    rig.position = early.position
    // That ends the feed, which would read ahead.
    rig.restart('h1')
    rig.wait(30_000)
    rig.follow()
    t.same([rig.ledger.gaps, rig.faultsOf(namesOf(150))], [1, []])
  })
}

t.test('lists: n = 2, and both hosts lose their lists in turn → an exchange fills the first hole, and no gap comes', async t => {
  const rig = usedCluster(32, 2, { n: 2 })
  for (const host of ['h2', 'h1']) {
    rig.set(host, '1')
    rig.restart(host, () => Object.assign(rig.cluster.machine(host).identity!, { lists: undefined }))
    rig.wait(goneMs)
    t.same([...rig.follow(), ...rig.follow()], [`put ${host} 1`])
  }
  t.equal(rig.ledger.gaps, 0)
})

t.test('lists: a bucket that nothing follows is written → it has no notes', async t => {
  const rig = new FollowedCluster(25, 1)
  rig.client.put('h1', keyOfText('other', 'k'), '1', undefined, {}, { ttlSeconds: 1 })
  rig.wait(3_000)
  t.same(notesOn(rig.cluster, 'h1'), [])
})

for (const since of ['a position', 'first']) {
  t.test(`lists: each run resumes from ${since}, and handles one change → each key comes once`, async t => {
    const rig = new FollowedCluster(26, 3)
    const names = namesOf(30)
    for (const name of names) rig.set(name, '1', 0, `h${1 + (name.length % 3)}`)
    rig.wait(3_000)
    let position = since === 'first' ? pull(rig.cluster, 'h1', since).position : rig.position
    const handled = names.flatMap((_, run) => {
      const { changes, positions, positionWithin } = pull(rig.cluster, `h${1 + (run % 3)}`, position)
      position = positions?.[0] ?? positionWithin
      return shown(changes.slice(0, 1))
    })
    t.same(handled.sort(), putsOf(names))
  })
}

t.test('lists: hosts announce an earlier wire version, and are upgraded in turn → a position goes on', async t => {
  const announce = (rig: FollowedCluster, host: string, most: number): void =>
    rig.restart(host, () => (rig.cluster.machine(host).version = versionWithRange('0', { least: 1, most })))
  const rig = new FollowedCluster(27, 1, each => announce(each, 'h1', 14))
  rig.set('early', '1')
  t.same(rig.follow(), ['put early 1'])
  t.equal(Buffer.from(rig.position, 'base64url')[0], 1, 'earlier hosts can read the position')
  rig.delete('early')
  announce(rig, 'h1', 15)
  t.same([rig.follow(), rig.ledger.gaps], [['delete early'], 0])
})

t.test('lists: a value expires on a lone host, and a touch from the others then renews it → that host notes it', async t => {
  const rig = new FollowedCluster(28, 3)
  const key = keyOfText('b', 'k')
  rig.set('k', '1', 4)
  rig.wait(500)
  rig.cluster.stop('h3')
  rig.client.put('h1', key, '', undefined, {}, { mode: 'touch', ttlSeconds: 3_600 })
  rig.wait(5_000)
  for (const host of ['h1', 'h2']) rig.cluster.stop(host)
  rig.cluster.start('h3')
  rig.wait(8_000)
  const before = notesOn(rig.cluster, 'h3').length
  for (const host of ['h1', 'h2']) rig.cluster.start(host)
  rig.serve()
  rig.wait(30_000)
  t.same([before, notesOn(rig.cluster, 'h3').length], [2, 3])
})

t.test('lists: a consumer stops after the last key of a snapshot → its resume still gets the end', async t => {
  const rig = new FollowedCluster(29, 1)
  for (const name of namesOf(5)) rig.set(name, '1')
  const start = pull(rig.cluster, 'h1', 'first').position
  rig.wait(1_000)
  const all = pull(rig.cluster, 'h1', start)
  const rest = pull(rig.cluster, 'h1', positionsOf(all).at(-1)!)
  t.same([all.changes.length, all.isCurrent, rest.changes, rest.isCurrent], [5, true, [], true])
})

t.test('lists: a feed begins while a host is down that has joined lately → it gets no change from before', async t => {
  const rig = usedCluster(30, 3)
  rig.join()
  rig.restart('h4', () => (rig.position = pull(rig.cluster, 'h1', '').position))
  rig.set('k', '1')
  t.same([rig.follow(), rig.ledger.gaps], [['put k 1'], 0])
})

t.test('lists: a snapshot at a host whose clock is behind → no key whose expiry the owners have listed before', async t => {
  const rig = new FollowedCluster(1, 4)
  rig.cluster.host('h1').skew(-3_000)
  for (const name of namesOf(12)) rig.set(name, '1', 2, 'h2')
  rig.set('stays', '1')
  rig.wait(3_600)
  rig.position = 'first'
  const first = rig.follow()
  rig.wait(10_000)
  t.same(
    [...first, ...rig.follow()].filter(change => change.startsWith('put')),
    ['put stays 1']
  )
})

t.test('I40: a clock is set back a little, just after an expiry was noted → the consumer still gets the expiry', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 1, threads: 1, partitions: 8, isRepairing: true })
  let { position } = pull(cluster, 'h1', '')
  const nextChanges = (): string[] => {
    const pulled = pull(cluster, 'h1', position)
    position = pulled.position
    return pulled.changes.map(({ op }) => op)
  }
  cluster.clock.advance(250)
  client.put('h1', keyOfText('b', 'a'), 'v', undefined, {}, { ttlSeconds: 40 })
  t.same(nextChanges(), ['put'])
  t.ok(cluster.simulation.runUntil(() => notesOn(cluster, 'h1').length >= 2, 100_000, 10))
  cluster.host('h1').skew(-300)
  t.same(nextChanges(), ['expire'])
})
