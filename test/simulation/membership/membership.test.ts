// test: quick
import t, { type Test } from 'tap'
import { refTo, addressOf, threadAddressOf } from '../../../bus/bus.ts'
import type { LinkWeather } from '../../../bus/memory/memory-bus.ts'
import { membershipEpoch } from '../../../model/moves/ring-change.ts'
import type { Log, LogFields } from '../../../runtime/log.ts'
import { MembershipCluster, type MembershipOptions, type Opinion } from '../../../simulation/cluster/membership-cluster.ts'

const seeds = [1, 2, 3]
const weather: Partial<LinkWeather> = { delayMinMs: 0.2, delayMaxMs: 5, reordering: 0.2 }

/** A cluster that has settled, and the opinions that its hosts form of each other from then on. */
function calmCluster(seed: number, hosts: number, more: Partial<MembershipOptions> = {}): [MembershipCluster, Opinion[]] {
  const cluster = new MembershipCluster({ seed, hosts, areMembers: true, weather, ...more })
  cluster.startAll()
  cluster.run(5_000)
  const opinions: Opinion[] = []
  cluster.onOpinion = opinion => opinions.push(opinion)
  return [cluster, opinions]
}

function forEachSeed(t: Test, run: (seed: number) => MembershipCluster): void {
  for (const seed of seeds) t.same(run(seed).crashes, [], `seed ${seed}: no actor crashed`)
}

/** Opinions that a host is not up. @param isCounted which of them to return; default: all */
function wrong(opinions: readonly Opinion[], isCounted: (opinion: Opinion) => boolean = () => true): Opinion[] {
  return opinions.filter(opinion => opinion.state !== 'up' && isCounted(opinion))
}

t.test(
  'membership: 5 hosts, one is killed → suspected within 2 s, down within 15 s, and up again soon after its return',
  async t => {
    forEachSeed(t, seed => {
      const [cluster, opinions] = calmCluster(seed, 5)
      cluster.kill('h3')
      const others = cluster.running.map(host => host.name)
      t.ok(
        cluster.until(() => others.every(by => cluster.stateOf(by, 'h3') !== 'up'), 2_000),
        `seed ${seed}: suspected`
      )
      t.ok(
        cluster.until(() => others.every(by => cluster.stateOf(by, 'h3') === 'down'), 15_000),
        `seed ${seed}: down`
      )
      cluster.start('h3')
      t.ok(
        cluster.until(() => cluster.isConverged(), 3_000),
        `seed ${seed}: up again`
      )
      t.ok(
        cluster.running.filter(host => host.name !== 'h3').every(host => host.view.find(each => each.name === 'h3')?.isBack),
        'and marked as returned'
      )
      t.same(
        wrong(opinions, opinion => opinion.of !== 'h3'),
        [],
        'no other host was suspected'
      )
      return cluster
    })
  }
)

t.test(
  'membership: 5 hosts, one is killed, and the bus reports that nothing listens there → suspected before probes time out',
  async t => {
    const [cluster] = calmCluster(1, 5)
    const [unreported] = calmCluster(1, 5)
    for (const each of [cluster, unreported]) each.kill('h2')
    // In the second cluster messages to the dead host are lost, so the bus reports nothing.
    for (const name of unreported.names) unreported.network.cut(name, 'h2')
    const time = (each: MembershipCluster): number => {
      const startMs = each.clock.now()
      each.until(() => each.running.some(by => each.stateOf(by.name, 'h2') !== 'up'), 5_000, 1)
      return each.clock.now() - startMs
    }
    t.ok(time(cluster) + 200 < time(unreported))
  }
)

t.test(
  'I20: 5 hosts, the link between two is cut for a minute → no host is suspected, and the two know that the link is cut',
  async t => {
    forEachSeed(t, seed => {
      const [cluster, opinions] = calmCluster(seed, 5)
      cluster.network.partition([['h1'], ['h2']])
      const isDirect = (by: string, of: string): boolean =>
        cluster.host(by).view.find(each => each.name === of)?.isDirect !== false
      t.ok(
        cluster.until(() => !isDirect('h1', 'h2') && !isDirect('h2', 'h1'), 15_000),
        `seed ${seed}: both know that they have no direct link`
      )
      cluster.run(60_000)
      t.same(wrong(opinions), [], `seed ${seed}: no view changed`)
      t.ok(isDirect('h3', 'h1') && isDirect('h3', 'h2') && isDirect('h1', 'h3'))
      cluster.network.heal()
      t.ok(
        cluster.until(() => isDirect('h1', 'h2') && isDirect('h2', 'h1'), 15_000),
        `seed ${seed}: both know that the link is back`
      )
      return cluster
    })
  }
)

t.test('I20: 5 hosts, a link is cut in one direction for a minute → no host is suspected', async t => {
  forEachSeed(t, seed => {
    const [cluster, opinions] = calmCluster(seed, 5)
    cluster.network.cut('h1', 'h2')
    cluster.run(60_000)
    t.same(wrong(opinions), [], `seed ${seed}: no view changed`)
    return cluster
  })
})

t.test(
  'I16: 10 hosts, split in half for two minutes → each half sees the other as down; all are up 10 s after the split',
  async t => {
    forEachSeed(t, seed => {
      const [cluster, opinions] = calmCluster(seed, 10)
      const left = cluster.names.slice(0, 5)
      const right = cluster.names.slice(5)
      cluster.network.partition([left, right])
      cluster.run(120_000)
      t.ok(
        left.every(by => right.every(of => cluster.stateOf(by, of) === 'down')),
        `seed ${seed}: down on the left`
      )
      t.ok(
        right.every(by => left.every(of => cluster.stateOf(by, of) === 'down')),
        `seed ${seed}: down on the right`
      )
      cluster.network.heal()
      t.ok(
        cluster.until(() => cluster.isConverged(), 10_000),
        `seed ${seed}: all are up again`
      )
      cluster.run(10_000)
      t.ok(cluster.isConverged(), `seed ${seed}: and stay up`)
      const isOneSide = ({ by, of }: Opinion): boolean => left.includes(by) === left.includes(of)
      t.same(wrong(opinions, isOneSide), [], `seed ${seed}: no host suspected one in its own half`)
      return cluster
    })
  }
)

t.test('I16: 5 hosts, one is isolated for a minute → after its return the others do not suspect each other', async t => {
  forEachSeed(t, seed => {
    const [cluster, opinions] = calmCluster(seed, 5)
    cluster.network.isolate('h4')
    cluster.run(60_000)
    t.equal(
      cluster.host('h4').view.filter(each => each.seenState === 'down').length,
      4,
      'the isolated host sees all others as down'
    )
    cluster.network.heal()
    t.ok(
      cluster.until(() => cluster.isConverged(), 10_000),
      `seed ${seed}: healed`
    )
    cluster.run(5_000)
    t.same(
      wrong(opinions, ({ by, of }) => by !== 'h4' && of !== 'h4'),
      [],
      `seed ${seed}: the others never suspected each other`
    )
    return cluster
  })
})

t.test('I16: 10 hosts are killed at once and restart one by one → all views agree, and every host is up', async t => {
  forEachSeed(t, seed => {
    const [cluster] = calmCluster(seed, 10)
    for (const name of cluster.names) cluster.kill(name)
    cluster.run(5_000)
    for (const name of cluster.names) {
      cluster.start(name)
      cluster.run(700)
    }
    t.ok(
      cluster.until(() => cluster.isConverged(), 15_000),
      `seed ${seed}: converged`
    )
    const [first] = cluster.running
    for (const host of cluster.running) t.equal(membershipEpoch(host.view), membershipEpoch(first!.view))
    return cluster
  })
})

t.test(
  'membership: 5 hosts, one is paused for 30 s → considered down until it resumes and refutes; it suspects no other host',
  async t => {
    forEachSeed(t, seed => {
      const [cluster, opinions] = calmCluster(seed, 5)
      cluster.host('h2').running?.clock.pause()
      cluster.run(30_000)
      t.equal(cluster.stateOf('h1', 'h2'), 'down')
      cluster.host('h2').running?.clock.resume()
      t.ok(
        cluster.until(() => cluster.isConverged(), 10_000),
        `seed ${seed}: up again`
      )
      const row = cluster.host('h1').view.find(each => each.name === 'h2')
      t.ok((row?.incarnation ?? 0) > 2, 'it refuted with a higher incarnation')
      t.same(
        wrong(opinions, ({ of }) => of !== 'h2'),
        [],
        `seed ${seed}: it suspected no other host`
      )
      return cluster
    })
  }
)

t.test('membership: 5 hosts, 10 % of all messages are lost for five minutes → no host is considered down', async t => {
  for (const seed of seeds.slice(0, 2)) {
    const [cluster, opinions] = calmCluster(seed, 5, { weather: { ...weather, loss: 0.1 } })
    cluster.run(300_000)
    t.same(
      opinions.filter(opinion => opinion.state === 'down'),
      [],
      `seed ${seed}`
    )
  }
})

t.test('I17: 3 hosts, gossip from another cluster and from an old incarnation → ignored', async t => {
  const [cluster, opinions] = calmCluster(1, 3)
  const before = cluster.host('h1').view
  const stranger = cluster.network.bus(threadAddressOf('x', 'system'))
  stranger.listen({ deliver() {}, delivered() {}, unreachable() {} })
  const to = refTo(addressOf(threadAddressOf('h1', 'system'), 'gossip-agent'))
  const { id } = cluster.host('h1').cluster!
  const victim = before.find(each => each.name === 'h2')!
  const falseNews = {
    uid: victim.uid,
    incarnation: 99,
    state: 'down',
    standing: 'up',
    heartbeat: 1,
    about: 0,
    seen: '',
    arrived: '',
    accuser: 0
  }
  const old = before.find(each => each.name === 'h3')!
  const gist = (cluster: string, uid: number, incarnation: number) => ({
    cluster,
    from: 'x',
    uid,
    incarnation,
    heartbeat: 1e6,
    view: 0,
    table: 0,
    news: [falseNews],
    beats: []
  })
  for (const one of [gist('ffffffffffffffff', 5, 1), gist(id, old.uid, old.incarnation - 1)]) {
    const message = { kind: 'gossip-news', gist: one } as never
    stranger.send({ to, lane: 'control', budgetMs: 0, traceparent: undefined, message })
    stranger.flush()
    cluster.run(3_000)
  }
  t.same(wrong(opinions), [])
  t.same(
    cluster
      .host('h1')
      .view.map(each => each.uid)
      .sort(),
    [1001, 1002, 1003]
  )
})

t.test(
  'log: a host is killed, stops cleanly, stalls, returns or joins → one line on each other host, and one warning',
  async t => {
    forEachSeed(t, seed => {
      const lines: string[] = []
      const log = (host: string): Log => {
        const note = (level: string) => (fields: LogFields, text: string) => {
          if (typeof fields['member'] === 'string') lines.push(`${host} ${level} ${text}: ${fields['member']}`)
        }
        return { debug: () => {}, info: note('info'), warn: note('warn'), error: note('error') }
      }
      const [cluster] = calmCluster(seed, 4, { log })
      const expect = (line: string, hosts = ['h1', 'h2', 'h4']): void => {
        cluster.run(20_000)
        t.same(
          lines.splice(0).sort(),
          hosts.map(host => `${host} ${line}`),
          `seed ${seed}: ${line}`
        )
      }
      const announceStop = (): void => {
        cluster.host('h3').isAside = true
        cluster.host('h3').tells({ kind: 'publish' })
        cluster.run(1_000)
      }
      const isStopping = () => cluster.host('h1').view.find(({ name }) => name === 'h3')?.isStopping
      expect('nothing after a start', [])
      cluster.kill('h3')
      expect('warn a host is down: h3')
      t.equal(isStopping(), false)
      cluster.start('h3')
      expect('info a host is back: h3')

      announceStop()
      cluster.network.partition([['h3'], ['h1', 'h2', 'h4']])
      expect('info a host is stopping cleanly: h3')
      t.equal(isStopping(), true)
      cluster.kill('h3')
      cluster.network.heal()
      cluster.start('h3')
      expect('info a host is back: h3')
      t.equal(isStopping(), false)

      cluster.kill('h3')
      cluster.until(() => cluster.running.every(({ name }) => cluster.stateOf(name, 'h3') === 'suspect'), 5_000)
      cluster.start('h3')
      expect('info a host did not answer for a moment: h3')

      cluster.add('h5', 1005)
      cluster.start('h5')
      expect('info a host has joined the cluster: h5', ['h1', 'h2', 'h3', 'h4'])
      return cluster
    })
  }
)
