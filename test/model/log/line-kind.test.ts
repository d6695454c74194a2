import t from 'tap'
import { lineKind } from '../../../ops/log/host-log.ts'

const kind = (text: string, fields: object, level = 'warn'): string => lineKind(level, text, JSON.stringify(fields))

t.test('kind of a line: other figures, times, ids and ports → the same; other names, words or levels → another', async t => {
  const same: readonly (readonly [string, object])[] = [
    ['took 17 ms', { partition: 3, at: '2026-01-01T00:00:00.000Z', trace: '0af7651916cd43dd8448eb211c80319c', host: 'host-1' }],
    ['took 9 ms', { partition: 200, at: '2026-02-03T00:00:00.500Z', trace: 'b7ad6b7169203331aaaaaaaaaaaaaaaa', host: 'host-1' }]
  ]
  t.equal(kind(...same[0]!), kind(...same[1]!))
  t.equal(kind('', { error: 'connect ECONNREFUSED 10.0.0.1:4000' }), kind('', { error: 'connect ECONNREFUSED 10.0.0.1:53120' }))
  t.equal(kind('', { figures: { keys: [1, 2.5e3, -4] } }), kind('', { figures: { keys: [7, 8, 9] } }))
  for (const [one, other] of [
    [{ host: 'host-1' }, { host: 'host-2' }],
    [{ actor: 'vnode-3' }, { actor: 'vnode-4' }],
    [{ key: 'a2V5MQ' }, { key: 'a2V5Mg' }],
    [{ error: 'connection refused by peer' }, { error: 'connection reset by peer' }],
    [{ change: { kind: 'leave' } }, { change: { kind: 'join' } }],
    [{ a: true }, { a: false }]
  ] as const)
    t.not(kind('', one), kind('', other), JSON.stringify(one))
  t.not(kind('a', {}), kind('b', {}))
  t.not(kind('a', {}), kind('a', {}, 'error'))
})
