import type { Command } from 'commander'
import { interruptible, withGrace } from '../interruption.ts'
import { CommandFailure, departed, type Terminal, UsageError } from '../terminal.ts'
import type { FaultMessage } from '../../deploy/threads/fault-injection.ts'
import { addHostOptions, configurationOf, type HostFlags } from './configuration.ts'
import { ConfigurationError } from '../../deploy/configuration/configuration-error.ts'
import type { Configuration } from '../../deploy/configuration/configuration.ts'
import { tuneV8 } from '../../deploy/threads/v8-flags.ts'
import type * as MainThread from '../../deploy/host.ts'
import type { HostStartError } from '../../deploy/host-start-error.ts'
import { moduleOf } from '../../deploy/threads/thread-settings.ts'
import { watchLauncher } from '../../deploy/machine/launcher-watch.ts'

/** A start cannot be stopped cleanly, and may wait for minutes. After a signal, it has this long to finish. */
const startGraceMs = 10_000

export const notes = `
SIGINT and SIGTERM stop the host gracefully, with exit status 0. SIGHUP reloads its certificate. A host that has finished leaving
the cluster also exits with 0. Exit status 3 means that an operator removed the host, or that it had already left the cluster
before it was started: do not start it again with this data directory. If the host is still starting ${startGraceMs / 1_000} s
after SIGINT or SIGTERM, the process exits immediately. No data is lost in that case.

If its settings are invalid, the host exits with status 1. Set CARILLON_INVALID_SETTINGS_STATUS=2 to get status 2 instead, so
that a service manager can distinguish invalid settings from failures that a restart may fix.`

/** Runs until SIGINT or SIGTERM, then stops cleanly with exit status 0. */
export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Run one host until it receives SIGINT or SIGTERM. Every setting can also be set in carillon.yaml or the environment: see docs/configuration.md.'
  )
  addHostOptions(command).action(async (flags: HostFlags) => {
    const hangups = new Hangups()
    const configuration = validConfiguration(flags)
    const { settings } = configuration
    const { HostStartError, removalOf, renamingOf, runMember } = await hostModule()
    const renaming = renamingOf(configuration)
    if (renaming !== undefined) throw startFailure(settings.name, new HostStartError('data_refused', renaming))
    await interruptible(terminal, async signal => {
      const grace = { signal, clock: terminal.clock, ms: startGraceMs, expired: () => void abandonStart(terminal, settings.name) }
      const host = await withGrace(runMember(settings), grace).catch(error => {
        // Errors that the environment does not explain are bugs in Carillon. They keep their stack.
        throw error instanceof HostStartError ? startFailure(settings.name, error) : error
      })
      tuneV8(process.execArgv)
      hangups.handle(() => void host.renewCertificate())
      const failure = await Promise.race([
        host.ended,
        aborted(signal),
        parentGone(message => host.inject(message)),
        launcherGone()
      ])
      hangups.handle(undefined)
      await host.stop()
      if (failure !== undefined) throw new CommandFailure(`host ${host.name} stopped: ${failure.message}`)
      const removal = signal.aborted ? undefined : removalOf(settings.data)
      if (removal !== undefined) throw new CommandFailure(`host ${host.name} stopped: ${removal}`, departed)
    })
  })
}

/** A variable chooses the exit status, because a flag would keep the same unit from starting 0.4.0 and earlier. */
function validConfiguration(flags: HostFlags): Configuration {
  const status = process.env['CARILLON_INVALID_SETTINGS_STATUS'] || '1'
  if (status !== '1' && status !== '2') throw new UsageError(`CARILLON_INVALID_SETTINGS_STATUS is "${status}": expected 1 or 2`)
  try {
    return configurationOf(flags)
  } catch (error) {
    throw error instanceof ConfigurationError && status === '2' ? new UsageError(error.message) : error
  }
}

/** The host's main thread has a bundle like the others. It holds its own copy of each class. */
function hostModule(): Promise<typeof MainThread> {
  return import(moduleOf('host').href)
}

/** Ends the process by a signal, since an exit would wait for threads that hang. The next start recovers as after a crash. */
async function abandonStart({ errors }: Terminal, name: string): Promise<void> {
  await errors.write(`carillon: host ${name} was asked to stop, and is exiting before it has finished starting\n`)
  process.removeAllListeners('SIGTERM').kill(process.pid, 'SIGTERM')
}

function startFailure(name: string, error: HostStartError): CommandFailure {
  return new CommandFailure(`host ${name} cannot start: ${error.message}`, error.code === 'departed' ? departed : undefined)
}

/** If another process started the host with a channel to it, the host stops when that process ends, however it dies. */
function parentGone(onMessage: (message: FaultMessage) => void): Promise<undefined> {
  return new Promise(resolve => {
    if (process.channel === undefined) return
    // The parent ended while the host was starting.
    if (!process.connected) return resolve(undefined)
    process.on('message', message => onMessage(message as FaultMessage))
    process.once('disconnect', () => resolve(undefined))
    process.channel.unref()
  })
}

function launcherGone(): Promise<undefined> {
  return new Promise(resolve => void watchLauncher(process.env, () => resolve(undefined)))
}

/** SIGHUP makes a service reload its files. At a terminal it means that the terminal is gone, and stops the host. */
class Hangups {
  #reload: (() => void) | undefined
  #isPending = false

  /** Listens until the process ends: without a listener, the signal would kill a host that starts or stops. */
  constructor() {
    if (process.stdin.isTTY || process.stdout.isTTY || process.stderr.isTTY) return
    process.on('SIGHUP', () => {
      this.#isPending = true
      this.handle(this.#reload)
    })
  }

  /** @param reload is also called for a signal during the start, which may have read the files before they changed */
  handle(reload: (() => void) | undefined): void {
    this.#reload = reload
    if (!this.#isPending || reload === undefined) return
    this.#isPending = false
    reload()
  }
}

function aborted(signal: AbortSignal): Promise<undefined> {
  return new Promise(resolve => {
    const end = (): void => resolve(undefined)
    if (signal.aborted) end()
    else signal.addEventListener('abort', end, { once: true })
  })
}
