// test: soak, seconds 420
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { PlanShown } from '../../../ops/plans/plan.ts'
import { unlessMounting } from '../../abilities.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, freeBasePort, hastenHosts, startCluster, temporaryDirectory } from '../cluster-rig.ts'
import { mounted } from './full-disk.ts'

const valueBytes = 100_000
const files = Array.from({ length: 800 }, (_, at) => `file-${at}`)
const restMs = 3_000
const settings = { placement: 'spread', 'pair-bytes-max': 2 * valueBytes }

/** Hosts with 80 MB of values, whose disks are then shrunk until this share of each is in use. */
async function fullCluster(t: Test, hosts: number, share: number, more: Readonly<Record<string, number>> = {}) {
  hastenHosts(t)
  const data = temporaryDirectory(t)
  const disks = Array.from({ length: hosts }, (_, at) => join(data, `host-${at + 1}`))
  for (const disk of disks) {
    mkdirSync(disk)
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=200m', 'tmpfs', disk])
    t.teardown(() => void execFileSync('umount', ['-l', disk]))
  }
  const basePort = await freeBasePort()
  const cluster = await startCluster(t, { hosts, data, basePort, logLevel: 'silent', settings: { ...settings, ...more } })
  const servers = cluster.servers[0]!
  const store = await connect({ servers, timeoutMs: 20_000 })
  t.teardown(() => store.close())
  const bucket = store.bucket('files')
  for (let from = 0; from < files.length; from += 10)
    await Promise.all(files.slice(from, from + 10).map(key => bucket.setBytes(key, randomBytes(valueBytes), { w: 3 })))
  // The log is given up once the table has its records.
  let sizes: number[] = []
  let changedMs = 0
  const areAtRest = (): boolean => {
    const before = sizes
    sizes = disks.map(usedBytesOf)
    if (sizes.some((bytes, at) => Math.abs(bytes - (before[at] ?? 0)) > valueBytes)) changedMs = performance.now()
    return performance.now() - changedMs > restMs
  }
  await until('the disks are at rest', areAtRest, 60_000)
  for (const [at, disk] of disks.entries()) execFileSync('mount', ['-o', `remount,size=${Math.round(sizes[at]! / share)}`, disk])

  const run = async (...words: string[]): Promise<{ status: number | null; text: string }> => {
    const command = new CarillonProcess(t, [...words, '--servers', servers])
    return { status: (await command.ended).status, text: `${command.out}${command.err}`.replaceAll(/\s+/g, ' ') }
  }
  const keys = Array.from({ length: 40 }, (_, at) => `order-${at}`)
  const orders = store.bucket('orders')
  const failures = async (call: (key: string) => Promise<unknown>): Promise<number> =>
    (await Promise.allSettled(keys.map(call))).filter(({ status }) => status === 'rejected').length
  return {
    basePort,
    run,
    bytes: Math.round(sizes[0]! / share),
    plan: async () => (await ask<{ plan: PlanShown | null }>(basePort + 1, '/api/v1/plan')).plan,
    failedSets: () => failures(key => orders.set(key, 1)),
    failedDeletes: () => failures(key => orders.delete(key)),
    async missing(): Promise<string[]> {
      const missing: string[] = []
      for (const key of files) if ((await bucket.getBytes(key))?.value.length !== valueBytes) missing.push(key)
      return missing
    }
  }
}

function usedBytesOf(disk: string): number {
  const { blocks, bfree, bsize } = statfsSync(disk)
  return (blocks - bfree) * bsize
}

t.test(
  'room: 4 disks at 90 % → a leave and a higher n are refused; forced, the leave waits, and deletes work throughout',
  { skip: unlessMounting() },
  async t => {
    const { run, plan, failedSets, failedDeletes, missing } = await fullCluster(t, 4, 0.9)
    await run('leave', 'host-4')
    await until('the hosts know the disks', async () => (await plan())?.disks?.filter(({ fits }) => !fits).length === 3, 30_000)
    t.match(
      (await run('plan')).text,
      /DISK USED AT MOST AFTER MARK host-1 .* no space the plan would fill host-1, host-2, host-3/
    )
    for (const words of [['commit'], ['leave', 'host-4', '--now'], ['bucket', 'set', 'files', 'n=4']]) {
      const { status, text } = await run(...words)
      t.equal(status, 1)
      t.match(text, /do not have enough free space .* would go from \d+ % to \d+ % \(high-water mark: 95 %\).* --ignore-room/)
    }
    t.equal((await plan())?.state, 'staged')
    t.equal((await run('bucket', 'set', 'orders', 'n=4')).status, 0, 'an empty bucket needs no room')
    t.equal((await run('bucket', 'reset', 'orders')).status, 0)

    t.equal((await run('commit', '--ignore-room')).status, 0)
    const waiting = async () =>
      (await plan())?.waits_for.filter(text => text.includes('does not have enough free space')).length ?? 0
    await until('the move waits for room', async () => (t.equal(await failedDeletes(), 0), (await waiting()) >= 2), 120_000)
    t.equal(await failedDeletes(), 0)
    t.equal((await run('abort')).status, 0)
    await until('sets work', async () => (t.equal(await failedDeletes(), 0), (await failedSets()) === 0), 120_000)
    t.same(await missing(), [])
  }
)

t.test(
  'room: 3 disks are above their mark → a small newcomer waits, and one of their size relieves them',
  { skip: unlessMounting() },
  async t => {
    const { basePort, bytes, run, failedSets, failedDeletes, missing } = await fullCluster(t, 3, 0.88, {
      'storage-high-water': 0.8
    })
    await until('sets are refused', async () => (await failedSets()) === 40, 30_000)
    const disk = mounted(t, `size=${Math.round(bytes / 3)}`)
    const port = (offset: number) => String(basePort + offset + 4)
    const newcomer = new CarillonProcess(t, [
      'host',
      ...['--name', 'host-4', '--data', disk, '--threads', '1', '--pair-bytes-max', String(2 * valueBytes)],
      ...['--http-port', port(0), '--nats-port', port(350), '--route-port', port(550), '--monitor-port', port(750)],
      ...['--join', `127.0.0.1:${basePort + 551}`]
    ])
    await newcomer.says(/is waiting to join, because a disk does not have enough free space/)
    t.equal(await failedDeletes(), 0)
    execFileSync('mount', ['-o', `remount,size=${bytes}`, disk])
    await until('sets work', async () => (await failedSets()) === 0, 180_000)
    t.match((await run('hosts')).text, /host-4 up/)
    t.same(await missing(), [])
    await newcomer.signal('SIGTERM')
  }
)
