// test: gate
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterFileIn } from '../../deploy/disk/cluster-file.ts'
import { setAsideFacts, setAsideIfHealed, watchSetAside } from '../../deploy/disk/set-aside.ts'
import { startHost } from '../../deploy/host.ts'
import { ReturningHost } from '../../deploy/returning-host.ts'
import type { RunningHost } from '../../deploy/running-host.ts'
import type { Member } from '../../model/membership/membership.ts'
import { silentLog } from '../../runtime/log.ts'
import { memoryMembership } from '../../simulation/cluster/memory-host.ts'
import { identityIn, openIdentity } from '../../storage/directory/host-identity.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

const healed = { state: 'removed', isHealed: true } as const
const files = ['record-keys.json', 'users.json', 'runs.json', 'log/1.log', 'table/data.mdb']

/** Fills the directory as a host with this uid would. Each file holds the uid. */
function live(data: string, uid: number, end: Partial<Member>): void {
  openIdentity(data, { cluster: 'c', name: 'a', randomUint32: () => uid, wallMs: () => 0, storeIsEmpty: true })
  for (const folder of ['log', 'table']) mkdirSync(join(data, folder))
  for (const file of files) writeFileSync(join(data, file), String(uid))
  const { self } = memoryMembership({ name: 'a', uid, dc: 'dc1', threads: 1, version: '' }, 8)
  const table = { carts: { version: 1, writer: 'a', properties: { n: 2 } } }
  clusterFileIn(data).save({
    cluster: { id: 'c', partitions: 8, replicas: 3, placement: 'spread' },
    members: [{ ...self, ...end }],
    table
  })
}

t.test('set-aside: a start fails at any of its moves → the next one completes the copy, and leaves the store empty', async t => {
  for (const file of files) {
    const data = temporaryDirectory(t)
    const copy = join(data, 'set-aside', '7')
    live(data, 7, healed)
    const obstacle = join(copy, file.split('/')[0]!)
    mkdirSync(join(obstacle, 'full'), { recursive: true })
    await t.rejects(setAsideIfHealed(data, silentLog))
    rmSync(obstacle, { recursive: true })
    for (let start = 0; start < 2; start++) await setAsideIfHealed(data, silentLog)
    t.equal(files.map(each => readFileSync(join(copy, each), 'utf8')).join(''), '77777')
    t.same(readdirSync(data).sort(), ['cluster.json', 'identity.json', 'set-aside'])
    t.same(
      [data, copy].map(each => Object.keys(clusterFileIn(each).load()!.table)),
      [[], ['carts']]
    )
  }
})

t.test('set-aside: a host is healed away twice → one copy stays, until it takes more room than is left', async t => {
  const data = temporaryDirectory(t)
  for (const uid of [7, 8]) {
    live(data, uid, healed)
    await setAsideIfHealed(data, silentLog)
  }
  const giveWay = watchSetAside(data, silentLog)
  await giveWay(2)
  t.same(readdirSync(join(data, 'set-aside')), ['8'])
  t.same(setAsideFacts(data), { set_aside_bytes: 2 })
  await giveWay(1)
  t.same(readdirSync(join(data, 'set-aside')), [])
})

t.test('set-aside: a host is up, has left, or was removed by an operator → its directory stays as it is', async t => {
  for (const state of ['up', 'left', 'removed'] as const) {
    const data = temporaryDirectory(t)
    live(data, 7, { state })
    await setAsideIfHealed(data, silentLog)
    t.ok(files.every(file => existsSync(join(data, file))))
  }
})

t.test("set-aside: the folder has an operator's files → neither the next healing nor a full disk deletes them", async t => {
  const data = temporaryDirectory(t)
  const folder = join(data, 'set-aside')
  live(data, 7, healed)
  await setAsideIfHealed(data, silentLog)
  renameSync(join(folder, '7'), join(folder, '7.keep'))
  t.same(setAsideFacts(data), {}, 'they do not count as room')
  mkdirSync(join(folder, '2031'))
  writeFileSync(join(folder, 'carts.ndjson'), '{}')
  live(data, 8, healed)
  await setAsideIfHealed(data, silentLog)
  await watchSetAside(data, silentLog)(0)
  t.same(readdirSync(folder).sort(), ['2031', '7.keep', 'carts.ndjson'])
})

t.test('set-aside: a run ends since healing took its host out → the next one starts, empty and with a new uid', async t => {
  const data = temporaryDirectory(t)
  live(data, 7, healed)
  const warnings: string[] = []
  const log = { ...silentLog, warn: (_: unknown, text: string) => warnings.push(text) }
  const ports = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
  const start = () => startHost({ ...ports, cluster: 'c', name: 'a', data, threads: 1, partitions: 8, healAfterMs: 30, log })
  const first = { ended: Promise.resolve(undefined) } as RunningHost
  const host = new ReturningHost(first, data, start as () => Promise<RunningHost>)
  await first.ended
  await host.stop()
  t.equal(await host.ended, undefined)
  t.equal(readFileSync(join(data, 'set-aside/7/table/data.mdb'), 'utf8'), '7')
  t.not(identityIn(data)!.uid, 7)
  t.match(warnings.join(), /healAfterMs is less than a minute/)
})
