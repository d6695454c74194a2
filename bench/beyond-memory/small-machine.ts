import { mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export interface MachineLimits {
  /** For heaps and the page cache together; 0: no limit. */
  readonly memoryMib: number
  /** Requests and MiB a second, each way; 0: no limit. */
  readonly iops: number
  readonly mibPerSecond: number
}

export interface DiskCounts {
  readonly reads: number
  readonly writes: number
}

/** `major:minor` of the device that holds a folder. */
function deviceOf(folder: string): string {
  const { dev } = statSync(folder)
  return `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`
}

/** Requests that the whole machine has sent to the device of a folder. */
export function diskCountsOf(folder: string): DiskCounts {
  const figures = readFileSync(`/sys/dev/block/${deviceOf(folder)}/stat`, 'utf8')
    .trim()
    .split(/\s+/)
  return { reads: Number(figures[0]), writes: Number(figures[4]) }
}

/** Control groups below those of this process, which imitate a small machine with a cloud volume. Needs root and cgroup v1. */
export class SmallMachine {
  readonly #groups: string[] = []

  /** @param folder lies on the device that is limited */
  constructor(name: string, folder: string, { memoryMib, iops, mibPerSecond }: MachineLimits) {
    if (memoryMib > 0) this.#limit('memory', name, { 'memory.limit_in_bytes': memoryMib * 2 ** 20 })
    const rates = Object.entries({ iops, bps: mibPerSecond * 2 ** 20 }).filter(([, most]) => most > 0)
    const files = ['read', 'write'].flatMap(way =>
      rates.map(([unit, most]) => [`blkio.throttle.${way}_${unit}_device`, `${deviceOf(folder)} ${most}`] as const)
    )
    if (files.length > 0) this.#limit('blkio', name, Object.fromEntries(files))
  }

  /** Words that run the rest of a command line on this machine. */
  get launcher(): string[] {
    return this.#groups.flatMap(group => ['sh', '-c', 'echo $$ >"$1" && shift && exec "$@"', 'sh', join(group, 'cgroup.procs')])
  }

  /** Its processes must have ended. */
  remove(): void {
    for (const group of this.#groups.splice(0)) rmdirSync(group)
  }

  #limit(controller: string, name: string, values: Readonly<Record<string, string | number>>): void {
    const own = new RegExp(`^\\d+:${controller}:(.*)$`, 'm').exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
    if (own === undefined) throw new Error(`there is no controller ${controller} of cgroup v1: set its limits to 0`)
    const group = join('/sys/fs/cgroup', controller, own, `carillon-${process.pid}-${name}`)
    mkdirSync(group)
    this.#groups.push(group)
    for (const [file, value] of Object.entries(values)) writeFileSync(join(group, file), String(value))
  }
}
