// test: slow, seconds 300
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath, endProcess } from '../../../deploy/host-process.ts'
import type { ClusterSetUp } from '../../../deploy/security/cluster-set-up.ts'
import { haproxy, unlessHaproxy } from '../../abilities.ts'
import { read } from '../../project/checkout.ts'
import { freeBasePort, hostsUpIn, pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { askTls } from '../security/secured-rig.ts'

const addresses = ['127.0.0.2', '127.0.0.3', '127.0.0.4']
/** The hosts' names in the manual. */
const servers = ['a', 'b', 'c']
const callers = 16
const patientMs = 90_000

/** The manual's configuration. Only its addresses, ports and folder are replaced. */
function configurationOf(folder: string, ports: Readonly<Record<'proxy' | 'http' | 'ops', number>>): string {
  return /```haproxy\n(.*?)```/s
    .exec(read('docs/client-ports.md'))![1]!
    .replaceAll(/\b(\w)\.example\.org/g, (_, server: string) => addresses[servers.indexOf(server)]!)
    .replace(':443 ', `${addresses[0]}:${ports.proxy} `)
    .replaceAll(':7070 ', `:${ports.http} `)
    .replace('port 7170 ', `port ${ports.ops} `)
    .replaceAll('/etc/haproxy', folder)
}

t.test(
  'three hosts of carillon init behind the manual’s HAProxy, restarted in turn under load → no request fails',
  { skip: unlessHaproxy() },
  async t => {
    const folder = join(temporaryDirectory(t), 'cluster')
    const base = await freeBasePort()
    const ports = { http: base + 1, ops: base + 2, nats: base + 3, route: base + 4, monitor: 0 }
    const flags = Object.entries(ports).flatMap(([door, port]) => [`--${door}-port`, String(port)])
    const init = [carillonPath, 'init', folder, '--hosts', addresses.join(), '--json', ...flags]
    const { token, hosts } = JSON.parse(execFileSync(process.execPath, init, { encoding: 'utf8' })) as ClusterSetUp
    const ca = readFileSync(join(folder, 'ca.pem'), 'utf8')

    const children: ChildProcess[] = []
    const start = (at: number): void => {
      const words = [carillonPath, 'host', '--threads', '1', '--partitions', '32', '--log-level', 'error']
      children[at] = spawn(process.execPath, words, { cwd: hosts[at]!.folder, stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
    }
    t.teardown(() => Promise.all(children.map(child => endProcess(child))))
    const seesAll = async (address: string): Promise<boolean> => {
      const ask = (path: string) => askTls(`https://${address}:${ports.ops}${path}`, { ca, token })
      return (await ask('/readyz')).status === 200 && hostsUpIn(JSON.parse((await ask('/api/v1/cluster')).body)) === hosts.length
    }
    const allReady = async (): Promise<void> => {
      for (const address of addresses) await until(`${address} is ready`, () => seesAll(address).catch(() => false), patientMs)
    }
    for (const at of hosts.keys()) start(at)
    await allReady()
    const founder = (name: string): string => join(hosts[0]!.folder, name)

    const proxyPort = base + 5
    writeFileSync(
      join(folder, 'site.pem'),
      ['host.pem', 'host-key.pem'].map(name => readFileSync(founder(name), 'utf8')).join('')
    )
    writeFileSync(join(folder, 'haproxy.cfg'), configurationOf(folder, { proxy: proxyPort, ...ports }))
    const proxy = spawn(haproxy, ['-db', '-f', join(folder, 'haproxy.cfg')], { stdio: ['ignore', 'ignore', 'pipe'] })
    t.teardown(() => endProcess(proxy))
    let proxyLog = ''
    proxy.stderr.on('data', chunk => (proxyLog += chunk))
    const url = `https://${addresses[0]}:${proxyPort}`
    const isServing = async () => (await askTls(`${url}/readyz`, { ca, token }).catch(() => undefined))?.status === 200
    await until('HAProxy serves', isServing).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${proxyLog}`)))

    const failures: string[] = []
    const over = new AbortController()
    const agent = new Agent({ keepAlive: true })
    t.teardown(() => over.abort())
    t.teardown(() => agent.destroy())
    let requests = 0
    const load = Array.from({ length: callers }, async (_, caller) => {
      for (let turn = 0; !over.signal.aborted; turn++, requests += 2, await pauseLoad()) {
        const key = `${url}/api/v1/buckets/b/keys/${caller}-${turn}?timeout=10000`
        try {
          const put = await askTls(key, { ca, token, agent, method: 'PUT', body: String(turn) })
          const got = await askTls(key, { ca, token, agent })
          if (put.status !== 201 || got.body !== String(turn)) failures.push(JSON.stringify({ put, got }))
        } catch (error) {
          failures.push(String(error))
        }
      }
    })
    const moreRequests = async (): Promise<void> => {
      const before = requests
      await until('the load continues', () => requests > before + 500, patientMs)
    }
    for (const [at, server] of servers.entries()) {
      await moreRequests()
      proxyLog = ''
      await endProcess(children[at])
      t.equal(children[at]!.exitCode, 0)
      t.match(
        proxyLog,
        `hosts/${server} is DOWN, reason: Layer7 wrong status, code: 503`,
        'the probe failed while the host served'
      )
      start(at)
      await allReady()
      await until(`HAProxy uses ${server} again`, () => proxyLog.includes(`hosts/${server} is UP`), patientMs)
    }
    await moreRequests()
    over.abort()
    await Promise.all(load)
    t.same(failures, [], `none of ${requests} requests failed`)
  }
)
