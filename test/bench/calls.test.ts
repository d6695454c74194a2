import t from 'tap'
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
