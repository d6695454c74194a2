import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { threadAddressOf } from '../bus/bus.ts'
import { type Act, AuditTrail } from '../ops/audit/audit-trail.ts'
import { errorOf } from '../runtime/crash.ts'
import { PortExchange } from '../runtime/port-bus.ts'
import { systemClock } from '../runtime/system-clock.ts'
import { identityIn } from '../storage/host-identity.ts'
import { readConfiguration } from './configuration/configuration.ts'
import { ConfigurationError, type ConfigurationProblem } from './configuration/configuration-error.ts'
import { runHost } from './host.ts'
import { type HostStartCode, HostStartError, under } from './host-start-error.ts'
import type { RunningHost } from './running-host.ts'

/*
 * The main thread of an embedded host. It is a worker, because it waits for the disk. No supervisor may terminate it, since it
 * holds the table writer.
 */

export interface EmbeddedBirth {
  readonly given: { readonly data: string; readonly name: string | undefined }
  /** Shared memory, set to 1 when the host has ended. */
  readonly ended: Int32Array
}

/** From the program. */
export type EmbeddedOrder =
  /** An admin request belongs in the audit. */
  | { readonly kind: 'note'; readonly act: Pick<Act, 'act' | 'arguments' | 'isPart' | 'outcome'> }
  /** Stop the host, and end this thread. */
  | { readonly kind: 'stop' }

/** The only message to the program. Errors would lose their class and members on the way. */
export type Opened =
  | { readonly kind: 'open'; readonly host: string; readonly opening: string; readonly busPort: MessagePort }
  | { readonly kind: 'refused'; readonly code: HostStartCode; readonly message: string }
  | { readonly kind: 'invalid'; readonly problems: readonly ConfigurationProblem[] }

const { given, ended } = workerData as EmbeddedBirth
const program = parentPort!
/** The log stays in the host's memory, where the admin request `log` finds it. */
const noOutput = { debug() {}, info() {}, warn() {}, error() {} }
const audit = new AuditTrail(systemClock, note => host?.note(note))
let host: RunningHost | undefined
let failure: Error | undefined

async function start(): Promise<void> {
  try {
    // One data thread serves about as many requests as the program's one thread can send.
    const from = { hostname: 'carillon', workingDirectory: process.cwd(), given: { ...given, threads: 1 } }
    const { settings } = readConfiguration(from)
    const { name, cluster } = (await under('data_refused', () => identityIn(settings.data))) ?? settings
    const exchange = new PortExchange()
    host = await runHost({ ...settings, name: given.name ?? name, cluster }, noOutput, 'name', exchange)
    void host.ended.then(stop)
    const busPort = exchange.attach(threadAddressOf(host.name, 'api'))
    program.postMessage({ kind: 'open', host: host.name, opening: exchange.id, busPort } satisfies Opened, [busPort])
  } catch (error) {
    if (error instanceof ConfigurationError) program.postMessage({ kind: 'invalid', problems: error.problems } satisfies Opened)
    else if (error instanceof HostStartError)
      program.postMessage({ kind: 'refused', code: error.code, message: error.message } satisfies Opened)
    else throw error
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
const starting = start()
program.on('message', (order: EmbeddedOrder) => {
  if (order.kind === 'stop') void stop()
  else audit.act({ ...order.act, door: 'program', address: null, identity: 'none' })
})
