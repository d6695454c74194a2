import t from 'tap'
import { hostsMax, samplesMax, SeenHistories } from '../../console/model/seen-histories.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { fits } from '../patterns.ts'

function answerOf(host: string, times: readonly number[], figures: object = { cpu_cores: times }): HostHistoryShown {
  return { host, interval_seconds: 10, times, seconds: times.map(() => 10), figures } as unknown as HostHistoryShown
}

t.test('seen histories: answers overlap, then the host restarts with a new figure → each interval once', async t => {
  const seen = new SeenHistories()
  for (const times of [[20], [10, 20], [20, 30], []]) seen.add(answerOf('a', times))
  seen.add(answerOf('a', [90], { cpu_cores: [1], data_bytes: [7] }))
  const figures = { cpu_cores: [10, 20, 30, 1], data_bytes: [null, null, null, 7] }
  fits(t, seen.get(), [{ times: [10, 20, 30, 90], seconds: [10, 10, 10, 10], figures }])
})

t.test('seen histories: too many intervals and hosts → the oldest go', async t => {
  const seen = new SeenHistories()
  for (let at = 0; at < hostsMax; at++) for (const host of ['a', `b${at}`]) seen.add(answerOf(host, [at]))
  t.same(
    seen.get(['a', 'b0', 'b1']).map(({ host, times }) => [host, times[0]]),
    [
      ['a', hostsMax - samplesMax],
      ['b1', 1]
    ]
  )
})

t.test('seen histories: hosts are silent → where their curves end, or that they are missing', async t => {
  const [seen, nowMs] = [new SeenHistories(), new Date(2026, 0, 1, 12).getTime()]
  seen.add(answerOf('a', [nowMs / 1_000 - 60]))
  seen.add(answerOf('b', []))
  fits(t, seen.gapSentences(['a', 'b', 'c'], nowMs), [
    /loaded earlier from a \(until 11:59:00\)/,
    /^The charts have no data for b and c:/
  ])
  t.same(seen.gapSentences([], nowMs), [])
})
