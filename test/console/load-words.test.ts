import t from 'tap'
import type { BusyClient } from '../../ops/busiest/busiest.ts'
import type { ReachOfHosts, ReachShown } from '../../ops/reach/reach.ts'
import { clientsSentence, minuteRateText, shareText } from '../../console/model/busiest-words.ts'
import { shortText } from '../../console/model/figure-text.ts'
import { reachCells, reachConcerns, reachSentence } from '../../console/model/reach-table.ts'
import { fits } from '../patterns.ts'

t.test('figures: from none to millions → short enough for an axis, and never a false zero', async t => {
  t.same([0, 0.25, 9.9, 812, 9_999, 94_800, 3_104_000, 25_000_000].map(shortText), [
    '0',
    '0.3',
    '9.9',
    '812',
    '9,999',
    '95k',
    '3.1M',
    '25M'
  ])
  t.same([0, 1, 60, 90_000].map(minuteRateText), ['0/s', '< 0.1/s', '1.0/s', '1,500/s'])
  t.same([0, 0.004, 0.5].map(shareText), ['0 %', '< 1 %', '50 %'])
})

t.test('the busiest clients in a sentence: one, several, none lately, none at all', async t => {
  const clientOf = (client: string, share: number) => ({ client, minute: { share } }) as unknown as BusyClient
  t.equal(clientsSentence([clientOf('a', 1)]), 'a was the only client in the last minute.')
  t.match(clientsSentence([clientOf('a', 0.6), clientOf('b', 0.4)]), /^a caused 60 % of the load/)
  t.match(clientsSentence([clientOf('a', 0.6)]), /^a caused 60 %/, 'the others are not listed')
  t.match(clientsSentence([clientOf('a', 0)]), /^No client .* last minute/)
  t.match(clientsSentence([]), /^No client .* last hour/)
})

t.test(
  'who reaches whom: one direction is cut, a host is down, one does not answer → each direction has its own cell',
  async t => {
    const since = '2026-01-01T00:00:00.000Z'
    const cut: ReachShown = { from: 'a', to: 'b', probes: { state: 'through_others', since }, route: null, links: null }
    const blocked: ReachShown = {
      ...cut,
      from: 'b',
      to: 'c',
      probes: { state: 'directly', since },
      links: { state: 'failing', since }
    }
    const reach: ReachOfHosts = { hosts: ['a', 'b', 'c'], silent: ['d'], unreached: ['e'], pairs: [cut, blocked] }
    const cellOf = reachCells(reach)
    const words = (['a b', 'b a', 'b c', 'a e', 'd a'] as const).map(pair => {
      const [from = '', to = ''] = pair.split(' ')
      return cellOf(from, to).join(' ')
    })
    t.same(words, ['bad indirectly', 'good yes', 'warn detour', 'bad no', 'none ?'])
    t.equal(reachSentence(reach), '2 pairs of hosts have a broken connection.')
    t.equal(reachSentence({ ...reach, pairs: [] }), '2 hosts are not answering. The others can reach each other.')
    t.equal(reachSentence({ hosts: ['a'], silent: [], unreached: ['b'], pairs: [] }), '1 host is not answering.')
    fits(t, reachConcerns(reach), [
      { title: 'a cannot reach b directly; b can reach a', since: { atMs: Date.parse(since) }, next: /^Check the network/ },
      { title: /^b cannot connect to the direct-link ports of c/, next: /^Open the ports/ }
    ])
    const many = Array.from({ length: 10 }, (_, at) => ({ ...cut, from: `x${at}`, to: `y${at}` }))
    fits(t, reachConcerns({ ...reach, pairs: many }), [{ title: '10 connections between hosts are broken' }])
    t.same(reachConcerns({ ...reach, pairs: [] }), [])
  }
)
