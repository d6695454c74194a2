import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../api/client/client.ts'
import { etcdLeader, etcdProgram, etcdRecipe } from './peers/etcd.ts'
import { putCall, putRequest } from './peers/etcd-messages.ts'
import { median } from './peers/figures.ts'
import { GrpcConnection } from './peers/grpc-connection.ts'
import { programPath, programVersion } from './peers/program.ts'
import { startPeer } from './peers/replicas.ts'
import { PeerMissing } from './peers/target.ts'
import { ask } from './question.ts'
import { longestGap } from './replication/outage.ts'
import { attemptMs, withTimeout } from './replication/system.ts'
import { hangMs, withSlowDisk } from './targets/slow-disk.ts'
import { TargetCluster } from './targets/target-cluster.ts'

/*
 * `node build/bench/hanging-disk.js [--rounds 1] [--seconds 12] [--json]`
 * Runs three replicas of each system on this machine, one system after the other. The disk of one replica hangs for `--seconds`,
 * while clients write at the two others. Needs Linux, strace and root.
 */
const writesPerSecond = 100
const beforeMs = 3_000
/** Writes that begin later after the fault are counted separately. */
const graceMs = 5_000
const value = Buffer.alloc(100, 7)

/** Three running replicas. */
interface Subject {
  readonly name: string
  /** The process whose disk will hang. */
  readonly illPid: number
  /** A client at each of the other replicas. */
  readonly clients: readonly ((key: string) => Promise<unknown>)[]
  close(): Promise<void>
}

interface Write {
  readonly startMs: number
  readonly endMs: number
  readonly isAcknowledged: boolean
}

async function startCarillon(bucket: 'plain' | 'consistent'): Promise<Subject> {
  const data = await mkdtemp(join(tmpdir(), 'carillon-hanging-disk-'))
  const cluster = await TargetCluster.start(data, 3)
  const stores = await Promise.all(cluster.servers.slice(1).map(servers => connect({ servers, timeoutMs: attemptMs })))
  if (bucket === 'consistent') await stores[0]!.bucket(bucket).configure({ type: 'consistent' }, { timeoutMs: 10 * attemptMs })
  return {
    name: `carillon, ${bucket} bucket: any host`,
    illPid: cluster.hosts[0]!.pids[0]!,
    clients: stores.map(store => key => store.bucket(bucket).set(key, value)),
    async close() {
      await Promise.all(stores.map(store => store.close()))
      await cluster.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

function startEtcd(): Promise<Subject> {
  const path = programPath(etcdProgram)
  const recipe = etcdRecipe<Subject>(path, async (ports, running) => {
    const leader = await running.wait('an etcd leader', () => etcdLeader(ports))
    await leader.connection.close()
    const followers = ports.slice(0, running.processes().length).toSpliced(leader.index, 1)
    const connections = await Promise.all(followers.map(port => running.wait('a follower', () => GrpcConnection.connect(port))))
    return {
      name: `etcd ${await programVersion(path)}: the leader`,
      illPid: running.processes()[leader.index]!.pid,
      clients: connections.map(connection => key => connection.call(putCall, putRequest(key, value))),
      async close() {
        await Promise.all(connections.map(connection => connection.close()))
        await running.stop()
      }
    }
  })
  return startPeer(recipe, undefined)
}

/** Writes new keys at a fixed rate, so that a system that keeps its clients waiting gets as many writes as any other. */
function writeFor({ clients }: Subject, prefix: string, spanMs: number): Promise<Write[]> {
  const write = async (index: number): Promise<Write> => {
    await wait((index * 1_000) / writesPerSecond)
    const startMs = performance.now()
    const [{ status }] = await Promise.allSettled([withTimeout(clients[index % clients.length]!(`${prefix}-${index}`))])
    return { startMs, endMs: performance.now(), isAcknowledged: status === 'fulfilled' }
  }
  return Promise.all(Array.from({ length: (spanMs / 1_000) * writesPerSecond }, (_, index) => write(index)))
}

async function figuresOf(subject: Subject, spanMs: number): Promise<Record<string, number>> {
  await writeFor(subject, 'warm-up', beforeMs / 2)
  const before = await writeFor(subject, 'before', beforeMs / 2)
  const during = await withSlowDisk(subject.illPid, hangMs, () => writeFor(subject, 'during', spanMs))
  const faultMs = during[0]!.startMs
  const late = during.filter(({ startMs }) => startMs >= faultMs + graceMs)
  const acknowledged = during.filter(write => write.isAcknowledged).map(write => write.endMs)
  const failed = (writes: readonly Write[]): Write[] => writes.filter(write => !write.isAcknowledged)
  const p50 = (writes: readonly Write[]): number => median(writes.map(({ startMs, endMs }) => endMs - startMs))
  return {
    writes: during.length,
    failed: failed(during).length,
    failed_from_5_s: failed(late).length,
    last_failure_ms: Math.round((failed(during).at(-1)?.startMs ?? faultMs) - faultMs),
    gap_ms: Math.round(longestGap([faultMs, ...acknowledged, faultMs + spanMs].sort((a, b) => a - b))),
    p50_from_5_s_ms: p50(late),
    p50_before_ms: p50(before),
    failed_before: failed(before).length
  }
}

await ask('What do writers notice when the disk of one replica hangs, with a leader and without?', async bench => {
  const rounds = bench.option('rounds', 1)
  const spanMs = bench.option('seconds', 12) * 1_000
  if (spanMs <= graceMs) throw new RangeError(`--seconds is ${spanMs / 1_000}: use a number above ${graceMs / 1_000}`)
  for (let round = 1; round <= rounds; round++) {
    for (const start of [() => startCarillon('plain'), () => startCarillon('consistent'), startEtcd]) {
      let subject: Subject | undefined
      try {
        subject = await start()
        bench.row({ what: subject.name, round, ...(await figuresOf(subject, spanMs)) })
      } catch (error) {
        if (!(error instanceof PeerMissing)) throw error
        bench.row({ what: `skipped: ${error.message}` })
      } finally {
        await subject?.close()
      }
    }
  }
})
