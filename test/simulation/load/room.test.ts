// test: slow, seconds 300
import t from 'tap'
import type { PlanOrder, WantedChange } from '../../../actors/membership/gossip-protocol.ts'
import type { Fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { isGone, type Member } from '../../../model/membership/membership.ts'
import { roleOf } from '../../../model/moves/step/transitions.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { Operator } from '../operator.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const keys = Array.from({ length: 240 }, (_, index) => keyOfText('b', `k${index}`))
const value = 'x'.repeat(1_000)
const highWater = 0.8
/** By then, each host has measured its disk, and all have heard of it. */
const heardMs = 6_000

/** Hosts with data, whose disks are filled to a share. */
class FullCluster {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
  readonly #operator: Operator
  #probes = 0

  constructor(hosts: number, share: number, placement: 'spread' | 'teams' = 'spread') {
    const options = { seed: 1, hosts, partitions: 64, threads: 1, placement, diskHighWater: highWater, encode: true } as const
    ;({ cluster: this.cluster, client: this.client } = servingCluster({ ...options, isRepairing: true }))
    this.#operator = new Operator(this.cluster)
    for (const key of keys) this.client.put('h1', key, value, undefined, { level: 'all' })
    for (const { name, disk } of this.cluster.machines) this.cluster.resize(name, Math.round(disk.dataBytes / share))
    this.run(heardMs)
  }

  get dataBytes(): number {
    return this.cluster.machine('h1').disk.dataBytes
  }

  run(ms: number): void {
    this.cluster.clock.run(this.cluster.clock.now() + ms)
  }

  launch(bytes: number, asksFirst = false): string {
    const { name } = this.cluster.add({ asksFirst })
    this.cluster.resize(name, Math.round(bytes))
    this.cluster.start(name)
    return name
  }

  /** @returns the refusal, or else what the plan waits for */
  plan(order: PlanOrder): Fault | readonly string[] | undefined {
    const reply = this.#operator.ask('h1', replyTo => ({ kind: 'plan', order, replyTo }))
    return reply?.kind === 'refused' ? reply.fault : reply?.kind === 'plan-told' ? reply.waitsFor : undefined
  }

  commit(changes: readonly WantedChange[], ignoresRoom = false): Fault | readonly string[] | undefined {
    for (const change of changes) this.plan({ what: 'stage', change })
    return this.plan({ what: 'commit', ignoresRoom })
  }

  ask: Operator['ask'] = (host, message) => this.#operator.ask(host, message)

  members(): readonly Member[] {
    const reply = this.#operator.ask('h1', replyTo => ({ kind: 'plan', order: { what: 'tell' }, replyTo }))
    return reply?.kind === 'plan-told' ? reply.members.filter(({ state }) => !isGone(state)) : []
  }

  /** The role of each member, by name. */
  roles(): string {
    const members = this.members().toSorted((a, b) => (a.name < b.name ? -1 : 1))
    return members.map(member => (member.healing?.disk?.hold === undefined ? roleOf(member) : 'held')).join(' ')
  }

  reaches(roles: string): boolean {
    return this.cluster.simulation.runUntil(() => this.roles() === roles, 120_000, 1_000)
  }

  fullest(): number {
    return Math.max(...this.cluster.machines.map(({ disk }) => disk.dataBytes / disk.bytes))
  }

  /** The number of ten new keys whose put, and whose delete, fails. */
  failures(): { puts: number; deletes: number } {
    const fresh = Array.from({ length: 10 }, () => keyOfText('probe', `k${this.#probes++}`))
    const puts = fresh.filter(key => this.client.put('h1', key, 'v')?.kind !== 'written').length
    return { puts, deletes: fresh.filter(key => this.client.delete('h1', key)?.kind !== 'written').length }
  }

  lost(): number {
    return keys.filter(key => this.client.values('h1', key)?.join() !== value).length
  }
}

const none = { puts: 0, deletes: 0 }
const refused = { code: 'storage_full', outcome: 'refused' }
const leave = { kind: 'leave', host: 'h4' } as const

t.test('room: 4 disks at 70 % of a mark at 80 % → a leave, a weight, a replacement and a removal are refused', async t => {
  const rig = new FullCluster(4, 0.7)
  const refusals = (changes: readonly WantedChange[]) => [rig.commit(changes), rig.plan({ what: 'abort' })][0]
  fits(t, refusals([leave]), {
    ...refused,
    detail: /h1 would go from 7\d % to 9\d % \(high-water mark: 80 %\) and lacks about \d+ MiB.*--ignore-room/
  })
  fits(t, refusals([{ kind: 'weight', host: 'h2', weight: 3 }]), { ...refused, detail: /plan: h2 would/ })
  const small = rig.launch(rig.dataBytes / 2, true)
  rig.run(heardMs)
  fits(t, refusals([{ kind: 'replace', host: small, replaced: 'h4' }]), { ...refused, detail: /plan: h5 would/ })
  fits(t, refusals([{ kind: 'join', host: small }]), { ...refused, detail: /plan: h5 would/ })
  fits(
    t,
    rig.ask('h4', replyTo => ({ kind: 'leave', order: 'begin', replyTo })),
    { fault: refused }
  )
  rig.cluster.kill('h4', true)
  rig.run(20_000)
  const remove = (ignoresRoom: boolean) =>
    rig.ask('h1', replyTo => ({ kind: 'remove', name: 'h4', order: 'begin', ignoresRoom, replyTo }))
  fits(t, remove(false), { fault: { ...refused, detail: /--replaces h4/ } })
  t.equal(rig.roles(), 'up up up up waiting')
  t.same(rig.failures(), none)
  fits(t, remove(true), { stands: 'removing' })
  t.same(rig.cluster.crashes, [])
})

t.test('room: a plan adds a host before another leaves → it fits, though the leave alone does not', async t => {
  const rig = new FullCluster(4, 0.65)
  const host = rig.launch(2 * rig.dataBytes, true)
  rig.run(heardMs)
  t.ok(Array.isArray(rig.commit([{ kind: 'join', host }, leave])))
  t.ok(rig.reaches('up up up up'))
  t.equal(rig.lost(), 0)
})

t.test(
  'room: a leave begins in spite of the estimate → it waits and says why, deletes work, and an abort frees the disks',
  async t => {
    const rig = new FullCluster(4, 0.75)
    rig.commit([leave], true)
    rig.run(60_000)
    t.equal(rig.roles(), 'up up up leaving')
    t.match(JSON.stringify(rig.plan({ what: 'tell' })), /h\d does not have enough free space for its new data/)
    t.ok(rig.fullest() > 0.89 && rig.fullest() < 0.94, `the fullest disk is at ${rig.fullest()}`)
    t.equal(rig.failures().deletes, 0)
    rig.plan({ what: 'abort' })
    t.ok(rig.cluster.simulation.runUntil(() => rig.fullest() < 0.77, 120_000, 1_000))
    rig.run(heardMs)
    t.same([rig.roles(), rig.failures(), rig.lost(), rig.cluster.crashes], ['up up up up', none, 0, []])
  }
)

t.test('room: the disks grow while a leave waits → it completes', async t => {
  const rig = new FullCluster(4, 0.75)
  rig.commit([leave], true)
  rig.run(30_000)
  for (const host of ['h1', 'h2', 'h3']) rig.cluster.resize(host, 3 * rig.dataBytes)
  t.ok(rig.reaches('up up up'))
  t.equal(rig.lost(), 0)
})

t.test('room: 3 newcomers with small disks → they wait, writes go on, and each joins once its disk is enlarged', async t => {
  const rig = new FullCluster(3, 0.5)
  const newcomers = [1, 2, 3].map(() => rig.launch(rig.dataBytes / 5))
  t.ok(rig.reaches('up up up held held held'))
  const incarnations = () => rig.members().map(({ incarnation }) => incarnation)
  const before = incarnations()
  rig.run(30_000)
  t.same(incarnations(), before, 'none tries again meanwhile')
  t.same(rig.failures(), none)
  rig.cluster.resize(newcomers[1]!, 2 * rig.dataBytes)
  t.ok(rig.reaches('up up up held up held'))
  t.same([rig.lost(), rig.cluster.crashes], [0, []])
})

t.test('room: newcomers that fit only together come one by one → the first waits until the others are there', async t => {
  const rig = new FullCluster(3, 0.5)
  const bytes = 0.75 * rig.dataBytes
  rig.launch(bytes)
  t.ok(rig.reaches('up up up held'))
  rig.launch(bytes)
  rig.launch(bytes)
  t.ok(rig.reaches('up up up up up up'))
  t.equal(rig.lost(), 0)
})

t.test('room: planned newcomers run full → they drop out and stay out, and an abort leaves them waiting', async t => {
  const rig = new FullCluster(3, 0.5)
  const joins = [1, 2, 3].map(() => ({ kind: 'join', host: rig.launch(rig.dataBytes / 4, true) }) as const)
  rig.run(heardMs)
  rig.commit(joins, true)
  t.ok(rig.reaches('up up up held held held'))
  rig.run(60_000)
  t.equal(rig.roles(), 'up up up held held held')
  t.match(JSON.stringify(rig.plan({ what: 'tell' })), /h4 has run out of disk space/)
  t.same(rig.failures(), none)
  rig.plan({ what: 'abort' })
  t.ok(rig.reaches('up up up waiting waiting waiting'))
  t.same([rig.lost(), rig.cluster.crashes], [0, []])
})

t.test('room: 3 disks are above their mark → a further host of their size joins, and puts work again', async t => {
  const rig = new FullCluster(3, 0.85)
  t.same(rig.failures(), { puts: 10, deletes: 0 })
  rig.launch(rig.cluster.machine('h1').disk.bytes)
  t.ok(rig.reaches('up up up up'))
  t.ok(rig.cluster.simulation.runUntil(() => rig.fullest() < 0.75, 120_000, 1_000))
  rig.run(heardMs)
  t.same([rig.failures(), rig.lost()], [none, 0])
})

t.test('room: a host above its mark loses its disk → it is filled again', async t => {
  const rig = new FullCluster(3, 0.85)
  rig.cluster.kill('h3', true)
  rig.cluster.wipe('h3')
  rig.cluster.start('h3')
  rig.run(heardMs)
  t.ok(rig.reaches('up up up'))
})

t.test(
  'room: n rises beyond the disks → the copying stops at the mark, deletes work, and the former n frees the disks',
  async t => {
    const rig = new FullCluster(5, 0.7)
    rig.client.setBucket('b', { n: 5 })
    rig.run(90_000)
    t.ok(rig.fullest() > 0.8 && rig.fullest() < 0.9, `the fullest disk is at ${rig.fullest()}`)
    t.equal(rig.failures().deletes, 0)
    rig.client.setBucket('b', { n: 3 })
    t.ok(rig.cluster.simulation.runUntil(() => rig.fullest() < 0.75, 180_000, 1_000))
    rig.run(heardMs)
    t.same([rig.failures(), rig.lost(), rig.cluster.crashes], [none, 0, []])
  }
)

t.test('room: a host is full, and misses new keys → it can leave, and no key is lost', async t => {
  const rig = new FullCluster(4, 0.3)
  rig.cluster.resize('h4', rig.cluster.machine('h4').disk.dataBytes)
  const missed = Array.from({ length: 60 }, (_, index) => keyOfText('b', `missed${index}`))
  const written = missed.filter(key => rig.client.put('h1', key, value)?.kind === 'written')
  t.ok(written.length > missed.length / 2)
  rig.run(heardMs)
  rig.commit([leave])
  t.ok(rig.cluster.simulation.runUntil(() => !rig.roles().includes('leaving') && rig.roles() !== 'up up up up', 120_000, 1_000))
  t.same([rig.lost(), written.filter(key => rig.client.values('h1', key)?.join() !== value)], [0, []])
})

t.test('room: owners above their mark gain a few partitions in a slow join → it does not start over', async t => {
  const rig = new FullCluster(4, 0.85, 'teams')
  rig.cluster.network.narrow(['h1', 'h2', 'h3', 'h4'], ['h5'], 15_000)
  rig.launch(3 * rig.dataBytes)
  const seen = new Set<string | undefined>()
  for (let seconds = 0; seconds < 90 && !seen.has('up'); seconds++, rig.run(1_000)) seen.add(rig.roles().split(' ')[4])
  t.same(
    [...seen].filter(role => role !== undefined),
    ['joining', 'up']
  )
})

t.test('room: a host of a cluster above its mark dies → a successor of its size replaces it', async t => {
  const rig = new FullCluster(3, 0.83)
  rig.cluster.kill('h3', true)
  const host = rig.launch(rig.cluster.machine('h3').disk.bytes, true)
  rig.run(20_000)
  t.ok(Array.isArray(rig.commit([{ kind: 'replace', host, replaced: 'h3' }])))
  t.ok(rig.reaches('up up up'))
})

t.test(
  'room: the data triples while a host is dead → a successor that fits only the mean with its old size is refused',
  async t => {
    const rig = new FullCluster(3, 0.1)
    rig.cluster.kill('h3', true)
    rig.run(20_000)
    for (const key of keys) rig.client.put('h1', key, value + value)
    const host = rig.launch(rig.dataBytes, true)
    rig.run(heardMs)
    fits(t, rig.commit([{ kind: 'replace', host, replaced: 'h3' }]), { ...refused, detail: /plan: h4 would/ })
  }
)
