import t from 'tap'
import { fits } from '../patterns.ts'
import { expiresMsOf, stopHosts, TestCluster, valuesOf } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

for (const type of ['plain', 'consistent'] as const) {
  async function inBucket() {
    const cluster = new TestCluster()
    if (type === 'consistent') await cluster.admin('bucket-set', { bucket: type, properties: { type } })
    const carillon = async (...words: string[]) => {
      const terminal = new TestTerminal(cluster)
      return { status: await run(terminal, ...words, '-b', type), out: terminal.out, err: terminal.err }
    }
    return { cluster, carillon }
  }

  t.test(`increment, ${type} bucket: by 1, by other amounts, after a set → prints each new number`, async t => {
    const { carillon } = await inBucket()
    const printed = []
    for (const flags of [[], ['--by', '10'], ['--by', '-14'], ['--by=0']])
      printed.push((await carillon('increment', 'hits', ...flags)).out)
    t.strictSame(printed, ['1\n', '11\n', '-3\n', '-3\n'])
    await carillon('set', 'hits', '41')
    t.strictSame(await carillon('incr', 'hits'), { status: 0, out: '42\n', err: '' })
    fits(t, await carillon('increment', 'hits', '--receipt'), { out: '43\n', err: /^receipt: \{.*\}\n$/ })
  })

  t.test(`increment --ttl --json, ${type} bucket → the first expiry stays, and the ETag is that of the value`, async t => {
    const { cluster, carillon } = await inBucket()
    const json = async (...words: string[]) => JSON.parse((await carillon(...words, '--json')).out) as Record<string, unknown>
    fits(t, await json('increment', 'hits'), { message: 'key incremented', key: 'hits', value: 1, expires_ms: null })
    const second = await json('increment', 'hits', '--ttl', '600')
    const third = await json('increment', 'hits', '--ttl', '6000')
    const expiresMs = await expiresMsOf(cluster, 'hits', type)
    t.ok(expiresMs > 0)
    t.strictSame([second['expires_ms'], third['expires_ms'], third['value']], [expiresMs, expiresMs, 3])
    t.equal(third['etag'], (await json('get', 'hits'))['etag'])
  })

  t.test(`increment, ${type} bucket: a text or an overflow → exit 1; a bad amount → exit 2; nothing changes`, async t => {
    const { cluster, carillon } = await inBucket()
    await carillon('set', 'name', 'five')
    fits(t, await carillon('increment', 'name'), { status: 1, out: '', err: /not a whole number/ })
    await carillon('increment', 'hits', '--by', '9007199254740991')
    fits(t, await carillon('increment', 'hits'), { status: 1, out: '', err: /would not be in the range/ })
    for (const by of ['-1.5', '-1e3', '0x10', '', ' ', 'one', '-9007199254740992'])
      fits(t, await carillon('increment', 'hits', '--by', by), { status: 2, err: /Expected a whole number from/ })
    t.equal((await carillon('increment', 'hits', '5')).status, 2)
    t.strictSame([await valuesOf(cluster, 'name', type), await valuesOf(cluster, 'hits', type)], [['five'], ['9007199254740991']])
  })

  t.test(`get --json, then delete --if-match, ${type} bucket: two callers read one value → only one takes it`, async t => {
    const { cluster, carillon } = await inBucket()
    await carillon('set', 'token', 'ada')
    const { etag } = JSON.parse((await carillon('get', 'token', '--json')).out) as { etag: string }
    const remove = async () => (await carillon('delete', 'token', '--if-match', etag)).status
    t.strictSame((await Promise.all([remove(), remove()])).toSorted(), [0, 1])
    await carillon('set', 'token', 'ada')
    t.strictSame([await remove(), await valuesOf(cluster, 'token', type)], [1, ['ada']], 'a new value with the same bytes stays')
  })
}
