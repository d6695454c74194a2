import t from 'tap'
import { joinedNames, LoadHistory, noLoad } from '../../../model/busiest/load-history.ts'
import { fits } from '../../patterns.ts'

const intervalMs = 10_000
const by = (name: string, requests: number, ...places: string[]) => ({ name, places, requests, bytes: 0, errors: 0 })

t.test('history: one name for two minutes, then silence → its last minute ends, its last hour stays for an hour', async t => {
  const history = new LoadHistory(4, intervalMs)
  for (let at = 0; at < 12; at++) history.add([by('a', 5, '10.0.0.1')], noLoad)
  fits(t, history.shown().names, [{ name: 'a', places: ['10.0.0.1'], minute: { requests: 30 }, hour: { requests: 60 } }])
  t.same(history.shown().names[0]!.per_minute.slice(-3), [0, 30, 30])
  for (let at = 0; at < 6; at++) history.add([], noLoad)
  fits(t, history.shown(), { names: [{ minute: { requests: 0 }, hour: { requests: 60 } }], minute: { requests: 0 } })
  t.same(history.shown().names[0]!.per_minute.slice(-3), [30, 30, 0])
  for (let at = 0; at < 57 * 6; at++) history.add([], noLoad)
  t.equal(history.shown().hour.requests, 60)
  for (let at = 0; at < 2 * 6; at++) history.add([], noLoad)
  t.same(history.shown().names, [])
  t.equal(history.shown().hour.requests, 0)
})

t.test('history: many names, an old one and a new one busy → both are kept, and the sums are complete', async t => {
  const history = new LoadHistory(3, intervalMs)
  let sent = 0
  const add = (...loads: ReturnType<typeof by>[]): void => {
    history.add(loads, by('', 3))
    sent += loads.reduce((sum, { requests }) => sum + requests, 3)
  }
  for (let at = 0; at < 60; at++) add(by('old', 1_000), by(`other-${at}`, 2), by(`another-${at}`, 1))
  for (let at = 0; at < 6; at++) add(by('new', 10), by('newer', 20), by(`other-${at}`, 1))
  const { names, hour, minute } = history.shown()
  for (const name of ['old', 'new', 'newer'])
    t.ok(
      names.some(each => each.name === name),
      name
    )
  t.equal(names.find(({ name }) => name === 'new')!.minute.requests, 60)
  t.equal(hour.requests, sent)
  t.equal(minute.requests, 6 * 34)
})

t.test('history: two hosts → the load of the same name is added up, with all places', async t => {
  const [one, other] = [new LoadHistory(4, intervalMs), new LoadHistory(4, intervalMs)]
  one.add([by('a', 5, '10.0.0.1'), by('b', 4)], by('', 1))
  other.add([by('a', 7, '10.0.0.2'), by('c', 50)], noLoad)
  const { names, minute } = joinedNames([one.shown(), other.shown()], 2)
  t.equal(minute.requests, 67)
  fits(t, names, [
    { name: 'c', minute: { requests: 50 } },
    { name: 'a', minute: { requests: 12 }, places: ['10.0.0.1', '10.0.0.2'] }
  ])
  t.equal(names[1]!.per_minute.at(-1), 12)
})
