// test: soak, own process, seconds 900
import { randomBytes } from 'node:crypto'
import { statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { unlessMounting } from '../../abilities.ts'
import { ask } from '../cluster-rig.ts'
import { mounted } from '../storage/full-disk.ts'
import { RecoverySite, stepMsMax } from '../storage/recovery-site.ts'

const diskBytes = 128 * 2 ** 20
const sessionBytes = 30_000
const sessionsAtOnce = 10
/** At most 1.5 MB a second. Sessions that have not been erased yet then take about a fifth of a disk. */
const roundMs = 200
const names = Array.from({ length: 40 }, (_, at) => `name-${at}`)

/** Three hosts with `healToTwo`, each on a small disk, and a client of the first two. */
async function smallCluster(t: Test) {
  const site = await RecoverySite.start(t, 0)
  const disks = [1, 2, 3].map(() => mounted(t, `size=${diskBytes}`))
  const variables = { CARILLON_HEAL_AFTER_MS: '3000', CARILLON_HEAL_TO_TWO: 'true', CARILLON_PAIR_BYTES_MAX: '40000' }
  Object.assign(site.variables, variables)
  const launch = (host: number) => site.launch(host, `--data ${join(disks[host - 1]!, 'data')}`)
  for (const host of [1, 2, 3]) await launch(host)
  await site.allUp()
  const store = await connect({ servers: site.servers.split(',').slice(0, 2), timeoutMs: 20_000 })
  t.teardown(() => store.close())
  const counts = { sessions: 0, refused: 0 }
  let keys = 0
  /** @returns whether the write has succeeded */
  const count = (write: Promise<unknown>): Promise<boolean> =>
    write.then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof StoreError)) throw error
        if (error.code === 'storage_full') counts.refused++
        return false
      }
    )
  async function addSessions(): Promise<void> {
    const add = () => count(store.bucket('sessions').setBytes(`s${keys++}`, randomBytes(sessionBytes), { ttl: 5 }))
    const stored = await Promise.all(Array.from({ length: sessionsAtOnce }, add))
    counts.sessions += stored.filter(Boolean).length
  }
  const cluster = () => ask<ClusterShown>(site.httpPorts[0]!, '/api/v1/cluster')
  return { site, disks, store, counts, launch, count, addSessions, cluster }
}

const skip = unlessMounting()

t.test('healToTwo: 1 of 3 hosts is killed → the others take three times a disk’s size, and it joins again', { skip }, async t => {
  const { site, store, counts, launch, count, addSessions, cluster } = await smallCluster(t)
  const kept = store.bucket<string>('names')
  await Promise.all(names.map(name => kept.set(name, name, { w: 3 })))
  const orders = store.withJobs<string>('orders')
  const placed = new Set<string>()
  const mailed = new Set<string>()
  const stop = new AbortController()
  const working = orders.work({ mail: ({ key }) => void mailed.add(key) }, { signal: stop.signal, onError() {} })
  async function addOrder(key: string): Promise<void> {
    if (await count(orders.update(key, (_, jobs) => (jobs.set('mail', 'x'.repeat(1_000)), 'placed')))) placed.add(key)
  }
  let rounds = 0
  const round = () => Promise.all([addSessions(), addOrder(`order-${rounds++}`), pause(roundMs)])
  for (let warm = 0; warm < 20; warm++) await round()

  await site.kill(3)
  // The client may try the dead host first.
  const deletes = () => Promise.all(names.slice(20).map(name => count(kept.delete(name))))
  await until('the keys are deleted', async () => (await deletes()).every(Boolean), stepMsMax)
  t.match((await cluster()).healing?.detail, /healToTwo takes effect only when a disk is full, or when data/)
  const enough = counts.sessions + (3 * diskBytes) / sessionBytes
  while (counts.sessions < enough && counts.refused === 0) await round()
  t.equal(counts.refused, 0)
  await site.allUp()

  await launch(3)
  const isHealthy = async (): Promise<boolean> => {
    await round()
    const { hosts, health } = await cluster()
    return hosts.filter(({ state }) => state === 'up').length === 3 && health.reasons.length === 0
  }
  await until('the cluster is healthy', isHealthy, 2 * stepMsMax)
  t.equal(counts.refused, 0)
  const found = await Promise.all(names.map(name => kept.get(name, { r: 3 })))
  t.same(
    found.flatMap(entry => entry?.value ?? []),
    names.slice(0, 20)
  )
  await until('all jobs have run', () => [...placed].every(key => mailed.has(key)), stepMsMax)
  t.ok(placed.size > rounds / 2)
  stop.abort()
  await working
})

t.test('healToTwo: it is postponed until both disks have only the room for deletes → they serve again', { skip }, async t => {
  const { site, disks, counts, addSessions, cluster } = await smallCluster(t)
  await site.run('carillon postpone 1h')
  await site.kill(3)
  while (counts.refused === 0) await addSessions()
  // The log is given up once the table has its records, which makes some room again.
  for (let rest = 0; rest < 5; rest++) await Promise.all([addSessions(), pause(1_000)])
  for (const disk of disks.slice(0, 2)) {
    const { bavail, bsize } = statfsSync(disk)
    writeFileSync(join(disk, 'ballast'), Buffer.alloc(Math.max(0, bavail * bsize - Math.round(0.02 * diskBytes))))
  }
  await site.run('carillon postpone 0s')
  await site.allUp()
  const enough = counts.sessions + diskBytes / 4 / sessionBytes
  await until('sessions are stored again', async () => (await addSessions(), counts.sessions > enough), 2 * stepMsMax)
  t.same(
    (await cluster()).hosts.flatMap(({ name, state }) => (state === 'up' ? name : [])),
    ['host-1', 'host-2']
  )
})

t.test('healToTwo: all hosts are killed with disks half full, and one stays off → it keeps its place', { skip }, async t => {
  const { site, disks, store, launch, cluster } = await smallCluster(t)
  const files = store.bucket('files')
  const keys = Math.round((0.42 * diskBytes) / sessionBytes)
  for (let first = 0; first < keys; first += sessionsAtOnce) {
    const add = (_: unknown, at: number) => files.setBytes(`f${first + at}`, randomBytes(sessionBytes), { w: 3 })
    await Promise.all([...Array.from({ length: sessionsAtOnce }, add), pause(roundMs / 2)])
  }
  await site.kill(1, 2, 3)
  for (const host of [1, 2]) await launch(host)
  await site.untilDown(3)

  const saved = (host: number) => clusterFileIn(join(disks[host - 1]!, 'data')).load()!
  await until('both have saved the outage', () => [1, 2].every(host => saved(host).outage !== undefined), stepMsMax)
  const { dataBytes } = saved(1).outage!
  t.ok(dataBytes > 0.95 * keys * sessionBytes, `the outage began with ${dataBytes} bytes`)
  const rooms = saved(1).members.map(({ healing }) => healing?.disk?.roomBytes ?? 0)
  t.ok(Math.min(...rooms) < dataBytes, 'as growth, the data would exceed the room')
  t.match((await cluster()).healing?.detail, /healToTwo takes effect only when a disk is full, or when data/)

  await site.kill(2)
  await launch(3)
  await site.untilDown(2)
  await until('hosts 1 and 3 serve reads', () => files.getBytes('f0').then(Boolean, () => false), stepMsMax)
})
