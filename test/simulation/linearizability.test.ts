import t from 'tap'
import { type KeyOperation, linearizability } from '../../simulation/checks/linearizability.ts'
import fc from '../properties.ts'

const unknown = Number.POSITIVE_INFINITY
const write = (value: string | null, calledMs: number, returnedMs: number): KeyOperation => ({
  kind: 'write',
  value,
  calledMs,
  returnedMs
})
const read = (value: string | null, calledMs: number, returnedMs: number): KeyOperation => ({
  kind: 'read',
  value,
  calledMs,
  returnedMs
})
const swap = (expected: string | null, value: string | null, calledMs: number, returnedMs: number): KeyOperation => ({
  kind: 'swap',
  expected,
  value,
  calledMs,
  returnedMs
})
const refused = (expected: string | null, calledMs: number, returnedMs: number): KeyOperation => ({
  ...swap(expected, null, calledMs, returnedMs),
  kind: 'refused'
})

const touch = (calledMs: number, returnedMs: number): KeyOperation => ({ kind: 'touch', value: null, calledMs, returnedMs })
const count = (by: number, result: number, calledMs: number, returnedMs: number): KeyOperation => ({
  ...swap(result === by ? null : `${result - by}`, `${result}`, calledMs, returnedMs),
  by
})
const lostCount = (by: number, calledMs: number): KeyOperation => ({
  kind: 'add',
  value: null,
  by,
  calledMs,
  returnedMs: unknown
})
const window: KeyOperation = { ...count(1, 1, 0, 1), expires: [10, 11] }
const lasting: KeyOperation = { ...write('1', 0, 1), expires: [100, 101] }
const brief: KeyOperation = { ...write('a', 0, 1), expires: [10, 11] }

const cases: readonly (readonly [string, readonly KeyOperation[], 'linearizable' | 'violated'])[] = [
  ['nothing happened', [], 'linearizable'],
  ['two counts add to the same number', [count(1, 1, 0, 1), count(2, 3, 2, 5), count(4, 5, 3, 6)], 'violated'],
  ['an acknowledged count is lost', [count(1, 1, 0, 1), count(2, 3, 2, 3), read('1', 4, 5)], 'violated'],
  [
    'two counts of unknown outcome show later',
    [write('1', 0, unknown), lostCount(2, 0), lostCount(4, 0), count(8, 15, 5, 6)],
    'linearizable'
  ],
  [
    'a delete of unknown outcome precedes one',
    [write('1', 0, 1), write(null, 2, unknown), lostCount(2, 2), read('2', 5, 6)],
    'linearizable'
  ],
  ['one shows twice', [lostCount(1, 0), read('1', 1, 2), write(null, 3, 4), count(2, 3, 5, 6)], 'violated'],
  ['a count keeps the expiry', [window, { ...count(2, 3, 2, 3), expires: [20, 21] }, count(4, 4, 12, 13)], 'linearizable'],
  ['it extends the expiry', [window, { ...count(2, 3, 2, 3), expires: [20, 21] }, read('3', 12, 13)], 'violated'],
  ['a count sets an earlier expiry', [lasting, { ...lostCount(4, 4), expires: [6, unknown] }, read(null, 8, 9)], 'violated'],
  [
    'it does so after a write of unknown outcome has removed the expiry',
    [lasting, swap('1', '2', 2, unknown), { ...lostCount(4, 4), expires: [6, unknown] }, read(null, 8, 9)],
    'linearizable'
  ],
  ['two callers take one value', [write('a', 0, 1), swap('a', null, 2, 5), swap('a', null, 3, 6)], 'violated'],
  ['a value expires in time', [brief, read('a', 8, 9), read(null, 10, 12), swap(null, 'b', 13, 14)], 'linearizable'],
  ['it expires early', [brief, read(null, 8, 9)], 'violated'],
  ['it outlives its expiry', [brief, read('a', 12, 13)], 'violated'],
  ['a touch renews it', [brief, touch(2, 3), read('a', 12, 13)], 'linearizable'],
  ['a touch finds it after its expiry', [brief, touch(12, 13)], 'violated'],
  ['a touch of unknown outcome has renewed it', [brief, touch(2, unknown), read('a', 12, 13)], 'linearizable'],
  ['that touch brings it back', [brief, touch(2, unknown), read(null, 12, 13), read('a', 14, 15)], 'violated'],
  ['so does a replacement', [brief, swap('a', 'b', 2, unknown), read(null, 12, 13), read('b', 14, 15)], 'violated'],
  ['a touch outdates an ETag', [write('a', 0, 1), touch(2, 3), refused('a', 4, 5), read('a', 6, 7)], 'linearizable'],
  ['a read during a write sees either value', [write('a', 0, 10), read(null, 1, 2), read('a', 3, 4)], 'linearizable'],
  ['a read after a read goes back', [write('a', 0, 10), read('a', 1, 2), read(null, 3, 4)], 'violated'],
  ['a read after a write misses it', [write('a', 0, 1), read(null, 2, 3)], 'violated'],
  ['two of the same creates succeed', [swap(null, 'a', 0, 5), swap(null, 'b', 1, 6)], 'violated'],
  ['one of two creates is refused', [swap(null, 'a', 0, 5), refused(null, 1, 6)], 'linearizable'],
  ['a condition is refused although nothing has changed', [write('a', 0, 1), refused('a', 2, 3)], 'violated'],
  [
    'a write of unknown outcome shows later',
    [write('a', 0, 1), write('b', 2, unknown), read('a', 3, 4), read('b', 5, 6)],
    'linearizable'
  ],
  ['it shows twice', [write('b', 0, unknown), read('b', 1, 2), write('a', 3, 4), read('a', 5, 6), read('b', 7, 8)], 'violated'],
  ['it shows before it was called', [read('b', 0, 1), write('b', 2, unknown)], 'violated'],
  [
    'a replacement of unknown outcome explains a refusal',
    [write('a', 0, 1), swap('a', 'b', 2, unknown), refused('a', 3, 4), write('c', 5, 6), read('c', 7, 8)],
    'linearizable'
  ]
]

for (const [name, operations, result] of cases) {
  t.test(`linearizability: ${name} → ${result}`, async t => {
    t.equal(linearizability(operations).result, result)
  })
}

t.test('linearizability: 200 writes of unknown outcome, half of them found → decided at once, stale reads too', async t => {
  const history: KeyOperation[] = []
  for (let at = 0; at < 200; at++) history.push(write(`v${at}`, at * 10, unknown))
  for (let at = 0; at < 200; at += 2) history.push(read(`v${at}`, at * 10 + 5, at * 10 + 45))
  t.equal(linearizability(history, 10_000).result, 'linearizable')
  const endMs = 10_000
  const stale = [write('w', endMs, endMs + 1), read('v0', endMs + 2, endMs + 3)]
  t.equal(linearizability([...history, ...stale], 10_000).result, 'violated')
})

t.test('linearizability: clients of a single copy → always linearizable; with one stale read added → always found', async () => {
  const moves = fc.array(fc.record({ client: fc.nat(3), kind: fc.nat(5), lasts: fc.nat(8), isLost: fc.nat(9) }), {
    minLength: 6,
    maxLength: 80
  })
  fc.assert(
    fc.property(moves, moves => {
      let present: string | null = null
      const history: KeyOperation[] = []
      const busyUntil = [0, 0, 0, 0]
      for (const [at, { client, kind, lasts, isLost }] of moves.entries()) {
        const nowMs = at * 10
        if (busyUntil[client]! >= nowMs) continue
        const value = `v${at}`
        // It takes effect now, at some time between its call and its return.
        const calledMs = Math.max(busyUntil[client]! + 1, nowMs - lasts * 3)
        const returnedMs = nowMs + lasts * 3
        busyUntil[client] = returnedMs
        const expected = kind === 3 ? present : 'other'
        const operation: KeyOperation =
          kind < 2
            ? read(present, calledMs, returnedMs)
            : kind === 2
              ? write(value, calledMs, returnedMs)
              : kind === 3
                ? swap(expected, value, calledMs, returnedMs)
                : refused(expected, calledMs, returnedMs)
        if (kind === 2 || kind === 3) present = value
        if (kind < 2 || kind > 3 || isLost > 0) history.push(operation)
        else history.push({ ...operation, returnedMs: unknown })
      }
      if (linearizability(history).result !== 'linearizable') throw new Error('a valid history was refused')
      const endMs = moves.length * 10 + 100
      const wrong = [
        ...history,
        write('old', endMs, endMs + 1),
        write('new', endMs + 2, endMs + 3),
        read('old', endMs + 4, endMs + 5)
      ]
      return linearizability(wrong).result === 'violated'
    }),
    { numRuns: 500 }
  )
})
