// test: seconds 300
import t from 'tap'
import { exactnessOf } from '../../bench/busy-key/counting.ts'
import { checkedCalls, orderOf } from '../../bench/everyday/calls.ts'
import { answerOf } from '../../bench/targets/answer.ts'
import { rejectsWith } from '../patterns.ts'

t.test('everyday --quick, without the clients of the peers → each call of Carillon, and what to install', async t => {
  const { rows } = await answerOf('everyday.js', ['--quick', '--clients', t.testdirName])
  const own = rows.filter(({ what }) => /: (openStore|three hosts)/.test(what))
  t.equal(own.length, 13)
  for (const { what, per_s_at_1: one, per_s_at_64: many } of own) t.ok(Number(one) > 0 && Number(many) > 0, what)
  t.match(String(rows.find(({ what }) => what === 'etcd')?.['skipped']), /npm install --prefix FOLDER etcd3/)
})

t.test('everyday: the order of another key, or too few entries → the call fails', async t => {
  const other = async () => orderOf('user1.order2')
  const calls = checkedCalls({ get: other, set: other, update: other, list: async () => [await other()] })
  await rejectsWith(t, calls.get('user1.order1'), { code: 'wrong_result' })
  await rejectsWith(t, calls['ten entries by prefix']!('user1.order1'), { code: 'wrong_result' })
})

t.test('busy-key --quick → a rate and a p99 for each way to count, and exact increments', async t => {
  const { rows } = await answerOf('busy-key.js', ['--quick'])
  const lacksRedis = rows.some(row => row.what === 'Redis' && 'skipped' in row)
  const measured = rows.filter(row => Number(row['per_s']) > 0 && Number(row['p99_ms']) > 0)
  t.same(
    measured.map(({ what }) => what),
    [
      'increment, plain bucket',
      'increment, consistent bucket',
      'update, plain bucket',
      'update, consistent bucket',
      'apply, bucket of counters',
      'rate-limit adapter',
      ...(lacksRedis ? [] : ['INCR, Redis'])
    ]
  )
  for (const { what, failed, twice, miscounted } of measured.filter(({ what }) => /^incr/i.test(what)))
    t.strictSame([failed, twice, miscounted], ['none', 0, 0], what)
})

t.test('busy-key: a repeated number, a lost call, a call that counts twice → each shows in its figure', async t => {
  t.strictSame(exactnessOf([2, 1, 3], 4), { twice: 0, miscounted: 0 })
  t.strictSame(exactnessOf([1, 3, 3], 4), { twice: 1, miscounted: 0 })
  t.strictSame(exactnessOf([1, 2, 3], 3), { twice: 0, miscounted: 1 })
  t.strictSame(exactnessOf([1, 2, 4], 5), { twice: 0, miscounted: 1 })
})

t.test('groups --quick → delays and rates of both buckets and JetStream, and the CPU of both puts', async t => {
  const { rows } = await answerOf('groups.js', ['--quick'])
  const isTooOld = rows.some(({ skipped }) => String(skipped).includes('needs 2.10'))
  t.same(
    rows.filter(row => Number(row['p99_ms']) > 0 && Number(row['backlog_per_s']) > 0).map(({ what }) => what),
    [
      'changes: plain bucket',
      'changes: consistent bucket',
      'changes: JetStream',
      ...(isTooOld ? [] : ['changes: JetStream, flushed'])
    ]
  )
  t.equal(rows.filter(row => typeof row['cpu_us'] === 'number').length, 2)
})

t.test('finished-jobs --quick → a new worker begins the due job, and the host counts the next one', async t => {
  const { rows } = await answerOf('finished-jobs.js', ['--quick', '--overdue-seconds', '3'])
  t.ok(Number(rows[0]!['first_job_ms']) > 0)
  t.equal(rows.at(-1)!['due'], 1)
})
