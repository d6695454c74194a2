// test: slow
import t, { type Test } from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { owedEnd, owedStart } from '../../../model/repair/owed.ts'
import type { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import { backupDefaults, BackupRun } from '../../../ops/backup/backup-run.ts'
import { CutRequests } from '../../../ops/backup/cut-requests.ts'
import { awayDuring, type Manifest } from '../../../ops/backup/manifest.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import { RestoreRun } from '../../../ops/backup/restore-run.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { SimulatedCluster, type SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { backupDirectory } from './backup-rig.ts'

const { signal } = new AbortController()
const pace = { inFlightMax: 1, bytesPerSecond: 1e9, bucket: undefined }
const consistent = { bucket: 'names', properties: { type: 'consistent' } } as const

/** A cluster whose backups are compared with the keys that it has acknowledged. */
class Rig extends Site {
  readonly notes: string[] = []
  readonly written: string[] = []
  readonly directory: BackupDirectory
  readonly #t: Test

  constructor(t: Test, options: SimulationOptions) {
    super(new SimulatedCluster({ threads: 1, partitions: 8, weather: { delayMinMs: 0.1, delayMaxMs: 2 }, ...options }))
    this.#t = t
    this.directory = backupDirectory(t)
    for (const name of this.hosts) this.cluster.start(name)
    this.untilUp(this.hosts.length)
    this.wait(5_000)
  }

  isUp(count: number, at = 'h1'): boolean {
    const members = this.cluster.machine(at).saved?.members.filter(({ state }) => state !== 'left' && state !== 'removed')
    return members?.length === count && members.every(({ standing }) => standing === 'up')
  }

  untilUp(count: number): void {
    this.#t.ok(
      this.cluster.simulation.runUntil(() => this.isUp(count), 120_000, 100),
      `${count} hosts are up`
    )
  }

  launch(count: number, asksFirst = false): string[] {
    const names = Array.from({ length: count }, () => this.cluster.add({ asksFirst }).name)
    for (const name of names) this.cluster.start(name)
    return names
  }

  async write(count: number, host = 'h1'): Promise<void> {
    for (let left = count; left > 0; left--) {
      const key = keyOfText('b', `k${this.written.length}`)
      await this.writeAt(host, key, 'x', false)
      this.written.push(key)
    }
  }

  async backUp(requests = this.cutRequests('h1'), patienceMs = 5_000): Promise<Manifest> {
    const options = { ...backupDefaults, ...pace, withUsers: false, patienceMs }
    const cut = await new BackupRun(requests, this.directory, this.clock, options, line => this.notes.push(line)).run(signal)
    const missing = new Set(this.written)
    for (const part of cut.parts)
      for await (const { key } of recordsOfPart(this.directory, part, cut.partitions)) missing.delete(key)
    this.#t.same([...missing], [], 'the backup has all acknowledged writes')
    return cut
  }

  async restore(
    cut: Manifest,
    isMirror: boolean,
    directory = this.directory,
    requests = this.cutRequests('h1')
  ): Promise<RestoreRun> {
    const options = { ...pace, isDry: false, asNew: false, staysOpen: false, isMirror }
    const run = new RestoreRun(requests, directory, this.clock, options, () => {})
    await run.run(cut, signal)
    return run
  }
}

t.test('a spare is up, and then down with an owner → backups, receipts, mirrors and new types do not count it', async t => {
  const rig = new Rig(t, { seed: 1, hosts: 3 })
  await rig.write(20)
  rig.launch(1, true)
  rig.wait(5_000)
  const cut = await rig.backUp(rig.cutRequests('h4'))
  rig.cluster.kill('h4', false)
  rig.wait(20_000)
  await rig.admin('h1', 'bucket-set', consistent)
  t.same((await rig.restore(cut, true)).unreached, [])
  rig.cluster.kill('h3', false)
  rig.wait(20_000)
  await rig.backUp()
  t.same(rig.notes, [])
})

t.test('a bucket is made consistent again while a host is away → that succeeds only if the host has confirmed it', async t => {
  const rig = new Rig(t, { seed: 2, hosts: 3 })
  const missed = { ...consistent, bucket: 'missed' }
  await rig.admin('h1', 'bucket-set', consistent)
  rig.cluster.network.partition([['h1', 'h2'], ['h3']])
  await t.rejects(rig.admin('h1', 'bucket-set', missed), /h3 did not confirm/)
  rig.cluster.kill('h3', false)
  rig.wait(20_000)
  t.equal((await rig.admin('h2', 'bucket-set', consistent)).type, 'consistent')
  await t.rejects(rig.admin('h2', 'bucket-set', missed), /h3 did not confirm/)
})

t.test('3 hosts grow to 9, lose one, heal and shrink → backups all the while hold each acknowledged write', async t => {
  const rig = new Rig(t, { seed: 3, hosts: 3, healAfterMs: 10_000 })
  const backUpUntil = async (count: number): Promise<void> => {
    let changing = 0
    for (let turn = 0; turn < 600 && !rig.isUp(count); turn++) {
      const isChanging = (await rig.describe('h1')).view.future.length > 0
      if (isChanging) {
        changing++
        await rig.write(3)
        await rig.backUp()
      }
      rig.wait(isChanging ? 500 : 50)
    }
    t.ok(changing > 0 && rig.isUp(count), `${changing} backups on the way to ${count} hosts`)
  }
  await rig.write(40)
  rig.launch(6)
  await backUpUntil(9)
  rig.wait(15_000)
  rig.cluster.kill('h2', true)
  rig.wait(4_000)
  await rig.backUp()
  await backUpUntil(8)
  await rig.admin('h1', 'leave', { host: 'h3' })
  await backUpUntil(7)
})

t.test('a join is held up by a host that is down → a backup succeeds at once, and a mirror is refused', async t => {
  const rig = new Rig(t, { seed: 4, hosts: 3 })
  await rig.write(20)
  rig.cluster.kill('h3', false)
  rig.launch(1)
  rig.wait(20_000)
  await t.rejects(rig.restore(await rig.backUp(undefined, 0), true), /the ring is changing for h4/)
})

t.test('only future owners have some writes, as after an end that this host has not seen → the backup has them', async t => {
  const rig = new Rig(t, { seed: 5, hosts: 2, workBehaviours: {} })
  const [host] = rig.launch(1, true)
  rig.wait(5_000)
  await rig.admin('h1', 'plan.stage', { change: 'join', host: host! })
  await rig.admin('h1', 'plan.commit', {})
  await rig.admin('h1', 'plan.pause', {})
  rig.wait(5_000)
  await rig.write(20)
  rig.wait(1_000)
  for (const name of ['h1', 'h2']) {
    const { disk } = rig.cluster.machine(name)
    rig.cluster.stop(name)
    for (const partition of disk.partitions())
      disk.write(
        [...disk.pairs(partition)!.keys()]
          .filter(key => rig.written.includes(key))
          .map(key => ({ partition, key, record: undefined }))
      )
    disk.flush()
    rig.cluster.start(name)
  }
  rig.wait(10_000)
  await rig.backUp()
  t.notOk(rig.isUp(3))
})

t.test('hosts join, and former owners erase their records, after a partition was opened → it is read again', async t => {
  const rig = new Rig(t, { seed: 6, hosts: 3 })
  await rig.write(40)
  const requests = rig.cutRequests('h1')
  const page = requests.page.bind(requests)
  const partitions: number[] = []
  requests.page = wanted => {
    if (partitions.push(wanted.partition) === 1) {
      rig.launch(4)
      rig.untilUp(7)
      rig.wait(60_000)
    }
    return page(wanted)
  }
  await rig.backUp(requests)
  t.same(partitions.slice(0, 3), [0, 0, 1])
})

t.test('two hosts are silent when a backup begins, and then return → it succeeds within its patience', async t => {
  const rig = new Rig(t, { seed: 7, hosts: 3 })
  await rig.write(20)
  for (const name of ['h2', 'h3']) {
    rig.cluster.stop(name)
    rig.cluster.simulation.at(rig.clock.now() + 8_000, () => rig.cluster.start(name))
  }
  await rig.backUp(undefined, 60_000)
})

t.test('another datacenter owes writes, and is then away → a backup has them and its groups, and then warns', async t => {
  const rig = new Rig(t, { seed: 8, hosts: 1, datacenters: 2 })
  const group = { bucket: 'b', prefix: '', group: 'mailers' }
  await rig.cutRequests('h2').restoreGroup(group)
  rig.wait(1_000)
  rig.cluster.network.cut('h2', 'h1')
  await rig.write(20, 'h2')
  const cut = await rig.backUp()
  t.same([cut.groups, awayDuring(cut), rig.notes], [[group], [], []])
  t.same((await rig.restore(cut, true)).unseenDatacenters, ['dc2'])
  t.same((await rig.admin('h1', 'groups', {})).groups, [], 'the group stays where it is')
  rig.cluster.kill('h2', false)
  t.same(awayDuring(await rig.directory.manifest((await rig.backUp()).id)), ['dc2'])
  t.match(rig.notes.join(), /datacenter dc2 are not answering/)
  t.same((await rig.restore(cut, true)).unseenDatacenters, ['dc2'])
})

t.test('a restore of new and of merged records beside another datacenter → each is owed once, until it arrives', async t => {
  const from = new Rig(t, { seed: 9, hosts: 1, uidFirst: 5_000 })
  await from.write(20)
  const rig = new Rig(t, { seed: 10, hosts: 2, datacenters: 2 })
  const owed = () => rig.records().filter(([key]) => key > owedStart && key < owedEnd).length
  await rig.write(5)
  rig.wait(1_000)
  for (const name of ['h3', 'h4']) rig.cluster.stop(name)
  const { figures } = await rig.restore(await from.backUp(), false, from.directory)
  t.same([figures.new, figures.merged, owed()], [15, 5, 20])
  for (const name of ['h3', 'h4']) rig.cluster.start(name)
  t.ok(rig.cluster.simulation.runUntil(() => owed() === 0, 30_000, 100))
  t.equal((await rig.read('h3', keyOfText('b', 'k0'), {})).length, 2)
})

t.test('a join begins after the start of a mirror → the mirror stops', async t => {
  const rig = new Rig(t, { seed: 11, hosts: 3 })
  await rig.write(5)
  const requests = rig.cutRequests('h1')
  const [cut, begun] = [await rig.backUp(), await requests.begin()]
  requests.begin = async () => begun
  rig.cluster.kill('h3', false)
  rig.launch(1)
  rig.wait(20_000)
  await t.rejects(rig.restore(cut, true, rig.directory, requests), /the ring is changing for h4/)
})

t.test('a host of an earlier release ignores the owed writes of a page → the page is not accepted', async t => {
  const requests = new CutRequests({ admin: async () => ({ pairs: [], next: null, corrupt: [], oversized: [] }) })
  const wanted = { partition: 0, epoch: '', after: undefined, from: ['h1'], hints: [], bucket: undefined, pairsMax: 64 }
  await requests.page({ ...wanted, owing: [] })
  await t.rejects(requests.page({ ...wanted, owing: ['h2'] }), /a release that cannot back up writes/)
})

t.test('a datacenter retires → plans hold that up early, it takes no restore, and its groups can be removed later', async t => {
  const rig = new Rig(t, { seed: 12, hosts: 1, datacenters: 3 })
  const group = { bucket: 'b', prefix: '', group: 'mailers' }
  const step = (cursor = '') => rig.admin('h2', 'handover', { datacenter: 'dc1', cursor })
  const refusedByPlanAt = async (host: string): Promise<void> => {
    await rig.admin(host, 'plan.stage', { change: 'weight', host, weight: 2 })
    await t.rejects(step(), /has a plan/)
    await rig.admin(host, 'plan.abort', {})
    rig.wait(2_000)
  }
  await refusedByPlanAt('h3')
  await rig.write(5)
  await rig.cutRequests('h1').restoreGroup(group)
  const cut = await rig.backUp()
  let shown = await step()
  for (let steps = 0; shown.cursor !== null && steps < 200; steps++) {
    rig.wait(200)
    shown = await step(shown.cursor)
  }
  t.same(shown.waits_for, [])
  await refusedByPlanAt('h2')
  await t.rejects(rig.restore(cut, false), /dc1 is being removed/)
  rig.cluster.stop('h1')
  rig.wait(20_000)
  t.equal((await rig.admin('h2', 'remove-datacenter', { datacenter: 'dc1' })).warning, undefined)
  rig.wait(2_000)
  t.same(
    (await rig.admin('h2', 'groups', {})).groups.map(each => each.group),
    ['mailers']
  )
  await rig.admin('h2', 'group-remove', group)
  t.same(await rig.cutRequests('h2').groups(), [])
})
