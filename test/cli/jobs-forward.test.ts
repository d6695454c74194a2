// test: gate
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { headers as newHeaders } from 'nats'
import t, { type Test } from 'tap'
import type { Job } from '../../api/jobs/job-options.ts'
import { until } from '../../bench/targets/waiting.ts'
import { connectToNats } from '../../bus/nats/nats-connect.ts'
import { StoreCluster } from '../../cli/connection/store-cluster.ts'
import { testStore } from '../../deploy/testing/test-store.ts'
import { folderFor, natsServerFor } from '../bus/nats-fixture.ts'
import { issueAll } from '../deploy/certificate-files.ts'
import { fits } from '../patterns.ts'
import { jobReceiver } from './job-receiver.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** Forwards one job for each key, until each is done or parked. @returns the attempts and errors of the parked ones */
async function forwarded(t: Test, keys: readonly string[], ...flags: string[]) {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  const orders = store.withJobs('orders')
  for (const key of keys) await orders.update(key, (_, jobs) => (jobs.set('mail', { to: 'é' }), 1))
  const cluster = new StoreCluster({ silent: [], store: async () => store, admin: async () => ({}), close: async () => {} })
  const terminal = new TestTerminal(cluster, undefined, { token: 'of-the-cluster' })
  const running = run(terminal, 'jobs', 'forward', 'mail', '-b', 'orders', '--attempts', '2', ...flags)
  const parked: Record<string, string> = {}
  for (const key of keys) {
    await until(`${key} is done or parked`, async () => (await orders.jobsOf(key)).every(({ state }) => state === 'parked'))
    for (const { attempt, error } of await orders.jobsOf(key)) parked[key] = `${attempt}: ${error}`
  }
  terminal.interrupt()
  t.equal(await running, 0)
  return { parked, printed: terminal.err }
}

t.test(
  'jobs forward over HTTP: 2xx completes, 422 parks, all else is retried; no redirect, and no token of the cluster',
  async t => {
    const { url, received } = await jobReceiver(t, ({ key, attempt }, response) => {
      if (key === 'cut') return attempt === 1 ? response.destroy() : response.end()
      if (key === 'endless') return response.writeHead(200).write('x')
      return response.writeHead(Number(key), { location: '/elsewhere' }).end('no\nway')
    })
    const { parked, printed } = await forwarded(t, ['204', '307', '422', '500', 'cut', 'endless'], '--to', `${url}/secret`)
    t.same(parked, {
      307: '2: the service answered 307: no way',
      422: '1: the service answered 422: no way',
      500: '2: the service answered 500: no way'
    })
    const cut = received.map(({ job }) => job).filter(({ key }) => key === 'cut')
    t.same(
      cut,
      [1, 2].map(attempt => ({ bucket: 'orders', key: 'cut', name: 'mail', data: { to: 'é' }, id: cut[0]!.id, attempt }))
    )
    for (const { job, request } of received)
      t.same([request.url, request.headers['idempotency-key'], request.headers.authorization], ['/secret', job.id, undefined])
    t.match(printed, /attempt 1 of the job mail for the key 422 failed/)
    t.notMatch(printed, /secret/)
  }
)

t.test(
  'jobs forward over HTTP: a token or a password → the service gets it; a silent service → the attempt times out',
  async t => {
    const { url, received } = await jobReceiver(t, ({ key }, response) => key === 'silent' || response.end())
    const file = join(await folderFor(t), 'token')
    writeFileSync(file, 'its-own\n')
    await forwarded(t, ['a'], '--to', url, '--to-token-file', file)
    await forwarded(t, ['a'], '--to', url.replace('//', '//me:p%40ss@'))
    t.same(
      received.map(({ request }) => request.headers.authorization),
      ['Bearer its-own', `Basic ${btoa('me:p@ss')}`]
    )
    t.match((await forwarded(t, ['silent'], '--to', url, '--handler-timeout', '50')).parked['silent'], /^2: .*50 ms/)
  }
)

t.test(
  'jobs forward over NATS: a reply completes, 422 parks; other errors, a full stream and no responder are retried',
  async t => {
    const { url, door } = await natsServerFor(t)
    const connection = await connectToNats({ servers: url, user: door.user, pass: door.password })
    t.teardown(() => connection.close())
    connection.subscribe('mail.send', {
      callback(_, message) {
        const { key, id } = message.json<Job>()
        t.equal(message.headers?.get('Nats-Msg-Id'), id)
        if (key === 'done') return void message.respond()
        if (key === 'full')
          return void message.respond('{"error":{"code":503,"err_code":10077,"description":"full"},"stream":"M","seq":0}')
        const headers = newHeaders()
        headers.set('Nats-Service-Error', 'no way')
        headers.set('Nats-Service-Error-Code', key)
        return void message.respond('', { headers })
      }
    })
    await connection.flush()
    const to = ['--to', url.replace('//', `//${door.user}:${encodeURIComponent(door.password)}@`), '--subject']
    const { parked, printed } = await forwarded(t, ['done', '422', '500', 'full'], ...to, 'mail.send')
    t.same(parked, {
      422: '1: the service answered 422: no way',
      500: '2: the service answered 500: no way',
      full: '2: the service answered 503: full'
    })
    t.notOk(printed.includes(door.password))
    t.match((await forwarded(t, ['a'], ...to, 'nobody')).parked['a'], /^2: .*no responders/)
  }
)

t.test('jobs forward over TLS: the service is reached only if its authority is trusted', async t => {
  const directory = await folderFor(t)
  await issueAll({ directory, hosts: ['a'], names: [], days: 2 })
  const [caFile, certFile, keyFile] = [join(directory, 'ca.pem'), join(directory, 'a.pem'), join(directory, 'a-key.pem')]
  const server = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (_, reply) =>
    reply.writeHead(422).end()
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const { ports, door } = await natsServerFor(t, { tls: { caFile, certFile, keyFile, asksClients: false } })
  for (const [reached, ...to] of [
    [/answered 422/, `https://127.0.0.1:${(server.address() as AddressInfo).port}`],
    [/no responders/, `tls://${door.user}:${encodeURIComponent(door.password)}@127.0.0.1:${ports.client}`, '--subject', 'nobody']
  ] as const) {
    fits(t, (await forwarded(t, ['a'], '--to', ...to)).parked, { a: /certificate/ })
    fits(t, (await forwarded(t, ['a'], '--to-ca', caFile, '--to', ...to)).parked, { a: reached })
  }
})

t.test('jobs forward: flags that do not fit → a usage error without the password, before any connection', async t => {
  const { url } = await jobReceiver(t, () => t.fail('nothing is sent'))
  const to = (scheme: string) => url.replace('http://', `${scheme}://me:secret@`)
  for (const [message, ...words] of [
    [/begin it with http/, to('ftp')],
    [/needs a subject/, to('nats')],
    [/needs a subject/, to('nats'), '--subject', 'a.*'],
    [/has a path/, `${to('nats')}/mail`],
    [/no effect over HTTP/, url, '--subject', 'a'],
    [/without TLS/, url, '--to-ca', 'ca.pem'],
    [/cannot be used together/, to('http'), '--to-token-file', 'token'],
    [/not a valid job name/, url, 'a b']
  ] as const) {
    const terminal = new TestTerminal()
    t.same([await run(terminal, 'jobs', 'forward', 'mail', '-b', 'orders', '--to', ...words), terminal.connections], [2, []])
    fits(t, terminal.err, message)
    t.notMatch(terminal.err, /secret/)
  }
})

t.test('jobs forward over HTTP: a reply repeats the URL or the credentials → they are neither stored nor printed', async t => {
  const { url } = await jobReceiver(t, (_, response) => {
    const { url: path, headers } = response.req
    response.writeHead(422).end(`no ${path} in v1 for ${headers.authorization}: hush hook is gone`)
  })
  const file = join(await folderFor(t), 'token')
  writeFileSync(file, 'hush'.repeat(100))
  const hook = `${url}/v1/hush%20hook?sig=hush`
  for (const [scheme, ...to] of [
    ['Bearer', hook, '--to-token-file', file],
    ['Basic', hook.replace('//', '//me:hush@')]
  ]) {
    const { parked, printed } = await forwarded(t, ['a'], '--to', ...to)
    t.same(parked, { a: `1: the service answered 422: no ****** in v1 for ${scheme} ***: *** is gone` })
    t.notMatch(printed, /hush/)
  }
})
