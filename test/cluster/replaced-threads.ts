import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import { unless } from '../abilities.ts'
import { tool } from '../deploy/tool.ts'
import { inject } from './cluster-rig.ts'

/** Values of all series that must never fall. */
function countersOf(page: string): ReadonlyMap<string, number> {
  const types = new Map([...page.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, type]) => [name!, type!]))
  const counters = new Map<string, number>()
  for (const [, series, name, value] of page.matchAll(/^(([a-z_]+)(?:\{[^}]*\})?) (\S+)$/gm)) {
    const family = types.has(name!) ? name! : name!.replace(/_(?:bucket|sum|count)$/, '')
    if (types.get(family) !== 'gauge') counters.set(series!, Number(value))
  }
  return counters
}

export async function replacedThreads(t: Test, cluster: DevCluster): Promise<void> {
  const { httpPort, name } = cluster.hosts[0]!
  const url = `http://127.0.0.1:${httpPort}`
  const page = async (): Promise<string> => {
    const response = await fetch(`${url}/metrics`)
    return response.ok ? await response.text() : ''
  }
  const put = async (key: string): Promise<boolean> => {
    const response = await fetch(`${url}/api/v1/store/${key}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: '{"value":1}'
    }).catch(() => undefined)
    return response?.ok === true
  }
  for (let key = 0; key < 20; key++) t.ok(await put(`key-${key}`))
  let before = countersOf(await page())
  t.ok((before.get('carillon_store_writes_total') ?? 0) >= 20)
  for (const thread of ['data-0', 'system', 'api']) {
    inject(cluster, name, thread, { kind: 'exit' })
    const restarts = new RegExp(`"name":"${thread}","kind":"thread"[^{]*"state":"running"[^{]*"restarts":1`)
    await until(`${thread} was replaced`, async () => {
      const response = await fetch(`${url}/api/v1/actors`).catch(() => undefined)
      return response?.ok === true && restarts.test(await response.text())
    })
    await until('the host accepts writes again', () => put(`after-${thread}`))
    const after = countersOf(await page())
    const fallen = [...before].filter(([series, value]) => !((after.get(series) ?? -1) >= value))
    t.same(fallen, [], `${thread}: none of ${before.size} counters fell`)
    before = after
  }
  await t.test('promtool check metrics → no complaints', { skip: unless('promtool') }, async t => {
    const result = await tool('promtool', ['check', 'metrics'], await page())
    t.same([result?.status, result?.err], [0, ''])
  })
}
