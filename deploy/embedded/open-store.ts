import { CachedReads } from '../../api/client/calls/cached-reads.ts'
import { clientDefaults } from '../../api/client/client-options.ts'
import { errorOf, Unavailable } from '../../api/requests/errors.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import { Store } from '../../api/client/store.ts'
import { fault } from '../../model/fault.ts'
import { probeKeyOf } from '../../model/probe-key.ts'
import { localPorts } from '../../ops/local-store.ts'
import { pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { ReadCache } from '../../storage/read-cache.ts'
import { HostStartError } from '../host-start-error.ts'
import { EmbeddedBus } from '../threads/embedded-bus.ts'
import { type OpenOptions, type OpenSettings, openSettings } from './open-options.ts'
import { useHost } from './process-hosts.ts'
import { openShared, type StoreParts } from './shared-store.ts'
import { withBackup } from './store-backup.ts'
import { shortageText } from '../../model/descriptor-shortage.ts'
import { canOpen, descriptorsToLoad } from '../../runtime/descriptors.ts'

/** How often, and at what interval, a store that opens checks that its data thread serves. After that, requests say what is wrong. */
const probesMax = 500
const probePauseMs = 10

/** See `openStore` in index.ts. */
export async function openStore(options: OpenOptions): Promise<Store> {
  const { ports, client } = await openParts(openSettings(options))
  return new Store(withBackup(ports), client)
}

export async function openParts(settings: OpenSettings): Promise<StoreParts> {
  if (!canOpen(descriptorsToLoad.fewModules)) throw new HostStartError('failed', shortageText)
  return await (settings.isShared ? openShared(settings) : openUnshared(settings))
}

/** The program's thread takes the place of the host's api thread. */
async function openUnshared(settings: OpenSettings): Promise<StoreParts> {
  const { thread, host, opening, release } = await useHost(settings)
  const { address, port } = thread.attach(host)
  const clock = systemClock
  const bus = new EmbeddedBus(address, port)
  const note: StoreParts['note'] = act => thread.tell({ kind: 'note', act })
  const core = new StoreCore({ bus, clock, random: Math.random, waitsForRoom: true, requestsMax: settings.client.requestsMax })
  // Another store on the same host keeps the process alive by its own port.
  if (settings.allowsExit) for (const handle of [port, thread]) handle.unref()
  const ports = localPorts({ core, clock, host, note })
  const failed = (error: Error | undefined) =>
    errorOf(
      fault('unavailable', `the store in ${settings.host.data} has failed: ${error?.message ?? 'it has ended'}; open it again`)
    )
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
    const error = await release()
    if (error !== undefined) throw failed(error)
  }
  const cached = thread.readCache && new CachedReads(new ReadCache(thread.readCache), core)
  return { ports: { ...ports, opening, cached, close: () => (closing ??= close()) }, client: settings.client, host, note }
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
