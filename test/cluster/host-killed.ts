import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import { connect } from '../../api/client/client.ts'
import { ask, pauseLoad } from './cluster-rig.ts'

interface Explanation {
  readonly agree: boolean
  readonly preference: readonly { readonly host: string; readonly found: boolean; readonly reached: boolean }[]
}

const keys = 200
const writers = 16

export async function killedHost(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    '3 hosts, N=3, one is killed under load → quorum requests continue, no acknowledged write is lost, reads repair the host',
    async t => {
      const [first, , third] = cluster.hosts
      const store = await connect({ servers: cluster.servers })
      t.teardown(() => store.close())
      const bucket = store.bucket<number>('load')
      /** Last acknowledged value of each key. */
      const acknowledged = new Map<string, number>()
      /** Values of each key whose write failed with an unknown outcome. */
      const indeterminate = new Map<string, Set<number>>()
      const contexts = new Map<string, string>()
      let failedInARow = 0
      let failedInARowMost = 0
      let writes = 0
      const stop = new AbortController()

      const write = async (key: string): Promise<void> => {
        const value = (acknowledged.get(key) ?? 0) + 1 + (indeterminate.get(key)?.size ?? 0)
        try {
          const context = contexts.get(key)
          const written = await bucket.put(key, value, { w: 2, ...(context === undefined ? {} : { context }), timeoutMs: 1_000 })
          contexts.set(key, written.context)
          acknowledged.set(key, value)
          writes++
          failedInARow = 0
        } catch {
          failedInARowMost = Math.max(failedInARowMost, ++failedInARow)
          indeterminate.set(key, (indeterminate.get(key) ?? new Set()).add(value))
        }
      }
      const load = Promise.all(
        Array.from({ length: writers }, async (_, writer) => {
          for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad()) await write(`k${(turn * writers + writer) % keys}`)
        })
      )
      await until('the load is running', () => writes > 2 * keys)
      const before = writes
      // The client may be connected to this host. It must then find another by itself.
      const killed = cluster.processOf(first!.name)
      killed?.kill('SIGKILL')
      await until('writes continue after the kill', () => writes > before + keys)
      const value = await bucket.get('k1', { r: 2 })
      t.ok(value, 'a read at R=2 is answered')
      await until('the host is running again, and all hosts are up', async () => {
        const { hosts } = await ask<{ hosts: { state: string; pid: number }[] }>(third!.httpPort, '/api/v1/cluster').catch(
          () => ({
            hosts: []
          })
        )
        return hosts.length === 3 && hosts.every(host => host.state === 'up' && host.pid !== killed?.pid)
      })
      stop.abort()
      await load
      t.ok(failedInARowMost < 5 * writers, `${failedInARowMost} writes in a row failed, fewer than five for each writer`)

      let lost = 0
      for (const [key, value] of acknowledged) {
        const found = await bucket.get(key, { r: 2 })
        const values = found === undefined ? [] : [found.value, ...found.siblings.map(version => version.value)]
        const possible = indeterminate.get(key)
        if (!values.includes(value) && !values.some(other => other > value && possible?.has(other) === true)) lost++
      }
      t.equal(lost, 0, `none of ${acknowledged.size} keys lost an acknowledged write`)

      for (const key of acknowledged.keys()) {
        await until(`the replicas of ${key} agree after it was read`, async () => {
          await bucket.get(key, { r: 2 })
          const { agree, preference } = await ask<Explanation>(third!.httpPort, `/api/v1/explain/load/${key}`)
          return agree && preference.every(replica => replica.found)
        })
      }
    }
  )
}
