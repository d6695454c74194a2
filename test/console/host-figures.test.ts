import t from 'tap'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import {
  diskConcerns,
  diskOf,
  diskSentence,
  forecastWords,
  growthText,
  highestLines,
  joinedFigure,
  jointTimes,
  jointValue,
  limitConcerns,
  loadSentence,
  measures,
  rangeTimes
} from '../../console/model/host-figures.ts'
import { backgroundSentence } from '../../console/model/work-words.ts'
import { fits } from '../patterns.ts'

interface Given {
  readonly host: string
  readonly share?: number
  readonly fullHours?: number
  readonly observed?: number
  /** Bytes by which its own files grow in a second, while the disk grows by 10. */
  readonly ownGrowth?: number
  readonly times?: readonly number[]
  readonly gets?: readonly (number | null)[]
}

function historyOf({
  host,
  share = 0.4,
  fullHours,
  observed = 3_590,
  ownGrowth = 10,
  times = [600],
  gets = []
}: Given): HostHistoryShown {
  return {
    host,
    interval_seconds: 10,
    times,
    seconds: times.map(() => 600),
    disk_full_seconds: fullHours === undefined ? null : fullHours * 3_600,
    disk_growth: { observed_seconds: observed, used_bytes_per_second: 10, data_bytes_per_second: ownGrowth },
    figures: { disk_used_bytes: [share * 1_000], disk_bytes: [1_000], data_bytes: [100], gets_per_second: gets }
  } as unknown as HostHistoryShown
}

t.test('disks → whether they last the night, and which host needs space', async t => {
  const cases: [Given[], RegExp, string[]][] = [
    [
      [{ host: 'a' }, { host: 'b', share: 0.5 }],
      /^No disk will be full within 12 hours: .* none is filling up noticeably\. The fullest disk, on b, is 50 % full\.$/,
      []
    ],
    [
      [{ host: 'a', fullHours: 5 }, { host: 'b' }],
      /^The disk of a is about to fill up: .* full in 5 h\. Most of the growth comes from the host’s own files\.$/,
      ['a: at the growth rate of the last 59 minutes, the disk will be full in 5 hours']
    ],
    [[{ host: 'a', fullHours: 200 }], /^No disk will be full within 12 hours: .* the first one will be full in 8 days\./, []],
    [[{ host: 'a', share: 0.97 }], /is 97 % full/, ['a: the disk is 97 % full, with 30 B free']],
    [[], /^No host has reported its disk usage/, []]
  ]
  for (const [given, sentence, titles] of cases) {
    const histories = given.map(historyOf)
    fits(t, diskSentence(histories), sentence)
    t.strictSame(
      diskConcerns(histories).map(({ title }) => title),
      titles
    )
  }
  t.match(diskSentence([historyOf({ host: 'a' }), historyOf({ host: 'b', observed: 10 })]), /available after ten minutes/)
  const refusing = diskConcerns([{ ...historyOf({ host: 'a', share: 0.9 }), disk_refuses_writes: true }])
  fits(t, refusing, [
    { level: 'bad', title: /^a: the disk is 90 % full/, cause: /new values may be refused/, next: /#free-a-full-disk/ }
  ])
})

t.test('limits: requests of a client are refused → the host is named as long as that lasts', async t => {
  const limited = (rates: readonly number[]) => {
    const history = historyOf({ host: 'a' })
    return limitConcerns([{ ...history, figures: { ...history.figures, limited_per_second: rates } }])
  }
  fits(t, limited([0, 12.4]), [
    { level: 'warn', title: 'a: requests that exceed a limit are being refused', cause: /^12 requests per second are refused/ }
  ])
  fits(t, limited([1.2]), [{ cause: /^1 request per second is refused/ }])
  fits(t, limited([0.1]), [{ cause: /^Less than one request per second is refused/ }])
  t.same(limited([12, 0]), [])
})

t.test('figures of hosts whose intervals end at different moments → one line, which ends where the first host does', async t => {
  const seconds = [10, 10, 10]
  const histories = [
    { ...historyOf({ host: 'a', times: [100.2, 110.2, 120.2], gets: [1, 2, 4] }), seconds },
    { ...historyOf({ host: 'b', times: [108, 118], gets: [10, null] }), seconds },
    { ...historyOf({ host: 'stopped', times: [20], gets: [5] }), seconds }
  ]
  const times = jointTimes(histories)
  t.strictSame([times[0], times.at(-1), times.length], [20, 110, 10])
  const gets = (history: HostHistoryShown, at: number) => history.figures.gets_per_second[at]
  t.strictSame(joinedFigure(histories, times, gets, 'sum'), [5, null, null, null, null, null, null, null, 11, 2])
  t.strictSame(joinedFigure(histories, times, gets, 'largest').slice(-2), [10, 2])
  t.strictSame(jointTimes([]), [])
})

t.test('forecast: a disk fills → whose files grow, for how long that was observed, and the remedy that fits', async t => {
  fits(t, diskConcerns([historyOf({ host: 'a', fullHours: 5, observed: 840, ownGrowth: 1 })]), [
    {
      title: /the last 14 minutes/,
      next: /find what else writes/,
      link: ['#/host?name=a', 'Show its disk usage']
    }
  ])
  fits(t, diskConcerns([historyOf({ host: 'a', fullHours: 5 })]), [{ level: 'bad', next: /add hosts/ }])
  fits(t, diskConcerns([historyOf({ host: 'a', share: 0.9 })]), [{ next: /^Delete other files on that disk, or enlarge it/ }])
  t.match(forecastWords(diskOf(historyOf({ host: 'a', observed: 130 }))!), /^No forecast yet: .* has 2 min\./)
  t.equal(
    forecastWords(diskOf(historyOf({ host: 'a', observed: 600 }))!),
    'Not filling up, at the growth rate of the last 10 min.'
  )
  t.same([0, 0.1, -0.1].map(growthText), ['steady', '+360 B per hour', '−360 B per hour'])
})

t.test('forecast: a host of an earlier release → nothing is claimed about its own files or the time observed', async t => {
  const { disk_growth: _, figures, ...rest } = historyOf({ host: 'a', fullHours: 5 })
  const { data_bytes: __, ...known } = figures
  const earlier = { ...rest, figures: known } as HostHistoryShown
  fits(t, diskConcerns([earlier]), [{ title: /^a: at its recent growth rate/ }])
  t.equal(jointValue([earlier])(measures.data.read), null)
})

t.test(
  'charts: a range longer than the history, and more hosts than colours → the history or a minute, the highest lines',
  async t => {
    const histories = [historyOf({ host: 'a', gets: [12] }), historyOf({ host: 'b', gets: [30] })]
    t.same(rangeTimes(histories, 3), [580, 590, 600])
    t.same(rangeTimes(histories, 90), jointTimes(histories))
    t.equal(rangeTimes([{ ...histories[0]!, times: [600], seconds: [10] }], 90)[0], 540)
    t.same(rangeTimes([], 3), [])
    const lines = [[1, 5], [null], [9, 0], [2, 2]].map(values => ({ values }))
    t.same(highestLines(lines, 2), [lines[0], lines[2]])
    t.equal(loadSentence(histories), '2 hosts are serving 42 requests per second, and none are failing.')
    const failing = { ...histories[0]!, figures: { ...histories[0]!.figures, failed_per_second: [1.5] } }
    t.equal(loadSentence([failing]), 'a is serving 12 requests per second, and 1.5 per second are failing.')
    const refusing = { ...histories[0]!, figures: { ...histories[0]!.figures, refused_per_second: [12] } }
    t.equal(loadSentence([refusing]), 'a is serving 12 requests per second, and 12 per second are refused.')
    t.equal(loadSentence([historyOf({ host: 'a', gets: [0] })]), 'a is not serving any requests.')
  }
)

t.test('background work of a host → the kinds that take 1 % of a thread or more, and what holds them back', async t => {
  const busy = { work: { transfer: 0.5, scrub: 0.002 }, held_back: { cpu: 0.2 } }
  t.equal(backgroundSentence(busy), 'Current share of a thread: transfer 50 %; throttled by a lack of CPU.')
  t.match(backgroundSentence({ work: { scrub: 0.002 }, held_back: {} }), /^No kind/)
})

t.test('charts: a host has just died → the times go on with the others; alone, they end with it', async t => {
  const [dead, alive] = [historyOf({ host: 'a', times: [600] }), historyOf({ host: 'b', times: [630] })]
  t.same(rangeTimes([dead, alive], 2, [alive]), [620, 630])
  t.same(rangeTimes([dead], 2, []), [590, 600])
})

t.test('a joint time falls just between two intervals of a host → it has a value, but none in a real gap', async t => {
  const history = { ...historyOf({ host: 'a', times: [99.9, 110.2, 135], gets: [1, 2, 3] }), seconds: [10, 10, 10] }
  t.strictSame(joinedFigure([history], [100, 120], measures.requests.read, 'sum'), [2, null])
})
