import type { MessagePort } from 'node:worker_threads'
import { type Bus, type NatsOptions, type ReadyBus, type ThreadAddress, threadAddressOf } from '../bus/bus.ts'
import type { ActorSystem, ActorSystemOptions } from './actor-system.ts'
import { ApplicationSystem } from './application-system.ts'
import { consoleLog, type Log } from './log.ts'
import { MetricRegistry } from './metrics/metrics.ts'
import { CopyingPortBus } from './threads/copying-port-bus.ts'
import { PortExchange } from './threads/port-bus.ts'
import type { CrashReport } from './supervision/crash.ts'
import { supervisionDefault } from './supervision/supervision.ts'
import { systemClock } from './time/system-clock.ts'
import { incarnationsFrom, ThreadGroup } from './threads/thread-group.ts'
import type { ThreadSpec } from './threads/worker-host.ts'
import { runThread } from './threads/worker-thread.ts'

/** A worker thread of `startSystem`. Its module calls `runSystem`. */
export interface SystemThread extends Omit<ThreadSpec, 'name' | 'configure'> {
  /** A plain value for the callback of `runSystem`. */
  readonly args?: unknown
}

export interface SystemOptions extends Partial<Pick<ActorSystemOptions<unknown>, 'log' | 'metrics' | 'onCrash'>> {
  /** Name of this process in addresses. Default 'local'; required with `nats`. */
  readonly host?: string
  /** Worker threads by name, in order of start. A URL stands for `{ module }`. */
  readonly threads?: Readonly<Record<string, URL | SystemThread>>
  /** Connects all threads to other hosts. Default: they reach only each other. */
  readonly nats?: NatsOptions
  /** The main thread's actors or the threads failed too often, and all have stopped. Default: throws, which ends the process. */
  onGiveUp?(error: Error): void
}

/** The adapter for `SystemOptions.nats`. */
type Connect = (thread: ThreadAddress, options: NatsOptions, warn: (text: string) => void) => Promise<ReadyBus>

/** How one thread joins its system. */
interface Joining {
  readonly host: string
  readonly nats: NatsOptions | undefined
  readonly port: MessagePort | undefined
  readonly args?: unknown
}

const mainThread = 'main'

/** The actors of the main thread, with the worker threads and the bus that end with them. */
export class WholeSystem extends ApplicationSystem {
  readonly threads: ThreadGroup
  readonly #close: () => Promise<void>
  #stopping: Promise<void> | undefined = undefined

  constructor(options: Partial<ActorSystemOptions<unknown>>, threads: ThreadGroup, close: () => Promise<void>) {
    super(options)
    this.threads = threads
    this.#close = close
  }

  /** The latest crashes of actors on each thread of this system, newest last. */
  override crashes(): readonly CrashReport[] {
    const ofWorkers = this.threads.threads().flatMap(thread => thread.crashes())
    return [...ofWorkers, ...super.crashes()].sort((one, other) => Date.parse(one.at) - Date.parse(other.at))
  }

  /** Drains this thread's actors, then the worker threads in reverse order of start, and closes the bus. */
  override stop(): Promise<void> {
    this.#stopping ??= super
      .stop()
      .then(() => this.threads.stop())
      .then(this.#close)
    return this.#stopping
  }
}

/** `startSystem`, given the adapter for NATS. */
export async function startMainThread(connect: Connect, options: SystemOptions): Promise<WholeSystem> {
  const { host = 'local', nats, log = consoleLog, threads = {}, onGiveUp = rethrow, ...others } = options
  checkOptions(options)
  const exchange = nats === undefined && Object.keys(threads).length > 0 ? new PortExchange() : undefined
  const joining = (name: string): Joining => ({ host, nats, port: exchange?.attach(threadAddressOf(host, name)) })
  const specs = Object.entries(threads).map(([name, thread]): ThreadSpec => {
    const { args, ...spec }: SystemThread = thread instanceof URL ? { module: thread } : thread
    const configure = () => {
      const config = { args, ...joining(name) }
      return { config, transfer: config.port === undefined ? [] : [config.port] }
    }
    return { ...spec, name, configure }
  })
  const giveUp = (error: Error): void => void system.stop().then(() => onGiveUp(error))
  const common = { ...others, host, log, onGiveUp: giveUp }
  const group = new ThreadGroup(
    { ...supervisionDefault, name: 'threads', threads: specs },
    { ...common, clock: systemClock, incarnationBase: incarnationsFrom(systemClock) }
  )
  const bus = await busOf(connect, mainThread, joining(mainThread), log)
  const system = new WholeSystem({ ...common, ...(bus && { bus }) }, group, async () => {
    await bus?.close()
    exchange?.close()
  })
  try {
    await bus?.ready?.()
    group.prepare()
    await group.start()
  } catch (error) {
    await system.stop()
    throw error
  }
  return system
}

/** `runSystem`, given the adapter for NATS. */
export function runWorkerThread<A>(connect: Connect, begin: (system: ActorSystem, args: A) => unknown): void {
  runThread<Joining>(async (joining, seat) => {
    const { name, log, incarnationBase } = seat
    const bus = (await busOf(connect, name, joining, log))!
    const metrics = new MetricRegistry()
    const system = new ApplicationSystem({ bus, log, metrics, incarnationBase, onCrash: seat.crashed, onGiveUp: seat.gaveUp })
    await begin(system, joining.args as A)
    await bus.ready?.()
    return {
      describe: () => system.describe(),
      metrics: () => metrics.snapshot(),
      drain: () => system.stop(),
      stop: () => system.stop().then(() => bus.close())
    }
  })
}

async function busOf(
  connect: Connect,
  name: string,
  { host, nats, port }: Joining,
  log: Log
): Promise<(Bus & Partial<ReadyBus>) | undefined> {
  const thread = threadAddressOf(host, name)
  const uncopied = (kind: string): void => log.error({ kind }, 'a message to another thread was dropped: send only plain values')
  if (nats === undefined) return port && new CopyingPortBus(thread, port, uncopied)
  return connect(thread, nats, detail => log.warn?.({ detail }, 'the connection to NATS reported a status change or an error'))
}

const optionNames = ['host', 'threads', 'nats', 'log', 'metrics', 'onCrash', 'onGiveUp'] satisfies (keyof SystemOptions)[]

function checkOptions(options: SystemOptions): void {
  const unknown = Object.keys(options).find(name => !optionNames.some(known => known === name))
  if (unknown !== undefined) throw new RangeError(`startSystem has no option ${unknown}: use ${optionNames.join(', ')}`)
  if (options.nats !== undefined && options.host === undefined)
    throw new RangeError('nats is set, but host is not: give each process a name of its own')
  for (const [name, thread] of Object.entries(options.threads ?? {})) {
    if (name === mainThread)
      throw new RangeError(`${mainThread} is the name of this thread: give the worker thread a different name`)
    if (!(thread instanceof URL || thread?.module instanceof URL))
      throw new TypeError(`the module of the thread ${name} is not a URL: use new URL('./${name}.js', import.meta.url)`)
  }
}

function rethrow(error: Error): never {
  throw error
}
