import { connect, headers, type NatsConnection } from 'nats'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { ActorDescription } from '../../../runtime/actor.ts'
import type { DevHost } from '../../../deploy/dev.ts'
import { ask, pauseLoad } from '../cluster-rig.ts'

export const clients = 8

/** Load from plain NATS clients at one server. Each reads one key again and again, and never connects to another server. */
export class PlainLoad {
  /** Number of answers, by the host whose coordinator gave them. */
  readonly served = new Map<string, number>()
  readonly failed = new Map<string, number>()
  readonly #connection: NatsConnection
  readonly #timeoutMs: number
  readonly #ended: Promise<unknown>
  #isStopped = false

  private constructor(connection: NatsConnection, timeoutMs: number) {
    this.#connection = connection
    this.#timeoutMs = timeoutMs
    this.#ended = Promise.all(Array.from({ length: clients }, () => this.#run()))
  }

  static async start(t: Test, server: string, timeoutMs = 3_000): Promise<PlainLoad> {
    const connection = await connect({ servers: server, ignoreClusterUpdates: true, maxReconnectAttempts: -1 })
    t.teardown(() => connection.close())
    await until('a value is stored', async () => {
      const reply = await connection.request('carillon.kv.put.plain.key', 'value').catch(() => undefined)
      return reply !== undefined && reply.headers?.has('Nats-Service-Error') !== true
    })
    return new PlainLoad(connection, timeoutMs)
  }

  /** Number of answers from all hosts, without those of `except`. */
  answers(except?: string): number {
    return [...this.served].reduce((sum, [host, count]) => (host === except ? sum : sum + count), 0)
  }

  get failures(): number {
    return [...this.failed.values()].reduce((sum, count) => sum + count, 0)
  }

  reset(): void {
    this.served.clear()
    this.failed.clear()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
  }

  async #run(): Promise<void> {
    const wanted = headers()
    wanted.set('Carillon-Receipt', 'true')
    while (!this.#isStopped) {
      try {
        const reply = await this.#connection.request('carillon.kv.get.plain.key', '', {
          timeout: this.#timeoutMs,
          headers: wanted
        })
        const why = reply.headers?.get('Nats-Service-Error') ?? ''
        if (why !== '') throw new Error(why)
        const { coordinator } = JSON.parse(reply.headers?.get('Carillon-Receipt') ?? '{}') as { coordinator: string }
        this.served.set(coordinator, (this.served.get(coordinator) ?? 0) + 1)
      } catch (error) {
        const why = (error as Error).message
        this.failed.set(why, (this.failed.get(why) ?? 0) + 1)
      }
      await pauseLoad()
    }
  }
}

/** Freezes a host, with or without its nats-server. @returns a function that resumes it */
export async function freeze(t: Test, { httpPort }: DevHost, pid: number, withServer: boolean): Promise<() => void> {
  const { tree } = await ask<{ tree: ActorDescription }>(httpPort, '/api/v1/actors')
  const server = tree.children.find(child => child.name === 'nats-server')?.summary?.['pid']
  if (typeof server !== 'number') throw new Error('the host does not report the process id of its nats-server')
  const pids = withServer ? [pid, server] : [pid]
  const signal = (name: 'SIGSTOP' | 'SIGCONT'): void => {
    for (const each of pids) process.kill(each, name)
  }
  let isFrozen = true
  const thaw = (): void => {
    if (isFrozen) signal('SIGCONT')
    isFrozen = false
  }
  // Runs before the cluster is stopped, since a frozen host handles no signals.
  t.teardown(thaw)
  signal('SIGSTOP')
  return thaw
}
