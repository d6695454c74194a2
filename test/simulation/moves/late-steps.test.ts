import t from 'tap'
import { clearPasses } from '../../../actors/repair/erasure/clearer-protocol.ts'
import { errorOf } from '../../../api/requests/errors.ts'
import { fullAccess } from '../../../model/access/access.ts'
import { keyBase64Of } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { fault } from '../../../model/fault.ts'
import { Admin } from '../../../ops/admin.ts'
import { adminAnswer, adminReply } from '../../../ops/admin-requests.ts'
import { type Administered, CutRequests } from '../../../ops/backup/cut-requests.ts'
import { RestoreRun } from '../../../ops/backup/restore-run.ts'
import { progressOf } from '../../../ops/buckets/clears.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { backupDirectory } from '../backup/backup-rig.ts'
import { keyNamed, Site } from '../backup/restore-site.ts'

const mirror = {
  isDry: false,
  asNew: false,
  staysOpen: false,
  isMirror: true,
  inFlightMax: 1,
  bytesPerSecond: 1e9,
  bucket: undefined
}
const silent = errorOf(fault('timeout', 'its host is silent', { outcome: 'indeterminate' }))

/** Serves admin requests as the host would. After `freezeAt`, it stands still when it gets the next reply to that kind. */
function adminAt(site: Site, host: string) {
  const name = `admin-${host}`
  const bus = site.cluster.network.bus(threadAddressOf(name, 'api'))
  let stop: { readonly kind: string; readonly onFrozen: (thaw: () => void) => void } | undefined
  class FreezingCore extends StoreCore {
    override async ask<R>(...[to, message, timeoutMs]: Parameters<StoreCore['ask']>): Promise<R> {
      const reply = await super.ask(to, message, timeoutMs)
      if (stop?.kind === message.kind) {
        const { onFrozen } = stop
        stop = undefined
        await new Promise<void>(onFrozen)
      }
      return reply as R
    }
  }
  const core = new FreezingCore({ bus, clock: site.cluster.clock.host(name), random: () => 0.5, view: site.operator.core.view! })
  const admin = new Admin({ core, host })
  return {
    admin,
    ask: async (operation: string, request: object) =>
      JSON.parse(await adminAnswer(admin, operation, Buffer.from(JSON.stringify(request)))) as Record<string, unknown>,
    freezeAt: (kind: string) => new Promise<() => void>(onFrozen => (stop = { kind, onFrozen }))
  }
}

t.test('mirror: a host freezes in a step, and continues once the restore has ended → a later write stays', async t => {
  const [site, directory] = [new Site(1, 4), backupDirectory(t)]
  await site.operator.setBucket('stock', { ttl: 0 })
  site.put('stock/nails', '1')
  const cut = await site.operator.backUp(directory)
  site.put('stock/nails', '2', { mode: 'set' })
  const [healthy, frozen] = [adminAt(site, 'h1'), adminAt(site, 'h2')]
  const freezing = frozen.freezeAt('offer')
  let late: Promise<unknown> | undefined
  const admin: Administered['admin'] = async (name, request) => {
    if (late !== undefined || name !== 'restore-mirror' || (request['pairs'] as []).length === 0)
      return healthy.ask(name, request)
    late = frozen.ask(name, request)
    await freezing
    throw silent
  }
  const shownAtWait: string[] = []
  const onWait = () => shownAtWait.push(...site.read(['stock/nails']))
  const run = new RestoreRun(new CutRequests({ admin }), directory, site.operator.core.clock, { ...mirror, onWait }, () => {})
  await site.operator.during(run.run(cut, new AbortController().signal))
  t.same(shownAtWait, ['1'], 'the retry does not wait')
  site.put('stock/nails', '3', { mode: 'set' })
  const thaw = await freezing
  thaw()
  await site.operator.during(late!)
  t.same(site.read(['stock/nails']), ['3'])
})

for (const knows of [false, true])
  t.test(
    `drop: its removal is late, at a host that ${knows ? 'knows' : 'has missed'} the new bucket → that keeps its type`,
    async t => {
      const site = new Site(2, 4)
      const { operator, cluster } = site
      await operator.setBucket('tags', { type: 'set', ttl: 50 })
      const [healthy, frozen] = [adminAt(site, 'h1'), adminAt(site, 'h3')]
      let cursor = ''
      while (cursor === '' || progressOf(cursor, `drop ${keyBase64Of(keyNamed('tags/'))}`).pass < clearPasses.length)
        cursor = (await operator.during(healthy.ask('bucket-drop', { bucket: 'tags', cursor })))['cursor'] as string
      const freezing = frozen.freezeAt('describe-cluster')
      const late = frozen.ask('bucket-drop', { bucket: 'tags', cursor })
      const thaw = await operator.during(freezing)
      for (const host of knows ? [] : ['h1', 'h2', 'admin-h1', 'operator']) {
        cluster.network.cut(host, 'h3')
        cluster.network.cut('h3', host)
      }
      await operator.during(operator.requests.bucketDrop('tags'))
      await operator.setBucket('tags', { type: 'set', ttl: 70 })
      cluster.clock.advance(1_000)
      thaw()
      await operator.during(late)
      cluster.network.heal()
      cluster.clock.advance(10_000)
      for (const host of [healthy, frozen])
        fits(t, await operator.during(host.ask('bucket-get', { bucket: 'tags' })), { type: 'set', ttl: 70 })
    }
  )

t.test('properties: a host freezes for long during its checks → it refuses a change and a reset', async t => {
  const site = new Site(3, 4, 1)
  const { operator } = site
  await operator.setBucket('tags', { ttl: 50 })
  const frozen = adminAt(site, 'h1')
  for (const [name, request] of Object.entries({ 'bucket-set': { properties: { ttl: 9 } }, 'bucket-remove': {} })) {
    const freezing = frozen.freezeAt('describe-cluster')
    const late = frozen.ask(name, { bucket: 'tags', ...request })
    const thaw = await operator.during(freezing)
    site.cluster.clock.advance(limits.adminStepMsMax)
    thaw()
    await rejectsWith(t, operator.during(late), { code: 'timeout', outcome: 'refused' })
  }
  fits(t, (await site.buckets())['tags'], { ttl: 50 })
})

t.test('I59: a silence outlasts the timeout of an admin request that has begun → it takes no further step', async t => {
  const site = new Site(3, 4, 1)
  const { operator } = site
  await operator.setBucket('tags', { ttl: 50 })
  const frozen = adminAt(site, 'h1')
  let isLate = false
  const lateRefusal = () => (isLate ? fault('overloaded', 'late') : undefined)
  const ask = (name: string, request: object) =>
    adminReply(frozen.admin, name, Buffer.from(JSON.stringify(request)), () => {}, fullAccess, lateRefusal)
  for (const [name, request] of Object.entries({
    'bucket-set': { properties: { ttl: 9 } },
    'bucket-remove': {},
    'bucket-drop': {}
  })) {
    isLate = false
    const freezing = frozen.freezeAt('describe-cluster')
    const late = ask(name, { bucket: 'tags', ...request })
    const thaw = await operator.during(freezing)
    site.cluster.clock.advance(3_000)
    isLate = true
    thaw()
    await rejectsWith(t, operator.during(late), { message: /too long|host was paused/ })
  }
  await rejectsWith(t, ask('restore-open', {}), { code: 'overloaded' })
  fits(t, (await site.buckets())['tags'], { ttl: 50 })
})
