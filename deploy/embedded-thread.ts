import { type MessagePort, workerData } from 'node:worker_threads'
import type { ThreadAddress } from '../bus/bus.ts'
import type { LogLevel } from '../model/log/log-level.ts'
import { AuditTrail } from '../ops/audit/audit-trail.ts'
import type { LocalAct } from '../ops/local-store.ts'
import { errorOf } from '../runtime/supervision/crash.ts'
import { type LogFields, silentLog } from '../runtime/log.ts'
import { PortExchange } from '../runtime/threads/port-bus.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { identityIn } from '../storage/directory/host-identity.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { removeSocket } from './embedded/shared-folder.ts'
import { runHost } from './host.ts'
import { type HostStartCode, HostStartError, under } from './host-start-error.ts'
import type { RunningHost } from './running-host.ts'
import type { FaultMessage } from './threads/fault-injection.ts'

/*
 * The main thread of an embedded host. It is a worker, because it waits for the disk. No supervisor may terminate it, since it
 * holds the table writer.
 */

export interface EmbeddedStart {
  readonly settings: HostSettings
  /** See `OpenSettings`. */
  readonly isNamed: boolean
  readonly isCommand: boolean
  readonly isShared: boolean
  /** Whether the program has a logger. */
  readonly sendsLog: boolean
  /** The port to the program. `parentPort` is not used, since Node sends messages of its own there under `--watch`. */
  readonly program: MessagePort
  /** Shared memory, set to 1 when the host has ended. */
  readonly ended: Int32Array
  /** See `Embedding`. */
  readonly readCache: SharedArrayBuffer | undefined
}

/** From the program. */
export type EmbeddedOrder =
  /** An admin request belongs in the audit. */
  | { readonly kind: 'note'; readonly act: LocalAct }
  /** Connect a store to the bus. */
  | { readonly kind: 'attach'; readonly address: ThreadAddress; readonly port: MessagePort }
  /** From a test: see `Fault`. */
  | ({ readonly kind: 'fault' } & FaultMessage)
  /** Stop the host, and end this thread. */
  | { readonly kind: 'stop' }

export interface Opened {
  readonly kind: 'open'
  readonly host: string
  readonly opening: string
}

/** To the program. */
export type EmbeddedNews =
  | Opened
  /** The members of a `HostStartError`, which would lose its class on the way. */
  | { readonly kind: 'refused'; readonly code: HostStartCode; readonly message: string; readonly holder?: string | undefined }
  | { readonly kind: 'warning'; readonly code: string; readonly text: string }
  | { readonly kind: 'log'; readonly level: LogLevel; readonly fields: LogFields; readonly text: string }

const { settings, isNamed, isCommand, isShared, sendsLog, program, ended, readCache } = workerData as EmbeddedStart
const tell = (news: EmbeddedNews): void => program.postMessage(news)
const logAt = (level: LogLevel) => (fields: LogFields, text: string) => tell({ kind: 'log', level, fields, text })
const output = sendsLog ? { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') } : silentLog
const audit = new AuditTrail(systemClock, note => host?.note(note))
const exchange = new PortExchange()
let host: RunningHost | undefined
let failure: Error | undefined

async function start(): Promise<void> {
  try {
    const { name, cluster } = (await under('data_refused', () => identityIn(settings.data))) ?? settings
    host = await runHost({ ...settings, name: isNamed ? settings.name : name, cluster }, output, isCommand ? 'flag' : 'name', {
      exchange,
      warn: (code, text) => tell({ kind: 'warning', code, text }),
      readCache
    })
    void host.ended.then(stop)
    if (isShared) await host.share()
    // A holder that was killed has left its socket, which some tools cannot copy.
    else removeSocket(settings.data)
    tell({ kind: 'open', host: host.name, opening: host.opening! })
  } catch (error) {
    if (!(error instanceof HostStartError)) throw error
    const advice = error.code === 'data_in_use' ? '. Programs can share a directory if they all open it with shared: true' : ''
    tell({ kind: 'refused', code: error.code, message: error.message + advice, holder: error.holder })
  }
}

/** Closes the table before the thread ends, even after a bug. Idempotent. @param cause reaches the program as the thread's error */
async function stop(cause?: unknown): Promise<void> {
  if (cause !== undefined) failure ??= errorOf(cause)
  try {
    await starting
    audit.close()
    await host?.stop()
  } catch (error) {
    failure ??= errorOf(error)
  }
  Atomics.store(ended, 0, 1)
  Atomics.notify(ended, 0)
  process.removeAllListeners('uncaughtException')
  setImmediate(() => {
    if (failure !== undefined) throw failure
    process.exit()
  })
}

process.on('uncaughtException', error => void stop(error))
const starting = start().catch((error: unknown) => void stop(error))
program.on('message', (order: EmbeddedOrder) => {
  if (order.kind === 'stop') void stop()
  else if (order.kind === 'attach') exchange.adopt(order.address, order.port)
  else if (order.kind === 'fault') host?.inject(order)
  else audit.act({ ...order.act, door: 'program', address: null, identity: 'none' })
})
