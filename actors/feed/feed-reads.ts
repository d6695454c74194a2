import type { GetReply, GetRequest } from '../coordinator/coordinator-protocol.ts'
import { partitionOf, positionOf, type Key } from '../../model/key.ts'
import { coordinatorAddressOf, type HostView, isReachable } from '../ring/ring-view.ts'
import type { FeedPorts } from './feed-ports.ts'

const readTimeoutMs = 1_000
const retryMs = 100
const retryMsMax = 1_000
/** After this many attempts, a single replica is enough: the others are assumed to be unreachable. */
const quorumAttempts = 3

/**
 * Reads the current records of keys. Uses a coordinator on the host that reported the change, so that the read includes that
 * host's replica.
 */
export class FeedReads {
  readonly #ports: FeedPorts
  #hasEnded = false

  constructor(ports: FeedPorts) {
    this.#ports = ports
  }

  /** Call when the feed ends. The results of reads in flight are dropped. */
  end(): void {
    this.#hasEnded = true
  }

  /** @param done receives the records in the order of the keys; a record is empty if its key has none */
  read(keys: readonly Key[], host: string, done: (records: readonly Uint8Array[]) => void): void {
    const records: Uint8Array[] = []
    let left = keys.length
    if (left === 0) return done(records)
    this.#ports.figures.read.add(left)
    for (const [at, key] of keys.entries()) {
      this.#readOne(key, host, 1, record => {
        records[at] = record
        if (--left === 0) done(records)
      })
    }
  }

  #readOne(key: Key, host: string, attempt: number, done: (record: Uint8Array) => void): void {
    const to = this.#coordinatorOf(key, host, attempt)
    const options: GetRequest['options'] = attempt > quorumAttempts ? { replicas: 1 } : { level: 'quorum' }
    const retry = (): void => {
      if (this.#hasEnded) return
      this.#ports.after(Math.min(retryMsMax, retryMs * attempt), () => {
        if (!this.#hasEnded) this.#readOne(key, host, attempt + 1, done)
      })
    }
    if (to === undefined) return retry()
    const request = { kind: 'get', key, options, hops: 0, timeoutMs: readTimeoutMs } as const
    this.#ports.ask<GetReply>(coordinatorAddressOf(to, this.#partitionOf(key)), request, readTimeoutMs, reply => {
      if (this.#hasEnded) return
      if (reply?.kind === 'got') done(reply.siblings)
      else retry()
    })
  }

  #coordinatorOf(key: Key, preferred: string, attempt: number): HostView | undefined {
    const { hosts, owners } = this.#ports.view()
    const named = hosts.find(({ name }) => name === preferred)
    if (attempt === 1 && named !== undefined && isReachable(named)) return named
    const reachable = (owners[this.#partitionOf(key)] ?? []).map(index => hosts[index]!).filter(isReachable)
    return reachable[attempt % Math.max(1, reachable.length)]
  }

  #partitionOf(key: Key): number {
    return partitionOf(positionOf(key), this.#ports.view().partitions)
  }
}
