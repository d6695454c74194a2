import type { Test } from 'tap'
import type { DevCluster } from '../../../deploy/dev.ts'
import { connect } from '../../../api/client/client.ts'

const clients = 8
const keys = 10
const operations = 2_000

interface Attempt {
  /** Values of the key that the writer had read before. */
  readonly seen: readonly string[]
  acknowledged: boolean
}

export async function siblings(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    `I5, I7: ${operations} writes by ${clients} clients to ${keys} keys, half of them blind → no acknowledged value is lost, and no more siblings than writers`,
    async t => {
      const attempts = Array.from({ length: keys }, () => new Map<string, Attempt>())
      let left = operations

      await Promise.all(
        Array.from({ length: clients }, async (_, client) => {
          const store = await connect({ servers: cluster.servers, timeoutMs: 20_000 })
          t.teardown(() => store.close())
          // In a session, each write follows the writer's previous one, even without a read.
          const bucket = store.session().bucket<string>('siblings')
          for (let turn = 0; left > 0; turn++) {
            left--
            const index = Math.floor(Math.random() * keys)
            const value = `${client}-${turn}`
            const found = turn % 2 === 0 ? undefined : await bucket.get(`k${index}`)
            const seen = found === undefined ? [] : [found.value, ...found.siblings.map(version => version.value)]
            const attempt: Attempt = { seen: [...seen, ...lastOf(attempts[index]!, client)], acknowledged: false }
            attempts[index]!.set(value, attempt)
            await bucket.put(`k${index}`, value, found === undefined ? {} : { context: found.context })
            attempt.acknowledged = true
          }
        })
      )

      const store = await connect({ servers: cluster.servers, timeoutMs: 20_000 })
      t.teardown(() => store.close())
      const bucket = store.bucket<string>('siblings')
      let lost = 0
      let siblingsMax = 0
      for (const [index, tried] of attempts.entries()) {
        const found = await bucket.get(`k${index}`, { r: 3 })
        const values = found === undefined ? [] : [found.value, ...found.siblings.map(version => version.value)]
        siblingsMax = Math.max(siblingsMax, values.length)
        const replaced = historyOf(values, tried)
        for (const [value, { acknowledged }] of tried) if (acknowledged && !values.includes(value) && !replaced.has(value)) lost++
        t.notOk(
          values.some(value => replaced.has(value)),
          `k${index} has no value beside the one that replaced it`
        )
      }
      t.equal(lost, 0, 'no acknowledged value is lost')
      t.ok(siblingsMax <= clients, `at most ${siblingsMax} siblings for ${clients} writers`)
    }
  )
}

/** In a session a writer has seen its own last write. */
function lastOf(tried: ReadonlyMap<string, Attempt>, client: number): string[] {
  let last: string | undefined
  for (const value of tried.keys()) if (value.startsWith(`${client}-`)) last = value
  return last === undefined ? [] : [last]
}

function historyOf(values: readonly string[], tried: ReadonlyMap<string, Attempt>): Set<string> {
  const history = new Set<string>()
  const open = values.flatMap(value => tried.get(value)?.seen ?? [])
  for (let value = open.pop(); value !== undefined; value = open.pop()) {
    if (history.has(value)) continue
    history.add(value)
    open.push(...(tried.get(value)?.seen ?? []))
  }
  return history
}
