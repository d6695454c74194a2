import type { StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import type { StoreError } from '../../../api/requests/errors.ts'
import type { StoreCore, StoreCoreOptions } from '../../../api/requests/store-core.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { acceptAll, Coordinators, putOf, type RequestHandler } from './client-coordinators.ts'
import { view } from './client-store-rig.ts'

export const hosts = ['a', 'b', 'c']
export const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at))
export const keyAt = (at: number) => keyOfText('b', `k${at}`)
export const puts = (core: StoreCore, count: number, timeoutMs: number, value = Buffer.from('1')) =>
  times(count, at => core.put(putOf(keyAt(at), { value }), noOptions, timeoutMs))
export const gets = (core: StoreCore, count: number, timeoutMs: number) =>
  times(count, at => core.get(keyAt(at), noOptions, timeoutMs))
export const full = {
  kind: 'refused',
  epoch: view.epoch,
  fault: fault('overloaded', 'full', { outcome: 'refused', retryAfterMs: 100 })
}

/** How many calls ended in each way. */
export async function tally(calls: readonly Promise<unknown>[]): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  const ends = calls.map(call =>
    call.then(
      () => 'ok',
      ({ code, outcome }: StoreError) => `${code} ${outcome ?? ''}`.trim()
    )
  )
  for (const end of await Promise.all(ends)) counts[end] = (counts[end] ?? 0) + 1
  return counts
}

export function rigOf(answer: RequestHandler, options: Partial<StoreCoreOptions> = {}) {
  const cluster = new Coordinators(hosts, answer)
  return { cluster, core: cluster.core({ view, waitsForRoom: true, ...options }) }
}

/** Each host serves `perTick` requests every 10 ms, in order, and refuses those beyond `queueMax`. */
export function busyRig(perTick: number, queueMax = Number.POSITIVE_INFINITY, options: Partial<StoreCoreOptions> = {}) {
  const queues = new Map(hosts.map(host => [threadAddressOf(host, 'data-0'), [] as StoreRequest[]]))
  const { cluster, core } = rigOf((request, at, { message }) => {
    if (message.kind === 'host-check') return undefined
    return queues.get(at)!.length >= queueMax ? full : void queues.get(at)!.push(request)
  }, options)
  const speed = { perTick }
  const tick = (): void => {
    for (const host of hosts)
      for (const request of queues.get(threadAddressOf(host, 'data-0'))!.splice(0, speed.perTick))
        cluster.reply(host, request.replyTo, acceptAll(request))
    cluster.flush()
    cluster.clock.after(10, tick)
  }
  tick()
  /** From `afterMs` on, each host serves only `slowPerTick` for a while. */
  const dip = (afterMs: number, forMs: number, slowPerTick: number): void => {
    cluster.clock.after(afterMs, () => (speed.perTick = slowPerTick))
    cluster.clock.after(afterMs + forMs, () => (speed.perTick = perTick))
  }
  return { cluster, core, dip }
}

/** Makes `perTurn` calls every 10 ms. @returns how long each took; undefined if it failed */
export async function paced({ cluster, core }: ReturnType<typeof busyRig>, perTurn: number, forMs: number) {
  const { clock } = cluster
  const calls: Promise<number | undefined>[] = []
  for (let turn = 0; turn < forMs / 10; turn++) {
    const startMs = clock.now()
    for (let at = 0; at < perTurn; at++) {
      const call = core.put(putOf(keyOfText('b', `${turn}-${at}`)), noOptions, 2_000)
      calls.push(
        call.then(
          () => clock.now() - startMs,
          () => undefined
        )
      )
    }
    await cluster.settle(pause(clock, 10))
  }
  return cluster.settle(Promise.all(calls))
}

/** Each of the workers makes its next call when its last one has ended, until there have been `count` calls. */
export async function pool({ cluster, core }: ReturnType<typeof busyRig>, workers: number, count: number) {
  const calls: Promise<unknown>[] = []
  const work = async (): Promise<void> => {
    while (calls.length < count) {
      calls.push(core.put(putOf(keyAt(calls.length)), noOptions, 2_000))
      await calls.at(-1)!.catch(() => undefined)
    }
  }
  await cluster.settle(Promise.all(times(workers, work)))
  return tally(calls)
}
