import t from 'tap'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { diskConcerns, diskSentence, joinedFigure, jointTimes, limitConcerns } from '../../console/model/host-figures.ts'

interface Given {
  readonly host: string
  readonly share?: number
  readonly fullHours?: number
  readonly times?: readonly number[]
  readonly gets?: readonly (number | null)[]
}

function historyOf({ host, share = 0.4, fullHours, times = [600], gets = [] }: Given): HostHistoryShown {
  return {
    host,
    interval_seconds: 10,
    times,
    seconds: times.map(() => 600),
    disk_full_seconds: fullHours === undefined ? null : fullHours * 3_600,
    figures: { disk_used_bytes: [share * 1_000], disk_bytes: [1_000], gets_per_second: gets }
  } as unknown as HostHistoryShown
}

t.test('disks → whether they last the night, and which host needs space', async t => {
  const cases: [Given[], RegExp, string[]][] = [
    [
      [{ host: 'a' }, { host: 'b', share: 0.5 }],
      /^The disks will last the night: .* none fills noticeably\. The fullest disk, of b, is 50 % full\.$/,
      []
    ],
    [
      [{ host: 'a', fullHours: 5 }, { host: 'b' }],
      /^The disk of a will not last the night: .* full in 5 h\.$/,
      ['The disk of a will be full in about 5 h']
    ],
    [[{ host: 'a', fullHours: 50 }], /^The disks will last the night: .* the first is full in 2 days\./, []],
    [[{ host: 'a', share: 0.97 }], /is 97 % full/, ['The disk of a is 97 % full']],
    [[], /^No host has reported its disk usage/, []]
  ]
  for (const [given, sentence, titles] of cases) {
    const histories = given.map(historyOf)
    t.match(diskSentence(histories), sentence)
    t.strictSame(
      diskConcerns(histories).map(({ title }) => title),
      titles
    )
  }
  t.match(diskSentence([{ ...historyOf({ host: 'a' }), seconds: [10] }]), /known after ten minutes/)
  const refusing = diskConcerns([{ ...historyOf({ host: 'a', share: 0.9 }), disk_refuses_writes: true }])
  t.match(refusing, [{ level: 'bad', title: 'The disk of a takes no new values', cause: /^It is 90 % full/ }])
})

t.test('limits: requests of a client are refused → the host is named as long as that lasts', async t => {
  const limited = (rates: readonly number[]) => {
    const history = historyOf({ host: 'a' })
    return limitConcerns([{ ...history, figures: { ...history.figures, limited_per_second: rates } }])
  }
  t.match(limited([0, 12.4]), [
    { level: 'warn', title: 'a refuses requests over a limit', cause: /: 12 requests a second are refused/ }
  ])
  t.match(limited([1.2]), [{ cause: /: 1 request a second is refused/ }])
  t.match(limited([0.1]), [{ cause: /: less than one request a second is refused/ }])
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
