// test: soak, seconds 1800
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { StorageFull } from '../../../api/requests/errors.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import type { Finding } from '../../../ops/findings/finding.ts'
import { unlessMounting } from '../../abilities.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, freeBasePort, hastenHosts } from '../cluster-rig.ts'
import { mounted } from '../storage/full-disk.ts'

const diskBytes = 96 * 2 ** 20
const sessionBytes = 8_000
const sessionsAtOnce = 8
/** With this pause, the disks last for over a minute. */
const pauseMs = 100

/** Three hosts on small disks. Each has its settings in its environment, as a machine has them in a file. */
async function smallCluster(t: Test) {
  hastenHosts(t)
  const base = await freeBasePort()
  const disks = [1, 2, 3, 4].map(() => mounted(t, `size=${diskBytes}`))
  const machineOf = (number: number): Record<string, string> => ({
    CARILLON_DATA: `${disks[number - 1]}/data`,
    CARILLON_HTTP_PORT: `${base + number}`,
    CARILLON_NATS_PORT: `${base + 350 + number}`,
    CARILLON_ROUTE_PORT: `${base + 550 + number}`,
    CARILLON_MONITOR_PORT: `${base + 750 + number}`,
    CARILLON_THREADS: '1',
    CARILLON_PARTITIONS: '32',
    CARILLON_TEST_HASTE: 'on'
  })
  const start = (number: number): CarillonProcess => {
    const join = number === 1 ? [] : ['--join', `127.0.0.1:${base + 551}`]
    return new CarillonProcess(t, ['host', '--name', `host-${number}`, ...join], machineOf(number))
  }
  const cluster = () => ask<Partial<ClusterShown>>(base + 1, '/api/v1/cluster').catch((): Partial<ClusterShown> => ({}))
  const isIn = async (name: string, state: string) =>
    (await cluster()).hosts?.some(host => host.name === name && host.state === state) === true
  const hosts = [start(1)]
  await until('the first host is up', () => isIn('host-1', 'up'), 90_000)
  hosts.push(start(2), start(3))
  await until('all hosts are up', async () => (await isIn('host-2', 'up')) && isIn('host-3', 'up'), 120_000)
  const servers = [1, 2].map(number => `127.0.0.1:${base + 350 + number}`)
  const run = async (...words: string[]): Promise<{ status: number | null; text: string }> => {
    const command = new CarillonProcess(t, words, { CARILLON_SERVERS: servers.join() })
    return { status: (await command.ended).status, text: `${command.out}${command.err}` }
  }
  return { base, disks, hosts, servers, machineOf, start, isIn, run }
}

type SmallCluster = Awaited<ReturnType<typeof smallCluster>>

/** Sessions that expire after two seconds, and jobs that a worker finishes. */
async function startLoad(t: Test, servers: string[]) {
  const store = await connect({ servers, timeoutMs: 10_000 })
  const [sessions, orders, stop] = [store.bucket('sessions'), store.withJobs('orders'), new AbortController()]
  const load = { store, written: 0, finished: 0, pauseMs, refusals: [] as string[] }
  const note = (error: unknown): void => void (error instanceof StorageFull && load.refusals.push(error.message))
  const working = orders.work({ mail: async () => void load.finished++ }, { signal: stop.signal, onError() {} })
  const writing = (async () => {
    for (let round = 0; !stop.signal.aborted; round++) {
      const writes = Array.from({ length: sessionsAtOnce }, (_, at) =>
        sessions.setBytes(`${round}-${at}`, randomBytes(sessionBytes), { ttl: 2 }).then(() => load.written++, note)
      )
      const order = orders.update(`order-${round % 20}`, (_, jobs) => (jobs.set('mail', null), round)).catch(note)
      await Promise.all([...writes, order, sleep(load.pauseMs)])
    }
  })()
  t.teardown(async () => {
    stop.abort()
    await Promise.all([working, writing])
    await store.close()
  })
  return load
}

/** The commands that stand below the first way whose text matches. */
function commandsIn(printed: string, way: RegExp): string[][] {
  const text = printed.split('→').find(each => way.test(each.replaceAll(/\s+/g, ' '))) ?? ''
  return [...text.matchAll(/^ {13,}carillon (.*)$/gm)].map(([, words]) => words!.split(' '))
}

async function follow(t: Test, { run, machineOf, isIn }: SmallCluster, commands: string[][]): Promise<void> {
  t.not(commands.length, 0)
  for (const words of commands) {
    if (words[0] === 'host') {
      await new CarillonProcess(t, words, machineOf(4)).says(/./)
      await until('the new host has started', () => isIn('host-4', 'joining'), 90_000)
    } else {
      const { status, text } = await run(...words)
      t.equal(status, 0, `${words.join(' ')}: ${text}`)
    }
  }
}

const waysOut: Readonly<Record<string, (t: Test, cluster: SmallCluster, printed: string) => Promise<void>>> = {
  'it is replaced': (t, cluster, printed) => follow(t, cluster, commandsIn(printed, /replace it with a new host/)),
  'it is removed': (t, cluster, printed) => follow(t, cluster, commandsIn(printed, /continue without it/)),
  'it is started again': async (_, { start }) => void start(3)
}

for (const [name, takeWayOut] of Object.entries(waysOut)) {
  t.test(
    `outage: one of 3 hosts is killed, and the disks fill → a warning first; ${name}`,
    { skip: unlessMounting() },
    async t => {
      const cluster = await smallCluster(t)
      const { base, hosts, servers, run } = cluster
      const load = await startLoad(t, servers)
      await load.store.bucket('users').set('ada', 'stays')
      await hosts[2]!.signal('SIGKILL')

      const findings = async () => (await ask<{ findings: Finding[] }>(base + 1, '/api/v1/findings')).findings
      const isForecast = async () => /^carillon_disk_full_seconds \d/m.test(await metrics())
      const metrics = async () => (await fetch(`http://127.0.0.1:${base + 1}/metrics`)).text()
      await until('a host knows when its disk is full', async () => (await sleep(500), isForecast()), 120_000)
      const warnings = await Promise.all([run('status'), run('doctor')])
      t.same(load.refusals, [], 'nothing is refused so far')
      t.match(await metrics(), /^carillon_host_down\{member="host-3"\} 1$/m)
      for (const { text } of warnings) {
        t.match(
          text.replaceAll(/\s+/g, ' '),
          /will be full in \d+ \w+: expired and deleted values are not erased while host-3 is down/
        )
        t.match(text, /^ +carillon remove host-3 --accept-loss --wait$/m)
      }

      load.pauseMs = pauseMs / 10
      await until('writes are refused', () => load.refusals.length > 100, 400_000)
      load.pauseMs = pauseMs
      const { text: printed } = await run('doctor')
      t.match(printed, /no disk space for new values/)
      t.match(load.refusals.at(-1), /while host-3 is down: start it, or run carillon doctor/)
      for (const text of [printed, load.refusals.at(-1)!]) t.notMatch(text.replaceAll(/\s+/g, ' '), /add hosts|delete keys/i)

      await takeWayOut(t, cluster, printed)
      // A quarter of a disk of sessions in a row shows that their space is reused.
      let [refused, from, finished] = [0, 0, 0]
      const isServing = (): boolean => {
        if (load.refusals.length > refused) [refused, from, finished] = [load.refusals.length, load.written, load.finished]
        return (load.written - from) * sessionBytes > diskBytes / 4 && load.finished > finished
      }
      await until('writes succeed and jobs run', isServing, 300_000)
      t.equal((await load.store.bucket('users').get('ada'))?.value, 'stays')
      t.notMatch((await run('doctor')).text, /partitions\s+refuse|no\s+room/)
      t.same(
        (await findings()).filter(({ code }) => /^(?:host_away|disk_high_water|disk_filling)$/.test(code)),
        []
      )
    }
  )
}
