import { statSync } from 'node:fs'
import type { Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { connectCluster } from '../../../cli/connection/nats-cluster.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { rootFile } from '../../../storage/table/table.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits } from '../../patterns.ts'

export async function compactedHost(t: Test, cluster: DevCluster): Promise<void> {
  const { name, httpPort, natsPort, data } = cluster.hosts[0]!
  const [at, servers] = [`http://127.0.0.1:${httpPort}`, `nats://127.0.0.1:${natsPort}`]
  const carillon = async (...words: string[]) => {
    const terminal = new TestTerminal(
      await connectCluster({ servers: [servers], token: '', cluster: 'carillon', connectTimeoutMs: 5_000 })
    )
    return { status: await run(terminal, ...words), out: terminal.out, err: terminal.err }
  }
  t.equal((await fetch(`${at}/api/v1/compact`)).status, 404, 'there was none yet')
  fits(t, await carillon('compact', '--host', 'nope'), { status: 1, err: /there is no host "nope"/ })

  const store = await connect({ servers })
  t.teardown(() => store.close())
  const bucket = store.bucket('compacted')
  const before = statSync(rootFile(data).data).ino
  let isDone = false
  const compacted = carillon('compact').finally(() => (isDone = true))
  for (let number = 0, goesOn = true; goesOn; number++) {
    goesOn = !isDone
    await bucket.set('key', number)
    if ((await bucket.get('key'))?.value !== number) t.fail(`write ${number} is not read`)
  }
  fits(t, await compacted, { status: 0, out: new RegExp(`^${name}: [\\d.]+ .iB before, [\\d.]+ .iB after\n$`) })
  t.not(statSync(rootFile(data).data).ino, before)
  fits(t, await store.admin('compaction'), { host: name, state: 'done', done_share: 1 })
  t.match(JSON.stringify(await store.admin('audit')), '"act":"compact"')

  const metrics = await (await fetch(`${at}/metrics`)).text()
  t.ok(Number(/^carillon_data_bytes\S* (\d+)/m.exec(metrics)?.[1]) > statSync(rootFile(data).data).size / 2)
  t.match(metrics, /^carillon_data_free_bytes/m)
  fits(t, JSON.parse((await carillon('status', '--json')).out), { hosts: [{ data_bytes: Number, data_free_bytes: Number }] })
  t.match((await carillon('status')).out, /UPTIME +FILES +RECLAIMABLE.*\n.* \d+ (second|minute)s? +[\d.]+ .iB /)
}
