import t from 'tap'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { clusterHealthOf } from '../../../ops/cluster/cluster-health.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'
import { fits } from '../../patterns.ts'

const ringWith = (changes: Readonly<Record<string, Partial<HostView>>>): RingView =>
  withHostChanges(ringOfHosts(['a', 'b', 'c', 'd']), changes)

const codesOf = (view: RingView, unready = new Map<string, { missing: string[] }>()) =>
  clusterHealthOf(view, { unready }).reasons.map(({ code, host }) => (host === null ? code : `${code} ${host}`))

t.test('health: four hosts up → healthy, without reasons', async t => {
  t.same(clusterHealthOf(ringWith({})), { healthy: true, reasons: [] })
})

t.test('health: one host down, joining, leaving or unready → unhealthy, and the host is named', async t => {
  t.same(codesOf(ringWith({ b: { state: 'down' } })), ['host_away b'])
  t.same(codesOf(ringWith({ d: { state: 'suspect' } })), ['host_away d'])
  t.same(codesOf(ringWith({ c: { state: 'leaving' } })), ['host_moving c'])
  fits(t, clusterHealthOf(ringWith({ c: { state: 'joining' } })).reasons, [{ code: 'host_moving', host: 'c', phase: 'joining' }])
  const unready = new Map([['a', { missing: ['gets are not answered'] }]])
  fits(t, clusterHealthOf(ringWith({}), { unready }), {
    healthy: false,
    reasons: [{ code: 'host_unready', host: 'a', detail: 'a: gets are not answered' }]
  })
  const strained = new Map([['a', { missing: ['gets fail'], strain: 'overloaded' as const }]])
  fits(t, clusterHealthOf(ringWith({}), { unready: strained }).reasons, [{ strain: 'overloaded', detail: 'a is overloaded' }])
  t.same(codesOf(ringWith({ a: { state: 'down' } }), unready), ['host_away a'], 'a host that is down is not named twice')
})

t.test('health: N=3, two of four hosts down → the first reason is the number of partitions without a quorum', async t => {
  const { healthy, reasons } = clusterHealthOf(ringWith({ a: { state: 'down' }, b: { state: 'down' } }))
  t.equal(healthy, false)
  fits(t, reasons[0], { code: 'no_quorum', host: null, detail: '8 of 16 partitions have no quorum' })
  t.same(
    reasons.slice(1).map(({ host }) => host),
    ['a', 'b']
  )
})

t.test('health: a host of another datacenter is down → unhealthy here, too', async t => {
  const here = ringWith({})
  const there = ringWith({ a: { state: 'down', name: 'x', dc: 'dc2' } })
  const others = [{ dc: 'dc2', epoch: '1', hosts: there.hosts, owners: there.owners, isMoving: false }]
  t.same(codesOf({ ...here, others }), ['host_away x'])
})

t.test('health: one wall clock 90 s behind, another 200 ms ahead → only the first is a reason', async t => {
  const view = ringWith({})
  const clocks = new Map([
    [view.hosts[1]!.uid, { clock_offset_ms: -90_000, clock_error_ms: 3 }],
    [view.hosts[2]!.uid, { clock_offset_ms: 200, clock_error_ms: 3 }],
    [view.hosts[3]!.uid, { clock_offset_ms: null, clock_error_ms: null }]
  ])
  t.same(clusterHealthOf(view, { clocks }).reasons, [
    {
      code: 'clock_apart',
      host: 'b',
      detail: 'b: the wall clock is 90.0 s behind the others',
      severity: 'problem',
      offset_ms: -90_000
    }
  ])
})

t.test('health: a spare waits → healthy, unless it is down', async t => {
  t.same(clusterHealthOf(ringWith({ c: { state: 'joining', isWaiting: true } })), { healthy: true, reasons: [] })
  t.same(codesOf(ringWith({ c: { state: 'down', isWaiting: true } })), ['host_away c'])
})

t.test('health: disks without room → the partitions that refuse writes are counted, for future owners too', async t => {
  const roomOf = (view: RingView, ...full: string[]) =>
    clusterHealthOf(view, { full }).reasons.filter(({ code }) => code === 'no_room')
  fits(t, roomOf(ringWith({}), 'a'), [{ severity: 'problem', full: ['a'], partitions: 0, detail: /may be refused/ }])
  fits(t, roomOf(ringWith({}), 'a', 'b'), [{ full: ['a', 'b'], partitions: 8, detail: /8 of 16 partitions refuse writes/ }])
  const joining = ringWith({ c: { state: 'joining' }, d: { state: 'joining' } })
  const owners = joining.owners.map(() => [0, 1])
  const future = owners.map((_, partition) => (partition < 5 ? [0, 2, 3] : [0, 1, 2]))
  fits(t, roomOf({ ...joining, owners, future }, 'c', 'd'), [{ partitions: 5 }])
  t.same(roomOf(ringWith({ d: { state: 'joining', isWaiting: true } }), 'd'), [], 'no write needs a spare')
})

t.test('health: newcomers that are held back → problems that name the host, unlike a spare', async t => {
  const waiting = { state: 'joining', standing: 'joining', isWaiting: true } as const
  const reasonsOf = (view: RingView) => clusterHealthOf(view).reasons
  fits(t, reasonsOf(ringWith({ d: { ...waiting, waitsForRoomAt: 'a' } })), [
    { code: 'join_lacks_room', severity: 'problem', host: 'd', disk_of: 'a' }
  ])
  const zoned = { a: { zone: 'east' }, b: { zone: 'west' }, c: { zone: 'north' } }
  t.same(reasonsOf(ringWith({ ...zoned, d: { ...waiting, zone: 'east' } })), [])
  fits(t, reasonsOf(ringWith({ ...zoned, d: { ...waiting, zone: 'East' } })), [
    {
      code: 'host_misplaced',
      severity: 'problem',
      host: 'd',
      setting: 'zone',
      expected: ['east'],
      detail: /^d is waiting to join/
    }
  ])
  const turnedAway = [{ kind: 'dc_unknown', host: 'x', stage: 'outside', setting: 'dc', value: 'dc1', expected: ['eu'] }] as const
  fits(t, reasonsOf({ ...ringWith({}), turnedAway }), [{ code: 'host_misplaced', host: 'x', value: 'dc1' }])
})

t.test('health: a disk has no room for a move → a reason only if its host has to fetch data', async t => {
  const disk = { bytes: 100, freeBytes: 0, keptBytes: 5, dataBytes: 100 }
  const view = ringWith({ c: { disk }, d: { disk } })
  const owners = view.owners.map(() => [0, 1, 2])
  t.same(codesOf({ ...view, owners }), [])
  t.same(codesOf({ ...view, owners, future: owners.map(() => [0, 2, 3]) }), ['move_lacks_room d'])
  const withN = (n: number, former: number) => {
    const table = {
      wide: { version: 1, writer: 'a', properties: { n }, resize: { former: [{ n: former, r: 0, w: 0 }], marks: [] } }
    }
    return clusterHealthOf(view, { table }).reasons.map(({ code, host }) => `${code} ${host}`)
  }
  t.same([withN(4, 3), withN(2, 3)], [['move_lacks_room c', 'move_lacks_room d'], []])
})

t.test('health: a full host gains data only of a bucket with a larger n → the move is reported as lacking room', async t => {
  const disk = { bytes: 100, freeBytes: 0, keptBytes: 5, dataBytes: 100 }
  const view = withHostChanges(ringOfHosts(['a', 'b', 'c', 'd', 'e']), { d: { disk } })
  // The fourth owner of a partition is the first further owner of the next one.
  const first = [
    [0, 1, 2],
    [0, 1, 4],
    [0, 1, 3]
  ]
  const moving = {
    ...view,
    owners: first,
    future: [
      [0, 1, 2],
      [0, 1, 2],
      [0, 1, 3]
    ]
  }
  const lacking = (n: number) =>
    clusterHealthOf(moving, { table: { wide: { version: 1, writer: 'a', properties: { n } } } }).reasons.flatMap(
      ({ code, host }) => (code === 'move_lacks_room' ? host : [])
    )
  t.same([lacking(3), lacking(4)], [[], ['d']])
})

t.test('health: a host that stops has fallen silent, and still counts as up → it is not taken for overloaded', async t => {
  const unready = new Map([['b', { missing: ['it does not report'], strain: 'late' as const }]])
  const { reasons } = clusterHealthOf(ringWith({ b: { isAside: true, isStopping: true } }), { unready })
  fits(t, reasons, [{ code: 'host_unready', detail: 'b: it is stopping', strain: undefined }])
})

t.test('health: a reason that begins with the name of its host → the name is not repeated', async t => {
  const detail = 'b has not answered a request yet'
  const { reasons } = clusterHealthOf(ringWith({}), { unready: new Map([['b', { missing: [detail] }]]) })
  fits(t, reasons, [{ code: 'host_unready', detail }])
})

t.test(
  'health: one host is down after a planned stop, and one crashed while it started → only the first has stopped',
  async t => {
    const reasonsOf = (more: Partial<HostView>) =>
      clusterHealthOf(ringWith({ b: { state: 'down', isAside: true, ...more } })).reasons
    fits(t, reasonsOf({ isStopping: true }), [{ detail: 'b is down after a planned stop', state: 'down', stopped: true }])
    fits(t, reasonsOf({}), [{ detail: 'b is down' }])
  }
)
