import t from 'tap'
import { logEvents } from '../../console/model/log-events.ts'
import type { LogLineShown } from '../../ops/log/log.ts'

function line(host: string, second: number, more: Partial<LogLineShown> = {}): LogLineShown {
  const at = new Date(second * 1_000).toISOString()
  return {
    id: second,
    at,
    host,
    level: 'warn',
    part: 'membership',
    text: 'a host is down',
    request: null,
    fields: { member: 'x' },
    ...more
  }
}

/** The hosts of each event. @param lines oldest first */
const observers = (...lines: LogLineShown[]): string[] =>
  logEvents(lines.toReversed()).map(event => [event.line.host, ...event.others].join(' '))

t.test('log: several hosts see two hosts fail → two events, newest first, each led by its first observer', async t => {
  const other = { fields: { member: 'y' } }
  t.same(observers(line('a', 1), line('b', 2, other), line('b', 3), line('c', 4), line('a', 5, other)), ['b a', 'a b c'])
})

t.test('log: the same news again from one host, much later, or of another incarnation → a new event', async t => {
  t.same(observers(line('a', 1), line('b', 2), line('b', 3), line('a', 4)), ['b a', 'a b'])
  t.same(observers(line('a', 1), line('b', 100)), ['b', 'a'])
  t.same(observers(line('a', 1), line('b', 2, { fields: { member: 'x', incarnation: 2 } })), ['b', 'a'])
})

t.test('log: equal lines that name no host → one event if they are about the cluster, and two if about each host', async t => {
  const both = (part: LogLineShown['part'], text: string) =>
    observers(...['a', 'b'].map(host => line(host, 1, { part, text, fields: {} })))
  t.same(both('membership', "the change of a bucket's n is complete"), ['a b'])
  t.same(both('membership', 'this host can save the list of users again'), ['b', 'a'])
  t.same(both('storage', 'the disk is full'), ['b', 'a'])
})
