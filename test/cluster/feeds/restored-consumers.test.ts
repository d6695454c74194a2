// test: soak, seconds 400
import { join } from 'node:path'
import { connect as connectNats } from 'nats'
import t from 'tap'
import { connect } from '../../../api/client/client.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { runScript } from '../../project/checkout.ts'
import { fits } from '../../patterns.ts'
import { freeBasePort, startCluster, temporaryDirectory } from '../cluster-rig.ts'

const patienceMs = 90_000

await t.test(
  'a cluster is lost, and restored at the same addresses → consumers go on after a gap, and workers go on',
  async t => {
    const [basePort, backup] = [await freeBasePort(), join(temporaryDirectory(t), 'backup')]
    const lost = await startCluster(t, { basePort })
    const { servers } = lost
    const run = async (command: string) =>
      fits(t, await runScript(carillonPath, [command, backup, '--servers', servers[0]!]), { status: 0 })
    await using store = await connect({ servers, timeoutMs: 30_000 })
    const [orders, mails] = [store.bucket('orders'), store.withJobs('mails')]
    const consumers = [{ since: 'first' }, { group: 'billing', start: 'first' as const }].map(options => {
      const got = new Set<unknown>()
      const onGap = (): void => {
        got.clear()
        got.add('gap')
      }
      const feed = orders.changes({ onGap, ...options })
      const consume = async (): Promise<void> => {
        for await (const { key } of feed) got.add(key)
      }
      return { got, feed, ended: consume() }
    })
    const [sent, stop] = [new Set<string>(), new AbortController()]
    const working = mails.work({ send: job => void sent.add(job.key) }, { signal: stop.signal })
    const order = async (key: string): Promise<void> => {
      await orders.set(key, 1)
      await mails.update(key, (_, jobs) => {
        jobs.set('send', null)
        return 1
      })
      await until(
        `${key} is handled`,
        () => sent.has(key) && consumers.every(({ got }) => got.has(key) && got.has('before')),
        patienceMs
      )
    }
    await order('before')
    const since = consumers[0]!.feed.position
    await run('backup')
    await lost.stop()
    const { hosts } = await startCluster(t, { basePort })
    await run('restore')
    await order('after')
    for (const { got } of consumers) t.ok(got.has('gap'))

    const nats = await connectNats({ servers: [...servers] })
    t.teardown(() => nats.close())
    const reply = await nats.request('carillon.kv.changes.orders', JSON.stringify({ since }), { timeout: patienceMs })
    fits(t, reply.json(), { gap: String })
    const url = `http://127.0.0.1:${hosts[0]!.httpPort}/api/v1/buckets/orders/changes`
    let events = ''
    for await (const chunk of (await fetch(url, { headers: { 'Last-Event-ID': since } })).body!) {
      events += Buffer.from(chunk).toString()
      if (events.includes('event: current')) break
    }
    t.match(events, /event: gap.*"before".*event: current/s)

    stop.abort()
    await Promise.all([working, ...consumers.flatMap(({ feed, ended }) => [feed.return(), ended])])
  }
)
