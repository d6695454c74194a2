import { randomBytes } from 'node:crypto'
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import type { HostReadiness } from '../actors/membership/host-protocol.ts'
import type { StoreSettings } from '../actors/vnode/shared/store-resources.ts'
import { threadAddressOf } from '../bus/bus.ts'
import { type Fault, fault } from '../model/fault.ts'
import type { AuditNote } from '../model/audit/audit-note.ts'
import type { NodeLaunch } from '../model/node-launch.ts'
import type { ActorAnswer, NamedOrder } from '../runtime/inspection/actor-order.ts'
import type { ActorDescription } from '../runtime/actor.ts'
import type { Log } from '../runtime/log.ts'
import { MetricRegistry, type MetricSnapshot } from '../runtime/metrics/metrics.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import type { CrashLoop } from '../runtime/supervision/crash.ts'
import { ThreadGroup, type ThreadGroupOptions } from '../runtime/threads/thread-group.ts'
import type { ThreadConfig, ThreadSpec, WorkerHost } from '../runtime/threads/worker-host.ts'
import { limits } from '../model/limits.ts'
import { ReadCache } from '../storage/read-cache.ts'
import type { Epoch } from '../storage/dot-clock.ts'
import type { HostIdentity } from '../storage/directory/host-identity.ts'
import { threadBytesOf } from './disk/host-room.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { hostPort, type TlsMaterial } from '../bus/nats/nats-tls.ts'
import { addressOfHost } from './configuration/configuration-security.ts'
import type { User, UserTable } from '../model/access/user-table.ts'
import { patience } from '../model/patience.ts'
import { runOutdated, runRefused } from './disk/cluster-file.ts'
import { continuedOpening } from './embedded/shared-folder.ts'
import { type AnswerOf, type ArgumentOf, sendCommand, type ThreadKind, type UpdateName } from './threads/command-protocol.ts'
import { guestDoorThread } from './threads/embedded-bus.ts'
import { epochsSettled, serveEpochs, settleEpochs } from './threads/epoch-port.ts'
import type { Fault as Injection } from './threads/fault-injection.ts'
import { type HostUse, hostUse } from './threads/host-use.ts'
import { embeddedHeapOf, hostHeapOf } from './threads/thread-heaps.ts'
import { auditNote } from '../ops/audit/thread-audit.ts'
import type { HostRoom } from '../model/load/room-gauge.ts'
import { withStall } from '../ops/cluster/readiness.ts'
import type { HostLog } from '../ops/log/host-log.ts'
import { usersChanged } from './security/host-users.ts'
import { HostRelays } from './nats/host-relays.ts'
import { HostStartError } from './host-start-error.ts'
import type { Key } from '../model/key.ts'
import { HeldDirectory } from '../storage/directory/held-directory.ts'
import { recordLost } from './disk/lost-records.ts'
import { divideLists } from './disk/host-lists.ts'
import type { HostTable } from './disk/host-table.ts'
import { diskUseAt } from '../storage/directory/disk-space.ts'
import type { ProfileOrder } from '../ops/profile/thread-profile.ts'
import type { FoundActors, RecordOrder } from './inspection/thread-recorder.ts'
import {
  type ApiThreadSettings,
  bucketDefaultsOf,
  type CommonSettings,
  type DataThreadSettings,
  moduleOf,
  type SystemThreadSettings,
  type Embedding
} from './threads/thread-settings.ts'

const readinessMsMax = 500
const answerMsMax = 1_000
/** Longest time from a profile's last sample to the thread's answer, on an overloaded machine. */
const profileMsMax = 20_000

/** Data with which the threads start. */
export interface HostPlace {
  readonly common: CommonSettings
  readonly table: HostTable
  /** The current encryption key for records, then those that only decrypt; empty: records are not encrypted. */
  recordKeys(): readonly Uint8Array[]
  /** Address at which other hosts and application clients reach this one. */
  readonly route: string
  readonly nats: string
}

export interface HostThreadEvents {
  /** The threads cannot be kept running. */
  fail(error: Error): void
  /** A thread has an entry for the audit. */
  noted(note: AuditNote): void
  /** A damaged record had no other copy, and was dropped. */
  lost(key: Key): void
  /** The users of the cluster have changed. */
  usersChanged(table: UserTable): void
}

/** The latest argument of each update, and the threads that it is for. */
type LatestUpdates = { [Name in UpdateName]?: { readonly argument: ArgumentOf<Name>; readonly threads: readonly WorkerHost[] } }

function withBusPort({ config, transfer = [] }: ThreadConfig, busPort: MessagePort | undefined): ThreadConfig {
  return {
    config: { ...(config as CommonSettings), busPort },
    transfer: busPort === undefined ? transfer : [...transfer, busPort]
  }
}

function observedReadCache(memory: SharedArrayBuffer, metrics: MetricRegistry): ReadCache {
  const cache = new ReadCache(memory)
  metrics.observe('read_cache_bytes', 'Bytes of the entries in the read cache', () => cache.figure('bytes'))
  metrics.observe('read_cache_hits_total', 'Gets that the program answered from the read cache', () => cache.figure('hits'))
  metrics.observe('read_cache_misses_total', 'Gets that missed the read cache, and were sent to a data thread', () =>
    cache.figure('misses')
  )
  return cache
}

/**
 * The threads of a host.
 *
 *     threads (one-for-one)
 *     ├─ system               gossip, ring, repair
 *     ├─ data-0 … data-K      vnodes and coordinators
 *     └─ api                  HTTP; not in an embedded host
 */
export class HostThreads {
  readonly #host: HostSettings
  /** Number of data threads. */
  readonly #threads: number
  readonly #identity: HostIdentity
  readonly #use: HostUse
  readonly #group: ThreadGroup
  readonly #metrics = new MetricRegistry()
  readonly #log: Log
  readonly #isEmbedded: boolean
  readonly #readCache: ReadCache | undefined
  /** See `StoreSettings.opening`. */
  readonly opening: string | undefined
  readonly #runId = randomBytes(8).toString('hex')
  /** The start of the threads, or their start under a new identity. A stop waits for it. */
  #starting: Promise<void> | undefined
  #isEnding = false
  /** The host has a new uid, and its threads have yet to start under it. */
  #isRenewing = false
  readonly #fail: HostThreadEvents['fail']
  #place: HostPlace | undefined
  #relays: HostRelays | undefined
  readonly #latest: LatestUpdates = {}
  httpPort: number

  constructor(
    host: HostSettings,
    threads: number,
    identity: HostIdentity,
    log: HostLog,
    incarnationBase: () => number,
    { fail, noted, lost, usersChanged: takeUsers }: HostThreadEvents,
    launch: NodeLaunch | undefined,
    embedding?: Embedding
  ) {
    this.#isEmbedded = embedding !== undefined
    this.#readCache = embedding?.readCache && observedReadCache(embedding.readCache, this.#metrics)
    this.opening = embedding && (continuedOpening(host.data) ?? embedding.exchange.id)
    this.#host = host
    this.#fail = fail
    this.#threads = threads
    this.#use = hostUse(host, threads)
    this.#identity = identity
    this.#log = log
    this.httpPort = host.httpPort
    const disk = 'of the file system that holds the data, without the part reserved for root'
    this.#metrics.observe('disk_bytes', `Size ${disk}`, () => diskUseAt(host.data).bytes)
    this.#metrics.observe('disk_used_bytes', `Bytes in use ${disk}`, () => diskUseAt(host.data).used)
    const onTold = (name: string, argument: unknown): void => {
      if (name === auditNote) noted(argument as AuditNote)
      else if (name === recordLost) lost(argument as Key)
      else if (name === usersChanged) takeUsers(argument as UserTable)
      else if (name === runOutdated) this.#afterStart(() => this.renew('old-copy'))
      else if (name === epochsSettled) settleEpochs(this.#identity, log)
      else if (name === runRefused) fail(new HostStartError('data_refused', argument as string))
    }
    const options: ThreadGroupOptions = { host: host.name, clock: systemClock, log, incarnationBase, onGiveUp: fail, onTold }
    const thread = (name: string, kind: ThreadKind, configure: () => ThreadConfig): ThreadSpec => ({
      name,
      module: moduleOf(`${kind}-thread`),
      configure: () => withBusPort(configure(), embedding?.exchange.attach(threadAddressOf(host.name, name))),
      logLevel: log.threadLevel,
      startMs: patience.startMs,
      launch,
      resourceLimits: this.#isEmbedded && kind !== 'api' ? embeddedHeapOf(kind, host.hotCacheBytes) : hostHeapOf(kind)
    })
    this.#group = new ThreadGroup(
      {
        name: 'threads',
        strategy: 'one-for-one',
        // One crash per second is tolerated for a minute. A thread that crashes at every start ends the host within that minute.
        intensity: 60,
        periodMs: 60_000,
        backoff: { baseMs: 10, maxMs: 250 },
        threads: [
          thread('system', 'system', () => this.#configureSystem()),
          ...Array.from({ length: threads }, (_, index) => thread(`data-${index}`, 'data', () => this.#configureData(index))),
          ...(embedding === undefined ? [thread('api', 'api', () => this.#configureApi())] : [])
        ]
      },
      {
        ...options,
        onEnding: name => this.#relays?.ending(name),
        beforeReplace: async ({ name }) => {
          this.#failIfMoved()
          await this.#recover(name)
          if (this.#isRenewing) throw new Error(`${name} must not serve before all threads have the host's new identity`)
        },
        onReplaced: name => this.#replaced(name)
      }
    )
  }

  /** Lets the threads load their modules while the host prepares their settings. */
  prepare(): void {
    this.#group.prepare()
  }

  async start(place: HostPlace): Promise<void> {
    this.#place = place
    const own = { directory: this.#host.data, identity: this.#identity, threads: this.#threads, log: this.#log }
    await divideLists({ table: place.table, recordKeys: place.recordKeys(), ...own })
    if (!this.#isEmbedded) this.#relays = new HostRelays(place.common, this.#log)
    this.#starting = this.#startGroup()
    await this.#starting
  }

  async #startGroup(): Promise<void> {
    await this.#group.start()
    this.tellStall(this.#latest.stall?.argument)
    if (!this.#isEmbedded) this.httpPort = await sendCommand(this.#thread('api'), 'port', undefined, patience.stepMs)
  }

  /** The directory has lost writes. The new uid is durable on return. Threads that run start again under it, with the same data. */
  renew(why: 'old-copy' | 'damaged-log'): void {
    this.#identity.renew(why)
    if (this.#starting === undefined || this.#isRenewing) return
    this.#isRenewing = true
    this.#afterStart(() => this.#startOver())
  }

  #afterStart(step: () => Promise<void> | void): void {
    this.#starting = this.#starting?.then(step).catch(this.#fail)
  }

  async #startOver(): Promise<void> {
    if (this.#isEnding) return
    await this.#group.stop()
    for (const name of this.names) await this.#recover(name)
    this.#isRenewing = false
    await this.#startGroup()
    for (const name of this.names) this.#replaced(name)
  }

  async #settle(): Promise<void> {
    this.#isEnding = true
    await this.#starting?.catch(() => {})
  }

  /** Name of the first thread that does not run yet. Threads start in order. */
  get awaited(): string | undefined {
    return this.#group.threads().find(({ state }) => state !== 'running')?.name
  }

  /** @returns the last epoch and counter of each data thread that ended cleanly */
  async stop(): Promise<ReadonlyMap<number, Epoch>> {
    await this.#settle()
    await this.#relays?.hold()
    await this.#group.thread('api')?.stop()
    const lasts = new Map<number, Epoch>()
    await Promise.all(
      this.#dataThreads.map(async (thread, index) => {
        const last = await sendCommand(thread, 'close', undefined, patience.stepMs).catch(() => undefined)
        if (last !== undefined) lasts.set(index, last)
      })
    )
    await this.abandon()
    return lasts
  }

  /** Stops all running threads. */
  async abandon(): Promise<void> {
    await this.#settle()
    await this.#group.stop()
    this.#readCache?.clear()
    await this.#relays?.close()
  }

  crashLoops(): CrashLoop[] {
    return this.#group.threads().flatMap(thread => thread.crashLoops.list(thread.name, systemClock.wallMs()))
  }

  async describe(more: readonly ActorDescription[]): Promise<ActorDescription> {
    const threads = await this.#group.describe()
    return {
      ...threads,
      name: this.#host.name,
      kind: 'host',
      children: [...more, this.#known.table.describe(this.#host.name), threads]
    }
  }

  /** The host's readiness, as reported by the api thread, which probes the others. Without one, it only needs its threads. */
  async readiness(): Promise<HostReadiness> {
    if (this.#isEmbedded) {
      const missing = this.#group.threads().flatMap(({ name, state }) => (state === 'running' ? [] : [`${name} is ${state}`]))
      return withStall({ ready: missing.length === 0, missing, serves: missing.length === 0 }, this.#latest.stall?.argument)
    }
    try {
      return await sendCommand(this.#thread('api'), 'readiness', undefined, readinessMsMax)
    } catch {
      return { ready: false, missing: ['its HTTP interface is not responding'], serves: false, strain: 'late' }
    }
  }

  async metrics(): Promise<readonly (readonly MetricSnapshot[])[]> {
    return [...(await this.#group.metrics()), this.#relays?.metrics() ?? [], this.#metrics.snapshot()]
  }

  /** Sends a command to all threads that serve clients. @returns the answers that arrive in time */
  async answers<Name extends 'load' | 'links'>(command: Name): Promise<readonly AnswerOf<Name>[]> {
    const serving = this.#group.threads().filter(({ name, state }) => state === 'running' && name !== 'system')
    const heard = await Promise.all(
      serving.map(thread => sendCommand(thread, command, undefined, answerMsMax).catch(() => undefined))
    )
    return heard.filter(answer => answer !== undefined)
  }

  get names(): readonly string[] {
    return this.#group.threads().map(thread => thread.name)
  }

  /** @throws the thread does not exist, is not running, ends meanwhile, or does not answer in time */
  async profile(thread: string, order: ProfileOrder): Promise<Uint8Array> {
    return await sendCommand(this.#thread(thread), 'profile', order, order.seconds * 1_000 + profileMsMax)
  }

  /** Passes on an operator's order to an actor. @throws as `profile` */
  async orderActor(thread: string, order: NamedOrder): Promise<ActorAnswer | Fault> {
    const worker = this.#group.thread(thread)
    if (worker === undefined || thread === 'api') {
      const threads = ['main', ...this.names].filter(name => name !== 'api').join(', ')
      return fault('not_found', `${thread.slice(0, 64)} is not a thread that runs actors: expected one of ${threads}`)
    }
    return await sendCommand(worker, 'actor', order)
  }

  /** Passes on an order to the recorder of a thread. @throws as `profile` */
  async record(thread: string, order: RecordOrder): Promise<FoundActors | undefined> {
    const worker = this.#group.thread(thread)
    return worker && (await sendCommand(worker, 'record', order))
  }

  /** Makes all threads use a renewed certificate. @throws a thread did not answer */
  async renewTls(tls: TlsMaterial): Promise<void> {
    await this.#update(this.#group.threads(), 'tls', tls)
  }

  /** Makes all threads let in these users and no others. @throws a thread did not answer */
  async renewUsers(users: readonly User[]): Promise<void> {
    await this.#update(this.#group.threads(), 'users', users)
  }

  /** Lets the host confirm changes of users up to this table. @throws the system thread did not answer */
  async confirmUsers(table: UserTable): Promise<void> {
    const system = this.#group.thread('system')
    if (system?.state === 'running') await sendCommand(system, 'users-accepted', table, patience.stepMs)
  }

  /**
   * Tells the data threads whether the disk is too full for writes.
   * @throws a thread did not answer
   */
  async tellRoom(room: Readonly<HostRoom>): Promise<void> {
    await this.#update(this.#dataThreads, 'room', room)
  }

  /** See `withStall`. An api thread that is starting learns it later. */
  tellStall(stall: string | undefined): void {
    this.#update(this.#isEmbedded ? [] : [this.#thread('api')], 'stall', stall).catch(() => {})
  }

  /** Tells other hosts and clients whether to avoid this one. A system thread that is being replaced learns it later. */
  async standAside(isAside: boolean): Promise<void> {
    await this.#update([this.#thread('system')], 'aside', isAside, answerMsMax).catch(() => {})
  }

  /** Fails the readiness probes, and closes all HTTP ports after `http.drainMs`. Resolves when their requests have finished. */
  async drainHttp(): Promise<void> {
    if (this.#isEmbedded) return
    const { httpDrainMs, httpThreadsPort } = this.#host
    const threads = [this.#thread('api'), ...(httpThreadsPort === 0 ? [] : this.#dataThreads)]
    const timeoutMs = httpDrainMs + limits.httpFinishMsMax + answerMsMax
    this.#latest.drain = { argument: httpDrainMs, threads }
    // A thread that dies must not shorten the drain of the others.
    const running = threads.filter(({ state }) => state === 'running')
    await Promise.allSettled(running.map(thread => sendCommand(thread, 'drain', httpDrainMs, timeoutMs)))
  }

  /** Opens the socket of a shared store, or stops taking its requests for good. @throws the socket cannot be opened */
  async takeGuests(takesGuests: boolean): Promise<void> {
    if (takesGuests === (this.#latest.guests?.argument ?? false)) return
    // Unlike `#update`, this fails if the thread is not running. A restarted thread has no socket to close.
    if (takesGuests) this.#latest.guests = { argument: true, threads: [this.#thread(guestDoorThread)] }
    else delete this.#latest.guests
    await sendCommand(this.#thread(guestDoorThread), 'guests', takesGuests, patience.stepMs)
  }

  /** See `restateVersion`. @throws the version may still be the old one */
  async restateVersion(): Promise<void> {
    if (!(await sendCommand(this.#thread('system'), 'version', undefined, patience.stepMs)))
      throw new Error('the host has not saved its list of members yet')
  }

  /**
   * Makes the data threads encrypt under the first of these keys.
   * @returns whether all records use it; undefined if no thread was told, because one is not running
   */
  async useKeys(keys: readonly Uint8Array[]): Promise<boolean | undefined> {
    const threads = this.#dataThreads
    if (threads.some(({ state }) => state !== 'running')) return undefined
    return (await Promise.all(threads.map(thread => sendCommand(thread, 'keys', keys, patience.stepMs)))).every(
      isDone => isDone === true
    )
  }

  /** Sends an update to those of the threads that run. The others get it later, from `#replaced`. */
  async #update<Name extends UpdateName>(
    threads: readonly WorkerHost[],
    name: Name,
    argument: ArgumentOf<Name>,
    timeoutMs: number = patience.stepMs
  ): Promise<void> {
    Object.assign(this.#latest, { [name]: { argument, threads } })
    const running = threads.filter(({ state }) => state === 'running')
    await Promise.all(running.map(thread => sendCommand(thread, name, argument, timeoutMs)))
  }

  /** Repeats the updates to a restarted thread, whose settings may be older or lack them. */
  #replaced(name: string): void {
    const thread = this.#thread(name)
    for (const [update, { argument, threads }] of Object.entries(this.#latest)) {
      if (!threads.includes(thread)) continue
      sendCommand(thread, update as UpdateName, argument, patience.stepMs).catch((error: Error) =>
        this.#log.warn({ thread: name, error: error.message }, `a restarted thread did not accept the latest ${update}`)
      )
    }
  }

  inject(thread: string, injected: Injection): void {
    const worker = this.#group.thread(thread)
    // A thread that is broken does not answer.
    if (worker !== undefined) sendCommand(worker, 'fault', injected).catch(() => {})
  }

  #thread(name: string): WorkerHost {
    const thread = this.#group.thread(name)
    if (thread === undefined) throw new Error(`there is no thread ${name}`)
    return thread
  }

  get #dataThreads(): readonly WorkerHost[] {
    return this.#group.threads().filter(({ name }) => name.startsWith('data-'))
  }

  /** Ends the host instead of starting a thread, which would open whatever is at the directory's path now. */
  #failIfMoved(): void {
    try {
      HeldDirectory.checkAround(this.#host.data)
    } catch (error) {
      this.#fail(error as Error)
      throw error
    }
  }

  /** Moves the log of a data thread that has ended into the table, before its replacement reads it. */
  async #recover(name: string): Promise<void> {
    if (!name.startsWith('data-')) return
    // The log may bring back a write that had failed.
    this.#readCache?.clear()
    await this.#known.table.recover(Number(name.slice('data-'.length)))
  }

  get #known(): HostPlace {
    if (this.#place === undefined) throw new Error('the threads of the host have not started')
    return this.#place
  }

  #configureSystem(): ThreadConfig {
    const { common, nats, route } = this.#known
    const { host } = common
    const config: SystemThreadSettings = {
      ...common,
      uid: this.#identity.uid,
      runId: this.#runId,
      unsettled: this.#identity.unsettled,
      // If all threads start over, `#replaced` ends this once they run.
      isAside: (this.#latest.aside?.argument ?? true) || this.#group.threads().every(({ state }) => state !== 'running'),
      natsUrl: nats,
      httpUrl: this.#isEmbedded
        ? ''
        : `${common.tls === undefined ? 'http' : 'https'}://${hostPort(addressOfHost(host), this.httpPort)}`,
      route
    }
    return { config }
  }

  #configureData(index: number): ThreadConfig {
    const { common, table } = this.#known
    const { host } = common
    const channel = new MessageChannel()
    table.connect(channel.port2)
    const epochs = new MessageChannel()
    serveEpochs(epochs.port2, index, this.#identity, this.#log)
    const store: StoreSettings = {
      defaults: bucketDefaultsOf(host),
      pairBytesMax: host.pairBytesMax,
      requestTimeoutMs: host.requestTimeoutMs,
      opening: this.opening,
      hedgeMs: 50,
      readRepairChance: 1 / 16,
      slowRequestMs: host.slowRequestMs,
      traceShare: host.tracesShare,
      watchersMax: host.watchers,
      keyIndexBytes: host.keyIndexBytes || threadBytesOf(limits.keyIndexBudget, common.threads),
      keyListBytes: threadBytesOf(limits.keyListBudget, common.threads),
      events: true
    }
    const config: DataThreadSettings = {
      ...common,
      users: this.#latest.users?.argument ?? common.users,
      index,
      generation: this.#identity.generation,
      isContinued: this.#identity.isContinued,
      listEra: this.#identity.listEra,
      epoch: this.#identity.takeEpoch(index),
      storage: channel.port1,
      diskBudget: this.#known.table.diskBudget,
      epochs: epochs.port1,
      store,
      use: this.#use,
      readCache: this.#readCache?.memory,
      recordKeys: this.#known.recordKeys()
    }
    return { config, transfer: [channel.port1, epochs.port1] }
  }

  #configureApi(): ThreadConfig {
    const { common } = this.#known
    const config: ApiThreadSettings = { ...common, users: this.#latest.users?.argument ?? common.users, httpPort: this.httpPort }
    return { config }
  }
}
