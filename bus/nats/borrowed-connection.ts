import { EventEmitter, on } from 'node:events'
import {
  errors,
  type Msg,
  type MsgCallback,
  type NatsConnection,
  type PublishOptions,
  type RequestOptions,
  type Status,
  type Subscription
} from 'nats'
import type { ApplicationConnection } from './nats-login.ts'

/*
 * An application's connection may come from another copy or version of the library. So this file uses only the methods that
 * versions 2 and 3 share, and recognizes errors by their names and codes.
 */

/** The parts of a connection that a client uses, whether it is borrowed or its own. */
export type ClientConnection = Pick<BorrowedConnection, Exclude<keyof BorrowedConnection, 'info'>> & {
  readonly info?: NatsConnection['info']
}

/** Follows a connection for all its borrowers, because the library never releases a listener. */
class Lender extends EventEmitter<{ status: [Status]; closed: [] }> {
  isConnected = true

  constructor(connection: ApplicationConnection) {
    super()
    this.setMaxListeners(0)
    void connection.closed().then(() => this.emit('closed'))
    void this.#follow(connection)
  }

  /** Errors may be the application's own, and only the application can leave a server that announces its end. */
  async #follow(connection: ApplicationConnection): Promise<void> {
    for await (const { type } of connection.status() as AsyncIterable<Status>) {
      if (type !== 'disconnect' && type !== 'reconnect') continue
      this.isConnected = type === 'reconnect'
      this.emit('status', { type, server: connection.getServer() })
    }
  }
}

const lenders = new WeakMap<ApplicationConnection, Lender>()

function lenderOf(connection: ApplicationConnection): Lender {
  if (!lenders.has(connection)) lenders.set(connection, new Lender(connection))
  return lenders.get(connection)!
}

/** Calls back when the application closes its connection. @returns a function that cancels this */
export function onClosed(connection: ApplicationConnection, closed: () => void): () => void {
  const lender = lenderOf(connection).once('closed', closed)
  return () => void lender.off('closed', closed)
}

/** One use of an application's connection. Closing it ends only the subscriptions and requests that were made through it. */
export class BorrowedConnection {
  readonly #nc: NatsConnection
  readonly #subscriptions = new Set<Subscription>()
  readonly #events = new EventEmitter<{ status: [Status]; closed: [] }>().setMaxListeners(0)
  readonly #closed = new Promise<void>(resolve => this.#events.once('closed', resolve))
  #isClosed = false

  /**
   * @param reconnects whether this use outlasts a loss of the server
   * @throws {Error} the connection is closed, or has no server at the moment
   */
  constructor(connection: ApplicationConnection, reconnects: boolean) {
    const lender = lenderOf(connection)
    this.#nc = connection as NatsConnection
    if (this.isClosed() || this.isDraining()) throw new errors.ClosedConnectionError()
    if (!lender.isConnected) throw new errors.TimeoutError()
    const close = (): void => void this.close()
    const changed = reconnects ? (status: Status) => void this.#events.emit('status', status) : close
    lender.on('status', changed).on('closed', close)
    this.#events.once('closed', () => lender.off('status', changed).off('closed', close))
  }

  get info(): NatsConnection['info'] {
    return this.#nc.info
  }

  getServer(): string {
    return this.#nc.getServer()
  }

  isClosed(): boolean {
    return this.#isClosed || this.#nc.isClosed()
  }

  isDraining(): boolean {
    return this.#nc.isDraining()
  }

  closed(): Promise<unknown> {
    return this.#closed
  }

  async *status(): AsyncIterable<Status> {
    if (this.#isClosed) return
    for await (const [status] of on(this.#events, 'status', { close: ['closed'] })) yield status as Status
  }

  subscribe(subject: string, options: { readonly callback: MsgCallback<Msg>; readonly queue?: string }): Subscription {
    if (this.#isClosed) throw new errors.ClosedConnectionError()
    const subscription = this.#nc.subscribe(subject, {
      ...options,
      callback: (error, message) => options.callback(error && ownError(error, 'subscription', subject), message)
    })
    this.#subscriptions.add(subscription)
    void subscription.closed.then(() => this.#subscriptions.delete(subscription))
    return subscription
  }

  publish(subject: string, payload: Uint8Array, options?: PublishOptions): void {
    // The library keeps the bytes until it writes them, but the caller reuses them at once.
    this.#nc.publish(subject, Buffer.from(payload), options)
  }

  request(subject: string, payload: Uint8Array, options: RequestOptions): Promise<Msg> {
    return new Promise((resolve, reject) => {
      const closed = (): void => reject(new errors.ClosedConnectionError())
      this.#nc
        .request(subject, payload, options)
        .finally(() => this.#events.off('closed', closed))
        .then(resolve, (error: Error) => reject(ownError(error, 'publish', subject)))
      this.#events.once('closed', closed)
    })
  }

  flush(): Promise<void> {
    return this.#nc.flush()
  }

  async drain(): Promise<void> {
    await Promise.allSettled([...this.#subscriptions].map(each => each.drain()))
    await this.close()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const each of this.#subscriptions) each.unsubscribe()
    this.#events.emit('closed')
  }
}

/** The same error as an instance of this copy's class. Version 2 has codes, and version 3 has names. */
function ownError(error: Error, operation: 'publish' | 'subscription', subject: string): Error {
  const { name, message, code = name } = (error.cause ?? error) as NodeJS.ErrnoException
  if (code === 'TIMEOUT' || code === 'TimeoutError') return new errors.TimeoutError()
  if (code === '503' || code === 'NoResponders') return new errors.NoRespondersError(subject)
  if (code === 'PERMISSIONS_VIOLATION' || code === 'PermissionViolationError')
    return errors.PermissionViolationError.parse(message) ?? new errors.PermissionViolationError(message, operation, subject)
  return error
}
