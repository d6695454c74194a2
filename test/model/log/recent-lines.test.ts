import t from 'tap'
import { limits } from '../../../model/limits.ts'
import type { LogLine, LogQuery } from '../../../model/log/log-line.ts'
import { RecentLines } from '../../../ops/log/recent-lines.ts'

const line = (id: number, more: Partial<LogLine> = {}): LogLine => ({
  id,
  atMs: id * 1_000,
  level: 'info',
  part: 'host',
  text: `line ${id}`,
  request: null,
  fields: '{}',
  ...more
})
const all: LogQuery = { oldestMs: 1e15, newestMs: -1e15, level: 'debug', part: '', text: '', linesMax: 1_000 }

t.test('recent lines: more than the limit → the oldest are dropped, by their number or their size', async t => {
  const many = new RecentLines()
  for (let id = 1; id <= limits.logLinesMax + 5; id++) many.add(line(id))
  const found = many.find({ ...all, linesMax: limits.logLinesMax + 5 }, 0)
  t.equal(found.lines.length, limits.logLinesMax)
  t.equal(found.lines[0]!.id, 6)
  const large = new RecentLines()
  for (let id = 1; id <= 500; id++) large.add(line(id, { text: 'x'.repeat(8_000), level: id === 500 ? 'error' : 'info' }))
  let kept = 0
  for (let at = 1; at <= 500; at++) kept += large.find({ ...all, newestMs: -at * 1_000, oldestMs: -at * 1_000 }, 0).lines.length
  t.equal(kept, Math.floor(limits.logCharactersMax / 8_002))
  t.equal(large.find({ ...all, level: 'error' }, 0).lines.length, 1, 'the newest one is there')
})

t.test('recent lines: level, part, text, time and number → the newest that match, oldest first', async t => {
  const lines = new RecentLines()
  lines.add(line(1, { level: 'error', part: 'vnode', fields: '{"key":"Alice"}' }))
  lines.add(line(2, { level: 'debug' }))
  lines.add(line(3, { level: 'warn', request: 'req-7' }))
  lines.add(line(4, { text: 'a host is down' }))
  const ids = (query: Partial<LogQuery>): readonly number[] => lines.find({ ...all, ...query }, 5_000).lines.map(({ id }) => id)
  t.same(ids({}), [1, 2, 3, 4])
  t.same(ids({ level: 'warn' }), [1, 3])
  t.same(ids({ part: 'vnode' }), [1])
  t.same(ids({ text: 'aLiCe' }), [1], 'fields count, in any case')
  t.same(ids({ text: 'REQ-7' }), [3])
  t.same(ids({ oldestMs: 3_000 }), [2, 3, 4])
  t.same(ids({ newestMs: 2_000 }), [1, 2, 3])
  t.same(ids({ linesMax: 2 }), [3, 4])
  t.equal(lines.find({ ...all, linesMax: 2 }, 5_000).hasMore, true)
  t.equal(lines.find({ ...all, linesMax: 4 }, 5_000).hasMore, false)
})
