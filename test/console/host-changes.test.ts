import t from 'tap'
import { awaySince, hostChangeOf, type HostChange } from '../../console/model/host-changes.ts'

const change = (seconds: number, host: string, before: string | null, state: string): HostChange => ({
  atMs: seconds * 1_000,
  host,
  state,
  before
})

t.test(
  'a host is away → since it was first suspected; it came back → not away; it was never seen up → at least since then',
  async t => {
    const changes = [
      change(1, 'a', null, 'up'),
      change(2, 'b', null, 'down'),
      change(3, 'a', 'up', 'suspect'),
      change(4, 'a', 'suspect', 'up'),
      change(5, 'a', 'up', 'suspect'),
      change(6, 'a', 'suspect', 'down')
    ]
    t.strictSame(awaySince(changes, 'a'), { atMs: 5_000, atLeast: false })
    t.strictSame(awaySince(changes, 'b'), { atMs: 2_000, atLeast: true })
    t.equal(awaySince(changes.slice(0, 4), 'a'), undefined)
    t.equal(awaySince(changes, 'c'), undefined)
  }
)

t.test('an event of the ring, or one without a time → no change of a host', async t => {
  const data = JSON.stringify({ at: '2026-01-01T00:00:00.000Z', host: 'a', state: 'up', before: null })
  t.strictSame(hostChangeOf({ event: 'host', data }), { atMs: Date.UTC(2026), host: 'a', state: 'up', before: null })
  t.equal(hostChangeOf({ event: 'ring', data }), undefined)
  t.equal(hostChangeOf({ event: 'host', data: '{"host":"a","state":"up"}' }), undefined)
})
