// test: slow, seconds 400
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath, endProcess } from '../../../deploy/host-process.ts'
import { foundingPath } from '../../../deploy/security/cluster-set-up.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { unless } from '../../abilities.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { askTls } from '../security/secured-rig.ts'

const patientMs = 150_000
const keys = 40

t.test(
  'a secured cluster in three zones grows, and its founder is refilled and then replaced, from folders of init → no file is edited, no write lost',
  { skip: unless('openssl') },
  async t => {
    const directory = join(temporaryDirectory(t), 'cluster')
    const base = await freeBasePort()
    const ports = { http: base + 1, ops: base + 2, nats: base + 3, route: base + 4, links: base + 5, monitor: 0 }
    const carillon = (...words: string[]) => promisify(execFile)(process.execPath, [carillonPath, ...words])
    const flags = Object.entries(ports).flatMap(([door, port]) => [`--${door}-port`, String(port)])
    await carillon('init', directory, '--hosts', '127.0.0.2,127.0.0.3,127.0.0.4', '--zones', 'r1,r2,r3', ...flags)
    const read = (name: string): string => readFileSync(join(directory, name), 'utf8').trim()
    const admin = { ca: read('ca.pem'), token: read('admin.token') }

    const children = new Map<string, ChildProcess>()
    const logs: Record<string, string> = {}
    const start = (name: string): void => {
      const words = [carillonPath, 'host', '--threads', '1', '--partitions', '32', '--http-drain-ms', '0']
      const child = spawn(process.execPath, words, { cwd: join(directory, name), stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
      children.set(name, child)
      child.stderr!.on('data', chunk => (logs[name] = `${logs[name] ?? ''}${chunk}`))
    }
    t.teardown(() => Promise.all([...children.values()].map(child => endProcess(child))))
    const api = (address: string, path: string): string => `https://${address}:${ports.http}/api/v1/${path}`
    const becomes = async (wanted: string): Promise<void> => {
      let last = ''
      const isShown = async (): Promise<boolean> => {
        const { hosts } = JSON.parse((await askTls(api('127.0.0.3', 'cluster'), admin)).body) as ClusterShown
        last = hosts
          .map(({ name, zone, state }) => `${name} ${zone} ${state}`)
          .sort()
          .join(', ')
        return last === wanted
      }
      await until(wanted, () => isShown().catch(() => false), patientMs).catch(() => {
        throw new Error(`expected ${wanted}, but the hosts are ${last}\n${Object.values(logs).join('\n')}`)
      })
    }
    const logged = (name: string, text: string) =>
      until(`${name} logs ${text}`, () => logs[name]?.includes(text) === true, patientMs)
    // The founder is restarted while it is still alone, and so without the file that let it found the cluster.
    start('host-1')
    await until('the founding file is deleted', () => !existsSync(join(directory, 'host-1', foundingPath)), patientMs)
    await logged('host-1', 'has created a new cluster')
    await endProcess(children.get('host-1'))
    for (const name of ['host-1', 'host-2', 'host-3']) start(name)
    await becomes('host-1 r1 up, host-2 r2 up, host-3 r3 up')

    const connection = ['--servers', `tls://127.0.0.3:${ports.nats}`, '--tls-ca', join(directory, 'ca.pem'), '--timeout', '30000']
    const asAdmin = [...connection, '--token-file', join(directory, 'admin.token'), '--connect-timeout', '30000']
    await carillon(
      'user',
      'add',
      'shop',
      '--role',
      'writer',
      '--grant',
      'carts',
      '--out',
      join(directory, 'shop.token'),
      ...asAdmin
    )
    const shop = { ca: admin.ca, token: read('shop.token') }
    for (let key = 0; key < keys; key++) {
      const put = () => askTls(api('127.0.0.2', `buckets/carts/keys/k${key}`), { ...shop, method: 'PUT', body: String(key) })
      await until(`k${key} is written`, async () => (await put()).status < 300, patientMs)
    }
    const servesAll = async (address: string): Promise<void> => {
      // After a restart, the others may list a host as up before it has reached them.
      const isReady = async () => (await askTls(`https://${address}:${ports.http}/readyz`, admin)).status === 200
      await until(`the host at ${address} is ready`, () => isReady().catch(() => false), patientMs)
      // A host without data gets the users from another host just after it has joined.
      const knowsUser = async () => (await askTls(api(address, 'buckets/carts/keys/k0'), shop)).status !== 401
      await until(`the host at ${address} knows the user`, knowsUser, 10_000)
      const values = []
      for (let key = 0; key < keys; key++) values.push((await askTls(api(address, `buckets/carts/keys/k${key}`), shop)).body)
      t.same(
        values,
        Array.from({ length: keys }, (_, key) => String(key)),
        `the user reads every key at ${address}`
      )
    }

    // The founder loses its disk, and starts while no other host runs.
    await carillon('wait', ...asAdmin)
    await Promise.all([...children.values()].map(child => endProcess(child)))
    rmSync(join(directory, 'host-1', 'data'), { recursive: true })
    logs['host-1'] = ''
    start('host-1')
    await logged('host-1', 'is waiting to connect to a member of its cluster')
    for (const name of ['host-2', 'host-3']) start(name)
    await becomes('host-1 r1 up, host-2 r2 up, host-3 r3 up')
    await servesAll('127.0.0.2')

    const grown = await carillon('init', directory, '--add', '127.0.0.5', '--zones', 'r2')
    t.notMatch(grown.stderr, /warning/)
    start('host-4')
    await becomes('host-1 r1 up, host-2 r2 up, host-3 r3 up, host-4 r2 up')
    await servesAll('127.0.0.5')

    children.get('host-1')!.kill('SIGKILL')
    await becomes('host-1 r1 down, host-2 r2 up, host-3 r3 up, host-4 r2 up')
    rmSync(join(directory, 'host-1'), { recursive: true })
    await t.rejects(carillon('init', directory, '--add', '127.0.0.2', '--zones', 'r1'), /--replaces host-1/)
    await carillon('init', directory, '--add', '127.0.0.2', '--replaces', 'host-1')
    start('host-5')
    await becomes('host-2 r2 up, host-3 r3 up, host-4 r2 up, host-5 r1 up')
    await servesAll('127.0.0.2')
    t.same(
      Object.keys(logs).filter(name => logs[name]!.includes('has created a new cluster')),
      []
    )
  }
)
