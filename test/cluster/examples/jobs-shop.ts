import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import type { Mail } from '../../../examples/jobs/shop.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { started } from '../embedded/started-program.ts'

const main = fileURLToPath(new URL('../../../examples/jobs/main.js', import.meta.url))
const waitMs = 90_000

/** Instances of the example, and their mail service. That never answers or sends the mails of a `stuck` instance. */
async function shopRig(t: Test, words: readonly string[]) {
  const mails = { stuck: new Set<string>(), sent: new Set<string>() }
  const server = createServer((request, response) => {
    const take = (mail: unknown): void => {
      const isStuck = request.url === '/stuck'
      mails[isStuck ? 'stuck' : 'sent'].add(`${(mail as Mail).text}/${String(request.headers['idempotency-key'])}`)
      if (!isStuck) response.end()
    }
    json(request).then(take, () => response.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const cwd = temporaryDirectory(t)
  const instance = async (path: keyof typeof mails) => {
    const env = { ...process.env, PORT: '0', MAIL_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}` }
    const { end, printed } = await started(t, process.execPath, [main, ...words], /taking orders at .*\n/, { cwd, env })
    return { end, url: /taking orders at (.*)/.exec(printed)![1]! }
  }
  /** A text appears once for each id with which it was sent. */
  const texts = () => [...mails.sent].map(mail => mail.split('/')[0]!).sort()
  return { ...mails, instance, texts }
}

/** Repeats the request until it succeeds, at one instance after the other. */
async function put(instances: readonly { readonly url: string }[], path: string, turn = 0): Promise<void> {
  const succeeds = async (): Promise<boolean> => {
    const response = await fetch(`${instances[turn++ % instances.length]!.url}/orders/${path}`, { method: 'PUT' })
    await response.text()
    return response.ok
  }
  await until(`PUT ${path}`, () => succeeds().catch(() => false), waitMs)
}

export async function shopOnFolder(t: Test): Promise<void> {
  const { instance, sent, texts } = await shopRig(t, [])
  for (const [before, path] of ['o-1?email=a@example.com', 'o-1/payment'].entries()) {
    const shop = await instance('sent')
    await put([shop], path)
    await until('its mail is sent', () => sent.size > before, waitMs)
    t.same(await shop.end('SIGINT'), [0, null])
  }
  t.same(texts(), ['order o-1 is paid', 'order o-1 is placed'])
}

export async function shopWithKills(t: Test, cluster: DevCluster): Promise<void> {
  await t.test('examples/jobs: a worker and a host are killed under load → every mail is sent, each with one id', async t => {
    const { instance, stuck, sent, texts } = await shopRig(t, [cluster.servers.join()])
    const instances = await Promise.all([instance('sent'), instance('stuck')])
    const expected: string[] = []
    let orders = 0
    const load = new AbortController()
    const customer = async (): Promise<void> => {
      for (let id = orders++; !load.signal.aborted; id = orders++) {
        await put(instances, `${id}?email=a@example.com`, id)
        await put(instances, `${id}/payment`, id + 1)
        expected.push(`order ${id} is placed`, `order ${id} is paid`)
      }
    }
    const untilOrders = (count: number) => until(`${count} orders are placed`, () => orders >= count, waitMs)
    const faults = async (): Promise<void> => {
      await until('a worker is in the middle of jobs', () => stuck.size >= 4 && orders >= 50, waitMs)
      await instances.pop()!.end('SIGKILL')
      await untilOrders(orders + 50)
      cluster.processOf(cluster.hosts[1]!.name)!.kill('SIGKILL')
      await untilOrders(orders + 100)
    }
    await Promise.all([faults().finally(() => load.abort()), ...Array.from({ length: 8 }, customer)])

    await until('no mail is missing', () => new Set(texts()).size >= expected.length, waitMs)
    t.same(texts(), expected.sort())
    t.same(
      [...stuck].filter(mail => !sent.has(mail)),
      [],
      'the jobs of the dead worker have kept their ids'
    )
    t.same(await instances[0].end('SIGTERM'), [0, null])
  })
}
