// test: alone, seconds 150
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { startCluster } from './cluster-rig.ts'

/** After Node 24, the program itself is larger, and malloc keeps more of the memory that V8 has freed. */
const limitMb = Number.parseInt(process.versions.node, 10) <= 24 ? 150 : 170

t.test(
  `idle memory: a host of a local cluster → its process tree, nats-server included, takes at most ${limitMb} MB`,
  { skip: existsSync('/proc/self/smaps_rollup') ? false : 'this system does not report the memory of a process' },
  async t => {
    const cluster = await startCluster(t)
    for (const { name } of cluster.hosts) {
      const tree = treeOf(cluster.processOf(name)!.pid!)
      const sumMb = (): number => Math.round(tree.reduce((sum, pid) => sum + proportionalKb(pid), 0) / 1024)
      t.ok(tree.length >= 2, `${name} has a nats-server`)
      // What the start leaves is collected some seconds later.
      await until(`${name} takes at most ${limitMb} MB`, () => sumMb() <= limitMb, 30_000)
    }
  }
)

function treeOf(root: number): number[] {
  const parents = readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(name => [Number(name), parentOf(name)] as const)
  const tree = [root]
  for (const pid of tree) for (const [child, parent] of parents) if (parent === pid) tree.push(child)
  return tree
}

function parentOf(pid: string): number {
  try {
    return Number(
      readFileSync(`/proc/${pid}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ')[1]
    )
  } catch {
    // The process ended in the meantime.
    return 0
  }
}

/** Its own pages, and its share of the pages in common with other processes, mostly those of the program. */
function proportionalKb(pid: number): number {
  return Number(/^Pss:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0)
}
