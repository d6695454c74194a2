import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../targets/waiting.ts'

/** A host that has used up its share stands still for the rest of a period, so the period is short. */
const periodUs = 10_000
/** The kernel accepts no quota below a millisecond. */
export const shareMin = 1_000 / periodUs

/** A control group for each host, which limits it and its child processes to a share of a core. See cgroups(7). */
export class CpuLimits {
  readonly #top: string
  readonly #isVersion1: boolean
  readonly #groups = new Map<number, string>()
  readonly #share: number

  /** @param top where the control groups are mounted */
  constructor(share: number, top = '/sys/fs/cgroup') {
    this.#top = top
    this.#isVersion1 = existsSync(join(top, 'cpu', 'cpu.cfs_quota_us'))
    this.#share = share
  }

  /** Tries to create a limit. @returns why that failed; undefined if it worked */
  static async whyUnavailable(top?: string): Promise<string | undefined> {
    if (process.platform !== 'linux') return 'this is not Linux'
    const limits = new CpuLimits(shareMin, top)
    try {
      limits.limit(0, [])
      return undefined
    } catch (error) {
      return (error as Error).message
    } finally {
      await limits.remove()
    }
  }

  /** Moves processes into the group of a host. Processes that they start later belong to it too. */
  limit(host: number, pids: readonly number[]): void {
    const group = this.#groups.get(host) ?? this.#create(host)
    for (const pid of pids) writeSetting(group, 'cgroup.procs', pid)
  }

  /** Removes the groups, as soon as their processes have ended. */
  async remove(): Promise<void> {
    const groups = [...this.#groups.values()]
    this.#groups.clear()
    for (const group of groups) await until(`${group} has no processes`, () => tryRemoving(group))
  }

  #create(host: number): string {
    const group = join(this.#parent(), `carillon-${process.pid}-${host}`)
    mkdirSync(group)
    this.#groups.set(host, group)
    const quotaUs = Math.round(this.#share * periodUs)
    const settings = this.#isVersion1
      ? { 'cpu.cfs_period_us': periodUs, 'cpu.cfs_quota_us': quotaUs }
      : { 'cpu.max': `${quotaUs} ${periodUs}` }
    for (const [file, value] of Object.entries(settings)) writeSetting(group, file, value)
    return group
  }

  #parent(): string {
    const top = this.#top
    // In version 2, a group with processes cannot have limited children, so the group of this process does not qualify.
    if (!this.#isVersion1) return top
    const own = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? ''
    // A container sees its own group at the top, although its path is that of the machine.
    return existsSync(join(top, 'cpu', own)) ? join(top, 'cpu', own) : join(top, 'cpu')
  }
}

/** Fails if the kernel has not created the file, as in a folder that is no control group. */
function writeSetting(group: string, file: string, value: string | number): void {
  writeFileSync(join(group, file), String(value), { flag: 'r+' })
}

function tryRemoving(group: string): boolean {
  try {
    rmdirSync(group)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false
    throw error
  }
}
