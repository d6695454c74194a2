import t from 'tap'
import type { LogLineShown } from '../../ops/log/log.ts'
import { logSentence } from '../../console/model/log-words.ts'

const nowMs = new Date(2026, 0, 1, 12).getTime()
const line = (level: LogLineShown['level'], text: string, minutesAgo: number): LogLineShown => ({
  id: minutesAgo,
  at: new Date(nowMs - minutesAgo * 60_000).toISOString(),
  host: 'host-2',
  level,
  part: 'host',
  text,
  request: null,
  fields: {}
})

t.test('log: an error, warnings and others → the sentence has the latest error; without errors, the latest warning', async t => {
  const lines = [line('info', 'fine', 1), line('warn', 'odd', 2), line('error', 'broken', 3), line('error', 'old', 4)]
  t.equal(logSentence(lines, nowMs), 'The latest error, reported by host-2 at 11:57:00: broken')
  t.equal(logSentence(lines.slice(0, 2), nowMs), 'The latest warning, reported by host-2 at 11:58:00: odd')
  t.equal(logSentence(lines.slice(0, 1), nowMs), 'There are no errors or warnings among these lines.')
  const down = { ...line('warn', 'a host is down', 2), fields: { member: 'host-3' } }
  t.equal(logSentence([down], nowMs), 'The latest warning, reported by host-2 at 11:58:00: host-3 is down')
  t.equal(logSentence([], nowMs), 'No lines match.')
})
