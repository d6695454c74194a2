import { refTo } from '../../bus/bus.ts'
import type { CoordinatorMessage } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Strain } from '../../actors/membership/host-protocol.ts'
import { coordinatorAddressOf, hostNamed, type HostView, type RingView, startsOrStops } from '../../actors/ring/ring-view.ts'
import type { Ref } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { probeKeyOf } from '../../model/probe-key.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { type Counter, durationBounds, type Histogram, type Metrics } from '../../runtime/metrics/metrics.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { hasQuorum, quorumIn } from './ring-quorum.ts'

/**
 * How a host checks that it answers requests. A failure is detected after two probes, each of which may time out: within 10 s for
 * gets, and 18 s for puts.
 */
export const probeTerms = Object.freeze({
  /** Interval between gets on each data thread. Shorter: failures are detected sooner, but an idle host uses more CPU. */
  getEveryMs: 2_000,
  /**
   * Interval between puts, each of which costs a flush on the disks of its owners. After a failure, `getEveryMs` applies.
   */
  putEveryMs: 10_000,
  /** Interval while a host starts and no probe has succeeded yet, so that it becomes ready as soon as possible. */
  firstEveryMs: 100,
  timeoutMs: 2_000,
  /** Failures in a row that count as a fault. A single failure may only be a pause of the machine. */
  failuresMin: 2,
  /** An overloaded host still answers. If it refuses every probe for this long, it counts as failed. */
  overloadedMsMax: 30_000,
  /** Longest time that a host takes to start. Until then, failed probes are not logged. */
  startMsMax: 15_000
})

type ProbedOperation = 'get' | 'put'

/** Why requests to a data thread of this host are not answered properly. */
export interface ProbeFault {
  readonly thread: string
  readonly operation: ProbedOperation
  /** Detail of the request's fault. */
  readonly detail: string
  /** Whether this host cannot serve requests. False if it answers, but other hosts or a full disk cause the failure. */
  readonly isOwn: boolean
  readonly strain?: Strain | undefined
}

/** Repeated probes of one operation on one data thread. */
interface Series {
  readonly index: number
  readonly operation: ProbedOperation
  timer: Cancellable | undefined
  /** Time of the last success; undefined if there was none. */
  wellMs: number | undefined
  /** Time of the last failure while too few owners were up. */
  lackedOwnersMs: number
  failures: number
  fault: ProbeFault | undefined
  /** Key in the partition that is probed. */
  key: Key | undefined
  partition: number
}

/** Why probes fail: other hosts have not started yet, they have gone away, or neither. */
type Cause = 'start' | 'outage' | 'own'

const value = Buffer.from('probe')

/**
 * Sends a get and a put the way every request goes: through the bus, the coordinator's mailbox, the vnode, the log, and the bus
 * to the other owners. The host is its own client, so it detects a thread that accepts requests but never answers, whatever that
 * thread reports.
 */
export class HostProbe {
  readonly #core: StoreCore
  readonly #host: string
  readonly #clock: Clock
  readonly #log: Log
  readonly #series: readonly Series[]
  readonly #figures: Readonly<Record<ProbedOperation, { readonly seconds: Histogram; readonly failures: Counter }>>
  readonly #startedMs: number
  #isClosed = false
  #hasStarted = false
  /** When the log first reported failing requests, and the cause that it gave last; undefined if it has not. */
  #logged: { readonly sinceMs: number; readonly cause: Cause } | undefined
  /** The last time that a probe which has never succeeded lacked other hosts, as when a cluster starts host by host. */
  #waitedMs = Number.NEGATIVE_INFINITY

  /** @param threads data threads of this host */
  constructor(options: {
    readonly core: StoreCore
    readonly host: string
    readonly threads: number
    readonly clock: Clock
    readonly log: Log
    readonly metrics: Metrics
  }) {
    const { core, host, threads, clock, log, metrics } = options
    this.#core = core
    this.#host = host
    this.#clock = clock
    this.#log = log
    this.#startedMs = clock.now()
    const figuresOf = (operation: ProbedOperation) => ({
      seconds: metrics.histogram('probe_seconds', 'Duration of successful probes', durationBounds, { operation }),
      failures: metrics.counter('probe_failures_total', 'Probes of this host that failed', { operation })
    })
    this.#figures = { get: figuresOf('get'), put: figuresOf('put') }
    this.#series = Array.from({ length: threads }, (_, index) => index).flatMap(index =>
      (['get', 'put'] as const).map(operation => ({
        index,
        operation,
        timer: undefined,
        wellMs: undefined,
        lackedOwnersMs: Number.NEGATIVE_INFINITY,
        failures: 0,
        fault: undefined,
        key: undefined,
        partition: -1
      }))
    )
  }

  start(): void {
    for (const series of this.#series) this.#next(series, 0)
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#series) timer?.cancel()
  }

  /** Current faults; empty if there are none. */
  get faults(): readonly ProbeFault[] {
    return this.#series.flatMap(({ fault }) => fault ?? [])
  }

  /** Whether the host has started, and each data thread has either answered a get and a put, or failed to. */
  get isTried(): boolean {
    this.#hasStarted ||= !startsOrStops(hostNamed(this.#core.view, this.#host)) && this.#core.view !== undefined
    return this.#hasStarted && this.#series.every(({ wellMs, fault }) => wellMs !== undefined || fault !== undefined)
  }

  #next(series: Series, delayMs: number): void {
    if (!this.#isClosed) series.timer = this.#clock.after(delayMs, () => void this.#probe(series))
  }

  async #probe(series: Series): Promise<void> {
    const { operation, index } = series
    const { view } = this.#core
    const self = view?.hosts.find(({ name }) => name === this.#host)
    if (view === undefined || self === undefined) return this.#next(series, this.#pauseOf(series))
    const partition = partitionFor(view, self, index)
    const startedMs = this.#clock.now()
    try {
      // A thread without partitions has no requests to answer.
      if (partition !== undefined) await this.#ask(series, self, partition, view.partitions)
      this.#figures[operation].seconds.record((this.#clock.now() - startedMs) / 1000)
      succeeded(series, this.#clock.now())
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (this.#isClosed) return
      this.#failed(series, error, partition === undefined || hasQuorum(quorumIn(view, partition)))
    }
    this.#logChange()
    this.#next(series, this.#pauseOf(series))
  }

  #ask(series: Series, self: HostView, partition: number, partitions: number): Promise<unknown> {
    const to: Ref<CoordinatorMessage> = refTo(coordinatorAddressOf(self, partition))
    if (series.key === undefined || series.partition !== partition) {
      series.key = probeKeyOf(series.operation, partition, partitions)
      series.partition = partition
    }
    const about = { key: series.key, options: {}, hops: 0 }
    const put = { kind: 'put', value, contentType: '', context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0, ...about }
    return this.#core.ask(to, series.operation === 'get' ? { kind: 'get', ...about } : put, probeTerms.timeoutMs)
  }

  #pauseOf({ operation, wellMs, failures }: Series): number {
    const { firstEveryMs, getEveryMs, putEveryMs, startMsMax } = probeTerms
    if (wellMs === undefined && this.#clock.now() - this.#startedMs < startMsMax) return firstEveryMs
    if (failures > 0) return getEveryMs
    return untilNextMs(this.#clock.now(), operation === 'put' ? putEveryMs : getEveryMs)
  }

  /** @param couldAnswer whether enough owners of the key are up, so that the fault must lie with this host */
  #failed(series: Series, { fault: { code, detail } }: StoreError, couldAnswer: boolean): void {
    const nowMs = this.#clock.now()
    // An owner of an earlier release rejects probes as unknown, which is an answer.
    if (code === 'bad_request') return succeeded(series, nowMs)
    this.#figures[series.operation].failures.add()
    if (!couldAnswer) series.lackedOwnersMs = nowMs
    if (!couldAnswer && series.wellMs === undefined) this.#waitedMs = nowMs
    const isOverloaded = code === 'overloaded' || code === 'rate_limited'
    if (isOverloaded && nowMs - (series.wellMs ?? this.#startedMs) < probeTerms.overloadedMsMax) return
    series.failures++
    if (series.failures < probeTerms.failuresMin) return
    const isOwn = couldAnswer && !workingHostCodes.has(code)
    const strain = isOverloaded ? 'overloaded' : code === 'timeout' ? 'late' : undefined
    series.fault = { thread: `data-${series.index}`, operation: series.operation, detail, isOwn, strain }
  }

  /** Logs when failures begin, get another cause, and end, however many threads are affected. */
  #logChange(): void {
    const [first, ...others] = this.faults
    const nowMs = this.#clock.now()
    if (first === undefined) {
      if (this.#logged === undefined || !this.isTried) return
      this.#log.info({ seconds: Math.round((nowMs - this.#logged.sinceMs) / 1000) }, 'this host answers requests again')
      this.#logged = undefined
      return
    }
    // The hosts that were missing get their time to start, too.
    const isRecent = (atMs: number): boolean => nowMs - atMs < probeTerms.startMsMax
    const own = this.#series.find(({ fault, lackedOwnersMs }) => fault !== undefined && !isRecent(lackedOwnersMs))?.fault
    const cause = isRecent(this.#waitedMs) ? 'start' : own === undefined ? 'outage' : 'own'
    if (isRecent(this.#startedMs) || cause === this.#logged?.cause) return
    this.#logged = { sinceMs: this.#logged?.sinceMs ?? nowMs, cause }
    if (cause === 'start')
      return this.#log.warn({}, 'waiting for other hosts: this host will answer requests once enough of them are running')
    const { thread, operation, detail } = own ?? first
    const text =
      cause === 'own'
        ? 'this host does not answer requests properly'
        : 'requests fail, because too many other hosts do not answer'
    this.#log.error({ thread, operation, others: others.length, error: detail }, text)
  }
}

/** Codes with which the coordinator reports that it works, but lacks something. */
const workingHostCodes: ReadonlySet<string> = new Set(['quorum_unavailable', 'storage_full', 'storage_failed'])

function succeeded(series: Series, nowMs: number): void {
  series.wellMs = nowMs
  series.failures = 0
  series.fault = undefined
}

/** A partition that this host owns, so that its own disk is probed; if there is none, any partition of the thread. */
function partitionFor({ hosts, owners, partitions }: RingView, self: HostView, index: number): number | undefined {
  const at = hosts.indexOf(self)
  for (let partition = index; partition < partitions; partition += self.threads)
    if (owners[partition]?.includes(at) === true) return partition
  return index < partitions ? index : undefined
}
