import t from 'tap'
import { FeedReader } from '../../../api/client/feeds/feed-reader.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { type Buckets, listPage } from '../../../api/listing/listing-page.ts'
import type { ListingQuery } from '../../../api/listing/listing-query.ts'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { ringKeeperOf, type RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import { ClientProcess } from '../../../simulation/programs/client-process.ts'
import { ProgramWorld } from '../../../simulation/programs/program-world.ts'

const hosts = ['h1', 'h2', 'h3']
const names = Array.from({ length: 20 }, (_, at) => `k${at}`)
const valueBytes = 8_000
const apart = (roundTripMs: number) => ({ delayMinMs: roundTripMs / 2, delayMaxMs: roundTripMs / 2 })

/** Runs a script with three hosts, each in a zone of its name, and a program `app` that has written random values. */
async function inZones(script: (world: ProgramWorld, app: ClientProcess, ring: RingKeeperReply) => Promise<void>): Promise<void> {
  const world = new ProgramWorld({ seed: 1, hosts: 3, threads: 2, weather: apart(1) }, 'b')
  for (const name of hosts) {
    world.cluster.machine(name).settings = { zone: name }
    world.cluster.start(name)
  }
  const run = async (): Promise<void> => {
    await world.pause(15_000)
    const app = new ClientProcess(world, 'app')
    await app.core.ready()
    const value = Uint8Array.from({ length: valueBytes }, () => 256 * app.dice.next())
    for (const name of names) await app.store.bucket('b').set(name, value)
    await world.pause(5_000)
    const keeper = ringKeeperOf(threadAddressOf('h1', 'system'))
    await script(world, app, await app.core.ask<RingKeeperReply>(keeper, { kind: 'describe-cluster' }, 1_000))
  }
  await world.run(run())
}

function delay({ cluster }: ProgramWorld, host: string, roundTripMs: number): void {
  cluster.network.setLinkWeather('app', host, apart(roundTripMs))
  cluster.network.setLinkWeather(host, 'app', apart(roundTripMs))
}

async function listed(core: StoreCore, buckets: Buckets, terms: Partial<ListingQuery> = {}) {
  const startedMs = core.now()
  const whole = { bucket: 'b', prefix: new Uint8Array(0), cursor: '', limit: 100, bytesMax: 1e6, strict: true }
  const { pairs } = await listPage(core, buckets, { ...whole, content: 'keys', level: 'one', ...terms })
  return { keys: pairs.length, isQuick: core.now() - startedMs < 50 }
}

const quickly = { keys: names.length, isQuick: true }

t.test('listing: any one host is 200 ms late → even the first listing is quick and whole, and the next avoids that host', t =>
  inZones(async (world, { core }, ring) => {
    for (const host of hosts) {
      delay(world, host, 200)
      for (const terms of [{}, { content: 'records' }, { level: 'quorum' }] as const) {
        await world.pause(5_000)
        t.same(await listed(core, ring, terms), quickly)
        const { hedges } = core.figures()
        t.same([await listed(core, ring, terms), core.figures().hedges], [quickly, hedges])
      }
      delay(world, host, 1)
    }
  })
)

t.test('listing: a late host is aside → it is not asked; the others were away → it is awaited; all are late → no hedge', t =>
  inZones(async (world, { core }, ring) => {
    const show = (changesOf: (name: string) => Partial<HostView>) =>
      core.setView({ ...ring.view, hosts: ring.view.hosts.map(host => ({ ...host, ...changesOf(host.name) })) })
    delay(world, 'h2', 200)
    show(name => ({ isAside: name === 'h2' }))
    t.same(await listed(core, ring), quickly)
    show(name => ({ isBack: name !== 'h2', isAside: name === 'h2' }))
    t.same(await listed(core, ring), { ...quickly, isQuick: false })
    show(() => ({}))
    for (const host of hosts) delay(world, host, 200)
    await listed(core, ring)
    t.equal(core.figures().hedges, 0)
  })
)

t.test('feed: a listing has found a host slow → new feeds begin at the others', t =>
  inZones(async (world, { core }, ring) => {
    delay(world, 'h2', 200)
    await listed(core, ring)
    const asked = new Set<string>()
    const begin = (draw: number) => {
      const begun = new FeedReader(core, () => draw, { bucket: 'b', prefix: '', since: '' }).next(0, 1)
      asked.add(core.feedHost)
      return begun
    }
    await Promise.all([0.1, 0.5, 0.9].map(begin))
    t.same([...asked].sort(), ['h1', 'h3'])
  })
)

t.test('zones: gets of 8,000 bytes → with `zone`, under 1,000 bytes each cross zones; its owner is late → others answer', t =>
  inZones(async (world, app, { view }) => {
    const { network } = world.cluster
    const zones = [['app', 'h1'], ['h2'], ['h3']]
    const lines = zones.map(zone => network.narrow(zone, zones.filter(other => other !== zone).flat(), 1e9))
    const crossed = () => lines.reduce((sum, { bytes }) => sum + bytes, 0)
    const gets = 400
    let cores = 0
    const perGet = async (zone: string | undefined, asksOwners: boolean) => {
      const bus = network.bus(threadAddressOf('app', `core-${++cores}`))
      const core = new StoreCore({ bus, clock: app.clock, random: () => app.dice.next(), view, zone, asksOwners })
      const before = crossed()
      let slow = 0
      for (let at = 0; at < gets; at++) {
        let isDone = false
        const got = core.get(keyOfText('b', names[at % names.length]!), {}, 2_000).finally(() => (isDone = true))
        if (!(await world.until(() => isDone, 50, 10))) slow++
        await got
      }
      return { bytes: Math.round((crossed() - before) / gets), slow }
    }
    const [anywhere, near] = [await perGet(undefined, true), await perGet('h1', true)]
    t.comment(`bytes between zones for each get: ${anywhere.bytes} without zone, ${near.bytes} with it`)
    t.ok(anywhere.bytes > valueBytes / 2)
    t.ok(near.bytes < 1_000)
    t.ok((await perGet('h1', false)).bytes < 1_000, 'also from a coordinator')
    delay(world, 'h1', 200)
    t.ok((await perGet('h1', true)).slow < gets / 20)
  })
)
