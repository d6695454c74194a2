// test: quick
import t from 'tap'
import { Bursts, type Connection, type Value } from '../../bench/request-cost/bursts.ts'
import { type Outcome, rowsOf, tableOf } from '../../bench/request-cost/comparison.ts'
import { baseline, caseText, planOf } from '../../bench/request-cost/plan.ts'
import { codeOf } from '../../bench/peers/recorder.ts'
import { throwsWith } from '../patterns.ts'

const planFor = (line: string) => planOf(line === '' ? [] : line.split(' '))

t.test('request cost: no options → each choice is in a case, beside the baseline and a control', async t => {
  const { against, hasControl, cases } = planFor('')
  t.strictSame([against, hasControl], [[baseline], true])
  const seen = (name: 'door' | 'bucket' | 'values' | 'keys' | 'warm') => [...new Set(cases.map(each => each[name]))]
  t.strictSame(seen('door'), ['nats', 'client', 'http', 'embedded'])
  t.strictSame(seen('bucket'), ['last-write-wins', 'plain'])
  t.strictSame(seen('values'), ['equal', 'json'])
  t.strictSame(seen('keys'), [10_000, 300_000])
  t.strictSame(seen('warm'), [20, 0])
})

t.test('request cost: choices without --cases → one case; with it → they set what each case leaves open', async t => {
  const { against, hasControl, cases } = planFor('--against a --against b --no-control --door http --loads get8 --seconds 0.5')
  t.strictSame([against, hasControl], [['a', 'b'], false])
  t.strictSame(cases.map(caseText), [
    'custom: --door http --bucket last-write-wins --values equal --keys 10000 --warm 20 --seconds 0.5'
  ])
  t.strictSame(cases[0]!.loads, [{ name: 'get8', kind: 'get', burst: 8 }])
  t.strictSame(planFor('--cases plain,first-seconds --door client --warm 30').cases.map(caseText), [
    'plain: --door client --bucket plain --values equal --keys 10000 --warm 30 --seconds 10',
    'first-seconds: --door client --bucket last-write-wins --values equal --keys 10000 --warm 0 --seconds 10'
  ])
})

t.test('request cost: a bad option → an error that names it, and what is allowed', async t => {
  const refusals: Record<string, RegExp> = {
    '--door grpc': /^--door has "grpc": choose from nats, client, http, embedded$/,
    '--cases nats,all': /^--cases has "all": choose from nats, /,
    '--keys 1.5': /^--keys has "1.5": use a whole number from 1 to /,
    '--seconds 0': /^--seconds has "0": use a number from 0.1 to /,
    '--warm=': /^--warm has "": use a number/,
    '--loads put64,put0': /^--loads has "put0": write put, get or mixed/,
    '--loads get513': /a burst of 1 to 512/,
    '--keys 10': /^the load put64 needs 64 keys, but there are 10/,
    '--cases many-keys --keys 500': /^--cases many-keys already sets --keys/,
    '--rounds 3': /'--rounds'[^]*--help lists the options/,
    '--against': /'--against <value>' argument missing/
  }
  for (const [line, message] of Object.entries(refusals)) throwsWith(t, () => planFor(line), { name: 'RangeError', message })
})

t.test('request cost: two builds → CPU for a request, times of a burst, and ratios to the first', async t => {
  const before = { data: 500, api: 0, main: 500, v8: 0, nats: 0, client: 0, all: 1_000 }
  const outcome = (build: string, data: number, all: number, burstsMs: number[]): Outcome => {
    return { build, before, after: { ...before, data, all }, burstsMs, rssMb: 200, diskBytes: 2 ** 21, failed: 'none' }
  }
  const rows = rowsOf('nats', { name: 'put10', kind: 'put', burst: 10 }, [
    outcome('old', 4_500, 7_000, [2, 12, 2, 4]),
    outcome('new', 2_500, 5_000, [1, 6, 2, 1])
  ])
  t.strictSame(
    tableOf(rows)
      .split('\n')
      .map(line => line.split(/ {2,}/).join('|')),
    [
      'load|build|data_us|other_us|all_us|p50_ms|p99_ms|per_second|rss_mb|disk_mb|failed',
      'put10|old|100|50|150|4|12|2,000|200|2|none',
      'put10|new|50 (0.50)|50 (1.00)|100 (0.67)|2 (0.50)|6 (0.50)|4,000 (2.00)|200 (1.00)|2 (1.00)|none'
    ]
  )
  t.notOk('main_us' in rows[1]!.ratios, 'no ratio to 0')
})

function mapStore(pairs = new Map<string, Value>()): Connection {
  return { get: async key => pairs.get(key), put: async (key, value) => pairs.set(key, value) }
}

t.test('bursts: the same seed → the same writes, and a store that keeps them has no errors', async t => {
  const stored = [new Map<string, Value>(), new Map<string, Value>()]
  for (const pairs of stored) {
    const bursts = new Bursts(mapStore(pairs), { keys: 20, values: 'json' }, 7)
    for (const kind of ['mixed', 'fill', 'fill', 'mixed', 'put', 'get'] as const)
      t.strictSame((await bursts.send({ kind, burst: 16 })).errors, [], kind)
  }
  t.equal(stored[0]!.size, 20)
  t.strictSame(stored[0], stored[1])
})

t.test('bursts: a missing, an older or a changed value, or a refusal → each counts as an error', async t => {
  const errorsOf = async (values: 'equal' | 'json', connection: Connection): Promise<string[]> => {
    const bursts = new Bursts(connection, { keys: 1, values }, 7)
    const codes: string[] = []
    for (const kind of ['fill', 'put', 'get'] as const) codes.push(...(await bursts.send({ kind, burst: 1 })).errors.map(codeOf))
    return codes
  }
  const first = mapStore()
  const keepFirst = async (key: string, value: Value) => (await first.get(key)) ?? first.put(key, value)
  t.strictSame(await errorsOf('json', { ...first, put: keepFirst }), ['wrong_result'])
  t.strictSame(await errorsOf('json', { ...mapStore(), put: async () => {} }), ['wrong_result'])
  t.strictSame(await errorsOf('equal', { ...mapStore(), get: async () => new Uint8Array(100) }), ['wrong_result'])
  t.strictSame(await errorsOf('equal', { ...mapStore(), put: () => Promise.reject(new TypeError()) }), ['TypeError', 'TypeError'])
})
