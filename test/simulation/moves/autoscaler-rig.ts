import type { HostMessage } from '../../../actors/membership/host-protocol.ts'
import type { ScaleOrder, ScaleSettings } from '../../../actors/moves/autoscaler-protocol.ts'
import type { LoadSample } from '../../../model/autoscale/load.ts'
import { fault } from '../../../model/fault.ts'
import type { Behaviour, SupervisorSpec } from '../../../runtime/actor.ts'
import { SimulatedCluster, type SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'

export const settings: ScaleSettings = {
  hostsMin: 3,
  hostsMax: 5,
  targets: { utilization: 0, cpu: 0.6, requestsPerSecond: 0, p99Ms: 0, disk: 0 },
  shrinkBelow: 0.7,
  growLooks: 3,
  shrinkLooks: 5,
  cooldownMs: 10_000,
  waitMs: 60_000,
  vetoMs: 120_000,
  periodMs: 1_000
}

/** `zones`: those of the first hosts. */
type RigOptions = Partial<SimulationOptions> & { readonly zones?: readonly string[] }

/** Simulated hosts with an autoscaler. The rig sets their load, and starts the machines that the autoscaler requests. */
export class AutoscalerRig {
  /** CPU that all requests need together, in cores. */
  load = 0
  readonly orders: { readonly atMs: number; readonly by: string; readonly order: ScaleOrder }[] = []
  readonly cluster: SimulatedCluster
  /** Requested machines never start. */
  isOutOfMachines = false
  /** New hosts wait until a plan includes their join. */
  doNewcomersWait = false
  /** What becomes of the next orders; all later ones succeed. */
  readonly failures: ('refused' | 'lost')[] = []
  readonly #used = new Map<string, { seconds: number; atMs: number }>()

  constructor(seed: number, hosts: number, healAfterMs = 0, { zones = [], ...options }: RigOptions = {}) {
    this.cluster = new SimulatedCluster({ seed, hosts, partitions: 16, threads: 1, autoscale: settings, healAfterMs, ...options })
    for (const [at, zone] of zones.entries()) this.cluster.machines[at]!.settings = { zone }
    for (const { name } of this.cluster.machines) this.start(name)
  }

  get up(): number {
    return this.cluster.present.filter(({ isRunning, hasLeft }) => isRunning && !hasLeft).length
  }

  start(name: string): void {
    this.cluster.start(name)
    this.reportLoadOf(name)
  }

  reportLoadOf(name: string): void {
    this.cluster.host(name).thread('main', { resources: () => this, tree: inspectorTree })
  }

  cpuOf(_name: string): number {
    return this.load / Math.max(1, this.up)
  }

  sampleOf(name: string, atMs: number): LoadSample {
    const before = this.#used.get(name) ?? { seconds: 0, atMs }
    const seconds = before.seconds + ((atMs - before.atMs) / 1_000) * this.cpuOf(name)
    this.#used.set(name, { seconds, atMs })
    return { atMs, requests: 0, refused: 0, bounds: [], took: [0], cpuSeconds: seconds, cores: 1, diskBytes: 0, diskUsedBytes: 0 }
  }

  take(by: string, order: ScaleOrder, atMs: number): void {
    this.orders.push({ atMs, by, order })
    if (order.left !== '' || this.isOutOfMachines) return
    const { simulation } = this.cluster
    for (const [more, zone] of order.zones!.entries())
      simulation.at(this.cluster.clock.now() + 500 + more * 3_000, () =>
        this.start(Object.assign(this.cluster.add({ asksFirst: this.doNewcomersWait }), { settings: { zone } }).name)
      )
  }

  /** Runs until `holds` returns true, for `seconds` at most. @returns whether it did */
  until(holds: () => boolean, seconds: number): boolean {
    for (let second = 0; second < seconds && !holds(); second++) this.cluster.clock.advance(1_000)
    return holds()
  }
}

const inspector: Behaviour<undefined, HostMessage, undefined, AutoscalerRig> = {
  kind: 'host-inspector',
  start: () => undefined,
  receive(_, message, context) {
    if (message.kind === 'measure-load')
      context.send(message.replyTo, { kind: 'host-load', sample: context.resources.sampleOf(context.host, context.now()) })
    if (message.kind !== 'scale') return
    context.resources.take(context.host, message.order, context.now())
    const failure = context.resources.failures.shift()
    if (failure === 'refused')
      context.send(message.replyTo, { kind: 'refused', fault: fault('unavailable', 'not now'), epoch: '' })
    if (failure === undefined) context.send(message.replyTo, { kind: 'scaled' })
  }
}

const inspectorTree: SupervisorSpec = {
  type: 'supervisor',
  name: 'main',
  strategy: 'one-for-one',
  intensity: 5,
  periodMs: 30_000,
  children: [{ type: 'actor', name: 'host', behaviour: inspector }]
}
