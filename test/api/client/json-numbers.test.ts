import t from 'tap'
import { changedNumberIn, mayRound, parseWithBigints, roundedNumbersOf, stringifyWithBigints } from '../../../api/json-numbers.ts'
import fc from '../../properties.ts'

const roundedPathsIn = (text: string, bigints = false) => roundedNumbersOf(text, bigints).map(({ path }) => path)

t.test('JSON numbers: exact as doubles, in any notation → not reported as rounded', async t => {
  fc.assert(
    fc.property(fc.jsonValue(), value => {
      const text = JSON.stringify(value)
      t.same(roundedNumbersOf(text, false), [], text)
    }),
    { numRuns: 1_000 }
  )
  fc.assert(fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), value => roundedPathsIn(`[${value}]`).length === 0))
  for (const text of [
    '1.0',
    '-0',
    '0e999',
    '1E3',
    '100000000000000000000000',
    '5e-324',
    '1.7976931348623157e308',
    '2.50000000000000000'
  ])
    t.same(roundedPathsIn(text), [], text)
})

t.test('JSON numbers: changed by a double, at any place → reported with their path', async t => {
  const changed = [
    '9007199254740993',
    '-36028797018963971',
    '9.007199254740993e15',
    '90071992547409930e-1',
    '1e400',
    '1e-400',
    '3.14159265358979323846'
  ]
  for (const number of changed) {
    t.ok(mayRound(number), number)
    t.same(roundedPathsIn(number), [''], number)
    const text = `{"a b":[1,{"id": ${number} }],"n":"${number}","last":\n${number}}`
    t.same(roundedPathsIn(text), ['["a b"][1].id', 'last'], number)
  }
})

t.test('JSON numbers: a rounded number is written back, at any place → reported; removed or exact → not reported', async t => {
  const read = roundedNumbersOf('{"id":9007199254740993,"huge":1e999,"x":1}', false)
  const changed = (written: unknown) => changedNumberIn(JSON.stringify(written), read)?.path
  t.equal(changed({ id: 9007199254740992, x: 2 }), 'id')
  t.equal(changed({ id: 7 }), 'id', 'the new value may be computed from the rounded one')
  t.equal(changed({ order: [9007199254740992] }), 'id')
  t.equal(changed({ huge: Number.POSITIVE_INFINITY }), 'huge')
  t.equal(changed({ id: '9007199254740993', x: 1 }), undefined)
  t.equal(changed({ x: 1 }), undefined)
  t.equal(changedNumberIn('{"id":9007199254740993}', read), undefined)
})

t.test('JSON numbers: parsed with bigints, at any depth → every integer is unchanged', async t => {
  const integer = fc.oneof(fc.bigInt(), fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n }))
  const { value: tree } = fc.letrec<{ value: unknown }>(tie => ({
    value: fc.oneof(
      { maxDepth: 4 },
      integer,
      fc.string(),
      fc.constantFrom(null, true, 'bigint-0:5', 'bigint-0:'),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.dictionary(fc.oneof(fc.string(), fc.constant('__proto__')), tie('value'), { maxKeys: 4 })
    )
  }))
  fc.assert(
    fc.property(tree, value => {
      const text = stringifyWithBigints(value)!
      const again = parseWithBigints(text)
      t.equal(stringifyWithBigints(again), text)
      t.same(roundedNumbersOf(text, true), [])
    }),
    { numRuns: 1_000 }
  )
  t.strictSame(parseWithBigints('[9007199254740993,9007199254740994,-1,1e300,9.007199254740993e15,0.1]'), [
    9007199254740993n,
    9007199254740994n,
    -1,
    1e300,
    9007199254740993n,
    0.1
  ])
  t.strictSame(parseWithBigints('{"a":9007199254740993,"a":{"b":[]},"c":[]}'), { a: { b: [] }, c: [] })
  const deep = `${'['.repeat(50_000)}9007199254740993${']'.repeat(50_000)}`
  t.ok(Array.isArray(parseWithBigints(deep)))
  t.same(roundedPathsIn('1e999999999', true), [''], 'a huge exponent does not create a huge BigInt')
})

// In quadratic time this would take hours on any machine, and so exceed the limit of the file.
t.test('JSON numbers: 8 million zeros → checked in linear time', async t => {
  const zeros = '0'.repeat(4_000_000)
  t.same(roundedPathsIn(`[1${zeros}1${zeros}1]`), ['[0]'])
})
