import type { NatsConnection } from 'nats'
import { socketOf } from './nats-wire.ts'

/**
 * Detects whether the other end of a connection is alive. There are two signs of life: bytes arrive from it, or it accepts more
 * bytes after output had queued up.
 */
export class LifeSigns {
  readonly #nc: NatsConnection
  #arrived = 0
  #taken = 0
  #hasQueue = false

  constructor(nc: NatsConnection) {
    this.#nc = nc
    this.look()
  }

  /** @returns whether there was a sign since the last call */
  look(): boolean {
    const socket = socketOf(this.#nc)
    // Counts bytes, since a large message that is still arriving is no silence.
    const arrived = socket?.bytesRead ?? this.#arrived
    const queued = socket?.writableLength ?? 0
    const taken = (socket?.bytesWritten ?? 0) - queued
    // If nothing is queued, the operating system accepts bytes even for a frozen server.
    const isAlive = arrived !== this.#arrived || (this.#hasQueue && taken !== this.#taken)
    this.#arrived = arrived
    this.#taken = taken
    this.#hasQueue = queued > 0
    return isAlive
  }
}
