import { assert } from '../../model/assertion.ts'
import { NatsLink, type NatsLinkOptions } from './nats-link.ts'
import { loginIn, type NatsLogin } from './nats-login.ts'
import { reconnectPauseMs, reconnectStepMs } from './reconnect-pause.ts'
import { lingering } from './server-waits.ts'
import { performance, wait } from '../real-time.ts'
import { connectToOther, known } from './server-change.ts'
import { serversBeside, greetingServers, tlsFor } from './server-search.ts'

const pingIntervalMs = 5_000
/** Random delay before a client leaves a frozen server, so that not all of its clients reconnect at once. */
const spreadMs = 200
/** How long a lost connection may take to recover before other servers are tried. */
const lostMs = 1_000
/** Delay between questions to a connection that is lost. */
const askAgainMs = 250
const answerMsMax = 2_000

export interface HomeStatus {
  readonly type: 'disconnected' | 'reconnected' | 'error'
  /** Human-readable. */
  readonly detail: string
}

export interface HomeOptions extends NatsLogin, Pick<NatsLinkOptions, 'tls' | 'name' | 'waitForServer' | 'owner'> {
  readonly servers: readonly string[]
  /** Further servers of the cluster to switch to. Undefined: the link is never replaced. */
  readonly others: (() => readonly string[]) | undefined
  /** Subscribes on a new connection. The previous connection may still deliver messages. */
  readonly listen: (link: NatsLink) => void
  /** The connection is lost, but may recover. */
  readonly lost: () => void
  readonly onStatus: (status: HomeStatus) => void
}

/**
 * A thread's own connection to a nats-server. It reconnects after a loss, and switches to another server when its own is silent
 * or about to end.
 */
export class HomeConnection {
  readonly #options: HomeOptions
  /** Set by `connect` before the object is used. Afterwards, only the move that is in progress replaces it. */
  #link!: NatsLink
  /** Replaced connections that are still closing. `#link` is never among them. */
  readonly #replaced = new Set<NatsLink>()
  /** Whether another server is being sought. There is one move at a time, so that no two replace the same link. */
  #isMoving = false
  #isClosed = false
  /** Reconnects of earlier connections, plus switches away from a server that was silent or gone. */
  #reconnects = 0

  private constructor(options: HomeOptions) {
    this.#options = options
  }

  /** @throws {Error} if no server answers, or it refuses the credentials */
  static async connect(options: HomeOptions): Promise<HomeConnection> {
    const home = new HomeConnection(options)
    home.#link = await home.#open({ waitForServer: options.waitForServer ?? false })
    return home
  }

  get link(): NatsLink {
    return this.#link
  }

  get reconnects(): number {
    return this.#reconnects + this.#link.reconnects
  }

  /**
   * Waits until a server has read everything sent so far, even if connections are lost meanwhile.
   * @throws {Error} if the connection is closed, by this side or because the server refuses the credentials
   */
  async ready(): Promise<void> {
    while (!(await this.#link.isRead(answerMsMax))) {
      if (this.#isClosed || this.#link.hasEnded) throw new Error('the connection was closed')
      await wait(askAgainMs)
    }
  }

  /**
   * If the server is about to end, connects to another one first, so that no message in flight is lost.
   * @param isGoing whether the server with this name is about to end; a server is named after its host
   */
  async leave(isGoing: (server: string) => boolean): Promise<void> {
    const before = this.#link
    if (!isGoing(before.server)) return
    await this.#move(before, () =>
      connectToOther(
        () => this.#open({}),
        isGoing,
        link => this.#options.listen(link)
      )
    )
  }

  /** Switches to another server, since this one has announced that it is about to end. */
  #leaveBehind(before: NatsLink): Promise<void> {
    return this.#move(before, async () => {
      await wait(Math.random() * spreadMs)
      const sinceMs = performance.now()
      while (!this.#isClosed && before.connected) {
        const next = await this.#openBeside(before, performance.now() - sinceMs)
        if (next !== undefined && next.address !== before.address && (await known(next)) !== undefined) return next
        await next?.close(0).catch(() => {})
        await wait(reconnectPauseMs(performance.now() - sinceMs))
      }
      return undefined
    })
  }

  /** Switches to the next connection, and still receives what is in flight to the previous one. */
  async #move(before: NatsLink, open: () => Promise<NatsLink | undefined>): Promise<void> {
    if (this.#isMoving || !before.connected) return
    this.#isMoving = true
    const next = await open()
    if (next !== undefined && this.#isClosed) await next.close(0).catch(() => {})
    else if (next !== undefined) {
      this.#use(before, next)
      await this.#retire(before)
    }
    this.#isMoving = false
    if (!this.#link.connected) void this.#failOver(this.#link)
  }

  /** Stops receiving, except for messages in flight. Pending output is still sent. */
  async stopHearing(msMax: number): Promise<void> {
    this.#isClosed = true
    await Promise.all([this.#link, ...this.#replaced].map(link => link.stopHearing(msMax)))
  }

  async close(flushMsMax: number): Promise<void> {
    this.#isClosed = true
    await Promise.all([this.#link.close(flushMsMax), ...[...this.#replaced].map(link => link.close(0))])
  }

  /** @param more overrides of the options */
  async #open(more: Partial<NatsLinkOptions>): Promise<NatsLink> {
    const { servers, tls, name, owner, others, onStatus, lost } = this.#options
    let link: NatsLink | undefined = undefined
    link = await NatsLink.connect({
      servers,
      ...loginIn(this.#options),
      tls,
      name,
      owner,
      reconnects: true,
      pingIntervalMs,
      findsSilence: others !== undefined,
      onStatus: ({ type, detail }) => {
        if (link === undefined || link !== this.#link) return
        if (type === 'disconnected') lost()
        // The library may reconnect to a data thread whose port is among the servers.
        if (type === 'disconnected' || type === 'silent' || link.isThread) void this.#failOver(link)
        if (type === 'leaving' && this.#options.others !== undefined) void this.#leaveBehind(link)
        if (type !== 'closed' && type !== 'silent' && type !== 'leaving') onStatus({ type, detail })
      },
      ...more
    })
    return link
  }

  #use(left: NatsLink, next: NatsLink): void {
    assert(this.#isMoving && left === this.#link, 'a move replaces the link that it began with')
    this.#reconnects += left.reconnects
    this.#link = next
  }

  #isAway(link: NatsLink): boolean {
    return !this.#isClosed && (link.isSilent || !link.connected || link.isThread)
  }

  /** The server is silent or gone: switches to another one, unless it recovers first. */
  async #failOver(left: NatsLink): Promise<void> {
    if (this.#options.others === undefined || this.#isMoving || this.#isClosed) return
    this.#isMoving = true
    const sinceMs = performance.now()
    await wait((left.connected ? 0 : lostMs) + Math.random() * spreadMs)
    while (this.#isAway(left)) {
      const next = await this.#openBeside(left, performance.now() - sinceMs)
      if (next !== undefined && this.#isAway(left)) {
        this.#replace(left, next)
        break
      }
      await next?.close(0)
      if (this.#isAway(left)) await wait(reconnectPauseMs(performance.now() - sinceMs))
    }
    this.#isMoving = false
    if (!this.#link.connected) void this.#failOver(this.#link)
  }

  #replace(left: NatsLink, next: NatsLink): void {
    const { onStatus } = this.#options
    // Requests sent to a silent server may be carried out, but their answers are lost.
    if (left.connected) onStatus({ type: 'disconnected', detail: `${left.address} accepts connections but does not answer` })
    this.#use(left, next)
    this.#reconnects += 1
    onStatus({ type: 'reconnected', detail: next.address })
    // The server may only be slow, and still send something.
    void this.#retire(left)
  }

  async #retire(link: NatsLink): Promise<void> {
    assert(link !== this.#link, 'only a link that was replaced is retired')
    this.#replaced.add(link)
    await lingering()
    await link.retire()
    this.#replaced.delete(link)
  }

  /** @returns undefined if no server answers now */
  async #openBeside(left: NatsLink, outageMs: number): Promise<NatsLink | undefined> {
    const { servers, others, tls, listen } = this.#options
    const { value: found } = await greetingServers(left.address, servers, others?.() ?? [], tls, { outageMs }).next()
    if (found === undefined || this.#isClosed) return undefined
    // After a loss, the link tries the other configured servers by itself.
    const inOrder = servers.includes(found)
      ? [found, ...serversBeside(left.address, servers, []).filter(each => each !== found)]
      : [found]
    const next = await this.#open({ servers: inOrder, inOrder: true, tls: tlsFor(found, servers, tls) }).catch(() => undefined)
    if (next === undefined) return undefined
    listen(next)
    if (await next.isRead(reconnectStepMs(answerMsMax, outageMs))) return next
    await next.close(0)
    return undefined
  }
}
