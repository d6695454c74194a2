import t from 'tap'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { stateWord } from '../../ops/cluster/host-states.ts'
import { coloursOf } from '../../console/model/host-colours.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { changeWords, joinEstimate, marginWords, moveNotes, moveWaits, zonesIn } from '../../console/model/plan-words.ts'
import { notableWork, waitWords, workSentence, workWords } from '../../console/model/work-words.ts'
import type { Member } from '../../model/membership/membership.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { defaultZone, seated } from '../../model/ring/teams.ts'
import { newHost } from '../model/members.ts'
import { fits } from '../patterns.ts'

t.test('a change of a plan → what happens, in words', async t => {
  t.equal(changeWords({ change: 'join', host: 'd' }), 'd joins')
  t.equal(changeWords({ change: 'leave', host: 'a' }), 'a leaves')
  t.equal(changeWords({ change: 'weight', host: 'a', weight: 2 }), 'a gets the weight 2')
  t.equal(changeWords({ change: 'replace', host: 'd', replaces: 'a\u202e' }), 'd replaces a\\u{202e}')
  t.match(marginWords(-1), /unavailable for reads and writes/)
  t.match(marginWords(0), /unless another host fails/)
  t.match(marginWords(2), /even if 2 other hosts fail/)
})

t.test('a new host joins → its share by weight, in its datacenter', async t => {
  const host = (name: string, dc: string, partitions: number) =>
    ({ name, dc, zone: 'z', weight: 1, partitions }) as unknown as HostShown
  const hosts = [host('a', 'x', 256), host('b', 'x', 256), host('c', 'x', 256), host('d', 'y', 256), host('e', 'x', 0)]
  const ring = { partitions: 256, replicas: 3 }
  t.strictSame(joinEstimate(hosts, { dc: 'x', zone: 'z', weight: 1 }, ring), { replicas: 192, total: 768 })
  t.strictSame(
    joinEstimate(hosts, { dc: 'x', zone: 'z', weight: 100 }, ring),
    { replicas: 256, total: 768 },
    'at most one replica of each partition'
  )
  t.equal(joinEstimate(hosts, { dc: 'nowhere', zone: 'z', weight: 1 }, ring), undefined)
})

t.test(
  'hosts join teams one by one, with or without zones → each estimate is within a tenth of the ring that follows',
  async t => {
    const ring = { partitions: 256, replicas: 3, placement: 'teams' } as const
    for (const zones of [[defaultZone], ['a'], ['a', 'b', 'c']]) {
      const members: Member[] = []
      for (let at = 0; at < 10; at++) {
        const hosts = members.map(member => ({ ...member, partitions: 1 }) as unknown as HostShown)
        members.push(...seated(members, [newHost(`host-${at}`, at + 1, { zone: zones[at % zones.length]! })], ring))
        const taken = ringOf(members, ring).owners.filter(own => own.includes(`host-${at}`)).length
        const estimate =
          joinEstimate(hosts, { dc: 'dc1', zone: zones[at % zones.length]!, weight: 1 }, ring)?.replicas ?? ring.partitions
        t.ok(Math.abs(estimate - taken) <= taken / 10, `${at} hosts in ${zones.join()}: ${estimate} for ${taken}`)
      }
    }
  }
)

t.test('a new host in each of uneven zones → its share depends on the zone, and the smallest zone comes first', async t => {
  const hosts = ['a', 'b', 'c', 'a', 'b'].map(zone => ({ dc: 'x', zone, weight: 1, partitions: 1 }) as unknown as HostShown)
  const ring = { partitions: 60, replicas: 3, placement: 'teams' } as const
  t.same(zonesIn(hosts, 'x'), ['c', 'a', 'b'])
  t.same(
    ['a', 'c'].map(zone => joinEstimate(hosts, { dc: 'x', zone, weight: 1 }, ring)?.replicas),
    [20, 30]
  )
})

t.test('a change cannot end → what it waits for', async t => {
  const hosts = [
    { name: 'a', state: 'down', partitions: 9 },
    { name: 'new', state: 'joining', partitions: 0 },
    { name: 'spare', state: 'joining', partitions: 0, waiting: true }
  ]
  const moves = [{ partition: 0, host: 'new', copied: false }]
  const waitsOf = (reasons: readonly object[], moving: object = {}, plan: object | null = null) =>
    moveWaits({ hosts, plan, health: { reasons } } as unknown as ClusterShown, { moves, bytes: 0, ...moving })
  const blocked = (host: string) => [{ code: 'join_blocked', host }]
  fits(t, waitsOf(blocked('new'), { blocked_by: ['a'] }), [/^The join of new is waiting for a, which is down/])
  fits(t, waitsOf(blocked('new')), [/^The join of new is waiting for a,/])
  fits(t, waitsOf([], { blocked_by: ['a', 'b'] }), [/^The change is waiting for a and b, which are down/])
  t.same(waitsOf([{ code: 'move_lacks_room', host: 'new' }]), ['The change is waiting for free space on new.'])
  t.same(waitsOf([], {}, { state: 'paused', changes: [] }), ['The plan is paused.'])
  t.same([waitsOf([]), waitsOf(blocked('spare'), { moves: [] })], [[], []])
})

t.test('the host that manages the plan is down → no promise that the plan continues after its removal', async t => {
  const hosts = [
    { name: 'a', state: 'down', partitions: 9 },
    { name: 'b', state: 'up', partitions: 9 },
    { name: 'new', state: 'joining', partitions: 0 }
  ]
  const waitsOf = (differences: object, reasons: readonly object[] = [{ code: 'join_blocked', host: 'new' }]) => {
    const plan = { keeper: 'a', by: 'operator', state: 'under way', changes: [{ change: 'join', host: 'new' }], ...differences }
    const moving = { moves: [{ partition: 0, host: 'new', copied: false }], bytes: 0, blocked_by: ['a'] }
    return moveWaits({ hosts, plan, health: { reasons } } as unknown as ClusterShown, moving)
  }
  t.same(waitsOf({}), [
    'The join of new is waiting for a, which is down. a manages the plan, which cannot be changed or completed until that host is back. If a is replaced or removed, the plan is aborted, and you have to stage its remaining changes again.'
  ])
  const weight = { changes: [{ change: 'weight', host: 'b' }] }
  fits(t, waitsOf(weight, []), [/^The change is waiting for a, which is down\. a manages the plan/])
  fits(t, waitsOf({ by: 'autoscaler' }), [/the plan is aborted\.$/])
  const continues = [/which is down\. It continues once that host is back, replaced or removed\.$/]
  fits(t, waitsOf({ keeper: 'b' }), continues, 'another host manages it')
  fits(t, waitsOf(weight), continues, 'the join is not part of the plan')
  fits(t, waitsOf({ ...weight, state: 'staged' }, []), continues, 'the plan has not begun')
})

t.test('a successor waits or takes over → its sentence, and the joins that come after it', async t => {
  const hosts = ['heir', 'new', 'spare'].map(name => ({ name, dc: 'x', state: 'joining', waiting: name === 'spare' }))
  const notesOf = (detail: string, ...gainers: string[]) =>
    moveNotes({ hosts, health: { reasons: [{ code: 'host_replacing', host: 'heir', detail }] } } as unknown as ClusterShown, {
      moves: gainers.map(host => ({ partition: 0, host, copied: false })),
      bytes: 0
    })
  t.same(notesOf('heir is waiting to replace a', 'new'), ['heir is waiting to replace a.'])
  t.same(notesOf('heir is waiting to replace a'), ['heir is waiting to replace a.'])
  t.same(notesOf('heir is replacing a', 'heir'), ['heir is replacing a.', 'new will join after this change.'])
})

t.test('a newcomer → a spare if it waits on purpose', async t => {
  const wordOf = (waiting: object, ...reasons: { code: string; host: string }[]) =>
    stateWord({ name: 'new', state: 'joining', ...waiting } as HostShown, { health: { reasons } })
  const held = { code: 'join_lacks_room', host: 'new' }
  t.same([wordOf({}), wordOf({ waiting: true }), wordOf({ waiting: true }, held)], ['joining', 'spare', 'waiting'])
})

t.test('hosts come and go → the others keep their colours, and none is shared while one is free', async t => {
  const first = coloursOf(['east', 'north', 'west'], new Map())
  const next = coloursOf(['centre', 'north', 'west'], first)
  t.same([next.get('north'), next.get('west'), new Set(next.values()).size], [first.get('north'), first.get('west'), 3])
  const names = Array.from({ length: 10 }, (_, at) => `rack-${at}-host-1`)
  t.equal(new Set(coloursOf(names, new Map()).values()).size, 10)
  const numbered = coloursOf(['h1', 'h2', 'h3'], new Map())
  t.equal(coloursOf(['h1', 'h3'], new Map()).get('h3'), numbered.get('h3'), 'a console that is opened after a removal agrees')
})

t.test('repair work → what runs; recurring tasks that cannot run are no backlog', async t => {
  const item = (job: string, state: string, ready: boolean, lost = 0) => {
    const [kind, subject] = job.split('/')
    return { job, kind, subject, state, ready, lost, runs: 1, figures: {}, totals: {} }
  }
  const work = {
    hosts: [
      {
        host: 'a',
        reached: true,
        items: [
          item('exchange/b', 'running', true),
          item('handoff/c', 'waiting', false),
          item('clear/a', 'waiting', false),
          item('scrub/data-0', 'waiting', true)
        ]
      },
      { host: 'c', reached: false, items: [] }
    ]
  } as unknown as WorkShown
  t.equal(workSentence(work), '1 task running; resumes with c once it answers. No answer from c.')
  const rows = notableWork(work)
  t.strictSame(
    rows.map(row => `${workWords(row.item)}: ${waitWords(row)}`),
    ['compare replicas with b: running']
  )
})
