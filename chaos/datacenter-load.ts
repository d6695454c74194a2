import { Load } from './load.ts'
import { consistentKinds } from './options.ts'
import type { Stage } from './scenario.ts'
import type { Tally } from './tally.ts'

interface Phase {
  readonly name: string
  readonly isServing: boolean
  /** Results for each datacenter: of clients that know all its hosts, and of those that know only one. */
  readonly tallies: ReadonlyMap<string, { readonly free: Tally; readonly bound: Tally }>
}

/**
 * Load at `local_quorum` in each datacenter, from clients that only know its hosts. The keys of the set workload are shared by
 * all.
 */
export class DatacenterLoad {
  readonly #stage: Stage
  readonly #loads: ReadonlyMap<string, Load>
  readonly #phases: Phase[] = []

  private constructor(stage: Stage, loads: ReadonlyMap<string, Load>) {
    this.#stage = stage
    this.#loads = loads
  }

  /** @param label distinguishes the random choices of one load from those of the next */
  static async start(stage: Stage, label: string, datacenters = stage.cluster.datacenters): Promise<DatacenterLoad> {
    const { options, cluster, ledger, random } = stage
    const loads = new Map<string, Load>()
    for (const dc of datacenters) {
      const load = await Load.start({
        hosts: cluster.hostsOf(dc),
        side: `${dc}-`,
        level: 'local_quorum',
        // A consistent bucket is decided in one datacenter.
        kinds: options.workloads.filter(kind => !consistentKinds.includes(kind)),
        clients: Math.ceil(options.clients / cluster.datacenters.length),
        keys: options.keys,
        pauseMs: options.pauseMs,
        random: random.fork(`${label} ${dc}`),
        ledger,
        areFree: false
      })
      loads.set(dc, load)
    }
    return new DatacenterLoad(stage, loads)
  }

  /**
   * Ends a phase and assigns everything counted so far to it. An operation belongs to the phase in which it began.
   * @param isServing whether no operation of the phase may fail
   */
  phase(name: string, isServing: boolean): void {
    const tallies = new Map([...this.#loads].map(([dc, { free, bound }]) => [dc, { free, bound }]))
    for (const load of this.#loads.values()) load.phase()
    this.#phases.push({ name, isServing, tallies })
  }

  /**
   * Ends the load, prints the figures of each phase, and reports failures in phases that allow none.
   * @param allowed datacenters whose operations may fail
   */
  async stop(allowed: readonly string[] = []): Promise<void> {
    const { report } = this.#stage
    await Promise.all([...this.#loads.values()].map(load => load.stop()))
    report.violate(...[...this.#loads.values()].flatMap(({ violations }) => violations))
    for (const { name, isServing, tallies } of this.#phases) {
      for (const [dc, { free, bound }] of tallies) {
        report.figure(`${name}, ${dc}`, { all_hosts: free.figures(), one_host: bound.figures() })
        const failed = free.failed + bound.failed
        if (isServing && !allowed.includes(dc) && failed > 0)
          report.violate(`D6: ${failed} operations of ${dc} at local_quorum failed: ${name}`)
        if (isServing && !allowed.includes(dc) && free.succeeded + bound.succeeded === 0)
          report.violate(`D6: no operation of ${dc} succeeded: ${name}`)
      }
    }
  }
}
