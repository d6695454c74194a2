// test: seconds 180
import { spawn } from 'node:child_process'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import type { WorkShown } from '../../../ops/repair/work.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { openTableForWriting, tablePrefix } from '../../../storage/table/table.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { fits } from '../../patterns.ts'
import { ask, freeBasePort, hastenHosts, startCluster, temporaryDirectory } from '../cluster-rig.ts'
import { replicasOf } from '../replicas-of.ts'

const keys = 600

function repair(servers: readonly string[]): Promise<{ status: number | null; out: string; err: string }> {
  const child = spawn(process.execPath, [
    carillonPath,
    'repair',
    '--wait',
    '--json',
    '--within',
    '60',
    '--servers',
    servers.join(',')
  ])
  let out = ''
  let err = ''
  child.stdout.on('data', chunk => (out += String(chunk)))
  child.stderr.on('data', chunk => (err += String(chunk)))
  return new Promise(resolve => child.once('close', status => resolve({ status, out, err })))
}

t.test(
  'I15: 3 hosts, one disk has lost a third of 600 keys → carillon repair restores them, and a second run finds nothing',
  async t => {
    const data = temporaryDirectory(t)
    const basePort = await freeBasePort()
    hastenHosts(t)
    const before = await startCluster(t, { data, basePort })
    const store = await connect({ servers: before.servers })
    const bucket = store.bucket<number>('b')
    for (let from = 0; from < keys; from += 100)
      await Promise.all(Array.from({ length: 100 }, (_, at) => bucket.put(`k${from + at}`, at, { w: 3, timeoutMs: 20_000 })))
    const partitions = (await ask<{ partitions: number }>(before.hosts[0]!.httpPort, '/api/v1/ring')).partitions
    await store.close()
    await before.stop()

    const table = openTableForWriting(before.hosts[2]!.data)
    for (let index = 0; index < keys; index += 3) {
      const key = keyOfText('b', `k${index}`)
      await table.remove(`${tablePrefix(partitionOf(positionOf(key), partitions))}${key}`)
    }
    await table.close()

    const cluster = await startCluster(t, { data, basePort })
    const [first] = cluster.hosts
    const work = await ask<WorkShown>(first!.httpPort, '/api/v1/repair')
    t.ok(work.hosts.every(({ items }) => items.every(({ kind }) => kind !== 'scrub')))
    const { status, out, err } = await repair(cluster.servers)
    t.equal(status, 0, err)
    t.comment(out)
    const isOnAll = async (index: number): Promise<boolean> => {
      const { agree, preference } = await replicasOf(first!.httpPort, 'b', `k${index}`)
      return agree && preference.length === 3 && preference.every(({ found }) => found)
    }
    for (let index = 0; index < keys; index += 12) if (!(await isOnAll(index))) t.fail(`k${index} is not on all three`)
    let sum = 0
    // A thread that is late is shown with its last figures.
    await until('the hosts have counted the repaired records', async () => {
      const repairedByHost = await Promise.all(
        cluster.hosts.map(async ({ httpPort }) => {
          const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
          const lines = text.split('\n').filter(line => line.startsWith('carillon_exchange_keys_repaired_total'))
          return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' ') + 1)), 0)
        })
      )
      sum = repairedByHost.reduce((total, count) => total + count, 0)
      return sum >= keys / 3
    })
    t.ok(sum <= keys, `${sum} records were repaired, ${keys / 3} were lost`)

    const second = await repair(cluster.servers)
    t.equal(second.status, 0, second.err)
    fits(t, JSON.parse(second.out), { repaired: 0, failed: 0, away: [] })
    const started = await fetch(`http://127.0.0.1:${first!.httpPort}/api/v1/repair`, { method: 'POST' })
    t.equal(started.status, 202)
    t.equal(((await started.json()) as WorkShown).hosts.length, 3)
  }
)
