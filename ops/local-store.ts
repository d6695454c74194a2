import { ringKeeperOf, type RingKeeperMessage, ringLeaseMs } from '../actors/membership/ring-keeper-protocol.ts'
import { isOutdated, type RingNews } from '../actors/ring/ring-news.ts'
import { timeoutAfter } from '../api/requests/blocked-time.ts'
import { errorOf, shortageError, StoreError } from '../api/requests/errors.ts'
import { LocalWatches } from '../api/client/watches/local-watches.ts'
import type { StorePorts } from '../api/client/store.ts'
import type { StoreCore } from '../api/requests/store-core.ts'
import { threadAddressOf } from '../bus/bus.ts'
import type { Act } from '../model/audit/audit.ts'
import { closedDetail, fault } from '../model/fault.ts'
import { type Cancellable, type Clock, untilNextMs } from '../runtime/time/clock.ts'
import type { Admin } from './admin.ts'
import type * as adminRequests from './admin-requests.ts'
import { isShortage, shortageText } from '../model/descriptor-shortage.ts'
import { lazily } from '../runtime/descriptors.ts'

const loadAdmin = lazily(() => Promise.all([import('./admin.ts'), import('./admin-requests.ts')]), 'manyModules', shortageError)

/** An admin request of a program, for the audit. */
export type LocalAct = Pick<Act, 'act' | 'arguments' | 'isPart' | 'outcome'>

export interface LocalOptions {
  /** A core on the bus of the host's threads. The ports close it. */
  readonly core: StoreCore
  readonly clock: Clock
  readonly host: string
  /** Called for each admin request that belongs in the audit. */
  readonly note?: ((act: LocalAct) => void) | undefined
}

/**
 * The ports of a `Store` whose only host is embedded, without NATS. The host's data threads must run
 * `eventRelaySpec` as their publisher. Await `core.ready()` before the first request.
 */
export function localPorts({ core, clock, host, note }: LocalOptions): StorePorts {
  const ring = followRing(core, clock, host)
  const watches = new LocalWatches(core, clock, host)
  let admin: Admin | undefined
  const run = async <T>(
    name: string,
    timeoutMs: number,
    work: (admin: Admin, requests: typeof adminRequests) => Promise<T>
  ): Promise<T> => {
    // Loaded on demand, since the table of operations takes longer to load than the store itself. That time is not the request's.
    const [{ Admin }, requests] = await loadAdmin()
    if (core.isClosed) throw errorOf(fault('unavailable', closedDetail, { outcome: 'refused' }))
    admin ??= new Admin({ core, host, isOpen: true })
    return await new Promise<T>((resolve, reject) => {
      const answered = work(admin!, requests)
      const late = timeoutAfter(clock, timeoutMs, () =>
        reject(errorOf(fault('timeout', `there was no answer to the ${name} request in time`)))
      )
      answered
        .finally(() => late.cancel())
        .then(resolve, (error: Error) => reject(error instanceof StoreError ? error : unexpected(name, error)))
    })
  }
  const answer = async (name: string, request: object, timeoutMs: number): Promise<unknown> => {
    const body = Buffer.from(JSON.stringify(request))
    const text = await run(name, timeoutMs, (admin, { adminAnswer }) => adminAnswer(admin, name, body, note))
    // Metrics are plain text, not JSON.
    return name === 'metrics' ? text : JSON.parse(text)
  }
  return {
    core,
    clock,
    random: Math.random,
    admin: answer,
    localPages: (request, timeoutMs) => run('keys', timeoutMs, admin => admin.localPage(request)),
    watch: (bucket, eventsMax, options) => watches.add(bucket, eventsMax, options),
    async close() {
      ring.end()
      watches.close()
      await core.close()
    }
  }
}

function unexpected(name: string, cause: Error): StoreError {
  if (isShortage(cause)) return errorOf(fault('unavailable', shortageText))
  return Object.assign(errorOf(fault('internal', `the request ${name} failed unexpectedly: ${cause.message}`)), { cause })
}

/** Keeps the core's view of the ring up to date, from this host's ring keeper. */
export function followRing(
  core: StoreCore,
  clock: Clock,
  host: string,
  changed?: (view: RingNews['view']) => void
): { end(): void } {
  const keeper = ringKeeperOf(threadAddressOf(host, 'system'))
  const replyTo = core.listen<RingNews>(({ view }) => {
    if (isOutdated(view, core.view)) return
    core.setView(view)
    timer?.keepAlive?.(false)
    changed?.(view)
  })
  // Only the wait for the first ring keeps the thread alive.
  let timer: Cancellable | undefined
  const subscribe = (): void => {
    core.tell(keeper, { kind: 'subscribe', have: core.view?.revision ?? '', replyTo } as RingKeeperMessage)
    timer = clock.after(core.view === undefined ? ringLeaseMs / 8 : untilNextMs(clock.now(), ringLeaseMs), subscribe)
    timer.keepAlive?.(core.view === undefined)
  }
  subscribe()
  return {
    end() {
      timer?.cancel()
      core.unlisten(replyTo)
    }
  }
}
