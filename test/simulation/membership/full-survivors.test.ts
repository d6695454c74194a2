import t from 'tap'
import { periodDefaults } from '../../../actors/ring/periods.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { SmallDisks, value } from '../load/small-disks-rig.ts'

const periods = { ...periodDefaults, floors: { roundMs: 2_000, pauseMsMax: 5_000 }, eraserMs: 2_000, graceMs: 1_000 }

/** Other files grow until this share of the disk is in use. The mark is at 80 %, and transfers stop at 90 %. */
function fillTo(rig: SmallDisks, host: string, share: number): void {
  const { disk } = rig.cluster.machine(host)
  disk.otherBytes = Math.round(share * disk.bytes) - disk.dataBytes
  rig.site.wait(3_000)
}

async function removesThird({ site, cluster }: SmallDisks): Promise<boolean> {
  await site.admin('h1', 'remove', { host: 'h3', accept_loss: true })
  const isOut = () => cluster.machine('h1').saved!.members.some(({ name, state }) => name === 'h3' && isGone(state))
  return cluster.simulation.runUntil(isOut, 30_000, 500)
}

t.test('remove: 1 of 3 hosts is down, and the others have only the room for deletes → they erase, and serve again', async t => {
  const rig = new SmallDisks([300, 300, 300], { periods })
  await rig.fill('kept', 10)
  rig.kill('h3')
  t.ok((await rig.fill('sessions', 130, { ttl: 5 })).length > 0, 'the disks have reached their marks')
  for (const host of ['h1', 'h2']) fillTo(rig, host, 0.97)
  t.ok(await removesThird(rig))
  t.ok(rig.drainsTo(0.15))
  rig.site.wait(5_000)
  t.same(await rig.fill('sessions', 20), [])
  t.equal((await rig.site.during(rig.site.store.bucket('kept').get('k9')))?.value, value)
  t.same(rig.cluster.crashes, [])
})

for (const [missed, outcome] of [
  [2, 'it fetches them'],
  [100, 'the change waits, and leaves room for deletes']
] as const)
  t.test(`remove: a full survivor has declined ${missed} values → ${outcome}`, async t => {
    const rig = new SmallDisks([1_000, 1_000, 1_000], { periods })
    fillTo(rig, 'h2', 0.95)
    t.same(await rig.fill('kept', missed), [])
    const { disk } = rig.cluster.machine('h2')
    t.ok(disk.dataBytes < value.length, 'h2 has no value')
    rig.kill('h3')
    t.equal(await removesThird(rig), missed === 2)
    t.ok(disk.dataBytes > 2 * value.length)
    t.ok(disk.freeBytes > 15_000, `${disk.freeBytes} bytes are free`)
    t.same(rig.cluster.crashes, [])
  })
