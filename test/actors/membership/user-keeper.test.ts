import t from 'tap'
import { userKeeper } from '../../../actors/membership/user-keeper.ts'
import { type UserKeeperMessage, type UserKeeperReply, userKeeperOf } from '../../../actors/membership/user-keeper-protocol.ts'
import { wireCodecs } from '../../../actors/wire.ts'
import type { Message, Ref } from '../../../bus/bus.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { codecRegistry } from '../../../bus/codec.ts'
import { MemoryNetwork } from '../../../bus/memory/memory-bus.ts'
import type { UserChange } from '../../../model/access/user-change.ts'
import { currentUsers, type UserTable } from '../../../model/access/user-table.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { hostViewOf, ringViewOf } from '../host-views.ts'
import { fits } from '../../patterns.ts'

const names = ['h1', 'h2', 'h3', 'old']
const add: UserChange = { what: 'add', role: 'writer', grants: [], digest: 'd', bcrypt: 'b' }

/** The user keepers of three hosts, and a host of an earlier release. */
class KeeperRig {
  readonly clock = new VirtualClock()
  readonly saved = new Map<string, UserTable>()
  readonly inUse = new Map<string, UserTable>()
  /** What each keeper last passed to its doors. */
  readonly passed = new Map<string, UserTable>()
  /** Hosts whose disks are full. */
  readonly full = new Set<string>()
  readonly saveMs = new Map<string, number>()
  readonly replies: UserKeeperReply[] = []
  readonly crashes: string[] = []
  readonly metrics = new MetricRegistry()
  readonly #network: MemoryNetwork
  readonly #systems = new Map<string, ActorSystem<unknown>>()

  constructor(saved: Readonly<Record<string, UserTable>> = {}) {
    for (const [name, table] of Object.entries(saved)) this.saved.set(name, table)
    const random = new SeededRandom(1)
    this.#network = new MemoryNetwork({
      schedule: (delayMs, fn) => void this.clock.after(Math.max(1, delayMs), fn),
      random: () => random.next(),
      codec: codecRegistry(wireCodecs)
    })
    for (const name of names) this.#start(name)
  }

  #start(name: string): void {
    const versionOf = (host: string): string => (host === 'old' ? '0.1.0' : versionWithRange('0.1.0'))
    const view = ringViewOf(
      names.map((host, index) => hostViewOf(host, index + 1, { version: versionOf(host) })),
      [[0, 1, 2]]
    )
    const ringKeeper: Behaviour<undefined, Message & { readonly replyTo: Ref<Message> }> = {
      kind: 'ring-keeper',
      start: () => undefined,
      receive: (_, { replyTo }, context) => context.signal(replyTo, { kind: 'ring', view, table: {} } as Message)
    }
    const asker: Behaviour<undefined, UserKeeperReply> = {
      kind: 'asker',
      start: () => undefined,
      receive: (_, reply) => void this.replies.push(reply)
    }
    const system = new ActorSystem<unknown>({
      host: name,
      thread: 'system',
      clock: this.clock.host(name),
      random: new SeededRandom(name.charCodeAt(1)),
      bus: this.#network.bus(threadAddressOf(name, 'system')),
      resources: {
        users: {
          load: () => this.saved.get(name) ?? {},
          save: (table: UserTable, done: (failure: Fault | undefined) => void) =>
            this.clock.after(this.saveMs.get(name) ?? 0, () =>
              done(this.full.has(name) ? fault('storage_full', 'no space') : void this.saved.set(name, table))
            ),
          use: (table: UserTable) => void this.passed.set(name, table),
          inUse: () => this.inUse.get(name) ?? {}
        }
      },
      log: silentLog,
      metrics: this.metrics,
      onCrash: ({ error }) => this.crashes.push(`${name} ${error}`)
    })
    this.#systems.set(name, system)
    system.start({
      type: 'supervisor',
      name: 'system',
      strategy: 'one-for-one',
      intensity: 0,
      periodMs: 1_000,
      children: [
        { type: 'actor', name: 'ring-keeper', behaviour: ringKeeper },
        { type: 'actor', name: 'asker', behaviour: asker },
        ...(name === 'old' ? [] : [{ type: 'actor' as const, name: 'user-keeper', behaviour: userKeeper }])
      ]
    })
  }

  cut(name: string): void {
    this.#network.isolate(name)
  }

  heal(): void {
    this.#network.heal()
  }

  change(host: string, change: UserChange): void {
    const replyTo = refTo<UserKeeperReply>(addressOf(threadAddressOf(host, 'system'), 'asker'))
    this.#systems.get(host)!.signal<UserKeeperMessage>(userKeeperOf(host), { kind: 'change-user', name: 'ann', change, replyTo })
  }

  /** Names of the users with which a host answers. */
  described(host: string, isInUse: boolean): readonly string[] {
    const replyTo = refTo<UserKeeperReply>(addressOf(threadAddressOf(host, 'system'), 'asker'))
    this.#systems.get(host)!.signal<UserKeeperMessage>(userKeeperOf(host), { kind: 'describe-users', isInUse, replyTo })
    this.clock.advance(10)
    return Object.keys((this.replies.pop() as { table: UserTable }).table)
  }

  digests(tables = this.saved): readonly (string | undefined)[] {
    return ['h1', 'h2', 'h3'].map(name => currentUsers(tables.get(name) ?? {}, 0)[0]?.digest)
  }
}

t.test('users: changed at one host → known at all within moments', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.change('h1', add)
  rig.clock.advance(100)
  t.same(rig.digests(), ['d', 'd', 'd'])
  rig.change('h2', { what: 'rotate', digest: 'e', bcrypt: 'b' })
  rig.clock.advance(100)
  t.same(rig.digests(), ['e', 'e', 'e'])
  t.same(rig.crashes, [])
  t.end()
})

t.test('users: a host has saved a change → it lists it as in use only when its doors have accepted it', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.change('h1', add)
  rig.clock.advance(100)
  t.same([rig.described('h2', false), rig.described('h2', true)], [['ann'], []])
  rig.inUse.set('h2', rig.saved.get('h2')!)
  t.same(rig.described('h2', true), ['ann'])
  t.end()
})

t.test('users: a host was cut off while one was removed → it learns of that when it is back', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.change('h1', add)
  rig.clock.advance(100)
  rig.cut('h3')
  rig.change('h2', { what: 'remove' })
  rig.clock.advance(10_000)
  t.same(rig.digests(), [undefined, undefined, 'd'])
  rig.heal()
  rig.clock.advance(10_000)
  t.same(rig.digests(), [undefined, undefined, undefined])
  t.same(rig.crashes, [])
  t.end()
})

t.test('users: a host with a full disk hears of a change → it applies it at once, and confirms it when it is saved', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.full.add('h3')
  rig.change('h1', add)
  rig.clock.advance(100)
  t.same(rig.digests(rig.passed), ['d', 'd', 'd'])
  rig.inUse.set('h3', rig.passed.get('h3')!)
  rig.clock.advance(10_000)
  t.same([rig.digests(), rig.described('h3', true)], [['d', 'd', undefined], []])
  rig.full.clear()
  rig.clock.advance(1_100)
  t.same([rig.digests(), rig.described('h3', true)], [['d', 'd', 'd'], ['ann']])
  t.same(rig.crashes, [])
  t.end()
})

t.test('users: a host with a full disk is asked for a change → refused, and no host applies it', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.full.add('h1')
  rig.change('h1', add)
  rig.clock.advance(100)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'storage_full', outcome: 'refused', detail: /on another host/ } }])
  rig.full.clear()
  rig.clock.advance(10_000)
  t.same([...rig.digests(), ...rig.digests(rig.passed)].filter(Boolean), [])
  t.end()
})

t.test('users: a save takes 6 s → changes of others apply at once; its own apply when they are saved, in order', t => {
  const rig = new KeeperRig()
  rig.clock.advance(3_000)
  rig.saveMs.set('h3', 6_000)
  rig.change('h1', add)
  rig.clock.advance(100)
  rig.inUse.set('h3', rig.passed.get('h3')!)
  t.same([rig.digests(rig.passed), rig.described('h3', false), rig.described('h3', true)], [['d', 'd', 'd'], ['ann'], []])
  rig.replies.length = 0
  rig.change('h3', { what: 'rotate', digest: 'e', bcrypt: 'b' })
  rig.change('h3', { what: 'rotate', digest: 'f', bcrypt: 'b' })
  rig.clock.advance(11_000)
  t.same([rig.digests(rig.passed), rig.replies.length], [['d', 'd', 'd'], 0])
  rig.clock.advance(2_000)
  t.same([rig.digests(), rig.replies.length], [['e', 'e', 'e'], 1])
  rig.clock.advance(6_000)
  t.same([rig.digests(), rig.replies.length], [['f', 'f', 'f'], 2])
  t.same(rig.crashes, [])
  t.end()
})

t.test('users: a keeper starts → it passes the saved users to the doors, which may have missed the last change', t => {
  const before = new KeeperRig()
  before.change('h1', add)
  before.clock.advance(100)
  const rig = new KeeperRig({ h1: before.saved.get('h1')! })
  rig.clock.advance(10)
  t.equal(rig.digests(rig.passed)[0], 'd')
  t.end()
})

t.test('user keeper: a user gets an expiry, and is removed → the metric shows that time, and then 0', async t => {
  const rig = new KeeperRig()
  const shownAfter = (change: UserChange) => {
    rig.change('h1', change)
    rig.clock.advance(5_000)
    return rig.metrics.snapshot().find(({ name }) => name === 'user_expiration_timestamp_seconds')?.series[0]?.value
  }
  t.same([shownAfter(add), shownAfter({ what: 'change', expiresMs: 9e12 }), shownAfter({ what: 'remove' })], [0, 9e9, 0])
})
