import t, { Test, type TestOpts } from 'tap'
import { fits, including, rejectsWith, throwsWith } from '../patterns.ts'

/** Whether an assertion passes, in a test that is not part of this file's results. */
async function passes(assertion: (t: Test) => unknown): Promise<boolean> {
  const options: TestOpts = { name: 'trial', bail: false, diagnostic: false }
  const trial = new Test(options)
  await assertion(trial)
  trial.end()
  return trial.passing()
}

const error = Object.assign(new RangeError('too few (1 of 2)'), { code: 'quorum_unavailable' })

const cases: readonly [pattern: unknown, fitting: unknown, ...others: unknown[]][] = [
  [[], [], ['a'], '', {}, undefined],
  [['a'], ['a'], ['a', 'b'], [], ['ab']],
  [{ list: [{ a: 1 }] }, { list: [{ a: 1, b: 2 }], more: 3 }, { list: [{ a: 1 }, { a: 1 }] }, { list: [{ a: '1' }] }],
  [{ code: 'unavailable' }, { code: 'unavailable' }, error, null],
  [{ message: including('(1 of 2)') }, error, { message: '1 of 2' }],
  [{ none: undefined }, {}, { none: 0 }, { none: null }, Promise.resolve({})],
  [Object, { a: 1 }, 'x', 1, null],
  [{}, {}, { a: 1 }],
  [/./, 'a', '', undefined, {}],
  [Number, 0, '0', Number.NaN, undefined],
  [RangeError, error, new Error('other')],
  [Buffer.from('a'), Buffer.from('a'), Buffer.from('ab')]
]

t.test('fits: lists, codes, empty objects and missing values → compared exactly', async t => {
  for (const [pattern, ...values] of cases) {
    const results = await Promise.all(values.map(value => passes(trial => fits(trial, value, pattern))))
    t.strictSame(results, [true, ...values.slice(1).map(() => false)], JSON.stringify(values))
  }
})

t.test('throwsWith, rejectsWith: no error, or a longer code → they fail', async t => {
  const throwing = (): never => {
    throw error
  }
  for (const [act, code, wanted] of [
    [throwing, 'quorum_unavailable', true],
    [throwing, 'unavailable', false],
    [() => error, 'quorum_unavailable', false]
  ] as const) {
    t.equal(await passes(trial => throwsWith(trial, act, { code })), wanted)
    t.equal(await passes(trial => rejectsWith(trial, async () => act(), { code })), wanted)
  }
})
