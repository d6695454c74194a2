import t from 'tap'
import { natsComplaints } from '../../deploy/nats/host-nats.ts'
import { noAudit, type Refusal } from '../../model/audit/audit.ts'
import { type Log, type LogFields, silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'

t.test(
  'nats-server log: another host refuses connections → logged at debug level; other connection errors → as warnings',
  async t => {
    const logged: string[] = []
    const noteAs = (level: string) => (fields: LogFields) => void logged.push(`${level} ${String(fields['said'])}`)
    const log: Log = { debug: noteAs('debug'), info: noteAs('info'), warn: noteAs('warn'), error: noteAs('error') }
    const handle = natsComplaints(log, new MetricRegistry())
    handle('[17] [ERR] Error trying to connect to route (attempt 1): dial tcp 127.0.0.1:7622: connect: connection refused')
    handle(
      '[17] [ERR] Error connecting to explicit gateway "x_dc2" (attempt 1): dial tcp 127.0.0.1:7923: connect: connection refused'
    )
    handle('[17] [ERR] Error trying to connect to route (attempt 1): dial tcp 127.0.0.1:7622: connect: permission denied')
    handle('[17] [ERR] 127.0.0.1:53022 - cid:20 - TLS handshake error: EOF')
    handle(
      '[17] [ERR] 127.0.0.1:7622 - rid:9 - Not possible to have a dedicated route for account "SYSTEM" between those servers'
    )
    handle('[17] [ERR] 10.0.0.4:7620 - rid:105 - Error flushing: write tcp 10.0.0.2:51216->10.0.0.4:7620: write: broken pipe')
    handle(
      '[17] [ERR] 10.0.0.9:4 - cid:49 - TLS handshake error: read tcp 10.0.0.4:7420->10.0.0.9:4: read: connection reset by peer'
    )
    t.same(
      logged.map(each => each.slice(0, 5).trim()),
      ['debug', 'debug', 'warn', 'debug', 'debug', 'debug', 'debug']
    )
  }
)

t.test(
  'nats-server log: another host has the same name → one warning says so, however long the routes keep breaking',
  async t => {
    const warnings: string[] = []
    const clock = new VirtualClock()
    const log: Log = { debug() {}, info() {}, error() {}, warn: (_, message) => void warnings.push(message) }
    const handle = natsComplaints(log, new MetricRegistry(), noAudit, clock)
    const ofRoute = (text: string): void => handle(`[17] [ERR] 10.0.0.2:52316 - rid:9 - ${text}`)
    for (let second = 0; second < 60; second++) {
      if (second % 20 === 0) ofRoute('Remote server has a duplicate name: "b"')
      ofRoute(`processRemoteSub Parse Error: 'R $SYS.REQ.${second}'`)
      clock.advance(1_000)
    }
    fits(t, warnings, [/^another running host has the same name/])
    ofRoute('TLS route handshake error: bad certificate')
    clock.advance(10_000)
    ofRoute("processRemoteSub Parse Error: 'R a'")
    t.same(
      warnings.slice(1),
      ['nats-server reported a problem', 'nats-server reported a problem'],
      'other errors, and later ones, are logged'
    )
  }
)

t.test('nats-server log: errors → logged and counted, without credentials; other lines → not', async t => {
  const logged: string[] = []
  const note = (fields: LogFields): void => void logged.push(String(fields['said']))
  const log: Log = { debug: note, info: note, warn: note, error: note }
  const metrics = new MetricRegistry()
  const handle = natsComplaints(log, metrics)
  const line = (text: string): string => `[17] 2026/01/02 03:04:05.678901 ${text}`
  handle(line('[INF] Server is ready'))
  handle(line('[ERR] 10.0.0.2:4000 - rid:4000 - TLS route handshake error: bad certificate'))
  t.same(logged, ['10.0.0.2:4000 - rid:4000 - TLS route handshake error: bad certificate'])
  handle(line('[ERR] Error trying to connect to route nats-route://route:secret@10.0.0.3:7620: refused'))
  t.equal(logged[1], 'Error trying to connect to route nats-route://…@10.0.0.3:7620: refused')
  handle(line(`[ERR] ${'x'.repeat(1_000)}`))
  t.equal(logged[2]!.length, 400)
  t.match(JSON.stringify(metrics.snapshot()), /nats_errors_total.*"value":3\b/)
})

t.test(
  'nats-server log: a key with an empty part → the log names the Carillon-Key header; other violations → logged as usual',
  async t => {
    const logged: string[] = []
    const note = (_: LogFields, message: string): void => void logged.push(message)
    const handle = natsComplaints({ debug: note, info: note, warn: note, error: note }, new MetricRegistry())
    const violation = (subject: string) =>
      handle(`[17] [ERR] 127.0.0.1:41284 - cid:16 - Publish Violation - User "app", Subject "${subject}"`)
    for (const key of ['a..b', '.a', 'a.', '']) violation(`carillon.at.a.kv.get.users.${key}`)
    t.equal(logged.length, 4)
    t.ok(logged.every(message => message.includes('Carillon-Key')))
    violation('carillon.a.h1.data-0.vnode-1')
    t.equal(logged[4], 'nats-server reported a problem')
  }
)

t.test('nats-server log: a machine in join is gone → a warning only until the host has joined', async t => {
  const levels: string[] = []
  const log: Log = { ...silentLog, debug: () => void levels.push('debug'), warn: () => void levels.push('warn') }
  for (const hasJoined of [false, true]) {
    const handle = natsComplaints(log, new MetricRegistry(), noAudit, new VirtualClock(), () => hasJoined)
    for (const why of ['i/o timeout', 'connect: no route to host', 'connect: permission denied'])
      handle(`[17] [ERR] Error trying to connect to route (attempt 3): dial tcp 10.0.0.3:7620: ${why}`)
  }
  t.same(levels, ['warn', 'warn', 'warn', 'debug', 'debug', 'warn'])
})

t.test(
  'nats-server log: refused credentials and certificates → in the audit, with door and address; health checks → not',
  async t => {
    const refused: (readonly [string, string | null, string])[] = []
    const audit = { ...noAudit, refused: (of: Refusal) => void refused.push([of.door, of.address, of.act]) }
    const handle = natsComplaints(silentLog, new MetricRegistry(), audit)
    for (const text of [
      '10.0.0.7:45312 - cid:17 - "v3.3.1:nats.js" - authentication error - User "app"',
      '[2001:db8::7]:45312 - cid:18 - authentication error',
      '10.0.0.8:1234 - rid:24 - TLS route handshake error: remote error: tls: bad certificate',
      '10.0.0.9:1234 - cid:25 - TLS handshake error: EOF',
      'Error trying to connect to route (attempt 1): authentication error'
    ])
      handle(`[17] [ERR] ${text}`)
    t.same(refused, [
      ['nats', '10.0.0.7', 'authentication error'],
      ['nats', '2001:db8::7', 'authentication error'],
      ['route', '10.0.0.8', 'TLS route handshake error: remote error: tls: bad certificate']
    ])
  }
)

t.test('nats-server log: violations as servers before and since 2.12 write them → in the audit, with their user', async t => {
  const refused: (readonly [string | null | undefined, string])[] = []
  const audit = { ...noAudit, refused: (of: Refusal) => void refused.push([of.user, of.act]) }
  const handle = natsComplaints(silentLog, new MetricRegistry(), audit)
  for (const text of [
    '"v1:go" - Publish Violation - User "till", Subject "a.b"',
    '"v1:go" - "APPLICATION/user:till" - Publish Violation - Subject "a.b"',
    '"APPLICATION/user:till.certificate" - Subscription Violation - Subject "a.>", SID 4',
    '"v1:go" - "APPLICATION/user:app" - Publish Violation - Reply "a.c"',
    String.raw`"v1:go:the \"big\" till" - "APPLICATION/user:till" - Publish Violation - Subject "a.d"`,
    '"v1:go" - "$G/user:till" - authentication error - User "till"'
  ])
    handle(`[17] [ERR] 10.0.0.7:45312 - cid:17 - ${text}`)
  t.strictSame(refused, [
    ['till', 'Publish to "a.b"'],
    ['till', 'Publish to "a.b"'],
    ['till', 'Subscription to "a.>"'],
    [null, 'Publish to "a.c"'],
    ['till', 'Publish to "a.d"'],
    [undefined, 'authentication error']
  ])
})

t.test('nats-server log: a route from another datacenter → the log names both, and the setting dc', async t => {
  const logged: string[] = []
  const note = (_: LogFields, message: string): void => void logged.push(message)
  const handle = natsComplaints({ debug: note, info: note, warn: note, error: note }, new MetricRegistry())
  handle('[17] [ERR] 10.0.0.3:7620 - rid:4 - Rejecting connection, cluster name "shop_dc1" does not match "shop_eu"')
  t.match(logged.join(), /shop_dc1 and shop_eu is refused: .* dc /)
})
