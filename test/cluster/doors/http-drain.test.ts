// test: gate
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { openStore } from '../../../index.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { startHosts } from '../security/secured-rig.ts'

t.test(
  'a host stops while pools write at all its HTTP ports → its probes fail first, and each stored write is answered',
  async t => {
    const httpPort = (await freeBasePort()) + 1
    const [opsPort, httpThreadsPort] = [httpPort + 1, httpPort + 2]
    const data = join(temporaryDirectory(t), 'data')
    const [host] = await startHosts(t, [
      { data, httpPort, opsPort, httpThreadsPort, httpDrainMs: 3_000, requestTimeoutMs: 30_000 }
    ])
    const agent = new Agent({ keepAlive: true })
    /** @returns the status, or the code of the error */
    const ask = (port: number, path: string, body?: string) =>
      new Promise<number | string | undefined>(resolve =>
        request({ host: '127.0.0.1', port, path, agent, method: body === undefined ? 'GET' : 'PUT' }, reply =>
          reply.resume().on('close', () => resolve(reply.statusCode))
        )
          .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code))
          .end(body)
      )
    const put = (port: number, key: string) => ask(port, `/api/v1/buckets/b/keys/${key}`, '1')
    const ports = [httpPort, opsPort, httpThreadsPort]
    await until('the host is ready', async () => (await ask(opsPort, '/readyz')) === 200, 60_000)
    await until('the data thread serves', async () => (await put(httpThreadsPort, 'first')) === 201, 60_000)

    const writers = Array.from({ length: 12 }, async (_, writer) => {
      for (let turn = 0; ; turn++) {
        const key = `${writer}-${turn}`
        const outcome = await put(ports[writer % ports.length]!, key)
        if (outcome !== 201) return { key, outcome }
      }
    })
    const stopped = host!.stop()
    await until('the probe fails', async () => (await ask(opsPort, '/healthz?ready')) === 503)
    const probes = [ask(httpPort, '/healthz?ready'), ask(httpPort, '/readyz'), ask(opsPort, '/healthz')]
    t.same(await Promise.all([...probes, ...ports.map(port => put(port, `late-${port}`))]), [503, 503, 200, 201, 201, 201])
    await stopped

    const store = await openStore({ data })
    t.teardown(() => store.close())
    for (const { key, outcome } of await Promise.all(writers)) {
      t.type(outcome, 'string', 'no reply was an error')
      t.notOk(await store.bucket('b').has(key), `the write that ended with ${outcome} was not stored`)
    }
  }
)
