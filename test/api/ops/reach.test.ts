import t from 'tap'
import type { ReachReply } from '../../../actors/membership/reach-protocol.ts'
import type { ReachShown } from '../../../ops/reach/reach.ts'
import { reachTroubles } from '../../../ops/reach/reach-words.ts'
import { fits } from '../../patterns.ts'
import { httpClusterRig, problemOf } from '../http/http-rig.ts'

t.test(
  'reach: one direction between two hosts is cut, direct links of a third fail → both are listed, with since when',
  async t => {
    const { ask, store } = await httpClusterRig(t)
    store.inspect(host => ({
      connections: (_, report) => report({ routes: null, links: [{ peer: 'b', isOpen: host !== 'c', forMs: 60_000 }] })
    }))
    const cutOff = { name: 'b', probes: 'through_others', forMs: 30_000 }
    store.change<ReachReply>('reach', (reach, host) =>
      host === 'a' ? { ...reach, members: [cutOff, ...reach.members.filter(({ name }) => name !== 'b')] } : reach
    )
    const shown = (await ask('GET', '/api/v1/reach')).json()
    fits(t, shown, { hosts: ['a', 'b', 'c'], silent: [], unreached: [] })
    fits(t, shown.pairs, [
      { from: 'a', to: 'b', probes: { state: 'through_others' }, route: null, links: { state: 'open' } },
      { from: 'c', to: 'b', probes: { state: 'directly' }, links: { state: 'failing' } }
    ])
    const sinceMs = Date.now() - Date.parse(shown.pairs[0].probes.since)
    t.ok(sinceMs >= 30_000 && sinceMs < 60_000, `${sinceMs} ms`)
    t.same(
      reachTroubles(shown).map(({ code, hosts, text }) => [code, ...hosts, text].join(' ')),
      [
        'unreachable a cannot reach b directly; b can reach a',
        'links_blocked c cannot connect to the direct-link ports of b; b does not have this problem with c'
      ]
    )
    const ofB = (await ask('GET', '/api/v1/reach?host=b')).json()
    fits(t, ofB, { hosts: ['b'], pairs: [{ from: 'b', to: 'a', probes: { state: 'directly' } }, { to: 'c' }] })
    store.kill('c')
    fits(t, (await ask('GET', '/api/v1/reach')).json(), { hosts: ['a', 'b'], silent: ['c'] })
    t.equal((await ask('GET', '/api/v1/reach?host=zz')).statusCode, 404)
    t.match(problemOf(await ask('GET', '/api/v1/reach?host=zz'))['detail'], /a, b, c/)
  }
)

t.test('reach: a host and its former identity are both down → it is listed once, and the network is not blamed', async t => {
  const { ask, store } = await httpClusterRig(t)
  store.inspect(() => ({ connections: (_, report) => report({ routes: null, links: [] }) }))
  const down = { name: 'c', probes: 'not', forMs: 30_000 }
  store.change<ReachReply>('reach', reach => ({ ...reach, members: [down, down] }))
  store.kill('c')
  const { unreached, pairs } = (await ask('GET', '/api/v1/reach')).json()
  t.same({ unreached, pairs }, { unreached: ['c'], pairs: [] })
})

const cut = (from: string, to: string): ReachShown => ({
  from,
  to,
  probes: { state: 'through_others', since: `2026-01-01T00:00:0${to.length}Z` },
  route: null,
  links: null
})

t.test('reach in words: both directions → one sentence; a host with trouble with 40 others → one, which counts them', async t => {
  const hosts = ['a', 'bb', 'c']
  fits(t, reachTroubles({ hosts, pairs: [cut('a', 'bb'), cut('bb', 'a')] }), [
    { hosts: ['a', 'bb'], text: 'cannot reach each other directly', since: '2026-01-01T00:00:01Z' }
  ])
  const others = Array.from({ length: 40 }, (_, at) => `h${at}`)
  const star = others.flatMap(name => [cut(name, 'a'), cut('a', name)])
  const troubles = reachTroubles({ hosts: [...hosts, ...others], pairs: [...star, cut('bb', 'c')] })
  fits(t, troubles, [
    { hosts: ['a'], text: 'cannot reach h0, h1, h2 and 37 others directly' },
    { hosts: ['bb'], text: 'cannot reach c directly; c can reach bb' }
  ])
  t.equal(troubles.length, 2)
})
