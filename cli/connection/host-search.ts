import { isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { retried } from '../../api/client/client.ts'
import type { ClientSettings } from '../../api/client/client-options.ts'
import { ClusterConnection, isSilence } from '../../api/client/connection/cluster-connection.ts'
import { errorOf, Forbidden, StoreError } from '../../api/requests/errors.ts'
import { nearServerOf } from '../../api/client/connection/near-server.ts'
import { checkingPorts, serversBehind, wrongPortError } from '../../api/client/connection/wrong-address.ts'
import { withOtherCluster } from '../../api/client/connection/access-check.ts'
import { portText } from '../../bus/nats/wrong-port.ts'
import { loginIn } from '../../bus/nats/nats-login.ts'
import { type Greeting, greetingOf, tlsFor } from '../../bus/nats/server-search.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { SilentHost } from '../text/silent-host.ts'

/** First pause between two requests for the ring, in milliseconds; it doubles each time. */
const ringPauseMsMin = 100
const ringMsMax = 5_000

/** A host that answers, reached through its own nats-server. */
export interface HostContact {
  readonly server: string
  /** Name of the host. */
  readonly host: string
  readonly connection: ClusterConnection
  readonly ring: RingView
  /** How long it took to connect and get the ring. It shows how slow the machines and the network are. */
  readonly tookMs: number
  /** Time of the last answer, on the monotonic clock. */
  heardMs: number
}

/**
 * @param greeted called with the server's greeting, whether its host answers or not
 * @throws {Error} the reason why the host did not answer before the signal; a StoreError if it refuses this client
 */
async function contactOf(
  server: string,
  settings: ClientSettings,
  signal: AbortSignal,
  greeted: (greeting: Greeting) => void
): Promise<HostContact> {
  const { cluster, servers } = settings
  const beganMs = performance.now()
  const tls = tlsFor(server, servers, settings.tls)
  const greeting = await checkingPorts(greetingOf(server, signal, tls), { servers: [server], tls }, { signal })
  if (greeting.port === 'route' || greeting.port === 'gateway') throw wrongPortError([portText(server, greeting.port)])
  greeted(greeting)
  const connection = await retried(
    () => ClusterConnection.connect({ servers: [server], cluster, ...loginIn(settings), tls }),
    error => isSilence(error) && !signal.aborted
  )
  const close = (): void => void connection.close()
  signal.addEventListener('abort', close)
  try {
    const ring = await ringOf(connection, signal).catch(async (error: Error) => {
      const { current } = connection
      if (!(error instanceof Forbidden) || current === undefined) throw error
      throw errorOf(await withOtherCluster(error.fault, current, cluster))
    })
    if (greeting.port === 'thread') {
      close()
      const own = ring.hosts.filter(({ name }) => greeting.host.startsWith(`${name}-data-`))
      return await contactOf(serversBehind(server, { ...ring, hosts: own }, settings)[0]!, settings, signal, greeted)
    }
    const heardMs = performance.now()
    return { server, host: greeting.host, connection, ring, tookMs: heardMs - beganMs, heardMs }
  } catch (error) {
    close()
    throw error
  } finally {
    signal.removeEventListener('abort', close)
  }
}

/** Repeats the request and still accepts replies to earlier ones: any of them may have gone to a thread that is down. */
async function ringOf(connection: ClusterConnection, signal: AbortSignal): Promise<RingView> {
  return new Promise((resolve, reject) => {
    let last: Error = new Error('its NATS server answers, but the Carillon host does not')
    let timer: NodeJS.Timeout | undefined
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', giveUp)
    }
    const giveUp = (): void => {
      end()
      reject(last)
    }
    const ask = (pauseMs: number): void => {
      timer = setTimeout(() => ask(pauseMs * 2), pauseMs)
      connection.ring(ringMsMax).then(
        ring => {
          end()
          resolve(ring)
        },
        (error: StoreError) => {
          if (signal.aborted || error.code === 'timeout') return
          last = error
          // A host that has just started does not know the ring yet.
          if (error.code !== 'unavailable') giveUp()
        }
      )
    }
    if (signal.aborted) return giveUp()
    signal.addEventListener('abort', giveUp)
    ask(ringPauseMsMin)
  })
}

/**
 * How long to wait for a host before others are asked, and before it is skipped because another one has answered. Higher: each
 * silent host costs more time. Lower: slow hosts are reported as silent.
 */
const firstWaitMs = 500
/** A host may also take this many times as long as the quickest one, since all hosts are slow for a distant client. */
const slowerMax = 3
/** Number of hosts that are asked in parallel at first. The others are asked only if these are silent. */
const atOnceMax = 3
/** Maximum number of extra servers to try, from those that other servers name in their greetings. */
const namedMax = 8

interface Attempt {
  readonly server: string
  readonly controller: AbortController
  readonly beganMs: number
  /** Resolves on success and on failure. */
  readonly ended: Promise<void>
  contact: HostContact | undefined
  error: Error | undefined
}

/** Finds hosts that answer, and remembers those that do not. */
export class HostSearch {
  /** Hosts that answer, the quickest first. */
  readonly contacts: HostContact[] = []
  readonly silent: SilentHost[] = []
  readonly #settings: ClientSettings
  readonly #isGuess: boolean
  readonly #onSilent: (host: SilentHost) => void
  readonly #attempts = new Map<string, Attempt>()
  readonly #named = new Set<string>()

  /**
   * @param isGuess the servers are only likely addresses of a cluster, so one at which nothing listens is not reported
   * @param onSilent called once for each silent host
   */
  constructor(settings: ClientSettings, isGuess: boolean, onSilent: (host: SilentHost) => void) {
    this.#settings = settings
    this.#isGuess = isGuess
    this.#onSilent = onSilent
  }

  /** Finds a first host. @throws {StoreError} no host answers within the connect timeout, or they refuse this client */
  async begin(): Promise<void> {
    const { servers, connectTimeoutMs } = this.#settings
    const firstMs = Math.min(firstWaitMs, connectTimeoutMs)
    let next = servers.slice(0, atOnceMax)
    for (let given = servers.slice(atOnceMax); next.length > 0; given = []) {
      this.#contact(next)
      await this.#firstOf([...this.#attempts.values()], firstMs)
      if (this.contacts.length > 0) return this.#waitForOthers()
      next = [...given, ...this.#named].filter(server => !this.#attempts.has(server))
    }
    const attempts = [...this.#attempts.values()]
    await this.#firstOf(attempts, connectTimeoutMs - firstMs)
    if (this.contacts.length > 0) return this.#waitForOthers()
    await this.#giveUpOnLate([])
    throw this.#failure(attempts)
  }

  /** Another host that answers: first from those already found, then from the ring. @returns undefined if there is none */
  async another(tried: ReadonlySet<HostContact>): Promise<HostContact | undefined> {
    const untried = (): HostContact | undefined => this.contacts.find(contact => !tried.has(contact) && isConnected(contact))
    // If all hosts found so far have ended, as after their leave, even one that was too slow before is worth waiting for.
    const isCutOff = tried.size === 0 && !this.contacts.some(isConnected)
    if (isCutOff) for (const { server, error } of this.#attempts.values()) if (error !== undefined) this.#attempts.delete(server)
    const servers = this.#ringServers().slice(0, isCutOff ? limits.planChangesMax : atOnceMax)
    if (untried() === undefined && servers.length > 0) {
      const attempts = this.#contact(servers)
      await this.#firstOf(attempts, isCutOff ? this.#settings.connectTimeoutMs : firstWaitMs)
      await this.#giveUpOnLate(untried() === undefined ? attempts : [])
    }
    return untried() ?? (isCutOff ? this.contacts[0] : undefined)
  }

  /** A host that answered before has stopped answering. From now on, others are asked first. */
  fellSilent(contact: HostContact): void {
    const at = this.contacts.indexOf(contact)
    if (at >= 0) this.contacts.push(...this.contacts.splice(at, 1))
    this.#markSilent({ server: contact.server, why: 'it has stopped answering' })
  }

  async close(): Promise<void> {
    for (const { controller } of this.#attempts.values()) controller.abort()
    await Promise.all(this.contacts.map(({ connection }) => connection.close()))
  }

  /** One host has answered. The other given hosts still get their full time to answer. */
  async #waitForOthers(): Promise<void> {
    const attempts = [...this.#attempts.values()]
    const given = attempts.filter(({ server }) => this.#settings.servers.includes(server))
    const quickestMs = Math.min(
      ...attempts.map(({ contact, beganMs }) => (contact?.heardMs ?? Number.POSITIVE_INFINITY) - beganMs)
    )
    const untilMs = Math.max(firstWaitMs, slowerMax * quickestMs) - performance.now()
    await Promise.all(given.map(({ ended, beganMs }) => waitAtMost(ended, beganMs + untilMs)))
    await this.#giveUpOnLate(given)
  }

  #contact(servers: readonly string[]): Attempt[] {
    return servers.map(server => {
      const controller = new AbortController()
      const beganMs = performance.now()
      const attempt: Attempt = {
        server,
        controller,
        beganMs,
        contact: undefined,
        error: undefined,
        ended: contactOf(server, this.#settings, controller.signal, ({ others }) => this.#addNamed(others)).then(
          contact => {
            attempt.contact = contact
            this.contacts.push(contact)
          },
          (error: unknown) => {
            attempt.error = error as Error
          }
        )
      }
      this.#attempts.set(server, attempt)
      return attempt
    })
  }

  #addNamed(servers: readonly string[]): void {
    for (const server of servers) if (this.#named.size < namedMax) this.#named.add(server)
  }

  async #firstOf(attempts: readonly Attempt[], waitMs: number): Promise<void> {
    const all = Promise.all(attempts.map(({ ended }) => ended))
    const answers = attempts.map(({ ended }, index) =>
      ended.then(() => (attempts[index]!.contact === undefined ? all : undefined))
    )
    await waitAtMost(Promise.race(answers), waitMs)
  }

  /** Gives up on all hosts that have not answered yet. @param asked the hosts that are reported as silent */
  async #giveUpOnLate(asked: readonly Attempt[]): Promise<void> {
    const late = [...this.#attempts.values()].filter(({ contact }) => contact === undefined)
    for (const { controller } of late) controller.abort()
    await Promise.all(late.map(({ ended }) => ended))
    this.#report(asked)
  }

  #report(attempts: readonly Attempt[]): void {
    for (const { server, error, contact } of attempts) {
      if (contact !== undefined || error === undefined || (this.#isGuess && isSocketError(error))) continue
      this.#markSilent({ server, why: error.message })
    }
  }

  #markSilent(host: SilentHost): void {
    if (this.silent.some(({ server }) => server === host.server)) return
    this.silent.push(host)
    this.#onSilent(host)
  }

  #ringServers(): string[] {
    const [first] = this.contacts
    if (first === undefined) return []
    const known = new Set(this.contacts.map(({ host }) => host))
    return first.ring.hosts
      .filter(host => isReachable(host) && !known.has(host.name))
      .flatMap(({ name }) => nearServerOf(first.ring, name, this.#settings)?.url ?? [])
      .filter(server => !this.#attempts.has(server))
  }

  #failure(attempts: readonly Attempt[]): StoreError {
    const errors = attempts.flatMap(({ error }) => error ?? [])
    // Wrong credentials or certificates explain more than silent hosts do.
    const refusal = errors.find(error => error instanceof StoreError && error.code !== 'timeout')
    if (refusal instanceof StoreError) return refusal
    const servers = attempts.map(({ server }) => server).join(', ')
    const reasons = [...new Set(errors.map(({ message }) => message))].join('; ')
    if (errors.every(isSocketError)) return errorOf(fault('unavailable', `no server answers at ${servers}: ${reasons}`))
    const detail = `no answer from ${servers} within ${this.#settings.connectTimeoutMs} ms: ${reasons}; list more hosts of the cluster, as in --servers nats://HOST:PORT,nats://OTHER:PORT`
    return errorOf(fault('timeout', detail))
  }
}

function isConnected({ connection }: HostContact): boolean {
  return connection.current !== undefined
}

/** Nothing listens at the address, or it cannot be reached. */
function isSocketError(error: Error): boolean {
  return 'syscall' in error
}

async function waitAtMost(event: Promise<unknown>, waitMs: number): Promise<void> {
  const ended = new AbortController()
  await Promise.race([event, pause(systemClock, waitMs, ended.signal)])
  ended.abort()
}
