import t from 'tap'
import type { SlowRequestShown, SlowShown } from '../../ops/slow/slow.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

const span = { role: 'primary', hedge: false, trouble: '' } as const
const request: SlowRequestShown = {
  id: '1k9f3zq-4t2',
  at: new Date(systemClock.wallMs() - 3 * 3_600_000).toISOString(),
  operation: 'put',
  bucket: 'carts',
  key: 'a-customer-with-a-long-name-and-a-cart',
  ms: 812.4,
  code: null,
  detail: '',
  host: 'kv-eu-central-1a-prod-01',
  door: 'http',
  door_host: 'kv-eu-central-1b-prod-02',
  spans: [
    { ...span, step: 'write', host: 'kv-eu-central-1a-prod-01', start_ms: 0, ms: 0.21 },
    { ...span, step: 'flush', host: 'kv-eu-central-1a-prod-01', start_ms: 0.21, ms: 811.9 },
    { ...span, step: 'write', host: 'kv-eu-central-1b-prod-02', start_ms: 0.21, ms: 4.5 },
    { ...span, step: 'write', host: 'kv-eu-central-1c-prod-03', start_ms: 0.21, ms: null }
  ]
}
const failed: SlowRequestShown = {
  ...request,
  id: '2-3',
  operation: 'get',
  key_base64: '/wA=',
  ms: 2_000,
  code: 'timeout',
  detail: 'the read timed out with 1 of 2 replies: try again',
  door: 'client',
  door_host: null,
  spans: [
    { ...span, step: 'read', host: 'a', start_ms: 0, ms: 0.2 },
    { ...span, step: 'read', host: 'b', start_ms: 0.2, ms: null, hedge: true }
  ]
}

class SlowCluster extends TestCluster {
  readonly shown: SlowShown
  readonly asked: Readonly<Record<string, unknown>>[] = []

  constructor(requests: readonly SlowRequestShown[], isReached = true) {
    super()
    const about = { host: 'a', reached: true, slow_request_ms: 250 }
    const silent = isReached ? [] : [{ host: 'hung', reached: false, slow_request_ms: null }]
    this.shown = { requests, hosts: [about, ...silent] }
  }

  override async admin(name: string, question: Readonly<Record<string, unknown>>): Promise<unknown> {
    if (name !== 'slow') return super.admin(name, question)
    this.asked.push(question)
    return this.shown
  }
}

t.test(
  'slow: two requests and a hung host → a table within 80 columns says what each waited for, and names the host',
  async t => {
    const { key: _, ...bytes } = failed
    const cluster = new SlowCluster([request, bytes], false)
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'slow', '--slowest', '--host', 'a', '--limit', '7'), 0)
    fits(t, cluster.asked, [{ host: 'a', order: 'slowest', limit: 7 }])
    t.ok(
      terminal.out.split('\n').every(line => line.length <= 80),
      terminal.out
    )
    t.match(terminal.out, /1k9f3zq-4t2 +3 h +put +a-customer-with-a-lo… +812 +disk of/)
    t.match(terminal.out, /2-3 +3 h +get +base64:\/wA= +2000 +timeout, read on b/)
    t.match(terminal.out, /No answer from hung\./)
  }
)

t.test('slow ID: → its steps with a bar each; an id that no host keeps → exit status 1', async t => {
  const terminal = new TestTerminal(new SlowCluster([request]))
  t.equal(await run(terminal, 'slow', request.id), 0)
  t.ok(
    terminal.out.split('\n').every(line => line.length <= 80),
    terminal.out
  )
  t.match(terminal.out, /^put a-customer-with-a-long-name-and-a-cart of bucket carts succeeded after 812\sms/)
  t.match(terminal.out, /█{19}/)
  t.match(terminal.out, /no answer/)
  const unknown = new TestTerminal(new SlowCluster([], false))
  t.equal(await run(unknown, 'slow', 'x'), 1)
  t.match(unknown.err, /no host has a record of request "x", and hung did not answer/)
})

t.test('slow: nothing was slow → one sentence', async t => {
  const terminal = new TestTerminal(new SlowCluster([]))
  t.equal(await run(terminal, 'slow'), 0)
  t.equal(terminal.out, 'No request has failed or taken at least 250 ms.\n')
})
