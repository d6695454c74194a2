// test: slow
import t from 'tap'
import { type ChangesPulled, feedServerOf, leaseMs, wholeReply } from '../../../actors/feed/feed-protocol.ts'
import { hostLeaseMs } from '../../../actors/feed/groups/group-lease.ts'
import type { GroupStatus } from '../../../actors/feed/groups/group-protocol.ts'
import { refTo, threadAddressOf } from '../../../bus/bus.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'

const name = { bucket: 'b', prefix: '', group: 'g' }

/** A cluster with the group `g`, whose first consumer has come and gone. The key `old` is from before the group. */
function clusterWithGroup(seed: number, hosts = 3) {
  const { cluster, client } = servingCluster({ seed, hosts, partitions: 8, isRepairing: true, mixesForms: true })
  let count = 0
  const askAll = (host: string, requests: readonly object[]): any[] => {
    const replies: unknown[] = []
    const to = refTo(feedServerOf(threadAddressOf(host, 'data-0')))
    const behaviour = {
      kind: 'asker',
      start: (_: unknown, context: any) =>
        requests.map(request => context.send(to, { ...request, replyTo: context.replyRef(1) }, 20_000)),
      receive: (_: unknown, message: unknown) => void replies.push(message)
    }
    cluster.simulation.host(`asker-${++count}`).thread('client', { tree: treeOf(behaviour, undefined) })
    cluster.simulation.runUntil(() => replies.length === requests.length, 20_000, 10)
    return replies
  }
  const ask = (host: string, request: object) => askAll(host, [request])[0]
  const consumer = (host: string, group = 'g') => {
    const share = { group, member: `m${++count}`, seen: 0 }
    let since = ''
    const unmarked: string[] = []
    const send = (at: string, more = {}): ChangesPulled =>
      ask(at, { kind: 'pull-changes', bucket: 'b', prefix: '', since, waitMs: 1_500, share: { ...share, ...more } })
    const pull = (at = host): string[] => {
      const pulled = send(at)
      if (pulled.kind !== 'changes-pulled') throw new Error(JSON.stringify(pulled))
      ;[since, share.seen] = [pulled.position, pulled.number!]
      const keys = pulled.changes.map(({ key }) => key.slice(2))
      unmarked.push(...keys.filter((_, index) => !pulled.changes[index]!.isRepeated))
      return [...(pulled.gap === undefined ? [] : ['(gap)']), ...keys, ...(pulled.isCurrent ? ['(current)'] : [])]
    }
    const drain = (): string[] => {
      const found = [...pull(), ...pull()]
      for (let more = pull(); more.length > 0; more = pull()) found.push(...more)
      return [...new Set(found)].sort()
    }
    /** The first reply may have only the position. */
    const next = (): string[] => {
      const first = pull()
      return first.length > 0 ? first : pull()
    }
    return { send, pull, next, drain, unmarked, leave: (leavesAfter = wholeReply) => send(host, { leavesAfter }) }
  }
  const put = (...keys: string[]): void => {
    for (const key of keys) client.put('h1', keyOfText('b', key), 'x')
    cluster.clock.advance(500)
  }
  const restartAll = (end: (host: string) => void): void => {
    for (const machine of cluster.machines) end(machine.name)
    for (const machine of cluster.machines) cluster.start(machine.name)
    cluster.simulation.runUntil(() => client.get('h1', keyOfText('b', 'old'), { level: 'all' })?.kind === 'got', 60_000, 200)
  }
  put('old')
  const first = consumer('h1')
  first.pull()
  first.leave()
  const list = (): GroupStatus[] => ask('h1', { kind: 'list-groups' }).groups
  return { cluster, ask, askAll, consumer, put, restartAll, list }
}

t.test('groups: the consumers are away, and the host dies → the next one gets what was written meanwhile', async t => {
  const { cluster, consumer, put } = clusterWithGroup(1)
  put('a', 'b')
  cluster.kill('h1', false)
  t.same(consumer('h2').drain(), ['a', 'b'])
})

t.test('groups: all hosts restart → no gap; a group of a backup gets one until it is confirmed', async t => {
  const { ask, cluster, consumer, put, restartAll, list } = clusterWithGroup(2, 1)
  put('a')
  restartAll(host => cluster.stop(host))
  t.same(consumer('h1').drain(), ['a'])
  ask('h1', { kind: 'restore-group', ...name, group: 'restored' })
  fits(t, list(), [{ startsOver: false }, { startsOver: true }])
  const failing = consumer('h1', 'restored')
  t.ok(failing.pull().includes('(gap)') || failing.pull().includes('(gap)'))
  failing.leave(0)
  restartAll(host => cluster.stop(host))
  t.same(consumer('h1', 'restored').drain(), ['(current)', '(gap)', 'a', 'old'])
})

t.test('groups: a consumer leaves partway through a reply → another gets the rest at once', async t => {
  const { consumer, put } = clusterWithGroup(3, 1)
  const [one, other] = [consumer('h1'), consumer('h1')]
  one.pull()
  put('a', 'b', 'c')
  const given = one.pull()
  t.same([given.length, other.pull()], [3, []])
  one.leave(1)
  t.same(other.pull(), given.slice(1))
})

t.test('groups: each consumer handles a part of a backlog, at another host → each change comes once', async t => {
  const { consumer, put } = clusterWithGroup(9)
  const keys = 'abcdefghijkl'.split('')
  put(...keys)
  const handled = keys.map((_, at) => {
    const job = consumer(`h${(at % 2) + 2}`)
    const key = job.next()[0]
    job.leave(1)
    return key
  })
  t.same(handled.sort(), keys)
})

t.test('groups: a part of a backlog is confirmed → it comes again only if it has changed, even after a crash', async t => {
  for (const crashes of [false, true]) {
    const { cluster, consumer, put, restartAll } = clusterWithGroup(10, 1)
    const job = consumer('h1')
    const keys = 'abcdefghijkl'.split('')
    put(...keys)
    restartAll(host => cluster.stop(host))
    const [changed, unchanged] = job.next()
    job.leave(2)
    put(changed!)
    restartAll(host => (crashes ? cluster.kill(host, false) : cluster.stop(host)))
    t.same(
      consumer('h1').drain(),
      keys.filter(key => key !== unchanged)
    )
  }
})

t.test('groups: a reply is lost, and its consumer asks another host → that confirms nothing', async t => {
  const { consumer, put } = clusterWithGroup(4)
  const moving = consumer('h1')
  moving.pull()
  put('a')
  t.equal(moving.send('h1').changes.length, 1)
  t.same([moving.pull('h2'), moving.pull()], [['a'], []])
})

t.test('groups: another host has served the group meanwhile → the first one continues from the stored position', async t => {
  const { consumer, put } = clusterWithGroup(5)
  put('a')
  const atSecond = consumer('h2')
  t.same(atSecond.drain(), ['a'])
  atSecond.leave()
  put('b')
  t.same(consumer('h1').drain(), ['b'])
})

t.test('groups: the stored position is out of reach → a new consumer is refused, and does not begin now', async t => {
  const { cluster, consumer } = clusterWithGroup(6)
  for (const host of ['h1', 'h2']) cluster.kill(host, false)
  fits(t, consumer('h3').send('h3'), { kind: 'refused', fault: { code: 'unavailable' } })
})

t.test('groups: the quorum is lost → a running consumer is refused after the lease, and later continues in place', async t => {
  const { cluster, consumer, put } = clusterWithGroup(6)
  const running = consumer('h1')
  put('a')
  t.same(running.drain(), ['a'])
  put('b')
  for (const host of ['h2', 'h3']) cluster.stop(host)
  cluster.clock.advance(hostLeaseMs)
  for (const pauseMs of [0, 3 * leaseMs]) {
    cluster.clock.advance(pauseMs)
    fits(t, running.send('h1'), { kind: 'refused', fault: { code: 'unavailable' } })
  }
  cluster.start('h2')
  cluster.clock.advance(leaseMs)
  t.same([running.drain(), running.unmarked], [['b'], ['a', 'b']])
})

t.test('groups: a group is removed while its host waits for a dead consumer → a new one gets changes at once', async t => {
  const { ask, cluster, consumer, put } = clusterWithGroup(15, 1)
  consumer('h1').pull()
  ask('h1', { kind: 'reset-group', ...name, to: 'now' })
  cluster.clock.advance(1_500)
  t.equal(ask('h1', { kind: 'remove-group', ...name }).kind, 'group-changed')
  const fresh = consumer('h1')
  fresh.pull()
  put('a')
  t.same(fresh.drain(), ['a'])
})

t.test('groups: a host takes over a backlog that is longer than it reads ahead → all of it is marked as repeated', async t => {
  const { cluster, consumer, put } = clusterWithGroup(6)
  const keys = Array.from({ length: 3_000 }, (_, at) => String(at).padStart(250, 'k'))
  const running = consumer('h1')
  running.drain()
  put(...keys)
  running.pull()
  cluster.kill('h1', false)
  cluster.clock.advance(20_000)
  running.unmarked.length = 0
  const again = new Set<string>()
  for (let pulls = 0; pulls < 200 && again.size < keys.length; pulls++) {
    for (const key of running.pull('h2')) again.add(key)
    cluster.clock.advance(1_000)
  }
  t.same([again.size, running.unmarked.length], [keys.length, 0])
})

t.test('groups: lag, reset and removal → they work at any host, and a reset reaches running consumers', async t => {
  const { cluster, ask, consumer, put, list } = clusterWithGroup(7)
  const order = (kind: string, more = {}): string => ask('h3', { kind, ...name, ...more }).fault?.code ?? 'done'
  put('a', 'b')
  cluster.clock.advance(5_000)
  t.same(
    list().map(each => [each.members, each.behind, Math.floor(each.behindMs / 1_000), each.startsOver]),
    [[0, 2, 5, false]]
  )
  t.same([order('reset-group', { to: 'x' }), order('reset-group', { to: 'now', group: 'h' })], ['bad_request', 'not_found'])
  t.equal(order('reset-group', { to: 'now' }), 'done')
  const running = consumer('h1')
  t.same(running.drain(), [])
  t.equal(order('reset-group', { to: 'first' }), 'done')
  t.same(running.drain(), ['(current)', 'a', 'b', 'old'])
  fits(t, list(), [{ members: 1, host: 'h1', behind: 0, behindMs: 0, startsOver: false }])
  t.equal(order('remove-group'), 'bad_request')
  running.leave()
  put('c')
  t.same([order('remove-group'), list()], ['done', []])
  t.same(consumer('h1').drain(), [])
})

/** The consumer `running` has the key `undone`, and then these hosts start from snapshots that lack it. */
function putBack(seed: number, hosts: readonly string[]) {
  const rig = clusterWithGroup(seed)
  const { cluster } = rig
  const running = rig.consumer('h1')
  running.drain()
  const snapshots = new Map(hosts.map(host => [host, cluster.backUp(host)]))
  rig.put('undone')
  running.drain()
  cluster.clock.advance(12_000)
  rig.restartAll(host => {
    cluster.stop(host)
    if (snapshots.has(host)) cluster.restore(host, snapshots.get(host)!)
  })
  return { running, ...rig }
}

t.test(
  'groups: all hosts start from snapshots, and a new consumer asks first → one that kept running brings the gap',
  async t => {
    const { running, consumer, put, cluster } = putBack(11, ['h1', 'h2', 'h3'])
    const fresh = consumer('h1')
    fresh.pull()
    cluster.clock.advance(12_000)
    put('later')
    t.same(fresh.drain(), ['later'])
    fresh.leave()
    t.same(running.drain(), ['(current)', '(gap)', 'later', 'old'])
    t.same(running.drain(), [])
  }
)

t.test('groups: one of three hosts starts from a snapshot → no gap', async t => {
  const { running, put } = putBack(12, ['h1'])
  put('later')
  t.same(
    running.drain().filter(key => key !== 'undone'),
    ['later']
  )
})

t.test('groups: a reset to gap → running and later consumers get a gap and all keys', async t => {
  const { ask, consumer } = clusterWithGroup(13, 1)
  const member = consumer('h1')
  for (const state of ['later', 'running']) {
    ask('h1', { kind: 'reset-group', ...name, to: 'gap' })
    t.same(member.drain(), ['(current)', '(gap)', 'old'], state)
  }
})

t.test('groups: a record without an owner → its next user owns it, also after a reset and a restart', async t => {
  const { ask, cluster, consumer, list, put, restartAll } = clusterWithGroup(14, 1)
  /** Joins at the present position, and leaves. @param user undefined as from a host that names no callers */
  const behindAfterVisit = (user: string | undefined): number => {
    cluster.clock.advance(11_000)
    const pull = { kind: 'pull-changes', bucket: 'b', prefix: '', since: '', waitMs: 0, client: 'door' }
    const since = ask('h1', pull).position
    const share = { group: 'owned', member: 'visitor', seen: 0, caller: user && { user, isProven: true, mayReset: false } }
    const seen = ask('h1', { ...pull, since, share }).number
    ask('h1', { ...pull, share: { ...share, seen, leavesAfter: 0, report: { handled: 0, hasFailed: false } } })
    return list()[1]!.behind
  }
  behindAfterVisit(undefined)
  put('a')
  t.equal(behindAfterVisit('shop'), 0)
  ask('h1', { kind: 'reset-group', ...name, group: 'owned', to: 'now' })
  put('b')
  restartAll(host => cluster.stop(host))
  t.equal(behindAfterVisit('audit'), 1)
  t.same(consumer('h1', 'owned').drain(), ['b'])
  put('c')
  t.equal(behindAfterVisit('shop'), 0)
})

t.test('groups: restored up to the limit → they begin with a gap, and so does a further one, until there is room', async t => {
  const { ask, askAll, cluster, consumer, list, put, restartAll } = clusterWithGroup(8, 1)
  const groups = ['g', ...Array.from({ length: limits.groupsMax - 1 }, (_, at) => `r${at}`)]
  askAll(
    'h1',
    groups.map(group => ({ kind: 'restore-group', ...name, group }))
  )
  t.same([consumer('h1').drain(), consumer('h1', 'r0').drain()], [[], ['(current)', '(gap)', 'old']])
  t.same(consumer('h1', 'further').drain(), ['(current)', '(gap)', 'old'])
  put('a')
  restartAll(host => cluster.kill(host, false))
  const further = consumer('h1', 'further')
  t.same(further.drain(), ['(current)', '(gap)', 'a', 'old'])
  t.equal(list().length, limits.groupsMax)
  ask('h1', { kind: 'remove-group', ...name, group: 'r1' })
  further.leave()
  t.ok(list().some(({ group }) => group === 'further'))
})
