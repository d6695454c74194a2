import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { HostAudit } from '../../../ops/audit/host-audit.ts'
import type { AuditQuery } from '../../../model/audit/audit-note.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits } from '../../patterns.ts'

const all: AuditQuery = { oldestMs: 1e15, newestMs: -1e15, kind: '', text: '', entriesMax: 100 }
const act = { door: 'http', arguments: {}, outcome: 'done', address: '10.0.0.7', identity: 'token' } as const

function rig(t: Test) {
  const data = mkdtempSync(join(tmpdir(), 'carillon-audit-'))
  t.teardown(() => rmSync(data, { recursive: true, force: true }))
  const clock = new VirtualClock()
  const logged: string[] = []
  const log = { ...silentLog, error: (_: unknown, text: string) => void logged.push(text) }
  const open = () =>
    new HostAudit({ data, clock, log, metrics: new MetricRegistry(), conceal: text => text.replaceAll('hush', '…') })
  return { data, clock, logged, open }
}

t.test('audit of a host: acts and refusals, before and after a restart → found by kind, text and time, newest last', async t => {
  const { data, clock, open } = rig(t)
  const first = open()
  first.trail.act({ ...act, act: 'repair', arguments: { token: 'a', note: 'hush', pairs: Array(500).fill(1) } })
  clock.advance(1_000)
  for (let attempt = 0; attempt < 5; attempt++) first.trail.refused({ door: 'nats', act: 'connect', address: '10.0.0.9' })
  await first.close()
  clock.advance(60_000)
  const second = open()
  second.trail.act({ ...act, act: 'plan.commit', outcome: 'not_found' })
  const actsIn = async (query: Partial<AuditQuery>) => (await second.find({ ...all, ...query })).entries.map(({ act }) => act)
  t.same(await actsIn({}), ['repair', 'connect', 'connect', 'plan.commit'], 'also what was not written yet')
  t.same(await actsIn({ kind: 'refusal' }), ['connect', 'connect'])
  t.same(await actsIn({ text: '10.0.0.7' }), ['repair', 'plan.commit'])
  t.same(await actsIn({ oldestMs: 30_000 }), ['plan.commit'])
  fits(t, await second.find({ ...all, entriesMax: 1 }), { entries: [{ act: 'plan.commit' }], hasMore: true })
  const { entries } = await second.find(all)
  fits(t, entries[0], { kind: 'act', arguments: { token: '…', note: '…', pairs: '500 items' }, user: null })
  fits(t, entries[2], { repeated: 4, firstMs: entries[1]!.atMs })
  t.same(await second.check(), { entries: 4, faults: [] })
  await second.close()
  t.same(readdirSync(join(data, 'audit')), ['acts-00000001.ndjson', 'acts.last', 'refusals-00000001.ndjson', 'refusals.last'])
  t.notMatch(readFileSync(join(data, 'audit', 'acts-00000001.ndjson'), 'utf8'), 'hush')
})

t.test('audit of a host: entries that somebody wrote by hand → those without the usual members are left out', async t => {
  const { data, open } = rig(t)
  const audit = open()
  audit.trail.act({ ...act, act: 'real' })
  await audit.find(all)
  const odd = ['{"previous":"0"}', '{"previous":"0","atMs":9e15,"door":"","act":"","outcome":"","arguments":{}}', '[]', 'null']
  appendFileSync(join(data, 'audit', 'acts-00000001.ndjson'), `${odd.join('\n')}\n`)
  fits(t, await audit.find(all), { entries: [{ act: 'real' }] })
  t.equal((await audit.check()).faults.length, 5)
  await audit.close()
})

t.test('audit of a host: the disk refuses for a while → the log says so, and the entries are written later', async t => {
  const { data, logged, open } = rig(t)
  const audit = open()
  // A file in the place of the folder, which also stops root.
  writeFileSync(join(data, 'audit'), '')
  audit.trail.act({ ...act, act: 'one' })
  await t.rejects(audit.find(all))
  fits(t, logged, [/cannot be written/])
  rmSync(join(data, 'audit'))
  audit.trail.act({ ...act, act: 'two' })
  t.same(
    (await audit.find(all)).entries.map(({ act }) => act),
    ['one', 'two']
  )
  t.same(await audit.check(), { entries: 2, faults: [] })
  await audit.close()
})
