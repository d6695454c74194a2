import { availableParallelism } from 'node:os'
import t from 'tap'
import { usableCores } from '../../bus/server/usable-cores.ts'

const status = (list: string): string => `Name:\tnode\nCpus_allowed:\tff\nCpus_allowed_list:\t${list}\n`

const machines: readonly { readonly name: string; readonly files: object; readonly cores: number }[] = [
  { name: 'no limit', cores: 64, files: { proc: { self: { status: status('0-63'), cgroup: '0::/\n' } } } },
  { name: 'an affinity to 5 of the cores', cores: 5, files: { proc: { self: { status: status('0-3,8'), cgroup: '' } } } },
  {
    name: 'an affinity to cores of which some are offline',
    cores: 3,
    files: {
      proc: { self: { status: status('2-63'), cgroup: '0::/\n' } },
      sys: { devices: { system: { cpu: { online: '0-3,6\n' } } } }
    }
  },
  {
    name: 'a pod with a CPU limit of 2500m',
    cores: 2.5,
    files: {
      proc: { self: { status: status('0-63'), cgroup: '0::/\n' } },
      sys: { fs: { cgroup: { 'cpu.max': '250000 100000\n', 'cpu.weight': '1\n' } } }
    }
  },
  {
    name: 'a unit without a quota in a slice that has one',
    cores: 4,
    files: {
      proc: { self: { status: status('0-15'), cgroup: '0::/system.slice/carillon.service\n' } },
      sys: {
        fs: {
          cgroup: { 'system.slice': { 'cpu.max': '400000 100000\n', 'carillon.service': { 'cpu.max': 'max 100000\n' } } }
        }
      }
    }
  },
  {
    name: 'cgroups v1 in a container, whose path is that of the machine',
    cores: 2,
    files: {
      proc: { self: { status: status('0-7'), cgroup: '4:memory:/kubepods/pod1\n3:cpu,cpuacct:/kubepods/pod1\n' } },
      sys: { fs: { cgroup: { cpu: { 'cpu.cfs_quota_us': '200000\n', 'cpu.cfs_period_us': '100000\n' } } } }
    }
  },
  {
    name: 'cgroups v1 without a limit',
    cores: 8,
    files: {
      proc: { self: { status: status('0-7'), cgroup: '3:cpu,cpuacct:/\n' } },
      sys: { fs: { cgroup: { cpu: { 'cpu.cfs_quota_us': '-1\n', 'cpu.cfs_period_us': '100000\n' } } } }
    }
  },
  { name: 'not Linux', cores: availableParallelism(), files: {} }
]

for (const { name, files, cores } of machines)
  t.test(`usable cores: ${name} → ${name === 'not Linux' ? 'as Node reports' : cores}`, async t => {
    t.equal(usableCores(t.testdir(files as Parameters<typeof t.testdir>[0])), cores)
  })
