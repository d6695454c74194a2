import { wireCodecs } from '../../actors/wire.ts'
import { errorOf, shortageError, Timeout } from '../../api/requests/errors.ts'
import type { StorePorts, StoreSettings } from '../../api/client/store.ts'
import { StoreCore } from '../../api/requests/store-core.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { EncodedBus } from '../../bus/delivery/encoded-bus.ts'
import { backoffMs } from '../../model/backoff.ts'
import { fault } from '../../model/fault.ts'
import { type LocalAct, localPorts } from '../../ops/local-store.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { ConfigurationError } from '../configuration/configuration-error.ts'
import { GuestBus } from './guest-bus.ts'
import type { HolderConnection } from './holder-connection.ts'
import { HolderSearch } from './holder-search.ts'
import type { OpenSettings } from './open-options.ts'
import type { Welcome } from './packets.ts'
import { prepareFolder } from './shared-folder.ts'
import { disagreementOf, isEncrypted, termsOf } from './shared-terms.ts'
import { lazily } from '../../runtime/descriptors.ts'

const loadEncryption = lazily(() => import('../disk/host-encryption.ts'), 'fewModules', shortageError)
const loadOperations = lazily(() => import('../../ops/operations.ts'), 'manyModules', shortageError)

/** Pause after a takeover has failed, in which other stores can try. It doubles with each further failure. */
const retryMsMin = 500
const retryMsMax = 4_000
/** Most entries for the audit that wait for the next holder. */
const waitingActsMax = 256

/** The parts of a `Store` on an embedded host. */
export interface StoreParts {
  readonly ports: StorePorts
  readonly client: StoreSettings
  readonly host: string
  /** Adds an entry to the audit. */
  readonly note: (act: LocalAct) => void
}

/**
 * Opens a directory that several processes use. Every store is a guest on the holder's socket, even the holder's own.
 * @throws {HostStartError}
 * @throws {ConfigurationError} the holder has other options
 * @see docs/decisions/0048-shared-stores.md
 */
export async function openShared(settings: OpenSettings): Promise<StoreParts> {
  prepareFolder(settings.host.data)
  const search = new HolderSearch(settings, error => warn(settings, `has failed and is restarting: ${error.message}`))
  let store: SharedStore | undefined
  try {
    const first = await search.connect()
    store = new SharedStore(settings, search, first)
    await store.ready
    if (!settings.isCommand) await checkKeys(settings, first.welcome)
    return store
  } catch (error) {
    await (store?.ports ?? search).close()
    throw error
  }
}

/** Keys from another option than the holder's cannot be compared with those. Wrong ones would only show at a takeover. */
async function checkKeys({ host }: OpenSettings, { terms }: Welcome): Promise<void> {
  const key = Object.keys(termsOf(host).keys).find(name => !(name in terms.keys))
  if (key === undefined) return
  const { NeededKeys, readRecordKeys } = await loadEncryption()
  try {
    new NeededKeys(host.data).check(await readRecordKeys(host))
  } catch (error) {
    const text = `${key} cannot open the store in ${host.data}: ${(error as Error).message}`
    throw new ConfigurationError([{ key, source: 'openStore', text }])
  }
}

function warn({ host: { data }, log }: OpenSettings, what: string): void {
  if (log === undefined) process.emitWarning(`the shared store in ${data} ${what}`)
  else log.warn({ data }, `the shared store ${what}`)
}

/** One core that outlasts all holders, so that buckets, sessions, feeds and locks do too. */
class SharedStore implements StoreParts {
  readonly ports: StorePorts
  readonly client: StoreSettings
  readonly host: string
  /** Resolves once the ring is known. Rejects if there is trouble before that. */
  readonly ready: Promise<void>
  readonly #settings: OpenSettings
  readonly #search: HolderSearch
  readonly #frames: GuestBus
  readonly #bus: EncodedBus
  readonly #local: StorePorts
  readonly #closed = new AbortController()
  readonly #waitingActs: LocalAct[] = []
  #closing: Promise<void> | undefined
  /** Number of connections that have ended. */
  #losses = 0
  /** Resolves when the store has a connection, or is closed. */
  #connected: Promise<unknown> = Promise.resolve()

  constructor(settings: OpenSettings, search: HolderSearch, first: HolderConnection) {
    const { host, opening, terms } = first.welcome
    this.host = host
    this.client = { ...settings.client, pairBytesMax: terms.values.pairBytesMax }
    this.#settings = settings
    this.#search = search
    this.#frames = new GuestBus(threadAddressOf(host, search.guest))
    this.#frames.use(first)
    this.#bus = new EncodedBus(this.#frames, codecRegistry(wireCodecs))
    const clock = systemClock
    const { requestsMax } = settings.client
    const core = new StoreCore({
      bus: this.#bus,
      clock,
      random: Math.random,
      waitsForRoom: true,
      requestsMax,
      preferredHost: host,
      awaitsResume: true
    })
    this.#local = localPorts({ core, clock, host, note: this.note })
    this.ports = {
      ...this.#local,
      ...(opening === undefined ? {} : { opening }),
      admin: (name, request, timeoutMs) => this.#admin(name, request, timeoutMs),
      // Only admin requests are repeated if the holder changes.
      localPages: undefined,
      close: () => (this.#closing ??= this.#close())
    }
    this.ready = new Promise((resolve, reject) => {
      void core.ready().then(resolve)
      void this.#follow(first, (what, error) =>
        core.view === undefined ? reject(error) : warn(settings, `${what}: ${error.message}`)
      )
    })
  }

  readonly note = (act: LocalAct): void => {
    if (this.#frames.connection?.send({ kind: 'note', act }) === true) return
    if (this.#waitingActs.length < waitingActsMax) this.#waitingActs.push(act)
  }

  /** Moves from holder to holder until the store is closed. */
  async #follow(first: HolderConnection, report: (what: string, error: Error) => void): Promise<void> {
    const { core } = this.#local
    let connection: HolderConnection | undefined = first
    while (connection !== undefined && !core.isClosed) {
      const disagreement = this.#agree(connection.welcome)
      if (disagreement !== undefined) report('is now held by another process, whose options apply', disagreement)
      this.#frames.use(connection)
      core.resume()
      for (const act of this.#waitingActs.splice(0)) this.note(act)
      const lastFlush: number = await connection.ended
      this.#losses += 1
      this.#frames.use(undefined)
      // Drops the messages that are encoded but not sent. The core sends them again, and they must not arrive twice.
      this.#bus.flush()
      core.suspend(lastFlush, `process ${connection.welcome.pid}, which held the store, ended before it answered`)
      const next = this.#reconnect(error => report('is not held by any process, so calls time out', error))
      this.#connected = next
      connection = await next
    }
    connection?.close()
  }

  /** @param onFailure called for the first failure @returns undefined once the store is closed */
  async #reconnect(onFailure: (error: Error) => void): Promise<HolderConnection | undefined> {
    const { signal } = this.#closed
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        return await this.#search.connect()
      } catch (error) {
        if (signal.aborted) break
        if (failures === 0) onFailure(error as Error)
        await this.#search.pause(backoffMs(failures, retryMsMin, retryMsMax), signal)
      }
    }
    return undefined
  }

  #agree(welcome: Welcome): Error | undefined {
    const settings = this.#settings
    if (!settings.isCommand) return disagreementOf(settings, welcome)
    const canHold = isEncrypted(termsOf(settings.host)) === isEncrypted(welcome.terms)
    this.#search.settings = canHold ? { ...settings, host: { ...settings.host, ...welcome.terms.values } } : undefined
    return undefined
  }

  /** A request that loses its holder is repeated if that is safe. A read is even repeated after an answer, which may have gaps. */
  async #admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number): Promise<unknown> {
    const { effectOf, requests } = await loadOperations()
    const operation = requests.get(name)
    const effect = operation === undefined ? 'changes' : effectOf(operation, request)
    const deadlineMs = systemClock.now() + timeoutMs
    for (;;) {
      // The steps of a request have short timeouts of their own, which a takeover would use up.
      if (!this.#frames.connected) await this.#awaitHolder(name, deadlineMs)
      const losses = this.#losses
      const isFinal = (): boolean => losses === this.#losses || systemClock.now() >= deadlineMs
      try {
        const answer = await this.#local.admin(name, request, Math.max(1, deadlineMs - systemClock.now()))
        if (effect !== 'reads' || isFinal()) return answer
      } catch (error) {
        // A holder that stops ignores requests, and may keep the connection for longer than a step waits.
        const isStepLate = error instanceof Timeout && systemClock.now() < deadlineMs
        if (effect === 'changes' || (isFinal() && !isStepLate)) throw error
      }
    }
  }

  #awaitHolder(name: string, deadlineMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const why = fault('timeout', `there was no answer to the ${name} request in time, because no process holds the store`)
      const late = systemClock.after(deadlineMs - systemClock.now(), () => reject(errorOf(why)))
      void this.#connected.then(() => (late.cancel(), resolve()))
    })
  }

  async #close(): Promise<void> {
    this.#closed.abort()
    const wasConnected = this.#frames.connected
    await this.#local.close()
    const error = await this.#search.close()
    // A takeover that fails during the close has lost nothing.
    if (error !== undefined && wasConnected)
      throw errorOf(fault('unavailable', `the store in ${this.#settings.host.data} has failed: ${error.message}`))
  }
}
