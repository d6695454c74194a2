import t from 'tap'
import { historyFigures, noTotals } from '../../../model/history/host-totals.ts'
import { HostHistory } from '../../../ops/history/host-history.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits } from '../../patterns.ts'
import { httpClusterRig, problemOf } from './http-rig.ts'

t.test('history: this host, another one, only the latest interval → one array for each figure', async t => {
  const { ask, store } = await httpClusterRig(t)
  const clock = new VirtualClock()
  const history = new HostHistory(clock, async () => noTotals(clock.now()))
  await clock.advanceAsync(30_000)
  store.inspect(() => ({ history: (samplesMax, isLive, report) => void history.read(samplesMax, isLive).then(report) }))
  for (const [query, host, intervals] of [
    ['', 'a', 3],
    ['?host=b', 'b', 3],
    ['?host=c&samples=1', 'c', 1],
    ['?live=true', 'a', 1]
  ] as const) {
    const answer = await ask('GET', `/api/v1/history${query}`)
    t.equal(answer.statusCode, 200)
    const { figures, ...shown } = answer.json()
    fits(t, shown, { host, interval_seconds: 10 })
    t.equal(shown.times.length, intervals)
    t.equal(shown.seconds.length, intervals)
    t.same(Object.keys(figures), historyFigures)
    for (const figure of historyFigures) t.equal(figures[figure].length, intervals, figure)
  }
})

t.test('history: an unknown host, a wrong number, a host that does not answer → refused, with the reason', async t => {
  const { ask, store } = await httpClusterRig(t)
  store.kill('b')
  for (const [query, status, named] of [
    ['host=zz', 404, /a, b, c/],
    ['samples=0', 400, /samples.*from 1 to 360/],
    ['samples=361', 400, /"361"/],
    ['live=maybe', 400, /live.*true, false/],
    ['host=b', 503, /b/]
  ] as const) {
    const answer = await ask('GET', `/api/v1/history?${query}`)
    t.equal(answer.statusCode, status, query)
    fits(t, problemOf(answer)['detail'], named, query)
  }
})
