import t from 'tap'
import { fittingThreads, threadBytesOf } from '../../deploy/disk/host-room.ts'
import { usableMemory } from '../../deploy/machine/usable-memory.ts'

const machine = { bytes: 16_000, availableBytes: 9_000 }
const second = (max: number | 'max', current: number, stat = '') => ({
  'memory.max': `${max}\n`,
  'memory.high': 'max\n',
  'memory.current': `${current}\n`,
  'memory.stat': stat
})
const first = (limit: string) => ({
  memory: {
    'memory.limit_in_bytes': `${limit}\n`,
    'memory.usage_in_bytes': '2000\n',
    'memory.stat': 'inactive_file 1\nactive_file 2\ntotal_inactive_file 700\ntotal_active_file 500\n'
  }
})

for (const [name, cgroup, files, bytes, availableBytes] of [
  ['no limit', '0::/', second('max', 8_000), 16_000, 9_000],
  ['the file cache fills the limit', '0::/', second(1_000, 990, 'file 600\ninactive_file 200\nactive_file 400\n'), 1_000, 610],
  ['tmpfs fills the limit', '0::/', second(1_000, 990, 'file 600\nshmem 600\ninactive_file 0\nactive_file 0\n'), 1_000, 10],
  ['over memory.high', '0::/', { ...second('max', 900), 'memory.high': '800\n' }, 800, 0],
  ['a limit on the parent', '0::/pod/app', { pod: { ...second(3_000, 2_500), app: second('max', 100) } }, 3_000, 500],
  ['the machine has less left than the container', '0::/', second(12_000, 100), 12_000, 9_000],
  ['version 1, with a path of the machine', '4:memory:/docker/abc', first('2000'), 2_000, 1_200],
  ['version 1, no limit', '4:memory:/', first('9223372036854771712'), 16_000, 9_000]
] as const)
  t.test(`usable memory: ${name} → ${availableBytes} of ${bytes} bytes are available`, async t => {
    const root = t.testdir({ proc: { self: { cgroup: `${cgroup}\n` } }, sys: { fs: { cgroup: files } } })
    t.strictSame(usableMemory(root, machine), { bytes, availableBytes })
  })

t.test('default threads: cores, memory and the cache vary → as many as fit, from 1 to 64', async t => {
  for (const [cores, memoryMib, cacheMib, threads] of [
    [0.5, 8_192, 16, 1],
    [4, 2_048, 16, 3],
    [48, 200, 16, 1],
    [48, 1_024, 16, 4],
    [48, 4_096, 1_024, 3],
    [192, 500_000, 16, 64]
  ] as const)
    t.equal(fittingThreads(cores, memoryMib * 2 ** 20, cacheMib * 2 ** 20), threads, `${cores} cores, ${memoryMib} MiB`)
})

t.test('default budget: four threads, and the memory varies → they divide their share, within the bounds', async t => {
  const budget = { memoryShare: 1 / 10, bytesMin: 20, bytesMax: 100 }
  t.strictSame(
    [400, 2_010, 9_000].map(memoryBytes => threadBytesOf(budget, 4, memoryBytes)),
    [20, 50, 100]
  )
})
