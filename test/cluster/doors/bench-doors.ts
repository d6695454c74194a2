import type { Test } from 'tap'
import type { UserChanged } from '../../../ops/users/users.ts'
import { connect } from '../../../api/client/client.ts'
import { runBench } from '../../../bench/peers/bench.ts'
import { doorNames } from '../../../bench/peers/peer-names.ts'
import type { Host } from '../../../deploy/host.ts'
import { askTls } from '../security/secured-rig.ts'

/** Measures every door of a running cluster with TLS, as a user who may write only to the benchmark's bucket. */
export async function benchAtEveryDoor(t: Test, host: Host, ca: string, token: string): Promise<void> {
  const body = JSON.stringify({ user: 'meter', role: 'writer', grants: ['bench:bench-'] })
  const user = JSON.parse((await askTls(`${host.http}/api/v1/users`, { ca, token, method: 'POST', body })).body) as UserChanged
  const login = { servers: [host.nats], token: user.token, tls: { ca }, connectTimeoutMs: 30_000 }
  const { rows } = await runBench({ ...login, doors: doorNames, keys: 3, inFlight: [4], seconds: 0.2, rounds: 1, w: 3 })
  t.same(
    rows.map(({ op, door }) => `${op} ${door}`),
    ['put', 'get'].flatMap(op => doorNames.map(door => `${op} ${door}`))
  )
  // On a busy machine, a short round may complete nothing, and a request may time out.
  const codes = rows.flatMap(row => Object.keys(row.errors_by_code)).filter(code => !/timeout|overloaded/.test(code))
  t.same(codes, [])
  const store = await connect(login)
  t.teardown(() => store.close())
  const found = await store.bucket('bench').get('bench-00000000', { r: 3, timeoutMs: 30_000 })
  t.ok(found !== undefined && found.siblings.length <= 8, `puts replace earlier values: ${found?.siblings.length} are left`)
  await askTls(`${host.http}/api/v1/users/meter`, { ca, token, method: 'DELETE' })
}
