import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'

/**
 * Number of cores that this process may use. It is a fraction if a container has a fractional limit. Node's own function ignores
 * the limit (before 22.10) or mistakes a pod's CPU request for it (since then).
 * @param root folder that contains `proc` and `sys`
 */
export function usableCores(root = '/'): number {
  const read = (path: string): string => {
    try {
      return readFileSync(join(root, path), 'utf8')
    } catch {
      return ''
    }
  }
  const allowed = /^Cpus_allowed_list:\s*(\S+)$/m.exec(read('proc/self/status'))?.[1]
  if (allowed === undefined) return Math.min(availableParallelism(), ...quotas(read))
  // The allowed cores include those that are offline, such as the ones that a virtual machine could still be given.
  const online = coresIn(read('sys/devices/system/cpu/online'))
  const cores = coresIn(allowed)
  return Math.min(cores.filter(core => online.includes(core)).length || cores.length, ...quotas(read))
}

/** The cores in a list such as `0-3,8`. */
function coresIn(list: string): number[] {
  return [...list.matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, first, last = first]) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, index) => Number(first) + index)
  )
}

/**
 * CPU limits of the process's control group and its parents, for cgroup versions 1 and 2. In a container, the path may be
 * relative to the machine.
 */
function quotas(read: (path: string) => string): number[] {
  const found: number[] = []
  for (const [, controllers = '', group = ''] of read('proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    if (controllers !== '' && !controllers.split(',').includes('cpu')) continue
    const parts = group.split('/').filter(part => part !== '')
    for (let depth = parts.length; depth >= 0; depth--) {
      const path = parts.slice(0, depth).join('/')
      const limit =
        controllers === ''
          ? read(join('sys/fs/cgroup', path, 'cpu.max')).split(' ')
          : ['cpu.cfs_quota_us', 'cpu.cfs_period_us'].map(name => read(join('sys/fs/cgroup/cpu', path, name)))
      const [quota = Number.NaN, period = Number.NaN] = limit.map(Number)
      if (quota > 0 && period > 0) found.push(quota / period)
    }
  }
  return found
}
