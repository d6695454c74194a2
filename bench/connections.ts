/*
 * How much do thousands of idle or slow connections slow down requests? Starts one host on loopback, and a process that holds the
 * connections, half of them at the HTTP port and half at the NATS port. Slow connections send one byte per second, and arrive
 * within `--arrival` seconds. Rounds with and without the extra connections alternate. Everything is closed at the end.
 *   node build/bench/connections.js [--idle 10000] [--slow 1000] [--arrival 10] [--rate 400] [--seconds 40] [--rounds 3] [--json]
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { setTimeout as wait } from 'node:timers/promises'
import { connect, type NatsConnection } from 'nats'
import { devHosts } from '../deploy/dev.ts'
import type { CrowdOrder, CrowdReport } from './connections/crowd.ts'
import { type Measurement, type Round, ratiosOf } from './connections/round-ratios.ts'
import { watchStolenTime } from './connections/stolen-time.ts'
import { claimBasePort } from './peers/free-ports.ts'
import { PacedLoad } from './targets/paced-load.ts'
import { askTargets, type TargetSetting } from './targets/setting.ts'
import { TargetHost } from './targets/target-host.ts'

const keys = 1_000
const settleMs = 2_000
/**
 * Long enough for slow bodies to time out, and for major garbage collections. One such round also warms the host up: its p99
 * falls for about 30 s, while its code is compiled.
 */
const secondsDefault = 40

/** Puts and gets alternate, and each get reads the key of the put before it. */
function stepOf(count: number): { readonly operation: 'put' | 'get'; readonly key: number; readonly value?: string } {
  const key = Math.floor(count / 2) % keys
  return count % 2 === 0 ? { operation: 'put', key, value: `{"n":${count}}` } : { operation: 'get', key }
}

/** A put or a get through the HTTP door, on connections that stay open. */
function overHttp(port: number, agent: Agent): () => Promise<void> {
  let count = 0
  return () =>
    new Promise((resolve, reject) => {
      const { operation, key, value } = stepOf(count++)
      const method = operation.toUpperCase()
      const headers = method === 'PUT' ? { 'content-type': 'application/json' } : {}
      const path = `/api/v1/buckets/bench/keys/http-${key}`
      const sent = request({ host: '127.0.0.1', port, agent, method, path, headers }, response => {
        response.resume().once('end', () => {
          const { statusCode = 0 } = response
          if (statusCode < 400 || statusCode === 404) resolve()
          else reject(Object.assign(new Error('refused'), { code: String(statusCode) }))
        })
      })
      sent.once('error', reject)
      sent.end(value)
    })
}

function overNats(connection: NatsConnection): () => Promise<void> {
  let count = 0
  return async () => {
    const { operation, key, value } = stepOf(count++)
    await connection.request(`carillon.kv.${operation}.bench.nats-${key}`, value, { timeout: 10_000 })
  }
}

// Scripts are not compiled, so this path leads out of build/.
const script = new URL('../../scripts/test-file.mjs', import.meta.url)
const { yieldToOthers } = (await import(script.href)) as { yieldToOthers(pid: number): void }

/** The crowd stands for clients on other machines, so it gets only the CPU that the host leaves. */
function startCrowd(order: CrowdOrder): ChildProcess {
  const child = fork(new URL('connections/crowd.js', import.meta.url), { detached: true })
  yieldToOthers(child.pid!)
  child.send(order)
  return child
}

/** Starts a host with a bucket in which a put replaces the value. With siblings, each round would read more than the last. */
async function startHost(setting: TargetSetting): Promise<TargetHost> {
  const [place] = devHosts({ hosts: 1, data: setting.data, basePort: await claimBasePort(1) })
  const host = new TargetHost(place!, [])
  setting.atEnd(() => host.stop())
  host.start()
  await host.ready()
  const headers = { 'content-type': 'application/json' }
  const reply = await host.ask('/api/v1/buckets/bench', { method: 'PUT', headers, body: '{"resolver":"last-write-wins"}' })
  const text = await reply.text()
  if (!reply.ok) throw new Error(`the host refused the properties of the bucket: ${text}`)
  return host
}

await askTargets('How much slower are requests beside connections that idle or are slow?', async (bench, setting) => {
  const [idle, slow, arrival] = [bench.option('idle', 10_000), bench.option('slow', 1_000), bench.option('arrival', 10)]
  const [rate, seconds] = [bench.option('rate', 400), bench.option('seconds', secondsDefault)]
  const host = await startHost(setting)
  const { httpPort, natsPort } = host.place
  const agent = new Agent({ keepAlive: true, maxSockets: 64 })
  const nats = await connect({ servers: host.nats })
  setting.atEnd(async () => {
    agent.destroy()
    await nats.close()
  })
  const workloads = { HTTP: overHttp(httpPort, agent), NATS: overNats(nats) }
  const measure = async (when: string): Promise<Record<string, Measurement>> => {
    await wait(settleMs)
    const stolenSoFar = watchStolenTime()
    const loads = Object.entries(workloads).map(([door, work]) => [door, new PacedLoad(work, rate / 2)] as const)
    await wait(seconds * 1_000)
    const stolenPercent = stolenSoFar()
    const measured: Record<string, Measurement> = {}
    for (const [door, load] of loads) {
      const { operations, p50Ms, p99Ms, failed, failures } = await load.end()
      const what = `${door}, ${when}`
      bench.row({ what, p50_ms: p50Ms, p99_ms: p99Ms, stolen_percent: stolenPercent, operations, failed, failures })
      measured[door] = { p99Ms, stolenPercent }
    }
    return measured
  }
  const count = async (child: ChildProcess): Promise<void> => {
    const [{ open, closed, failures }] = (await once(child, 'message')) as [CrowdReport]
    bench.row({ what: 'other connections', open, closed_by_host: closed, failures })
  }
  await measure('warming up')
  const roundsByDoor: Record<string, Round[]> = { HTTP: [], NATS: [] }
  for (let round = 0; round < setting.rounds; round++) {
    const alone = await measure('no other connections')
    const child = startCrowd({ httpPort, natsPort, idle, slow, arrivalMs: arrival * 1_000 })
    await count(child)
    const beside = await measure(`${idle} idle and ${slow} slow connections`)
    for (const [door, all] of Object.entries(roundsByDoor)) all.push({ alone: alone[door]!, beside: beside[door]! })
    child.send('report')
    await count(child)
    child.kill()
    await once(child, 'exit')
  }
  for (const [door, all] of Object.entries(roundsByDoor))
    bench.row({ what: `${door}: p99 with them / without`, ...ratiosOf(all) })
})
