// test: seconds 240
import { execFile, execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { connect as connectTo, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../index.ts'
import { unless } from '../../abilities.ts'
import { freeBasePort, inject, startCluster, temporaryDirectory } from '../cluster-rig.ts'

const program = fileURLToPath(new URL('./starved-program.js', import.meta.url))

t.jobs = 2
for (const mode of ['alone', 'shared'])
  t.test(`openStore, ${mode}: no free descriptor, twice → calls say so, reads go on, and all works again`, async t => {
    const words = ['-c', 'ulimit -n 512; exec "$@"', 'sh', process.execPath, program, temporaryDirectory(t), mode]
    const { stdout } = await promisify(execFile)('sh', words, { timeout: 200_000 })
    const round = ['storage_failed', 'done', 'unavailable', 'done']
    t.strictSame(JSON.parse(stdout), { open: 'failed', first: round, second: round, close: 'done', reopen: 'failed', lost: [] })
  })

const skip = unless('prlimit')

t.test('a host: more connections than descriptors, then no descriptor while a thread ends → it lives', { skip }, async t => {
  const token = 'a-token-of-this-test-0123456789abcdef'
  const linksPort = (await freeBasePort()) + 1
  const cluster = await startCluster(t, { hosts: 1, token, linksPort })
  const { name, httpPort, monitorPort } = cluster.hosts[0]!
  const { pid } = cluster.processOf(name)!
  const allow = (files: number) => execFileSync('prlimit', [`--pid=${pid}`, `--nofile=${files}:`])
  const store = await connect({ servers: cluster.servers, token })
  t.teardown(() => store.close())
  const works = (call: Promise<unknown>) =>
    call.then(
      () => true,
      () => false
    )
  const statusOf = async (path: string) =>
    (await fetch(`http://127.0.0.1:${httpPort}${path}`, { headers: { authorization: `Bearer ${token}` } })).status

  allow(400)
  const sockets: Socket[] = []
  let closed = 0
  for (const port of [linksPort, httpPort, monitorPort]) {
    for (let left = 400; left > 0; left--)
      sockets.push(
        connectTo(port, '127.0.0.1')
          .on('error', () => {})
          .on('close', () => closed++)
          .resume()
      )
    await until('the surplus is closed', () => sockets.length - closed < 350)
    t.equal(await statusOf('/healthz'), 200, 'a new client gets in')
    t.ok(readdirSync(`/proc/${pid}/fd`).length <= 360, 'descriptors are left')
  }
  for (const socket of sockets) socket.destroy()

  allow(20)
  t.ok(await works(store.admin('metrics')), 'metrics need no descriptor')
  inject(cluster, name, 'system', { kind: 'exit' })
  await until('the thread waits', async () =>
    JSON.stringify(await store.admin('log', { host: name }).catch(() => '')).includes('cannot restart yet')
  )
  allow(1_024)
  await until('the thread is back', () => works(store.bucket('visits').configure({ type: 'counter' })), 60_000)
  await until('writes work', () => works(store.bucket('notes').set('k', 1)))
  t.strictSame(await Promise.all(['/metrics', '/openapi.json'].map(statusOf)), [200, 200])
  t.equal(cluster.processOf(name)?.pid, pid)
})
