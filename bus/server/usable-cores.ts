import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'

/**
 * Number of cores that this process may use. It is a fraction if a container has a fractional limit. Node's own function ignores
 * the limit (before 22.10) or mistakes a pod's CPU request for it (since then).
 * @param root folder that contains `proc` and `sys`
 */
export function usableCores(root = '/'): number {
  const allowed = /^Cpus_allowed_list:\s*(\S+)$/m.exec(kernelFile(root, 'proc/self/status'))?.[1]
  if (allowed === undefined) return Math.min(availableParallelism(), ...quotas(root))
  // The allowed cores include those that are offline, such as the ones that a virtual machine could still be given.
  const online = coresIn(kernelFile(root, 'sys/devices/system/cpu/online'))
  const cores = coresIn(allowed)
  return Math.min(cores.filter(core => online.includes(core)).length || cores.length, ...quotas(root))
}

/** The cores in a list such as `0-3,8`. */
function coresIn(list: string): number[] {
  return [...list.matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, first, last = first]) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, index) => Number(first) + index)
  )
}

/** CPU limits of the process's control group and its parents. */
function quotas(root: string): number[] {
  return controlGroups(root, 'cpu').flatMap(({ version, folder }) => {
    const limit =
      version === 2
        ? kernelFile(folder, 'cpu.max').split(' ')
        : ['cpu.cfs_quota_us', 'cpu.cfs_period_us'].map(name => kernelFile(folder, name))
    const [quota = Number.NaN, period = Number.NaN] = limit.map(Number)
    return quota > 0 && period > 0 ? [quota / period] : []
  })
}

interface ControlGroup {
  readonly version: 1 | 2
  readonly folder: string
}

/** The process's control group and its parents. In a container, the path may be that on the machine, so some may not exist. */
export function controlGroups(root: string, controller: 'cpu' | 'memory'): ControlGroup[] {
  const found: ControlGroup[] = []
  for (const [, controllers = '', group = ''] of kernelFile(root, 'proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    const version = controllers === '' ? 2 : 1
    if (version === 1 && !controllers.split(',').includes(controller)) continue
    const top = join(root, 'sys/fs/cgroup', version === 1 ? controller : '')
    const parts = group.split('/').filter(part => part !== '')
    for (let depth = parts.length; depth >= 0; depth--) found.push({ version, folder: join(top, ...parts.slice(0, depth)) })
  }
  return found
}

/** The text of a file; empty if this system does not have it. */
export function kernelFile(folder: string, path: string): string {
  try {
    return readFileSync(join(folder, path), 'utf8')
  } catch {
    return ''
  }
}
