// test: slow
import t from 'tap'
import type { ScaleOrder } from '../../../actors/moves/autoscaler-protocol.ts'
import { replicasFor } from '../../../deploy/scale/kubernetes-actuator.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { AutoscalerRig, settings } from './autoscaler-rig.ts'

const healAfterMs = 20_000
const hostOf = (ordinal: number): string => `h${ordinal + 1}`
const podOf = (host: string): string => host.replace(/h(\d+)/, (_, number) => `set-${number - 1}`)

/** Starts a machine for each replica that the actuator adds, and never replaces one that is lost. */
class StatefulSetRig extends AutoscalerRig {
  replicas = this.cluster.machines.length

  constructor(seed: number, hosts: number, healToTwo = false) {
    super(seed, hosts, healAfterMs, { healToTwo, autoscale: { ...settings, stopsLastOnly: true } })
  }

  override take(_: string, order: ScaleOrder, atMs: number): void {
    const pods = { members: order.members.map(podOf), lost: order.lost!.map(podOf), left: podOf(order.left) }
    const replicas = replicasFor({ ...order, ...pods }, 'set', this.replicas) ?? this.replicas
    for (let ordinal = this.replicas; ordinal < replicas; ordinal++)
      this.cluster.simulation.at(atMs + 500, () => this.start(this.cluster.add().name))
    this.replicas = replicas
  }

  /** Runs until exactly these pods are members, all up, in a set of that size. */
  reaches(ordinals: readonly number[], replicas: number): boolean {
    const expected = ordinals
      .map(ordinal => `${hostOf(ordinal)} up`)
      .sort()
      .join()
    const members = () => this.cluster.machine(hostOf(ordinals[0]!)).saved?.members.filter(({ state }) => !isGone(state)) ?? []
    const shown = () => members().map(({ name, state }) => `${name} ${state}`)
    return this.until(() => shown().sort().join() === expected && this.replicas === replicas, 300)
  }
}

for (const lost of [0, 1, 2])
  t.test(`autoscaler: pod ${lost} of three is lost → it is replaced; the cluster grows, shrinks and takes it back`, async t => {
    const rig = new StatefulSetRig(lost + 1, 3)
    const others = [0, 1, 2].filter(ordinal => ordinal !== lost)
    t.ok(rig.reaches([0, 1, 2], 3))
    rig.cluster.kill(hostOf(lost), true)
    rig.cluster.clock.advance(healAfterMs)
    t.equal(rig.replicas, 3, 'no pod is requested before healing is due')
    t.ok(rig.reaches([...others, 3], 4), 'healed')
    rig.load = 9
    t.ok(rig.reaches([...others, 3, 4, 5], 6), 'grown')
    rig.load = 0
    t.ok(rig.reaches([...others, 3], 4), 'shrunk')
    rig.start(hostOf(lost))
    t.ok(rig.reaches([...others, lost, 3], 4), 'it has joined again')
    // The simulator has restarted it with an empty disk.
    rig.reportLoadOf(hostOf(lost))
    t.ok(rig.reaches([0, 1, 2], 3), 'as at first')
    t.strictSame(rig.cluster.crashes, [])
  })

t.test('autoscaler: the highest of five pods is lost → the cluster grows and shrinks past it', async t => {
  const rig = new StatefulSetRig(4, 5)
  rig.load = 9
  t.ok(rig.reaches([0, 1, 2, 3, 4], 5))
  rig.cluster.kill(hostOf(4), true)
  t.ok(rig.reaches([0, 1, 2, 3], 5), 'healed without a newcomer')
  t.ok(rig.reaches([0, 1, 2, 3, 5], 6), 'grown')
  rig.load = 0
  t.ok(rig.reaches([0, 1, 2], 3), 'shrunk')
  t.strictSame(rig.cluster.crashes, [])
})

for (const lost of [0, 2])
  t.test(`autoscaler: pod ${lost} of three is lost, and the others heal to two at once → a third is requested`, async t => {
    const rig = new StatefulSetRig(lost + 1, 3, true)
    const others = [0, 1, 2].filter(ordinal => ordinal !== lost)
    t.ok(rig.reaches([0, 1, 2], 3))
    rig.cluster.kill(hostOf(lost), true)
    // The rig measures no disk, so a row keeps the figures that its host has saved.
    const survivor = rig.cluster.machine('h2')
    rig.cluster.kill('h2', false)
    const members = survivor.saved!.members.map(row =>
      row.uid === survivor.uid ? { ...row, healing: { ...row.healing!, disk: { dataBytes: 0, roomBytes: 0 } } } : row
    )
    survivor.saved = { ...survivor.saved!, members }
    rig.start('h2')
    t.ok(rig.reaches(others, 3), 'healed to two')
    t.ok(rig.reaches([...others, 3], 4), 'grown')
    t.strictSame(rig.cluster.crashes, [])
  })

for (const [setting, afterMs, killed, orders] of [
  ['healing is off', 0, ['h2'], 0],
  ['two of three hosts are down', healAfterMs, ['h2', 'h3'], 0],
  ['the newcomer for healing never starts', healAfterMs, ['h2'], 2]
] as const)
  t.test(`autoscaler: ${setting} → ${orders} requests in twice waitMs`, async t => {
    const rig = new AutoscalerRig(5, 3, afterMs)
    rig.isOutOfMachines = true
    rig.cluster.clock.advance(20_000)
    for (const name of killed) rig.cluster.kill(name, true)
    rig.cluster.clock.advance(2 * settings.waitMs)
    t.equal(rig.orders.length, orders)
  })
