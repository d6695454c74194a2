// test: slow
import t from 'tap'
import { partitionOf, positionOf } from '../../../model/key.ts'
import { downMs, keys, LostHostsRig, partitions } from './lost-hosts-rig.ts'

const firstSeed = Number(process.env['CARILLON_SIMULATION_FIRST_SEED'] ?? 1)
const seeds = Number(process.env['CARILLON_SIMULATION_SEEDS'] ?? 8)
const acts = [
  'kill',
  'kill',
  'start',
  'wipe',
  'put back',
  'put back',
  'join',
  'leave',
  'replace',
  'weight',
  'remove',
  'copy'
] as const

/** Draws losses and orders, often before the cluster has dealt with the one before. @returns what it did */
function harm(rig: LostHostsRig): string[] {
  const { cluster } = rig
  const dice = cluster.random.fork('harm')
  const pick = <T>(list: readonly T[]): T => list[dice.below(list.length)]!
  const copies = new Map(rig.running.map(name => (rig.run(3_000), [name, cluster.backUp(name)])))
  // This host may be put back, but keeps a disk and its place.
  const survivor = pick(rig.running)
  rig.run(11_000)
  return Array.from({ length: 12 }, () => {
    const [act, host, asked] = [pick(acts), pick(cluster.present).name, pick(rig.running)]
    if (act === 'put back') rig.putBack(host, copies.get(host))
    else if (act === 'join') rig.commit(asked, { kind: act, host: rig.newcomer() })
    else if (act === 'weight') rig.commit(asked, { kind: act, host, weight: 2 })
    else if (act === 'copy') for (const name of rig.running) copies.set(name, cluster.backUp(name))
    else if (act === 'start') cluster.start(host)
    else if (host === survivor) return ''
    else if (act === 'kill') cluster.kill(host, true)
    else if (act === 'wipe') rig.putBack(host)
    else if (act === 'leave') rig.commit(asked, { kind: act, host })
    else if (act === 'replace') rig.commit(asked, { kind: act, host: rig.newcomer(), replaced: host })
    else rig.removeAsTold(asked, cluster.present.find(({ isRunning }) => !isRunning)?.name ?? host)
    const pauseMs = pick([10, 300, 2_000, 10_000])
    rig.run(pauseMs)
    return `${act} ${host} at ${asked}, ${pauseMs} ms`
  })
}

for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
  t.test(
    `seed ${seed}: hosts and disks are lost during changes → removing the dead brings back each key that is left`,
    async t => {
      const rig = new LostHostsRig(seed, 3 + (seed % 3), { hasVotes: seed % 2 === 0, isRepairing: true })
      const history = harm(rig)
      rig.run(downMs)
      const hasPlace = (host: string) => !rig.members(host).some(({ name, standing }) => name === host && standing === 'drained')
      const disks = rig.running.filter(hasPlace).map(name => rig.cluster.machine(name).disk)
      const left = keys.filter(key => disks.some(disk => disk.pairs(partitionOf(positionOf(key), partitions))?.has(key)))
      let isSettled = false
      for (let round = 0; round < 5 && !isSettled; round++) {
        const asked = rig.running[round % rig.running.length]!
        for (const { name } of rig.members(asked))
          if (!rig.running.includes(name)) history.push(`remove ${name} at ${asked}: ${rig.removeAsTold(asked, name)}`)
        isSettled = rig.settles(30_000)
      }
      t.ok(isSettled, 'the ring has settled', { history })
      const missing = () => rig.missing(rig.running[0]!).filter(key => left.includes(key))
      rig.cluster.simulation.runUntil(() => missing().length === 0, 60_000, 5_000)
      t.same(missing(), [])
      t.same(rig.unwritable(rig.running[0]!), [])
      t.same(rig.cluster.crashes, [])
    }
  )
}
