// test: seconds 240
import t from 'tap'
import { type ChangesPulled, feedServerOf, type PullChanges } from '../../actors/feed/feed-protocol.ts'
import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import { keyOfText } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { live } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { runScenario } from '../../simulation/run.ts'
import { drawScenario } from '../../simulation/scenario.ts'
import { FeedLedger } from '../../simulation/feed-ledger.ts'
import type { SimulatedCluster } from '../../simulation/simulated-cluster.ts'
import { valuesOf } from '../../simulation/final-reader.ts'
import { servingCluster } from './serving-cluster.ts'

/** Further seeds are among those of `test/simulation/seeds.test.ts`. */
const seeds = Number(process.env['CARILLON_FEED_SEEDS'] ?? 1)
let pulls = 0

for (let seed = 1; seed <= seeds; seed++) {
  t.test(
    `feeds, seed ${seed}: kills, partitions and frozen hosts → consumers end with the latest state of each key, in order`,
    async t => {
      const workloads = ['set', 'register', 'recreate'] as const
      const drawn = drawScenario({ seed, hosts: 4, minutes: 0.2, clients: 3, faults: ['kill', 'partition', 'pause'], workloads })
      const { violations, healedMs } = runScenario({ ...drawn, hasFeeds: true })
      t.same(violations, [])
      t.ok(Number.isFinite(healedMs))
    }
  )
}

t.test('feeds: a position, then changes while no host of the feed is there → a resuming consumer gets them', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8 })
  const key = (name: string) => keyOfText('b', name)
  client.put('h1', key('before'), 'x')
  const { position } = pull(cluster, 'h1', '')
  client.put('h1', key('a'), '1')
  client.put('h2', key('b'), '2')
  cluster.kill('h1', false)
  const next = pullAll(cluster, 'h2', position, 2)
  t.same(shown(next), ['put a 1', 'put b 2'])
  const again = pullAll(cluster, 'h3', position, 2)
  t.same(again.map(({ op, key }) => `${op} ${key.slice(2)}`).sort(), ['put a', 'put b'])
})

t.test('feeds: every host restarts while the consumer is away → a gap, all present keys, then changes', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, partitions: 8 })
  const key = (name: string) => keyOfText('b', name)
  for (const name of ['kept', 'deleted']) client.put('h1', key(name), name)
  const { position } = pull(cluster, 'h1', '')
  client.delete('h1', key('deleted'))
  client.put('h2', key('new'), 'new')
  for (const { name } of cluster.machines) cluster.kill(name, false)
  for (const { name } of cluster.machines) cluster.start(name)
  const isBack = () => client.values('h3', key('new'), { level: 'all' }) !== undefined
  t.ok(cluster.simulation.runUntil(isBack, 60_000, 200))
  const first = pull(cluster, 'h3', position)
  t.match(first.gap, /not known any more/)
  const found = shown(first.changes)
  let last = first
  while (!last.isCurrent) {
    last = pull(cluster, 'h3', last.position)
    found.push(...shown(last.changes))
  }
  t.same(
    [...new Set(found)].sort(),
    ['put kept kept', 'put new new', 'put probe x'].filter(each => !each.includes('probe'))
  )
  client.put('h1', key('later'), '1')
  t.same(shown(pull(cluster, 'h3', last.position).changes), ['put later 1'])
})

t.test('feeds: n = 1, and one host restarts while the consumer is away → a gap, since no other host has its changes', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 3, partitions: 8, isRepairing: true })
  client.setBucket('b', { n: 1 })
  const names = Array.from({ length: 12 }, (_, index) => `k${index}`)
  const { position } = pull(cluster, 'h1', '')
  for (const name of names) client.put('h1', keyOfText('b', name), 'x')
  cluster.kill('h2', false)
  cluster.start('h2')
  const isBack = () => names.every(name => client.values('h1', keyOfText('b', name), { sloppy: false })?.length === 1)
  t.ok(cluster.simulation.runUntil(isBack, 60_000, 200))
  const replies = [pull(cluster, 'h3', position)]
  while (replies.length < 12 && !replies.at(-1)!.isCurrent) replies.push(pull(cluster, 'h3', replies.at(-1)!.position, 200))
  t.equal(replies.filter(({ gap }) => gap !== undefined).length, 1)
  const found = replies.flatMap(({ changes }) => shown(changes))
  t.same([...new Set(found)].sort(), names.map(name => `put ${name} x`).sort())
})

t.test('feeds: the bucket allows one watcher → a second is refused while the first is there, which may go on', async t => {
  const { cluster } = servingCluster({ seed: 3, hosts: 1, partitions: 8, defaults: { watchers: 1 } })
  const first = pull(cluster, 'h1', '', 100)
  t.throws(() => pull(cluster, 'h1', '', 100), { message: /rate_limited.*bucket b may have 1 open feed at this host/ })
  const next = pull(cluster, 'h1', first.position, 100)
  cluster.clock.run(cluster.clock.now() + 6_000)
  t.ok(pull(cluster, 'h1', '', 100).position)
  t.ok(pull(cluster, 'h1', next.position, 100).position, 'it was away, and continues')
})

t.test('feeds: a thread has as many as it may, and their consumers have gone → they make room for new ones', async t => {
  const { cluster } = servingCluster({ seed: 4, hosts: 1, partitions: 8 })
  const first = pull(cluster, 'h1', '', 100)
  for (let feed = 1; feed < limits.feedsMax; feed++) pull(cluster, 'h1', '', 100)
  t.throws(() => pull(cluster, 'h1', '', 100), { message: /overloaded.*256 change feeds are open on this thread/ })
  cluster.clock.run(cluster.clock.now() + 6_000)
  t.ok(pull(cluster, 'h1', '', 100).position)
  t.equal(pull(cluster, 'h1', first.position, 100).gap, undefined, 'one that made room continues')
})

t.test(
  'feeds: a thread stops while a consumer and a member of a group wait → both are told at once to go on at another host',
  async t => {
    const { cluster } = servingCluster({ seed: 5, hosts: 1, partitions: 8 })
    const { position } = pull(cluster, 'h1', '', 100)
    const share = { group: 'g', member: 'm', seen: 0 }
    const begun = startPull(cluster, 'h1', { since: '', waitMs: 100, share })
    t.ok(cluster.simulation.runUntil(() => begun.length > 0, 20_000, 10))
    const waiting = [
      startPull(cluster, 'h1', { since: position, waitMs: 5_000 }),
      startPull(cluster, 'h1', { since: '', waitMs: 5_000, share: { ...share, seen: begun[0]!.number ?? 0 } })
    ]
    cluster.clock.advance(200)
    t.same(waiting, [[], []])
    void cluster.host('h1').threads.get('data-0')!.system.stop()
    cluster.clock.advance(500)
    for (const replies of waiting) t.match(replies[0], { kind: 'refused', fault: { code: 'unavailable', detail: /is stopping/ } })
  }
)

t.test('feeds: the only member of a group is busy for a minute → it goes on, unless a new one names a position', async t => {
  const { cluster, client } = servingCluster({ seed: 6, hosts: 1, partitions: 8, defaults: { watchers: 1 } })
  const ask = (member: string, since: string, seen = 0): ChangesPulled => {
    const replies = startPull(cluster, 'h1', { since, waitMs: 1_000, share: { group: 'g', member, seen } })
    cluster.simulation.runUntil(() => replies.length > 0, 20_000, 10)
    return replies[0]!
  }
  const busyWith = (name: string, { position, number }: ChangesPulled): ChangesPulled => {
    client.put('h1', keyOfText('b', name), '1')
    const pulled = ask('slow', position, number)
    t.same(shown(pulled.changes), [`put ${name} 1`])
    cluster.clock.advance(60_000)
    return pulled
  }
  const begun = ask('slow', '')
  busyWith('second', busyWith('first', begun))
  const { position, number } = ask('new', begun.position)
  t.same(shown(ask('new', position, number).changes).sort(), ['put first 1', 'put second 1'], 'the group starts over')
  cluster.clock.advance(60_000)
  t.match(pull(cluster, 'h1', '', 100), { kind: 'changes-pulled' }, 'a group that waits for its members is no watcher')
})

/** A cluster with a consumer that keeps its position while it is away. */
function followedCluster(seed: number, hosts: number) {
  const { cluster, client } = servingCluster({ seed, hosts, partitions: 8, isRepairing: true })
  const faults: string[] = []
  const ledger = new FeedLedger((_, text) => faults.push(text))
  const key = (name: string) => keyOfText('b', name)
  let { position } = pull(cluster, 'h1', '')
  const serve = (): void => {
    const isBack = () => cluster.machines.every(({ name }) => client.get(name, key('probe'), { level: 'all' })?.kind === 'got')
    if (!cluster.simulation.runUntil(isBack, 60_000, 200)) throw new Error('the cluster does not serve')
  }
  return {
    cluster,
    client,
    ledger,
    key,
    serve,
    put: (name: string, value: string, ttlSeconds = 0, host = 'h1') =>
      client.put(host, key(name), value, undefined, {}, { ttlSeconds }),
    restart(host: string, meanwhile: () => void = () => {}): void {
      cluster.stop(host)
      meanwhile()
      cluster.start(host)
      serve()
    },
    /** Pulls until the feed has been silent for a while. @param pullsMax fewer leave the consumer behind */
    follow(pullsMax = 100): string[] {
      const found: string[] = []
      for (let count = 0; count < pullsMax; count++) {
        const pulled = pull(cluster, 'h1', position, 1_500)
        ledger.take(pulled, pulled.changes.length)
        found.push(...shown(pulled.changes))
        ;({ position } = pulled)
        if (pulled.changes.length === 0 && pulled.gap === undefined && !pulled.isCurrent) break
      }
      return found.sort()
    },
    /** How the consumer's view differs from the store. */
    faultsOf(names: readonly string[]): string[] {
      const valuesNow = (name: string): readonly string[] => {
        const got = client.get('h1', key(name), { level: 'all' })
        if (got?.kind !== 'got' || got.siblings.length === 0) return []
        return live(decodeSiblings(got.siblings), cluster.clock.wallMs()).map(({ value }) => Buffer.from(value).toString())
      }
      return [...faults, ...names.flatMap(name => ledger.faultOf(key(name), valuesNow(name)) ?? [])]
    }
  }
}

for (let seed = 1; seed <= 2 * seeds; seed++) {
  const hosts = seed % 2 === 1 ? 1 : 3
  t.test(
    `feeds, seed ${seed}: orderly restarts of ${hosts} among writes and expiries → no gap, and nothing is missed`,
    async t => {
      const { cluster, client, ledger, key, put, restart, follow, faultsOf } = followedCluster(seed, hosts)
      const dice = cluster.random.fork('steps')
      const names = Array.from({ length: 12 }, (_, index) => `k${index}`)
      let writes = 0
      const write = (): void => {
        const running = cluster.machines.filter(({ isRunning }) => isRunning)
        if (running.length === 0) return
        const [host, name] = [running[dice.below(running.length)]!.name, names[dice.below(names.length)]!]
        if (dice.below(3) === 0) client.delete(host, key(name))
        else put(name, `v${++writes}`, dice.below(2) * (1 + dice.below(3)), host)
      }
      for (let round = 0; round < 6; round++) {
        for (let count = dice.below(8); count > 0; count--) write()
        if (dice.below(2) === 0) follow(1 + dice.below(2))
        cluster.clock.advance(50)
        restart(`h${1 + (round % hosts)}`, () => {
          cluster.clock.advance(dice.below(3_000))
          write()
        })
      }
      cluster.clock.advance(5_000)
      follow()
      t.equal(ledger.gaps, 0)
      t.same(faultsOf(names), [])
    }
  )
}

t.test('feeds: one host restarts in order → a consumer gets only what it lacked, with expiries meanwhile', async t => {
  const { cluster, ledger, put, restart, follow } = followedCluster(8, 1)
  put('old', '1')
  put('short', '1', 60)
  t.same(follow(), ['put old 1', 'put short 1'])
  put('last', '1')
  t.same(follow(1), ['put last 1'])
  restart('h1')
  t.same(follow(), [], 'it had everything')
  put('behind', '1')
  cluster.clock.advance(50)
  restart('h1', () => cluster.clock.advance(120_000))
  cluster.clock.advance(60_000)
  // The id of a lone host that other machines can reach is not continued.
  restart('h1', () => Object.assign(cluster.machine('h1').identity!, { epochs: {} }))
  put('new', '1')
  t.same(follow(), ['expire short', 'put behind 1', 'put new 1'])
  t.equal(ledger.gaps, 0)
})

t.test('feeds: an orderly restart, a write, then a crash → a gap', async t => {
  const { cluster, ledger, put, restart, serve, follow, faultsOf } = followedCluster(9, 1)
  restart('h1')
  put('k', '1')
  cluster.kill('h1', false)
  cluster.start('h1')
  serve()
  follow()
  t.equal(ledger.gaps, 1)
  t.same(faultsOf(['k']), [])
})

for (const hosts of [1, 3]) {
  t.test(`feeds: ${hosts} stop in order, and a directory is put back later → a gap, since its list lacks changes`, async t => {
    const { cluster, ledger, put, restart, serve, follow, faultsOf } = followedCluster(10, hosts)
    let copy!: ReturnType<SimulatedCluster['backUp']>
    restart('h1', () => (copy = cluster.backUp('h1')))
    put('k', '1')
    // A lone host loses the write that the consumer has. Three keep the write that it lacks.
    if (hosts === 1) t.same(follow(1), ['put k 1'])
    for (const { name } of cluster.machines) cluster.kill(name, false)
    cluster.restore('h1', copy)
    cluster.start('h1')
    cluster.clock.advance(hosts === 1 ? 0 : 4_000)
    if (hosts > 1) follow(1)
    t.equal(ledger.gaps, hosts === 1 ? 0 : 1, 'the other hosts are away, so none confirms the directory')
    for (const { name } of cluster.machines) cluster.start(name)
    // A host that learns of its old directory starts its threads again.
    cluster.clock.advance(5_000)
    serve()
    follow()
    t.ok(ledger.gaps > 0)
    t.same(faultsOf(['k']), [])
  })
}

/** Sends one request for changes. @returns the list to which its reply will be added */
function startPull(
  cluster: SimulatedCluster,
  host: string,
  asked: Pick<PullChanges, 'since' | 'waitMs' | 'share'> & { bucket?: string }
): ChangesPulled[] {
  const replies: ChangesPulled[] = []
  const name = `puller-${++pulls}`
  const behaviour = {
    kind: 'puller',
    start(_: unknown, context: any) {
      const to: Ref<any> = refTo(feedServerOf(threadAddressOf(host, 'data-0')))
      const replyTo = context.replyRef(1)
      context.send(to, { kind: 'pull-changes', bucket: 'b', prefix: '', ...asked, replyTo }, 20_000)
    },
    receive: (_: unknown, message: any) => void replies.push(message)
  }
  const children = [{ type: 'actor', name: 'main', behaviour }] as const
  const tree = { type: 'supervisor', name: 'root', strategy: 'one-for-one', intensity: 0, periodMs: 1_000, children } as const
  cluster.simulation.host(name).thread('client', { tree })
  return replies
}

t.test('feeds: values expire and are erased → each expiry is reported once, also that of a sibling, and no erasure', async t => {
  const { cluster, client } = servingCluster({ seed: 7, hosts: 3, partitions: 8 })
  client.setBucket('locks', { type: 'consistent' })
  for (const bucket of ['b', 'locks']) {
    const reported: string[] = []
    let { position } = pull(cluster, 'h1', '', 0, bucket)
    const first = position
    const follow = (forMs: number): void => {
      for (const untilMs = cluster.clock.now() + forMs; cluster.clock.now() < untilMs; ) {
        const pulled = pull(cluster, 'h1', position, 500, bucket)
        reported.push(...pulled.changes.map(change => `${shown([change])[0]}${change.isRepeated ? ' again' : ''}`))
        ;({ position } = pulled)
      }
    }
    const put = (name: string, value: string, ttlSeconds: number): void => {
      client.put('h2', keyOfText(bucket, name), value, undefined, { level: 'all' }, { ttlSeconds })
      follow(300)
    }
    put('banner', 'usual', 0)
    put('banner', 'sale', 3)
    put('session', 'alice', 12)
    follow(60_000)
    const ofBanner = bucket === 'b' ? ['put banner usual,sale', 'put banner usual'] : ['put banner sale', 'expire banner']
    const expected = ['put banner usual', ofBanner[0], 'put session alice', ofBanner[1], 'expire session']
    // A consistent bucket's values have no dot by which a feed could tell that they are new.
    t.same(bucket === 'b' ? reported : reported.map(text => text.replace(/^(put.*) again$/, '$1')), expected)
    const late = pull(cluster, 'h3', first, 5_000, bucket).changes.filter(({ key }) => key.endsWith('session'))
    t.same(
      late.map(({ op, siblings }) => [op, siblings.length]),
      [['expire', 0]],
      'a consumer that resumes after the purge'
    )
  }
})

/** One request for changes, and its reply. */
function pull(cluster: SimulatedCluster, host: string, since: string, waitMs = 5_000, bucket = 'b'): ChangesPulled {
  const replies = startPull(cluster, host, { since, waitMs, bucket })
  if (!cluster.simulation.runUntil(() => replies.length > 0, 20_000, 10))
    throw new Error(`no answer from ${addressOf(threadAddressOf(host, 'data-0'), '')}`)
  const [reply] = replies
  if (reply!.kind !== 'changes-pulled') throw new Error(JSON.stringify(reply))
  return reply!
}

function pullAll(cluster: SimulatedCluster, host: string, since: string, count: number): ChangesPulled['changes'][number][] {
  const changes: ChangesPulled['changes'][number][] = []
  for (let position = since; changes.length < count; ) {
    const pulled = pull(cluster, host, position)
    changes.push(...pulled.changes)
    ;({ position } = pulled)
  }
  return changes
}

function shown(changes: ChangesPulled['changes']): string[] {
  return changes
    .map(({ op, key, siblings }) =>
      `${op} ${key.slice(key.indexOf('\0') + 1)} ${op === 'put' ? valuesOf(siblings).join() : ''}`.trim()
    )
    .sort()
}
