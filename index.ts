/// <reference types="node" preserve="true" />
import type { Store } from './api/client/store.ts'
import { checkNotBundled } from './deploy/bundle-check.ts'
import type { OpenOptions } from './deploy/embedded/open-options.ts'
import { HostStartError } from './deploy/host-start-error.ts'
import type { Host, HostOptions } from './deploy/host.ts'
import { shortageText } from './model/descriptor-shortage.ts'
import { lazily } from './runtime/descriptors.ts'

/*
 * What applications import from 'carillon'.
 */

const cannotLoad = (): Error => new HostStartError('failed', shortageText)
const loadHost = lazily(() => import('./deploy/host.ts'), 'manyModules', cannotLoad)
const loadEmbedded = lazily(() => import('./deploy/embedded/open-store.ts'), 'manyModules', cannotLoad)

/**
 * Run a host in this process: see docs/start-host.md. The host's modules are loaded on the first call, so that a program that is
 * only a client never loads them.
 * @throws {ConfigurationError} a setting is wrong
 * @throws {HostStartError} the data directory is in use, a port is taken, nats-server is missing, etc.: see its `code`
 */
export async function startHost(options?: HostOptions): Promise<Host> {
  checkNotBundled('startHost')
  const host = await loadHost()
  return host.startHost(options)
}

/**
 * Opens a store inside this program, in threads of its own: it needs no other process and opens no port. Its directory can later
 * become the first host of a cluster.
 * @throws {BadRequest} an option is unknown, or one of the client's is not valid
 * @throws {ConfigurationError} a setting of the host is not valid
 * @throws {HostStartError} the directory is in use, belongs to a cluster of several hosts, etc.: see its `code`
 */
export async function openStore(options: OpenOptions): Promise<Store> {
  checkNotBundled('openStore')
  const embedded = await loadEmbedded()
  return embedded.openStore(options)
}

export type { OpenOptions } from './deploy/embedded/open-options.ts'
export type { Backup, BackupOptions } from './api/client/admin/backup.ts'
export type { Host, HostOptions } from './deploy/host.ts'
export type { HostLogger } from './deploy/configuration/host-logger.ts'
export { HostStartError, type HostStartCode } from './deploy/host-start-error.ts'
export { ConfigurationError, type ConfigurationProblem } from './deploy/configuration/configuration-error.ts'
export * from './api/client/index.ts'
