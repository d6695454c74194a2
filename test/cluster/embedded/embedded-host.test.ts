// test: seconds 120
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type Host, type HostLogger, type HostOptions, startHost } from '../../../index.ts'
import type { LogFields } from '../../../runtime/log.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { securedFiles } from '../security/secured-rig.ts'

interface Line {
  readonly fields: LogFields
  readonly text: string
}

const anyPorts = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1 } as const

function collector(lines: Line[]): HostLogger {
  const take = (fields: LogFields, text: string): void => void lines.push({ fields, text })
  return { info: take, warn: take, error: take }
}

t.test('embedded hosts: two in one program, with TLS, a token and client certificates', async t => {
  const data = temporaryDirectory(t)
  const secured = await securedFiles(t, ['localhost'])
  const common: HostOptions = {
    ...anyPorts,
    ...secured.optionsOf('localhost'),
    // The certificate is not valid for the address at which the host reaches its own nats-server.
    advertise: 'localhost',
    tlsClients: 'certificate'
  }
  const lines: Line[] = []
  const hosts: Host[] = []
  t.teardown(async () => {
    for (const host of hosts.toReversed()) await host.stop()
  })
  hosts.push(await startHost({ ...common, name: 'one', data: join(data, 'one'), log: collector(lines) }))
  const fails = (): never => {
    throw new Error('the logger is broken')
  }
  const broken = { info: fails, warn: () => Promise.reject(new Error('this one later')), error: fails }
  const warnings: string[] = []
  const warned = (warning: Error): void => void warnings.push(warning.message)
  process.on('warning', warned)
  t.teardown(() => process.off('warning', warned))
  hosts.push(await startHost({ ...common, name: 'two', data: join(data, 'two'), join: [hosts[0]!.route], log: broken }))
  const [one, two] = hosts as [Host, Host]

  await t.test('host.store(): called twice → the same store; once that is closed → a new one', async t => {
    const store = await one.store()
    t.equal(await one.store(), store)
    await store.bucket('b').put('k', { from: 'one' })
    t.same((await (await two.store()).bucket('b').get('k'))?.value, { from: 'one' })
    await store.close()
    const next = await one.store()
    t.not(next, store)
    t.same((await next.bucket('b').get('k'))?.value, { from: 'one' })
  })

  await t.test('logger: lines of the host and its threads → it receives them; one that throws does no harm', async t => {
    fits(
      t,
      lines.find(({ text }) => text === 'the host runs'),
      { fields: { host: 'one', generation: 1 } }
    )
    t.ok(lines.every(({ fields }) => fields['host'] === 'one'))
    t.equal(warnings.filter(text => text.startsWith('the logger of host two failed')).length, 1)
  })

  await t.test('another host on the same directory or port, or without what it needs → one sentence and a code', async t => {
    const other = { ...anyPorts, name: 'other', logLevel: 'silent' } as const
    const port = Number(new URL(one.http).port)
    const free = (await freeBasePort()) + 1
    const file = join(data, 'file')
    writeFileSync(file, '')
    const cases: readonly (readonly [HostOptions, string, RegExp])[] = [
      [{ ...other, data: join(data, 'one') }, 'data_in_use', /is in use by the current process: stop that host first/],
      [{ ...other, data: join(data, 'x'), httpPort: port }, 'port_taken', /^port \d+ \(HTTP, httpPort\) is taken/],
      [{ ...other, data: join(data, 'x'), linksPort: port }, 'port_taken', /^port \d+ \(data thread 0, linksPort\) is taken/],
      [
        { ...other, data: join(data, 'x'), threads: 2, linksPort: free, natsPort: free + 1 },
        'port_taken',
        /\(data thread 1, linksPort\) is also used for NATS, natsPort$/
      ],
      [{ ...other, data: join(data, 'x'), opsPort: port }, 'port_taken', /\(HTTP for operations, opsPort\) is taken/],
      [
        { ...other, data: join(data, 'x'), httpThreadsPort: port },
        'port_taken',
        /\(HTTP of data thread 0, httpThreadsPort\) is taken/
      ],
      [
        { ...other, data: join(data, 'x'), threads: 2, httpThreadsPort: free, httpPort: free + 1 },
        'port_taken',
        /\(HTTP of data thread 1, httpThreadsPort\) is also used for HTTP, httpPort$/
      ],
      [{ ...other, data: join(file, 'x') }, 'data_unusable', /is not a directory: choose another one with data$/],
      [
        { ...other, data: join(data, 'x'), natsServer: '/nowhere' },
        'nats_unusable',
        /the nats-server binary \/nowhere could not be run/
      ],
      // The failed start has released its directory.
      [
        { ...other, data: join(data, 'x'), natsServer: '/nowhere' },
        'nats_unusable',
        /the nats-server binary \/nowhere could not be run/
      ],
      [{ ...other, name: 'another', data: join(data, 'x') }, 'data_refused', /holds the data of host other/],
      [{ ...other, data: join(data, 'x'), busServers: ['nats://127.0.0.1:1'] }, 'nats_unusable', /busServers .* do not answer/]
    ]
    for (const [options, code, message] of cases)
      await rejectsWith(t, startHost(options), { name: 'HostStartError', code, message })
    const log = {} as HostLogger
    await rejectsWith(t, startHost({ ...other, log }), { name: 'ConfigurationError', message: /^log is not a logger: pass/ })
  })

  await t.test('host.stop() → its stores are closed, and host.store() rejects', async t => {
    const store = await two.store()
    await two.stop()
    t.equal(await two.ended, undefined)
    await rejectsWith(t, store.bucket('b').get('k'), { code: 'unavailable' })
    await rejectsWith(t, two.store(), { code: 'unavailable', message: /host two has stopped/ })
  })
})
