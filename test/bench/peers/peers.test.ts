import { existsSync, readlinkSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { readStat } from '../../../bench/peers/process-cpu.ts'
import { PeerMissing } from '../../../bench/peers/target.ts'
import { etcdProgram } from '../../../bench/peers/etcd.ts'
import { peerNames, type PeerName } from '../../../bench/peers/peer-names.ts'
import { peers } from '../../../bench/peers/all-peers.ts'
import { debianProgram, programPath, type PeerProgram } from '../../../bench/peers/program.ts'
import { dynomiteProgram, redisProgram } from '../../../bench/peers/redis.ts'
import { startPeer } from '../../../bench/peers/replicas.ts'
import { rejectsWith } from '../../patterns.ts'

t.jobs = 3

/** The flushing NATS KV has a test of its own. */
type Tested = Exclude<PeerName, 'nats-kv-flushed'>

const programs: Readonly<Record<Tested, readonly PeerProgram[]>> = {
  redis: [redisProgram],
  etcd: [etcdProgram],
  'nats-kv': [debianProgram('nats-server', 'nats-server')],
  dynomite: [dynomiteProgram, redisProgram]
}
const processesOf: Readonly<Record<Tested, number>> = { redis: 3, etcd: 3, 'nats-kv': 3, dynomite: 6 }

/** @returns the reason to skip the tests of a peer, which the result then shows; false if its programs are installed */
function missing(name: Tested): string | false {
  for (const program of programs[name]) {
    try {
      programPath(program)
    } catch (error) {
      // No distribution has a package of Dynomite.
      return `${program === dynomiteProgram ? 'optional: ' : ''}${(error as Error).message}`
    }
  }
  return false
}

for (const name of peerNames.filter(each => each !== 'nats-kv-flushed')) {
  t.test(
    `${name}: starts three replicas, stores and reads in every mode, and leaves nothing behind`,
    { skip: missing(name) },
    async t => {
      const target = await peers[name]({ keys: 10, valueBytes: 100, doors: ['client', 'http'] })
      t.teardown(() => target.close())
      t.equal(target.name, name)
      t.match(target.version, /^\d+\.\d+/)
      t.not(target.less, '')
      const processes = await target.processes()
      t.equal(processes.length, processesOf[name])
      t.ok(processes.every(({ role, pid }) => role === 'peer' && readStat(pid) !== undefined))
      await target.prepare?.('bench-prepared', Buffer.from('prepared'))
      for (const [index, mode] of target.modes.entries()) {
        const value = Buffer.alloc(100, `${index + 1}`)
        const keys = Array.from({ length: 20 }, (_, each) => `bench-${index}-${each}`)
        // A peer may elect another leader meanwhile.
        await Promise.all(keys.map(key => mode.put!(key, value).catch(() => mode.put!(key, value))))
        const found = await Promise.all(keys.map(key => eventually(() => mode.get!(key))))
        t.ok(
          found.every(each => value.equals(each as Uint8Array)),
          `${name} ${mode.name}`
        )
        t.notOk(await mode.get!('bench-missing'), 'a missing key')
      }
      const folder = folderOf(processes[0]!.pid)
      await target.close()
      t.notOk(processes.some(({ pid }) => readStat(pid) !== undefined))
      if (folder !== undefined) t.notOk(existsSync(folder))
      await rejectsWith(t, target.modes[0]!.put!('bench-late', Buffer.from('late')), { code: /closed/ }, 'the peer has stopped')
    }
  )
}

/** Retry a get that fails or finds nothing, since it may read a replica that has not received the put yet. */
async function eventually(get: () => Promise<unknown>): Promise<unknown> {
  for (let attempt = 0; ; attempt += 1) {
    const found = (await get().catch(() => undefined)) ?? undefined
    if (found !== undefined || attempt === 100) return found
    await pause(20)
  }
}

/** Working folder of a process. @returns undefined if the system has no /proc */
function folderOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/cwd`)
  } catch {
    return undefined
  }
}

t.test('program: not installed → the error names the package to install', async t => {
  const missingProgram = { command: 'no-such-program', advice: 'install the Debian package nothing' }
  t.throws(
    () => programPath(missingProgram, '/nowhere'),
    new PeerMissing('no-such-program is not on the PATH: install the Debian package nothing')
  )
  t.match(redisProgram.advice, 'apt-get install --no-install-recommends redis-server')
  t.match(etcdProgram.advice, 'etcd-server')
  t.match(programPath({ command: 'sh', advice: '' }), /\/sh$/)
})

t.test('a peer exits at once → retried with other ports, then an error with its output, and no folder left', async t => {
  const folders: string[] = []
  const recipe = {
    name: 'exits',
    ports: 2,
    async commands(ports: readonly number[], folder: string) {
      folders.push(folder)
      t.equal(new Set(ports).size, 2)
      return [{ path: '/bin/sh', args: ['-c', 'echo the port is taken; exit 3'] }]
    },
    open: (_: readonly number[], running: { wait<T>(what: string, check: () => Promise<T | undefined>): Promise<T> }) =>
      running.wait('its port', async () => undefined)
  }
  await rejectsWith(t, startPeer(recipe, undefined), {
    message: /exited while the bench waited for its port \(exit status 3: the port is taken\)/
  })
  t.equal(folders.length, 3)
  t.notOk(folders.some(folder => existsSync(folder)))
})

t.test('a peer is interrupted while it starts → it is stopped, and no folder is left', async t => {
  const controller = new AbortController()
  let folder = ''
  let pid = 0
  await rejectsWith(
    t,
    startPeer(
      {
        name: 'slow',
        ports: 1,
        async commands(_, ownFolder) {
          folder = ownFolder
          return [{ path: '/bin/sleep', args: ['600'] }]
        },
        open(_, running) {
          pid = running.processes()[0]!.pid
          return running.wait('its port', async () => controller.abort())
        }
      },
      controller.signal
    ),
    { message: 'interrupted' }
  )
  t.notOk(existsSync(folder))
  t.equal(readStat(pid), undefined)
})

t.test('the bench is killed → its peers exit, and their folders are removed', async t => {
  const replicas = new URL('../../../bench/peers/replicas.js', import.meta.url).href
  const script = `import { startPeer } from ${JSON.stringify(replicas)}
    await startPeer({
      name: 'orphan', ports: 1,
      commands: async (_, folder) => (process.stdout.write(folder + '\\n'), [{ path: '/bin/sleep', args: ['600'] }]),
      open: (_, running) => (process.stdout.write(running.processes()[0].pid + '\\n'), new Promise(() => setInterval(() => {}, 1000)))
    }, undefined)`
  const bench = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => bench.kill('SIGKILL'))
  let output = ''
  for await (const chunk of bench.stdout) {
    output += chunk
    if (output.split('\n').length > 2) break
  }
  const [folder = '', pid = ''] = output.split('\n')
  t.ok(existsSync(folder) && readStat(Number(pid)) !== undefined)
  bench.kill('SIGKILL')
  await once(bench, 'exit')
  const isGone = () => !existsSync(folder) && (readStat(Number(pid)) === undefined || isZombie(Number(pid)))
  for (let attempt = 0; attempt < 500 && !isGone(); attempt += 1) await pause(20)
  t.ok(isGone())
})

/** A process that has exited, but whose parent has not read its exit status yet. */
function isZombie(pid: number): boolean {
  return folderOf(pid) === undefined
}
