// test: slow, seconds 300
import t from 'tap'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { type ChangesPulled, feedServerOf } from '../../../actors/feed/feed-protocol.ts'
import { addressOf, type Message, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { LoadSample } from '../../../model/autoscale/load.ts'
import { forwardedShare } from '../../../model/capacity/request-cost.ts'
import { keyOfText } from '../../../model/key.ts'
import { ringOf } from '../../../model/ring/ring.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { plainPut } from '../../../simulation/clients/plain-put.ts'
import { AutoscalerRig, settings } from './autoscaler-rig.ts'
import { pull, shown } from '../feeds/feed-rig.ts'
import { SimulatedClient } from '../serving-cluster.ts'

const partitions = 16
const autoscale = {
  ...settings,
  hostsMax: 9,
  cooldownMs: 4_000,
  shrinkLooks: 3,
  stopsLastOnly: true,
  targets: { ...settings.targets, disk: 0.7 }
}

/** The CPU and the data of each host follow its part of the ring. Its files never shrink. */
class ZonedRig extends AutoscalerRig {
  /** A whole copy of the data, in percent of a disk. */
  data = 0
  owners: readonly (readonly string[])[] = []
  /** The fewest zones that a partition has been in. */
  zonesMin = 3
  readonly #files = new Map<string, number>()

  get size(): number {
    return new Set(this.owners.flat()).size
  }

  /** `load` is the CPU of each of three hosts. The price of a hop is the rig's own, which the autoscaler does not know. */
  override cpuOf(name: string): number {
    const cost = 1 + 0.8 * forwardedShare({ caller: 'nats', hosts: this.size, threads: 1, n: 3 })
    return this.load * cost * this.#shareOf(name)
  }

  override sampleOf(name: string, atMs: number): LoadSample {
    const live = this.data * this.#shareOf(name)
    const bytes = Math.max(live, this.#files.get(name) ?? 0)
    this.#files.set(name, bytes)
    const files = { data_bytes: bytes, data_free_bytes: bytes - live }
    return { ...super.sampleOf(name, atMs), diskBytes: 100, diskUsedBytes: bytes, files }
  }

  /** Runs under a steady load. @returns each size that the ring has had */
  steady(load: number, data: number, seconds: number): number[] {
    Object.assign(this, { load, data })
    const sizes: number[] = []
    this.until(() => {
      const { members, cluster } = this.cluster.machine('h1').saved!
      this.owners = ringOf(members, cluster).owners
      for (const names of this.owners)
        this.zonesMin = Math.min(this.zonesMin, new Set(names.map(name => this.cluster.machine(name).settings!.zone)).size)
      if (sizes.at(-1) !== this.size) sizes.push(this.size)
      return false
    }, seconds)
    return sizes
  }

  #shareOf(name: string): number {
    return this.owners.filter(names => names.includes(name)).length / partitions
  }
}

interface Program {
  position: string
  sent: number
  isWriting: boolean
  readonly written: number[]
  readonly followed: Set<string>
  readonly faults: unknown[]
}

const door = threadAddressOf('h1', 'data-0')

/** Writes a new key every two seconds, and follows the bucket. */
const writerAndFollower: Behaviour<Program, StoreReply | ChangesPulled | { kind: 'write' } | { kind: 'pull' }, Program> = {
  kind: 'program',
  start(program, context) {
    context.after(0, { kind: 'write' })
    context.after(0, { kind: 'pull' })
    return program
  },
  receive(program, message, context) {
    if (message.kind === 'write') {
      const name = `${++program.sent}`
      const put = plainPut({ key: keyOfText('b', name), value: Buffer.from(name), replyTo: context.replyRef(program.sent) })
      context.send<Message>(refTo(addressOf(door, 'coordinator')), put, 5_000)
      if (program.isWriting) context.after(2_000, message)
    } else if (message.kind === 'pull') {
      const asked = {
        kind: 'pull-changes',
        bucket: 'b',
        prefix: '',
        since: program.position,
        waitMs: 5_000,
        replyTo: context.replyRef(0)
      }
      context.send<Message>(refTo(feedServerOf(door)), asked, 20_000)
    } else if (message.kind === 'changes-pulled') {
      for (const change of shown(message.changes)) program.followed.add(change)
      if (message.gap !== undefined) program.faults.push(message.gap)
      program.position = message.position
      context.after(1_000, { kind: 'pull' })
    } else if (message.kind === 'written') program.written.push(context.correlation)
    else program.faults.push(message)
  }
}

/** CPU of each of three hosts, and percent of a disk, at each day's peak. One peak is of data alone, and one needs the maximum. */
const peaks = [
  [0.63, 20],
  [0.65, 30],
  [0.1, 80],
  [0.62, 20],
  [1.2, 40],
  [0.64, 75],
  [0.61, 10]
] as const

t.test(
  'autoscaler: a week with a daily peak, three zones and a followed bucket → whole teams come and go, and no step is undone',
  async t => {
    const rig = new ZonedRig(7, 3, 0, { zones: ['a', 'b', 'c'], partitions, autoscale, placement: 'teams' })
    const { cluster } = rig
    cluster.clock.advance(15_000)
    const { position } = pull(cluster, 'h1', '')
    const program: Program = { position, sent: 0, isWriting: true, written: [], followed: new Set(), faults: [] }
    cluster.simulation.host('program').thread('client', { tree: treeOf(writerAndFollower, program) })
    for (const [day, [load, data]] of peaks.entries()) {
      const teams = load > 1 ? 3 : 2
      const rising = rig.steady(load, data, (teams - 1) * 55)
      t.strictSame(
        [rising, rig.size],
        [rising.toSorted((a, b) => a - b), 3 * teams],
        `day ${day + 1}: it grows, ${rising.join(' ')}`
      )
      t.equal(new Set(rig.owners.map(names => names.toSorted().join())).size, teams, 'the teams are whole')
      t.strictSame(rig.steady(0.7 * load, 0.7 * data, 15), [3 * teams], 'no zone can spare a host yet')
      t.strictSame(rig.steady(0.1, 10, (teams - 1) * 60), [9, 8, 7, 6, 5, 4, 3].slice(9 - 3 * teams), 'it shrinks at night')
    }
    program.isWriting = false
    cluster.clock.advance(20_000)
    t.equal(rig.zonesMin, 3, 'no zone ever had two replicas of a partition')
    t.strictSame(
      rig.orders.flatMap(({ order }) => order.zones!.toSorted().join('') || []),
      Array(8).fill('abc')
    )
    t.strictSame(
      rig.orders.flatMap(({ order }) => order.left || []).sort(),
      cluster.machines
        .slice(3)
        .map(({ name }) => name)
        .sort()
    )
    t.strictSame([program.faults, cluster.crashes, program.written.length], [[], [], program.sent])
    t.strictSame(
      program.written.filter(key => !program.followed.has(`put ${key} ${key}`)),
      [],
      'the follower got each write'
    )
    const client = new SimulatedClient(cluster, partitions)
    t.strictSame(
      program.written.filter(key => client.values('h2', keyOfText('b', `${key}`))?.join() !== `${key}`),
      [],
      'none is lost'
    )
  }
)
