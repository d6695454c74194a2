// test: soak, seconds 400
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { Bucket } from '../../../api/client/bucket.ts'
import { connect } from '../../../api/client/client.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import { isRunning } from '../../../deploy/host-process.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { pauseLoad, temporaryDirectory } from '../cluster-rig.ts'

const consumerPath = fileURLToPath(new URL('index-consumer.js', import.meta.url))
const patient = { timeoutMs: 30_000 }
const ttl = 1

/** Consumer processes, and what all of them have printed. */
class Consumers {
  readonly lines: string[] = []
  readonly running: ChildProcess[] = []
  readonly #words: readonly string[]

  constructor(folder: string, servers: readonly string[]) {
    this.#words = [consumerPath, folder, ...servers]
  }

  async start(count: number): Promise<void> {
    const ready = this.count('ready') + count
    for (let started = 0; started < count; started++) {
      const child = spawn(process.execPath, this.#words, { stdio: ['ignore', 'pipe', 'inherit'] })
      createInterface(child.stdout).on('line', line => this.lines.push(line))
      this.running.push(child)
    }
    await until('the consumers are ready', () => this.count('ready') === ready, 60_000)
  }

  /** Kills those that have run for longest. */
  async kill(count: number): Promise<void> {
    const killed = this.running.splice(0, count).filter(isRunning)
    for (const child of killed) child.kill('SIGKILL')
    await Promise.all(killed.map(child => once(child, 'exit')))
  }

  count(line: string): number {
    return this.lines.filter(each => each === line).length
  }
}

/** Each key is written in a few nearby turns and then never again, so that a missed change stays wrong. */
async function write(bucket: Bucket<string>, turn: number): Promise<void> {
  await bucket.set(`k${turn}`, 'first', patient)
  const earlier = `k${turn - 8}`
  if (turn % 4 === 0) await bucket.set(earlier, 'second', patient)
  if (turn % 4 === 1) await bucket.delete(earlier, patient)
  if (turn % 4 === 2) await bucket.set(earlier, 'brief', { ttl, ...patient })
}

async function contentOf(bucket: Bucket<string>): Promise<Record<string, string>> {
  const content: Record<string, string> = {}
  for await (const { key, value } of bucket.entries({ consistency: 'quorum', ...patient })) content[key] = value
  return content
}

function indexIn(folder: string): Record<string, string> {
  const read = (key: string): string => {
    try {
      return readFileSync(join(folder, 'index', key), 'utf8')
    } catch {
      return 'removed meanwhile'
    }
  }
  return Object.fromEntries(readdirSync(join(folder, 'index')).map(key => [key, read(key)]))
}

t.test(
  'group: 3 consumer processes keep an index; they are killed, all hosts restart, one joins, one leaves → it equals the bucket, no gap',
  async t => {
    const folder = temporaryDirectory(t)
    mkdirSync(join(folder, 'index'))
    const cluster = await TargetCluster.start(join(folder, 'data'), 3, undefined, undefined, '', { CARILLON_PARTITIONS: '32' })
    t.teardown(() => cluster.stop())
    const consumers = new Consumers(folder, cluster.servers)
    t.teardown(() => consumers.kill(3))
    const store = await connect({ servers: cluster.servers })
    t.teardown(() => store.close())
    const bucket = store.bucket<string>('items')
    await consumers.start(3)

    const stop = new AbortController()
    t.teardown(() => stop.abort())
    let turn = 0
    const load = (async () => {
      // The index has to equal the bucket, whether or not a failed write took effect.
      for (; !stop.signal.aborted; turn++, await pauseLoad()) await write(bucket, turn).catch(error => t.comment(String(error)))
    })()
    const untilMoreWrites = async (): Promise<void> => {
      const from = turn
      await until('the load continues', () => turn >= from + 20, 60_000)
    }

    for (const host of cluster.hosts) {
      await untilMoreWrites()
      await consumers.kill(1)
      await consumers.start(1)
      await host.stop()
      await untilMoreWrites()
      host.start()
      await cluster.ready()
    }
    // Without consumers, a backlog has to move with the partitions.
    await consumers.kill(3)
    await untilMoreWrites()
    cluster.join()
    await cluster.ready()
    await consumers.start(3)
    const [leaving, staying] = [cluster.hosts[0]!, cluster.hosts[1]!]
    const leave = new CarillonProcess(t, ['leave', leaving.name, '--now', '--wait', '--within', '100', '--servers', staying.nats])
    t.equal((await leave.ended).status, 0, leave.out + leave.err)
    await leaving.stop()
    await untilMoreWrites()
    stop.abort()
    await load

    await until('all brief values have expired', async () => !Object.values(await contentOf(bucket)).includes('brief'))
    const content = await contentOf(bucket)
    // The comparison below shows what is wrong.
    await until('the index is complete', () => isDeepStrictEqual(indexIn(folder), content), 60_000).catch(() => {})
    t.strictSame(indexIn(folder), content)
    t.same([...new Set(consumers.lines)].sort(), ['delete', 'expire', 'put', 'ready'], 'all kinds of changes, and no gap')
    t.same(consumers.running.map(isRunning), [true, true, true])
    t.comment(`${turn} turns, ${consumers.lines.length} changes`)
  }
)
