import t from 'tap'
import type { AuditChecked, AuditEntryShown, AuditShown } from '../../ops/audit/audit.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const act: AuditEntryShown = {
  at: '2026-01-01T03:00:00.000Z',
  first: '2026-01-01T03:00:00.000Z',
  count: 1,
  host: 'a',
  kind: 'act',
  door: 'http',
  act: 'POST /api/v1/plan',
  arguments: { change: 'leave', host: 'b' },
  outcome: 'done',
  address: '10.0.0.7',
  identity: 'token',
  user: null
}
const refusal: AuditEntryShown = {
  ...act,
  at: '2026-01-01T03:01:00.000Z',
  count: 12,
  kind: 'refusal',
  door: 'nats',
  act: 'authentication error',
  arguments: {},
  outcome: 'unauthorized',
  identity: 'none'
}

class AuditedCluster extends TestCluster {
  readonly asked: unknown[] = []
  faults: readonly string[] = []

  override async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
    this.asked.push([name, request])
    const hosts = [
      { host: 'a', reached: true, entries: 2, faults: this.faults },
      { host: 'b', reached: name === 'audit-check', entries: 1, faults: [] }
    ]
    if (name === 'audit-check') return { intact: this.faults.length === 0, hosts } satisfies AuditChecked
    return { entries: [refusal, act], more: false, hosts } satisfies AuditShown
  }
}

t.test('carillon audit: → one line for each entry, the newest last, with who, from where, and how it ended', async t => {
  const cluster = new AuditedCluster()
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'audit', '--since', '1d', '--kind', 'act', '--grep', 'b'), 0)
  t.equal(
    terminal.out,
    '2026-01-01T03:00:00.000Z a POST /api/v1/plan: done, over HTTP from 10.0.0.7, with the token  change=leave host=b\n' +
      '2026-01-01T03:01:00.000Z a authentication error: refused (12 times since 2026-01-01T03:00:00.000Z), over NATS from 10.0.0.7\n'
  )
  t.match(terminal.err, 'no answer from b')
  t.same(cluster.asked, [['audit', { since: '1d', kind: 'act', text: 'b', limit: '100' }]])
  const json = new TestTerminal(cluster)
  await run(json, 'audit', '--json')
  t.same(JSON.parse(json.out.split('\n')[0]!), act)
  t.equal(await run(new TestTerminal(cluster), 'audit', '--since', 'once'), 2)
})

t.test('carillon audit --verify: unchanged → 0; a changed file → 1, and its place', async t => {
  const cluster = new AuditedCluster()
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'audit', '--verify'), 0)
  t.equal(terminal.out, 'a: 2 entries, unchanged\nb: 1 entry, unchanged\n')
  cluster.faults = ['acts-00000001.ndjson, line 2 is not a valid entry']
  const other = new TestTerminal(cluster)
  t.equal(await run(other, 'audit', '--verify'), 1)
  t.match(other.out, 'a: acts-00000001.ndjson, line 2 is not a valid entry')
})
