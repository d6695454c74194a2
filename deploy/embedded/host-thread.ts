import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { ownLaunch } from '../../model/node-launch.ts'
import { guardExit, guardProcessExit } from '../../runtime/threads/exit-guard.ts'
import { spareAddressSpace } from '../../storage/table/address-space.ts'
import type { EmbeddedStart, EmbeddedNews, EmbeddedOrder, Opened } from '../embedded-thread.ts'
import { HostStartError } from '../host-start-error.ts'
import { embeddedHeapOf } from '../threads/thread-heaps.ts'
import { moduleOf } from '../threads/thread-settings.ts'
import type { OpenSettings } from './open-options.ts'

/** How long the exit of the process waits for a store that is still open. */
const exitMsMax = 10_000

/** The hosts that run in this process. `exit` is one event for all of them. */
const running = new Set<HostThread>()

/** The exit terminates all threads, and would hang if the table writer were in a transaction. So the hosts stop first. */
function stopAtExit(): void {
  for (const thread of running) void thread.stop()
  for (const thread of running) Atomics.wait(thread.ended, 0, 0, exitMsMax)
}

/** The main thread of an embedded host, as the program sees it. */
export class HostThread {
  readonly ended = new Int32Array(new SharedArrayBuffer(4))
  /** The memory of the host's `ReadCache`. The system provides its pages only as they are used. */
  readonly readCache: SharedArrayBuffer | undefined
  /** Resolves when the host has started. Otherwise it rejects once the thread has exited, usually with a `HostStartError`. */
  readonly opened: Promise<Opened>
  /** Resolves when the thread has exited: with the error that ended it, if any. */
  readonly exited: Promise<Error | undefined>
  readonly #worker: Worker
  readonly #port: MessagePort
  readonly #log: OpenSettings['log']
  #open: (opened: Opened) => void = () => {}
  #failure: Error | undefined
  #attached = 0
  #isStopping = false

  constructor({ host, isNamed, isCommand, isShared, log, readCacheBytes }: OpenSettings) {
    this.readCache = readCacheBytes === 0 ? undefined : new SharedArrayBuffer(readCacheBytes)
    const { port1, port2: program } = new MessageChannel()
    const workerData: EmbeddedStart = {
      settings: host,
      isNamed,
      isCommand,
      isShared,
      sendsLog: log !== undefined,
      program,
      ended: this.ended,
      readCache: this.readCache
    }
    guardProcessExit()
    spareAddressSpace()
    this.#worker = new Worker(moduleOf('embedded-thread'), {
      name: 'carillon',
      workerData,
      transferList: [program],
      resourceLimits: embeddedHeapOf('main', host.hotCacheBytes),
      ...ownLaunch(process)
    })
    this.#worker.on('error', (error: Error) => (this.#failure ??= error))
    this.#port = port1.on('message', (news: EmbeddedNews) => this.#receive(news))
    this.#log = log
    if (running.add(this).size === 1) process.on('exit', stopAtExit)
    this.exited = new Promise(resolve => this.#worker.once('exit', () => resolve(this.#finish())))
    this.opened = new Promise((resolve, reject) => {
      this.#open = resolve
      void this.exited.then(error =>
        reject(error ?? new HostStartError('failed', `the store in ${host.data} stopped while it was being opened`))
      )
    })
  }

  /** A place on the host's bus for one more store. The first takes that of the api thread. */
  attach(host: string): { readonly address: ThreadAddress; readonly port: MessagePort } {
    const address = threadAddressOf(host, ++this.#attached === 1 ? 'api' : `api-${this.#attached}`)
    const { port1, port2 } = new MessageChannel()
    this.#port.postMessage({ kind: 'attach', address, port: port2 } satisfies EmbeddedOrder, [port2])
    return { address, port: port1 }
  }

  tell(order: EmbeddedOrder): void {
    this.#port.postMessage(order)
  }

  /** Lets the process end while the host runs. The exit then stops the host. */
  unref(): void {
    if (this.#isStopping) return
    this.#worker.unref()
    this.#port.unref()
  }

  /** Idempotent. */
  stop(): Promise<Error | undefined> {
    this.#isStopping = true
    this.#worker.ref()
    guardExit(this.#worker)
    this.tell({ kind: 'stop' })
    return this.exited
  }

  #receive(news: EmbeddedNews): void {
    switch (news.kind) {
      case 'open':
        return this.#open(news)
      case 'log':
        return this.#log?.[news.level](news.fields, news.text)
      case 'warning':
        return process.emitWarning(news.text, { code: news.code })
      case 'refused':
        this.#failure ??= new HostStartError(news.code, news.message, { holder: news.holder })
        void this.stop()
    }
  }

  #finish(): Error | undefined {
    // The exit may overtake the last lines of the log.
    for (let left; (left = receiveMessageOnPort(this.#port)) !== undefined; ) this.#receive(left.message as EmbeddedNews)
    this.#port.close()
    running.delete(this)
    if (running.size === 0) process.off('exit', stopAtExit)
    return this.#failure
  }
}
