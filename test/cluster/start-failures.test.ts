// test: seconds 240
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { clusterFileIn, mayResumeEpochs, renamingOf } from '../../deploy/disk/cluster-file.ts'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import type { Member } from '../../model/membership/membership.ts'
import { openIdentity } from '../../storage/directory/host-identity.ts'
import { carillonPath } from '../../deploy/host-process.ts'
import { unlessMounting, boundByPermissions, unlessBoundByPermissions } from '../abilities.ts'
import { tool } from '../deploy/tool.ts'
import { fits } from '../patterns.ts'
import { CarillonProcess, hostWords } from './carillon-process.ts'
import { freeBasePort, temporaryDirectory } from './cluster-rig.ts'
import { fillDisk, mounted } from './storage/full-disk.ts'
import { ask } from './doors/door-rig.ts'

async function isReady(port: number): Promise<boolean> {
  return (await ask(port, 'GET', '/readyz').catch(() => undefined))?.status === 200
}

t.test(
  'a host whose disk is full learns of a change → it saves it, and goes on gossiping',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=64m')
    const { port, words } = await hostWords(join(disk, 'data'))
    const host = new CarillonProcess(t, words)
    await until('the host is ready', () => isReady(port), 30_000)
    await until('it has its reserve', () => statSync(`${disk}/data/reserve`, { throwIfNoEntry: false })?.size === 8 * 1024 * 1024)
    fillDisk(join(disk, 'others'))
    t.equal((await ask(port, 'PUT', '/api/v1/buckets/carts', { resolver: 'last-write-wins' })).status, 200)
    await until('the change is saved', () => readFileSync(`${disk}/data/cluster.json`, 'utf8').includes('carts'))
    t.notMatch(host.err, /crashed/)
  }
)

t.test(
  'a host whose disk is full restarts → it serves its data; without its reserve → one sentence',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=64m')
    const { port, words } = await hostWords(join(disk, 'data'))
    const first = new CarillonProcess(t, words)
    await until('the host is ready', () => isReady(port), 30_000)
    t.equal((await ask(port, 'PUT', '/api/v1/store/kept', { value: 'before' })).status, 201)
    fillDisk(join(disk, 'others'))
    await first.signal('SIGTERM')
    fillDisk(join(disk, 'more'))

    const second = new CarillonProcess(t, words)
    await until('it is ready again', () => isReady(port), 30_000)
    t.equal((await ask(port, 'GET', '/api/v1/store/kept')).json.value, 'before')
    t.match(second.err, /the disk is full/)
    await second.signal('SIGTERM')

    const reserve = join(disk, 'data', 'reserve')
    t.ok(statSync(reserve).size > 2 ** 20, 'it has kept enough for another start')
    rmSync(reserve)
    fillDisk(join(disk, 'rest'))
    const third = new CarillonProcess(t, words)
    t.same(await third.ended, { status: 1, signal: null })
    t.match(third.err, new RegExp(`^carillon: host a cannot start: the disk of ${disk}/data is full: [^\\n]*free some space\\n$`))
    rmSync(join(disk, 'others'))
    new CarillonProcess(t, words)
    await until('the host is ready once there is space', () => isReady(port), 30_000)
  }
)

t.test(
  'carillon host and dev: data on a read-only disk, or below a file → one sentence with the path',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=4m,ro')
    const folder = temporaryDirectory(t)
    writeFileSync(join(folder, 'file'), '')
    const cases: readonly (readonly [data: string, cause: RegExp])[] = [
      [join(disk, 'data'), /is on a read-only file system: mount it read-write/],
      [disk, /is on a read-only file system: mount it read-write/],
      [join(folder, 'file', 'data'), /is not a directory: choose another one/],
      [join(folder, 'file'), /is not a directory: choose another one/]
    ]
    for (const [data, cause] of cases) {
      const { words } = await hostWords(data)
      for (const each of [words, ['dev', '--hosts', '1', '--data', data, '--base-port', `${await freeBasePort()}`]]) {
        const started = new CarillonProcess(t, each)
        t.same(await started.ended, { status: 1, signal: null })
        fits(t, started.err, cause)
        t.match(started.err, new RegExp(`^carillon: [^\\n]*${data}[^\\n]*\\n$`))
      }
    }
  }
)

t.test("carillon dev: its configuration names a nats-server → its hosts use that one, not this machine's", async t => {
  const folder = temporaryDirectory(t)
  const file = join(folder, 'carillon.yaml')
  writeFileSync(file, 'nats:\n  server: /nowhere/nats-server\n')
  const words = ['dev', '--hosts', '1', '--data', join(folder, 'data'), '--base-port', `${await freeBasePort()}`]
  // Even an empty variable would count, so this process must not have it.
  const named = process.env['CARILLON_NATS_SERVER']
  delete process.env['CARILLON_NATS_SERVER']
  const started = new CarillonProcess(t, words, { CARILLON_CONFIG: file })
  if (named !== undefined) process.env['CARILLON_NATS_SERVER'] = named
  t.same(await started.ended, { status: 1, signal: null })
  t.match(started.err, /the nats-server binary \/nowhere\/nats-server could not be run/)
})

t.test(
  'a data directory that this user may not write to → one sentence that names it',
  { skip: unlessBoundByPermissions() },
  async t => {
    const data = join(temporaryDirectory(t), 'data')
    mkdirSync(data)
    chmodSync(data, 0o500)
    const { words } = await hostWords(data)
    const started = await tool('env', [...boundByPermissions, process.execPath, carillonPath, ...words])
    t.equal(started?.status, 1)
    t.match(
      started?.err,
      new RegExp(`^carillon: host a cannot start: the current user has no permission to write to ${data}: [^\\n]*\\n$`)
    )
  }
)

t.test(
  'a host under `ulimit -v`: 8 GB → it serves; 3 GB → one sentence with what it needs',
  { skip: process.platform !== 'linux' && 'SKIPPED: only Linux limits address space' },
  async t => {
    const { port, words } = await hostWords(join(temporaryDirectory(t), 'data'))
    const start = (kilobytes: number) => {
      const limited = `ulimit -v ${kilobytes} && exec "$@"`
      const child = spawn('sh', ['-c', limited, 'sh', process.execPath, carillonPath, ...words], {
        stdio: ['ignore', 'ignore', 'pipe']
      })
      const host = { child, err: '', ended: once(child, 'close') }
      child.stderr.setEncoding('utf8').on('data', (text: string) => void (host.err += text))
      t.teardown(() => child.kill('SIGKILL'))
      return host
    }
    const refused = start(3_000_000)
    t.same(await refused.ended, [1, null])
    t.match(
      refused.err,
      /^carillon: host a cannot start: [\d.]+ GiB of address space is available to this process, but a host with one data thread needs [\d.]+ GiB: raise the limit \(ulimit -v\)\n$/
    )
    const host = start(8_000_000)
    await until('it is ready', () => isReady(port), 40_000)
    t.equal((await ask(port, 'PUT', '/api/v1/store/k', { value: 'kept' })).status, 201)
    t.equal((await ask(port, 'GET', '/api/v1/store/k')).json.value, 'kept')
    host.child.kill('SIGTERM')
    t.same(await host.ended, [0, null])
    t.match(host.err, /the table is mapped in pieces/)
  }
)

t.test('directories that are foreign, copied or put back → the first two stop and say why; the last loses no write', async t => {
  const folder = temporaryDirectory(t)
  const [a, b] = [await hostWords(join(folder, 'a')), await hostWords(join(folder, 'b'), 'b')]
  const joining = (words: readonly string[]) => [...words, '--join', `127.0.0.1:${a.port + 550}`]
  const start = async (port: number, words: readonly string[]): Promise<CarillonProcess> => {
    const host = new CarillonProcess(t, words)
    await until('the host is ready', () => isReady(port), 60_000)
    return host
  }
  const stop = (host: CarillonProcess) => host.signal('SIGTERM')
  const refused = async (words: readonly string[], why: RegExp): Promise<void> => {
    const host = new CarillonProcess(t, joining(words))
    t.same(await host.ended, { status: 1, signal: null })
    fits(t, host.err, why)
  }
  const copy = (from: string, to: string): string => {
    rmSync(join(folder, to), { recursive: true, force: true })
    cpSync(join(folder, from), join(folder, to), { recursive: true, filter: path => !/(?:lock|\.new)$/.test(path) })
    return join(folder, to)
  }
  const put = async (value: string) => t.equal((await ask(b.port, 'PUT', '/api/v1/store', { key: 'k', value })).status, 201)

  const [, alone] = await Promise.all([start(a.port, a.words), start(b.port, b.words)])
  await stop(alone)
  await refused(b.words, /host b stopped: its data belongs to one cluster .* start it without the "join"/)
  await refused((await hostWords(copy('a', 'twin'))).words, /cannot start: a host named a is already running at 127/)

  rmSync(join(folder, 'b'), { recursive: true })
  await stop(await start(b.port, joining(b.words)))
  copy('b', 'snapshot')
  const original = await start(b.port, joining(b.words))
  await refused((await hostWords(copy('b', 'twin'), 'b')).words, /host b stopped: its data directory was copied from b/)
  await put('before')
  await stop(original)
  t.notMatch(original.err, /old copy/)

  copy('snapshot', 'b')
  const returned = await start(b.port, joining(b.words))
  await put('after')
  t.match((await ask(a.port, 'GET', '/api/v1/store/k')).text, /"before"/)
  t.equal(returned.err.match(/the data directory is an old copy/g)?.length, 1)
})

t.test('the default directory is new, beside that of another name → refused, unless the name is given', async t => {
  const folder = temporaryDirectory(t)
  openIdentity(join(folder, 'data', 'old-name'), {
    cluster: 'carillon',
    name: 'old-name',
    randomUint32: () => 1,
    wallMs: () => 0
  })
  const refusalOf = (hostname: string, flags = {}) => renamingOf(readConfiguration({ hostname, workingDirectory: folder, flags }))
  t.match(refusalOf('new.name'), /holds the data of host old-name.* add --name old-name\..* add --name new-name$/)
  t.equal(refusalOf('old.name'), undefined)
  for (const flags of [{ name: 'new-name' }, { data: 'data/new' }, { cluster: 'other' }])
    t.equal(refusalOf('new.name', flags), undefined)
})

t.test(
  'a lone host that other machines can join stops → its next run takes new epochs, since no member can vouch for it',
  async t => {
    const data = temporaryDirectory(t)
    const withMembers = (count: number): void => {
      const members = Array.from({ length: count }, (_, uid) => ({ uid, state: 'up' }) as Member)
      clusterFileIn(data).save({ cluster: { id: 'c', partitions: 8, replicas: 3, placement: 'spread' }, members, table: {} })
    }
    withMembers(1)
    t.equal(mayResumeEpochs({ data, bind: '127.0.0.1', busServers: [] }), true)
    t.equal(mayResumeEpochs({ data, bind: '0.0.0.0', busServers: [] }), false)
    t.equal(mayResumeEpochs({ data, bind: '127.0.0.1', busServers: ['nats://bus.example:4222'] }), false)
    withMembers(3)
    t.equal(mayResumeEpochs({ data, bind: '0.0.0.0', busServers: [] }), true)
  }
)
