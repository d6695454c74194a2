import { mkdirSync, realpathSync, statSync } from 'node:fs'
import { limits } from '../../model/limits.ts'
import type { Opened } from '../embedded-thread.ts'
import { HostStartError } from '../host-start-error.ts'
import { version } from '../version.ts'
import { HostThread } from './host-thread.ts'
import type { OpenSettings } from './open-options.ts'
import { disagreementOf, type SharedTerms, termsOf } from './shared-terms.ts'

interface ProcessHost {
  readonly thread: HostThread
  readonly terms: SharedTerms
  /** Stores that are open or opening. Once it is 0, the host is stopping, and takes no more. */
  stores: number
}

/** The hosts that are not shared, by directory. The map is global, because a framework may load this module several times. */
const hosts = ((globalThis as Record<symbol, Map<string, ProcessHost> | undefined>)[Symbol.for(`carillon.hosts ${version}`)] ??=
  new Map<string, ProcessHost>())

/** One store's use of a host. */
export interface HostUse extends Opened {
  readonly thread: HostThread
  /** Call once. Stops the host if no other store uses it. @returns the error with which the host ended, if any */
  readonly release: () => Promise<Error | undefined>
}

/**
 * Starts the host of a directory, unless this process runs it already.
 * @throws {HostStartError}
 * @throws {ConfigurationError} it runs with other options
 */
export async function useHost(settings: OpenSettings): Promise<HostUse> {
  const { data } = settings.host
  const key = keyOf(data)
  while (hosts.get(key)?.stores === 0) await hosts.get(key)!.thread.exited
  const host = hosts.get(key) ?? start(key, settings)
  const { thread, terms } = host
  if (host.stores >= limits.embeddedStoresMax)
    throw new HostStartError(
      'data_in_use',
      `${host.stores} stores are open on ${data}, which is the maximum: close one of them first`
    )
  host.stores += 1
  const release = async () => (--host.stores === 0 ? await thread.stop() : undefined)
  const opened = await thread.opened
  const disagreement = disagreementOf(settings, { host: opened.host, pid: process.pid, terms }, thread.readCache?.byteLength)
  if (disagreement === undefined) return { ...opened, thread, release }
  await release()
  throw disagreement
}

function start(key: string, settings: OpenSettings): ProcessHost {
  const host = { thread: new HostThread(settings), terms: termsOf(settings.host), stores: 0 }
  hosts.set(key, host)
  void host.thread.exited.then(() => hosts.delete(key))
  return host
}

/** The same for all paths of a directory, but not for a new directory in its place. */
function keyOf(data: string): string {
  try {
    mkdirSync(data, { recursive: true, mode: 0o700 })
    return `${statSync(data, { bigint: true }).ino} ${realpathSync.native(data)}`
  } catch {
    // The start of the host explains what is wrong.
    return data
  }
}
