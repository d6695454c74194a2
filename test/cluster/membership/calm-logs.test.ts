// test: seconds 300, own process
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { type Host, type HostOptions, startHost } from '../../../index.ts'
import type { LogFields } from '../../../runtime/log.ts'
import { freeBasePort, hastenHosts, temporaryDirectory } from '../cluster-rig.ts'
import { portsAt } from '../../../deploy/host-process.ts'

const stepMsMax = 90_000

t.test('hosts join, are replaced, leave and restart → no host logs a warning', async t => {
  hastenHosts(t)
  const hosts = new Map<number, Host>()
  t.teardown(() => Promise.all([...hosts.values()].map(host => host.stop())))
  const [data, basePort] = [temporaryDirectory(t), await freeBasePort()]
  const [warnings, others] = [[] as string[], new Set<string>()]
  const start = async (n: number, options: HostOptions = {}): Promise<void> => {
    const warn = (fields: LogFields, text: string): void => void warnings.push(`${text} ${JSON.stringify(fields)}`)
    const note = (_: LogFields, text: string): void => void others.add(text)
    const { httpPort, natsPort, routePort, monitorPort } = portsAt(basePort, n)
    const host = await startHost({
      name: `host-${n}`,
      data: join(data, `${n}`),
      zone: `zone-${'abcaa'[n - 1]}`,
      threads: 1,
      partitions: 16,
      httpPort,
      natsPort,
      routePort,
      monitorPort,
      logLevel: 'debug',
      log: { debug: note, info: note, warn, error: warn },
      ...(n > 1 && { join: [hosts.get(1)!.route] }),
      ...options
    })
    hosts.set(n, host)
  }
  for (const n of [1, 2, 3]) await start(n)
  const store = await hosts.get(1)!.store()
  const settle = async (step: string, count: number): Promise<void> => {
    const isSettled = async (): Promise<boolean> => {
      const { hosts, health, plan } = await store.admin('cluster')
      return health.healthy && plan === null && hosts.length === count && hosts.every(({ state }) => state === 'up')
    }
    await until(`the end of ${step}`, isSettled, stepMsMax)
    t.same(warnings.splice(0), [], step)
  }
  await settle('the founding', 3)
  const orders = store.bucket('orders')
  await Promise.all(Array.from({ length: 200 }, (_, at) => orders.set(`order-${at}`, at, { timeoutMs: 30_000 })))

  await start(4)
  await until('host-1 deletes what has moved', () => [...others].some(text => /new epoch.*have moved/.test(text)), stepMsMax)
  await settle('a join', 4)

  await start(5, { newcomers: 'wait' })
  await until('host-5 is known', async () => (await store.admin('cluster')).hosts.length === 5, stepMsMax)
  await store.admin('plan.stage', { change: 'replace', host: 'host-5', replaces: 'host-4' })
  await store.admin('plan.commit')
  await settle('a replacement', 4)

  // A successor accepts another change only once it has heard that the former host is gone.
  const isStaged = () =>
    store.admin('plan.stage', { change: 'leave', host: 'host-5' }).then(
      () => true,
      (error: Error) => (error.message.includes('has just replaced') ? false : Promise.reject(error))
    )
  await until('the leave is staged', isStaged, stepMsMax)
  await store.admin('plan.commit')
  await settle('a leave', 3)

  for (const n of [2, 3]) {
    await hosts.get(n)!.stop()
    await orders.set('order-0', n, { timeoutMs: 30_000 })
    await start(n)
    await settle(`the restart of host-${n}`, 3)
  }
})
