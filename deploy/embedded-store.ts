import { Worker } from 'node:worker_threads'
import { clientDefaults } from '../api/client/client-options.ts'
import { errorOf, Unavailable } from '../api/client/errors.ts'
import { bad, checkNames } from '../api/client/operation-options.ts'
import { Store } from '../api/client/store.ts'
import { StoreCore } from '../api/client/store-core.ts'
import { threadAddressOf } from '../bus/bus.ts'
import { fault } from '../model/fault.ts'
import { probeKeyOf } from '../model/probe-key.ts'
import { localPorts } from '../ops/local-store.ts'
import { pause } from '../runtime/clock.ts'
import { guardExit, guardProcessExit } from '../runtime/exit-guard.ts'
import { systemClock } from '../runtime/system-clock.ts'
import { ConfigurationError } from './configuration/configuration-error.ts'
import type { EmbeddedBirth, EmbeddedOrder, Opened } from './embedded-thread.ts'
import { HostStartError } from './host-start-error.ts'
import { EmbeddedBus } from './threads/embedded-bus.ts'
import { moduleOf } from './threads/thread-settings.ts'

export interface OpenOptions {
  /** Directory of the data, created if missing. A relative path starts at the working directory. */
  readonly data: string
  /** Name of the host that the directory may become. Default: the name that it has, or `carillon` if it is new. */
  readonly name?: string | undefined
}

/** How long the exit of the process waits for a store that is still open. */
const exitMsMax = 10_000

/** How often, and at what interval, a store that opens checks that its data thread serves. After that, requests say what is wrong. */
const probesMax = 500
const probePauseMs = 10

/** The hosts that run in this process. `exit` is one event for all of them. */
const running = new Set<HostThread>()

/** The exit terminates all threads, and would hang if the table writer were in a transaction. So the hosts stop first. */
function stopAtExit(): void {
  for (const thread of running) void thread.stop()
  for (const thread of running) Atomics.wait(thread.ended, 0, 0, exitMsMax)
}

/** The main thread of an embedded host, as the program sees it. */
class HostThread {
  readonly ended = new Int32Array(new SharedArrayBuffer(4))
  /** Resolves when the host has started, or has refused to. Rejects if the thread fails before that. */
  readonly opened: Promise<Opened>
  /** Resolves when the thread has exited: with the error that ended it, if any. */
  readonly exited: Promise<Error | undefined>
  readonly #worker: Worker

  constructor(given: EmbeddedBirth['given']) {
    const workerData: EmbeddedBirth = { given, ended: this.ended }
    guardProcessExit()
    // The program's flags are not meant for this thread: some load modules, and `--input-type` makes it fail.
    const worker = new Worker(moduleOf('embedded-thread'), { name: 'carillon', workerData, execArgv: [] })
    this.#worker = worker
    if (running.add(this).size === 1) process.on('exit', stopAtExit)
    let failure: Error | undefined
    worker.on('error', (error: Error) => (failure = error))
    this.exited = new Promise(resolve =>
      worker.once('exit', () => {
        running.delete(this)
        if (running.size === 0) process.off('exit', stopAtExit)
        resolve(failure)
      })
    )
    this.opened = new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject))
  }

  tell(order: EmbeddedOrder): void {
    this.#worker.postMessage(order)
  }

  /** Idempotent. */
  stop(): Promise<Error | undefined> {
    guardExit(this.#worker)
    this.tell({ kind: 'stop' })
    return this.exited
  }
}

/** See `openStore` in index.ts. */
export async function openStore(options: OpenOptions): Promise<Store> {
  checkNames(options, ['data', 'name'])
  const { data, name } = options
  if (typeof data !== 'string') throw bad('data', data, 'the path of a directory')
  if (name !== undefined && typeof name !== 'string') throw bad('name', name, 'a text')
  const thread = new HostThread({ data, name })
  const opened = await thread.opened
  if (opened.kind === 'open') return await storeOn(thread, opened, data)
  await thread.stop()
  throw opened.kind === 'invalid' ? new ConfigurationError(opened.problems) : new HostStartError(opened.code, opened.message)
}

/** The program's thread takes the place of the host's api thread. */
async function storeOn(thread: HostThread, { host, opening, busPort }: Opened & { kind: 'open' }, data: string): Promise<Store> {
  const clock = systemClock
  const core = new StoreCore({ bus: new EmbeddedBus(threadAddressOf(host, 'api'), busPort), clock, random: Math.random })
  const ports = localPorts({ core, clock, host, note: act => thread.tell({ kind: 'note', act }) })
  const failed = (error: Error | undefined) =>
    errorOf(fault('unavailable', `the store in ${data} has failed: ${error?.message ?? 'it has ended'}; open it again`))
  const ended = thread.exited.then(async error => {
    // Requests only say that the store is closed, so the cause would otherwise be lost.
    if (!core.isClosed) process.emitWarning(failed(error).message)
    await ports.close()
    return error
  })
  await Promise.race([serving(core), ended])
  if (core.isClosed) throw failed(await ended)
  let closing: Promise<void> | undefined
  const close = async (): Promise<void> => {
    if (core.isClosed) return
    await ports.close()
    const error = await thread.stop()
    if (error !== undefined) throw failed(error)
  }
  return new Store({ ...ports, opening, close: () => (closing ??= close()) }, clientDefaults)
}

/** Waits until the data thread knows the ring. It may learn it after the program, and refuses requests until then. */
async function serving(core: StoreCore): Promise<void> {
  await core.ready()
  const key = probeKeyOf('get', 0, core.view!.partitions)
  for (let left = probesMax; left > 0 && !core.isClosed; left--) {
    const answer: unknown = await core.get(key, {}, clientDefaults.timeoutMs).catch((error: unknown) => error)
    if (!(answer instanceof Unavailable)) return
    await pause(systemClock, probePauseMs)
  }
}
