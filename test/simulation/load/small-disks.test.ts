// test: slow, seconds 300
import t from 'tap'
import { fits } from '../../patterns.ts'
import { noticedMs, SmallDisks, value } from './small-disks-rig.ts'

for (const type of ['plain', 'consistent'] as const)
  t.test(`small disks: ${type} values fill one of 3 → refusal and health name it, and a clear ends that`, async t => {
    const rig = new SmallDisks([2_000, 2_000, 800], { threads: 8 })
    await rig.site.admin('h1', 'bucket-set', { bucket: 'b', properties: { type } })
    rig.site.wait(3_000)
    const errors = await rig.fill('b', 400)
    fits(t, errors.at(-1), { code: 'storage_full', outcome: 'refused', message: /h3 \(8\d % full\)\. Delete keys, enlarge/ })
    fits(t, await rig.reasons(), [{ code: 'no_room', full: ['h3'], blocking: ['h3'], partitions: 16 }])
    await rig.clear('b')
    rig.site.wait(noticedMs)
    t.same([await rig.fill('b', 20), await rig.reasons(), rig.peakShare < 0.92], [[], [], true])
  })

t.test('small disks: one of 3 hosts is down → puts work until one other is above its mark, and deletes go on', async t => {
  const rig = new SmallDisks([2_000, 300, 2_000])
  rig.kill('h3')
  t.same(await rig.fill('b', 100), [])
  fits(t, (await rig.fill('b', 60)).at(-1), { code: 'storage_full', message: /1 of 2.*h2 .*while h3 is down: start it/ })
  t.ok(rig.peakShare < 0.85)
  await rig.delete('b', 0)
})

t.test('small disks: the host that blocks puts goes down → the others take them again', async t => {
  const rig = new SmallDisks([2_000, 2_000, 300])
  t.not((await rig.fill('b', 140)).length, 0)
  rig.kill('h3')
  t.same(await rig.fill('b', 20), [])
})

t.test('small disks: another program nearly fills one → all puts succeed, a clear works, and it catches up later', async t => {
  const rig = new SmallDisks([2_000, 2_000, 600])
  const { disk } = rig.cluster.machine('h3')
  await rig.fill('old', 160)
  disk.otherBytes = disk.freeBytes - 70_000
  t.same(await rig.fill('b', 80), [])
  t.ok(disk.freeBytes > 20_000)
  await rig.clear('old')
  rig.site.wait(120_000)
  t.ok(disk.dataBytes > 160_000 && disk.dataBytes < 200_000)
})

for (const freeBytes of [30_000, 0])
  t.test(
    `small disks: another program leaves one ${freeBytes} bytes → conditions, votes, listings and clears go around it`,
    async t => {
      const rig = new SmallDisks([2_000, 2_000, 600])
      const { site, cluster } = rig
      await site.admin('h1', 'bucket-set', { bucket: 'votes', properties: { type: 'consistent' } })
      const { disk } = cluster.machine('h3')
      disk.otherBytes = disk.freeBytes - freeBytes
      site.wait(noticedMs)
      await site.describe('h1')
      for (const name of ['plain', 'votes']) {
        const bucket = site.store.bucket(name)
        for (let key = 0; key < 30; key++) await site.during(bucket.create(`k${key}`, value))
        const count = async (keys = 0): Promise<number> => {
          for await (const _ of bucket.keys()) keys++
          return keys
        }
        t.equal(await site.during(count()), 30)
        t.ok(disk.freeBytes >= freeBytes / 2, `${disk.freeBytes} bytes are left`)
        await rig.clear(name)
        t.equal(await site.during(count()), 0)
      }
    }
  )

for (const end of ['expire', 'are cleared'])
  t.test(
    `small disks: a host has missed more than fits, in hints → it stops in time, and all goes once the values ${end}`,
    async t => {
      const rig = new SmallDisks([3_000, 3_000, 3_000, 400])
      rig.kill('h4')
      t.same(await rig.fill('b', 600, end === 'expire' ? { ttl: 90 } : {}), [])
      rig.start('h4')
      t.ok(rig.shareOf('h4') > 0.9)
      if (end !== 'expire') await rig.clear('b')
      t.ok(rig.drainsTo(0.02))
      t.ok(rig.peakShare < 0.99, `peak: ${rig.peakShare}`)
    }
  )

t.test('small disks: a host has missed more sets of elements than fit → all go once they expire', async t => {
  const rig = new SmallDisks([2_000, 2_000, 200])
  const { site } = rig
  await site.admin('h1', 'bucket-set', { bucket: 'b', properties: { type: 'set', ttl: 90 } })
  rig.kill('h3')
  for (let key = 0; key < 300; key++) await site.during(site.store.bucket('b').apply(`k${key}`, { add: [value.slice(1_200)] }))
  rig.start('h3')
  site.wait(noticedMs)
  t.ok(rig.shareOf('h3') > 0.9)
  t.ok(rig.drainsTo(0.1))
})

t.test('small disks: values expire while one is full to its last byte → the others gain no further tombstones', async t => {
  const rig = new SmallDisks([2_000, 2_000, 600])
  await rig.fill('b', 40, { ttl: 20 })
  const { disk } = rig.cluster.machine('h3')
  disk.otherBytes = disk.bytes
  rig.site.wait(120_000)
  const share = rig.shareOf('h1')
  rig.site.wait(60_000)
  t.ok(rig.shareOf('h1') <= share)
  disk.otherBytes = 0
  t.ok(rig.drainsTo(0.02))
})

t.test('small disks: a datacenter has missed more than fits → its disks stop in time, and a clear frees them', async t => {
  const rig = new SmallDisks([3_000, 3_000, 3_000, 9_000, 9_000, 9_000], { datacenters: 2 })
  // As on a real disk, the room for deletes exceeds the pages that are in flight: 600 of the 800 KB that are free.
  for (const host of ['h4', 'h5', 'h6']) rig.cluster.machine(host).disk.otherBytes = 8_200_000
  for (const host of ['h4', 'h5', 'h6']) rig.kill(host)
  t.same(await rig.fill('b', 440), [])
  for (const host of ['h4', 'h5', 'h6']) rig.start(host)
  t.ok(rig.cluster.machine('h4').room.declinesValues)
  await rig.clear('b')
  t.ok(rig.drainsTo(0.02))
  t.ok(rig.peakShare < 0.99, `peak: ${rig.peakShare}`)
})

t.test(
  'small disks: writes fill a disk in another datacenter → they are refused here, and resume after their expiry',
  async t => {
    const rig = new SmallDisks([2_000, 2_000, 2_000, 2_000, 2_000, 400], { datacenters: 2 })
    for (let second = 0; second < 20; second++, rig.site.wait(1_000)) await rig.fill('b', 10, { ttl: 40 })
    fits(t, (await rig.fill('b', 2)).at(-1), { code: 'storage_full', message: /not enough free space on h6/ })
    t.ok(rig.drainsTo(0.1))
    rig.site.wait(noticedMs)
    t.same([await rig.fill('b', 10), rig.peakShare < 0.99], [[], true])
  }
)

t.test('small disks: a leave in another datacenter lacks room → health says so here', async t => {
  const rig = new SmallDisks(Array(8).fill(2_000), { datacenters: 2 })
  await rig.fill('b', 100)
  const [full, leaver] = (await rig.site.describe('h1')).view.others![0]!.hosts.map(({ name }) => name) as [string, string]
  const { disk } = rig.cluster.machine(full)
  disk.otherBytes = disk.freeBytes - 150_000
  await rig.site.admin(full, 'plan.stage', { change: 'leave', host: leaver })
  await rig.site.admin(full, 'plan.commit', { ignore_room: true })
  rig.site.wait(noticedMs)
  fits(
    t,
    (await rig.reasons()).filter(({ code }) => code === 'move_lacks_room'),
    [{ host: full, change: 'ring' }]
  )
})
